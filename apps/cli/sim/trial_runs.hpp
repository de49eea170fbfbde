// Runs variants of one scenario for a search, side by side, and tells how each has ended.
#pragma once

#include "hanse/cli/cluster_command.hpp"
#include "hanse/cli/sim/forked_runs.hpp"
#include "hanse/lab/search/explorer.hpp"

namespace hanse::app {

/// How one run has ended.
struct trial {
  verdict_kind kind = verdict_kind::passed;
  std::string place;      ///< see check_verdict
  std::string problem;    ///< in words
  bool is_broken = false; ///< it could not begin, and has printed why
  bool has_died = false;  ///< its process has crashed or was killed, so nothing else is known
  bool has_hung = false;  ///< an engine has not returned
  sim::counts faults, checked, events, handlers, round_fields, undone_turns;
  std::set<std::string> message_names;                    ///< the handlers and the protocols of its messages
  std::set<std::string> idle_attacks, hit_aims, unjudged; ///< see run_report and run_history
  std::set<std::string> early_checks;                     ///< see run_report
  std::vector<std::string> notes, actions;                ///< only after a failure; see actions_in_words
  std::vector<std::string> causes;                        ///< only of a run that is drawn; see run_picture::story
  std::vector<std::string> usual_handlers;                ///< see sim::search_setup
  bool has_engine_messages = false;
  std::size_t failed_steps = 0;          ///< all but the last are checks without evidence
  time_ms work_ms = 0;                   ///< from the first load to the end
  std::vector<sim::action> event_faults; ///< what the rules that follow events have done
  std::vector<sim::coverage_point> coverage;
  std::vector<sim::action> adversary_deeds, restated; ///< only after a failure; see sim::run_result
  std::vector<std::string> story;                     ///< all that has happened, if `trial_runs::stories` asks for it

  bool has_failed() const { return kind == verdict_kind::failed; }
  bool fails_like(const trial& other) const { return has_failed() && other.has_failed() && place == other.place; }
};

nlohmann::json trial_as_json(const trial& t);

/// Throws a json::exception unless `trial_as_json` has returned the value.
trial trial_from_json(const nlohmann::json& stored);

/// Returns the verdict on a run whose process has ended without a result. `why` is an error of forked_runs.
verdict_kind verdict_of_death(const error& why);

class trial_runs {
public:
  /// `jobs`, `abort` and `idle` are those of forked_runs.
  trial_runs(command_context& c, cluster_arguments a, std::size_t jobs, const stop_event& abort,
             std::function<void()> idle);

  std::size_t jobs() const noexcept { return runs_.jobs(); }
  forked_runs& processes() noexcept { return runs_; }

  /// Says which runs tell their story. That takes time.
  enum class story_choice : std::uint8_t { none, failing, all };
  story_choice stories = story_choice::none;

  /// Without a trace, runs are much quicker. Their trials then lack the coverage points, the story, and the names of
  /// handlers and messages. A run that draws a picture is always traced.
  bool is_traced = true;

  /// Says how soon a run counts as a hang. Only `confirming` and `generous` are long enough for a verdict.
  enum class hang_timeout : std::uint8_t { shrinking, searching, confirming, generous };

  /// Derives the time limits of later runs from the last run, which took `seconds` of real time. Before this call, a
  /// run may compute for as long as its virtual time goes on.
  void expect_time(double seconds);

  void set_hang_timeout(hang_timeout level);

  /// Fits the time limits to this scenario. Call it before `set_hang_timeout`.
  void expect_scenario(const scenario_file& plan);

  expected<scenario_file> parse(const nlohmann::json& document) const;

  /// Runs the documents that `next` returns. Passes their results to `take` in the same order, until that returns
  /// false, or until nothing runs and `next` returns nothing.
  void run(const std::function<std::optional<nlohmann::json>()>& next, const std::function<bool(trial)>& take);

  /// With `picture`, the run writes that file. Returns nothing if it could not start, or after Ctrl-C.
  std::optional<trial> run_one(const nlohmann::json& document, std::string picture = {});

  /// Does a simulation of the caller as it does a trial: in a new process, and with the same limits. Returns nothing if
  /// it could not start, or after Ctrl-C.
  std::optional<forked_runs::result> run_work(const forked_runs::work& simulation);

  /// Does the same for each simulation that `next` returns, side by side. `take` is that of forked_runs::run_all.
  void run_works(const std::function<forked_runs::work()>& next, const std::function<bool(forked_runs::result)>& take);

private:
  void limit_steps() const;
  trial simulate(const nlohmann::json& document);

  command_context& c_;
  cluster_arguments a_;
  forked_runs runs_;
  std::string picture_;
  std::optional<std::chrono::milliseconds> usual_processor_time_;
  std::chrono::milliseconds usual_real_time_{0};
  std::chrono::seconds checking_max_{0}; ///< how long a check may compute while virtual time stands still
  bool waits_for_python_ = false;        ///< then a run that is blocked may only be slow
  std::uint32_t step_seconds_ = 0;       ///< how long a program may compute at a time; 0: its own limit
};

} // namespace hanse::app
