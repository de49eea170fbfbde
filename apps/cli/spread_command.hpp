// hanse engine spread: moves keys between engines, and shows how far they are.
#pragma once

#include "hanse/cli/request_command.hpp"

namespace hanse::app {

void add_spread_command(CLI::App& engine, command_context& context);

} // namespace hanse::app
