// Judges the events that replicas have reported: agreement, and logs that are prefixes of each other.
#pragma once

#include "hanse/protocols/wire/envelope.hpp"

#include <algorithm>
#include <map>
#include <string>
#include <vector>

namespace hanse::sim {

/// An event that an engine has reported with `context.event`.
struct engine_report {
  time_ms at_ms = 0;
  std::string node, name;
  std::map<std::string, std::string> fields;
  std::uint32_t life = 0; ///< how often its node had restarted
  std::size_t number = 0; ///< orders the reports of one node within a millisecond
};

struct contradicting_report {
  std::string text;
  std::vector<engine_report> reports = {}; ///< the two that contradict each other
};

/// Returns the first report that agrees with an earlier one in the fields `by`, but not in the fields `same`. The field
/// "node" is the reporting node. Errors: `bad_config` for a field that a report lacks.
expected<std::optional<contradicting_report>> find_disagreement(const std::vector<engine_report>& reports,
                                                                const std::vector<std::string>& by,
                                                                const std::vector<std::string>& same);

/// Takes the fields `entry` of a node's reports as its log, and returns a report at which two logs fork. A crash can
/// lose reports, and a restart can repeat some. So a log may go on at any entry after a restart. Errors: as above.
expected<std::optional<contradicting_report>> find_fork(const std::vector<engine_report>& reports,
                                                        const std::vector<std::string>& entry);

/// Returns how many reports `find_fork` cannot judge, because they follow a restart and fit nowhere in the other logs.
std::size_t count_unplaced(const std::vector<engine_report>& reports, const std::vector<std::string>& entry);

/// Demands that each report of one event is followed by a report of another.
struct follow_rule {
  enum class place : std::uint8_t { any, same, each };

  std::vector<std::string> same; ///< the fields in which the two agree
  place at = place::any;         ///< where the second has to come: at one of `nodes`, at the same node, or at each
  std::vector<std::string> nodes;
  time_ms calm_ms = 0; ///< the time for an earlier report begins here
  time_ms within_ms = 0;
  std::vector<engine_report> lost = {}; ///< where and when reports may have been lost; each stands for any report

  time_ms deadline_of(const engine_report& cause) const { return std::max(cause.at_ms, calm_ms) + within_ms; }
};

/// Returns the first of `causes` that lacks its report among `effects`. Nodes have no common order, so a report of
/// another node may also be earlier if `same` has fields. Errors: as above.
expected<std::optional<contradicting_report>> find_unfollowed(const std::vector<engine_report>& causes,
                                                              const std::vector<engine_report>& effects,
                                                              const follow_rule& rule);

} // namespace hanse::sim
