// The faults that a scenario can name. Each turns its rule into actions, which every stage performs, the shrinker
// shortens and the picture shows. A new fault is one file NAME_faults.hpp in ../faults; see pause_faults.hpp.
#pragma once

#include "hanse/lab/plan/fault_runner.hpp"
#include "hanse/lab/plan/plan.hpp"

#include <set>

namespace hanse::sim {

/// Says which keys of a rule decide when its fault happens.
enum class fault_timing : std::uint8_t {
  moments, ///< it hits a seeded node `per_minute` times and at `at_ms`, each time for `length_ms`
  share,   ///< it hits `permille` of the messages from `from_ms` to `to_ms`
  period,  ///< it lasts from `from_ms` to `to_ms`
  always,
};

/// One occurrence of a fault.
struct occurrence {
  const scenario& in;
  const fault_rule& rule;
  random_source& random;
  time_ms at = 0, length = 0;
  std::uint32_t node = any_node; ///< only for `moments`

  time_ms end() const { return at + length; }
};

struct fault_type {
  std::string_view name;
  const char* description = ""; ///< for editors, through the schema
  std::vector<action> (*draw)(const occurrence&) = nullptr;
  fault_timing timing = fault_timing::moments;
  bool has_receivers = false;         ///< the rule's `to` has an effect, as it always has for a `share`
  bool needs_length = false;          ///< nothing happens if `length_ms` is 0
  std::string_view counted_as = name; ///< reports count what the actions did
  fault_needs needs = {};
};
using fault_types = std::vector<fault_type>;

/// What one file of ../faults adds. NAME_faults.hpp defines `fault_file NAME_faults()`.
struct fault_file {
  fault_types rules = {};
  std::vector<action> actions = {}; ///< one of each name, with its default values
};

/// Returns one action of each name that a schedule can have, with its default values.
const std::vector<action>& all_action_types();

/// Returns null if there is no such action.
const action* action_called(std::string_view name);

/// Returns the faults of all files. A fault_kind is an index into this list, also if it has no enumerator.
const fault_types& all_fault_types();

inline const fault_type& type_of(fault_kind kind) {
  return all_fault_types()[static_cast<std::size_t>(kind)];
}

/// Names a kind of fault together with the protocol, handler and engine that it is limited to. Hits are noted under
/// this name, so that we can tell which of two faults of one kind has hit nothing.
std::string aim_name(std::string_view kind, const std::string& protocol, const std::string& handler,
                     const std::string& engine = {});
std::string aim_name(const action& a); ///< empty unless it is limited to any of them

/// Returns what a rule has failed to hit, such as "message", or nothing if it has had an effect or is turned off.
std::string_view missed_by(const fault_rule& rule, const counts& happened, const std::set<std::string>& hit_aims);

inline constexpr std::string_view asynchrony_name = "asynchrony", clock_drift_name = "clock_drift",
                                  crash_in_handler_name = "crash_in_handler", restore_name = "restore",
                                  churn_name = "churn";

/// Returns the kind of the fault with this name, if there is one.
std::optional<fault_kind> fault_called(std::string_view name);

} // namespace hanse::sim
