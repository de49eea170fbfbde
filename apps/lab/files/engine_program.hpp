// Engines of a scenario that are programs beside their node: in "engines", those with a "command" in place of a "type".
#pragma once

#include "hanse/text/json/object_reader.hpp"

namespace hanse::app {

struct engine_program {
  std::string name;
  std::vector<std::string> command;
  std::string maelstrom; ///< the workload, if the program speaks Maelstrom's protocol; empty: it uses the client socket
  std::string parameters = "{}"; ///< JSON
};

/// The command of a program that the simulator can run.
struct python_command {
  std::vector<std::string> interpreter; ///< with its options
  std::vector<std::string> program;     ///< a file, or "-m" and a module, and then the arguments
};

/// Returns nothing unless `command` runs a file or a module with Python.
std::optional<python_command> python_command_of(const std::vector<std::string>& command);

inline std::vector<std::string> maelstrom_workloads() {
  return {"echo", "broadcast", "lin-kv"};
}

/// Adds a problem for each mistake in the programs among the "engines" of `in`. A simulation runs only Python.
void check_programs(object_reader& in, bool is_simulated);

/// Removes the programs from the engines of a node's configuration, and returns them.
std::vector<engine_program> take_programs(nlohmann::json& config);

} // namespace hanse::app
