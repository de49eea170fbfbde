// Runs a program that speaks the protocol of Maelstrom (https://github.com/jepsen-io/maelstrom) as an engine.
// docs/guide/other-languages.md lists the calls that the engine takes.
#pragma once

#include "hanse/crypto/error.hpp"

#include <string>
#include <vector>

namespace hanse::app {

inline std::vector<std::string> maelstrom_workloads() {
  return {"echo", "broadcast", "lin-kv"};
}

/// Starts the program and serves it at the node that the environment names, as the runner of a scenario sets it.
/// Returns the reason when the program or the node has ended.
error serve_maelstrom(const std::string& workload, const std::vector<std::string>& command);

} // namespace hanse::app
