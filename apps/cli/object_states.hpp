// hanse engine states and set-states: the states of an engine's objects as JSON lines.
#pragma once

#include "hanse/cli/request_command.hpp"

namespace hanse::app {

void add_object_state_commands(CLI::App& engine, command_context& context);

} // namespace hanse::app
