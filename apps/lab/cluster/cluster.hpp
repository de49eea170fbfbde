// The nodes of a scenario as steps see them, on any platform: their keys, their faults, and what steps have made.
#pragma once

#include "hanse/crypto/hash.hpp"
#include "hanse/crypto/keys.hpp"
#include "hanse/lab/files/engine_program.hpp"
#include "hanse/lab/platforms/remote_hosts.hpp"
#include "hanse/lab/platforms/simulated_nodes.hpp"
#include "hanse/lab/record/run_journal.hpp"

#include <csignal>
#include <mutex>
#include <set>

namespace hanse::app {

struct cluster_options {
  std::filesystem::path program;         ///< runs a node as PROGRAM node run --json CONFIG
  std::filesystem::path directory;       ///< contains a directory for each node
  bool keep = false;                     ///< nodes may outlive this process
  host_options hosts = {};               ///< the machines that run the nodes; none: this one
  simulated_nodes* simulation = nullptr; ///< runs the nodes in place of processes
  milliseconds measure_every{0};         ///< the interval of series over time; 0: the run is not measured
  bool is_traced = false;                ///< keeps all that happens, for a picture
  bool keeps_log = false;                ///< a simulation keeps what its invariants see, too
  bool keeps_calls = false;              ///< for the record of the run
  bool allows_incomplete = false;        ///< the run begins although the platform leaves a part of the scenario out
};

/// Returns what `work` returns, or an error if it throws, as it does when a node's answer has an unexpected form.
template <class F>
auto without_exceptions(const F& work) -> decltype(work()) {
  try {
    return work();
  } catch (const std::exception& e) {
    return error{errc::bad_value, std::string{"a node answered in an unexpected form: "} + e.what()};
  }
}

/// Calls `work` with 0 to `count` - 1, in up to `at_once` tasks. Begins no more after an error, and returns the first.
expected<unit> run_in_parallel(std::size_t count, std::size_t at_once,
                               const std::function<expected<unit>(std::size_t)>& work);

/// "node2/calculator" (an engine, by the node that has it) or "node2" (the node itself).
struct endpoint {
  std::string node;
  std::string engine = {};

  static endpoint parse(const std::string& text);
  std::string text() const { return engine.empty() ? node : node + "/" + engine; }
};

/// A node in the summary and in the output of `--keep`.
struct node_summary : node_state {
  std::string name;
  std::string identity;
  std::filesystem::path directory;
  std::filesystem::path socket;
};

/// Things that steps have created, by name. Thread-safe.
template <class T>
class named_table {
public:
  explicit named_table(const char* what) : what_(what) {}

  void put(const std::string& name, T thing) {
    std::lock_guard lock{mutex_};
    things_.insert_or_assign(name, std::move(thing));
  }
  /// Errors: `not_found`.
  expected<T> get(const std::string& name) const {
    std::lock_guard lock{mutex_};
    if (const auto i = things_.find(name); i != things_.end()) return i->second;
    return error{errc::not_found, std::string{"no "} + what_ + " \"" + name + "\" has been made yet"};
  }

private:
  const char* what_;
  mutable std::mutex mutex_;
  std::map<std::string, T> things_;
};

struct cluster_domain {
  std::shared_ptr<const key_pair> owner;
  std::uint64_t version = 0;
  std::string identity;
  std::string ticket;
  std::string key_file, wrong_key_file; ///< only with a pre-shared key
  std::set<std::string> introducers;
  sim::work_runner* work = nullptr; ///< null unless the invariants of a simulation judge it
};

struct checked_topic; ///< steps/topic_steps.cpp

struct kept_content {
  std::string capability, domain, node;
  digest hash;
  std::uint64_t size = 0;
  std::vector<std::string> keepers; ///< other nodes with a replica
};

/// Returns the names of the nodes of a group, or of all for "*". The name of a node stands for this node.
std::vector<std::string> nodes_called(const sim::scenario& s, const std::string& name);

/// Thread-safe, because steps may run at the same time.
class cluster {
public:
  cluster(const scenario_file& plan, const cluster_options& options, app::platform& place);

  /// Stops all running nodes (SIGTERM, or SIGKILL if they hang) and waits for them.
  ~cluster();

  /// Creates the network and the directory, key and configuration of each node. Errors: `io_error`, …
  expected<unit> prepare(step_scope& scope);

  /// Starts the nodes but those that join late, many at once, and waits until they are ready. Errors: those of the
  /// first that is not ready in time.
  expected<unit> start_all(step_scope& scope);

  /// Starts one node. When it is ready, `set_up` runs, and then the hooks of `after_each_start`.
  expected<unit> start(const std::string& node, step_scope& scope, const std::function<expected<unit>()>& set_up = {});

  /// Starts the programs that have waited for the domain (scenario_file::programs_wait), on all running nodes.
  expected<unit> start_programs(step_scope& scope);

  /// From now on, calls `hook` whenever a node has started, also after a fault. Its error is that of the start.
  using start_hook = std::function<expected<unit>(const std::string& node, step_scope&)>;
  void after_each_start(start_hook hook);

  /// Exchanges tickets between a process that is back and its peers, if both have restarted. Each has a new port then,
  /// so neither could find the other.
  void renew_tickets(const std::string& node, step_scope& scope);

