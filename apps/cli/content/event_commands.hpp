// The commands that publish and print the events of topics. Events are JSON lists as the node takes them.
#pragma once

#include "hanse/cli/command.hpp"

namespace hanse::app {

command_adder add_pub_command, add_sub_command;

} // namespace hanse::app
