#include "hanse/actors/router/post_queue.hpp"

namespace hanse {

bool post_queue::add(post p, compat::host_type* host) {
  std::unique_lock guard{mutex_};
  if (closed_) return false;
  end_burst();
  waiting_.push_back(std::move(p));
  const bool is_first = waiting_.size() == 1;
  guard.unlock();
  return !is_first || wake(host);
}

bool post_queue::add(std::uint64_t sender, const post& pattern, byte_view body, compat::host_type* host) {
  std::unique_lock guard{mutex_};
  if (closed_) return false;
  if (burst_of_ == sender && waiting_.back().count < burst_messages_max && bodies_.size() < burst_bytes_max) {
    ++waiting_.back().count;
  } else {
    end_burst();
    waiting_.push_back(pattern);
    burst_of_ = sender;
  }
  auto bodies = msgpack_writer::appending_to(std::move(bodies_));
  bodies.blob(body);
  bodies_ = std::move(bodies).take();
  const bool is_first = waiting_.size() == 1 && waiting_.back().count == 1;
  guard.unlock();
  return !is_first || wake(host);
}

std::vector<post> post_queue::take() {
  std::lock_guard guard{mutex_};
  end_burst();
  return std::exchange(waiting_, {});
}

bool post_queue::empty() {
  std::lock_guard guard{mutex_};
  return waiting_.empty();
}

std::vector<post> post_queue::close() {
  std::lock_guard guard{mutex_};
  end_burst();
  closed_ = true;
  return std::exchange(waiting_, {});
}

/// Completes the last burst, so that the next message does not join it.
void post_queue::end_burst() {
  if (std::exchange(burst_of_, 0) == 0) return;
  auto& last = waiting_.back();
  const shared_bytes bodies{std::exchange(bodies_, {})};
  last.message.body = last.count > 1 ? bodies : bodies.slice(msgpack_reader{bodies.view()}.blob(body_size_max));
}

bool post_queue::wake(compat::host_type* host) {
  return compat::deliver(*router_, nullptr, caf::make_message_id(), caf::make_message(flush_atom_v), host);
}

} // namespace hanse
