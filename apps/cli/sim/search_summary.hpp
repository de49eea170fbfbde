// The summary of `hanse sim search`, which is its output with --json: as text, and merged from shards.
#pragma once

#include "hanse/cli/sim/merge_command.hpp"
#include "hanse/lab/plan/counts.hpp"

namespace hanse::app {

/// Returns the lines of run_picture::story under a heading, or an empty text if there are none.
std::string story_text(const std::vector<std::string>& story);

/// Describes how two runs of one seed differ. The caller puts the subject, such as "This run", before the text.
std::string difference_in_words(const nlohmann::json& difference);

/// Returns whether the scenario's checks of events have compared nothing, and its other steps have only made calls.
/// These calls are then the work for the checks, and no evidence of their own.
bool has_only_idle_checks(const sim::counts& checked);

/// Sets the verdict of a search that has made all its runs, from the keys "lacks_evidence", "checked" and "never".
void judge_evidence(nlohmann::json& summary);

std::string search_text(const nlohmann::json& summary);

/// Returns what a shard stores: the summary, and the content of the files of its failure. Errors: those of `read_rest`.
expected<nlohmann::json> search_result(const nlohmann::json& summary);

/// Returns the summary of all shards, with the failure of the lowest one. Writes the files of each failure into the
/// directory `out`. Error: `io_error`.
expected<nlohmann::json> merge_searches(const shard_results& results, const std::string& out);

} // namespace hanse::app
