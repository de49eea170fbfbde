// hanse http: lets any program use engines, topics and files over HTTP.
#pragma once

#include "hanse/cli/command.hpp"

namespace hanse::app {

command_adder add_http_command;

} // namespace hanse::app
