// Makes the engine of raft.hpp available to nodes as the type "raft".
#include "raft.hpp"

#include <hanse/actors/plugin.hpp>

HANSE_ENGINES(raft::server)
