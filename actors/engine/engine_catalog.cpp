// See internal/engine_catalog.hpp.
#include "hanse/actors/engine/internal/engine_catalog.hpp"

#include "hanse/actors/engine/gateways/engine_rules.hpp"
#include "hanse/actors/engine/proxies.hpp"
#include "hanse/actors/node.hpp"

#include <cassert>
#include <ranges>

namespace hanse::internal {

void engine_catalog::declare(const std::string& name, const identity& engine, const engine_interface& interface,
                             const std::map<std::string, identity>& peers,
                             std::shared_ptr<const peer_list> shared_peers) {
  if (!shared_peers && !peers.empty()) shared_peers = std::make_shared<peer_list>(peers);
  const mutex_lock guard{mutex_};
  reserved_[name] = {name, engine, std::string{interface.protocol}, interface.handlers, std::move(shared_peers)};
}

std::vector<declared_engine> engine_catalog::declared() const {
  const mutex_lock guard{mutex_};
  return {std::from_range, reserved_ | std::views::values};
}

void engine_catalog::add_name(const node_core& core, const std::string& name, const identity& engine) {
  if (name.empty()) return;
  const mutex_lock guard{mutex_};
  hosted_.insert_or_assign(engine, name);
  if (hosted_.size() <= 2 * swept_at_) return;
  std::erase_if(hosted_, [&core](const auto& entry) { return !core.local(entry.first); });
  swept_at_ = hosted_.size();
}

expected<identity> engine_catalog::find(const node_core& core, const std::string& name) const {
  const mutex_lock guard{mutex_};
  if (const auto reserved = reserved_.find(name); reserved != reserved_.end()) return reserved->second.id;
  identity found;
  for (const auto& [engine, its_name] : hosted_)
    if (its_name == name && core.local(engine) && std::exchange(found, engine))
      return error{errc::bad_value, "several engines of this node are called \"" + name + "\"; rename one"};
  if (found) return found;
  return error{errc::not_found,
               "no engine of this node is called \"" + name + "\"; add it to the configuration, or start it first"};
}

access_rules engine_catalog::complete_rules(const identity& engine, access_rules given) const {
  const mutex_lock guard{mutex_};
  const auto earlier = rules_.find(engine);
  if (earlier == rules_.end()) return given;
  if (!given.callers) given.callers = earlier->second.callers;
  given.handler_callers.insert(earlier->second.handler_callers.begin(), earlier->second.handler_callers.end());
  return given;
}

void engine_catalog::keep_rules(const identity& engine, const access_rules& rules) {
  const mutex_lock guard{mutex_};
  if (rules == access_rules{} && !rules_.contains(engine)) return;
  if (rules_.insert_or_assign(engine, rules).second) order_.push_back(engine);
  if (order_.size() > kept_rules_max) {
    rules_.erase(order_.front());
    order_.pop_front();
  }
  assert(rules_.size() == order_.size());
}

void engine_catalog::note_failure(const identity& engine, const error& thrown) {
  const mutex_lock guard{mutex_};
  thrown_.erase(engine);
  if (thrown == errc::none) return;
  if (thrown_.size() == failed_starts_max) thrown_.erase(thrown_.begin());
  thrown_.emplace(engine, thrown);
}

error engine_catalog::failure_of(const identity& engine) const {
  const mutex_lock guard{mutex_};
  const auto found = thrown_.find(engine);
  return found == thrown_.end() ? error{} : found->second;
}

expected<std::shared_ptr<const engine_access>> access_with_earlier_rules(const node_core& core,
                                                                         const engine_options& options,
                                                                         std::span<const handler_types> handlers) {
  const auto id = options.key->identity();
  const access_rules given{options.callers, options.handler_callers};
  auto rules = core.catalog->complete_rules(id, given);
  const auto earlier = core.catalog->complete_rules(id, {});
  const auto is_ended = [&](const auto& rule) { // the engine may have lost that handler
    return rule.second.is_anybody && earlier.handler_callers.contains(rule.first) &&
           std::ranges::count(handlers, rule.first, rule_name_of) == 0;
  };
  const bool has_kept = rules != given;
  std::erase_if(rules.handler_callers, is_ended);
  HANSE_TRY(auto access, access_of(core, rules, id, options.serves, handlers));
  if (has_kept)
    core.services->log(
        log_level::warning, "rules_kept",
        {{"engine", options.name},
         {"reason", "it was spawned without rules that it had before; caller_set::anybody() ends a rule"}});
  core.catalog->keep_rules(id, rules);
  return access;
}

} // namespace hanse::internal
