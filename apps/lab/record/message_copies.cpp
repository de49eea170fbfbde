#include "hanse/lab/record/message_copies.hpp"

#include <algorithm>
#include <array>
#include <deque>
#include <map>
#include <set>

namespace hanse::app {
namespace {

/// A twin, such as node2', counts as its node.
std::string_view without_twin_mark(std::string_view node) {
  return node.substr(0, node.find('\''));
}

/// Takes the moments of one message between two nodes, and matches the arrivals at `hearer`.
///
/// A link keeps the order of its messages. It loses one only by a fault, which the moments show, or by ending. So the
/// copies arrive in their order, and if too few arrive, then those on a link that another has replaced are missing.
void match_arrivals(std::span<const trace_moment* const> moments, const std::string& hearer, message_copies& found) {
  const auto is_arrival = [&](const trace_moment* m) { return m->what == "received" && m->node == hearer; };
  auto arrivals_left = std::ranges::count_if(moments, is_arrival);
  auto copies_to_come = std::ranges::count(moments, "sent", &trace_moment::what) -
                        std::ranges::count(moments, "lost", &trace_moment::what);
  std::deque<const trace_moment*> under_way;
  const trace_moment* last = nullptr; // a fault may deliver it twice
  for (const auto* m : moments) {
    if (m->what == "sent") under_way.push_back(m);
    if (m->what == "lost" && !under_way.empty()) under_way.pop_back();
    if (!is_arrival(m)) continue;
    for (; !under_way.empty() && under_way.front()->link != under_way.back()->link && copies_to_come > arrivals_left;
         --copies_to_come)
      under_way.pop_front();
    if (!under_way.empty()) {
      last = under_way.front();
      under_way.pop_front();
      --copies_to_come;
    }
    --arrivals_left;
    if (last) found.sent_as[m] = last;
  }
}

} // namespace

message_copies match_copies(std::span<const trace_moment* const> moments) {
  std::map<std::array<std::string_view, 3>, std::vector<const trace_moment*>> messages; // by key, sender and receiver
  for (const auto* m : moments) {
    const auto here = without_twin_mark(m->node), there = without_twin_mark(m->peer);
    if (m->what == "sent" || m->what == "lost") messages[{m->key, here, there}].push_back(m);
    if (m->what == "received") messages[{m->key, there, here}].push_back(m);
  }
  message_copies found;
  for (const auto& [name, own] : messages) {
    std::set<std::string> hearers;
    std::size_t copies = 0;
    for (const auto* m : own) {
      if (m->what == "received") hearers.insert(m->node);
      if (m->what == "sent" && ++copies > 1) found.number[m] = copies;
    }
    for (const auto& hearer : hearers) match_arrivals(own, hearer, found);
  }
  return found;
}

} // namespace hanse::app
