// The rules that say which events and files a domain would lose with a node. Not installed.
#pragma once

#include "hanse/actors/node_parts.hpp"

#include <map>
#include <set>

namespace hanse::internal {

/// Lists the names of nodes, or their short identities if they have none.
std::string shown_names_of(const std::vector<identity>& nodes, const std::vector<peer_info>& peers);

/// Returns the name of a topic, or its short identity if it has none.
std::string shown_name_of(const topic_report& topic);

/// Whether a topic or a file of the domain `of` goes with `domain`, because that is the same one or its heir.
bool is_carried_by(const domain_report& domain, const identity& of);

/// Returns the other members that have a lasting disk, first those that are online.
std::vector<peer_info> custodians_among(std::vector<domain_member> members, const std::vector<peer_info>& peers);

/// What this node knows about the events that only one log replica has.
struct log_risk {
  /// The other replicas that have promised to keep as much. This node does not know that they have caught up.
  std::vector<identity> others;
  /// The offline nodes that would have to answer before one of them can catch up. Empty if one needs nobody.
  std::vector<identity> offline;
};

/// Returns nothing if another replica is known to have all events of `replica`. This node knows the progress only of
/// its own log, and only as long as `replica` is online.
std::optional<log_risk> risk_of_losing(const topic_report& topic, const topic_keeping& replica, const identity& self,
                                       const std::set<identity>& online);

/// Says in words which log a replica has or may have, for example "has the only full log of news".
std::string describe_risk(const log_risk& risk, const std::string& topic, const std::vector<peer_info>& peers);

/// Names the first few puts that only this node is known to have, by parts of their capabilities. Empty if it has none.
std::string unreplicated_puts(const block_domain_report& blocks, const domain_report& domain);

/// The bytes of replicas that this node holds, by the member that has put them.
using replica_bytes = std::map<identity, std::uint64_t>;

/// Says in sentences what the other members of a domain can get only from this node.
struct left_behind {
  std::vector<std::string> events, files;
};

} // namespace hanse::internal
