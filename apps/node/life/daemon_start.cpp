// What `hanse node run` adds to a node with a control socket: it starts the node from its configuration, with a log
// file, a mirror, health checks, a guard on memory and the program's own types of engines.
#include "hanse/actors/base/internal/shortened.hpp"
#include "hanse/actors/engine/plugin_loader.hpp"
#include "hanse/node/engines/interfaces.hpp"
#include "hanse/node/life/configured_options.hpp"
#include "hanse/node/life/runtime_health.hpp"
#include "hanse/node/life/span_exporter.hpp"
#include "hanse/node/life/upgrade_checks.hpp"
#include "hanse/node/mirror/mirrored_store.hpp"
#include "hanse/node/runtime_backend.hpp"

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

expected<unit> runtime_backend::start(std::unique_ptr<node_probe> probe,
                                      const std::function<void(node_options&)>& simulate) {
  probe_ = std::move(probe);
  engines_.lock()->types() = engines::builtin();
  add({serve<reload_request>(&runtime_backend::reload, *this)});
  HANSE_CHECK(reloader_.start(config_));
  HANSE_TRY(health_, config_.metrics.port == 0
                         ? health_
                         : serve_health(config_, system_, life_, findings_, *mirror_, key_->identity()));
  HANSE_TRY(auto options, configured_options(config_, *key_));
  options.on_fatal = [this](const error& why) {
    end_if_memory_has_run_out();
    life_.request_end(why);
  };
  options.on_start = [this](node& n) { return start_engines(n); };
  if (const auto& file = config_.log_file; !file.empty()) {
    HANSE_TRY(options.sink, simulate ? log_.open_among_many(file) : log_.open(file));
  }
  if (!simulate && !config_.control.testing) options.sink = with_short_values(options.sink); // checks read whole events
  if (simulate)
    simulate(options);
  else
    add_disk_hooks(options);
  if (probe_) HANSE_CHECK(probe_->before_start(options, parts_));
  HANSE_TRY(own_node_, node::start(system_, std::move(options)));
  node_ = own_node_.get();
  for (const auto& note : config_.outdated)
    node_->services().log(log_level::warning, "setting_outdated", {{"reason", note}});
  HANSE_TRY(parts_, node_->parts());
  if (probe_) HANSE_CHECK(probe_->after_start(*node_));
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
  return open(*node_, !simulate);
}

void runtime_backend::add_disk_hooks(node_options& options) {
  auto tuning = std::make_shared<node_tuning>(*options.tuning);
  tuning->check_settings = upgrade_check(config_, engine_keys_, options.parts->entered);
  tuning->add_mirror = [this](std::shared_ptr<record_store> local, const services_ptr& services) {
    const auto log = [services](log_level level, std::string_view event, const log_fields& fields) {
      services->log(level, event, fields);
    };
    const auto on_fenced = [services](const error& why) {
      services->log(log_level::error, "store_failed", {{"reason", to_string(why)}});
      services->on_fatal(why);
    };
    return with_mirror(std::move(local), {config_.mirror, *key_, mirror_, log, on_fenced});
  };
  options.tuning = std::move(tuning);
}

expected<reload_request::reply> runtime_backend::reload(const reload_request&) {
  HANSE_CHECK(log_.reopen());
  return reloader_.reload(*node_);
}

} // namespace hanse::app
