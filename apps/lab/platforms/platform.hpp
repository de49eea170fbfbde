// Where the nodes of a cluster run. The runner knows nodes only through this interface. processes.hpp implements it for
// this machine and for other hosts, and simulated_nodes.hpp for virtual time. Crashes, pauses and partitions are no
// part of it, because ../plan/fault_runner.hpp performs them on a stage.
#pragma once

#include "hanse/control/control_backend.hpp"
#include "hanse/lab/network/sim_network.hpp"
#include "hanse/lab/platforms/step_scope.hpp"
#include "hanse/lab/record/run_journal.hpp"
#include "hanse/lab/record/verdict.hpp"
#include "hanse/lab/simulation.hpp"

#include <map>
#include <nlohmann/json.hpp>

namespace hanse::app {

/// The folder of a run from which its file_sender engines send.
inline constexpr const char* sent_files_folder = "_sent";

/// The configurations of all nodes, by their names.
using node_configs = std::map<std::string, nlohmann::json>;

/// The network of the nodes, for the output and the report.
struct network_summary {
  std::string kind = "loopback"; ///< or "namespaces", "hosts", "simulated"
  std::string links;             ///< "veth" (plain or with netem) or "emulated" in namespaces, or "in-node"
  std::string note;              ///< where the network differs from the scenario, and why
  std::string removal;           ///< how to remove it, if it is kept
};

/// An engine that is a program beside its node.
struct program_launch {
  std::string engine;
  std::string maelstrom;                ///< as in engine_program
  std::vector<std::string> environment; ///< NAME=VALUE
  std::vector<std::string> command;
};

struct node_state {
  pid_t pid = 0;
  std::uint32_t starts = 0;
  bool running = false;
  bool paused = false; ///< so that it does not answer
};

/// Each node has a directory with its name in that of the cluster. Thread-safe after `prepare`.
class platform {
public:
  virtual ~platform() = default;

  /// Tells `journal` of what the nodes report and, if it is traced, of messages and commits. Null ends that.
  virtual void record_to(run_journal* journal) = 0;

  /// Returns the source of keys.
  virtual random_source& random() = 0;

  /// Returns the identity of a node or of a bare node's engine if the platform has its key, and not a file.
  virtual std::optional<identity> identity_of(const std::string& /*place*/) { return std::nullopt; }

  /// Says that the set-up has done its work for one more node, so that a large one is not taken for a hang.
  virtual void note_set_up() {}

  /// Gives engines these `peers` from their next start on. `engines` has the names of their nodes and their own. They
  /// share one list, whereas a list in each configuration would grow with the square of the nodes.
  /// Precondition: `shares_memory`.
  virtual void share_peers(const std::vector<std::pair<std::string, std::string>>& /*engines*/,
                           std::map<std::string, identity> /*peers*/) {}

  /// Makes the network, and gives each node its configuration with an address in it. Fails with `bad_config` if
  /// something is `left_out` and the user has not accepted that.
  virtual expected<unit> prepare(node_configs configs, step_scope& scope) = 0;

  /// Starts a node and its programs, and waits until all are ready. Returns the node's "identity" and "ticket".
  virtual control_result start(const std::string& node, const std::vector<program_launch>& programs,
                               step_scope& scope) = 0;

  /// Starts the programs of a node that has started without them, and waits until they are ready.
  virtual expected<unit> start_programs(const std::string& node, const std::vector<program_launch>& programs,
                                        step_scope& scope) = 0;

  /// Waits for a node that a command makes end by itself. Errors: `timed_out`, `cancelled`.
  virtual expected<unit> await_end(const std::string& /*node*/, step_scope&) { return ok(); }

  /// See the functions of `cluster` with these names.
  virtual control_result ask(const std::string& node, nlohmann::json request, milliseconds timeout, int file,
                             step_scope& scope) = 0;
  virtual node_state state_of(const std::string& node) = 0;

  /// Returns the path at which this machine reaches the control socket of a node.
  virtual std::filesystem::path socket_of(const std::string& node) const = 0;

  /// Returns whether paths can be blocked. If not, the note in `network` says why.
  virtual bool controls_network() const = 0;

  /// Shapes what arrives at a node from now on. Precondition: `network` has no note. Error: `io_error`.
  virtual expected<unit> shape(const std::string& node, const sim_path& path) = 0;

  /// Gives the links and disks that steps have changed their properties back.
  virtual expected<unit> undo_shapes() = 0;

  /// See the functions of sim_network with these names. The reader refuses their steps for a platform without NATs.
  virtual void set_nat(const std::string& /*node*/, bool /*is_behind*/) {}
  virtual void forget_mappings(const std::string& /*node*/) {}

  /// Makes each commit of a node take this long from now on, also after restarts. A real disk adds its own time.
  virtual expected<unit> set_commit_time(const std::string& node, time_ms ms) = 0;

  /// Fails if a node or a program has ended by itself, or has violated an invariant. After a failure, `grace` is how
  /// long to wait for that. Once the machine has killed one of them, the verdict is `could_not_run`.
  virtual judged<unit> check_alive(milliseconds /*grace*/, step_scope&) { return ok(); }

  /// Returns the first failure of an engine, a Python program or a turn that the platform has seen itself.
  /// `check_alive` has only its error.
  virtual std::optional<check_verdict> engine_verdict() const { return std::nullopt; }

  /// Returns what all nodes of a measured run have sent so far, if the platform counts that. The bytes include those of
  /// adverts.
  virtual std::optional<traffic_sample> sent() { return std::nullopt; }

  /// Returns what the platform has judged while the nodes ran, unless it `has_agents`. It may be called once.
  virtual std::optional<sim::run_result> result() { return std::nullopt; }

  /// Fails if the machine of a node is lost. That also sets the event that aborts the run.
  virtual expected<unit> check_hosts() { return ok(); }

  /// Copies a file to the machine of a node and returns its path there, or the other way round.
  virtual expected<std::filesystem::path> send_file(const std::filesystem::path& file, const std::string& /*node*/,
                                                    step_scope&) {
    return std::filesystem::absolute(file);
  }
  virtual expected<std::filesystem::path> fetch_file(const std::filesystem::path& file, const std::string& /*node*/,
                                                     step_scope&) {
    return file;
  }

  virtual void stop_all() {}     ///< with SIGTERM, and with SIGKILL if a node hangs
  virtual void keep_running() {} ///< lets the nodes outlive this process

  /// If set, it is called when a node is ready that the platform itself has restarted, after a fault.
  std::function<expected<unit>(const std::string& node, step_scope&)> after_restart;

  bool has_agents = false;      ///< each node gets orders, and writes down what it has seen
  bool keeps_addresses = false; ///< a node has the same ticket after a restart
  bool shares_memory = false;   ///< all nodes run in this process
  network_summary network;
  std::vector<std::string> left_out; ///< the parts of the scenario that this platform cannot apply
  std::size_t starts_at_once = 32;   ///< more: nodes compete for processors, and each is ready later
};

} // namespace hanse::app
