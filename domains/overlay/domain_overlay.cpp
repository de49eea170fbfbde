// domain_overlay: neighbours and their links. Bulletins and the members' status are in overlay_gossip.cpp.
#include "hanse/domains/overlay/domain_overlay.hpp"

#include <algorithm>

namespace hanse {

namespace {

constexpr rate_limit overlay_answer_bytes{4 << 20, SIZE_MAX, 1000};
constexpr std::size_t dial_request_ways = 2;          ///< fewer: a neighbour that is down makes the request fail
constexpr std::size_t dial_request_bytes = 64 * 1024; ///< what a request costs of its sender's answers

} // namespace

domain_overlay::domain_overlay(const identity& domain, const key_pair& own, const std::set<identity>& links,
                               random_source& random, const overlay_config& config, time_ms now)
    : domain_(domain), own_(own), self_(own.identity()), links_(links), random_(random), config_(config),
      answered_(overlay_answer_bytes), rounds_(config.gather_ms, now + config.gather_ms),
      compare_at_(now + config.busy_ms), visit_at_(now + config.visit_min_ms), visit_ms_(config.visit_min_ms) {
  members_[self_];
}

std::vector<identity> domain_overlay::set_members(const std::vector<identity>& members) {
  const auto has_left = [&](const identity& node) { return !members_.contains(node); };
  const auto gone = std::erase_if(
      members_, [&](const auto& m) { return m.first != self_ && !std::ranges::binary_search(members, m.first); });
  std::erase_if(guests_, has_left);
  std::erase_if(ahead_, has_left);
  std::erase_if(chosen_, [&](const auto& c) { return has_left(c.first); });
  std::erase_if(news_, [&](const auto& n) { return has_left(n.first); });
  std::erase_if(differing_, [&](const auto& d) { return has_left(d.first); });
  std::vector<identity> added;
  for (const auto& node : members)
    if (members_.try_emplace(node).second) added.push_back(node);
  if (gone > 0) state_.reset();
  if (gone > 0 || !added.empty()) must_choose_ = true;
  if (!added.empty())
    for (const auto& node : std::exchange(ahead_, {})) differing_[node] = {};
  return added;
}

void domain_overlay::note_advert(const node_advert& advert) {
  if (const auto m = members_.find(advert.node); m != members_.end())
    note_follows(m->second, follows_overlays(advert), advert.version);
}

/// The versions of adverts and bulletins are times, so the latest word of a member counts.
void domain_overlay::note_follows(member& m, bool follows, std::uint64_t version) {
  if (version < m.follows_version) return;
  m.follows_version = version;
  if (std::exchange(m.follows, follows) != follows) must_choose_ = true;
}

// --- links ---

void domain_overlay::link_up(const identity& node, time_ms) {
  const auto m = members_.find(node);
  if (m == members_.end()) return;
  if (m->second.is_away || m->second.has_failed || is_isolated_) must_choose_ = true;
  m->second.has_failed = m->second.was_reported = false;
  if (const auto c = chosen_.find(node); c != chosen_.end()) {
    c->second = 0;
    greet(node); // it may have restarted
  }
}

void domain_overlay::link_down(const identity& node, time_ms now) {
  if (!members_.contains(node)) return;
  must_choose_ = true;
  guests_.erase(node);
  if (const auto c = chosen_.find(node); c != chosen_.end()) {
    c->second = now + config_.redial_ms;
    greet(node);
  }
}

/// A node without any link is probably cut off itself, so it reports nobody as away. It reports a member only once
/// between two links. Otherwise two members that cannot reach each other would report and refute for ever.
void domain_overlay::check_dials(time_ms now) {
  for (const auto& [node, deadline] : chosen_) {
    if (deadline == 0 || deadline > now) continue;
    auto& m = members_.at(node);
    m.has_failed = must_choose_ = true;
    visit_ms_ = config_.visit_min_ms;
    visit_at_ = std::min(visit_at_, now + visit_ms_);
    if (is_isolated_ || std::exchange(m.was_reported, true)) continue;
    m.is_away = true;
    add_news(node, self_);
  }
}

bool domain_overlay::ask_to_dial(const identity& node) {
  const auto m = members_.find(node);
  if (m == members_.end() || node == self_ || m->second.is_away) return false;
  auto ways = ring_neighbours(node, reachable_except(node), config_.rings);
  std::erase(ways, self_);
  for (std::size_t i = ways.size(); i > 1; --i) std::swap(ways[i - 1], ways[random_.below(i)]);
  std::stable_partition(ways.begin(), ways.end(), [this](const identity& way) { return links_.contains(way); });
  ways.resize(std::min(ways.size(), dial_request_ways));
  for (const auto& way : ways)
    send_.push_back({way, encode(overlay_message{overlay_dial_request{domain_, node, self_}})});
  return true;
}

/// Only the caller's own request is passed on, and only over a link that is up. So a request causes at most one dial.
void domain_overlay::on(const identity& from, const overlay_dial_request& request, time_ms now) {
  if (!members_.contains(request.caller) || answered_.take(from, now, dial_request_bytes) > 0) return;
  if (request.member == self_ && request.caller != self_ && !links_.contains(request.caller))
    greet(request.caller);
  else if (request.caller == from && members_.contains(request.member) && links_.contains(request.member))
    send_.push_back({request.member, encode(overlay_message{request})});
}

// --- neighbours ---

bool domain_overlay::is_reachable(const identity& node, const member& m) const {
  return (!m.is_away && !m.has_failed) || links_.contains(node);
}

/// Returns the members that may be the neighbours of `node`.
std::vector<identity> domain_overlay::reachable_except(const identity& node) const {
  std::vector<identity> found;
  for (const auto& [other, m] : members_)
    if (m.follows && other != node && is_reachable(other, m)) found.push_back(other);
  return found;
}

void domain_overlay::choose(time_ms now) {
  has_changed_ = true;
  const bool was_isolated = is_isolated_;
  is_isolated_ = std::ranges::none_of(links_, [this](const identity& node) { return members_.contains(node); });
  if (was_isolated && !is_isolated_)
    for (auto& [node, m] : members_) m.has_failed = false;
  auto before = std::exchange(chosen_, {});
  for (const auto& node : ring_neighbours(self_, reachable_except(self_), config_.rings)) {
    if (auto kept = before.extract(node)) {
      chosen_.insert(std::move(kept));
      continue;
    }
    chosen_.emplace(node, links_.contains(node) ? 0 : now + config_.dial_ms);
    greet(node);
  }
  for (const auto& [node, deadline] : before)
    if (links_.contains(node) || deadline > now) greet(node); // this node is its guest no longer
}

void domain_overlay::greet(const identity& to) {
  send_.push_back({to, encode(overlay_message{overlay_hello{domain_, chosen_.contains(to), state()}})});
}

/// Greets the neighbours in turn, one for each call. With six neighbours, an idle member therefore needs about six
/// times `idle_ms` to compare its state with all of them.
void domain_overlay::compare(time_ms now) {
  compare_at_ = now + config_.idle_ms / 2 + random_.below(config_.idle_ms);
  if (chosen_.empty()) return;
  const auto next = chosen_.upper_bound(compared_last_);
  compared_last_ = (next == chosen_.end() ? chosen_.begin() : next)->first;
  greet(compared_last_);
}

/// Opens links beyond the neighbours, on which all parts of the node compare what they have. The link to a neighbour
/// that is away ends a partition. The link to a random member reaches a node whose neighbours all withhold updates.
void domain_overlay::visit(time_ms now) {
  std::vector<identity> all, skipped;
  for (const auto& [node, m] : members_)
    if (m.follows && node != self_) all.push_back(node);
  for (const auto& node : ring_neighbours(self_, all, config_.rings))
    if (!is_reachable(node, members_.at(node))) skipped.push_back(node);
  if (!skipped.empty()) greet(skipped[random_.below(skipped.size())]);
  const bool strolls = visit_ms_ == config_.visit_max_ms && random_.below(config_.random_visits) == 0;
  if (!all.empty() && (is_isolated_ || strolls)) greet(all[random_.below(all.size())]);
  if (!is_isolated_) visit_ms_ = std::min(2 * visit_ms_, config_.visit_max_ms);
  visit_at_ = now + visit_ms_ / 2 + random_.below(visit_ms_ / 2 + 1);
}

// --- time ---

bool domain_overlay::flush(time_ms now, std::vector<peer_message>& send) {
  check_dials(now);
  if (std::exchange(must_choose_, false)) choose(now);
  if (now >= rounds_.next()) spread_news(now);
  if (now >= pull_at_) pull(now);
  if (now >= compare_at_) compare(now);
  if (now >= visit_at_) visit(now);
  std::ranges::move(std::exchange(send_, {}), std::back_inserter(send));
  return std::exchange(has_changed_, false);
}

time_ms domain_overlay::next_timer() const {
  if (must_choose_ || has_changed_ || !send_.empty()) return 0;
  auto next = std::min(compare_at_, visit_at_);
  if (needs_bulletin_ || !news_.empty()) next = std::min(next, rounds_.next());
  if (!differing_.empty()) next = std::min(next, pull_at_);
  for (const auto& [node, deadline] : chosen_)
    if (deadline != 0) next = std::min(next, deadline);
  return next;
}

// --- queries ---

std::optional<overlay_member> domain_overlay::find(const identity& node) const {
  const auto m = members_.find(node);
  if (m == members_.end() || node == self_ || !m->second.follows) return std::nullopt;
  return overlay_member{is_neighbour(node), is_reachable(node, m->second), m->second.roster};
}

std::vector<identity> domain_overlay::neighbours() const {
  auto all = guests_;
  for (const auto& [node, deadline] : chosen_) all.insert(node);
  return {all.begin(), all.end()};
}

std::vector<identity> domain_overlay::distant() const {
  std::vector<identity> found;
  for (const auto& [node, m] : members_)
    if (m.follows && node != self_ && !is_neighbour(node)) found.push_back(node);
  return found;
}

bool domain_overlay::is_online(const identity& node) const {
  const auto m = members_.find(node);
  if (m == members_.end()) return false;
  if (!is_isolated_ && m->second.follows && m->second.version != 0 && is_reachable(node, m->second)) return true;
  return node == self_ || links_.contains(node);
}

} // namespace hanse
