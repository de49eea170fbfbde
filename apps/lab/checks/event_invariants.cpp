#include "hanse/lab/checks/event_invariants.hpp"

namespace hanse::sim {

event_checker::event_checker(checker& judge, std::uint32_t nodes, std::size_t topics) : judge_(judge), nodes_(nodes) {
  for (auto& n : nodes_) {
    n.views.resize(topics);
    n.publishes.assign(topics, no_process);
  }
}

std::uint32_t event_checker::process_of(std::uint32_t node, std::size_t topic) {
  auto& p = nodes_[node].publishes[topic];
  if (p == no_process) {
    p = static_cast<std::uint32_t>(processes_.size());
    processes_.push_back({node, topic});
  }
  return p;
}

void event_checker::subscribed(std::uint32_t node, std::size_t topic) {
  nodes_[node].views[topic] = {};
  nodes_[node].views[topic].open = true;
}

void event_checker::joined(std::uint32_t node, std::size_t topic) {
  auto& v = nodes_[node].views[topic];
  v.has_joined = true;
  for (std::uint32_t p = 0; p < processes_.size(); ++p) at(v.due, p) = processes_[p].total;
}

void event_checker::ended(std::uint32_t node) {
  for (auto& v : nodes_[node].views) v = {};
  latest_events_may_be_lost(node);
}

void event_checker::latest_events_may_be_lost(std::uint32_t node) {
  for (auto& p : nodes_[node].publishes) {
    if (p != no_process) processes_[p].over = true;
    p = no_process;
  }
}

void event_checker::removed(std::uint32_t node) {
  // The node may go on publishing until it hears of its removal.
  for (std::size_t t = 0; t < nodes_[node].publishes.size(); ++t) process_of(node, t);
  for (auto& p : processes_)
    if (p.node == node) p.is_optional = true;
}

void event_checker::published(std::uint32_t node, std::size_t topic, bool ordered, std::uint64_t body) {
  event e;
  e.node = node;
  e.topic = topic;
  e.body = body;
  e.ordered = ordered;
  if (ordered) {
    e.process = process_of(node, topic);
    e.past = nodes_[node].views[topic].got;
    e.index = ++processes_[e.process].total;
    at(e.past, e.process) = e.index - 1;
    e.named = e.past;
    processes_[e.process].events.push_back(events_.size());
  }
  events_.push_back(std::move(e));
}

void event_checker::delivered(std::uint32_t node, std::size_t topic, std::uint64_t number, std::uint32_t from,
                              std::uint64_t body) {
  ++deliveries_;
  if (judge_.is_exempt(node) || judge_.is_exempt(from)) return;
  const auto name = judge_.name(node) + ", event " + std::to_string(number);
  if (number == 0 || number >= events_.size() || events_[number].node != from || events_[number].topic != topic ||
      events_[number].body != body)
    return judge_.violate(invariant::authentic, name + ": delivered what was never published so");
  auto& v = nodes_[node].views[topic];
  if (!v.seen.insert(number).second) return judge_.violate(invariant::event_once, name + ": delivered twice");
  auto& e = events_[number];
  if (!e.ordered) return;
  if (node == from && nodes_[node].publishes[topic] == e.process) e.named = v.got;
  in_order(v, name, e);
}

void event_checker::in_order(view& v, const std::string& name, const event& e) {
  const auto wrong = [&](const std::string& text) { judge_.violate(invariant::event_order, name + ": " + text); };
  const auto owner = [&](std::uint32_t p) { return "of " + judge_.name(processes_[p].node); };
  const auto have = value(v.got, e.process);
  const bool begins = value(v.since, e.process) == 0;
  const auto excused = value(v.excused, e.process);
  if (!begins && e.index <= have)
    wrong("comes after a later one of its publisher");
  else if (!begins && e.index - have - 1 > excused)
    wrong("comes right after number " + std::to_string(have) + " of its publisher, but is " + std::to_string(e.index));
  if (begins && e.index <= value(v.implied, e.process)) wrong("comes after what depends on it");
  if (begins && v.has_joined && e.index > value(v.due, e.process) + 1 + excused)
    wrong("is not the first of its publisher since the subscription");
  if (begins) at(v.since, e.process) = e.index;
  at(v.got, e.process) = std::max(have, e.index);
  if (excused > 0 && e.index > have + 1) {
    const auto& skipped = events_[processes_[e.process].events[e.index - 2]].named;
    for (std::uint32_t p = 0; p < skipped.size(); ++p) at(v.unnamed, p) = std::max(value(v.unnamed, p), skipped[p]);
  }
  const auto past = owed_before(v, e);
  for (std::uint32_t p = 0; p < past.size(); ++p) {
    if (p == e.process || past[p] <= value(v.unnamed, p)) continue;
    auto& implied = at(v.implied, p);
    implied = std::max(implied, past[p]);
    const bool is_owed = v.has_joined && past[p] > value(v.due, p);
    if ((value(v.since, p) != 0 || is_owed) && value(v.got, p) < past[p])
      wrong("comes before number " + std::to_string(past[p]) + " " + owner(p) + ", which it depends on");
  }
}

/// Returns the events that a subscriber must get before `e`. These are its past, without events that are not checked,
/// and without those on which `e` depends only through events that the subscriber will not get.
event_checker::vector_clock event_checker::owed_before(const view& v, const event& e) const {
  auto past = e.past;
  for (std::uint32_t q = 0; q < e.past.size(); ++q) {
    if (q == e.process || e.past[q] == 0) continue;
    const bool is_lost = processes_[q].is_optional || value(v.excused, q) > 0 || !is_judged(q);
    if (!is_lost || value(v.got, q) >= e.past[q]) continue;
    past[q] = 0;
    const auto& through = events_[processes_[q].events[e.past[q] - 1]].past;
    for (std::uint32_t p = 0; p < past.size(); ++p)
      if (value(through, p) >= past[p]) past[p] = 0;
  }
  return past;
}

void event_checker::gap(std::uint32_t node, std::size_t topic, std::uint32_t from, std::uint64_t count) {
  // The checker does not know which process the report means, so it applies to all processes of that publisher.
  for (std::uint32_t p = 0; p < processes_.size(); ++p)
    if (processes_[p].node == from && processes_[p].topic == topic)
      at(nodes_[node].views[topic].excused, p) += static_cast<std::uint32_t>(count);
}

/// Returns up to which event of a process a node that has the first `have` can still get them.
std::uint32_t event_checker::obtainable(std::uint32_t process, std::uint32_t have) const {
  const auto& p = processes_[process];
  if (!p.over) return p.total;
  std::uint32_t best = have;
  for (std::uint32_t n = 0; n < nodes_.size(); ++n) {
    const auto& v = nodes_[n].views[p.topic];
    if (judge_.is_exempt(n) || !v.open) continue;
    const auto since = value(v.since, process);
    if (since != 0 && since <= have + 1) best = std::max(best, value(v.got, process));
  }
  return best;
}

std::string event_checker::missing(std::uint32_t node, bool have_stores_overflowed) const {
  for (std::size_t t = 0; t < nodes_[node].views.size(); ++t) {
    const auto& v = nodes_[node].views[t];
    if (!v.open) continue;
    const auto name = judge_.name(node) + ", topic " + std::to_string(t) + ": ";
    if (!v.has_joined) return name + "has not joined";
    for (std::uint32_t p = 0; p < processes_.size(); ++p) {
      if (processes_[p].topic != t || processes_[p].is_optional || !is_judged(p)) continue;
      const auto have = value(v.since, p) != 0 ? value(v.got, p) : value(v.due, p);
      const auto most = have_stores_overflowed ? have : obtainable(p, have);
      if (have + value(v.excused, p) < most)
        return name + "has " + std::to_string(have) + " of " + std::to_string(most) + " events of " +
               judge_.name(processes_[p].node);
    }
  }
  return {};
}

} // namespace hanse::sim
