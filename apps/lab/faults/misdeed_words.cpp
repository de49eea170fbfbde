// Describes misdeeds and attacks for people. See replica_faults.hpp.
#include "hanse/lab/faults/replica_faults.hpp"

namespace hanse::sim {
namespace {

/// Returns "n1 is with n2 n3, and n1' with n4".
std::string split_in_words(const interception& split, const scenario& s) {
  std::string first, twin, alone;
  for (std::uint32_t node = 0; node < s.node_count(); ++node) {
    if (node == split.node) continue;
    const bool leaves_first = std::ranges::count(split.aim.with_twin, node) > 0;
    const bool leaves_twin = std::ranges::count(split.aim.nodes, node) > 0;
    const auto name = ' ' + node_name(s, node);
    if (!leaves_first) first += name;
    if (!leaves_twin) twin += name;
    if (leaves_first && leaves_twin) alone += name;
  }
  const auto name = node_name(s, split.node);
  return name + " is with" + (first.empty() ? " nobody" : first) + ", and " + name + "' with" +
         (twin.empty() ? " nobody" : twin) + (alone.empty() ? "" : "; cut off:" + alone);
}

/// Returns " where height is 3 and round is 0 to 1".
std::string position_in_words(const message_aim& aim) {
  const auto numbers = [](const range& r) {
    return std::to_string(r.min) + (r.max == r.min ? "" : " to " + std::to_string(r.max));
  };
  auto text = aim.round.empty() ? "" : " in " + aim.round + ' ' + numbers(aim.rounds);
  for (const auto& test : aim.where)
    text += (&test == &aim.where.front() ? " where " : " and ") + test.field + " is " +
            (test.value.hex.empty() ? numbers(test.numbers) : test.value.words);
  return text;
}

/// Returns "each vote to n2 n3".
std::string messages_in_words(const message_aim& aim, const scenario& s) {
  auto messages = !aim.handler.empty() ? "each " + aim.handler
                  : aim.some_handlers  ? "some kinds of messages"
                                       : "each message";
  if (!aim.nodes.empty()) messages += " to";
  for (const auto node : aim.nodes) messages += ' ' + node_name(s, node);
  return messages;
}

/// Returns what happens, such as "leaves out each vote to n2 in round 3, for 500 ms".
std::string deed_in_words(const interception& hit, const scenario& s, time_ms length_ms) {
  const auto length = std::to_string(length_ms) + " ms", late = std::to_string(hit.late_ms) + " ms";
  const auto messages = messages_in_words(hit.aim, s);
  const auto when = position_in_words(hit.aim) + (hit.stays ? ", for ever" : ", for " + length);
  if (hit.kind == interception_kind::drop) return "loses " + messages + when;
  if (hit.is_held)
    return "holds " + messages + when + ", and sends them at " + std::to_string(hit.until_ms + hit.late_ms);
  if (hit.kind == interception_kind::set)
    return "sets " + hit.field + " to " + hit.value.words + " in " +
           (hit.late_ms == 0 ? "" : "a copy, " + late + " later, of ") + messages + when;
  switch (hit.is_by_replica() ? hit.way : misdeed_kind::delay) {
  case misdeed_kind::twins:
    return "runs twice" + when + ": " + split_in_words(hit, s);
  case misdeed_kind::omit:
    return "leaves out " + messages + when;
  case misdeed_kind::delay:
    return "delays " + messages + " by " + late + when;
  case misdeed_kind::repeat:
    return "repeats " + messages + " after " + late + when;
  case misdeed_kind::change:
    if (hit.late_ms == 0) return "changes a field of " + messages + when;
    return "repeats " + messages + " after " + late + " with a change" + when;
  case misdeed_kind::forget:
    break;
  }
  return "restarts after " + length + ", and forgets that time";
}

} // namespace

std::string interception::in_words(const scenario& s, time_ms at) const {
  return node_name(s, node) + ' ' + deed_in_words(*this, s, std::max(at, until_ms) - at);
}

} // namespace hanse::sim
