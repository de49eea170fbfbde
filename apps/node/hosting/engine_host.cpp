#include "hanse/node/hosting/engine_host.hpp"

#include "hanse/actors/base/internal/ask.hpp"
#include "hanse/actors/durable/internal/durable_engines.hpp"
#include "hanse/actors/engine/internal/engine_catalog.hpp"
#include "hanse/actors/name_bindings.hpp"
#include "hanse/control/tasks/tasks.hpp"
#include "hanse/node/config/access_config.hpp"
#include "hanse/transport/router/router.hpp"

namespace hanse::app {

engine_host::engine_host(std::filesystem::path directory, const engine_key_files& keys)
    : keys_(keys), records_(std::move(directory), keys.copies()) {}

expected<unit> engine_host::open(hanse::node& n) {
  node_ = &n;
  HANSE_CHECK(records_.open());
  for (const auto& [id, e] : records_.all()) // a release before 0.11 has bound no names
    if (e.place == engine_place::here && !binding_of(n, e.name)) bind_name(n, e.name, {n.id(), id});
  return keys_.copies().start(*n.core());
}

expected<unit> engine_host::run(const engine_record& e) {
  auto key = keys_.key_of(e);
  if (key) return run(e, *std::move(key));
  note_start(e.id, key.error());
  return key.error();
}

expected<unit> engine_host::run(const engine_record& e, key_pair key) {
  engine_options options;
  options.name = e.name;
  options.key = std::move(key);
  options.advert_version = e.version;
  options.serves = e.serves;
  options.peers = e.peers;
  options.callers = rules_of(e).callers;
  options.handler_callers = e.access.handler_callers;
  if (e.store_quota_bytes != 0) options.store_quota_bytes = e.store_quota_bytes;
  node_->core()->catalog->keep_rules(e.id, {}); // the record has all rules that still hold
  if (simulated && e.is_configured) options.shared_peers = simulated->peers_of(e.name);
  if (simulated) simulated->starting = e.name;
  const auto spawned = types_.spawn(*node_, e.type, std::move(options), e.parameters);
  if (simulated) simulated->starting.clear();
  const auto started = spawned ? ok() : spawned.error();
  note_start(e.id, started);
  return started;
}

access_rules engine_host::rules_of(const engine_record& e) const {
  auto rules = e.access;
  // An echo knows nothing, and lets newcomers test their link.
  if (!rules.callers && e.type == "echo" && node_->core()->has_default_rule) rules.callers = caller_set::anybody();
  return rules;
}

void engine_host::note_start(const identity& engine, const expected<unit>& started) {
  std::erase_if(failed_starts_,
                [&](const auto& entry) { return entry.first == engine || !records_.find(entry.first); });
  if (!started) failed_starts_.emplace(engine, started.error());
  if (const auto e = records_.find(engine); e && started) bind_name(*node_, e->name, {node_->id(), engine});
}

error engine_host::failure_of(const identity& engine) const {
  const auto found = failed_starts_.find(engine);
  return found == failed_starts_.end() ? node_->core()->catalog->failure_of(engine) : found->second;
}

access_rules engine_host::keep_rules(const identity& engine, const engine_config& config) const {
  const auto& given = config.access;
  auto rules = with_earlier_rules(given, records_.earlier_rules(engine, config));
  if (!given.callers && rules.callers && rules.callers->is_anybody) rules.callers.reset(); // only protection is kept
  const auto is_kept = [&given](const auto& rule) { return !given.handler_callers.contains(rule.first); };
  if ((!given.callers && rules.callers && !rules.callers->is_default) ||
      std::ranges::any_of(rules.handler_callers, is_kept))
    node_->services().log(
        log_level::warning, "rules_kept",
        {{"engine", config.name},
         {"reason", "it was started without rules that it had before; {\"anybody\": true} ends a rule"}});
  return rules;
}

expected<engine_entry> engine_host::release_when_idle(const identity& engine, bool moves) {
  const auto& core = *node_->core();
  const auto is_busy = [&] {
    const auto said = internal::ask<bool>(core, core.router, wind_down_atom_v, engine);
    return said && *said;
  };
  if (!core.durable->find(engine)) // the callers of a durable one repeat their calls
    for (const auto end = steady_now() + std::chrono::milliseconds{stop_patience_ms}; is_busy() && steady_now() < end;)
      sleep_for(std::chrono::milliseconds{internal::backlog_poll_ms});
  return node_->release(engine, moves);
}

bool engine_host::is_running(const identity& engine) const {
  const auto& core = *node_->core();
  return internal::ask<engine_entry>(core, core.router, get_engine_atom_v, engine).has_value();
}

started_engine engine_host::describe_running(const engine_record& e) const {
  return {{e.id, e.name}, e.type, "running", node_->id(), true};
}

} // namespace hanse::app
