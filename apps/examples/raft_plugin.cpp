// Makes the engine of raft.hpp available to nodes as the type "raft".
#include "raft.hpp"

#include <hanse/actors/plugin.hpp>

HANSE_PLUGIN(caf::id_block::raft_types,
             [](hanse::engine_registry& registry) { return registry.add<raft::server_actor, raft::server>("raft"); })
