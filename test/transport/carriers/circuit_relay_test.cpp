// A relay's circuits: how it shares its rate, and what it keeps for ends that break the rules.
#include "hanse/transport/carriers/circuit_relay.hpp"

#include "transport/pool/pool_bench.hpp"

namespace circuit_relay_test {

using namespace hanse;
using namespace hanse::internal;
using kind = circuit_message::kind;

namespace {

circuit_direction lane_of(std::uint32_t from, std::uint32_t to, std::uint64_t number = 1) {
  return {test::peer_number(from), test::peer_number(to), number};
}

struct relay_bench {
  explicit relay_bench(const circuit_rates& rates) : relay(rates) {}

  void open(const circuit_direction& id) {
    REQUIRE(relay.open(id, false, now, out));
    REQUIRE(relay.start(id));
  }

  expected<unit> send(const circuit_direction& id, std::size_t size = circuit_data_max) {
    const bytes data(size);
    return relay.take(id.from, {false, id.to, id.number, kind::data, std::exchange(sent[id], sent[id] + size), data},
                      out);
  }

  void acknowledge(const circuit_direction& id, const circuit_ack& ack) {
    const auto body = circuit_message{false, id.from, id.number}.encoded_with(ack);
    REQUIRE(relay.take(id.to, *circuit_message::decode(body), out));
  }

  /// Each lane's sender keeps its window full, and its receiver acknowledges at once.
  void run(const std::vector<circuit_direction>& busy, time_ms duration) {
    for (const auto end = now + duration; now < end; now = std::max(now + 1, relay.next_timer().value_or(0))) {
      for (const auto& id : busy)
        while (sent[id] + circuit_data_max <= acked[id].taken + circuit_window_min) REQUIRE(send(id));
      relay.flush(now, out);
      deliver();
    }
  }

  void deliver() {
    while (!out.empty())
      for (const auto& [to, body] : std::exchange(out, {})) {
        const auto m = *circuit_message::decode(body);
        const circuit_direction id{m.other, to, m.number};
        if (m.what == kind::ack) acked[id.reversed()] = *m.ack();
        if (m.what == kind::close) closed[id] = m.reason();
        if (m.what != kind::data) continue;
        REQUIRE(!closed.contains(id));
        REQUIRE(m.value == std::exchange(arrived[id], arrived[id] + m.data.size()));
        acknowledge(id, {arrived[id]});
      }
  }

  circuit_relay relay;
  circuit_relay::messages out;
  time_ms now = 1'000'000;
  std::map<circuit_direction, std::uint64_t> sent, arrived;
  std::map<circuit_direction, circuit_ack> acked;
  std::map<circuit_direction, error> closed;
};

} // namespace

TEST_CASE("a relay slows a circuit to its sender's rate, and never ends it for that") {
  relay_bench b{{100'000, 1'000'000}};
  const auto id = lane_of(1, 2);
  b.open(id);
  b.run({id}, 120'000);
  CHECK(b.arrived[id] > 11'500'000);
  CHECK(b.arrived[id] < 12'100'000);
  CHECK(b.closed.empty());
}

TEST_CASE("senders share a relay equally, however many circuits each has") {
  relay_bench b{{1'000'000, 200'000}};
  const std::vector busy{lane_of(1, 9), lane_of(2, 7), lane_of(2, 8), lane_of(2, 9)};
  for (const auto& id : busy) b.open(id);
  b.run(busy, 30'000);
  CHECK(static_cast<double>(b.arrived[busy[0]]) == doctest::Approx(3'000'000).epsilon(0.05));
  for (std::size_t i = 1; i < busy.size(); ++i)
    CHECK(static_cast<double>(b.arrived[busy[i]]) == doctest::Approx(1'000'000).epsilon(0.05));
}

TEST_CASE("what a node has sent still arrives after it has left its relay") {
  relay_bench b{{10'000, 10'000}};
  const auto id = lane_of(1, 2);
  b.open(id);
  REQUIRE(b.send(id));
  b.relay.link_lost(id.from, b.out);
  b.run({}, 5000);
  CHECK(b.arrived[id] == circuit_data_max);
  CHECK(b.closed[id] == errc::link_closed);
}

TEST_CASE("a relay ends a circuit whose sender exceeds its window") {
  relay_bench b{{10'000, 10'000}};
  const auto id = lane_of(1, 2);
  b.open(id);
  for (std::size_t i = 0; i < circuit_window_min / circuit_data_max; ++i) REQUIRE(b.send(id));
  CHECK(b.send(id, 1).code() == errc::bad_value);
  b.deliver();
  CHECK(b.closed.size() == 2);
  CHECK(!b.relay.next_timer());
}

TEST_CASE("two nodes cannot grant each other more than their shares of the relay's memory") {
  relay_bench b{{10'000, 10'000}};
  std::uint64_t granted = 0;
  for (std::uint32_t to = 2; to < 40; ++to) {
    b.open(lane_of(1, to));
    b.acknowledge(lane_of(1, to), {0, UINT32_MAX});
    b.deliver();
    granted += b.acked[lane_of(1, to)].granted - circuit_window_min;
  }
  CHECK(granted > circuit_window_max);
  CHECK(granted <= relayed_grants_max / 2);
}

TEST_CASE("a node that opens many circuits leaves places for others") {
  relay_bench b{{10'000, 10'000}};
  std::size_t opened = 0;
  for (std::uint32_t to = 2; to < 600; ++to, b.now += 100)
    opened += b.relay.open(lane_of(1, to), false, b.now, b.out) ? 1 : 0;
  CHECK(opened == relayed_circuits_per_node_max);
  for (std::uint64_t number = 0; number < 10; ++number) b.open(lane_of(2, 3, number));
  b.deliver();
  CHECK(b.closed.size() == 2 * (10 - relayed_circuits_per_pair_max));
}

} // namespace circuit_relay_test
