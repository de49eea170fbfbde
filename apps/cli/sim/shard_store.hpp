// Keeps the runs of a search or an experiment on disk as they finish, and the result of a shard when it has ended.
#pragma once

#include "hanse/cli/cluster_command.hpp"
#include "hanse/lab/files/used_files.hpp"
#include "hanse/text/json/json_document.hpp"
#include "hanse/text/unique_fd.hpp"

#include <nlohmann/json.hpp>

namespace hanse::app {

/// The command line of a search or an experiment.
struct shard_arguments : cluster_arguments {
  std::uint32_t shards = 0;           ///< 0: the work is not divided
  std::optional<std::uint32_t> shard; ///< from 0; none: all of them, on the hosts
  bool is_relayed = false;            ///< a runner has started this shard on a host, and keeps its results
  std::string out = ".";
};

/// What all shards of one search or experiment have in common.
struct shared_work {
  std::string command;                  ///< "search" or "compare"
  nlohmann::json settings;              ///< the scenario, and the options that change results
  used_files used = {};                 ///< results depend on their content
  std::vector<std::string> inputs = {}; ///< the files from which the scenario is read
};

/// Begins each line that a relayed shard writes to its runner: {"run": …} or {"result": …}.
inline constexpr std::string_view relayed_shard_prefix = "hanse-shard ";
inline constexpr std::size_t shard_result_size_max = 1 << 30;
inline constexpr std::size_t shard_depth_max = 2 * json_depth_max; ///< a result contains scenarios
inline constexpr std::uint32_t shards_max = 10'000;

/// What a result is a result of.
struct work_hashes {
  nlohmann::json
      work; ///< the hash of the settings in "settings", and those of the used files in "files", on any machine
  nlohmann::json sources; ///< the hashes of these files and of the inputs, by their paths from the results' folder
};

/// Leaves out the results in the folder `out`. Errors: those of `hash_file`.
expected<work_hashes> hash_work(const shared_work& work, const std::filesystem::path& out);

/// Owns shard-I-of-N.jsonl, which has a line for each run, and shard-I-of-N.json, which replaces it at the end. Work
/// that is not divided has COMMAND-progress.jsonl. Ignores what another work or another build of the program has left.
/// Runs and results list the further files that were read in "reads", and are dropped when one of these has changed.
class shard_store {
public:
  /// Creates the directory `a.out`. Errors: those of `open_file`.
  static expected<shard_store> open(const shard_arguments& a, const std::string& command, const work_hashes& hashes);

  /// Returns what `end` was given, with the keys "command", "work", "sources", "shard" and "shards". Null before the
  /// end.
  const nlohmann::json& result() const noexcept { return result_; }

  const std::filesystem::path& runs_file() const noexcept { return runs_file_; }

  /// Passes the stored runs to `take`, oldest first. Skips damaged lines, and those for which `take` throws a
  /// json::exception, so that their runs are repeated.
  void read_runs(const std::function<void(const nlohmann::json&)>& take) const;

  /// Lets the Python interpreters that start from now on report the files that they read. Error: `io_error`.
  expected<unit> watch_reads();

  /// Names files that the next run may read.
  void expect_reads(std::set<std::filesystem::path> files) { expected_reads_.merge(files); }

  /// Appends a run, which is a JSON object. Error: `io_error`.
  expected<unit> add(nlohmann::json run);

  /// Stores the result, which has a "verdict", and removes the runs unless one could not run. Error: `io_error`.
  expected<unit> end(nlohmann::json result);

private:
  shard_store() = default;
  expected<unit> relay(const nlohmann::json& line) const;
  nlohmann::json hash_new_reads();

  nlohmann::json heading_, result_;
  std::string setup_; ///< stands for the work and the program
  std::filesystem::path runs_file_, result_file_;
  unique_fd runs_, runner_;
  nlohmann::json reads_ = nlohmann::json::object(); ///< hashes, by paths from the current folder if they lie within it
  std::set<std::filesystem::path> expected_reads_;
  unique_fd read_list_; ///< absolute paths, each with a zero byte at its end
  timespec opened_{};   ///< a file that changes later is a product of the runs
};

/// Returns whether a file has the name of a shard's result.
bool is_shard_result(const std::filesystem::path& file);

/// Marks the result of a shard in `out`, or of all shards, as stale until that shard has ended again.
void suspend_results(const std::filesystem::path& out, const std::optional<std::string>& shard);

/// Checks that the shard has not begun again since it wrote `result` to `file`, and that its sources are unchanged.
/// Sources that are not there do not count, so results can be merged on another machine. Error: `bad_value`.
expected<unit> check_fresh(const std::filesystem::path& file, const nlohmann::json& result);

/// Errors: those of `read_rest`; `bad_value` if the file is damaged.
expected<nlohmann::json> read_shard_result(const std::filesystem::path& file);

} // namespace hanse::app
