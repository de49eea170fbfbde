// Ends a node that has run out of memory, and says so. What it has confirmed is on the disk, as after any crash.
#pragma once

#include "hanse/crypto/error.hpp"

#include <filesystem>
#include <functional>
#include <thread>

namespace hanse::app {

/// From now on, the process ends with the status 1 when the system refuses it memory. It says so on standard error, and
/// in `log_file` if that is not empty. Only a request for more than any message needs still throws std::bad_alloc.
void end_when_memory_runs_out(const std::filesystem::path& log_file);

/// Ends the process likewise if it cannot get memory now. Threads and libraries report that as other errors.
void end_if_memory_has_run_out();

/// Calls `on_excess` once if the process holds more than `bound` bytes that no file backs, until the thread is stopped.
std::jthread watch_memory(std::uint64_t bound, std::function<void(const error&)> on_excess);

} // namespace hanse::app
