// Counts the bytes that are under way at a node's local sockets against the node's bound on memory.
//
// Only large messages wait or are refused, so an operator's requests and small calls always pass. The small ones are
// bounded by the number of clients. One message may exceed a share.
#pragma once

#include "hanse/control/line_channel.hpp"
#include "hanse/control/tasks/fiber_loop.hpp"
#include "hanse/protocols/wire/shared_bytes.hpp"

namespace hanse::app {

inline constexpr std::size_t small_message_bytes = 16 << 10; ///< larger: each client can take more beyond the shares
inline constexpr std::chrono::seconds client_stall_max{10};  ///< then a client that holds others up is disconnected

/// A part of the node's memory. Thread-safe.
class memory_share {
public:
  /// Counts against a share until it is destroyed. Without a share, or with an unlimited one, it counts nothing.
  class hold {
  public:
    hold() = default;
    explicit hold(memory_share& share, std::size_t size = 0);
    hold(hold&& other) noexcept : share_(other.share_), size_(other.size_.exchange(0)) {}
    hold& operator=(hold&& other) noexcept;
    ~hold() { remove(size_); }

    std::size_t size() const noexcept { return size_; }
    void add(std::size_t size);
    void remove(std::size_t size);

    /// Waits while other holds fill the share, and then adds `size`. This hold's own bytes do not count, so the hold
    /// that has grown last can always go on. Error: `queue_full` after a minute.
    expected<unit> add_when_possible(std::size_t size);

    /// Like await_socket, for a client on which these bytes have waited `since` then. It may return early.
    /// Errors: also `queue_full` if that has lasted for `client_stall_max` while others need the memory.
    expected<unit> await_client(int socket, short events, const stop_event* stop, steady_time since,
                                steady_time deadline) const;

  private:
    memory_share* share_ = nullptr;
    std::atomic<std::size_t> size_ = 0;
  };

  // Set these before the first hold.
  std::size_t size = SIZE_MAX;
  std::shared_ptr<std::atomic<std::size_t>> used = std::make_shared<std::atomic<std::size_t>>();

  bool is_full() const noexcept { return *used >= size; }

  /// Waits while the share is full. Error: `queue_full` after a minute.
  expected<unit> await_capacity() { return is_full() ? hold{*this}.add_when_possible(0) : ok(); }

  /// Notes that a stalled client may be the reason why something else was refused.
  void note_refusal() noexcept { refused_at_ = steady_now(); }

private:
  std::atomic<steady_time> refused_at_;
  std::atomic<std::size_t> waiters_ = 0;
  std::mutex mutex_; ///< lets one hold at a time find capacity and take it
  task_condition has_shrunk_;
};

/// What both sockets of a node share.
struct socket_memory : std::enable_shared_from_this<socket_memory> {
  /// Call it before the first client connects. A bound of 0 is none. `in_requests` counts together with the large
  /// answers of the node's engines, in `waiting_bytes`.
  void fit_into(std::size_t memory_bytes, std::shared_ptr<std::atomic<std::size_t>> waiting_bytes);

  bool is_bounded() const noexcept { return message_cost_max != SIZE_MAX; }
  std::size_t frame_size_max() const noexcept { return message_cost_max / 2; } ///< its values take as much again

  /// Takes `size` bytes of the share `in_requests`. Error: `queue_full`.
  expected<memory_share::hold> take(std::size_t size);

  /// Returns a body that holds its part of `in_requests` for as long as it exists. Error: `queue_full`.
  expected<shared_bytes> count_body(bytes body);

  /// Waits until the caller may make the copies of a large message, which nobody else may while the result exists.
  /// Error: `queue_full` after a minute.
  expected<memory_share::hold> await_turn();

  /// Waits until a reply of `size` bytes may go into its client's outbox. Error: `in_doubt` if it has to be dropped.
  expected<unit> admit_reply(std::size_t size);

  std::size_t message_cost_max = SIZE_MAX;                                     ///< of one message, while it is parsed
  std::size_t clients_max = SIZE_MAX;                                          ///< of each socket
  bool (*has_memory_for)(std::size_t size) = [](std::size_t) { return true; }; ///< in the whole process

  /// Messages that are being read or written. Only their own client can hold them up, so others wait for this share.
  memory_share in_transit;

  /// Requests and calls that are under way, and answers that wait for their client. A request may depend on a later
  /// one, so waiting for this share could deadlock. What does not fit is refused.
  memory_share in_requests;
};

} // namespace hanse::app
