// Lets the runner and a host notice that the other one is gone. The runner sends a line again and again, and
// `hanse cluster host` repeats it.
#pragma once

#include "hanse/lab/platforms/child_process.hpp"

namespace hanse::app {

/// Repeats the lines of standard input until that ends or stays silent for `silence_max`. Guards connect to the socket
/// `lifeline` meanwhile. Then it closes their connections, and waits until they have killed their processes. Errors:
/// `timed_out` after a silence, and those of `listen_local`.
expected<unit> answer_heartbeats(const std::filesystem::path& lifeline, std::chrono::milliseconds silence_max);

/// Returns whether a line comes back from the socket at which `answer_heartbeats` listens, or one that leads there.
/// Errors: those of `connect_local` and `read_line`.
expected<unit> probe_lifeline(const std::filesystem::path& lifeline, const wait_limit& limit);

/// The runner's end. Its destructor ends the host's input. Thread-safe.
class heartbeat_sender {
public:
  /// `input` and `output` are the streams of the host's end. `on_loss` is called once, when the host counts as lost.
  heartbeat_sender(unique_fd input, unique_fd output, std::chrono::milliseconds answer_max,
                   std::function<void()> on_loss);
  ~heartbeat_sender();

  /// Waits for the answer to a first heartbeat, and then goes on sending in a thread. Errors: those of `read_line`.
  expected<unit> start(const wait_limit& limit);

  /// Sends a heartbeat now, unless the host is lost already. Errors: `timed_out`, `link_closed`.
  expected<unit> probe();

private:
  expected<unit> beat(steady_time deadline);

  const std::chrono::milliseconds answer_max_;
  const std::function<void()> on_loss_;
  stop_event stop_;
  std::mutex mutex_; ///< guards the next two lines
  line_channel input_, output_;
  expected<unit> last_ = ok();
  std::optional<task> sender_;
};

} // namespace hanse::app
