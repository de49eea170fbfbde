// The machine that simulated engines see, whichever machine runs the simulation.
#pragma once

#include <array>

namespace hanse::app {

/// The environment of simulated engines. It turns FMA off, because glibc rounds logarithms and sines differently with
/// it. It also tunes the heap: the tasks of a simulation take turns, so they can share one. Growing it in large steps
/// saves a short run a tenth of its time, and so does reusing the blocks that were freed last for a large run.
inline constexpr std::array standard_machine{
    "TZ=UTC0", "LC_ALL=C.UTF-8",
    "GLIBC_TUNABLES=glibc.cpu.hwcaps=-FMA,-FMA4:glibc.malloc.arena_max=1:glibc.malloc.top_pad=4194304:"
    "glibc.malloc.mmap_threshold=8388608:glibc.malloc.trim_threshold=33554432:glibc.malloc.tcache_count=4000"};

/// Returns whether a debugger or Valgrind watches this process.
bool is_debugged();

/// Restarts the program with that environment, because glibc reads its settings only at the start.
/// Returns without a restart if the environment is set already, if the program's file is gone, or under Valgrind.
void move_to_standard_machine(char** arguments);

} // namespace hanse::app
