#include "hanse/lab/search/explorer.hpp"

#include <algorithm>

namespace hanse::sim {
namespace {

constexpr std::size_t features_max = 100'000; // bounds the memory if a protocol's messages have random words

/// Returns how many results an attempt depends on. The gap lets attempts run side by side, and grows with the search
/// so that a long one keeps any number of processors busy.
std::uint64_t results_before(std::uint64_t attempt) {
  return attempt - std::min(attempt, 7 + attempt / 16);
}

} // namespace

explorer::explorer(scenario s, std::uint64_t first_seed, counts events, const std::vector<landmark>& landmarks)
    : scenario_(std::move(s)), first_seed_(first_seed), events_(std::move(events)), random_(first_seed) {
  storms_.learn(landmarks);
}

std::optional<attempt> explorer::next() {
  for (; results_kept_ < results_before(attempts_); ++results_kept_) {
    if (results_.empty()) return std::nullopt;
    keep(std::move(results_.front()));
    results_.pop_front();
  }
  const auto seed = first_seed_ + attempts_;
  // No feature shows whether a lie was believed, so faulty replicas gain less from varied runs.
  const auto is_faulty = [](const fault_rule& f) { return f.what == fault_kind::faulty && f.count > 0; };
  const auto varied_every = std::ranges::any_of(scenario_.faults, is_faulty) ? 4U : 2U;
  if (++attempts_ % varied_every != 0 || places_.empty()) return attempt{seed, fresh_faults(seed)};
  const auto& from = rare_place();
  return attempt{from.run->seed, {variation_.vary(from.run->faults.schedule, from.where), {}}};
}

fault_plan explorer::fresh_faults(std::uint64_t seed) {
  auto listed = plan_faults(scenario_, seed);
  // Runs without further faults get far, and bring other orders of the work.
  if (seed == first_seed_ || random_.below(scenario_.faults.empty() ? 32 : 5) == 0) return listed;
  if (random_.below(5) == 0) return plan_random_faults(scenario_, seed, events_);
  const auto begin =
      !scenario_.faults.empty() || random_.below(2) == 0 ? 0 : random_.below(scenario_.duration_ms / 4 + 1);
  storms_.add(listed.schedule, begin, calm_from(scenario_));
  return listed;
}

void explorer::keep(attempt_result result) {
  std::ranges::stable_sort(result.schedule, {}, &action::at);
  std::vector<time_ms> begins;
  for (const auto& fault : whole_faults(result.schedule))
    if (is_disturbance(fault.front())) begins.push_back(fault.front().at);
  begins.erase(std::unique(begins.begin(), begins.end()), begins.end());
  const auto run = std::make_shared<const attempt>(attempt{result.seed, {std::move(result.schedule), {}}});
  storms_.learn(result.landmarks);
  for (auto& where : result.landmarks) {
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
