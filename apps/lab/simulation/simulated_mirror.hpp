// The mirror of a simulated node: a second disk in the place of PostgreSQL. It is never away.
#pragma once

#include "hanse/lab/world/disk.hpp"

#include <filesystem>

namespace hanse::app {

/// A commit reaches both disks or neither, because a real node makes the two equal when it starts.
class simulated_mirror final : public record_store {
public:
  explicit simulated_mirror(test::disk& local) : local_(local) {}

  void lose_local_disk() { has_lost_local_ = true; }
  bool has_lost_local_disk() const { return has_lost_local_; }

  /// Is called at each start of the node. After a loss, it empties the local disk and the directory `data`, and
  /// recovers them as `hanse node recover` does. Otherwise, it fills the mirror.
  expected<unit> start(const std::filesystem::path& data, time_ms now);

  expected<unit> write(const std::vector<record>& records) override;
  expected<std::vector<record>> load(std::string_view table) override { return local_.load(table); }
  expected<std::vector<record>> scan(std::string_view table, byte_view from, byte_view to, std::size_t limit) override {
    return local_.scan(table, from, to, limit);
  }
  expected<std::vector<record>> scan_keys(std::string_view table, byte_view from, byte_view to,
                                          std::size_t limit) override {
    return local_.scan_keys(table, from, to, limit);
  }

private:
  test::disk& local_;
  test::disk second_;
  bool has_lost_local_ = false;
};

} // namespace hanse::app
