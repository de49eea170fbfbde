// Learns of the events and the failures of engines from what simulated nodes log.
#pragma once

#include "hanse/actors/node.hpp"
#include "hanse/lab/files/scenario_file.hpp"
#include "hanse/lab/record/run_journal.hpp"
#include "hanse/lab/workload/internal/run_state.hpp"

namespace hanse::app {

class engine_reports {
public:
  /// The object must outlive the nodes, and `plan` the object.
  explicit engine_reports(const scenario_file& plan) : plan_(plan) {}

  sim::run_state* run = nullptr; ///< set it before a node starts
  run_journal* journal = nullptr;
  bool is_closing = false;                             ///< engines may fail from now on
  std::function<void(const reported_event&)> on_event; ///< gets each before the journal does
  std::optional<check_verdict> verdict; ///< the first failure of an engine, a program, a turn or a control
  sim::counts undone_turns;             ///< by reason

  void follow_log(const std::string& node, std::uint32_t index, node_options& options);
  void add_event(const std::string& node, const std::string& engine, const std::string& name,
                 std::span<const log_fields::value_type> fields);

  /// Fails the run, unless an engine has done so before. The lines after the first explain the problem.
  void fail(const check_verdict& why, sim::blame blamed = {});

private:
  void note_undone_turn(const std::string& node, const std::string& engine, const std::string& reason);
  void note_failed_engine(const std::string& node, const std::string& engine, const std::string& reason);

  const scenario_file& plan_;
};

} // namespace hanse::app
