// The messages that wait to be written to one client. Those that gather meanwhile leave in one system call.
#pragma once

#include "hanse/control/line_channel.hpp"
#include "hanse/control/message_codec.hpp"
#include "hanse/control/tasks/fiber_loop.hpp"

namespace hanse::app {

/// Any thread or fiber may add messages, while one fiber runs `deliver`.
class message_outbox {
public:
  /// The arguments must outlive the outbox. After `stop` is set, it does not wait for the client.
  message_outbox(int socket, const stop_event& stop, memory_share& memory)
      : socket_(socket), stop_(stop), memory_(memory), held_(memory) {}

  void use_frames() noexcept { encoding_ = message_encoding::frames; }

  /// From now on, the client is not disconnected when it does not read, unless others wait for its memory.
  void allow_pauses() noexcept { allows_pauses_ = true; }

  /// Waits while the outbox is full. Returns false if the client gets no more messages.
  bool await_capacity();

  /// Waits while the outbox is full. Returns false once the client has read nothing for `client_stall_max`.
  bool await_reading();

  /// Frees the message at once, so that it is not in memory twice while it waits.
  bytes encode(nlohmann::json&& message) const;

  /// Waits for capacity, and adds a message. Returns false if the client gets no more messages.
  bool add(bytes encoded);

  /// Writes messages until the outbox is closed and empty. If that fails, it shuts the socket down.
  expected<unit> deliver();

  void close();

private:
  bool await_capacity(std::unique_lock<std::mutex>& lock);
  expected<unit> send(byte_view batch);

  const int socket_;
  const stop_event& stop_;
  memory_share& memory_;
  memory_share::hold held_; ///< all messages from `add` until they are written
  std::atomic<message_encoding> encoding_ = message_encoding::lines;
  std::atomic<bool> allows_pauses_ = false;
  std::atomic<steady_time> written_at_ = steady_now();
  std::mutex mutex_; ///< guards the members below
  task_condition has_work_, has_capacity_;
  bytes waiting_;
  std::size_t sent_ = 0; ///< bytes at the beginning of `waiting_`
  bool is_delivering_ = false, is_closed_ = false, has_failed_ = false;
};

} // namespace hanse::app
