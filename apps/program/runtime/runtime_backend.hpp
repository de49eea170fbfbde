// The node behind the program. Its commands are in runtime_….cpp, a file for each subject.
#pragma once

#include "hanse/actors/engine/engine_registry.hpp"
#include "hanse/actors/node_parts.hpp"
#include "hanse/actors/system_config.hpp"
#include "hanse/program/commands/node_runtime.hpp"
#include "hanse/program/control/control_server.hpp"
#include "hanse/program/control/json_members.hpp"
#include "hanse/program/runtime/engine_folder.hpp"

#include <shared_mutex>

namespace hanse::app {

struct runtime_backend;

/// A command of the control socket: reads its arguments, calls `request.check()`, and acts.
using runtime_command = control_result (*)(runtime_backend& n, control_request& request);
using runtime_commands = std::map<std::string, runtime_command>;

runtime_commands node_commands();
runtime_commands engine_commands();
runtime_commands move_commands();
runtime_commands domain_commands();
runtime_commands value_commands();
runtime_commands topic_commands();
runtime_commands block_commands();
runtime_commands upkeep_commands();

/// Sends a control command to another node: runtime_remote.cpp.
control_result ask_remote(runtime_backend& n, control_request& request);

/// Answers the control commands that operators send from their nodes.
expected<unit> serve_operators(runtime_backend& n);

/// For programs at the client socket: host an engine, and connect to one at "hengine1…". See runtime_clients.cpp.
control_result host_engine(runtime_backend& n, control_request& request);
control_result dial_engine(runtime_backend& n, control_request& request);

/// Loads the plug-ins and registers all message types. CAF needs them before the first actor system exists.
expected<unit> register_types(const node_config& config);

/// CAF's configuration for the program, which has a log of its own.
struct runtime_config : system_config<> {
  runtime_config();
};

struct runtime_backend final : control_backend {
  /// Simulated nodes use a `shared` actor system.
  runtime_backend(node_config config, node_secrets secrets, end_handler on_end, caf::actor_system* shared = nullptr);
  ~runtime_backend() override;

  /// Starts the node and its engines. Errors: see start_node.
  expected<unit> start();
  void stop() override;

  /// Finds an identity by its text, NODE/ENGINE, or the name of an engine (local ones first), node, domain or topic.
  expected<identity> resolve(const std::string& text);
  expected<identity> resolve_domain(const std::string& text);
  expected<identity> resolve_topic(const std::string& text);
  expected<engine_entry> local_engine(const std::string& text);
  std::string name_of(const identity& id);

  /// Loads the key in `file`, or creates it if there is none.
  expected<key_pair> engine_key(node& n, const std::filesystem::path& file);
  expected<unit> save_key(node& n, const std::filesystem::path& file, const key_pair& key);
  expected<key_pair> key_of(const engine_record& engine) const;
  expected<unit> run_engine(node& n, const engine_record& engine);
  bool is_running(const identity& engine) const;
  expected<unit> start_engines(node& n);
  std::filesystem::path engines_dir() const { return config.data_path() / "engines"; }

  expected<node_options> options();

  node_config config;
  std::string config_text;         ///< the text that is in effect, for `reload`
  std::string started_config_text; ///< the same for settings that need a restart
  node_secrets secrets;
  end_handler on_end;
  std::unique_ptr<std::FILE, int (*)(std::FILE*)> log_file{nullptr, std::fclose};
  runtime_config caf_config;
  std::optional<caf::actor_system> own_system;
  caf::actor_system& system;
  std::function<void(node_options&)> simulate; ///< replaces clock, network and disk; empty in a real node
  engine_registry registry;
  std::atomic<bool> ready = false;
  std::shared_ptr<void> health; ///< null without metrics
  std::unique_ptr<node> own_node;
  node_parts parts;          ///< of `own_node`
  std::shared_ptr<void> lan; ///< null unless `lan` is configured
  std::mutex programs_mutex; ///< one program at a time takes a name for its engine
  std::unique_ptr<control_server> programs;
  std::mutex reload_mutex;
  engine_folder engines;
  const steady_time started = steady_now();
  std::shared_mutex stopping; ///< shared by every call, exclusive in stop
  bool stopped = false;
  std::atomic<bool> ending = false; ///< tells long calls to give up, because `stop` waits for them
};

/// The command `Run`, which takes no arguments.
template <control_result (*Run)(runtime_backend&)>
control_result plain(runtime_backend& n, control_request& request) {
  HANSE_CHECK(request.check());
  return Run(n);
}

/// Finds the identity called `name` in `known`. Errors mention `kind`, such as "topic", and `see`, the command that
/// lists them. Errors: `not_found`, `bad_value` (several have this name).
expected<identity> find_by_name(const std::string& name, const std::vector<std::pair<std::string, identity>>& known,
                                const std::string& kind, const std::string& see);

/// The answer of a command that has started an engine.
nlohmann::json describe_running(const runtime_backend& n, const engine_record& engine);

/// Says why an engine that is not `here` does not run, and what to do.
error cannot_run(const engine_record& engine);

/// Completes or undoes what a move has left of an engine, as its record says. Error: `io_error`.
expected<unit> complete_move(runtime_backend& n, node& host, const identity& engine);

/// Turns the files in which earlier releases noted their moves into records.
expected<unit> adopt_earlier_moves(runtime_backend& n, node& host);

/// Reads the domain that a command is about, and checks all arguments.
expected<identity> read_domain(runtime_backend& n, control_request& r);

/// Says that a command domain_… has done what its name says.
nlohmann::json domain_done(control_request& r, const identity& domain);

/// A message that a node answers at once.
post ping_to(const identity& node, std::uint32_t ttl_ms);

/// Sends a message that lives as long as `timeout`, and waits for its answer. Errors: `timed_out`, and the fault.
expected<answer> wait_for(runtime_backend& n, post p, std::chrono::milliseconds timeout);

/// Converts a fault to the error that the caller sees. An engine's own error keeps the text that CAF gives it.
error error_of(const fault_body& fault);

/// Whether `text` is an identity and not a name.
bool is_identity_text(std::string_view text);

/// Reads a path, or "" if the client gave none. It must be absolute, because the node runs in another directory.
std::string absolute_path(object_reader& in, const std::string& key, bool required = false);

/// Looks for other nodes in the local network, and lets them find `n`, until the result is destroyed. `place` is the
/// IPv4 address of a network interface, with or without a port; 0.0.0.0 lets the system choose. Errors: `bad_config`,
/// `io_error`.
expected<std::shared_ptr<void>> find_lan_nodes(node& n, const std::string& place);

/// Serves /metrics (Prometheus), /healthz (200 while the process answers) and /readyz (200 while `ready`) until the
/// result is destroyed. Errors: `already_exists` (the port is in use), `io_error`.
expected<std::shared_ptr<void>> serve_health(const metrics_config& config, caf::actor_system& system,
                                             const std::atomic<bool>& ready);

} // namespace hanse::app
