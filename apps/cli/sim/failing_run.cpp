#include "hanse/cli/sim/failing_run.hpp"

#include "hanse/crypto/hash.hpp"
#include "hanse/lab/faults/asynchrony_faults.hpp"
#include "hanse/lab/faults/misdeeds.hpp"
#include "hanse/lab/faults/path_faults.hpp"
#include "hanse/lab/search/shrink.hpp"
#include "hanse/lab/search/variation.hpp"

#include <algorithm>
#include <deque>
#include <ranges>
#include <span>

// A candidate replaces the failure if it fails in the same *place*. A place is an invariant, one limit or error of one
// step, or the lines of Python that have raised an exception.

namespace hanse::app {
namespace {

constexpr std::size_t schedule_runs_max = 300;                // for leaving out actions
constexpr std::size_t shortened_faults_max = 8;               // each takes up to three runs
constexpr time_ms shifts_max = 6;                             // of all actions to an earlier time
constexpr std::size_t timeless_attacks_max = 12;              // each takes a run to free it of its times
constexpr time_ms failure_delay_max_ms = 5000;                // with fewer actions, a failure may come so much later
constexpr auto hang_shrinking_max = std::chrono::seconds{20}; // each run that still hangs takes a second or more

class failure_shrinker {
public:
  failure_shrinker(failing_run& failure, const sim::scenario& s, trial_runs& runs)
      : best_(failure), scenario_(s), runs_(runs) {}

  std::size_t run() {
    replace_event_rules();
    replace_adversary();
    shorten_steps(); // first, because it makes all further runs quicker
    leave_out_actions(sim::shrink_passes::coarse);
    if (schedule().size() <= schedule_runs_max) {
      if (schedule().size() > shortened_faults_max) leave_out_actions(sim::shrink_passes::fine);
      begin_earlier();
      shorten_faults();
      shorten_steps();
      if (replace_adversary()) leave_out_actions(sim::shrink_passes::all); // it may have failed in the longer run
      name_positions();
      const auto first = first_action_time();
      leave_out_actions(sim::shrink_passes::fine);
      if (name_positions()) leave_out_actions(sim::shrink_passes::fine); // fewer actions may have hit fewer messages
      if (first_action_time() != first) begin_earlier();
      shorten_steps();
    }
    // With fewer nodes, faulty ones would be too many for any protocol. A single node would have another name.
    if (sim::faulty_nodes(schedule()).empty()) lower_each("nodes", "count", 2, effect::any);
    lower_each("steps", "per_second", 1, effect::any);
    end_with_the_schedule();
    leave_out_times();
    return outcomes_.size();
  }

private:
  using json = nlohmann::json;
  using actions = std::vector<sim::action>;

  /// What a lower number does to a run. If it only ends something earlier, a run that passes rules out lower numbers.
  enum class effect : std::uint8_t { ends_earlier, any };

  const actions& schedule() const { return best_.attempt.faults.schedule; }

  bool is_time_up() const { return best_.outcome.has_hung && steady_now() >= began_ + hang_shrinking_max; }

  failing_run with_schedule(actions changed) const {
    std::ranges::stable_sort(changed, {}, &sim::action::at);
    return {best_.document, {best_.attempt.seed, {std::move(changed), best_.attempt.faults.event_rules}}, {}};
  }

  static digest key_of(const json& document) { return blake2b_256(as_byte_view(to_line(document))); }

  /// Runs candidates side by side, unless they have run before. Returns the index of the first that fails in the same
  /// place, and fills in its outcome. Skips a candidate that has more inconclusive checks, because its file would not
  /// pass once the bug is mended.
  std::optional<std::size_t> first_failing(std::span<failing_run> candidates) {
    std::size_t seen = 0;
    std::deque<std::pair<std::size_t, digest>> under_way;
    std::optional<std::size_t> found;
    const auto accept = [&](std::size_t index, const trial& t) {
      if (!t.fails_like(best_.outcome) || t.failed_steps > best_.outcome.failed_steps) return false;
      found = index;
      candidates[index].outcome = t;
      return true;
    };
    const auto next = [&]() -> std::optional<json> {
      while (seen < candidates.size() && !found && !is_time_up()) {
        const auto index = seen++;
        auto document = with_attempt(candidates[index].document, scenario_, candidates[index].attempt);
        const auto key = key_of(document);
        if (const auto known = outcomes_.find(key); known != outcomes_.end()) {
          accept(index, known->second); // an earlier candidate that is under way may still replace it
          continue;
        }
        under_way.emplace_back(index, key);
        return std::make_optional(std::move(document));
      }
      return std::nullopt;
    };
    runs_.run(next, [&](trial t) {
      const auto [index, key] = under_way.front();
      under_way.pop_front();
      return !accept(index, outcomes_[key] = std::move(t));
    });
    return found;
  }

