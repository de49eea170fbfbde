#include "hanse/lab/search/random_faults.hpp"

#include "hanse/lab/faults/crash_faults.hpp"
#include "hanse/lab/plan/partitions.hpp"

#include <algorithm>

namespace hanse::sim {
namespace {

class fault_chooser {
public:
  fault_chooser(scenario& s, std::uint64_t seed)
      : scenario_(s), random_(seed ^ 0x5345415243480000), // "SEARCH" keeps this apart from the run's random streams
        scale_ms_(one_of<time_ms>({30, 150, 600, 600, 1000, 1500})),
        // A system needs calm times to get somewhere, and to show what it has lost.
        period_{random_.below(s.duration_ms / 4 + 1), s.duration_ms - s.duration_ms / 5} {}

  /// Adds a fault of the node that reports an event, at that moment or soon after it.
  void follow(const counts& events) {
    // Draw two events and take the rarer one, because a rare event often marks a change of state.
    const auto any = [&] {
      return *std::next(events.begin(), static_cast<std::ptrdiff_t>(random_.below(events.size())));
    };
    const auto [name, reports] =
        std::min({any(), any()}, [](const auto& a, const auto& b) { return a.second < b.second; });
    auto rule = fault_of_node();
    rule.from = std::string{last_reporter_prefix} + name; // a stable system reports some events only after a fault
    rule.at_ms = {period_.from_ms + random_.below(scenario_.duration_ms / 4 + 1)};
    rule.length_ms = {1000, 2000};
    if (chance(70)) scenario_.faults.push_back(rule);

    rule = fault_of_node();
    rule.on = name;
    rule.after_ms = {0, one_of<time_ms>({0, 10, 50, 100, 250})};
    const auto wanted = one_of<std::uint64_t>({2, 6, 20}); // faults in the whole run
    rule.permille = static_cast<std::uint32_t>(
        std::clamp<std::uint64_t>(1000 * wanted / reports, 1, one_of<std::uint64_t>({700, 1000})));
    scenario_.faults.push_back(rule);
  }

  void add_timed_rules() {
    const auto add = [this](fault_rule rule) {
      rule.per_minute = one_of<std::uint32_t>({10, 30, 90});
      scenario_.faults.push_back(std::move(rule));
    };
    for (auto count = random_.below(3); count > 0; --count) add(fault_of_node());
    if (chance(5)) add({.what = fault_kind::disk_error, .length_ms = lengths()});
    if (chance(5))
      scenario_.faults.push_back({.what = fault_kind::clock_jump, .per_minute = 10, .length_ms = lengths()});
    for (const auto what : {fault_kind::loss, fault_kind::duplicate, fault_kind::reorder})
      if (chance(12) && scenario_.node_count() > 1)
        scenario_.faults.push_back(
            {.what = what, .permille = one_of<std::uint32_t>({20, 100, 300}), .length_ms = lengths()});
  }

  /// Returns crashes of most nodes at one moment, which lose what a system keeps only in the memory of several nodes.
  std::vector<action> power_cuts() {
    std::vector<action> crashes;
    for (auto count = chance(25) ? 1 + random_.below(3) : 0; count > 0; --count) {
      const auto at = period_.from_ms + random_.below(period_.to_ms - period_.from_ms + 1);
      for (std::uint32_t node = 0; node < scenario_.node_count(); ++node)
        if (chance(85)) crashes.emplace_back(at, crash_fault{node, random_.below(lengths().max)});
    }
    return crashes;
  }

  bool chance(std::uint64_t percent) { return random_.below(100) < percent; }

private:
  template <class T>
  T one_of(std::initializer_list<T> values) {
    return std::data(values)[random_.below(values.size())];
  }

  range lengths() const { return {scale_ms_ / 2, 2 * scale_ms_}; }

  fault_rule fault_of_node() {
    using enum partition_mode;
    fault_rule rule{
        .what = chance(80) ? fault_kind::crash : fault_kind::pause, .length_ms = lengths(), .when = period_};
    const auto mode = one_of({one, one, one, asymmetric, majority, bridge, ring});
    if (chance(55) && scenario_.node_count() > 1) {
      rule.what = fault_kind::partition;
      rule.mode = scenario_.node_count() >= nodes_needed(mode) ? mode : one;
    }
    return rule;
  }

  scenario& scenario_;
  seeded_random random_;
  const time_ms scale_ms_;
  const period period_;
};

} // namespace

fault_plan plan_faults(const scenario& s, std::uint64_t seed) {
  fault_plan made{plan(s, seed), {}};
  std::ranges::copy_if(s.faults, std::back_inserter(made.event_rules), &fault_rule::follows_events);
  return made;
}

fault_plan plan_random_faults(scenario s, std::uint64_t seed, const counts& events) {
  fault_chooser chooser{s, seed};
  for (const auto percent : {75U, 30U})
    if (!events.empty() && chooser.chance(percent)) chooser.follow(events);
  chooser.add_timed_rules();
  auto made = plan_faults(s, seed);
  std::ranges::copy(chooser.power_cuts(), std::back_inserter(made.schedule));
  std::ranges::stable_sort(made.schedule, {}, &action::at);
  return made;
}

} // namespace hanse::sim
