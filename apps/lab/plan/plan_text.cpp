// Describes schedules in text: names of nodes, and a line for each action. See plan.hpp.
#include "hanse/lab/plan/plan.hpp"

#include "hanse/lab/plan/misdeeds.hpp"

#include <algorithm>

namespace hanse::sim {
namespace {

/// Returns "n1 is with n2 n3, and n1' with n4".
std::string split_in_words(const action& a, const scenario& s) {
  std::string first, twin, alone;
  for (std::uint32_t node = 0; node < s.node_count(); ++node) {
    if (node == a.a) continue;
    const bool leaves_first = std::ranges::count(a.aim.with_twin, node) > 0;
    const bool leaves_twin = std::ranges::count(a.aim.nodes, node) > 0;
    const auto name = ' ' + node_name(s, node);
    if (!leaves_first) first += name;
    if (!leaves_twin) twin += name;
    if (leaves_first && leaves_twin) alone += name;
  }
  const auto name = node_name(s, a.a);
  return name + " is with" + (first.empty() ? " nobody" : first) + ", and " + name + "' with" +
         (twin.empty() ? " nobody" : twin) + (alone.empty() ? "" : "; cut off:" + alone);
}

/// Returns " where height is 3 and round is 0 to 1, for 500 ms".
std::string when_in_words(const action& a) {
  const auto numbers = [](const range& r) {
    return std::to_string(r.min) + (r.max == r.min ? "" : " to " + std::to_string(r.max));
  };
  auto when = a.aim.round.empty() ? "" : " in " + a.aim.round + ' ' + numbers(a.aim.rounds);
  for (const auto& test : a.aim.where)
    when += (&test == &a.aim.where.front() ? " where " : " and ") + test.field + " is " +
            (test.value.hex.empty() ? numbers(test.numbers) : test.value.words);
  return when + (a.aim.stays ? ", for ever" : ", for " + std::to_string(length_of(a)) + " ms");
}

/// Returns "each vote to n2 n3".
std::string messages_in_words(const action& a, const scenario& s) {
  const bool picks = a.flag && a.what == action_kind::faulty;
  auto messages = !a.handler.empty() ? "each " + a.handler : picks ? "some kinds of messages" : "each message";
  if (!a.aim.nodes.empty()) messages += " to";
  for (const auto node : a.aim.nodes) messages += ' ' + node_name(s, node);
  return messages;
}

/// Returns what the network does, such as "loses each vote to n2, for 500 ms".
std::string attack_in_words(const action& a, const scenario& s) {
  const auto messages = messages_in_words(a, s), when = when_in_words(a);
  if (a.what == action_kind::drop) return "loses " + messages + when;
  if (a.flag) return "holds " + messages + when + ", and sends them at " + std::to_string(a.y + a.z);
  return "delays " + messages + " by " + std::to_string(a.z) + " ms" + when;
}

/// Returns what a faulty node does, such as "leaves out each vote to n2 in round 3, for 500 ms".
std::string misdeed_in_words(const action& a, const scenario& s) {
  const auto length = std::to_string(length_of(a)) + " ms", late = std::to_string(a.z) + " ms";
  const auto messages = messages_in_words(a, s), when = when_in_words(a);
  if (!a.aim.field.empty())
    return "sets " + a.aim.field + " to " + a.aim.value.words + " in " +
           (a.z == 0 ? "" : "a copy, " + late + " later, of ") + messages + when;
  switch (misdeed_of(a)) {
  case misdeed_kind::twins:
    return "runs twice" + when + ": " + split_in_words(a, s);
  case misdeed_kind::omit:
    return "leaves out " + messages + when;
  case misdeed_kind::delay:
    return "delays " + messages + " by " + late + when;
  case misdeed_kind::repeat:
    return "repeats " + messages + " after " + late + when;
  case misdeed_kind::change:
    return (a.z == 0 ? "changes a field of " + messages : "repeats " + messages + " after " + late + " with a change") +
           when;
  case misdeed_kind::forget:
    break;
  }
  return "restarts after " + length + ", and forgets that time";
}

} // namespace

std::string node_name(const scenario& s, std::uint32_t index) {
  if (index == any_node) return "any";
  for (const auto& g : s.groups) {
    if (index < g.count) return g.count == 1 ? g.name : g.name + std::to_string(index + 1);
    index -= g.count;
  }
  return "unknown";
}

std::vector<std::string> node_names(const scenario& s) {
  std::vector<std::string> names;
  for (std::uint32_t i = 0; i < s.node_count(); ++i) names.push_back(node_name(s, i));
  return names;
}

bool in_group(const scenario& s, std::uint32_t index, std::string_view group) {
  if (group == "*") return true;
  if (std::ranges::count(s.groups, group, &node_group::name) == 0)
    return index < s.node_count() && node_name(s, index) == group;
  for (const auto& g : s.groups) {
    if (index < g.count) return g.name == group;
    index -= g.count;
  }
  return false;
}

std::vector<std::uint32_t> nodes_of(const scenario& s, std::string_view group) {
  std::vector<std::uint32_t> out;
  for (std::uint32_t i = 0; i < s.node_count(); ++i)
    if (in_group(s, i, group)) out.push_back(i);
  return out;
}

std::vector<std::string> names_of_x(action_kind k, const scenario& s) {
  std::vector<std::string> names;
  if (k == action_kind::byzantine) names.assign(words<byzantine_behaviour>.begin(), words<byzantine_behaviour>.end());
  if (k == action_kind::faulty) names.assign(words<misdeed_kind>.begin(), words<misdeed_kind>.end());
  if (k == action_kind::publish)
    for (const auto& t : s.topics) names.push_back(t.name);
  return names;
}

std::string describe(const action& a, const scenario& s) {
  const auto& form = form_of(a.what);
  const auto names = names_of_x(a.what, s);
  const std::string word{a.aim.field.empty() ? to_string(a.what) : "set"};
  auto out = std::to_string(a.at) + " " + word + " " + node_name(s, a.a);
  if (a.what == action_kind::faulty) return out + ' ' + misdeed_in_words(a, s);
  if (intercepts(a.what)) return out + ' ' + attack_in_words(a, s);
  if (form.has_target) out += " to " + node_name(s, a.b);
  const auto add = [&out](std::string_view key, const std::string& value) {
    if (!key.empty()) out += ", " + std::string{key} + " " + value;
  };
  add(form.x, a.x < names.size() ? names[a.x] : std::to_string(a.x));
  add(form.y, std::to_string(a.y));
  if (shows_z(a)) add(form.z, std::to_string(a.z));
  if (!a.protocol.empty()) add("protocol", a.protocol);
  if (!a.handler.empty()) add("handler", a.handler);
  if (!a.engine.empty()) add("engine", a.engine);
  return a.flag ? out + ", " + std::string{form.flag} : out;
}

} // namespace hanse::sim
