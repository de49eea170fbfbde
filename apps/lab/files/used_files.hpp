// Finds the files that the nodes of a scenario use: hosts need copies of them, and results depend on them.
#pragma once

#include "hanse/lab/files/scenario_file.hpp"

namespace hanse::app {

/// All paths are absolute.
struct used_files {
  std::set<std::filesystem::path> all;     ///< regular files
  std::set<std::filesystem::path> named;   ///< the files and folders that the scenario or the user names
  std::set<std::filesystem::path> plugins; ///< they may need libraries
  std::set<std::filesystem::path> folders; ///< the named ones and all within them, also empty ones
  std::string python;                      ///< the interpreter of the programs in Python, if there are any

  void merge(used_files other);
};

/// Returns the plug-ins, the judges, the files that the commands of engines name, and the files and folders in `more`.
/// A Python program brings the modules and packages beside it, and those on `PYTHONPATH` within the current folder.
/// Shards, failures and the logs of Slurm are left out of folders. A file outside of the current folder counts as
/// installed if a command has its absolute path, unless it is a script. Errors, only for `more`: `not_found`,
/// `io_error`.
expected<used_files> find_used_files(const scenario_file& plan, const std::vector<std::string>& more);

/// Returns the existing files whose paths are values in the `parameters` of engines.
std::set<std::filesystem::path> files_in_parameters(const scenario_file& plan);

/// Returns the entries of `PYTHONPATH`, as absolute paths.
std::vector<std::filesystem::path> python_path();

/// Returns the modules and archives on `PYTHONPATH`.
std::set<std::filesystem::path> files_on_python_path();

} // namespace hanse::app
