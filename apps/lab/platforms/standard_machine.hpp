// The machine that simulated engines see, whichever machine runs the simulation.
#pragma once

#include <array>

namespace hanse::app {

/// The environment of simulated engines. It turns FMA off, because glibc rounds logarithms and sines differently with
/// it.
inline constexpr std::array standard_machine{"TZ=UTC0", "LC_ALL=C.UTF-8", "GLIBC_TUNABLES=glibc.cpu.hwcaps=-FMA,-FMA4"};

/// Returns whether a debugger or Valgrind watches this process.
bool is_debugged();

/// Restarts the program with that environment, because glibc reads its settings only at the start.
/// Returns without a restart if the environment is set already, if the program's file is gone, or under Valgrind.
void move_to_standard_machine(char** arguments);

} // namespace hanse::app
