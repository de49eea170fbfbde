// Makes the engines of the replicated store available to nodes, with both ordering engines.
#include "../jolteon.hpp"
#include "../raft.hpp"
#include "store.hpp"

#include <hanse/actors/plugin.hpp>

// [plugin]
HANSE_ENGINES(store::mempool, store::executor, raft::server, jolteon::replica)
// [plugin]
