// The entry point of the `hanse` program.
// Everything is in the library, so that tests can link another runtime under the same program.
#include "hanse/actors/base/machine.hpp"
#include "hanse/cli/command.hpp"
#include "hanse/lab/platforms/host_deployment.hpp"
#include "hanse/lab/platforms/standard_machine.hpp"

#include <algorithm>
#include <csignal>
#include <iostream>

namespace {

/// Returns whether the command line runs users' engines in the simulator of this process.
bool simulates(const std::vector<std::string_view>& words) {
  const auto is_simulation = [](std::string_view group, std::string_view command) {
    return group == "sim" && (command == "run" || command == "search" || command == "compare");
  };
  const auto asks_for_processes = [](std::string_view word) {
    return word == "--processes" || word.starts_with("--hosts");
  };
  return std::ranges::adjacent_find(words, is_simulation) != words.end() &&
         std::ranges::none_of(words, asks_for_processes);
}

} // namespace

int main(int argc, char** argv) {
  if (simulates({argv, argv + argc})) hanse::app::move_to_standard_machine(argv);
  hanse::app::restore_host_libraries();
  (void)std::signal(SIGCHLD, SIG_DFL); // if the parent has ignored it, children would leave no status
  hanse::keep_freed_memory();          // also for commands that start no node
  return hanse::app::run_program(argc, argv, std::cout, std::cerr);
}
