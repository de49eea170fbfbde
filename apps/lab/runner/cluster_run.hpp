// Runs a scenario from start to end: starts the nodes, performs the steps, and stops the nodes.
#pragma once

#include "hanse/lab/runner/timeline.hpp"

#include <list>

namespace hanse::app {

class local_processes;

/// The last lines of a node's log, which are shown after a failure.
struct log_excerpt {
  std::string node;
  std::filesystem::path file;
  std::string text;
};

/// The result of a run.
struct run_report {
  std::string scenario;
  bool ok = false;
  bool interrupted = false;
  bool is_plain = false, has_bare_nodes = false; ///< as in scenario_file
  bool kept = false;                             ///< the nodes keep running
  std::string problem;                           ///< a problem that no step caused
  verdict_kind problem_kind = verdict_kind::failed;
  std::uint64_t elapsed_us = 0;
  std::filesystem::path directory;
  network_summary network;
  std::vector<std::string> left_out;  ///< the parts of the scenario that the platform cannot apply
  bool has_lost_host = false;         ///< so the run says nothing about the scenario
  sim::counts faults, checked;        ///< faults that happened, and operations whose results were checked
  std::vector<std::string> notes;     ///< what the scenario says without effect
  std::set<std::string> idle_attacks; ///< the actions of `schedule` that name messages and have hit none, in words
  std::set<std::string> hit_aims;     ///< see sim::aim_name
  std::set<std::string> early_checks; ///< the names of the steps that have passed, but would fail at the end
  run_history history;
  std::optional<std::int64_t> steps_ended_us; ///< only if a measured run has waited for faults after the file's steps
  std::vector<step_record> steps;
  std::vector<node_summary> nodes;
  std::vector<log_excerpt> logs; ///< of the nodes that the failed step used
  std::uint64_t seed = 1;
  std::uint32_t node_count = 0;
  std::optional<sim::run_result> simulated; ///< empty with processes
  double seconds = 0;                       ///< of real time
};

/// Returns the gravest verdict of a run and its steps, and the last of equal ones. Its `detail` is the whole text.
check_verdict verdict_of(const run_report& report);

/// Returns a note for a verdict. Precondition: a turn was undone.
std::string undone_turns_in_words(const sim::counts& by_reason);

/// Returns the note for one of `run_report::early_checks`.
std::string early_check_in_words(const std::string& step);

/// Returns the document for `--report` and `--json`, which docs/guide/cluster.md describes.
nlohmann::json to_json(const run_report& report);

/// Prints the result after the lines of the steps: logs after a failure, and how to reach nodes that keep running.
void print_summary(std::ostream& out, const run_report& report);

/// Returns JUnit XML for test servers. The scenario is a suite, each step a case. `now_ms` is the end of the run. A
/// failed step is a `failure` with the end of its nodes' logs. A step that was not reached and a part that was left out
/// are `skipped`. Any other verdict, and a problem that no step caused, is an `error`.
std::string to_junit(const run_report& report, std::uint64_t now_ms);

/// One run. `abort` ends it early, after Ctrl-C or a failure.
class cluster_run {
public:
  cluster_run(const scenario_file& plan, const cluster_options& options, timeline& shown, stop_event& abort);
  ~cluster_run();

  /// Blocks until the run and all its processes have ended, unless the nodes are kept.
  run_report run();

private:
  struct background;

  expected<unit> bring_up();
  expected<unit> run_steps();
  expected<unit> run_step(const scenario_step& step, step_record& record);
  void start_background(const scenario_step& step, step_record& record);
  step_result work(background& b);
  step_result join(const std::vector<std::string>& names, step_scope& scope);
  judged<unit> join_one(background& b, step_scope& scope);
  expected<unit> check_backgrounds();
  void note_end_of_steps();
  void finish(step_record& record, const step_result& outcome, const step_scope& scope);
  std::uint64_t since_start() const;
  void conclude(run_report& report);

  const scenario_file& plan_;
  const bool keep_;
  const milliseconds measure_every_;
  timeline& shown_;
  stop_event& abort_;
  const std::unique_ptr<local_processes> processes_; ///< null in a simulation, as is `process_work_`
  cluster cluster_;
  const std::unique_ptr<scenario_work> process_work_;
  steady_time deadline_;
  std::set<std::string> early_checks_;
  std::atomic<std::int64_t> steps_ended_us_ = -1; ///< see run_report; negative before that
  std::vector<step_record> records_;  ///< one for starting the nodes, one for each step; not resized during the run
  std::list<background> backgrounds_; ///< used only by the thread in run(), except for what their members say
};

} // namespace hanse::app
