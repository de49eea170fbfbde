// hanse sim measure: measures what signatures, messages and commits cost on this machine.
#pragma once

#include "hanse/cli/command.hpp"

namespace hanse::app {

command_adder add_measure_command;

} // namespace hanse::app
