#include "hanse/lab/checks/kept_history.hpp"

#include <algorithm>

namespace hanse::sim {

history_reading::history_reading(const confirmed_events& confirmed, std::map<std::string, std::string> identities,
                                 bool may_expire)
    : confirmed_(&confirmed), identities_(std::move(identities)), may_expire_(may_expire) {
  for (const auto& [number, e] : confirmed) unread_[e.node].insert(number);
}

std::string history_reading::event(const chain_name& chain, std::uint64_t seq, std::uint64_t number) {
  const auto wrong = [number](const char* what) { return "event " + std::to_string(number) + what; };
  auto& state = chains_[chain];
  if (!seen_.insert(number).second) return wrong(" comes twice");
  if (seq <= state.passed) return wrong(" comes after a later event or gap of its publisher");
  if (seq <= state.implied) return wrong(" comes after an event that depends on it");
  state.passed = seq;
  const auto known = confirmed_->find(number);
  if (known == confirmed_->end()) return {};
  const auto& e = known->second;
  if (identities_.at(e.node) != chain.first) return wrong(" names another publisher");
  if (number < state.number) return wrong(" comes after an event that its node has published later");
  state.number = number;
  for (const auto& [other, place] : e.past) chains_[other].implied = std::max(chains_[other].implied, place);
  unread_[e.node].erase(number);
  return {};
}

std::string history_reading::gap(const chain_name& chain, std::uint64_t first, std::uint64_t last,
                                 const std::string& reason) {
  auto& state = chains_[chain];
  if (first <= state.passed || last < first)
    return "a gap from " + std::to_string(first) + " to " + std::to_string(last) + " comes after number " +
           std::to_string(state.passed) + " of " + chain.first;
  state.passed = last;
  if (reason == "expired" && may_expire_)
    expired_[chain.first] += last - first + 1;
  else if (reason == "forgotten" && may_expire_) // earlier chains have expired, too, and have no gap of their own
    expired_[chain.first] += confirmed_->size();
  else
    unexplained_[chain.first] = reason;
  return {};
}

std::string history_reading::missing() const {
  for (const auto& [node, numbers] : unread_) {
    const auto& publisher = identities_.at(node);
    const auto expired = expired_.contains(publisher) ? expired_.at(publisher) : 0;
    if (numbers.size() <= expired) continue;
    auto text = "the history lacks " + std::to_string(numbers.size() - expired) + " confirmed events of " + node;
    if (unexplained_.contains(publisher)) text += ", and has a gap with the reason " + unexplained_.at(publisher);
    return text;
  }
  return {};
}

std::size_t history_reading::unread() const {
  std::size_t count = 0;
  for (const auto& [node, numbers] : unread_) count += numbers.size();
  return count;
}

} // namespace hanse::sim
