// What `hanse node drain` shares with `hanse engine move`.
#pragma once

#include "hanse/cli/command.hpp"

namespace hanse::app {

/// Moves all engines of a registered type to the node at `to`, a socket or the name or identity of a node. Also
/// completes interrupted moves. Reports an error and returns false if an engine stays.
bool move_all_engines(command_context& c, const std::string& to);

} // namespace hanse::app
