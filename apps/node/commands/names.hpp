// What a name in a command means. Anybody can take any name, so a name decides only if the choice is clear.
#pragma once

#include "hanse/actors/node_parts.hpp"

#include <set>

namespace hanse::app {

/// How near a thing is to this node. An engine has the standing of its node. Programs get the numbers.
enum class standing : std::uint8_t {
  own = 0,
  member = 1, ///< of a domain that this node is in
  added = 2,  ///< by its ticket
  stranger = 3,
};

/// Returns the standing of this node and of all that it knows.
expected<std::map<identity, standing>> standings_of(const node_parts& n, const std::vector<peer_info>& peers);
standing standing_of(const engine_info& engine, const std::map<identity, standing>& nodes);

/// Finds an identity by its text, NODE/ENGINE, or the name of an engine (local ones first), node, domain or topic.
/// An engine's bare name is then bound to that engine's node (actors/name_bindings.hpp).
expected<identity> resolve(const node_parts& n, const std::string& text);
expected<identity> resolve_engine(const node_parts& n, const std::string& text); ///< the same, among engines only

/// Like `resolve`, but a node and its engine of the same name mean the node.
expected<identity> resolve_node(const node_parts& n, const std::string& text);
expected<identity> resolve_domain(const node_parts& n, const std::string& text);
expected<identity> resolve_topic(const node_parts& n, const std::string& text);

/// The member that `text` names: an identity, or a name that exactly one member has. Any stranger can take a member's
/// name, so only members count: by the name that they joined with and by the one that they have now.
expected<identity> resolve_member(const node_parts& n, const identity& domain, const std::string& text);

/// Returns the topics that hold their name in their domain. Several hold the same name if none has a better claim.
std::set<identity> holders_of_names(const std::vector<topic_report>& topics);

/// Finds an engine that runs on this node, by its name or identity. Error: `not_found`.
expected<engine_entry> local_engine(node& n, const std::string& text);

/// Returns the name of this node or of a peer, or "".
std::string name_of(const node_parts& n, const identity& id);

/// Returns the names of all nodes, engines, domains and topics that this node knows.
expected<std::map<identity, std::string>> names_by_identity(const node_parts& n);

/// Whether `text` is an identity and not a name.
bool is_identity_text(std::string_view text);

/// Finds the identity called `name` in `known`. Errors mention `kind`, such as "topic", and `see`, the command that
/// lists them. Errors: `not_found`, `bad_value` (several have this name).
expected<identity> find_by_name(const std::string& name, const std::vector<std::pair<std::string, identity>>& known,
                                const std::string& kind, const std::string& see);

} // namespace hanse::app
