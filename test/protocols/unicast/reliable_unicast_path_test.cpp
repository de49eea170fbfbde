// Reliable streams on slow and long paths: copies, the ttl of patient messages, and wide flights.
#include "protocols/unicast/reliable_unicast_script.hpp"

#include <set>

namespace reliable_unicast_path_test {

using namespace hanse;
using namespace hanse::test;

namespace {

constexpr time_ms t0 = script_start;

reliable_config on_path(const hanse::internal::path_state& path) {
  reliable_config config;
  config.queue_max = 100'000;
  config.path_to = [&path](const identity&) { return path; };
  return config;
}

/// Runs the timers of a node, and returns its effects.
lines told_until(script_node& node, time_ms until) {
  while (node.machine.next_timer().value_or(UINT64_MAX) <= until) node.tick(*node.machine.next_timer());
  return node.told();
}

/// Sends 6000 messages, of which the receiving engine fails every 700th. A round takes 100 ms, and loses all its
/// messages or all its acks with a chance of one in eight.
struct wide_stream {
  explicit wide_stream(std::uint64_t seed) : random{seed} {
    for (message_id i = 1; i <= count; ++i) REQUIRE(a.send('a', 'b', i, t0, ttl_max_ms));
    for (time_ms now = t0; outcomes.size() < count && now < t0 + 600'000; now += 100) {
      a.tick(now);
      carry_messages(now);
      carry_acks(now);
    }
  }

  static errc result_of(std::uint64_t seq) { return seq % 700 == 0 ? errc::bad_value : errc::none; }

  void carry_messages(time_ms now) {
    const bool is_lost = random.below(8) == 0;
    std::size_t flight = 0;
    for (const auto& effect : a.take()) {
      if (const auto* t = std::get_if<unicast_transmit>(&effect)) {
        widest = std::max(widest, ++flight);
        if (!is_lost) (void)b.receive(*t->message, now);
      } else if (const auto* c = std::get_if<unicast_transmit_control>(&effect)) {
        if (!is_lost) b.hear(*c, now);
      } else if (const auto* confirmed = std::get_if<unicast_confirmed>(&effect)) {
        outcomes[confirmed->id - t0 * 1000] = errc::none;
      } else if (const auto* failed = std::get_if<unicast_failed>(&effect)) {
        outcomes[failed->id - t0 * 1000] = failed->why.code;
      }
    }
  }

  void carry_acks(time_ms now) {
    const bool is_lost = random.below(8) == 0;
    for (time_ms at = now; at < now + 50; ++at) {
      b.tick(at);
      b.commit(at);
      for (const auto& effect : b.take()) {
        if (const auto* c = std::get_if<unicast_transmit_control>(&effect); c && !is_lost) a.hear(*c, now + 99);
        const auto* d = std::get_if<unicast_deliver>(&effect);
        if (!d) continue;
        const auto& place = *d->message.stream;
        REQUIRE(place.seq == ++delivered);
        b.machine.handled({engine('a'), engine('b'), place.epoch, place.seq}, result_of(place.seq), at, b.out);
      }
    }
  }

  static constexpr std::uint64_t count = 6000;
  seeded_random random;
  hanse::internal::path_state path{.round_trip_ms = 100, .is_linked = true, .takes_wide_streams = true};
  script_node a{on_path(path)}, b;
  std::map<std::uint64_t, errc> outcomes;
  std::uint64_t delivered = 0;
  std::size_t widest = 0;
};

} // namespace

TEST_CASE("reliable unicast: a message is repeated only after its link has carried it") {
  hanse::internal::path_state path{.unread_since_ms = t0, .is_linked = true};
  script_node a{on_path(path)};
  (void)a.sent('a', 'b', 1, t0);
  CHECK(told_until(a, t0 + 20'000).empty());
  path.unread_since_ms = UINT64_MAX;
  CHECK(told_until(a, t0 + 22'500) == lines{"transmit again a>b#1"});
}

TEST_CASE("reliable unicast: a large message that the destination holds is not sent again to get an ack") {
  script_node a;
  REQUIRE(a.send('a', 'b', 1, t0, 30'000, std::string(100'000, 'x')));
  const auto epoch = a.take_all<unicast_transmit>().at(0).message->stream->epoch;
  a.control('b', 'a', unicast_ack{epoch, 0, {}, {true}, {}, false}, t0 + 10);
  CHECK(told_until(a, t0 + 7000) == lines{"tell a>b skip to 1"});
}

TEST_CASE("reliable unicast: on a busy link, a large message is repeated only after an ack has shown that it is lost") {
  const hanse::internal::path_state path{.progress_ms = t0 + 30'000, .is_linked = true};
  script_node a{on_path(path)};
  REQUIRE(a.send('a', 'b', 1, t0, 60'000, std::string(100'000, 'x')));
  const auto epoch = a.take_all<unicast_transmit>().at(0).message->stream->epoch;
  const auto asked = told_until(a, t0 + 20'000);
  CHECK(std::set(asked.begin(), asked.end()) == std::set<std::string>{"tell a>b skip to 1"});
  a.control('b', 'a', unicast_ack{epoch, 0, {}, {}, {}, false}, t0 + 20'000);
  CHECK(told_until(a, t0 + 26'500).at(0) == "transmit again a>b#1");
}

TEST_CASE("reliable unicast: a patient message lives while its link makes progress, and no longer") {
  hanse::internal::path_state path{.unread_since_ms = t0, .is_linked = true};
  script_node a{on_path(path)}, plain;
  auto m = plain.sent('a', 'b', 1, t0);
  m.body = shared_bytes{bytes(900'000)};
  CHECK(a.machine.ttl_for(m, t0) == 30'000);
  m.transport.patient = true;
  REQUIRE(a.machine.send(m, t0, a.out));
  CHECK(a.take_all<unicast_transmit>().at(0).message->ttl_ms == 240'000);
  path.progress_ms = t0 + 25'000;
  CHECK(told_until(a, t0 + 54'999).empty());
  CHECK(told_until(a, t0 + 55'000) == lines{"failed 1 timed_out", "tell a>b skip to 2"});
}

TEST_CASE(
    "reliable unicast: a stream goes on past an old error after a skip, or at once for a peer without wide streams") {
  for (const bool is_wide : {false, true}) {
    const hanse::internal::path_state path{.is_linked = true, .takes_wide_streams = is_wide};
    script_node a, b{on_path(path)};
    auto m = a.sent('a', 'b', 1, t0);
    for (auto& place = *m.stream; place.seq <= stream_window_max; ++place.seq) {
      REQUIRE(b.deliver(m, t0).size() == 1);
      const auto result = place.seq == 1 ? errc::bad_value : errc::none;
      b.machine.handled({m.source, m.destination, place.epoch, place.seq}, result, t0, b.out);
    }
    CHECK(b.deliver(m, t0).size() == (is_wide ? 0 : 1));
    b.control('a', 'b', unicast_skip{m.stream->epoch, 2}, t0);
    b.commit(t0);
    CHECK(b.machine.stats().delivered == stream_window_max + 1);
  }
}

TEST_CASE("reliable unicast: a wide flight keeps its order, and no error is lost with the acks") {
  for (std::uint64_t seed = 1; seed <= 3; ++seed) {
    INFO("seed ", seed);
    const wide_stream s{seed};
    CHECK(s.widest > 2 * stream_window_max);
    CHECK(s.outcomes.size() == wide_stream::count);
    CHECK(std::ranges::all_of(s.outcomes, [](const auto& o) { return o.second == wide_stream::result_of(o.first); }));
  }
}

} // namespace reliable_unicast_path_test
