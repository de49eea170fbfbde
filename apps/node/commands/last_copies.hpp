// Says what a domain would lose with one of its nodes, for the commands that remove a node, and `doctor`.
#pragma once

#include "hanse/actors/node_parts.hpp"
#include "hanse/control/requests/domains.hpp"
#include "hanse/text/capability_text.hpp"

#include <chrono>

namespace hanse::app {

/// Returns the name of a topic, or its short identity if it has none.
std::string shown_name_of(const topic_report& topic);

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

/// Says in words which log `replica` has or may have, for example "has the only full log of news".
std::string describe(const node_parts& n, const log_risk& risk, const std::string& topic);

/// Returns the members of a domain, or of its heir, that this node can reach. This node is among them.
expected<std::set<identity>> online_members(const node_parts& n, const identity& domain);

/// Returns the topics of a domain of which `member` may have the last copy.
expected<std::vector<last_copy>> topics_with_last_copy_at(const node_parts& n, const identity& domain,
                                                          const identity& member);

/// Says in sentences which events the other members of a domain can get only from this node. It first waits while log
/// replicas that are online confirm events, at most until `end`.
expected<std::vector<std::string>> events_only_here(const node_parts& n, const domain_report& domain,
                                                    std::chrono::steady_clock::time_point end);

/// Says in sentences which files the other members of a domain can get only from this node.
expected<std::vector<std::string>> files_only_here(const node_parts& n, const domain_report& domain);

/// Names the first few puts that only this node is known to have, by parts of their capabilities. Empty if it has none.
std::string unreplicated_puts(const block_domain_report& blocks, const domain_report& domain);

/// Returns the size of the replicas that this node holds for a member.
expected<std::uint64_t> bytes_held_for(const node_parts& n, const identity& domain, const identity& member);

/// Returns the former members for which this node holds blocks that no present member is known to have put.
expected<std::set<identity>> former_members_with_replicas(const node_parts& n, const block_domain_report& blocks);

/// Returns the name of a node, or its short identity if it has none.
std::string shown_name_of(const node_parts& n, const identity& node);

} // namespace hanse::app
