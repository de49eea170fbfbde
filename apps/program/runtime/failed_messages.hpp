// The messages that a durable engine has set aside or given up, as the control socket and the client socket show them.
#pragma once

#include "hanse/actors/given_up.hpp"
#include "hanse/program/control/control_backend.hpp"

namespace hanse::app {

/// Describes a given-up message without its body.
nlohmann::json describe_given_up(const given_up_message& m);

} // namespace hanse::app
