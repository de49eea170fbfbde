// Reaches the control sockets of nodes on another machine over the standard input and output of `hanse cluster relay`,
// which runs there. That is all that Slurm's srun carries.
#pragma once

#include "hanse/control/line_channel.hpp"

#include <list>
#include <map>
#include <memory>
#include <mutex>
#include <vector>

namespace hanse::app {

/// Comes before the answer to a request with a file, on standard error, where others may write as well.
inline constexpr std::string_view relayed_answer_mark = "hanse-answer ";

/// Returns the control socket of a node in a cluster's directory, on the node's machine.
inline std::filesystem::path control_socket_of(const std::filesystem::path& directory, const std::string& node) {
  return directory / node / "data" / "control.sock";
}

/// One end of a relay. It carries many connections over one pair of streams.
class socket_relay {
public:
  /// Listens at a socket for each node, and passes connections to the other end. Errors: those of `listen_local`.
  static expected<std::unique_ptr<socket_relay>> listen(const std::map<std::string, std::filesystem::path>& sockets,
                                                        unique_fd input, unique_fd output);

  /// Connects what the other end passes to the nodes in `directory`. Returns when `input` ends.
  static void serve(const std::filesystem::path& directory, unique_fd input, unique_fd output);

  ~socket_relay();

private:
  explicit socket_relay(unique_fd output) : output_(std::move(output)) {}

  void accept_clients(const std::vector<std::pair<std::string, unique_fd>>& listeners);
  void receive(unique_fd input, const std::filesystem::path& directory);
  void carry(std::uint64_t number, unique_fd socket, const std::string& node);
  void send(std::uint64_t number, const std::string& text);
  std::shared_ptr<unique_fd> find(std::uint64_t number);

  stop_event stop_;
  std::mutex output_mutex_; ///< for one line at a time
  unique_fd output_;
  std::mutex mutex_;                                                ///< guards the connections
  std::map<std::uint64_t, std::shared_ptr<unique_fd>> connections_; ///< by number
  std::list<task> readers_;                                         ///< of the connections; one thread adds them
  std::optional<task> acceptor_, receiver_;
};

} // namespace hanse::app
