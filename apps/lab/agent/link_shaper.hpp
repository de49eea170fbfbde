// Gives the links of a node their latency, loss and rate, and blocks them, without any privilege. Each link gets one
// end of a socket pair, and a thread carries the bytes between the other end and the real socket. The receiver applies
// the latency, so bytes that are on their way outlive their sender. lab/platforms/link_plan.hpp is the runner's end.
#pragma once

#include "hanse/actors/transport/internal/link_filter.hpp"
#include "hanse/control/requests/lab.hpp"
#include "hanse/lab/agent/shaped_stream.hpp"

#include <mutex>
#include <poll.h>
#include <thread>

namespace hanse::app {

/// Blocks the paths to all peers until the first `set_paths`, because the node may start during a partition.
/// Thread-safe. It must outlive the actors of its node.
class link_shaper final : public internal::link_filter {
public:
  /// Error: `io_error`.
  static expected<std::unique_ptr<link_shaper>> make();
  explicit link_shaper(socket_fd wake);
  ~link_shaper() override;

  /// Replaces all paths by those of a request, unless its version is older than the last one. Error: `bad_value`.
  expected<unit> set_paths(const std::vector<shaped_links>& links, std::uint64_t version);

  expected<unit> await_path(const dial_options& dial) override;
  socket_fd carry(std::uint64_t link, socket_fd socket) override;
  void identify(std::uint64_t link, const identity& peer) override;

private:
  struct way {
    sim_path path{0, 0};
    bool is_blocked = false;
  };
  struct ways {
    way in, out;
    sim_path sending{0, 0}; ///< what this node applies of `out`
  };
  struct stream {
    socket_fd network, link;
    shaped_stream in, out;
    std::optional<identity> peer = {};
    bool has_small_buffer = false;
  };

  ways ways_of(const std::optional<identity>& peer) const;
  void wake() const;
  steady_time watch(stream& s, steady_time now, std::vector<pollfd>& polled);
  void work();

  const socket_fd wake_;
  std::mutex mutex_; ///< guards the members below
  std::optional<std::uint64_t> version_;
  std::map<identity, ways> paths_;
  std::map<std::uint64_t, stream> streams_; ///< by link; only the thread removes one
  steady_time in_free_at_, out_free_at_;
  steady_time stop_at_ = steady_time::max();
  seeded_random random_{system_random{}.next_u64()};
  std::thread thread_;
};

} // namespace hanse::app
