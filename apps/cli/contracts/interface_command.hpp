// hanse engine describe and hanse engine fits: show the handlers of engines, and compare two versions of them.
#pragma once

#include "hanse/cli/command.hpp"

namespace hanse::app {

/// Adds both commands to the group `engine`.
command_adder add_interface_commands;

} // namespace hanse::app
