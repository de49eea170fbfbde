// Links with latency, jitter, loss and a limited rate, where netem cannot make them. Each is a pair of tap devices, and
// a thread of this process passes packets between them. Costs four system calls per packet.
#pragma once

#include "hanse/control/line_channel.hpp"
#include "hanse/lab/files/scenario_file.hpp"

#include <map>
#include <memory>
#include <mutex>
#include <random>
#include <thread>
#include <vector>

namespace hanse::app {

/// Returns how many packets may be on their way: what the latency holds, and a queue of 200 ms at the link's rate, as
/// in routers. More are lost. With a longer queue, a full link would be slower than any timeout.
std::size_t packets_max(const sim_path& path) noexcept;

/// The maximum number of packets on their way on any link. 20 ms at 1 Gbit/s are about 1700.
inline constexpr std::size_t link_packets_max = 10'000;

/// Creates a tap device in an open network namespace, which a thread of its own enters. The device exists as long as
/// the descriptor. Errors: `io_error`, e.g. without /dev/net/tun.
expected<unique_fd> make_tap(int network, const std::string& name);

/// Thread-safe.
class emulated_links {
public:
  emulated_links() = default;
  ~emulated_links();
  emulated_links(const emulated_links&) = delete;
  emulated_links& operator=(const emulated_links&) = delete;

  /// Adds a link between a node's device and a port of the bridge, before `start`. Links are numbered from 0.
  void add(unique_fd node, unique_fd port);

  /// Starts to pass packets. Both devices of every link must be up.
  void start();

  /// Sets the path between two nodes, given by the numbers of their links. It applies to packets sent from now on.
  void shape(std::size_t from, std::size_t to, const sim_path& path);

private:
  using clock = std::chrono::steady_clock;
  struct way {
    sim_path path{0, 0};
    clock::time_point last{}; ///< when its last packet is due, because a path does not reorder
  };
  struct link {
    unique_fd node, port;
    std::map<std::size_t, way> ways;                             ///< by the sender's link; guarded by mutex_
    clock::time_point free{};                                    ///< when the last packet has left at the link's rate
    std::multimap<clock::time_point, std::vector<char>> waiting; ///< by when they are due
    std::size_t broken = 0;                                      ///< reads that failed because the device was removed
  };

  void work();
  void carry(std::size_t number);
  void receive(link& l, std::vector<char>& buffer);
  void deliver(link& l, clock::time_point now);

  std::vector<std::unique_ptr<link>> links_;   ///< fixed after `start`; unguarded members belong to the thread
  std::map<std::string, std::size_t> senders_; ///< the link of each Ethernet address that has sent
  std::mutex mutex_;
  std::mt19937_64 random_{std::random_device{}()};
  stop_event stopping_;
  std::thread thread_;
};

} // namespace hanse::app
