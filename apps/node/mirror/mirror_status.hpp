// What the rest of a node knows of its mirror, and what it can tell the mirror. Thread-safe, and it never waits for a
// commit.
#pragma once

#include <atomic>
#include <chrono>
#include <mutex>
#include <string>

namespace hanse::app {

struct mirror_server {
  std::string name = {};        ///< "HOST:PORT"
  std::string last_commit = {}; ///< its number, and its time if that is known
  bool has_fsync = true;
  bool lacks_synchronous_standby = false; ///< although the setting lists several servers
};

class mirror_status {
public:
  using clock = std::chrono::steady_clock;

  std::atomic<bool> is_whole = false;    ///< a new machine could recover the node now
  std::atomic<bool> is_given_up = false; ///< by the operator
  std::atomic<bool> is_stopping = false; ///< a commit that has to wait fails

  /// Says why commits wait, or would have to. It is empty if they do not.
  std::string why_commits_wait() const {
    const std::lock_guard guard{mutex_};
    if (is_given_up) return {};
    if (!failure_.empty()) return failure_;
    return is_slow() ? "the server does not answer; it may wait for a synchronous standby" : "";
  }

  /// Whether a wait for the server should end.
  bool ends_waiting() const { return is_given_up || (is_stopping && !why_commits_wait().empty()); }

  /// Returns the failure that this one replaces. An empty text says that the server answers.
  std::string note_failure(std::string why) {
    const std::lock_guard guard{mutex_};
    return std::exchange(failure_, std::move(why));
  }

  void note_waiting(bool is_waiting) { waits_since_ = is_waiting ? clock::now() : clock::time_point::max(); }

  void note_progress() {
    if (waits_since_.load() != clock::time_point::max()) waits_since_ = clock::now();
  }

  mirror_server server() const {
    const std::lock_guard guard{mutex_};
    return server_;
  }

  void note_server(mirror_server server) {
    const std::lock_guard guard{mutex_};
    server_ = std::move(server);
  }

private:
  static constexpr std::chrono::seconds slow_commit{2}; ///< shorter: a busy server counts as away

  bool is_slow() const { return clock::now() - slow_commit > waits_since_.load(); }

  mutable std::mutex mutex_;
  std::string failure_;
  mirror_server server_;
  std::atomic<clock::time_point> waits_since_ = clock::time_point::max();
};

} // namespace hanse::app
