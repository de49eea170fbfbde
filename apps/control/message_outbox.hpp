// The messages that wait to be written to one client. Those that gather meanwhile leave in one system call.
#pragma once

#include "hanse/control/line_channel.hpp"
#include "hanse/control/message_codec.hpp"
#include "hanse/control/tasks/fiber_loop.hpp"

namespace hanse::app {

/// Any thread or fiber may add messages, while one fiber runs `deliver`.
class message_outbox {
public:
  /// `socket` and `stop` must outlive the outbox. After `stop` is set, it does not wait for the client.
  message_outbox(int socket, const stop_event& stop) : socket_(socket), stop_(stop) {}

  void use_frames() noexcept { encoding_ = message_encoding::frames; }

  /// From now on, the client is not disconnected when it does not read.
  void allow_pauses() noexcept { allows_pauses_ = true; }

  /// Waits while the outbox is full. Returns false if the client gets no more messages.
  bool await_capacity();

  /// Waits for capacity, and adds `message`. Returns false if the client gets no more messages.
  bool add(const nlohmann::json& message);

  /// Writes messages until the outbox is closed and empty. If that fails, it shuts the socket down.
  void deliver();

  void close();

private:
  bool await_capacity(std::unique_lock<std::mutex>& lock);

  const int socket_;
  const stop_event& stop_;
  std::atomic<message_encoding> encoding_ = message_encoding::lines;
  std::atomic<bool> allows_pauses_ = false;
  std::mutex mutex_; ///< guards the members below
  task_condition has_work_, has_capacity_;
  bytes waiting_;
  std::size_t sent_ = 0; ///< bytes at the beginning of `waiting_`
  bool is_delivering_ = false, is_closed_ = false, has_failed_ = false;
};

} // namespace hanse::app
