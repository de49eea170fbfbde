#include "hanse/lab/search/explorer.hpp"

#include "hanse/lab/faults/asynchrony_faults.hpp"
#include "hanse/lab/faults/misdeeds.hpp"

#include <algorithm>

namespace hanse::sim {
namespace {

constexpr std::size_t features_max = 100'000;    // bounds the memory if a protocol's messages have random words
constexpr std::uint64_t adversary_faults = 16;   // it counts as so many faults if it acts for a whole run
constexpr std::uint64_t shallow_attempts = 1000; // fewer: simple bugs are found later; more: deep ones are

/// Returns how many results an attempt depends on. The gap lets attempts run side by side, and grows with the search
/// so that a long one keeps any number of processors busy.
std::uint64_t results_before(std::uint64_t attempt) {
  return attempt - std::min(attempt, 7 + attempt / 16);
}

bool is_adversary(const action& a) {
  return a.is<adversary_fault>();
}

bool has_liars(const scenario& s) {
  return std::ranges::any_of(s.faults, [](const fault_rule& f) { return f.what == fault_kind::faulty && f.count > 0; });
}

} // namespace

explorer::explorer(scenario s, std::uint64_t first_seed, search_setup known)
    : scenario_(std::move(s)), first_seed_(first_seed), known_(std::move(known)), random_(first_seed) {
  storms_.learn(known_.coverage);
}

std::optional<attempt> explorer::next() {
  for (; results_kept_ < results_before(attempts_); ++results_kept_) {
    if (results_.empty()) return std::nullopt;
    keep(std::move(results_.front()));
    results_.pop_front();
  }
  const auto seed = first_seed_ + attempts_;
  // No feature shows whether a lie was believed, so faulty replicas gain less from varied runs.
  const auto varied_every = has_liars(scenario_) ? 4U : 3U;
  auto next = ++attempts_ % varied_every != 0 || places_.empty() ? attempt{seed, fresh_faults(seed)} : vary_rare_run();
  if (scenario_.fidelity == fidelity_level::engines)
    std::erase_if(next.faults.schedule, [](const action& a) { return a.needs().whole_nodes; });
  return next;
}

std::optional<attempt> explorer::next_variation() {
  for (auto& result : std::exchange(results_, {})) keep(std::move(result));
  return places_.empty() ? std::nullopt : std::optional{vary_rare_run()};
}

attempt explorer::vary_rare_run() {
  const auto& from = rare_place();
  return {from.run->seed, {vary(from), {}}};
}

fault_plan explorer::fresh_faults(std::uint64_t seed) {
  auto plan = chosen_faults(seed);
  auto& schedule = plan.schedule;
  const bool has_adversary = std::ranges::any_of(schedule, is_adversary);
  if (seed != first_seed_ && chance(has_adversary ? 20 : 60))
    storms_.add_rare_faults(schedule, calm_from(scenario_), known_.has_programs);
  schedule.insert(schedule.begin(), known_.script.begin(), known_.script.end());
  limit_faulty_nodes(scenario_, schedule);
  // A replica that falls silent for good is the least that a protocol with faulty replicas has to survive.
  if (const auto end = calm_from(scenario_); known_.judges_progress && seed != first_seed_ && chance(30))
    std::ranges::move(lasting_silence(scenario_, schedule, random_.below(end), end), std::back_inserter(schedule));
  std::ranges::stable_sort(schedule, {}, &action::at);
  return plan;
}

fault_plan explorer::chosen_faults(std::uint64_t seed) {
  auto listed = plan_faults(scenario_, seed);
  if (seed == first_seed_) return listed;
  if (known_.has_engine_messages && chance(adversary_percent())) {
    if (const auto lies = random_.below(20); lies < 9)
      std::erase_if(listed.schedule, as_misdeed);
    else if (lies < 18)
      storms_.add_lies(listed.schedule, calm_from(scenario_));
    std::erase_if(listed.schedule, is_adversary);
    listed.schedule.push_back(adversary_from(0));
    return listed;
  }
  // Runs with few faults get far, and bring other orders of the work.
  if (random_.below(scenario_.faults.empty() ? 8 : 5) == 0) return listed;
  if (chance(20) && !synchronous_from(scenario_)) return plan_random_faults(scenario_, seed, known_.events);
  const auto begin =
      !scenario_.faults.empty() || random_.below(2) == 0 ? 0 : random_.below(scenario_.duration_ms / 4 + 1);
  storms_.add(listed.schedule, begin, calm_from(scenario_));
  return listed;
}

/// Storms find what needs one or two faults or a lie sooner, so their share falls only slowly.
std::uint64_t explorer::adversary_percent() const {
  const std::uint64_t least = has_liars(scenario_) ? 20 : 45, most = has_liars(scenario_) ? 70 : 90;
  return least + (most - least) * std::min(attempts_, shallow_attempts) / shallow_attempts;
}

action explorer::adversary_from(time_ms at) {
  return {at, adversary_fault{
                  .until_ms = calm_from(scenario_), .pick = random_.below(UINT32_MAX), .usual = known_.usual_handlers}};
}

/// An adversary repeats its moves up to the coverage point, and makes other ones from there on.
std::vector<action> explorer::vary(const place& from) {
  auto schedule = from.run->faults.schedule;
  const auto at = from.where.at;
  if (!known_.has_engine_messages || !chance(std::ranges::any_of(schedule, is_adversary) ? 60 : 10))
    return variation_.vary(std::move(schedule), from.where);
  std::erase_if(schedule, [&](const action& a) {
    const auto* hit = a.as<interception>();
    return is_disturbance(a) && !as_misdeed(a) && a.at >= at && !(hit && hit->stays);
  });
  for (auto& a : schedule)
    if (is_disturbance(a) && !as_misdeed(a) && !is_adversary(a) && a.at < at && a.end() > at)
      set_period(a, a.at, at + 1);
  schedule.push_back(adversary_from(at));
  std::ranges::stable_sort(schedule, {}, &action::at);
  return schedule;
}

void explorer::keep(attempt_result result) {
  std::ranges::stable_sort(result.schedule, {}, &action::at);
  std::vector<time_ms> begins;
  for (const auto& a : result.schedule)
    if (is_disturbance(a)) begins.push_back(a.at);
  if (const auto a = std::ranges::find_if(result.schedule, is_adversary); a != result.schedule.end())
    for (auto at = a->at; at < a->end(); at += 1 + scenario_.duration_ms / adversary_faults) begins.push_back(at);
  std::ranges::sort(begins);
  begins.erase(std::unique(begins.begin(), begins.end()), begins.end());
  const auto run = std::make_shared<const attempt>(attempt{result.seed, {std::move(result.schedule), {}}});
  storms_.learn(result.coverage);
  for (auto& where : result.coverage) {
    if (places_.size() == features_max && !places_.contains(where.feature)) continue;
    auto& known = places_[where.feature];
    if (known.visits++ == 0) steps_[where.step].push_back(&known);
    const auto faults = static_cast<std::size_t>(std::ranges::upper_bound(begins, where.at) - begins.begin());
    // A run with one fault more may have reached a state that no feature shows.
    const auto allowed = known.faults + (random_.below(8) == 0 ? 1 : 0);
    if (!known.run || faults <= allowed) known = {std::move(where), run, faults, known.visits};
  }
}

/// Chooses a step first, so that one with many features does not crowd out the others.
const explorer::place& explorer::rare_place() {
  const auto& places = std::next(steps_.begin(), static_cast<std::ptrdiff_t>(random_.below(steps_.size())))->second;
  const auto any = [&] { return places[random_.below(places.size())]; };
  return *std::min({any(), any(), any()}, [](const place* a, const place* b) { return a->visits < b->visits; });
}

} // namespace hanse::sim
