#include "hanse/lab/search/shrink.hpp"

#include "hanse/lab/faults/path_faults.hpp"

#include <algorithm>
#include <iterator>
#include <numeric>
#include <ranges>

namespace hanse::sim {
namespace {

/// Leaves out parts for as long as the failure stays.
class part_remover {
public:
  part_remover(std::size_t count, shrink_trials<part_numbers>& trials) : kept_(count), trials_(trials) {
    std::iota(kept_.begin(), kept_.end(), std::size_t{0});
  }

  const part_numbers& kept() const { return kept_; }

  /// Long ranges come first, because they favour the cause with the fewest parts if the failure has several.
  void make_coarse_pass(const std::vector<part_numbers>& guesses) {
    remove_each(guesses, shrink_passes::coarse);
    for (auto size = kept_.size(); !kept_.empty();) {
      size = (std::min(size, kept_.size()) + 1) / 2;
      remove_each(ranges_of(size), shrink_passes::coarse);
      if (size == 1) break;
    }
  }

  void make_fine_passes() {
    for (auto before = kept_.size() + 1; kept_.size() < before;) {
      before = kept_.size();
      remove_each(ranges_of(1), shrink_passes::fine);
    }
  }

private:
  std::vector<part_numbers> ranges_of(std::size_t size) const {
    std::vector<part_numbers> ranges((kept_.size() + size - 1) / size);
    for (std::size_t i = 0; i < kept_.size(); ++i) ranges[i / size].push_back(kept_[i]);
    return ranges;
  }

  /// The coarse pass assumes that a candidate passes if one with more parts has passed.
  bool is_ruled_out(const part_numbers& candidate, shrink_passes pass) const {
    return std::ranges::any_of(passing_, [&](const part_numbers& known) {
      return pass == shrink_passes::coarse ? std::ranges::includes(known, candidate) : known == candidate;
    });
  }

  /// Tries the parts without each of `removals` in turn, and keeps each success. The result and the runs that count do
  /// not depend on `at_once`.
  void remove_each(const std::vector<part_numbers>& removals, shrink_passes pass) {
    for (std::size_t next = 0; next < removals.size() && trials_.runs_left > 0;) {
      const auto known = passing_.size();
      std::vector<part_numbers> candidates;
      part_numbers tried;
      for (; next < removals.size() && candidates.size() < std::min(trials_.at_once, trials_.runs_left); ++next) {
        part_numbers fewer;
        std::ranges::set_difference(kept_, removals[next], std::back_inserter(fewer));
        if (fewer.size() == kept_.size() || is_ruled_out(fewer, pass)) continue;
        passing_.push_back(fewer); // a later candidate counts only if this one passes
        candidates.push_back(std::move(fewer));
        tried.push_back(next);
      }
      if (candidates.empty()) break;
      const auto failing = trials_.first_failing(candidates);
      trials_.runs_left -= failing ? *failing + 1 : candidates.size();
      if (!failing) continue;
      passing_.resize(known + *failing);
      kept_ = std::move(candidates[*failing]);
      next = tried[*failing] + 1;
    }
  }

  part_numbers kept_;
  shrink_trials<part_numbers>& trials_;
  std::vector<part_numbers> passing_; ///< the candidates without the failure
};

/// Returns the schedule with those of `count` parts that the failure needs.
std::vector<action> minimize_parts(std::size_t count, const std::vector<part_numbers>& guesses,
                                   const std::function<std::vector<action>(const part_numbers&)>& schedule_of,
                                   shrink_trials<std::vector<action>>& trials, shrink_passes passes) {
  const auto first_failing = [&](const std::vector<part_numbers>& candidates) {
    std::vector<std::vector<action>> schedules;
    std::ranges::transform(candidates, std::back_inserter(schedules), schedule_of);
    return trials.first_failing(schedules);
  };
  shrink_trials<part_numbers> by_number{first_failing, trials.runs_left, trials.at_once};
  const auto kept = needed_parts(count, guesses, by_number, passes);
  trials.runs_left = by_number.runs_left;
  return schedule_of(kept);
}

/// Numbers the actions of a schedule, and in place of a partition, each of its nodes. Returns the schedule with only
/// the numbers for which `keeps` returns true.
std::vector<action> with_single_nodes(std::vector<action> schedule, const std::function<bool(std::size_t)>& keeps) {
  std::vector<action> kept;
  std::size_t number = 0;
  for (auto& a : schedule) {
    auto* partition = a.as<partition_fault>();
    for (std::size_t side = 0; partition && side < partition->sides.groups.size(); ++side)
      for (auto& group = partition->sides.groups[side]; const auto node : std::exchange(group, {}))
        if (keeps(number++)) group.push_back(node);
    if (partition ? partition->separates_any() : keeps(number++)) kept.push_back(std::move(a));
  }
  return kept;
}

} // namespace

/// This is ddmin without its tests of single ranges, which rarely fail if the failure needs a sequence of actions.
part_numbers needed_parts(std::size_t count, const std::vector<part_numbers>& guesses,
                          shrink_trials<part_numbers>& trials, shrink_passes passes) {
  part_remover remover{count, trials};
  if (passes != shrink_passes::fine) remover.make_coarse_pass(guesses);
  if (passes != shrink_passes::coarse) remover.make_fine_passes();
  return remover.kept();
}

std::vector<action> minimize(std::vector<action> schedule, shrink_trials<std::vector<action>> trials,
                             shrink_passes passes) {
  std::map<std::pair<bool, std::string_view>, part_numbers> by_kind; // work first, because runs without it are quick
  std::map<std::uint32_t, part_numbers> by_node;
  for (std::size_t i = 0; i < schedule.size(); ++i) {
    by_kind[{!schedule[i].is_work(), schedule[i].name()}].push_back(i);
    if (schedule[i].node() != any_node) by_node[schedule[i].node()].push_back(i);
  }
  std::vector<part_numbers> guesses;
  guesses.append_range(by_kind | std::views::values);
  guesses.append_range(by_node | std::views::values);
  const auto with_actions = [&schedule](const part_numbers& kept) {
    return kept | std::views::transform([&](std::size_t i) { return schedule[i]; }) | std::ranges::to<std::vector>();
  };
  schedule = minimize_parts(schedule.size(), guesses, with_actions, trials, passes);

  std::size_t parts = 0;
  with_single_nodes(schedule, [&parts](std::size_t) { return ++parts > 0; });
  if (parts == schedule.size()) return schedule;
  const auto with_parts = [&schedule](const part_numbers& kept) {
    return with_single_nodes(schedule, [&kept](std::size_t i) { return std::ranges::binary_search(kept, i); });
  };
  return minimize_parts(parts, {}, with_parts, trials, passes);
}

} // namespace hanse::sim