  std::optional<std::size_t> take_first_failing(std::vector<failing_run> candidates) {
    const auto found = first_failing(candidates);
    if (found) best_ = std::move(candidates[*found]);
    return found;
  }

  /// Returns the candidates after the last one that passes. Precondition: something lasts longer in each than in the
  /// one before it. Runs them from the end, because the longest is the likeliest to fail.
  std::vector<failing_run> long_enough(std::vector<failing_run> candidates) {
    auto first = candidates.end();
    while (first != candidates.begin() && first_failing({std::prev(first), first})) --first;
    candidates.erase(candidates.begin(), first);
    return candidates;
  }

  /// Returns whether the same failure happens if only the work of `run` is left.
  bool fails_without_faults(failing_run run) {
    auto& [work, rules] = run.attempt.faults;
    if (std::erase_if(work, sim::is_disturbance) == 0 && rules.empty()) return true;
    rules.clear();
    const auto document = with_attempt(run.document, scenario_, run.attempt);
    const auto key = key_of(document);
    if (!outcomes_.contains(key)) {
      auto t = runs_.run_one(document);
      if (!t) return false;
      outcomes_[key] = *std::move(t);
    }
    return outcomes_[key].fails_like(run.outcome);
  }

  /// Takes the first candidate that fails for the same reason. If the original failure needs faults, a candidate that
  /// fails without faults is skipped. It has a different cause, such as too little load for a step.
  bool take_smaller_scenario(std::vector<failing_run> candidates) {
    const auto larger = best_;
    while (const auto found = take_first_failing(candidates)) {
      if (!fails_without_faults(best_) || fails_without_faults(larger)) return true;
      best_ = larger;
      candidates.erase(candidates.begin(), candidates.begin() + static_cast<std::ptrdiff_t>(*found + 1));
    }
    return false;
  }

  /// Turns what these rules have done into actions, which can be left out one by one.
  void replace_event_rules() {
    if (best_.attempt.faults.event_rules.empty()) return;
    auto all = schedule();
    all.insert(all.end(), best_.outcome.event_faults.begin(), best_.outcome.event_faults.end());
    auto candidate = with_schedule(std::move(all));
    candidate.attempt.faults.event_rules.clear();
    take_first_failing({std::move(candidate)});
  }

  /// The same for an adversary. It stays if the process has died, because nobody knows what it has done then.
  bool replace_adversary() {
    auto all = schedule();
    if (std::erase_if(all, [](const sim::action& a) { return a.is<sim::adversary_fault>(); }) == 0) return false;
    all.insert(all.end(), best_.outcome.adversary_deeds.begin(), best_.outcome.adversary_deeds.end());
    // The faults heal and the checks begin when the last action ends, so one may have to end when the adversary did.
    auto as_long = all;
    const auto last = std::max<time_ms>(2, std::ranges::max(schedule() | std::views::transform(&sim::action::end))) - 1;
    as_long.emplace_back(last - 1,
                         sim::interception{.kind = sim::interception_kind::delay, .until_ms = last, .late_ms = 1});
    return take_first_failing({with_schedule(std::move(all)), with_schedule(std::move(as_long))}).has_value();
  }

  /// Lets each attack and Byzantine action name the handler, the position and the value of what it has hit.
  /// Returns whether that has changed the schedule.
  bool name_positions() {
    if (best_.outcome.restated.empty()) return false;
    auto all = schedule();
    std::erase_if(all, [](const sim::action& a) { return a.is<sim::interception>(); });
    all.insert(all.end(), best_.outcome.restated.begin(), best_.outcome.restated.end());
    auto candidate = with_schedule(std::move(all));
    return candidate.attempt.faults.schedule != schedule() &&
           runs_.parse(with_attempt(candidate.document, scenario_, candidate.attempt)) &&
           take_first_failing({std::move(candidate)});
  }

