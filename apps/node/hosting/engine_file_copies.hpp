// Copies the files of the folder `engines` into the database of a node with a mirror, so that a recovery has them.
#pragma once

#include "hanse/actors/store/table_copy.hpp"

#include <filesystem>
#include <mutex>

namespace hanse {
struct node_core;
}

namespace hanse::app {

/// A file changes first, and then its copy. After a crash between the two, `start` makes them equal. Thread-safe.
class engine_file_copies {
public:
  explicit engine_file_copies(std::filesystem::path directory) : directory_(std::move(directory)) {}

  /// Does nothing unless the node has a mirror. Errors: `io_error`, and those of the store.
  expected<unit> start(const node_core& core);

  /// Commits the present content or the absence of these files. Files outside of the folder are left out.
  expected<unit> update(std::initializer_list<std::filesystem::path> files);

private:
  using contents = std::map<std::string, std::string>;

  std::string key_of(const std::filesystem::path& file) const;
  expected<unit> read(const std::filesystem::path& file, contents& to) const;

  const std::filesystem::path directory_;
  std::mutex mutex_;
  const node_core* core_ = nullptr;
  std::optional<table_copy> copy_;
};

} // namespace hanse::app
