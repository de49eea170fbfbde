#include "hanse/node/runtime_backend.hpp"

#include "hanse/actors/base/internal/ask.hpp"
#include "hanse/actors/base/internal/shortened.hpp"
#include "hanse/actors/engine/plugin_loader.hpp"
#include "hanse/node/commands/command_waits.hpp"
#include "hanse/node/commands/runtime_commands.hpp"
#include "hanse/node/commands/runtime_remote.hpp"
#include "hanse/node/engines/interfaces.hpp"
#include "hanse/node/hosting/engine_start.hpp"
#include "hanse/node/life/configured_options.hpp"
#include "hanse/node/life/runtime_health.hpp"
#include "hanse/node/life/span_exporter.hpp"
#include "hanse/node/mirror/mirrored_store.hpp"
#include "hanse/transport/router/router.hpp"

#include <thread>

namespace hanse::app {

namespace {

log_sink with_short_values(const log_sink& sink) {
  return [sink = sink ? sink : make_logfmt_sink(stderr)](log_level level, std::string_view event, log_fields fields) {
    for (auto& [name, value] : fields) value = internal::shortened(value);
    sink(level, event, fields);
  };
}

} // namespace

expected<unit> register_types(const node_config& config) {
  [[maybe_unused]] static const bool once = [] {
    hanse::init_global_meta_objects();
    engines::init_global_meta_objects();
    return true;
  }();
  for (auto& file : config.plugins) HANSE_CHECK(load_plugin(file));
  return ok();
}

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
  add(domain_commands(parts_, life_));
  add(sync_file_commands(parts_, life_));
  add(value_commands(parts_, life_));
  add(topic_commands(parts_, program_subscriptions_));
  add(block_commands(parts_, life_));
  add(holder_commands(parts_));
  add(upkeep_commands(parts_, config_, life_, engines_, *mirror_));
  add(spread_commands(parts_));
  add({serve<dial_engine_request>(dial_engine, parts_),
       serve<host_engine_request>(&program_engines::host, program_engines_)});
  add({serve<findings_request>(&recent_findings::answer, findings_),
       serve<reload_request>(&runtime_backend::reload, *this),
       serve<shutdown_request>(&runtime_backend::shut_down, *this),
       {remote_request::info.command, {[this](control_request& r) { return ask_remote(parts_, life_, r); }}}});
  declare_waits(*this);
}

expected<unit> runtime_backend::start(std::unique_ptr<node_probe> probe,
                                      const std::function<void(node_options&)>& simulate) {
  probe_ = std::move(probe);
  HANSE_CHECK(engines_.lock()->add_plugins());
  HANSE_CHECK(reloader_.start(config_));
  HANSE_TRY(health_, config_.metrics.port == 0
                         ? health_
                         : serve_health(config_, system_, life_, findings_, *mirror_, key_.identity()));
  HANSE_TRY(auto options, configured_options(config_, key_));
  options.on_fatal = [this](const error& why) {
    end_if_memory_has_run_out();
    life_.request_end(why);
  };
  options.on_start = [this](node& n) { return start_engines(*engines_.lock(), n, config_.engines); };
  if (const auto& file = config_.log_file; !file.empty()) {
    HANSE_TRY(options.sink, simulate ? log_.open_among_many(file) : log_.open(file));
  }
  if (!simulate && !config_.control.testing) options.sink = with_short_values(options.sink); // checks read whole events
  if (simulate)
    simulate(options);
  else
    add_mirror(options);
  if (probe_) HANSE_CHECK(probe_->before_start(options, parts_));
  HANSE_TRY(node_, node::start(system_, std::move(options)));
  for (const auto& note : config_.outdated)
    node_->services().log(log_level::warning, "setting_outdated", {{"reason", note}});
  HANSE_TRY(parts_, node_->parts());
  if (probe_) HANSE_CHECK(probe_->after_start(*node_));
  memory->fit_into(config_.limits.memory_bytes);
  if (!simulate) HANSE_CHECK(open_sockets());
  if (const auto bound = config_.limits.memory_bytes; !simulate && bound != 0) {
    node_->services().log(log_level::info, "memory_bound", {{"bytes", std::to_string(bound)}});
    if (const auto readable = open_file("/proc/self/statm"); !readable)
      node_->services().note_trouble("memory_not_watched", "",
                                     {errc::io_error, readable.error().detail + "; mount /proc"});
    memory_ = watch_memory(bound, [this](const error& why) {
      node_->services().log(log_level::error, "out_of_memory", {{"reason", why.detail}});
      life_.request_end(why);
    });
  }
  if (!simulate && !config_.trace_collector.empty()) spans_ = export_spans(parts_, config_.trace_collector);
  life_.set_ready(true);
  return ok();
}

void runtime_backend::add_mirror(node_options& options) {
  auto tuning = std::make_shared<node_tuning>(*options.tuning);
  tuning->add_mirror = [this](std::shared_ptr<record_store> local, const services_ptr& services) {
    const auto log = [services](log_level level, std::string_view event, const log_fields& fields) {
      services->log(level, event, fields);
    };
    const auto on_fenced = [services](const error& why) {
      services->log(log_level::error, "store_failed", {{"reason", to_string(why)}});
      services->on_fatal(why);
    };
    return with_mirror(std::move(local), {config_.mirror, key_, mirror_, log, on_fenced});
  };
  options.tuning = std::move(tuning);
}

void runtime_backend::clients_refused(const char* socket, const error& why) {
  node_->services().note_trouble("clients_refused", socket, why);
}

expected<unit> runtime_backend::open_sockets() {
  HANSE_CHECK(serve_operators(*node_, config_.control));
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

expected<reload_request::reply> runtime_backend::reload(const reload_request&) {
  HANSE_CHECK(log_.reopen());
  return reloader_.reload(*node_);
}

shutdown_request::reply runtime_backend::shut_down(const shutdown_request&) {
  life_.request_end();
  return {.process = static_cast<std::uint32_t>(::getpid())};
}

void runtime_backend::wind_down() {
  mirror_->is_stopping = true;
  if (!node_ || life_.has_failed()) return;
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
  life_.begin_ending();
  mirror_->is_stopping = true;
  client_socket_.reset(); // requests of programs still need the node
  memory_ = {};
  spans_ = {};
  if (probe_) probe_->before_stop();
  life_.stop([this] {
    if (node_) node_->stop();
  });
}

} // namespace hanse::app
