// Keeps the results of an experiment that has not ended, so that it can go on after an interruption.
#pragma once

#include "hanse/common/base/unique_fd.hpp"
#include "hanse/lab/figures/comparison.hpp"

#include <filesystem>

namespace hanse::app {

/// A file with a line of JSON for each run. A run is known by its seed and its `setup`, a text that changes with
/// everything else on which the result depends.
class finished_runs {
public:
  /// Opens or creates the file. Skips damaged lines, so that their runs are repeated. Errors: those of `open_file`.
  static expected<finished_runs> open(const std::filesystem::path& file);

  /// Returns a run that the file had when it was opened.
  std::optional<measured_run> find(const std::string& setup, std::uint64_t seed) const;

  /// Appends a run. `variant` is its name for people. Error: `io_error`.
  expected<unit> add(const std::string& setup, const std::string& variant, const measured_run& run);

  /// Removes the file, so that the next experiment measures anew. Error: `io_error`.
  expected<unit> remove() const;

private:
  finished_runs(std::filesystem::path path, unique_fd file) : path_(std::move(path)), file_(std::move(file)) {}

  std::filesystem::path path_;
  unique_fd file_;
  std::map<std::pair<std::string, std::uint64_t>, measured_run> earlier_;
};

} // namespace hanse::app
