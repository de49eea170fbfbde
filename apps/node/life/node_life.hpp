// The node's lifecycle: whether it is starting, ready or ending. It keeps the node from stopping under a command.
#pragma once

#include "hanse/control/tasks/tasks.hpp"
#include "hanse/node/life/node_runtime.hpp"

#include <mutex>
#include <shared_mutex>

namespace hanse::app {

/// Thread-safe.
class node_life {
public:
  explicit node_life(end_handler on_end) : on_end_(std::move(on_end)) {}

  steady_time started() const noexcept { return started_; }

  /// Whether the node takes new work.
  bool is_ready() const noexcept { return is_ready_ && !has_failed_; }
  void set_ready(bool is_ready) noexcept { is_ready_ = is_ready; }

  /// Asks the program to stop the node: without an error if a user wants that, else because it cannot go on.
  void request_end(const error& why = {}) const {
    if (why != errc::none) has_failed_ = true;
    on_end_(why);
  }
  bool has_failed() const noexcept { return has_failed_; }

  /// Tells long commands to give up, because `stop` waits for them.
  void begin_ending() noexcept {
    is_ending_ = true;
    is_ready_ = false;
  }
  bool is_ending() const noexcept { return is_ending_; }

  /// Runs a command beside others. Errors: `cancelled` after `stop`, and those of the command.
  template <class Command>
  control_result run(const Command& command, control_request& request) {
    const std::shared_lock lock{mutex_};
    if (has_stopped_) return error{errc::cancelled, "the node is stopping"};
    return command(request);
  }

  /// Waits for the commands under way, and refuses later ones. Then it calls `stop_node`, the first time only.
  void stop(const std::function<void()>& stop_node) {
    const std::unique_lock lock{mutex_};
    if (!std::exchange(has_stopped_, true)) stop_node();
  }

private:
  const end_handler on_end_;
  const steady_time started_ = steady_now();
  std::atomic<bool> is_ready_ = false, is_ending_ = false;
  mutable std::atomic<bool> has_failed_ = false;
  std::shared_mutex mutex_;
  bool has_stopped_ = false;
};

} // namespace hanse::app
