// What `hanse cluster run` shares with `hanse sim run` and `hanse sim compare`.
#pragma once

#include "hanse/cli/command.hpp"
#include "hanse/lab/runner/cluster_run.hpp"

namespace hanse::app {

/// The command line of a run.
struct cluster_arguments {
  std::string scenario, report, junit, logs, file, hosts, trace, record, fidelity;
  std::vector<std::string> set;
  std::optional<std::uint64_t> seed;
  std::uint32_t nodes = 0;         ///< replaces the number of nodes, unless it is 0
  bool keeps_log = false;          ///< for a trace as text or for Perfetto
  std::vector<std::string> copies; ///< for the hosts
  std::uint32_t host_timeout_s = 10;
  bool allows_incomplete = false;
  bool keep = false;
  bool quiet = false; ///< prints no line for each step
};

/// Gives the command the exit code of a verdict, unless it has failed already.
void exit_by(command_context& c, verdict_kind kind);

/// Returns whether a long command says how far it is. It does so on standard error, if that is a terminal.
bool shows_progress();

/// Adds the options that go with the command's own option `--hosts`.
void add_host_options(CLI::App& command, cluster_arguments& a);

/// Adds the options that all runs of processes have, beside the command's own option `--hosts`.
void add_process_options(CLI::App& command, cluster_arguments& a);

/// Adds the option `--fidelity`.
void add_fidelity_option(CLI::App& command, cluster_arguments& a);

/// Returns the variables of `--set` and `--file`. Error: `bad_value`.
expected<scenario_variables> variables_of(const cluster_arguments& a);

/// Returns the scenario with the variables and the fidelity of the command line. Precondition: it has been read once.
expected<nlohmann::json> document_with_variables(const cluster_arguments& a);

/// Reads the scenario that the arguments name. Returns nothing after it has reported an error.
std::optional<scenario_file> read_scenario(command_context& c, const cluster_arguments& a, scenario_runner runner);

/// Makes a private directory among the temporary files. One that `is_short_lived` is in memory if there is space and
/// TMPDIR is not set, because a simulated run would otherwise spend most of its time in fsync.
expected<std::filesystem::path> make_run_directory(bool is_short_lived = true);

/// Runs the steps of a scenario. Returns nothing after it has reported an error that kept the run from beginning.
std::optional<run_report> run_nodes(command_context& c, const cluster_arguments& a, const scenario_file& plan,
                                    scenario_runner runner, stop_event& abort, milliseconds measure_every = {});

/// Writes the page that shows a traced run. If that fails, it reports the error and returns false.
bool write_picture(command_context& c, const std::string& file, const scenario_file& plan, const run_report& report);

/// Writes the files of `--report` and `--junit`. If it cannot, the command fails, because other programs rely on them.
void write_reports(command_context& c, const cluster_arguments& a, const run_report& report);

/// Runs the steps of a scenario, prints the result, and writes the reports.
std::optional<run_report> run_cluster(command_context& c, const cluster_arguments& a, const scenario_file& plan,
                                      scenario_runner runner);

} // namespace hanse::app
