// The machine that simulated engines see, whichever machine runs the simulation.
#pragma once

#include <array>

namespace hanse::app {

/// Its environment. With FMA instructions, glibc would round logarithms and sines differently.
inline constexpr std::array standard_machine{"TZ=UTC0", "LC_ALL=C.UTF-8", "GLIBC_TUNABLES=glibc.cpu.hwcaps=-FMA,-FMA4"};

/// Starts the program again within this process, unless it has that environment already. glibc reads its settings only
/// at the start. It returns if the program's file is gone, and under Valgrind, which would stop watching the process.
void move_to_standard_machine(char** arguments);

} // namespace hanse::app
