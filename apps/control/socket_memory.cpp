#include "hanse/control/socket_memory.hpp"

#include "hanse/protocols/routing/caller_end.hpp"

namespace hanse::app {
namespace {

constexpr std::size_t memory_per_client = 512 << 10;    ///< covers its stacks, its small messages and four requests
constexpr std::size_t unmeasured_bytes_max = 256 << 10; ///< for less, measuring the free memory costs too much time
constexpr std::chrono::minutes capacity_wait_max{1};
constexpr std::chrono::seconds stall_check_interval{1};

} // namespace

memory_share::hold::hold(memory_share& share, std::size_t size) : share_(share.size == SIZE_MAX ? nullptr : &share) {
  add(size);
}

memory_share::hold& memory_share::hold::operator=(hold&& other) noexcept {
  remove(size_);
  share_ = other.share_;
  size_ = other.size_.exchange(0);
  return *this;
}

void memory_share::hold::add(std::size_t size) {
  if (!share_) return;
  size_ += size;
  *share_->used += size;
}

void memory_share::hold::remove(std::size_t size) {
  if (!share_ || size == 0) return;
  size_ -= size;
  *share_->used -= size;
  if (share_->waiters_ == 0) return;
  const std::lock_guard lock{share_->mutex_};
  share_->has_shrunk_.notify_all();
}

expected<unit> memory_share::hold::add_when_possible(std::size_t size) {
  if (!share_) return ok();
  const auto has_capacity = [this] { return *share_->used - size_ < share_->size; };
  std::unique_lock lock{share_->mutex_};
  if (!has_capacity()) {
    ++share_->waiters_;
    const bool has_found = share_->has_shrunk_.wait(lock, has_capacity, steady_now() + capacity_wait_max);
    --share_->waiters_;
    if (!has_found)
      return error{errc::queue_full, "the messages of the node's clients have filled their share of its memory for a "
                                     "minute; try again, or raise limits.memory_bytes"};
  }
  add(size);
  return ok();
}

expected<unit> memory_share::hold::await_client(int socket, short events, const stop_event* stop, steady_time since,
                                                steady_time deadline) const {
  if (!share_) return await_socket(socket, events, stop, deadline);
  const auto now = steady_now();
  if (size_ > small_message_bytes &&
      (share_->waiters_ != 0 ? now : share_->refused_at_.load()) > since + client_stall_max)
    return error{errc::queue_full, "a client was disconnected, because its stalled messages held memory that "
                                   "others needed; let it read and write sooner, or raise limits.memory_bytes"};
  return await_socket(socket, events, stop, std::min(deadline, now + stall_check_interval));
}

void socket_memory::fit_into(std::size_t memory_bytes, std::shared_ptr<std::atomic<std::size_t>> waiting_bytes) {
  if (memory_bytes == 0) return;
  message_cost_max = memory_bytes / 4;
  clients_max = memory_bytes / memory_per_client;
  in_transit.size = memory_bytes / 8;
  in_requests.size = memory_bytes / 4;
  in_requests.used = std::move(waiting_bytes);
}

expected<memory_share::hold> socket_memory::take(std::size_t size) {
  if (internal::fits_waiting_share(*in_requests.used, size, in_requests.size) &&
      (size <= unmeasured_bytes_max || has_memory_for(std::min(2 * size, in_requests.size))))
    return memory_share::hold{in_requests, size};
  in_transit.note_refusal();
  return error{errc::queue_full, "the large requests and answers of the node's clients fill their share of its memory; "
                                 "make fewer of them at once, or raise limits.memory_bytes"};
}

expected<shared_bytes> socket_memory::count_body(bytes body) {
  struct counted_body {
    std::shared_ptr<socket_memory> memory; ///< the router may keep a body for longer than the sockets exist
    memory_share::hold held;
    bytes body;
  };
  HANSE_TRY(auto held, take(body.size()));
  const auto counted = std::make_shared<counted_body>(shared_from_this(), std::move(held), std::move(body));
  return shared_bytes::sharing({counted, &counted->body});
}

expected<memory_share::hold> socket_memory::await_turn() {
  memory_share::hold turn{in_transit};
  HANSE_CHECK(turn.add_when_possible(in_transit.size));
  return turn;
}

expected<unit> socket_memory::admit_reply(std::size_t size) {
  if (size <= small_message_bytes || !in_transit.is_full()) return ok();
  if (const auto waiting = take(size); waiting && in_transit.await_capacity()) return ok();
  return error{errc::in_doubt, "the request has run, but the node has no memory for its answer; make fewer large "
                               "requests at once, read their answers sooner, or raise limits.memory_bytes"};
}

} // namespace hanse::app
