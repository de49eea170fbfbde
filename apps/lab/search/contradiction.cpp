#include "hanse/lab/search/contradiction.hpp"

#include "hanse/lab/search/shrink.hpp"

#include <algorithm>

namespace hanse::sim {
namespace {

constexpr std::size_t contradiction_checks_max = 200;       // more: a long history shrinks further
constexpr std::size_t contradiction_positions_max = 20'000; // of one check; more: the same, for a hard one

} // namespace

/// A call that is left out is not removed, because a read of its value would then fail for that reason alone.
std::vector<std::size_t> contradicting_calls(const call_history& history, const object_model& model,
                                             std::size_t culprit) {
  const auto key_of = [&](const recorded_call& call) { return model.scope ? model.scope(call)->key : std::string{}; };
  std::vector<std::size_t> answered;
  call_history unanswered;
  for (std::size_t i = 0; i < history.size(); ++i) {
    auto call = history[i];
    if (key_of(call) != key_of(history[culprit]) || call.outcome == call_outcome::failed) continue;
    if (call.outcome == call_outcome::ok && call.sent_us <= history[culprit].answered_us) {
      answered.push_back(i);
    } else {
      call.outcome = call_outcome::unknown;
      unanswered.push_back(std::move(call));
    }
  }
  std::ranges::stable_sort(answered, {}, [&](std::size_t i) { return history[i].sent_us; });
  const auto first_failing = [&](const std::vector<part_numbers>& one) -> std::optional<std::size_t> {
    auto calls = unanswered;
    for (std::size_t part = 0; part < answered.size(); ++part) {
      calls.push_back(history[answered[part]]);
      if (!std::ranges::binary_search(one.front(), part)) calls.back().outcome = call_outcome::unknown;
    }
    const auto report = check_linearizable(calls, model, {.positions_max = contradiction_positions_max});
    return report && report->verdict == linearizable::no ? std::optional<std::size_t>{0} : std::nullopt;
  };
  shrink_trials<part_numbers> trials{first_failing, contradiction_checks_max};
  auto needed = needed_parts(answered.size(), {}, trials);
  for (auto& part : needed) part = answered[part];
  return needed;
}

} // namespace hanse::sim
