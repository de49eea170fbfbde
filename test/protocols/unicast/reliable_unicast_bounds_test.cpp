// Reliable unicast: every limit is tested on both sides. reliable_unicast_sim_test.cpp runs small limits with faults.
#include "protocols/unicast/reliable_unicast_script.hpp"

namespace reliable_unicast_bounds_test {

using namespace hanse;
using namespace hanse::test;

namespace {

constexpr time_ms t0 = script_start;

reliable_config narrow(std::size_t queue, std::size_t queue_bytes = 1'000'000) {
  reliable_config c;
  c.queue_max = queue;
  c.queue_bytes_max = queue_bytes;
  return c;
}

/// A receiver with room for 16 streams, of which the node 'G' has taken its share of eight.
struct crowded_receiver {
  explicit crowded_receiver(char after = 0) {
    for (const char source : std::string_view{"12345678"}) REQUIRE(receive('G', source, after) == errc::none);
    delivered();
  }

  /// Receives the first message from `source` to 'b'. It depends on the first one from `after` to 'b'.
  errc receive(char node, char source, char after = 0) {
    auto m = script_node{}.sent(source, 'b', 1, t0);
    if (after != 0) m.stream->deps.push_back({engine(after), engine('b'), m.stream->epoch, 1, m.expires_ms()});
    return b.machine.receive(std::move(m), t0, b.out, {engine(node), true}).code();
  }

  /// Returns the sources of the messages that were delivered since the last call.
  std::string delivered() {
    b.commit(t0);
    std::string sources;
    for (const auto& d : b.take_all<unicast_deliver>()) sources += letter_of(d.message.source);
    return sources;
  }

  script_node b{reliable_config{.streams_max = 16}};
};

} // namespace

TEST_CASE("reliable unicast: the window limits how many messages are in flight and how many are accepted") {
  script_node a, b;
  for (message_id i = 1; i <= 300; ++i) REQUIRE(a.send('a', 'b', i, t0));
  const auto flight = a.take_all<unicast_transmit>();
  CHECK(flight.size() == stream_window_max);
  auto beyond = *flight.back().message;
  beyond.stream->seq = stream_flight_max + 1;
  CHECK(b.receive(beyond, t0) == errc::queue_full);
  beyond.stream->seq = UINT64_MAX;
  CHECK(b.receive(beyond, t0) == errc::queue_full);
  CHECK(b.deliver(*flight[0].message, t0).size() == 1);
  b.handled(*flight[0].message, t0);
  b.flush(t0);
  for (const auto& c : b.take_all<unicast_transmit_control>()) a.hear(c, t0);
  CHECK(a.told() == lines{"confirmed 1", "transmit a>b#257"});
}

TEST_CASE("reliable unicast: the window also limits bytes, but always allows one message") {
  reliable_config c;
  c.window_bytes_max = 10;
  script_node a{c};
  REQUIRE(a.send('a', 'b', 1, t0, 30'000, std::string(100, 'x')));
  REQUIRE(a.send('a', 'b', 2, t0, 30'000, "y"));
  CHECK(a.take_all<unicast_transmit>().size() == 1);
}

TEST_CASE("reliable unicast: a message is refused if a queue or table is full") {
  script_node a{narrow(2)};
  REQUIRE(a.send('a', 'b', 1, t0));
  REQUIRE(a.send('a', 'b', 2, t0));
  CHECK(a.send('a', 'b', 3, t0).code() == errc::queue_full);
  CHECK(a.send('a', 'c', 4, t0)); // another stream has room
  script_node o{narrow(100, 10)};
  REQUIRE(o.send('a', 'b', 1, t0, 30'000, std::string(8, 'x')));
  CHECK(o.send('a', 'b', 2, t0, 30'000, std::string(3, 'x')).code() == errc::queue_full);
  CHECK(o.send('a', 'b', 2, t0, 30'000, std::string(2, 'x')));
  reliable_config c;
  c.streams_max = 1;
  c.node_bytes_max = 100;
  script_node s{c};
  REQUIRE(s.send('a', 'b', 1, t0, 30'000, "x"));
  CHECK(s.send('a', 'b', 2, t0, 30'000, std::string(100, 'x')).code() == errc::queue_full);
  script_node idle{c};
  CHECK(idle.send('a', 'b', 1, t0, 30'000, std::string(101, 'x'))); // waiting would never make room for it
  CHECK(s.send('a', 'c', 2, t0).code() == errc::table_full);
  CHECK(s.send('a', 'b', 3, t0 + 60'000, 0).code() == errc::expired);
  CHECK(s.machine.stats().queued == 1);
  script_node r{c};
  CHECK(r.receive(a.sent('a', 'd', 7, t0), t0) == errc::none);
  CHECK(r.receive(a.sent('a', 'e', 8, t0), t0) == errc::table_full);
}

TEST_CASE("reliable unicast: a node that has used up its share of streams does not hold up those that depend on it") {
  crowded_receiver r;
  REQUIRE(r.receive('G', 'x', 'y') == errc::table_full);
  REQUIRE(r.receive('H', 'h', 'x') == errc::none);
  CHECK(r.receive('G', 'x', 'y') == errc::none);
  CHECK(r.receive('G', 'z') == errc::table_full); // nobody waits for it
  CHECK(r.delivered().empty());
  CHECK(r.receive('G', 'y') == errc::none);
  CHECK(r.delivered() == "yxh");
}

TEST_CASE("reliable unicast: a node gets no further stream by waiting for it itself") {
  crowded_receiver r{'x'};
  CHECK(r.receive('G', 'x') == errc::table_full);
}

TEST_CASE("reliable unicast: a stream beyond its node's share leaves the reserve free") {
  crowded_receiver r;
  REQUIRE(r.receive('H', 'h', 'x') == errc::none);
  REQUIRE(r.receive('H', 'i', 'y') == errc::none);
  REQUIRE(r.receive('H', 'j', 'z') == errc::none);
  CHECK(r.receive('G', 'x') == errc::none);
  CHECK(r.receive('G', 'y') == errc::table_full);
  CHECK(r.receive('H', 'k') == errc::none);
}

TEST_CASE("reliable unicast: the number of waiting messages is limited, but the next one in order always fits") {
  reliable_config c;
  c.pending_max = 2;
  script_node a, b{c};
  std::vector<envelope> m;
  for (message_id i = 1; i <= 4; ++i) m.push_back(a.sent('a', 'b', i, t0));
  CHECK(b.receive(m[1], t0) == errc::none);
  CHECK(b.receive(m[2], t0) == errc::none);
  CHECK(b.receive(m[3], t0) == errc::queue_full);
  CHECK(b.deliver(m[0], t0).size() == 3);
  CHECK(b.deliver(m[3], t0).size() == 1);
  CHECK(b.machine.stats().pending == 0);
  CHECK(b.machine.stats().pending_bytes == 0);
}

TEST_CASE("reliable unicast: a slow engine gets only a limited number of messages at once") {
  reliable_config c;
  c.open_max = 2;
  script_node a, b{c};
  std::vector<envelope> m;
  for (message_id i = 1; i <= 4; ++i) m.push_back(a.sent('a', 'b', i, t0));
  for (const auto& x : m) CHECK(b.receive(x, t0) == errc::none);
  b.commit(t0);
  CHECK(b.take_all<unicast_deliver>().size() == 2);
  b.handled(m[0], t0);
  b.commit(t0);
  CHECK(b.take_all<unicast_deliver>().size() == 1);
  CHECK(b.machine.stats().open == 2);
}

} // namespace reliable_unicast_bounds_test