  /// These do what the functions of sim::fault_runner with their names do, and wait for the effect. So `release` waits
  /// until the node is ready, unless another step still holds it down. `hold` fails with `not_found` if the node has
  /// not started yet, or is down for good. `split` works only if the platform controls the network between the nodes.
  expected<unit> hold(sim::outage kind, const std::string& node, step_scope& scope,
                      sim::holder by = sim::holder::lasting);
  expected<unit> release(sim::outage kind, const std::string& node, step_scope& scope,
                         std::optional<sim::holder> by = {});
  expected<unit> split(const sim::named_sides& sides, step_scope& scope, sim::holder by = sim::holder::lasting);
  sim::holder new_holder() { return sim::holder{++holders_}; }

  /// Sends a request to a node's control socket, with an open `file` if any. Waits at most until the step's deadline.
  control_result ask(const std::string& node, nlohmann::json request, step_scope& scope, int file = -1);

  template <request_type Request>
  expected<typename Request::reply> ask(const std::string& node, const Request& request, step_scope& scope,
                                        int file = -1) {
    return reply_of<Request>(ask(node, request_message(request), scope, file));
  }

  /// Returns the identity of a node or engine as text. It is requested only once, because it never changes.
  expected<std::string> identity_of(const endpoint& e, step_scope& scope);

  /// Remembers the identity of an engine, so that `identity_of` need not ask a node that may be down.
  void note_engine(const endpoint& e, const std::string& identity) { identities_.put(e.text(), identity); }

  /// Narrows a place to one node. "last:EVENT" means the node that reported the event most recently; this waits if
  /// none has yet. For a group, the seed chooses one of its nodes.
  expected<endpoint> choose(endpoint place, step_scope& scope);

  /// Returns a number below `bound` that follows from the scenario's seed, also with processes.
  std::uint64_t random_below(std::uint64_t bound);

  /// Returns a partition in which the other nodes have seeded places.
  sim::named_sides partition_around(const std::string& node, sim::partition_mode mode);

  std::uint32_t number_of(const std::string& node) const { return static_cast<std::uint32_t>(numbers_.at(node)); }

  /// Records that an engine has moved to another node.
  void moved(const std::string& engine, const std::string& from, const std::string& to);

  /// Replaces the variables that have a value only when the nodes run, such as ${identity:NODE/ENGINE}, in the texts of
  /// `value`.
  expected<nlohmann::json> fill(nlohmann::json value, step_scope& scope);
  expected<std::string> fill_text(const std::string& text, step_scope& scope);

  /// Returns the end of a node's log.
  std::string log_tail(const std::string& node, std::size_t lines) const;

  std::vector<node_summary> nodes() const;
  node_summary summary_of(const std::string& node) const;
  node_state state_of(const std::string& node) const { return platform().state_of(node); }
  const scenario_file& plan() const noexcept { return plan_; }
  const std::filesystem::path& directory() const noexcept { return options_.directory; }

  app::platform& platform() const noexcept { return platform_; }

  std::set<std::string> faulty_nodes; ///< their engines are Byzantine
  run_journal journal;

  named_table<std::string> tickets{"ticket of"}; ///< by node, from when it was last ready
  named_table<cluster_domain> domains{"domain"};
  named_table<std::shared_ptr<checked_topic>> topics{"topic"};
  named_table<kept_content> contents{"content"};
  scenario_work* work = nullptr; ///< the owner sets it before the first step

private:
  struct node;

  const node& find(const std::string& name) const;
  expected<node_config> settings_of(const node& n) const;
  expected<unit> make_keys(const node& n);
  expected<unit> share_peers(step_scope& scope);
  expected<unit> run_start_hooks(const std::string& name, step_scope& scope);
  void learn_engines(const node& n, step_scope& scope);
  expected<std::vector<program_launch>> launches_of(const node& n, step_scope& scope);
  expected<program_launch> launch_of(const node& n, const engine_program& program, step_scope& scope);
  expected<nlohmann::json> value_of(const std::string& variable, step_scope& scope);

  const scenario_file& plan_;
  const cluster_options options_;
  app::platform& platform_;
  std::mutex choices_mutex_;
  seeded_random choices_; ///< guarded by choices_mutex_
  std::atomic<bool> programs_wait_ = plan_.programs_wait;
  std::atomic<std::uint64_t> holders_ = 0;
  std::mutex hooks_mutex_;
  std::vector<start_hook> start_hooks_; ///< guarded by hooks_mutex_
  std::vector<node> nodes_;
  std::map<std::string, std::size_t> numbers_;            ///< of the nodes, by name
  std::map<std::string, sim::range> groups_;              ///< the first and the last number of each, and of "*"
  std::atomic<std::uint64_t> next_number_ = 0;            ///< that ${number} gives
  named_table<std::string> identities_{"engine or node"}; ///< by endpoint text
};

/// Lets an engine, as a configuration or a request describes it, send the files of the step `send_file`. Changes only
/// a file_sender that names no folder of its own.
void name_folder_of_sender(nlohmann::json& engine, const std::filesystem::path& run_directory);

} // namespace hanse::app
