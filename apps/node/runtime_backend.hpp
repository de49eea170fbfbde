// A node's commands and sockets. It composes the parts of this folder, and starts and stops them in order.
#pragma once

#include "hanse/actors/system_config.hpp"
#include "hanse/control/control_server.hpp"
#include "hanse/node/clients/program_subscriptions.hpp"
#include "hanse/node/clients/runtime_clients.hpp"
#include "hanse/node/commands/recent_findings.hpp"
#include "hanse/node/commands/runtime_commands.hpp"
#include "hanse/node/life/config_reloader.hpp"
#include "hanse/node/life/log_file.hpp"
#include "hanse/node/life/memory_guard.hpp"
#include "hanse/node/life/node_probe.hpp"

namespace hanse::app {

/// Loads the plug-ins and registers all message types. CAF needs them before the first actor system exists.
expected<unit> register_types(const node_config& config);

/// CAF's configuration for the program, which has a log of its own.
struct runtime_config : system_config<> {
  runtime_config();
};

/// A node and its commands.
class node_backend : public control_backend {
public:
  virtual node_life& life() noexcept = 0;
  virtual node& own_node() noexcept = 0; ///< once it has started
};

/// A command takes locks in this order: that of node_life, of program_engines, of guarded_engines.
class runtime_backend final : public node_backend {
public:
  /// Simulated and embedded nodes use a `shared` actor system. It and `simulated` must outlive the object.
  runtime_backend(node_config config, node_secrets secrets, end_handler on_end, caf::actor_system* shared = nullptr,
                  simulated_engines* simulated = nullptr);
  ~runtime_backend() override;

  /// Starts the engines of the configuration, and those that operators have started in earlier runs.
  expected<unit> start_engines(node& n);

  /// Serves the commands for a running node, which must outlive this object. Errors: see open_control_socket.
  expected<unit> open(node& n, bool has_sockets = true);

  /// Starts a node of its own, and makes the two calls above. Only the program `hanse` has this function, in
  /// life/daemon_start.cpp. `simulate` replaces clock, network and disk; such a node opens no sockets.
  /// `probe` may be null. Errors: see start_node.
  expected<unit> start(std::unique_ptr<node_probe> probe, const std::function<void(node_options&)>& simulate = {});
  void clients_refused(const char* socket, const error& why) override;
  void stop() override;
  bool has_lost_messages() const override { return node_ && node_->services().has_lost_at_stop(); }

  node_life& life() noexcept override { return life_; }
  node& own_node() noexcept override { return *node_; }
  const node_config& config() const noexcept { return config_; }

  /// Adds commands, for which a stop of the node waits.
  void add(command_table table);

private:
  void add_commands();
  void add_disk_hooks(node_options& options);
  expected<unit> open_client_socket();
  void wind_down();
  expected<reload_request::reply> reload(const reload_request&);
  shutdown_request::reply shut_down(const shutdown_request&);

  // A member may use those above it, and is destroyed before them.
  const node_config config_;
  const std::optional<key_pair> key_; ///< for `start`
  node_life life_;
  const std::shared_ptr<mirror_status> mirror_ = std::make_shared<mirror_status>();
  log_file log_;
  config_reloader reloader_;
  std::unique_ptr<node_probe> probe_;
  std::optional<runtime_config> caf_config_; ///< of `own_system_`
  std::optional<caf::actor_system> own_system_;
  caf::actor_system& system_;
  engine_file_copies engine_copies_{config_.data_path() / "engines"};
  const engine_key_files engine_keys_;
  guarded_engines engines_;
  recent_findings findings_{*this};
  std::shared_ptr<void> health_;   ///< null without metrics
  std::unique_ptr<node> own_node_; ///< null inside a user's program
  node* node_ = nullptr;
  node_parts parts_; ///< of `node_`
  program_engines program_engines_{parts_, life_, engine_keys_, engines_, config_.control.requires_secrets};
  program_subscriptions program_subscriptions_;
  std::jthread memory_, spans_;
  std::unique_ptr<control_server> client_socket_, control_socket_;
};

} // namespace hanse::app
