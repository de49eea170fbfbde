// Makes the tables and plots of `hanse sim compare`, from its own runs or from those of its shards.
#pragma once

#include "hanse/cli/sim/merge_command.hpp"
#include "hanse/lab/figures/comparison.hpp"

namespace hanse::app {

/// By seed, and by the index of the variant.
using compared_runs = std::map<std::pair<std::uint64_t, std::size_t>, measured_run>;

/// Converts a run to the JSON that a shard stores. `record` is the content of compare-record.json.
nlohmann::json stored_form_of(const measured_run& run, std::size_t variant, const nlohmann::json& record);

/// These read what `stored_form_of` has returned. They throw a json::exception if it is something else.
measured_run run_from_stored(const nlohmann::json& stored);
void add_stored_run(compared_runs& runs, const nlohmann::json& stored);

/// Returns the summary of an experiment, with the gravest verdict of its runs, and their notes.
nlohmann::json judge_runs(const std::string& scenario, const nlohmann::json& record, const compared_runs& runs);

/// Writes the files into the directory `out`, and returns the summary, with its text under "table". Leaves out a seed
/// that some variant lacks. `lacks` says in words why, for the plots. Error: `io_error`.
expected<nlohmann::json> write_comparison(const std::string& scenario, const nlohmann::json& record, compared_runs runs,
                                          const std::string& out, const std::string& lacks = {});

/// The same for the results of shards, which have a "record" and their "runs".
expected<nlohmann::json> merge_comparisons(const shard_results& results, const std::string& out,
                                           const std::string& lacks);

} // namespace hanse::app
