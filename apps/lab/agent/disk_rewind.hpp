// Sets tables of a node's database back while the node is down, for liars and for replicas that forget.
#pragma once

#include "hanse/lab/world/disk.hpp"
#include "hanse/node/config/node_config.hpp"

namespace hanse::app {

/// Returns the directory that has the node's configuration.
inline std::filesystem::path node_directory(const node_config& config) {
  return std::filesystem::absolute(config.file).parent_path();
}

class disk_rewind {
public:
  explicit disk_rewind(const node_config& config)
      : database_(config.data_path() / "node.db"), waiting_(node_directory(config) / "agent.rewind") {}

  /// Reads a table of the running node. It waits only for the store, which has a thread of its own.
  static expected<unit> read(node& n, std::string_view table, std::map<bytes, bytes>& rows);

  /// Keeps these tables in a file, until the next process applies them.
  expected<unit> plan(const test::disk_tables& tables) const;
  bool is_planned() const;

  /// Replaces the tables that were planned. Precondition: the node has not started.
  expected<unit> apply() const;

private:
  expected<test::disk_tables> planned() const;

  std::filesystem::path database_, waiting_;
};

} // namespace hanse::app
