#include "hanse/node/hosting/engine_start.hpp"

#include "hanse/actors/engine/internal/engine_catalog.hpp"
#include "hanse/node/commands/names.hpp"
#include "hanse/node/migrations/old_default_rule.hpp"
#include "hanse/node/migrations/old_moves.hpp"
#include "hanse/node/moves/runtime_moves.hpp"
#include "hanse/node/moves/staged_restore.hpp"

namespace hanse::app {

namespace {

expected<identity> own_domain_called(node& n, const std::string& name, const std::string& setting) {
  HANSE_TRY(const auto parts, n.parts());
  HANSE_TRY(const auto all, parts.domains->summaries());
  std::vector<std::pair<std::string, identity>> known;
  for (const auto& d : all) { // the name of a predecessor means its heir
    HANSE_TRY(const auto present, d.name == name ? parts.domains->present_of(d.domain) : expected<identity>{d.domain});
    const std::pair named{d.name, present};
    if ((d.role != domain_role::outside || present != d.domain) && std::ranges::find(known, named) == known.end())
      known.push_back(named);
  }
  auto found = find_by_name(name, known, "domain", "hanse domain status");
  if (!found) return error{errc::bad_config, setting + ": " + found.error().detail};
  return found;
}

/// Looks up the domains that an engine's settings have by name. The node's domains then start before its engines.
expected<unit> add_named_domains(node& n, engine_config& e) {
  for (const auto& name : e.serves_named) {
    HANSE_TRY(e.serves.emplace_back(), own_domain_called(n, name, "engine " + e.name + ": serves"));
  }
  const auto look_up = [&](caller_set& callers) -> expected<unit> {
    if (const auto named = e.callers_named.find(callers.domain); named != e.callers_named.end()) {
      HANSE_TRY(callers.domain, own_domain_called(n, named->second, "engine " + e.name + ": members_of"));
    }
    return ok();
  };
  if (e.access.callers) HANSE_CHECK(look_up(*e.access.callers));
  for (auto& [handler, callers] : e.access.handler_callers) HANSE_CHECK(look_up(callers));
  return ok();
}

/// Gives each engine of the configuration a record that says what the configuration says, and keeps its rules.
expected<unit> record_configured_engines(engine_host& h, const std::vector<engine_config>& engines,
                                         std::map<identity, key_pair>& keys) {
  for (auto configured : engines) {
    if (configured.key_file.empty()) configured.key_file = h.keys().of_name(configured.name);
    const auto key = h.keys().load_or_create(configured.key_file, h.node().services().random());
    const auto id = key ? key->identity() : moved_engine_of(configured.key_file);
    if (!key && !id) return key.error();
    auto e = h.records().find(id).value_or(engine_record{});
    static_cast<engine_config&>(e) = configured;
    e.access = h.keep_rules(id, configured);
    e.id = id;
    h.node().core()->catalog->declare(e.name, id, h.types().interface_of_type(e.type), e.peers,
                                      h.simulated ? h.simulated->peers_of(e.name) : nullptr);
    if (key)
      keys.emplace(id, *key);
    else if (e.place == engine_place::here)
      e.place = engine_place::gone;
    e.is_configured = true;
    e.starts = false;
    HANSE_CHECK(h.records().save(e));
  }
  return ok();
}

} // namespace

expected<unit> start_engines(engine_host& h, node& n, std::vector<engine_config> configured) {
  for (auto& e : configured) HANSE_CHECK(add_named_domains(n, e));
  HANSE_CHECK(h.open(n));
  HANSE_CHECK(keep_old_default_rules(h));
  std::map<identity, key_pair> keys;
  HANSE_CHECK(record_configured_engines(h, configured, keys));
  HANSE_CHECK(adopt_earlier_moves(h));
  if (const auto settled = settle_staged_rows(n); !settled) // an engine with a part of its data does not start
    n.services().log(log_level::error, "engine_needs_help",
                     {{"reason", "a restore cannot be completed; repeat it: " + to_string(settled.error())}});
  for (const auto& [id, before] : std::map{h.records().all()}) {
    auto done = complete_move(h, id);
    const auto e = *h.records().find(id);
    if (e.place == engine_place::leaving) {
      done = cannot_run(e);
    } else if (e.place == engine_place::here && e.is_configured) {
      const auto started = keys.contains(id) ? h.run(e, keys.at(id)) : h.run(e);
      const bool has_thrown = n.core()->catalog->failure_of(id) != errc::none;
      if (!started && !has_thrown && started.error() != errc::stale && started.error() != errc::bad_checksum)
        return error{started.code(), "engine " + e.name + ": " + started.error().detail};
      if (!started) done = started;
    } else if (e.place == engine_place::here && e.starts) {
      if (const auto started = h.run(e); !started) done = started;
    }
    if (!done)
      n.services().log(log_level::error, "engine_needs_help",
                       {{"engine", e.name}, {"reason", to_string(done.error())}});
  }
  return ok();
}

} // namespace hanse::app
