// Keeps the node's peer_book (protocols/routing/peer_book.hpp) up to date, and stores what must outlast a restart: the
// peers that the operator has added or forgotten, and the grants of durable engines.
#pragma once

#include "hanse/protocols/routing/peer_book.hpp"
#include "hanse/transport/router/directory.hpp"

namespace hanse::internal {

/// Takes all stored rows of `known_nodes_table`. Returns the writes that make a backup of that node forget the peers
/// which the node has forgotten.
std::vector<record> forgettings_in(const std::vector<record>& rows);

class known_nodes {
public:
  /// Both must outlive it.
  known_nodes(router_scope& scope, const directory& nodes);

  /// Restores a record of `known_nodes_table`. Errors: `bad_value`, and those of identity::decode_unchecked.
  expected<unit> restore(const record& stored);

  /// Adds a peer, and records that. A peer that `is_listed` in the configuration needs no record, and so is forgotten
  /// when the configuration no longer has it.
  void add(const identity& node, bool is_listed);

  /// Undoes `add`, and ends the grants to the node and its engines. Errors: `not_found` if there is nothing to undo,
  /// and `bad_config` if the configuration lists a peer that the operator removes.
  expected<unit> remove(const identity& node, bool is_listed);

  void store_grant(const identity& engine, const identity& party); ///< as the book has it now
  void end_grants_of(const identity& engine, bool are_stored);
  void follow_adverts();

  bool is_added(const identity& node) const { return added_.contains(node) || listed_.contains(node); }
  peer_kind kind_of(const identity& node) const;

  /// Whether a name may mean an engine of this node: it is added or own, or a member of a private domain.
  bool knows(const identity& node) const;

private:
  void write(bytes key, bytes value);

  router_scope& scope_;
  const directory& directory_;
  const std::shared_ptr<peer_book> book_;
  std::set<identity> added_;  ///< by the operator, with a record
  std::set<identity> listed_; ///< in the configuration
};

} // namespace hanse::internal