  /// Lets the attacks that name a position last for the whole run, if they need no times. They then survive changes of
  /// the scenario and of the engines.
  void leave_out_times() {
    const auto bare = runs_.parse(with_attempt(best_.document, scenario_, {}));
    const auto attacks = schedule();
    std::size_t tried = 0;
    for (const auto& a : attacks) {
      const auto* attack = is_attack(a) ? a.as<sim::interception>() : nullptr;
      if (!bare || !attack || attack->is_held || attack->aim.where.empty() || ++tried > timeless_attacks_max) continue;
      auto all = schedule();
      const auto same = std::ranges::find(all, a);
      if (same == all.end()) continue;
      set_period(*same, 0, std::max(a.end(), bare->scenario.duration_ms));
      take_first_failing({with_schedule(std::move(all))});
    }
  }

  /// Leaves out the actions after the failure, and the attacks that have hit nothing. In a scenario without steps, it
  /// also ends the faults soon after the failure. This keeps the candidates that pass short.
  void end_with_the_failure() {
    if (best_.outcome.has_died) return; // nobody knows when
    const auto failed_at = best_.outcome.work_ms;
    auto reached = schedule();
    const auto is_idle = [&](const sim::action& a) {
      return a.at > failed_at || (is_attack(a) && best_.outcome.idle_attacks.contains(describe(a, scenario_)));
    };
    if (std::erase_if(reached, is_idle) > 0) take_first_failing({with_schedule(std::move(reached))});
    const auto end = failed_at + failure_delay_max_ms;
    if (best_.document.contains("steps") || end >= duration_ms_) return;
    auto shorter = with_value(json::json_pointer{"/duration_ms"}, end);
    if (shorter && take_first_failing({*std::move(shorter)})) duration_ms_ = end;
  }

  void leave_out_actions(sim::shrink_passes passes) {
    end_with_the_failure();
    const auto take_fewer = [this](const std::vector<actions>& schedules) {
      std::vector<failing_run> candidates;
      for (const auto& fewer : schedules) candidates.push_back(with_schedule(fewer));
      return take_first_failing(std::move(candidates));
    };
    sim::minimize(schedule(), {take_fewer, schedule_runs_max, runs_.jobs()}, passes);
  }

  /// Returns when the first action happens that is not there from the start, or 0.
  time_ms first_action_time() const {
    const auto first = std::ranges::find_if(schedule(), [](const sim::action& a) { return a.at > 0; });
    return first == schedule().end() ? 0 : first->at;
  }

  /// Moves all actions by quarters of a second, after which loads and timers are often in the same phase again.
  void begin_earlier() {
    const auto quarters = first_action_time() / 250;
    std::vector<failing_run> candidates;
    for (time_ms kept = 0; kept < quarters; kept += 1 + quarters / shifts_max) {
      const auto by = 250 * (quarters - kept);
      auto moved = schedule();
      for (auto& a : moved)
        if (a.at > 0) set_period(a, a.at - by, a.end() - by);
      candidates.push_back(with_schedule(std::move(moved)));
    }
    take_first_failing(std::move(candidates));
  }

  void shorten_faults() {
    const auto count = schedule().size();
    for (std::size_t i = 0; i < count && count <= shortened_faults_max; ++i) {
      std::vector<failing_run> candidates;
      for (const time_ms eighths : {1U, 4U, 6U}) {
        auto shorter = schedule();
        if (i >= shorter.size() || shorter[i].length() < 8) break;
        set_period(shorter[i], shorter[i].at, shorter[i].at + shorter[i].length() * eighths / 8);
        candidates.push_back(with_schedule(std::move(shorter)));
      }
      take_first_failing(long_enough(std::move(candidates)));
    }
  }

  void shorten_steps() { lower_each("steps", "seconds", 1, effect::ends_earlier); }

