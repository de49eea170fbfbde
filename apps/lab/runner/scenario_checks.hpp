// Finds what a scenario asks for without effect, so that no run passes because it did nothing.
#pragma once

#include "hanse/lab/files/scenario_file.hpp"

namespace hanse::app {

struct scenario_names;

/// Adds a problem for each fault and each rule of work in the document `root` that can never happen. A rate that the
/// file sets to 0 turns its rule off, which a comparison needs.
void check_rules(problem_list& problems, const nlohmann::json& root, const scenario_file& f);

/// Returns a sentence for each key in `root` that has no effect in this runner, or in its rule.
std::vector<std::string> unused_keys(const nlohmann::json& root, const scenario_file& f, scenario_runner runner);

/// Returns whether a variable stands for one or more identities of nodes or engines.
bool names_identities(const std::string& name);

/// Returns whether a variable gets its value only when the nodes run, in cluster::fill.
bool is_filled_later(const std::string& name);

/// Adds a problem for each variable left in `root` that is unknown, names nothing, or stands where no value is filled
/// in. Sets `f.named_at_start`.
void check_late_variables(problem_list& problems, nlohmann::json root, const scenario_names& names, scenario_file& f);

} // namespace hanse::app
