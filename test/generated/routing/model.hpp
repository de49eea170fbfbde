// A small model of where a call may go, written from docs/reference/routing.md. It shares no code with the router,
// except the hash of routing keys.
#pragma once

#include <hanse/protocols/routing/key_rank.hpp>
#include <hanse/protocols/routing/routing.hpp>

#include <map>

namespace routes {

using hanse::time_ms;

enum class target : std::uint8_t { engine, any_of_group, two_of_group, domain };
enum class condition : std::uint8_t { healthy, slow, hanging, dead };

struct call {
  target to = target::engine;
  std::size_t engine = 0; ///< the server, for target::engine
  hanse::routing_preferences routing;
  bool is_reliable = false, is_hedged = false;

  std::size_t answers_needed() const { return to == target::two_of_group ? 2 : 1; }
};

/// The caller's circuit breaker is certainly open until the first time, and certainly closed after the second.
struct pause_window {
  time_ms sure_until = 0, maybe_until = 0, missed_ms = 0;
  std::size_t sure_misses = 0, maybe_misses = 0; ///< since the server's last answer
};

/// What the caller has at least saved for second copies, in calls.
struct hedge_budget {
  std::uint64_t credit = 100;

  /// Returns whether a hedged call certainly gets a second copy if it needs one.
  bool note_call(bool is_sent, bool is_late) {
    if (is_sent) credit = std::min<std::uint64_t>(credit + 1, 100);
    const bool is_enough = credit >= 10;
    if (is_late) credit = is_enough ? credit - 10 : 0;
    return is_enough;
  }
};

struct server {
  std::string name;
  hanse::identity node, engine;
  time_ms round_trip_ms = 0;
  std::uint8_t node_trust = hanse::trust_default, engine_trust = hanse::trust_default;
  condition state = condition::healthy;
  bool was_slow = false;
  std::map<target, pause_window> pauses = {};

  bool works() const { return state == condition::healthy || state == condition::slow; }

  std::uint8_t trust() const {
    const bool inherits = engine_trust == hanse::trust_default || node_trust == hanse::trust_banned;
    return inherits ? node_trust : engine_trust;
  }

  /// Whether trust and the constraints let the call reach this server.
  bool is_allowed(const call& c) const {
    return trust() != hanse::trust_banned && trust() >= c.routing.trust_min &&
           (c.routing.rtt_max_ms == 0 || round_trip_ms <= c.routing.rtt_max_ms);
  }

  /// A server gets a trial call as soon as it has a new link.
  void note_new_link() {
    for (auto& [to, pause] : pauses) pause.sure_until = 0;
  }

  /// The second missed call in a row begins a pause. A call that waited for half of 10 s begins a pause of 50 s, and
  /// one that waited longer a pause of 60 s. A pause that is running does not grow.
  void note_missed_call(target to, time_ms now, bool is_certain) {
    auto& pause = pauses[to];
    if (is_certain && pause.sure_misses++ > 0 && now > pause.maybe_until + 12'000) pause.sure_until = now + 45'000;
    if (pause.maybe_misses++ > 0) pause.maybe_until = now + 62'000;
    pause.missed_ms = now;
  }
};

/// Returns why `other` must get the call before `asked`, or "" if it need not. Both are allowed and alive.
inline std::string reason_to_prefer(server& other, server& asked, const call& c, time_ms now) {
  const auto key = c.routing.key;
  if (key == 0) {
    if (now < other.pauses[c.to].maybe_until) return "";
    if (now < asked.pauses[c.to].sure_until) return "a member that hangs loses its place";
  }
  if (other.trust() != asked.trust()) return other.trust() > asked.trust() ? "the most trusted member comes first" : "";
  if (key != 0) {
    const auto rank = [&](const server& s) { return hanse::key_rank(key, c.to == target::domain ? s.node : s.engine); };
    return rank(other) < rank(asked) ? "a routing key chooses the member" : "";
  }
  const bool is_nearer = c.to != target::domain && !other.was_slow && other.round_trip_ms < asked.round_trip_ms;
  return is_nearer ? "the nearest member of a group comes first" : "";
}

} // namespace routes
