#include "hanse/node/runtime_backend.hpp"

#include "hanse/actors/base/internal/ask.hpp"
#include "hanse/actors/base/internal/memory_bound.hpp"
#include "hanse/actors/engine/internal/engine_catalog.hpp"
#include "hanse/actors/engine/plugin_loader.hpp"
#include "hanse/node/commands/command_waits.hpp"
#include "hanse/node/commands/runtime_commands.hpp"
#include "hanse/node/commands/runtime_remote.hpp"
#include "hanse/node/hosting/engine_start.hpp"
#include "hanse/transport/router/router.hpp"

#include <thread>

namespace hanse::app {

runtime_config::runtime_config() {
  set("caf.logger.console.verbosity", "quiet");
  set("caf.logger.file.verbosity", "quiet");
}

runtime_backend::runtime_backend(node_config config, node_secrets secrets, end_handler on_end,
                                 caf::actor_system* shared, simulated_engines* simulated)
    : config_(std::move(config)), key_(std::move(secrets.key)), life_(std::move(on_end)),
      system_(shared ? *shared : own_system_.emplace(caf_config_.emplace())),
      engine_keys_(config_.data_path() / "engines", std::move(secrets.passphrase), engine_copies_),
      engines_(config_.data_path() / "engines", engine_keys_) {
  engines_.lock()->simulated = simulated;
  add_commands();
}

runtime_backend::~runtime_backend() {
  stop();
}

void runtime_backend::add(command_table table) {
  for (auto& [name, c] : table) {
    c.answer = [this, run = std::move(c.answer)](control_request& request) { return life_.run(run, request); };
    commands[name] = std::move(c);
  }
}

void runtime_backend::add_commands() {
  add(node_commands(parts_, config_, life_));
  add(route_commands(parts_, config_, life_));
  add(doctor_commands(parts_, config_, engines_, *mirror_));
  add(drain_commands(parts_, life_));
  add(send_commands(parts_, life_));
  add(engine_commands(parts_, engines_));
  add(move_commands(engines_, *this, life_));
  add(domain_commands(parts_, config_, life_));
  add(sync_file_commands(parts_, life_));
  add(value_commands(parts_, life_));
  add(topic_commands(parts_, program_subscriptions_));
  add(block_commands(parts_, life_));
  add(figure_commands(parts_));
  add(holder_commands(parts_));
  add(upkeep_commands(parts_, config_, life_, engines_, *mirror_));
  add(spread_commands(parts_));
  add({serve<dial_engine_request>(dial_engine, parts_), serve<declared_engines_request>(declared_engines, parts_),
       serve<host_engine_request>(&program_engines::host, program_engines_)});
  add({serve<findings_request>(&recent_findings::answer, findings_),
       serve<shutdown_request>(&runtime_backend::shut_down, *this),
       {remote_request::info.command, {[this](control_request& r) { return ask_remote(parts_, life_, r); }}}});
  declare_waits(*this);
}

expected<unit> runtime_backend::start_engines(node& n) {
  const auto host = engines_.lock();
  HANSE_CHECK(add_plugin_engines(host->types()));
  for (const auto& p : config_.programs) n.core()->catalog->declare(p.name, p.id, {p.protocol, {}, {}}, p.peers);
  return app::start_engines(*host, n, config_.engines);
}

expected<unit> runtime_backend::open(node& n, bool has_sockets) {
  node_ = &n;
  HANSE_TRY(parts_, n.parts());
  memory->has_memory_for = internal::has_memory_for;
  memory->fit_into(config_.limits.memory_bytes, {n.core()->services, &n.services().unsent_answer_bytes});
  life_.set_ready(true);
  if (!has_sockets) return ok();
  HANSE_CHECK(open_client_socket());
  HANSE_TRY(control_socket_, control_server::start(config_.control.socket, *this));
  return serve_operators(n, config_.control);
}

void runtime_backend::clients_refused(const char* socket, const error& why) {
  node_->services().note_trouble("clients_refused", socket, why);
}

expected<unit> runtime_backend::open_client_socket() {
  auto server = control_server::start(config_.data_path() / "client.sock", *this, true);
  if (server)
    client_socket_ = *std::move(server);
  else if (server.error() == errc::too_long || server.error() == errc::bad_config) // data_dir cannot hold a socket
    node_->services().note_trouble(
        "no_client_socket", "",
        {server.code(), server.error().detail + "; programs need a data_dir that can hold a socket"});
  else
    return server.error();
  if (const auto linked = client_socket_ ? client_socket_->link_into(config_.data_path() / "clients") : ok(); !linked)
    node_->services().note_trouble(
        "no_client_folder", "",
        {linked.code(),
         linked.error().detail + "; let programs use data_dir/client.sock, or choose a data_dir with hard links"});
  return ok();
}

shutdown_request::reply runtime_backend::shut_down(const shutdown_request&) {
  life_.request_end();
  return {.process = static_cast<std::uint32_t>(::getpid())};
}

/// Lets the engines of programs finish their reliable calls, and delivers their answers.
void runtime_backend::wind_down() {
  if (life_.has_failed()) return;
  const auto have_calls = [this] {
    const auto engines = node_->local_engines();
    return engines && std::ranges::any_of(*engines, [](auto& e) { return e.is_in_program && e.backlog.outcomes > 0; });
  };
  const auto is_delivering = [&core = *node_->core()] {
    const auto said = internal::ask<bool>(core, core.router, wind_down_atom_v);
    return said && *said;
  };
  const auto engines = node_->local_engines();
  if (!engines || std::ranges::none_of(*engines, [](auto& e) { return e.is_in_program; })) return;
  life_.set_ready(false);
  (void)is_delivering(); // from now on, the engines get no new calls
  const auto end = steady_now() + std::chrono::milliseconds{stop_patience_ms};
  // A program's engine ends with its socket, and its undelivered answers with it.
  while (!life_.has_failed()) {
    const bool are_busy = steady_now() < end && have_calls();
    if (!is_delivering() && !are_busy) break;
    std::this_thread::sleep_for(std::chrono::milliseconds{internal::backlog_poll_ms});
  }
}

void runtime_backend::stop() {
  mirror_->is_stopping = true;
  if (control_socket_) {
    wind_down();
    control_socket_->stop();
  }
  life_.begin_ending();
  client_socket_.reset(); // requests of programs still need the node
  memory_ = {};
  spans_ = {};
  if (probe_) probe_->before_stop();
  life_.stop([this] {
    if (own_node_) own_node_->stop();
  });
  control_socket_.reset();
}

} // namespace hanse::app
