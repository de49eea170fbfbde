// See internal/remote_streams.hpp.
#include "hanse/actors/engine/internal/remote_streams.hpp"

#include "hanse/actors/base/interfaces.hpp"

namespace hanse::internal {

void remote_streams::sent(const compat::stream_step& step, const caf::strong_actor_ptr& sender, caf::actor_id far) {
  const std::lock_guard guard{mutex_};
  if (step.what == compat::stream_step::kind::ends) {
    ends_.erase({far, step.reader_flow});
  } else if (sender) {
    const auto reader = step.what == compat::stream_step::kind::opens ? sender->id() : far;
    ends_[{reader, step.reader_flow}] = {caf::weak_actor_ptr{sender.get()}, far, step};
  }
}

void remote_streams::received(const compat::stream_step& step, caf::actor_id receiver) {
  if (step.what != compat::stream_step::kind::ends) return;
  const std::lock_guard guard{mutex_};
  ends_.erase({receiver, step.reader_flow});
}

void remote_streams::lose(caf::actor_id far, const caf::error& reason, compat::host_type* host) {
  std::vector<local_end> lost;
  std::unique_lock guard{mutex_};
  std::erase_if(ends_, [&](const auto& entry) {
    if (entry.second.far == far) lost.push_back(entry.second);
    return entry.second.far == far;
  });
  guard.unlock();
  // A source that has an exit reason of its own has ended its streams, and its last batches may still be on their way.
  const bool has_quit = !reason || reason.category() != caf::type_id_v<errc>;
  for (const auto& end : lost) {
    const auto actor = end.actor.lock();
    if (!actor || (has_quit && end.began.what == compat::stream_step::kind::opens)) continue;
    compat::deliver(actor, nullptr, caf::make_message_id(), compat::end_of_stream(end.began, reason), host);
  }
}

void remote_streams::sweep() {
  const std::lock_guard guard{mutex_};
  std::erase_if(ends_, [](const auto& entry) { return entry.second.actor.get()->strong_refs == 0; });
}

} // namespace hanse::internal
