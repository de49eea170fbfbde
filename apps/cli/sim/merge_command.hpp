// hanse sim merge: makes one verdict, table and plot of the shards of a search or an experiment.
#pragma once

#include "hanse/cli/command.hpp"

#include <map>
#include <nlohmann/json.hpp>

namespace hanse::app {

/// The results of the shards that have ended, by their numbers; see shard_store.
using shard_results = std::map<std::uint32_t, nlohmann::json>;

/// Writes the merged files into the directory `out`, and reports the verdict. Precondition: there is a result, and all
/// are of the same work.
void report_merged(command_context& c, const shard_results& results, const std::string& out, const std::string& junit);

command_adder add_merge_command;

} // namespace hanse::app
