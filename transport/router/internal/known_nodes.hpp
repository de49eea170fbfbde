// Which nodes this node knows, and so which nodes may call an engine that has no rule. The gate
// (protocols/routing/gate.hpp) applies the answer to a message.
//
// A node is known if the operator has added it, or if it is a member of a private domain of this node. An engine also
// admits the members of the domains that it serves, and the nodes to which it has granted callbacks.
#pragma once

#include "hanse/transport/router/directory.hpp"

#include <deque>

namespace hanse::internal {

/// How many grants of each kind, and how many dismissed nodes, are remembered. The oldest go first. If it were
/// smaller, a callback that comes late could be refused.
inline constexpr std::size_t callback_grants_max = 16'384;

/// Takes all stored rows of `known_nodes_table`. Returns the writes that make a backup of that node forget the peers
/// which the node has forgotten.
std::vector<record> forgettings_in(const std::vector<record>& rows);

class known_nodes {
public:
  /// Both must outlive it.
  known_nodes(router_scope& scope, const directory& nodes) : scope_(scope), directory_(nodes) {
    listed_.insert(nodes.options().listed_peers.begin(), nodes.options().listed_peers.end());
  }

  /// Restores a record of `known_nodes_table`. Errors: `bad_value`, and those of identity::decode_unchecked.
  expected<unit> restore(const record& stored);

  /// Adds a peer, and records that. A peer that `is_listed` in the configuration needs no record, and so is forgotten
  /// when the configuration no longer has it.
  void add(const identity& node, bool is_listed);

  /// Undoes `add`, and ends the node's callbacks. Errors: `not_found` if there is nothing to undo, and `bad_config`
  /// if the configuration lists a peer that the operator removes.
  expected<unit> remove(const identity& node, bool is_listed);

  /// Dismisses the members that a private domain loses with this view. Call it before the directory gets the view.
  void note_view(const domain_members& next);

  /// Lets `node` call `engine`, unless it may do so anyway or was dismissed. The grant of a durable engine
  /// outlasts a restart.
  ///
  /// Nothing tells a callback from another call, so a grant opens every handler. An engine that stores data or serves a
  /// domain therefore grants only if the node `has_handle` from a call's arguments, and not by being a call's sender.
  void grant_callbacks(const engine_entry& engine, const identity& node, bool has_handle);

  bool is_added(const identity& node) const { return added_.contains(node) || listed_.contains(node); }
  bool knows(const identity& node) const;

  /// Whether the default rule holds for the engine, and refuses anybody.
  bool guards(const engine_entry& engine) const {
    return directory_.options().has_default_rule && !(engine.access && engine.access->has_callers());
  }

  /// Whether the default rule lets a party call the engine. Only its `id` and `serves` count.
  bool admits(const engine_entry& engine, const party& who) const;

private:
  /// The keys of the latest records of one kind.
  class recent_keys {
  public:
    bool contains(const bytes& key) const { return keys_.contains(key); }
    bool has_prefix(const bytes& prefix) const;
    std::optional<bytes> add(const bytes& key); ///< returns the key that has given way to it

  private:
    std::set<bytes> keys_;
    std::deque<bytes> order_;
  };

  const domain_members* present_view(const identity& domain) const;
  void dismiss(const identity& node);
  void keep(recent_keys& table, const bytes& key);
  void write(bytes key, bool exists);

  router_scope& scope_;
  const directory& directory_;
  std::set<identity> added_;  ///< by the operator, with a record
  std::set<identity> listed_; ///< in the configuration
  recent_keys lasting_grants_, brief_grants_;
  /// Nodes that were removed or have left a private domain. An engine may go on sending to such a node, for example
  /// from its outbox. That must not let the node in again.
  recent_keys dismissed_;
};

} // namespace hanse::internal
