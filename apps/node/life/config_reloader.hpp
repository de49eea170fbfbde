// Applies changes of the configuration file to a running node.
#pragma once

#include "hanse/actors/node.hpp"
#include "hanse/control/requests/nodes.hpp"
#include "hanse/node/config/node_config.hpp"

#include <mutex>

namespace hanse::app {

/// `reload` is thread-safe.
class config_reloader {
public:
  /// Remembers the configuration with which the node starts. Errors: those of read_text_file.
  expected<unit> start(const node_config& config);

  /// Reads the file again, and applies its trust and peers. Returns the keys that it has applied, and those that need a
  /// restart. Errors: those of load_node_config.
  expected<reload_request::reply> reload(node& n);

private:
  std::filesystem::path file_;
  std::string started_text_; ///< in effect for the settings that need a restart
  std::mutex mutex_;         ///< for what follows
  std::string text_;         ///< in effect for the others
  decltype(node_options::trust) trust_;
  std::vector<std::string> peers_; ///< tickets
};

} // namespace hanse::app
