// The module that takes the place of CAF's middleman, and its monitors of nodes. See caf_module.hpp.
#include "hanse/actors/base/errors.hpp"
#include "hanse/actors/caf_module.hpp"
#include "hanse/actors/caf_private/internal/type_registration.hpp"
#include "hanse/actors/engine/internal/handle_table.hpp"

#include <caf/system_messages.hpp>

namespace hanse {
namespace {

/// CAF gives out only its own modules.
struct loaded_remotings {
  std::mutex mutex; ///< guards `all`
  std::vector<remoting*> all;

  static loaded_remotings& get() {
    static loaded_remotings loaded;
    return loaded;
  }
};

} // namespace

remoting::remoting(caf::actor_system& system) : system_(system) {
  auto& loaded = loaded_remotings::get();
  const std::lock_guard guard{loaded.mutex};
  init_global_meta_objects();
  internal::stand_in_for_io_types();
  loaded.all.push_back(this);
}

remoting::~remoting() {
  auto& loaded = loaded_remotings::get();
  const std::lock_guard guard{loaded.mutex};
  std::erase(loaded.all, this);
}

remoting* remoting::of(const caf::actor_system& system) {
  auto& loaded = loaded_remotings::get();
  const std::lock_guard guard{loaded.mutex};
  const auto found = std::ranges::find(loaded.all, &system, [](const remoting* r) { return &r->system_; });
  return found == loaded.all.end() ? nullptr : *found;
}

void* remoting::subtype_ptr() {
  throw std::logic_error{"this actor system has hanse::remoting in place of CAF's middleman; use hanse::node"};
}

void remoting::add_node(const std::shared_ptr<internal::handle_table>& handles) {
  const std::lock_guard guard{mutex_};
  std::erase_if(nodes_, [](const auto& table) { return table.expired(); });
  nodes_.push_back(handles);
}

/// Returns null if no node of this system has one that still lives.
caf::strong_actor_ptr remoting::representative_of(const caf::node_id& node) {
  std::unique_lock guard{mutex_};
  const auto nodes = nodes_;
  guard.unlock();
  for (const auto& own : nodes)
    if (const auto table = own.lock())
      if (auto handle = table->representative_of(node)) return handle;
  return nullptr;
}

void remoting::monitor(const caf::node_id& node, const caf::actor_addr& observer) {
  if (node == system_.node()) return;
  {
    const std::lock_guard guard{mutex_};
    const auto [known, is_new] = observers_.try_emplace(node);
    std::erase_if(known->second, [](const caf::actor_addr& a) { return !caf::actor_cast<caf::strong_actor_ptr>(a); });
    known->second.push_back(observer);
    if (!is_new) return;
  }
  const auto handle = representative_of(node);
  if (!handle) return report_down(node, to_caf(error{errc::unreachable, "the node has gone, or has restarted"}));
  compat::on_termination(handle, [this, node](const caf::error& reason) { report_down(node, reason); });
}

void remoting::demonitor(const caf::node_id& node, const caf::actor_addr& observer) {
  const std::lock_guard guard{mutex_};
  const auto known = observers_.find(node);
  if (known == observers_.end()) return;
  auto& all = known->second;
  if (const auto found = std::find(all.begin(), all.end(), observer); found != all.end()) all.erase(found);
}

void remoting::report_down(const caf::node_id& node, const caf::error& reason) {
  std::unique_lock guard{mutex_};
  const auto observers = observers_.extract(node);
  guard.unlock();
  for (const auto& observer : observers.mapped())
    if (const auto actor = caf::actor_cast<caf::strong_actor_ptr>(observer))
      compat::deliver(actor, nullptr, caf::make_message_id(), caf::make_message(caf::node_down_msg{node, reason}),
                      nullptr);
}

} // namespace hanse
