// See internal/node_monitors.hpp.
#include "hanse/actors/remoting/internal/node_monitors.hpp"

#include "hanse/actors/base/errors.hpp"

#include <caf/system_messages.hpp>

namespace hanse::internal {

void node_monitors::add(const caf::node_id& node, const caf::strong_actor_ptr& representative,
                        const caf::actor_addr& observer) {
  {
    const mutex_lock guard{mutex_};
    const auto [known, is_new] = observers_.try_emplace(node);
    std::erase_if(known->second, [](const caf::actor_addr& a) { return !caf::actor_cast<caf::strong_actor_ptr>(a); });
    known->second.push_back(observer);
    if (!is_new) return;
  }
  if (!representative)
    return report_down(node, to_caf(error{errc::unreachable, "the node has gone, or has restarted"}));
  compat::on_termination(
      representative, [self = shared_from_this(), node](const caf::error& reason) { self->report_down(node, reason); });
}

void node_monitors::remove(const caf::node_id& node, const caf::actor_addr& observer) {
  const mutex_lock guard{mutex_};
  const auto known = observers_.find(node);
  if (known == observers_.end()) return;
  auto& all = known->second;
  if (const auto found = std::find(all.begin(), all.end(), observer); found != all.end()) all.erase(found);
}

void node_monitors::report_down(const caf::node_id& node, const caf::error& reason) {
  mutex_lock guard{mutex_};
  const auto observers = observers_.extract(node);
  guard.unlock();
  for (const auto& observer : observers.mapped())
    if (const auto actor = caf::actor_cast<caf::strong_actor_ptr>(observer))
      compat::deliver(actor, nullptr, caf::make_message_id(), caf::make_message(caf::node_down_msg{node, reason}),
                      nullptr);
}

} // namespace hanse::internal
