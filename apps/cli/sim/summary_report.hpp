// Reports how a search, an experiment or a shard has ended: as text or JSON, as JUnit, and by the exit status.
#pragma once

#include "hanse/cli/command.hpp"
#include "hanse/lab/record/verdict.hpp"

namespace hanse::app {

/// Returns the kind that the key "verdict" names. An unknown name counts as `could_not_run`.
verdict_kind verdict_in(const nlohmann::json& summary);

/// Sets the keys "verdict" and "reason".
void set_verdict(nlohmann::json& summary, verdict_kind kind, const std::string& reason);

/// Returns a line such as "FAILED: REASON", or nothing if the summary has passed.
std::string verdict_line(const nlohmann::json& summary);

/// `summary` has a "scenario", a "verdict" and a "reason", and `text` says it for people. `junit` is a file, or empty.
void report_verdict(command_context& c, const nlohmann::json& summary, const std::string& text,
                    const std::string& junit);

/// Fails the command as `c.fail` does, and gives the file `junit` the verdict `could_not_run`.
void report_obstacle(command_context& c, const std::string& scenario, std::string_view doing, const error& why,
                     const std::string& junit);

} // namespace hanse::app
