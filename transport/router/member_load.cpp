#include "hanse/transport/router/member_load.hpp"

#include "hanse/protocols/routing/key_rank.hpp"

#include <algorithm>

namespace hanse {

namespace {

constexpr time_us hang_margin_us = 500'000;

/// What the members of a domain are sorted by; smaller is better.
struct member_standing {
  bool is_gone = false;
  bool cannot_serve = false; ///< as far as this node knows
  bool is_failing = false;
  bool is_remote = false;
  bool is_unconnected = false;
  int distrust = 0;
  std::int32_t disrepute = 0;
  bool is_slow = false;
  std::uint64_t open = 0;
  std::uint64_t turn = 0;
  friend auto operator<=>(const member_standing&, const member_standing&) = default;

  /// What goes before speed and load.
  auto merit() const {
    return std::tie(is_gone, cannot_serve, is_failing, is_remote, is_unconnected, distrust, disrepute);
  }
};

struct ranked_member {
  member_standing standing;
  std::optional<time_us> answer_time;
  time_us silence = 0;
  route* way = nullptr;
};

/// Ends the pause of idle members if all that would get the call have hung for a while.
void fall_back_on_paused_members(std::vector<ranked_member>& all) {
  const auto serves = [](const ranked_member& m) {
    return !m.standing.is_gone && !m.standing.cannot_serve && !m.standing.is_failing;
  };
  const auto responds = [&serves](const ranked_member& m) {
    return serves(m) && (!m.answer_time || m.silence < slow_factor * *m.answer_time + hang_margin_us);
  };
  if (std::ranges::any_of(all, responds) || std::ranges::none_of(all, serves)) return;
  for (auto& m : all) m.standing.is_failing &= m.standing.open != 0;
}

/// Marks the members that are much slower than the quickest of those with the best merit. A member that keeps us
/// waiting does not count as quick, or it would get all calls when it hangs. `probes`: spares the idle one that has
/// waited longest for a call.
void mark_slow_members(std::vector<ranked_member>& all, bool probes) {
  const auto best = std::ranges::min(all, {}, &ranked_member::standing).standing;
  std::optional<time_us> quickest;
  for (const auto& m : all)
    if (m.answer_time && m.standing.merit() == best.merit())
      quickest = std::min(quickest.value_or(UINT64_MAX), std::max(*m.answer_time, m.silence));
  ranked_member* probed = nullptr;
  for (auto& m : all) {
    auto& s = m.standing;
    s.is_slow = quickest && m.answer_time && *m.answer_time > slow_factor * *quickest + slow_margin_us;
    if (s.is_slow && s.open == 0 && s.merit() == best.merit() && (!probed || s.turn < probed->standing.turn))
      probed = &m;
  }
  if (probes && probed) probed->standing.is_slow = false;
}

} // namespace

std::optional<time_us> member_load::load::answer_time() const {
  if (answers == 0) return std::nullopt;
  return std::ranges::min(std::span{latest}.first(std::min<std::uint64_t>(answers, latest.size())));
}

/// Calls that were under way when the pause began do not make it longer.
void member_load::load::pause(time_ms now, time_ms at_least_ms) {
  failures = member_failures_max;
  if (now < paused_until) return;
  pause_ms = std::clamp(2 * pause_ms, member_pause_min_ms, member_pause_max_ms);
  paused_until = now + std::max(pause_ms, at_least_ms);
}

member_load::load& member_load::load_of(const envelope& message, const identity& node) {
  if (loads_.size() >= member_loads_max) loads_.clear();
  return loads_[{message.destination, node, message.protocol.name}];
}

bool member_load::order(const envelope& message, std::vector<route>& members) {
  const auto& adverts = directory_.adverts();
  const auto key = message.routing.key;
  std::vector<ranked_member> all;
  bool has_any_engine = false;
  for (auto& way : members) {
    const auto& node = way.destination;
    const auto& known = load_of(message, way.next_hop);
    const bool is_remote = way.what != route::kind::local;
    const bool has_engine = !directory_.servers_at(node, message.protocol).empty();
    has_any_engine |= has_engine;
    member_standing s{.is_gone = is_remote && way.by.carrier.empty() && directory_.undialable(node),
                      .cannot_serve = scope_.now() < known.refuses_until,
                      .distrust = UINT8_MAX - directory_.trust_in_member(node, message.protocol)};
    if (s.is_gone && !has_engine) continue;
    if (key != 0) { // callers must agree, although each has its own links and measurements
      s.cannot_serve |= !has_engine && (way.connected || !is_remote);
      s.turn = key_rank(key, node);
    } else {
      s.cannot_serve |= !has_engine;
      s.is_failing = known.is_failing(scope_.now());
      s.is_remote = is_remote;
      s.is_unconnected = is_remote && !way.connected;
      s.disrepute = std::max(0, -adverts.reputation(node, scope_.now()) / 100);
      s.open = known.open;
      s.turn = known.last_copy;
    }
    all.push_back({s, known.answer_time(), known.silence(scope_.now_us), &way});
  }
  if (all.empty()) return false; // one of them may come back while the message waits
  fall_back_on_paused_members(all);
  if (key == 0) mark_slow_members(all, copies_ % slow_probe_calls == 0);
  std::ranges::stable_sort(all, {}, &ranked_member::standing);
  std::vector<route> sorted;
  sorted.reserve(all.size());
  for (const auto& m : all) sorted.push_back(std::move(*m.way));
  members = std::move(sorted);
  return has_any_engine;
}

void member_load::sent(const envelope& message, const identity& node) {
  auto& known = load_of(message, node);
  if (known.open++ == 0) known.awaited_us = scope_.now_us;
  known.last_copy = ++copies_;
}

void member_load::answered(const envelope& message, const identity& node, time_us sent_us) {
  abandoned(message, node);
  auto& known = load_of(message, node);
  known.latest[known.answers++ % known.latest.size()] = scope_.now_us - sent_us;
  known.awaited_us = scope_.now_us;
  known.serves_until = scope_.now() + served_memory_ms;
  known.failures = 0;
  known.pause_ms = known.paused_until = 0;
}

void member_load::failed(const envelope& message, const identity& node) {
  abandoned(message, node);
  auto& known = load_of(message, node);
  if (++known.failures >= member_failures_max) known.pause(scope_.now(), 0);
}

void member_load::missed(const envelope& message, const identity& node, time_us sent_us) {
  abandoned(message, node);
  const auto waited_ms = (scope_.now_us - sent_us) / 1000;
  load_of(message, node).pause(scope_.now(), std::min(member_pause_per_wait * waited_ms, silent_member_pause_max_ms));
}

bool member_load::is_untried(const envelope& message, const identity& node) {
  return scope_.now() >= load_of(message, node).serves_until && !directory_.servers_at(node, message.protocol).empty();
}

void member_load::refused(const envelope& message, const identity& node) {
  abandoned(message, node);
  load_of(message, node).refuses_until = scope_.now() + refusal_memory_ms;
}

void member_load::abandoned(const envelope& message, const identity& node) {
  auto& open = load_of(message, node).open;
  if (open > 0) --open; // the table may have been cleared
}

} // namespace hanse