  /// Returns the failure with another value in its document, and without the actions of nodes that are gone then.
  /// Returns nothing if that is no valid scenario.
  std::optional<failing_run> with_value(const json::json_pointer& place, std::uint64_t value) const {
    auto document = best_.document;
    document[place] = value;
    const auto bare = runs_.parse(with_attempt(document, scenario_, {}));
    if (!bare) return std::nullopt;
    const auto names = sim::node_names(bare->scenario);
    const auto is_gone = [&](std::uint32_t node) {
      return node != sim::any_node && std::ranges::count(names, sim::node_name(scenario_, node)) == 0;
    };
    auto left = schedule();
    for (auto& a : left)
      if (auto* partition = a.as<sim::partition_fault>())
        for (auto& group : partition->sides.groups) std::erase_if(group, is_gone);
    const auto names_gone_node = [&](const sim::action_key& key) {
      const auto* node = std::get_if<std::uint32_t*>(&key.value);
      return node && is_gone(**node);
    };
    std::erase_if(left, [&](const sim::action& a) {
      return !a.problem().empty() || std::ranges::any_of(a.keys(), names_gone_node);
    });
    auto candidate = with_schedule(std::move(left));
    candidate.document = std::move(document);
    if (!runs_.parse(with_attempt(candidate.document, scenario_, candidate.attempt))) return std::nullopt;
    return candidate;
  }

  /// Lowers a whole number of the document, which may be a variable.
  void lower(const json::json_pointer& place, std::uint64_t least, effect of_less) {
    if (!best_.document.contains(place)) return;
    auto value = best_.document[place];
    fill_variables(value, [this](const std::string& name, const std::string&) {
      const auto computed = computed_variable(name, best_.document["set"]);
      return std::make_optional(computed ? *computed : best_.document["set"].value(name, json{}));
    });
    for (auto most = whole_number_of(value).value_or(0); least < most;) {
      std::vector<failing_run> candidates;
      for (const auto lower : std::set{least, least + (most - least) / 4, (least + most) / 2, most - 1})
        if (auto candidate = with_value(place, lower)) candidates.push_back(*std::move(candidate));
      if (of_less == effect::ends_earlier) candidates = long_enough(std::move(candidates));
      if (!take_smaller_scenario(std::move(candidates))) return;
      const auto reached = best_.document[place].get<std::uint64_t>();
      if (reached + 1 == most) return; // further steps of one would take many runs
      most = reached;
    }
  }

  /// Applies `lower` to a key of each item in a list of the document.
  void lower_each(const std::string& list, const std::string& key, std::uint64_t least, effect of_less) {
    for (std::size_t i = 0; best_.document.contains(list) && i < best_.document[list].size(); ++i)
      lower(json::json_pointer{} / list / i / key, least, of_less);
  }

  void end_with_the_schedule() {
    time_ms end = 1;
    for (const auto& a : schedule()) end = std::max(end, a.end() + 1);
    if (end >= duration_ms_) return;
    const json::json_pointer duration{"/duration_ms"};
    // A fault may wait beyond its own end, as a disk error does for the next commit.
    if (auto candidate = with_value(duration, end); candidate && !take_smaller_scenario({*std::move(candidate)}))
      lower(duration, end + 1, effect::any);
  }

  failing_run& best_;
  const sim::scenario& scenario_;
  trial_runs& runs_;
  const steady_time began_ = steady_now();
  time_ms duration_ms_ = scenario_.duration_ms; ///< of `best_`
  std::map<digest, trial> outcomes_;            ///< of each document that has run
};

} // namespace

nlohmann::json with_attempt(nlohmann::json document, const sim::scenario& s, const sim::attempt& a) {
  scenario_file made{s, a.seed, a.faults.schedule};
  made.scenario.faults = a.faults.event_rules;
  const nlohmann::json keys = to_json(made);
  for (const auto* key : {"name", "seed", "faults", "schedule", "crash_within_ms"}) document[key] = keys[key];
  // The file has to pass once its bug is mended, although the engines may then send other messages.
  if (std::ranges::any_of(a.faults.schedule, sim::names_messages)) document["attacks_may_miss"] = true;
  return document;
}

std::size_t shrink(failing_run& failure, const sim::scenario& s, trial_runs& runs) {
  const bool was_traced = std::exchange(runs.is_traced, false);
  const auto taken = failure_shrinker{failure, s, runs}.run();
  runs.is_traced = was_traced;
  return taken;
}

} // namespace hanse::app
