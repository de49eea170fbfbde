#include "hanse/actors/base/post_queue.hpp"

#include "hanse/actors/base/internal/departures.hpp"
#include "hanse/actors/caf_private/internal/engine_watcher.hpp"
#include "hanse/protocols/wire/internal/envelope_parts.hpp"

namespace hanse {

namespace {

constexpr std::size_t burst_capacity_min = 1000; ///< bytes; saves a burst its first reallocations
constexpr std::size_t burst_capacity_growth = 8; ///< a vector's own doubling would copy each byte twice
constexpr std::size_t blob_head_size_max = 5;
constexpr std::size_t burst_capacity_max = burst_bytes_max + blob_head_size_max + burst_body_size_max;
constexpr std::size_t reserved_posts_max = 256; ///< the queue expects as many posts as last time, up to this number

void append_to_burst(bytes& bodies, byte_view header, byte_view arguments) {
  const auto size = header.size() + arguments.size();
  if (const auto needed = bodies.size() + blob_head_size_max + size; needed > bodies.capacity())
    bodies.reserve(std::max(needed, std::min(burst_capacity_growth * bodies.size(), burst_capacity_max)));
  internal::append_blob_head(bodies, size);
  append(bodies, header);
  append(bodies, arguments);
}

} // namespace

void internal::note_sending(const envelope& message) {
  if (auto* watcher = engine_watcher::current; watcher && watcher->present_cause != 0)
    watcher->sends(message, split_call(message.body.view()).arguments);
}

bool post_queue::add(post&& p, compat::host_type* host) {
  internal::note_sending(p.message);
  internal::mutex_lock guard{mutex_};
  if (closed_) return false;
  if (p.message.kind == message_kind::reply || p.message.kind == message_kind::fault)
    end_bursts();
  else if (const auto burst = bursts_.find(p.message.destination); burst != bursts_.end())
    end_burst(burst->second);
  waiting_.push_back(std::move(p));
  return wake(guard, host);
}

bool post_queue::add(std::uint64_t sender, const post& pattern, byte_view header, byte_view arguments,
                     compat::host_type* host, internal::departures* counted_by) {
  if (auto* watcher = internal::engine_watcher::current) watcher->sends(pattern.message, arguments);
  internal::mutex_lock guard{mutex_};
  if (closed_) return false;
  auto& burst = bursts_[pattern.message.destination];
  if (burst.sender == sender && waiting_[burst.place].count < burst_messages_max &&
      burst.bodies->size() < burst_bytes_max) {
    ++waiting_[burst.place].count;
  } else {
    end_burst(burst);
    burst = {sender, waiting_.size(), counted_by ? counted_by->new_body() : std::make_shared<bytes>()};
    burst.bodies->reserve(burst_capacity_min);
    waiting_.push_back(pattern);
  }
  append_to_burst(*burst.bodies, header, arguments);
  return wake(guard, host);
}

bool post_queue::add(const reliable_call& call, internal::departures& counted_by, compat::host_type* host) {
  internal::mutex_lock guard{mutex_};
  if (closed_) return false;
  auto& burst = bursts_[call.pattern.message.destination];
  const bool joins = burst.sender == call.sender && (call.may_overtake || burst.place + 1 == waiting_.size()) &&
                     burst.reliable_calls < calls_per_burst_max && burst.bodies->size() < burst_bytes_max &&
                     as_text(*burst.bodies).starts_with(as_text(call.header));
  if (!joins) {
    end_burst(burst);
    burst = {call.sender, waiting_.size(), counted_by.new_body()};
    append(*burst.bodies, call.header);
    auto& p = waiting_.emplace_back(call.pattern);
    p.reply_to = caf::strong_actor_ptr{call.reply_to};
    p.delays_stop = true;
  }
  ++burst.reliable_calls;
  append_to_burst(*burst.bodies, {}, call.arguments);
  return wake(guard, host);
}

void post_queue::add(const handled& result, compat::host_type* host) {
  internal::mutex_lock guard{mutex_};
  if (closed_) return;
  results_.push_back(result);
  wake(guard, host);
}

std::vector<handled> post_queue::take_results() {
  internal::mutex_lock guard{mutex_};
  is_announced_ = false;
  return std::exchange(results_, {});
}

std::vector<post> post_queue::take() {
  internal::mutex_lock guard{mutex_};
  end_bursts();
  is_announced_ = false;
  auto taken = std::exchange(waiting_, {});
  if (taken.size() > 1) waiting_.reserve(std::min(taken.size(), reserved_posts_max));
  return taken;
}

bool post_queue::empty() {
  internal::mutex_lock guard{mutex_};
  return waiting_.empty() && results_.empty();
}

bool post_queue::is_closed() {
  internal::mutex_lock guard{mutex_};
  return closed_;
}

std::vector<post> post_queue::close() {
  internal::mutex_lock guard{mutex_};
  end_bursts();
  closed_ = true;
  return std::exchange(waiting_, {});
}

/// Completes a burst, so that the next message does not join it.
void post_queue::end_burst(open_burst& burst) {
  if (std::exchange(burst.sender, 0) == 0) return;
  auto& p = waiting_[burst.place];
  const auto bodies = shared_bytes::sharing(std::move(burst.bodies));
  p.message.body = p.count > 1 || p.reliable ? bodies : bodies.slice(msgpack_reader{bodies.view()}.blob(body_size_max));
}

void post_queue::end_bursts() {
  if (bursts_.empty()) return; // `clear` would visit all buckets
  for (auto& [destination, burst] : bursts_) end_burst(burst);
  bursts_.clear();
}

/// Wakes the router, without the lock, unless that has been done. Returns false if the router has ended.
bool post_queue::wake(std::unique_lock<std::mutex>& guard, compat::host_type* host) {
  if (std::exchange(is_announced_, true)) return true;
  guard.unlock();
  return compat::deliver(*router_, nullptr, caf::make_message_id(), caf::make_message(flush_atom_v), host);
}

} // namespace hanse
