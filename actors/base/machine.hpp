// What a process may use of its machine. These functions are specific to Linux and glibc.
#pragma once

#include <cstddef>
#include <filesystem>

namespace hanse {

/// Returns how many cores this process can keep busy: those of its affinity mask, or fewer if the quota of its control
/// group or of a group above says so. Tests name another `root` for /proc and /sys.
std::size_t usable_cores(const std::filesystem::path& root = "/");

/// Lets each heap keep up to 32 MiB of freed memory. By default, glibc returns all beyond 128 KiB to the kernel, so
/// each large message causes new page faults. Does nothing if the environment has settings for the allocator.
void keep_freed_memory();

} // namespace hanse
