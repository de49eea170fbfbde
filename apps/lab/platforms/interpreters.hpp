// Starts the Python programs and judges of a scenario. An interpreter needs a tenth of a second to start, so each one
// starts once, and forks a process for each request. apps/python/hanse/sim/interpreter.py is the other side.
// All functions are thread-safe. The interpreters end with this process.
#pragma once

#include "hanse/control/line_channel.hpp"
#include "hanse/lab/files/engine_program.hpp"
#include "hanse/lab/files/scenario_file.hpp"

namespace hanse::app {

/// How many ways to hash texts a run chooses from. An interpreter cannot change its way, so each needs another one.
inline constexpr std::uint64_t python_hash_seeds = 3;

/// Starts the interpreters that the scenario needs, so that forked runs share them. From now on, no process stops at a
/// breakpoint. A run reports an interpreter that does not start.
void share_interpreters(const scenario_file& plan);

/// Whether `breakpoint()` may wait for the user.
bool python_may_stop();

/// Returns the connection to a new process that waits for the orders of a simulated program. Error: `io_error`.
expected<unique_fd> fork_python_program(const python_command& command, std::uint64_t hash_seed);

/// Gives the record of a run to a judge, "FILE.py:FUNCTION", and returns its verdict. A Python program that has started
/// this process judges itself, if it has passed a socket as HANSE_JUDGES. Errors: `cancelled`, `io_error`.
expected<nlohmann::json> ask_python_judge(const std::string& judge, nlohmann::json record, const stop_event& abort);

/// Returns the advice for a process that has ended before its first line.
std::string python_needs_package(const std::string& interpreter);

/// Returns the folder with the package that was installed with this program, in a prefix or in a wheel. It is empty if
/// there is none. apps/python/hanse/program.py goes the opposite way.
std::string own_package_folder();

} // namespace hanse::app
