// The commands of `hanse node` for a node's mirror.
#pragma once

#include "hanse/cli/command.hpp"

namespace hanse::app {

void add_mirror_commands(CLI::App& node, command_context& context);

} // namespace hanse::app
