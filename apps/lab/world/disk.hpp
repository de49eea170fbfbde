// The disk of a simulated node. It outlasts crashes, and its commits can be lost or fail.
#pragma once

#include "hanse/actors/store/record_store.hpp"

#include <functional>
#include <map>

namespace hanse::test {

enum class commit_fate : std::uint8_t {
  written,
  lost,   ///< the node has crashed during the commit
  failed, ///< with `io_error`
};

/// The rows of some tables of a disk, by the names of the tables.
using disk_tables = std::map<std::string, std::map<bytes, bytes>, std::less<>>;

/// What world::back_up has copied from a node. Like `hanse node backup`, it lacks the node's content.
struct node_backup {
  std::string node;
  disk_tables tables;
};

class disk final : public record_store {
public:
  expected<unit> write(const std::vector<record>& records) override;
  expected<std::vector<record>> load(std::string_view table) override;
  expected<std::vector<record>> scan(std::string_view table, byte_view from, byte_view to, std::size_t limit) override;
  expected<std::vector<record>> scan_keys(std::string_view table, byte_view from, byte_view to,
                                          std::size_t limit) override;

  disk_tables tables;                                        ///< an empty value is a damaged row
  std::function<commit_fate(std::size_t records)> on_commit; ///< decides on each commit; empty: all are written
  std::uint64_t commits = 0;                                 ///< that were begun
  std::uint64_t durable_commits = 0;

  std::function<void(const std::vector<record>&)> on_written; ///< sees each commit that has become durable
};

} // namespace hanse::test
