// The entry point of the `hanse` program.
// Everything is in the library, so that tests can link another runtime under the same program.
#include "hanse/actors/base/machine.hpp"
#include "hanse/program/commands/command.hpp"

#include <iostream>

int main(int argc, char** argv) {
  hanse::keep_freed_memory(); // also for commands that start no node
  return hanse::app::run_program(argc, argv, std::cout, std::cerr);
}
