// Runs shards on other machines, over ssh or by srun. Each run comes back as soon as it has finished.
#pragma once

#include "hanse/cli/sim/shard_store.hpp"

namespace hanse::app {

/// Spreads the shards that have not ended over the hosts in turn, and runs them all at once. `stores` has one for each
/// shard. `words` are the options and arguments of the command. A shard that does not end is reported, and the others
/// go on. Errors: those of `read_hosts` and `remote_hosts`.
expected<unit> run_on_hosts(command_context& c, const shard_arguments& a, const shared_work& work,
                            const std::vector<std::string>& words, std::vector<shard_store>& stores);

} // namespace hanse::app
