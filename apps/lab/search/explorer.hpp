// Chooses the next run of a search from what the runs so far have reached. For each feature it keeps a run that gets
// there with few faults. It returns to rare features, and varies the run from there (Ecoffet and others, "First return,
// then explore", Nature 2021). The other runs begin anew: with an adversary, a storm, or random faults.
#pragma once

#include "hanse/lab/search/random_faults.hpp"
#include "hanse/lab/search/variation.hpp"

#include <deque>
#include <memory>

namespace hanse::sim {

/// All that decides a run of a scenario.
struct attempt {
  std::uint64_t seed = 1;
  fault_plan faults = {};
};

/// What a run has reached.
struct attempt_result {
  std::uint64_t seed = 1;
  std::vector<action> schedule = {}; ///< with the faults that events have set off
  std::vector<coverage_point> coverage = {};
};

/// What a search knows before its first attempt.
struct search_setup {
  counts events = {};                           ///< of a run without faults
  std::vector<coverage_point> coverage = {};    ///< the same
  std::vector<std::string> usual_handlers = {}; ///< of the messages between engines in the later half of that run
  bool has_engine_messages = false;             ///< between its nodes
  bool judges_progress = false;                 ///< a step does
  std::vector<action> script = {};              ///< the attacks of the scenario's file, with which each run begins
  bool has_programs = false;                    ///< engines in Python
};

/// The same scenario and first seed give the same attempts, however many of them run at once.
class explorer {
public:
  explorer(scenario s, std::uint64_t first_seed, search_setup known);
  explorer(const explorer&) = delete;
  explorer& operator=(const explorer&) = delete;

  /// Returns nothing if the next attempt depends on a result that is still missing.
  std::optional<attempt> next();

  /// Returns the faults of a run that begins anew. The first seed has only those of the scenario.
  fault_plan fresh_faults(std::uint64_t seed);

  /// Varies one of all the runs so far, for a caller that makes one run at a time, and begins new ones itself.
  std::optional<attempt> next_variation();

  /// Takes the results in the order of their attempts.
  void learn(attempt_result result) { results_.push_back(std::move(result)); }

  /// Returns how many features it knows. While this number grows, the search still reaches new states.
  std::size_t features() const noexcept { return places_.size(); }

private:
  struct place {
    coverage_point where;
    std::shared_ptr<const attempt> run;
    std::size_t faults = 0;   ///< of that run, until it gets there
    std::uint64_t visits = 0; ///< runs that have reached it
  };

  bool chance(std::uint64_t percent) { return random_.below(100) < percent; }
  fault_plan chosen_faults(std::uint64_t seed);
  std::uint64_t adversary_percent() const;
  action adversary_from(time_ms at);
  std::vector<action> vary(const place& from);
  attempt vary_rare_run();
  void keep(attempt_result result);
  const place& rare_place();

  const scenario scenario_;
  const std::uint64_t first_seed_;
  const search_setup known_;
  seeded_random random_;
  storms storms_{scenario_, random_};
  variation variation_{scenario_, storms_, random_};
  std::uint64_t attempts_ = 0, results_kept_ = 0;
  std::deque<attempt_result> results_;                       ///< those that are too recent to be used
  std::map<std::uint64_t, place> places_;                    ///< by feature
  std::map<std::uint64_t, std::vector<const place*>> steps_; ///< the same, by step
};

} // namespace hanse::sim
