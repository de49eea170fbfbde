// Runs variants of one scenario for a search, side by side, and tells how each has ended.
#pragma once

#include "hanse/lab/search/explorer.hpp"
#include "hanse/program/commands/cluster_command.hpp"
#include "hanse/program/commands/sim/forked_runs.hpp"

namespace hanse::app {

/// How one run has ended.
struct trial {
  std::string kind;             ///< of the failure, without what differs between runs; empty if there is none
  std::string problem;          ///< in words
  bool is_inconclusive = false; ///< the faults have left nothing to check
  bool is_broken = false;       ///< it could not begin, and has printed why
  sim::counts faults, checked, events, handlers, round_fields;
  time_ms work_ms = 0;                   ///< from the first load to the end
  std::vector<sim::action> event_faults; ///< what the rules that follow events have done
  std::vector<sim::landmark> landmarks;
};

class trial_runs {
public:
  /// `jobs`, `abort` and `idle` are those of forked_runs.
  trial_runs(command_context& c, cluster_arguments a, std::size_t jobs, const stop_event& abort,
             std::function<void()> idle);

  std::size_t jobs() const noexcept { return runs_.jobs(); }
  void set_patience(std::chrono::seconds real_time) { runs_.patience = real_time; }

  expected<scenario_file> parse(const nlohmann::json& document) const;

  /// Runs the documents that `next` returns. Passes their results to `take` in the same order, until that returns
  /// false, or until nothing runs and `next` returns nothing.
  void run(const std::function<std::optional<nlohmann::json>()>& next, const std::function<bool(trial)>& take);

  /// With `picture`, the run writes that file. Returns nothing if it could not start, or after Ctrl-C.
  std::optional<trial> run_one(const nlohmann::json& document, std::string picture = {});

private:
  trial simulate(const nlohmann::json& document);

  command_context& c_;
  cluster_arguments a_;
  forked_runs runs_;
  std::string picture_;
};

} // namespace hanse::app
