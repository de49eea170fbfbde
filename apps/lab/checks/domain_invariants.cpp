#include "hanse/lab/checks/domain_invariants.hpp"

namespace hanse::sim {

void domain_checker::entering(std::uint32_t node) {
  nodes_[node].asked = nodes_[node].wanted = true;
}

void domain_checker::leaving(std::uint32_t node) {
  nodes_[node].wanted = false;
  nodes_[node].left = true;
}

std::uint64_t domain_checker::put(std::uint32_t node, std::uint64_t key, std::uint64_t seen) {
  writes_.push_back({node, key, seen, false});
  return writes_.size() - 1;
}

std::string domain_checker::compare(const domain_view_at& first, const domain_view_at& other) const {
  const auto both = judge_.name(first.node) + " and " + judge_.name(other.node);
  if (first.members != other.members) return both + " see other members, or other levels";
  if (first.put != other.put) return both + " see other values";
  if (first.state != other.state) return both + " differ in their state";
  return {};
}

std::string domain_checker::apart(const std::vector<domain_view_at>& domain_views) const {
  const domain_view_at* first = nullptr;
  for (const auto& s : domain_views) {
    const auto& n = nodes_[s.node];
    if (n.wanted && !s.is_in && !n.doubtful) return judge_.name(s.node) + " wants to be in the domain and is not";
    if (!n.wanted && s.is_in) return judge_.name(s.node) + " does not want to be in the domain and is";
    // An expelled node may not know about it yet, so its view does not count.
    if (!s.is_in || n.doubtful) continue;
    if (!first) first = &s;
    if (auto difference = compare(*first, s); !difference.empty()) return difference;
  }
  if (!first) return {};
  for (const auto& [member, level] : first->members)
    if (member >= nodes_.size() || (!nodes_[member].asked && !nodes_[member].named && !judge_.is_exempt(member)))
      return judge_.name(first->node) + " sees a member that never asked to be one";
  for (const auto& s : domain_views) {
    const auto& n = nodes_[s.node];
    if (judge_.is_exempt(s.node) || n.doubtful || n.named) continue;
    if (n.wanted != first->members.contains(s.node))
      return judge_.name(first->node) + (n.wanted ? " misses the member " : " still sees as a member ") +
             judge_.name(s.node);
  }
  return {};
}

void domain_checker::finish(const std::vector<domain_view_at>& domain_views) {
  if (const auto what = apart(domain_views); !what.empty()) judge_.violate(invariant::members_agree, what);
  for (const auto& s : domain_views)
    if (s.is_in && !nodes_[s.node].doubtful) check_values(s);
}

/// Checks that no register shows a write which a durable write has replaced, directly or through others.
void domain_checker::check_values(const domain_view_at& sight) {
  for (const auto& [key, number] : sight.put)
    if (number == 0 || number >= writes_.size() || writes_[number].key != key) {
      judge_.violate(invariant::values_kept, judge_.name(sight.node) + " sees a value that nobody wrote there");
      return;
    }
  for (std::uint64_t i = 1; i < writes_.size(); ++i) {
    const auto& w = writes_[i];
    const auto& author = nodes_[w.node];
    if (!w.durable || judge_.is_exempt(w.node) || author.doubtful || author.left) continue;
    const auto at = sight.put.find(w.key);
    const auto shown = at == sight.put.end() ? 0 : at->second;
    bool replaced = shown == 0;
    for (auto older = w.seen; older != 0 && !replaced; older = writes_[older].seen) replaced = older == shown;
    if (!replaced) continue;
    judge_.violate(invariant::values_kept, judge_.name(sight.node) + " shows write " + std::to_string(shown) +
                                               " in register " + std::to_string(w.key) + ", which write " +
                                               std::to_string(i) + " of " + judge_.name(w.node) + " replaced durably");
    return;
  }
}

} // namespace hanse::sim
