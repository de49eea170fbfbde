// Divides a search or an experiment into shards, which a scheduler or `--hosts` runs. See docs/guide/shards.md.
#pragma once

#include "hanse/cli/sim/shard_store.hpp"

namespace hanse::app {

/// Adds --shards and --shard. The command must have the option --hosts.
void add_shard_options(CLI::App& command, shard_arguments& a);

/// Keeps a merge from taking the earlier results of the shards that a command line names, until these have ended again.
/// The command line may be wrong. Does nothing for a command without shards.
void begin_shards(const CLI::App& command);

/// Takes the shard's number from the scheduler, unless the command line has it or names hosts. Returns false after it
/// has reported a wrong command line.
bool choose_shard(command_context& c, shard_arguments& a);

/// Does the runs that the store lacks, and returns the shard's result. Returns nothing after it has reported why the
/// shard has not ended.
using shard_work = std::function<std::optional<nlohmann::json>(shard_store&)>;

/// Does the shard `a.shard` unless it has ended before, and reports its result. Without `a.shard`, lets the hosts do
/// all shards, and merges them. Precondition: `a.shards` is not 0.
void run_shards(command_context& c, const CLI::App& command, const shard_arguments& a, const shared_work& work,
                const shard_work& perform);

} // namespace hanse::app
