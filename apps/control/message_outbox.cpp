#include "hanse/control/message_outbox.hpp"

#include <poll.h>
#include <sys/socket.h>

namespace hanse::app {
namespace {

constexpr std::size_t outbox_size_max = 256 << 10; // larger: a client that does not read takes more memory

} // namespace

bool message_outbox::await_capacity(std::unique_lock<std::mutex>& lock) {
  has_capacity_.wait(lock, [this] {
    return waiting_.size() < (memory_.is_full() ? small_message_bytes : outbox_size_max) || has_failed_;
  });
  return !has_failed_;
}

bool message_outbox::await_capacity() {
  std::unique_lock lock{mutex_};
  return await_capacity(lock);
}

bool message_outbox::await_reading() {
  std::unique_lock lock{mutex_};
  const auto has_capacity = [this] { return waiting_.size() < outbox_size_max; };
  while (!has_capacity_.wait(lock, has_capacity, written_at_.load() + client_stall_max))
    if (steady_now() >= written_at_.load() + client_stall_max) return false;
  return true;
}

bytes message_outbox::encode(nlohmann::json&& message) const {
  bytes encoded;
  append_message(encoded, message, encoding_);
  message = nullptr;
  // Only the size counts, but unused capacity may lie on pages that earlier blocks have made resident.
  if (memory_.size != SIZE_MAX && encoded.capacity() - encoded.size() > small_message_bytes) encoded.shrink_to_fit();
  return encoded;
}

bool message_outbox::add(bytes encoded) {
  held_.add(encoded.size());
  std::unique_lock lock{mutex_};
  if (!await_capacity(lock)) {
    held_.remove(encoded.size());
    return false;
  }
  if (!waiting_.empty()) {
    append(waiting_, encoded);
    return true;
  }
  if (!is_delivering_ && !fiber_loop::current()) { // waking the loop would take a system call, too
    const auto sent = send_some(socket_, encoded);
    if (sent && *sent == encoded.size()) {
      held_.remove(encoded.size());
      return true;
    }
    sent_ = sent ? *sent : 0; // `deliver` meets the same error
  }
  if (!is_delivering_) written_at_ = steady_now();
  waiting_ = std::move(encoded);
  has_work_.notify_all();
  return true;
}

expected<unit> message_outbox::send(byte_view batch) {
  for (const auto since = steady_now();;) {
    HANSE_TRY(const auto sent, send_some(socket_, batch));
    if (sent != 0) written_at_ = steady_now();
    batch = batch.subspan(sent);
    if (batch.empty()) return ok();
    const auto deadline = allows_pauses_ ? steady_time::max() : since + client_stall_max;
    HANSE_CHECK(held_.await_client(socket_, POLLOUT, &stop_, since, deadline));
  }
}

expected<unit> message_outbox::deliver() {
  std::unique_lock lock{mutex_};
  auto sent = ok();
  while (sent) {
    has_work_.wait(lock, [this] { return !waiting_.empty() || is_closed_; });
    if (waiting_.empty()) return ok();
    const auto batch = std::exchange(waiting_, {});
    const auto rest = byte_view{batch}.subspan(std::exchange(sent_, 0));
    is_delivering_ = true;
    has_capacity_.notify_all();
    lock.unlock();
    sent = send(rest);
    held_.remove(batch.size());
    lock.lock();
    is_delivering_ = false;
  }
  has_failed_ = true;
  held_.remove(std::exchange(waiting_, {}).size());
  has_capacity_.notify_all();
  ::shutdown(socket_, SHUT_RDWR); // nothing may follow half a message
  return sent;
}

void message_outbox::close() {
  const std::lock_guard lock{mutex_};
  is_closed_ = true;
  has_work_.notify_all();
}

} // namespace hanse::app
