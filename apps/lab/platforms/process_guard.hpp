// Owns the processes of one command, for `hanse cluster guard`. The runner puts a guard before each program of an
// engine, and before each node on another host.
#pragma once

#include "hanse/crypto/error.hpp"

#include <filesystem>
#include <string>
#include <vector>

namespace hanse::app {

/// Runs a shell command. Each line of standard input is the number of a signal for the command and all that it has
/// started. All of these are killed when the command ends, when the input ends, and when the socket `lifeline` closes,
/// unless that path is empty. Returns the command's exit status, or minus the signal that has ended it. The caller
/// must have no other threads or children. Errors: `io_error`, and those of `connect_local`.
expected<int> guard_command(const std::string& command, const std::filesystem::path& lifeline);

/// Returns a command for `guard_command` that runs a program with exactly these arguments.
std::string shell_command_of(std::vector<std::string> words);

} // namespace hanse::app
