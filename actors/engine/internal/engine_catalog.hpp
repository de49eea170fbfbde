// What a node remembers of the engines that its program has spawned: their names, for engine_context::local, why
// they could not start, and their access rules. An engine that is spawned again with the same key keeps the rules that
// its new options do not set, so that no engine is opened by an omission.
#pragma once

#include "hanse/actors/base/locks.hpp"
#include "hanse/actors/base/node_core.hpp"
#include "hanse/actors/engine/interface.hpp"
#include "hanse/actors/name_bindings.hpp"
#include "hanse/protocols/routing/engine_access.hpp"

#include <list>

namespace hanse::internal {

inline constexpr std::size_t kept_rules_max = 65'536;  ///< engines; beyond that, the oldest one's rules are forgotten
inline constexpr std::size_t failed_starts_max = 4096; ///< engines; beyond that, only the log has all of them

struct peer_list;

/// An engine of the node's configuration or stack, which need not run yet.
struct declared_engine {
  std::string name;
  identity id;
  std::string protocol = {};
  std::span<const handler_types> handlers = {}; ///< empty for a program, or for a type with a factory of its own
  std::shared_ptr<const peer_list> peers = {};  ///< null: it has none
};

/// Thread-safe.
class engine_catalog {
public:
  /// Gives the name to an engine of the configuration, which may start later. No other engine can take it away.
  void declare(const std::string& name, const identity& engine, const engine_interface& interface,
               const std::map<std::string, identity>& peers, std::shared_ptr<const peer_list> shared_peers = {});
  std::vector<declared_engine> declared() const;

  /// Notes the name of an engine that `core` has begun to host.
  void add_name(const node_core& core, const std::string& name, const identity& engine);

  /// Errors: `not_found`, `bad_value` (several running engines have this name).
  expected<identity> find(const node_core& core, const std::string& name) const;

  /// Returns `given`, with the engine's earlier rules in place of those that it does not set.
  access_rules complete_rules(const identity& engine, access_rules given) const;

  /// Replaces the engine's rules.
  void keep_rules(const identity& engine, const access_rules& rules);

  /// Notes how the engine's own code has failed, at its last start or since. No error means that it has not.
  void note_failure(const identity& engine, const error& thrown);
  error failure_of(const identity& engine) const;

  checked_mutex bindings_mutex;
  std::map<std::string, name_binding> bindings HANSE_GUARDED_BY(bindings_mutex); ///< for name_bindings.cpp

private:
  mutable checked_mutex mutex_;
  std::map<std::string, declared_engine> reserved_ HANSE_GUARDED_BY(mutex_);
  std::map<identity, std::string> hosted_ HANSE_GUARDED_BY(mutex_); ///< also some that have ended
  std::size_t swept_at_ HANSE_GUARDED_BY(mutex_) = 0;               ///< the size of `hosted_` after the last sweep
  std::map<identity, access_rules> rules_ HANSE_GUARDED_BY(mutex_);
  std::list<identity> order_ HANSE_GUARDED_BY(mutex_); ///< of `rules_`, the oldest first
  std::map<identity, error> thrown_ HANSE_GUARDED_BY(mutex_);
};

/// Prepares the rules of an engine that the node's program spawns, with the earlier rules that it keeps.
/// Errors: those of access_of.
expected<std::shared_ptr<const engine_access>> access_with_earlier_rules(const node_core& core,
                                                                         const engine_options& options,
                                                                         std::span<const handler_types> handlers);

} // namespace hanse::internal
