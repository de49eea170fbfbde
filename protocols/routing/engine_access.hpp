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

class peer_book;

/// What an engine says about its callers. A handler's rule applies in addition to the engine's.
struct access_rules {
  std::optional<caller_set> callers = {}; ///< none: the node's default rule
  std::map<std::string, caller_set> handler_callers = {};
  friend bool operator==(const access_rules&, const access_rules&) = default;
};

/// Returns the rule of an engine that has none: `chosen` if the node's operator has set that, or else the members of
/// the domains that the engine `serves`, or else the added peers.
caller_set default_rule(const std::optional<caller_set>& chosen, const std::vector<identity>& serves);

/// What the rules of an engine need from its node.
struct rule_setting {
  identity engine = {};
  caller_set default_callers = caller_set::anybody(); ///< see default_rule
  std::shared_ptr<peer_book> peers = {};              ///< null: the node has no added peers, own peers or grants
};

/// The one rule of an engine. Immutable, and thread-safe if its `level_lookup` is.
class engine_access {
public:
  /// Returns the level that a node has in a domain now, or 255.
  using level_lookup = std::function<std::uint8_t(const identity& domain, const identity& node)>;
  /// Returns whether the engine's node has expelled that node from a domain.
  using expulsion_lookup = std::function<bool(const identity& node)>;

  /// Returns null if anybody may call every handler by default. `host` is the engine's node.
  /// Errors: `bad_config` (an unknown group).
  static expected<std::shared_ptr<const engine_access>> make(access_rules rules, const identity& host,
                                                             const composite_table& groups, level_lookup level_of,
                                                             expulsion_lookup is_expelled = {},
                                                             rule_setting setting = {});

  /// Whether somebody has stated the rule for the whole engine. Otherwise, that rule is a default.
  bool has_callers() const noexcept { return !callers_.is_default; }

  /// Whether some nodes may not call the engine, and so must not see it.
  bool is_hidden() const noexcept { return !callers_.is_anybody || !inherited_.empty(); }

  bool names_domain() const;                            ///< whether a rule depends on the members of a domain
  bool admits_members_of(const identity& domain) const; ///< whatever their levels are

  /// Returns the rules of an actor that the engine hands out: in the answer of `handler`, or in a message to `guest`.
  std::shared_ptr<const engine_access> for_child(std::string_view handler, const identity& guest) const;

  std::vector<identity> individuals() const;                    ///< that the rules list
  std::vector<identity> engines_at(const identity& node) const; ///< those of them that run on this node

  access_rules rules() const { return {callers_, handler_callers_}; } ///< with members in place of groups

  /// `node` is the verified host of `source`.
  bool admits(const identity& source, const identity& node) const;
  std::vector<std::string_view> closed_handlers(const identity& source, const identity& node) const;
  bool is_own_peer(const identity& node) const;

  /// Returns the handlers that a party may call although the default rule refuses it: those whose own rule has the
  /// party, and those that the engine has granted to it. Nothing goes beyond a stated rule.
  std::vector<std::string> opened_handlers(const identity& source, const identity& node) const;

  /// For people: which entry of the rule admits the party. Precondition: `admits`.
  using namer = std::function<std::string(const identity&)>;
  std::string why_admitted(const identity& source, const identity& node, const namer& name_of) const;
  std::string in_words(const namer& name_of) const; ///< the whole rule, with its grants

private:
  /// The kinds of entry in a caller_set.
  enum class entry : std::uint8_t { none, anybody, own_node, listed, added_peer, member };
  entry entry_for(const caller_set& set, const identity& source, const identity& node) const;

  engine_access() = default;
  bool has_ended(const caller_set& set, const identity& node) const; ///< whether listing that node admits it no more
  bool contains(const caller_set& set, const identity& source, const identity& node) const;
  std::vector<const caller_set*> sets() const;

  identity host_, engine_;
  caller_set callers_;
  std::vector<caller_set> inherited_; ///< of the handlers that have handed the actor out; each applies like `callers_`
  std::map<std::string, caller_set> handler_callers_;
  level_lookup level_of_;
  expulsion_lookup is_expelled_;
  std::shared_ptr<const peer_book> peers_;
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
