#include "hanse/lab/picture/causes.hpp"

#include <algorithm>

namespace hanse::sim {
namespace {

// These only decide which causes the story tells.
constexpr float struck_distance = 2;     // of a message that a fault has aimed at; larger: the story leaves more out
constexpr float restart_distance = 1.5F; // of the first step after a crash

} // namespace

failure_causes::failure_causes(const run_picture& picture) : end(picture.moments().size()), of(end), picture_(picture) {
  find_effects();
  if (!picture.failure()) return;
  find_blamed(*picture.failure());
  if (has_blamed) measure();
}

std::size_t failure_causes::shown_cause_of(std::size_t index) const {
  do index = index_of(moments_[index].cause);
  while (index != none && !of[index].is_shown);
  return index;
}

std::size_t failure_causes::arrival_of(std::size_t sent) const {
  const auto first = moments_[sent].copy > 1 ? index_of(moments_[sent].cause) : sent;
  return first == none ? none : index_of(moments_[first].arrival);
}

std::string failure_causes::pattern_of(std::size_t step) const {
  const auto& m = moments_[step];
  auto pattern = std::to_string(m.engine) + m.peer + m.words() + m.note;
  for (const auto index : of[step].effects) {
    const auto& effect = moments_[index];
    if (effect.kind != moment_kind::sent) return {};
    pattern += effect.peer + effect.words() + (arrival_of(index) == none ? effect.note : "");
  }
  return m.kind == moment_kind::start ? "" : pattern;
}

void failure_causes::find_effects() {
  for (std::size_t i = 0; i < of.size(); ++i) {
    const auto& m = moments_[i];
    const bool may_be_idle = m.kind == moment_kind::timer || (m.kind == moment_kind::start && m.text.empty());
    of[i].is_shown = !m.is_replaced && (!may_be_idle || !m.note.empty());
    const auto cause = index_of(m.cause);
    if (cause == none || !moments_[cause].is_step() || m.kind == moment_kind::timer) continue;
    of[cause].is_shown = true;
    if (!m.is_step() && !m.is_own) of[cause].effects.push_back(i);
  }
}

void failure_causes::find_blamed(const blame& failure) {
  end = static_cast<std::size_t>(std::ranges::upper_bound(moments_, failure.at_us, {}, &moment::at_us) -
                                 moments_.begin());
  const auto mark = [this](std::size_t index) {
    if (index == none) return;
    of[index].distance = 0;
    of[index].is_blamed = has_blamed = true;
    end = std::max(end, index + 1);
  };
  for (const auto number : failure.events)
    if (number - 1 < picture_.events.size()) mark(index_of(picture_.events[number - 1]));
  for (const auto call : failure.calls) {
    mark(index_of(call));
    if (index_of(call) != none) mark(index_of(moments_[index_of(call)].arrival));
  }
  if (has_blamed) return;
  std::set<std::uint32_t> engines;
  for (auto i = end; i-- > 0;) {
    const auto& m = moments_[i];
    const bool is_suspect = failure.nodes.empty() || std::ranges::contains(failure.nodes, m.node);
    if (!m.is_step() || !of[i].is_shown || !is_suspect || !engines.insert(m.engine).second) continue;
    of[i].distance = 0;
    has_blamed = true;
  }
}

/// Every link leads to an earlier moment, so one pass from the end finds the shortest ways.
void failure_causes::measure() {
  std::map<std::string, float> nearest; // of the later causes on each node
  std::set<std::string> patterns;
  const auto reach = [this](std::size_t index, float distance) {
    if (index != none) of[index].distance = std::min(of[index].distance, distance);
  };
  for (auto i = end; i-- > 0;) {
    const auto& m = moments_[i];
    auto& distance = of[i].distance;
    if (m.kind == moment_kind::fault || m.kind == moment_kind::recovery || m.kind == moment_kind::misdeed) distance = 0;
    if (m.kind == moment_kind::sent && !m.is_own && m.copy == 1) {
      if (m.is_struck) reach(i, struck_distance);
      if (arrival_of(i) == none && nearest.contains(m.peer)) reach(i, std::max(nearest[m.peer], struck_distance) + 1);
    }
    if (distance == unrelated) continue;
    if (m.kind == moment_kind::start && !m.text.empty()) reach(i, restart_distance);
    if (!m.is_step()) {
      reach(index_of(m.cause), distance);
      continue;
    }
    auto& on_node = nearest.try_emplace(m.node, distance).first->second;
    on_node = std::min(on_node, distance);
    const auto pattern = pattern_of(i);
    of[i].is_repeated = !pattern.empty() && !patterns.insert(pattern).second;
    reach(index_of(m.cause), distance + (of[i].is_shown ? 1.0F : 0.0F));
    reach(index_of(m.before), distance + (of[i].is_shown && !of[i].is_repeated ? 1.0F : 0.0F));
    for (const auto effect : of[i].effects)
      if (moments_[effect].kind != moment_kind::sent) reach(effect, distance);
  }
}

} // namespace hanse::sim
