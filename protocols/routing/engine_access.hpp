// The rules of an engine: which callers it admits, and which of its handlers are closed to them. gate.hpp applies them.
#pragma once

#include "hanse/crypto/signatures/composite.hpp"
#include "hanse/protocols/routing/advert.hpp"
#include "hanse/protocols/routing/caller_set.hpp"
#include "hanse/protocols/wire/envelope.hpp"

#include <functional>
#include <map>
#include <memory>
#include <optional>

namespace hanse {

/// What an engine says about its callers. A handler's rule applies in addition to the engine's.
struct access_rules {
  std::optional<caller_set> callers = {}; ///< none: the node's default rule
  std::map<std::string, caller_set> handler_callers = {};
  friend bool operator==(const access_rules&, const access_rules&) = default;
};

/// Immutable, and thread-safe if its `level_lookup` is.
class engine_access {
public:
  /// Returns the level that a node has in a domain now, or 255.
  using level_lookup = std::function<std::uint8_t(const identity& domain, const identity& node)>;
  /// Returns whether the engine's node has expelled that node from a domain.
  using expulsion_lookup = std::function<bool(const identity& node)>;

  /// Returns null if there are no rules. `host` is the engine's node. Errors: `bad_config` (an unknown group).
  static expected<std::shared_ptr<const engine_access>> make(access_rules rules, const identity& host,
                                                             const composite_table& groups, level_lookup level_of,
                                                             expulsion_lookup is_expelled = {});

  /// Whether there is a rule for the whole engine. If not, the node's default rule holds besides those of the handlers.
  bool has_callers() const noexcept { return has_callers_; }

  /// Whether some nodes may not call the engine, and so must not see it.
  bool is_hidden() const noexcept { return !callers_.is_anybody || !inherited_.empty(); }

  bool names_domain() const; ///< whether a rule depends on the members of a domain

  /// Returns the rules of an actor that the engine hands out: in the answer of `handler`, or in a message to `guest`.
  std::shared_ptr<const engine_access> for_child(std::string_view handler, const identity& guest) const;

  /// The individuals that may call the engine by their identity, ascending.
  const std::vector<identity>& listed() const noexcept { return callers_.identities; }

  std::vector<identity> individuals() const; ///< these, and the individuals that the other rules list

  access_rules rules() const { return {callers_, handler_callers_}; } ///< with members in place of groups

  /// `node` is the verified host of `source`.
  bool admits(const identity& source, const identity& node) const;
  std::vector<std::string_view> closed_handlers(const identity& source, const identity& node) const;

private:
  engine_access() = default;
  bool contains(const caller_set& set, const identity& source, const identity& node) const;
  std::vector<const caller_set*> sets() const;

  identity host_;
  caller_set callers_;
  bool has_callers_ = false;
  std::vector<caller_set> inherited_; ///< of the handlers that have handed the actor out; each applies like `callers_`
  std::map<std::string, caller_set> handler_callers_;
  level_lookup level_of_;
  expulsion_lookup is_expelled_;
};

/// The first protocol in the public advert of a hidden engine.
inline const protocol_id& hidden_protocol() {
  static const protocol_id p{"hanse.hidden", 1, 0};
  return p;
}

inline bool is_hidden(const engine_advert& advert) {
  return !advert.protocols.empty() && advert.protocols.front().name == hidden_protocol().name;
}

/// Returns what all nodes may know of a hidden engine: where it is, and Hanse's own protocols.
engine_advert public_part_of(engine_advert advert);

} // namespace hanse
