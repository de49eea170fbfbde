// The machines of `hanse cluster run --hosts`, which `ssh` or Slurm's `srun` reaches. Each gets a copy of the cluster's
// directory, and the control sockets of its nodes are forwarded to this machine.
#pragma once

#include "hanse/control/control_backend.hpp"
#include "hanse/lab/files/used_files.hpp"
#include "hanse/lab/platforms/child_process.hpp"

#include <deque>
#include <map>

namespace hanse::app {

class heartbeat_sender;
class socket_relay;

/// A machine, and how to run a command there.
struct remote_host {
  std::string name;
  std::vector<std::string> ssh_options = {}; ///< as the user wrote them, before or after the name
  bool by_srun = false;                      ///< it belongs to this Slurm job, and is reached without ssh
};

/// Reads a list of hosts: on each line, what one would write after `ssh`. "slurm" means the hosts of this Slurm job.
/// Errors: `bad_config` with file and line, `not_found`, `io_error`.
expected<std::vector<remote_host>> read_hosts(const std::string& file);

struct host_options {
  std::vector<remote_host> machines = {};
  std::vector<std::string> copies = {}; ///< files and folders that the hosts need, beside those of find_used_files
  std::chrono::seconds silence_max{10}; ///< of a host; a host waits twice as long for the runner
  stop_event* abort = nullptr;          ///< is set when a host is lost
};

/// Has one session on each host. When it ends or falls silent, the host kills its nodes and removes their files.
/// Callers name files by their paths on this machine. Thread-safe after `copy_cluster`. Each function gives up at its
/// `limit`.
class remote_hosts {
public:
  /// Logs in to each of the machines, over which `nodes` are spread in turn. `directory` is the cluster's, and gets a
  /// socket for each node. Finds out which hosts need copies of the `used` files. Errors: `unreachable` with the
  /// message of `ssh` or `srun`, `bad_value`, `io_error`.
  static expected<std::unique_ptr<remote_hosts>> connect(const host_options& options,
                                                         const std::vector<std::string>& nodes, used_files used,
                                                         const std::filesystem::path& directory,
                                                         process_starter& starter, const wait_limit& limit);
  ~remote_hosts();

  /// Copies the program, the used files and the directories of the nodes to each host, and starts the program there.
  /// Errors: `io_error`, `unreachable`.
  expected<unit> copy_cluster(const std::filesystem::path& program, const wait_limit& limit);

  /// Makes the control sockets of the nodes reachable from this machine. Errors: `io_error`, and `permission_denied` if
  /// a host forbids that.
  expected<unit> forward_sockets(process_starter& starter, const wait_limit& limit);

  /// Starts what `command_for` or `node_command` has returned. Waits for the login, but at most as long as for a silent
  /// host. Errors: those of `process_starter::start`.
  expected<child_process> start(process_spec spec, process_starter& starter, const stop_event* abort) const;

  /// Waits until each host has answered or is lost. Error: `unreachable`, with the host and its nodes.
  expected<unit> check();

  /// Returns `value` with the paths in its texts replaced by those on the node's host.
  nlohmann::json translated(nlohmann::json value, const std::string& node) const;

  /// Returns the place of a folder of this machine on the node's host, given that it holds used files.
  std::filesystem::path folder_at(const std::string& node, const std::filesystem::path& folder) const;

  /// Copies a file to the node's host, under the same name. Returns its place there. Error: `io_error`.
  expected<std::filesystem::path> send(const std::filesystem::path& file, const std::string& node,
                                       const wait_limit& limit) const;

  /// Copies a file from the node's host. Returns its place here. Error: `io_error`.
  expected<std::filesystem::path> fetch(const std::filesystem::path& file, const std::string& node,
                                        const wait_limit& limit) const;

  /// Sends a request with an open file, which no forwarded socket can carry. The node reads what `file` has, or writes
  /// to `file` if this is open for writing only. Errors: the node's own, `io_error`.
  control_result ask(const std::string& node, const nlohmann::json& request, int file, const wait_limit& limit) const;

  /// Where other hosts reach the node: an IP address as it stands in a URL.
  const std::string& address_of(const std::string& node) const { return host_of(node).address; }

  /// What starts the node at its host, with one more option. Login scripts may print lines before the node does.
  process_spec node_command(const std::string& node, const std::string& option) const;

  /// What runs a program at the node's host, under a guard.
  process_spec command_for(const std::string& node, const std::vector<std::string>& program) const;

  /// The words that run the copy of this program on a host.
  std::vector<std::string> own_program() const;

private:
  struct host : remote_host {
    std::filesystem::path files;     ///< how the names of its ssh socket and of its log begin
    std::filesystem::path directory; ///< the cluster's, on the host
    std::vector<std::string> nodes = {};
    std::string address = {};
    bool shares_directory = false; ///< it is this machine, or has the same file system: nothing needs to be copied
    bool needs_copies = false;     ///< it lacks a used file, or has another version of it
    std::optional<child_process> session = {};
    unique_fd output = {}; ///< of the session, until the heartbeats begin
    std::shared_ptr<heartbeat_sender> heartbeats = {};
  };

  class login_turn;

  remote_hosts(const host_options& options, used_files used, std::filesystem::path directory);
  const host& host_of(const std::string& node) const { return hosts_[places_.at(node)]; }
  std::string translated_text(const host& h, const std::string& text) const;
  std::vector<std::string> command(const host& h, const std::string& script, const std::vector<std::string>& arguments,
                                   std::vector<std::string> ssh_options = {}) const;
  expected<tool_output> run(const host& h, const std::string& script, const std::vector<std::string>& arguments,
                            int input, int output, const wait_limit& limit) const;
  expected<unit> at_each_host(const std::function<expected<unit>(host&)>& work);
  expected<unit> await_login(host& h, const wait_limit& limit);
  expected<unit> compare_files(const wait_limit& limit);
  expected<unit> start_heartbeats(host& h, const wait_limit& limit);
  expected<unit> forward_by_ssh(const host& h, const wait_limit& limit) const;
  expected<unit> forward_by_relay(const host& h, process_starter& starter);

  const std::filesystem::path directory_;
  const std::chrono::seconds silence_max_;
  stop_event* const abort_;
  const used_files used_;
  std::deque<host> hosts_;
  std::map<std::string, std::size_t> places_;         ///< of each node: its host
  std::vector<child_process> relay_sessions_;         ///< one for each host that srun reaches
  std::vector<std::unique_ptr<socket_relay>> relays_; ///< the same
  mutable std::atomic<std::uint64_t> copies_ = 0;     ///< numbers the files that are sent or fetched
  mutable std::mutex logins_mutex_;
  mutable std::condition_variable login_ended_;
  mutable std::size_t logins_ = 0; ///< those under way; guarded by logins_mutex_
};

} // namespace hanse::app
