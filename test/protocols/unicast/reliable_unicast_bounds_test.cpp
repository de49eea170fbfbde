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
