// All that main.cpp needs of the program.
#pragma once

namespace hanse::app {

/// Prepares the process, runs the command line, and returns the exit code.
int start_program(int argc, char** argv);

} // namespace hanse::app
