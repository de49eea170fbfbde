// hanse engine states and set-states: the states of an engine's objects as JSON lines.
#pragma once

#include "hanse/crypto/identity.hpp"
#include "hanse/program/commands/request_command.hpp"

namespace hanse::app {

void add_object_state_commands(CLI::App& engine, command_context& context);

/// The version of an exported state is the digest of its place, followed by that of the state. So an import can tell
/// a copy for another place, an edited line, and an object that has changed since.
std::string digest_of_place(const identity& engine, const std::string& key);
std::string digest_of_state(const std::string& key, byte_view state);

} // namespace hanse::app
