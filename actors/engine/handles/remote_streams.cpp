// See remote_streams.hpp.
#include "hanse/actors/engine/handles/remote_streams.hpp"

#include "hanse/actors/base/errors.hpp"
#include "hanse/actors/caf_private/internal/hidden_fields.hpp"
#include "hanse/actors/engine/handles/remote_actor.hpp"

namespace hanse::internal {
namespace {

using step_kind = compat::stream_step::kind;

caf::message abort_of_stream(std::uint64_t reader_flow, const caf::error& why) {
  return compat::end_of_stream({step_kind::opens, reader_flow}, why);
}

caf::message abort_at_hole(std::uint64_t reader_flow) {
  return abort_of_stream(reader_flow, to_caf(error{errc::truncated, "a part of the stream was lost on its way"}));
}

} // namespace

std::uint64_t remote_streams::sent(const compat::stream_step& step, const caf::strong_actor_ptr& sender,
                                   const caf::strong_actor_ptr& proxy) {
  const auto serial = remote_actor::of(proxy)->serial;
  const mutex_lock guard{mutex_};
  if (sender && (step.what == step_kind::opens || step.what == step_kind::accepts))
    ends_[{step.is_from_source() ? serial : sender->id(), step.reader_flow}] = {caf::weak_actor_ptr{sender.get()},
                                                                                serial, step};
  if (!step.is_from_source()) return 0;
  const auto end = ends_.find({serial, step.reader_flow});
  if (end == ends_.end()) return 1; // it fits only a stream that has not begun
  const auto number = ++end->second.last_number;
  if (step.what >= step_kind::ends) ends_.erase(end);
  return number;
}

void remote_streams::received(caf::message& content, std::uint64_t number, caf::actor_id receiver) {
  const auto step = compat::stream_step_of(content);
  if (!step.is_from_source()) return;
  const mutex_lock guard{mutex_};
  const auto end = ends_.find({receiver, step.reader_flow});
  if (end == ends_.end()) return;
  end->second.silent_ms = 0;
  const bool follows_hole = number != 0 && number != ++end->second.last_number && step.what != step_kind::aborts;
  if (follows_hole) content = abort_at_hole(step.reader_flow);
  if (follows_hole || step.what >= step_kind::ends) ends_.erase(end);
}

void remote_streams::left(const caf::strong_actor_ptr& proxy, std::uint64_t reader_flow, std::uint64_t number) {
  const mutex_lock guard{mutex_};
  auto& [reader, last] = unchecked_[{remote_actor::of(proxy)->serial, reader_flow}];
  reader = caf::weak_actor_ptr{proxy.get()};
  last = std::max(last, number);
}

bool remote_streams::check(const caf::strong_actor_ptr& reader, std::uint64_t reader_flow, std::uint64_t number,
                           compat::host_type* host) {
  mutex_lock guard{mutex_};
  const auto end = ends_.find({reader->id(), reader_flow});
  if (end == ends_.end() || end->second.last_number >= number) return true;
  ends_.erase(end);
  guard.unlock();
  compat::deliver(reader, nullptr, caf::make_message_id(), abort_at_hole(reader_flow), host);
  return false;
}

/// `is_meant` runs under the lock.
void remote_streams::end_those(const std::function<bool(local_end&)>& is_meant, const caf::error& why,
                               compat::host_type* host) {
  std::vector<local_end> ending;
  mutex_lock guard{mutex_};
  for (auto i = ends_.begin(); i != ends_.end();)
    if (const auto here = i++; is_meant(here->second)) ending.push_back(std::move(ends_.extract(here).mapped()));
  guard.unlock();
  for (const auto& end : ending)
    if (const auto actor = end.actor.lock())
      compat::deliver(actor, nullptr, caf::make_message_id(), compat::end_of_stream(end.began, why), host);
}

void remote_streams::fail(const compat::stream_step& step, const caf::strong_actor_ptr& proxy, const caf::error& why,
                          compat::host_type* host) {
  const auto serial = remote_actor::of(proxy)->serial;
  // An abort that has found room and has failed all the same has no link, and then the reader's node ends the stream.
  if (step.is_from_source() && (step.what != step_kind::aborts || why == errc::queue_full || why == errc::table_full)) {
    const mutex_lock guard{mutex_};
    unreported_.try_emplace({serial, step.reader_flow}, caf::weak_actor_ptr{proxy.get()}, why);
  }
  const auto is_meant = [&](const local_end& end) {
    return end.proxy == serial && !end.has_source_quit && end.began.is_from_source() == step.is_from_source() &&
           (step.what == step_kind::steers || end.began.reader_flow == step.reader_flow);
  };
  end_those(is_meant, why, host);
}

void remote_streams::lose(const caf::strong_actor_ptr& proxy, const caf::error& reason, compat::host_type* host) {
  const auto serial = remote_actor::of(proxy)->serial;
  // A source that has an exit reason of its own has ended its streams, and its last batches may still be on their way.
  const bool has_quit = !reason || reason.category() != caf::type_id_v<errc>;
  const auto is_meant = [&](local_end& end) HANSE_REQUIRES(mutex_) {
    if (end.proxy != serial) return false;
    if (end.began.is_from_source() && !has_quit) // the reader may still be there
      unreported_.try_emplace({serial, end.began.reader_flow}, caf::weak_actor_ptr{proxy.get()}, reason);
    end.has_source_quit = has_quit && !end.began.is_from_source();
    return !end.has_source_quit;
  };
  end_those(is_meant, reason, host);
}

void remote_streams::sweep(time_ms now) {
  const auto is_over = [now](local_end& end) {
    if (end.has_source_quit && end.silent_ms == 0) end.silent_ms = now;
    return compat::handle_count(end.actor) == 0 || (end.has_source_quit && now >= end.silent_ms + ttl_default_ms);
  };
  mutex_lock guard{mutex_};
  if (ends_.empty() && unreported_.empty() && unchecked_.empty()) return;
  guard.unlock();
  end_those(is_over, to_caf(error{errc::engine_down, "the source has ended, and the rest of its stream has not come"}),
            nullptr);
  guard.lock();
  const auto unreported = std::exchange(unreported_, {});
  const auto unchecked = std::exchange(unchecked_, {});
  guard.unlock();
  for (const auto& [key, last] : unchecked)
    if (const auto proxy = last.first.lock()) remote_actor::of(proxy)->check_stream(key.second, last.second);
  for (const auto& [key, reader] : unreported)
    if (const auto proxy = reader.first.lock())
      compat::deliver(proxy, nullptr, caf::make_message_id(), abort_of_stream(key.second, reader.second), nullptr);
}

} // namespace hanse::internal
