// Keeps the causal pasts of all local engines, and probes for messages that were delivered.

#include "hanse/protocols/unicast/internal/engine_pasts.hpp"

#include <algorithm>

namespace hanse::internal {

namespace {

/// Whether only a probe can tell that `d` is settled. Own streams are acknowledged anyway.
bool needs_probe(const local_engine& e, const causal_dep& d) {
  return d.source != e.id || !e.streams.contains(d.destination);
}

} // namespace

local_engine& engine_pasts::get(const identity& engine) {
  const auto [it, fresh] = engines_.try_emplace(engine);
  if (fresh) {
    it->second.id = engine;
    it->second.serial = ++serials_;
  }
  return it->second;
}

local_engine* engine_pasts::find(const identity& engine) {
  const auto it = engines_.find(engine);
  return it != engines_.end() ? &it->second : nullptr;
}

bool engine_pasts::is_known_as_durable(const identity& engine) const {
  return is_durable(engine) || (config_.is_durable && config_.is_durable(engine));
}

bool engine_pasts::may_waive(const local_engine& e, const causal_dep& dep) const {
  return is_durable(e.id) || is_known_as_durable(dep.source);
}

bool engine_pasts::has_room(local_engine& e, std::size_t count, time_ms now) {
  const auto fits = [&] { return e.past.size() + count <= config_.context_max; };
  if (!fits()) e.past.expire(now);
  if (!fits()) e.past.shed([&](const causal_dep& dep) { return may_waive(e, dep); });
  return fits();
}

bool engine_pasts::make_room(const identity& engine, const std::vector<causal_dep>& deps, time_ms now) {
  auto* e = find(engine);
  if (!e || has_room(*e, deps.size(), now)) return true; // deps alone are within causal_deps_max
  consider_probing(*e, now);
  return false;
}

void engine_pasts::absorb(const identity& engine, const std::vector<causal_dep>& deps, time_ms now) {
  local_engine* e = nullptr;
  for (auto d : deps) {
    if (d.destination == engine || lasting_cause::in(d)) continue;
    // No honest position expires later, and a forged one must not stay forever.
    d.expires_ms = std::min(d.expires_ms, now + clock_skew_max_ms + ttl_max_ms);
    if (d.expires_ms + clock_skew_max_ms < now) continue;
    if (!e) e = &get(engine);
    e->past.add(d);
  }
  if (!e) return;
  note_past(*e);
  consider_probing(*e, now);
}

void engine_pasts::note_past(local_engine& e) {
  if (!std::exchange(e.is_listed, true))
    (mouthpieces_.contains(e.id) ? mouthpieces_with_past_ : with_past_).emplace(e.id, &e);
}

bool engine_pasts::add_shared(const identity& engine, time_ms now, std::vector<causal_dep>& deps) {
  const auto add_from = [&](std::map<identity, local_engine*>& listed) {
    for (auto next = listed.begin(); next != listed.end();) {
      auto& other = *next->second;
      // A durable engine shares nothing, because all that it hears and says passes the router in its own name.
      if (other.id == engine || is_durable(other.id)) {
        ++next;
        continue;
      }
      other.past.expire(now);
      if (deps.size() + other.past.live_size() > 2 * causal_deps_max) return false;
      other.is_listed = other.past.live_size() != 0;
      if (other.is_listed) std::ranges::copy(other.past.all(), std::back_inserter(deps));
      next = other.is_listed ? std::next(next) : listed.erase(next);
    }
    return true;
  };
  if (!config_.orders_across_streams || is_durable(engine)) return true;
  if (shares_all_) return add_from(with_past_) && add_from(mouthpieces_with_past_);
  return add_from(mouthpieces_.contains(engine) ? with_past_ : mouthpieces_with_past_);
}

bool engine_pasts::settled(const identity& engine, const identity& destination,
                           const std::vector<unicast_mark>& marks) {
  auto* e = find(engine);
  if (!e) return false;
  bool shrank = false;
  for (const auto& m : marks) shrank |= e->past.prune(m.source, destination, m.epoch, m.seq);
  if (shrank) e->asked.erase(destination);
  return shrank;
}

void engine_pasts::consider_probing(local_engine& e, time_ms now) {
  const auto past = e.past.all();
  if (!e.blocked.empty() || std::ranges::any_of(past, [&e](const auto& d) { return needs_probe(e, d); }))
    timers_.wake(e, now + probe_delay_min_ms);
}

local_engine* engine_pasts::tick(time_ms now, unicast_effects& out) {
  auto* e = timers_.take(now);
  if (!e) return nullptr;
  e->past.expire(now);
  probe(*e, now, out);
  return e;
}

/// Probes the destinations whose turn it is, and sets the timer for the next ones.
void engine_pasts::probe(local_engine& e, time_ms now, unicast_effects& out) {
  std::map<identity, std::vector<unicast_mark>> ask;
  for (const auto& d : e.past.all()) {
    if (!needs_probe(e, d)) continue;
    auto& marks = ask[d.destination];
    if (marks.size() < unicast_probe_max) marks.push_back({d.source, d.epoch, d.seq, d.expires_ms});
  }
  std::erase_if(e.asked, [&ask](const auto& asked) { return !ask.contains(asked.first); });
  if (ask.empty() && e.blocked.empty()) return; // blocked streams are checked again when their past may have expired
  auto it = ask.upper_bound(e.probed);
  std::size_t sent = 0;
  for (std::size_t i = 0; i < ask.size() && sent < probe_destinations_max; ++i, ++it) {
    if (it == ask.end()) it = ask.begin();
    auto& question = e.asked[it->first];
    if (question.again_ms > now) continue;
    question.again_ms = now + question.delay_ms;
    question.delay_ms = std::min(question.delay_ms * 2, probe_delay_max_ms);
    e.probed = it->first;
    ++sent;
    ++probes_sent_;
    out.push_back(unicast_transmit_control{e.id, it->first, encode(unicast_probe{std::move(it->second)})});
  }
  auto next = e.asked.size() < ask.size() ? now : now + probe_delay_max_ms; // the others are asked in another round
  for (const auto& [destination, question] : e.asked) next = std::min(next, question.again_ms);
  timers_.wake(e, std::max(next, now + probe_delay_min_ms));
}

void engine_pasts::forget_if_unused(const identity& engine) {
  const auto it = engines_.find(engine);
  if (it == engines_.end() || it->second.past.size() != 0 || !it->second.streams.empty()) return;
  timers_.cancel(it->second);
  with_past_.erase(engine);
  mouthpieces_with_past_.erase(engine);
  engines_.erase(it);
}

void engine_pasts::erase(const identity& engine) {
  durable_engines_.erase(engine);
  mouthpieces_.erase(engine);
  const auto it = engines_.find(engine);
  if (it == engines_.end()) return;
  timers_.cancel(it->second);
  with_past_.erase(engine);
  mouthpieces_with_past_.erase(engine);
  engines_.erase(it);
}

} // namespace hanse::internal
