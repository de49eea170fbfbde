// See internal/ranking.hpp.
#include "hanse/protocols/routing/internal/ranking.hpp"

#include "hanse/protocols/routing/key_rank.hpp"

#include <tuple>

namespace hanse::internal {

namespace {

/// How likely a candidate is to take the message; better comes first.
enum class candidate_grade : std::uint8_t {
  good,
  doubtful,    ///< it has just refused a message, or no engine is known; its advert may be late
  unreachable, ///< it has an engine, and may come back while the message waits
  not_served,  ///< this node, which knows that it has no engine
  gone,        ///< unreachable, and without an engine
};

/// A paused member comes before a stalled one. It has no work, and may have recovered.
enum class member_health : std::uint8_t { good, paused, stalled };

/// The criteria of ranking.hpp, in their order; smaller is better.
struct standing {
  candidate_grade chances = candidate_grade::good;
  bool is_older = false;
  member_health health = member_health::good;
  bool is_remote = false;
  bool is_unconnected = false;
  int distrust = 0;
  std::int32_t disrepute = 0;
  bool is_slow = false;
  std::pair<std::uint32_t, std::uint32_t> distance = {};
  std::uint64_t open_calls = 0;
  std::uint64_t turn = 0;
  std::pair<std::uint32_t, std::uint32_t> first_distance = {}; ///< orders a domain's members before their first turns
  std::uint64_t tie = 0;
  std::size_t index = 0;
  friend auto operator<=>(const standing&, const standing&) = default;

  /// What goes before speed and load.
  auto merit() const { return std::tie(chances, is_older, health, is_remote, is_unconnected, distrust, disrepute); }
};

/// Spreads requests with different `tie` over equal candidates. A multiplicative mix is enough for that.
std::uint64_t mix(std::uint64_t tie, const identity& id) noexcept {
  auto x = (static_cast<std::uint64_t>(std::hash<identity>{}(id)) ^ tie) * 0x9e3779b97f4a7c15u;
  return x ^ (x >> 32);
}

candidate_grade prospect_of(const candidate_report& c, bool has_key) {
  const auto& status = c.status;
  if (status.is_unreachable) return status.has_engine ? candidate_grade::unreachable : candidate_grade::gone;
  if (status.has_engine) return status.has_refused ? candidate_grade::doubtful : candidate_grade::good;
  if (c.local) return candidate_grade::not_served;
  // Without a link, its adverts may not have come. Other callers know them, and send it the messages with its keys.
  return has_key && !c.connected && !status.has_refused ? candidate_grade::good : candidate_grade::doubtful;
}

standing standing_of(const candidate_report& c, const route_request& request, destination_kind kind) {
  const auto key = request.routing.key;
  standing s{.chances = prospect_of(c, key != 0), .distrust = UINT8_MAX - c.trust};
  if (key != 0) {
    s.turn = key_rank(key, c.destination);
    return s;
  }
  s.is_older = c.status.is_older;
  if (c.status.is_paused) s.health = member_health::paused;
  if (c.status.is_stalled) s.health = member_health::stalled;
  s.is_remote = !c.local;
  s.is_unconnected = !c.local && !c.connected;
  s.disrepute = std::max(0, -c.reputation / reputation_step);
  // Nodes that were measured come first.
  s.first_distance = {c.measured.rtt_us.value_or(UINT32_MAX), c.measured.loss_ppm.value_or(0)};
  if (kind != destination_kind::domain) s.distance = s.first_distance;
  s.open_calls = c.status.open_calls;
  s.turn = c.status.last_turn;
  s.tie = mix(request.tie, c.destination);
  return s;
}

/// Flags the members whose quickest answer took much longer than the slowest answer of another member with the best
/// merit. So jobs of different lengths make no member look slow. A member that keeps us waiting does not count as
/// quick, or it would get all calls when it hangs.
void flag_slow_members(std::vector<standing>& all, std::span<const candidate_report> candidates) {
  const auto best = std::ranges::min(all);
  std::optional<std::uint64_t> quickest;
  for (const auto& s : all)
    if (const auto& status = candidates[s.index].status; status.answer_us && s.merit() == best.merit())
      quickest = std::min(quickest.value_or(UINT64_MAX), std::max(status.slowest_answer_us, status.silence_us));
  if (!quickest) return;
  for (auto& s : all) {
    const auto& c = candidates[s.index];
    const auto expected_us = c.status.answer_us.value_or(c.measured.rtt_us.value_or(0)); // no answer can be quicker
    s.is_slow = expected_us > slow_member_factor * *quickest + slow_member_margin_us;
  }
}

/// Clears the flag of one idle member that would come first if it were not slow: the one that has waited longest.
void probe_slow_member(std::vector<standing>& all, std::span<const candidate_report> candidates, bool is_its_turn) {
  const auto best = std::ranges::min(all);
  standing* probed = nullptr;
  for (auto& s : all)
    if (s.is_slow && s.open_calls == 0 && s.merit() == best.merit() && s.distance <= best.distance &&
        (!probed || s.turn < probed->turn))
      probed = &s;
  if (probed &&
      (is_its_turn || (best.open_calls > 0 && candidates[probed->index].status.idle_ms >= slow_member_idle_ms)))
    probed->is_slow = false;
}

std::string_view setback_of(const standing& s, const member_status& status) {
  if (s.chances == candidate_grade::not_served) return "no engine of this node takes the message";
  if (status.is_unreachable) return "its node cannot be dialled";
  if (s.chances == candidate_grade::doubtful)
    return status.has_engine ? "it has just refused a message" : "it advertises no engine for the protocol";
  if (s.is_older) return "its engine has an older version of the protocol";
  if (s.health == member_health::stalled) return "its answers are overdue";
  if (s.health == member_health::paused) return "it has missed or failed calls, and gets a trial call after a pause";
  if (s.disrepute > 0) return "its node has broken protocols";
  return s.is_slow ? "it answers much more slowly than others" : "";
}

} // namespace

std::vector<ranked_candidate> rank_candidates(std::span<const candidate_report> candidates,
                                              const route_request& request, destination_kind kind) {
  if (candidates.empty()) return {};
  std::vector<standing> all;
  all.reserve(candidates.size());
  for (const auto& c : candidates) {
    all.push_back(standing_of(c, request, kind));
    all.back().index = all.size() - 1;
  }
  if (request.routing.key == 0) {
    flag_slow_members(all, candidates);
    probe_slow_member(all, candidates, request.tie % slow_member_probe_calls == 0);
  }
  std::ranges::sort(all);
  std::vector<ranked_candidate> ranked;
  ranked.reserve(all.size());
  for (const auto& s : all) {
    auto& place = ranked.emplace_back(ranked_candidate{s.index, setback_of(s, candidates[s.index].status)});
    // A call that no member serves must not wait for a member that is gone. A group needs the weights of all members.
    if (kind == destination_kind::domain && s.chances >= candidate_grade::not_served && s.chances > all.front().chances)
      place.hopeless = s.chances == candidate_grade::gone ? errc::unreachable : errc::engine_down;
  }
  return ranked;
}

} // namespace hanse::internal
