// Connected and listening stream sockets that never block. One thread per node, the poller, waits until they are ready.
// Their owners read and write them in their own threads. sockets.hpp opens sockets.
#pragma once

#include "hanse/actors/sockets/sockets.hpp"
#include "hanse/crypto/bytes.hpp"
#include "hanse/protocols/wire/path.hpp"

#include <memory>
#include <mutex>
#include <thread>
#include <unordered_map>

namespace hanse {

inline constexpr std::size_t socket_read_max = 256 * 1024; ///< bytes of one read

/// Waits for sockets. Thread-safe.
class socket_poller {
public:
  /// Called in the poller's thread with the socket's id, once for each `wait`. Other sockets wait meanwhile.
  using listener = std::function<void(std::uint64_t id)>;

  socket_poller(); ///< starts the thread
  /// The thread calls `at_start` first. It destroys the result at its end, but no later than the poller is destroyed.
  explicit socket_poller(std::function<std::shared_ptr<void>()> at_start);
  ~socket_poller();
  socket_poller(const socket_poller&) = delete;
  socket_poller& operator=(const socket_poller&) = delete;

  /// Adds `fd` and returns its id. Call `remove` before `fd` is closed. Does not wait for anything yet.
  std::uint64_t add(int fd, listener ready);
  void remove(std::uint64_t id, int fd);

  /// Calls the listener once, as soon as `fd` can be read or written, or has ended. Replaces an earlier wait.
  void wait(std::uint64_t id, int fd, bool to_read, bool to_write);

  /// Tells a listener whether the poller has found no other socket ready.
  static bool is_only_one_ready() noexcept;

private:
  /// The thread's data. The thread shares it, because a listener may drop the last handle of its poller.
  struct state {
    void run();

    socket_fd epoll, wake;
    std::mutex mutex;
    std::unordered_map<std::uint64_t, std::shared_ptr<const listener>> listeners;
    std::uint64_t next = 1;
    std::shared_ptr<void> of_start; ///< the result of `at_start`; only the thread uses it
  };

  std::shared_ptr<state> state_;
  std::thread thread_;
};

/// A connected socket of one owner. Closes itself. Not thread-safe.
class stream_socket {
public:
  stream_socket(std::shared_ptr<socket_poller> poller, socket_fd fd, socket_poller::listener ready);
  ~stream_socket();
  stream_socket(const stream_socket&) = delete;
  stream_socket& operator=(const stream_socket&) = delete;

  /// Returns what has arrived, at most `size_max` bytes; empty: nothing yet. The view is valid until the next read
  /// of any socket in this thread. Errors: `link_closed`.
  expected<byte_view> read(std::size_t size_max = socket_read_max);

  /// Writes `data` after what is left of earlier calls, and keeps what the operating system does not accept yet. Leaves
  /// `data` empty. Returns how many bytes were written.
  std::size_t write(bytes& data);

  /// Makes TCP put at most `size_max` bytes into one packet. Each packet then costs a system call. Call this before the
  /// first `write`.
  void limit_segments(std::size_t size_max) noexcept { segment_max_ = segment_room_ = size_max; }

  /// Bytes that wait until the peer reads.
  std::size_t pending() const noexcept { return output_.size() - written_; }

  /// Whether nothing more will be written: everything is, or the connection is broken.
  bool is_drained() const noexcept { return pending() == 0 || broken_; }

  /// Asks the operating system what the peer's has acknowledged.
  internal::peer_machine ask_peer_machine() const;

  /// Calls the listener when there is something to read (if `to_read`), or when pending output can continue.
  void wait(bool to_read);

private:
  std::size_t write_some(byte_view data);

  std::shared_ptr<socket_poller> poller_;
  socket_fd fd_;
  std::uint64_t id_;
  bytes output_;
  std::size_t written_ = 0;      ///< bytes of `output_` that were written
  std::size_t segment_max_ = 0;  ///< 0: no limit
  std::size_t segment_room_ = 0; ///< bytes that the packet which `send` has left unfinished may still take
  bool broken_ = false;          ///< nothing can be written any more; `read` returns the reason
};

} // namespace hanse
