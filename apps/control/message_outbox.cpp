#include "hanse/control/message_outbox.hpp"

#include "hanse/control/message_channel.hpp"

#include <sys/socket.h>

namespace hanse::app {
namespace {

constexpr std::size_t outbox_size_max = 256 << 10; // larger: a client that does not read takes more memory
constexpr std::chrono::seconds unread_max{10};     // then a client that does not read is disconnected

} // namespace

bool message_outbox::await_capacity(std::unique_lock<std::mutex>& lock) {
  has_capacity_.wait(lock, [this] { return waiting_.size() < outbox_size_max || has_failed_; });
  return !has_failed_;
}

bool message_outbox::await_capacity() {
  std::unique_lock lock{mutex_};
  return await_capacity(lock);
}

bool message_outbox::add(const nlohmann::json& message) {
  bytes encoded;
  append_message(encoded, message, encoding_);
  std::unique_lock lock{mutex_};
  if (!await_capacity(lock)) return false;
  if (!waiting_.empty()) {
    append(waiting_, encoded);
    return true;
  }
  if (!is_delivering_ && !fiber_loop::current()) { // waking the loop would take a system call, too
    const auto sent = send_some(socket_, encoded);
    if (sent && *sent == encoded.size()) return true;
    sent_ = sent ? *sent : 0; // `deliver` meets the same error
  }
  waiting_ = std::move(encoded);
  has_work_.notify_all();
  return true;
}

void message_outbox::deliver() {
  std::unique_lock lock{mutex_};
  while (!has_failed_) {
    has_work_.wait(lock, [this] { return !waiting_.empty() || is_closed_; });
    if (waiting_.empty()) return;
    const auto batch = std::exchange(waiting_, {});
    const auto rest = byte_view{batch}.subspan(std::exchange(sent_, 0));
    is_delivering_ = true;
    has_capacity_.notify_all();
    lock.unlock();
    const auto sent = send_all(socket_, rest, &stop_, allows_pauses_ ? steady_time::max() : steady_now() + unread_max);
    lock.lock();
    is_delivering_ = false;
    has_failed_ = !sent;
  }
  waiting_ = bytes{};
  has_capacity_.notify_all();
  ::shutdown(socket_, SHUT_RDWR); // nothing may follow half a message
}

void message_outbox::close() {
  const std::lock_guard lock{mutex_};
  is_closed_ = true;
  has_work_.notify_all();
}

} // namespace hanse::app
