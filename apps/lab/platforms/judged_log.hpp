// The runner reads the events and the failures of engines from the standard error of each process. A node that logs
// less, or into a file, would hide them from the checks.
#pragma once

#include <nlohmann/json.hpp>

namespace hanse::app {

/// Removes the settings that would hide these lines from a node's configuration, and returns their names.
/// Precondition: the configuration is valid.
inline std::vector<std::string> remove_hiding_log_settings(nlohmann::json& config) {
  std::vector<std::string> removed;
  const auto log = config.find("log");
  if (log == config.end() || !log->is_object()) return removed;
  if (const auto level = log->value("level", nlohmann::json{});
      level == "quiet" || level == "error" || level == "warning") {
    log->erase("level");
    removed.emplace_back("log.level");
  }
  if (log->erase("file") > 0) removed.emplace_back("log.file");
  return removed;
}

} // namespace hanse::app
