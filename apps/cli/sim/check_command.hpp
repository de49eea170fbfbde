// hanse sim check: says whether a history of calls is linearizable. docs/guide/simulation.md describes it.
#pragma once

#include "hanse/cli/command.hpp"

namespace hanse::app {

command_adder add_check_command;

} // namespace hanse::app
