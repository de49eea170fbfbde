// Reliable unicast: what a message depends on, which messages wait for it and how long, and when dependencies are
// dropped. The oracle in reliable_unicast_sim_test.cpp checks the guarantee as a whole.
#include "protocols/unicast/reliable_unicast_script.hpp"

#include "hanse/protocols/unicast/internal/causal_context.hpp"

namespace reliable_unicast_causal_test {

using namespace hanse;
using namespace hanse::test;

namespace {

constexpr time_ms t0 = script_start;
constexpr std::uint64_t epoch0 = t0 * 1000;

/// A message that was not sent by any machine. Any peer could sign one.
envelope forged(char from, char to, std::uint64_t seq, std::vector<causal_dep> deps, std::uint32_t ttl = 30'000) {
  envelope m;
  m.source = engine(from);
  m.destination = engine(to);
  m.id = epoch0 + seq;
  m.protocol = {"test", 1, 0};
  m.sent_ms = t0;
  m.ttl_ms = ttl;
  m.stream = stream_position{epoch0, seq, std::move(deps)};
  return m;
}

causal_dep dep(char from, char to, std::uint64_t seq, time_ms expires = t0 + 30'000, std::uint64_t epoch = epoch0) {
  return {engine(from), engine(to), epoch, seq, expires};
}

} // namespace

TEST_CASE("causal: a message depends on the last unacknowledged message of each other stream") {
  script_node a;
  a.sent('a', 'c', 1, t0, 50'000);
  a.sent('a', 'c', 2, t0, 1000);
  a.sent('a', 'd', 3, t0);
  const auto m = a.sent('a', 'b', 4, t0);
  REQUIRE(m.stream->deps.size() == 2);
  CHECK(describe(m.stream->deps[0]) == "a>c#2");
  CHECK(m.stream->deps[0].expires_ms == t0 + 50'000); // the first message of that stream may arrive until then
  CHECK(describe(m.stream->deps[1]) == "a>d#1");
  CHECK(a.sent('a', 'b', 5, t0).stream->deps.size() == 2); // a message does not depend on its own stream
  CHECK(a.sent('x', 'b', 6, t0).stream->deps.empty());     // nor on streams of other engines
  a.control('c', 'a', unicast_ack{t0 * 1000 + 1, 1, {}, {}, {}, false}, t0);
  CHECK(a.sent('a', 'b', 7, t0).stream->deps.size() == 2);
  a.control('c', 'a', unicast_ack{t0 * 1000 + 1, 2, {}, {}, {}, false}, t0);
  const auto after = a.sent('a', 'b', 8, t0).stream->deps;
  REQUIRE(after.size() == 1);
  CHECK(describe(after[0]) == "a>d#1");
}

TEST_CASE("causal: an engine passes on the dependencies of messages that it received") {
  script_node b;
  const auto m = forged('a', 'b', 1, {dep('a', 'c', 5), dep('x', 'd', 6)});
  REQUIRE(b.deliver(m, t0).size() == 1);
  REQUIRE(b.deliver(forged('e', 'b', 1, {dep('x', 'b', 1, t0)}), t0).size() == 1);
  const auto on = b.sent('b', 'z', 9, t0);
  REQUIRE(on.stream->deps.size() == 2);
  CHECK(describe(on.stream->deps[0]) == "a>c#5");
  CHECK(describe(on.stream->deps[1]) == "x>d#6");
  CHECK(b.sent('q', 'z', 10, t0).stream->deps.empty());
  // An ack by c for a message that depended on a delivery to c proves that delivery.
  const auto to_c = b.sent('b', 'c', 11, t0);
  CHECK(to_c.stream->deps.size() == 3);
  b.control('c', 'b', unicast_ack{to_c.stream->epoch, 1, {}, {}, {}, false}, t0);
  CHECK(b.sent('b', 'y', 12, t0).stream->deps.size() == 2); // x>d and b>z
}

TEST_CASE("causal: if a message expired on arrival, its dependencies do not count as delivered") {
  script_node b;
  REQUIRE(b.deliver(forged('a', 'b', 1, {dep('a', 'c', 5)}), t0).size() == 1);
  const auto to_c = b.sent('b', 'c', 11, t0);
  b.control('c', 'b', unicast_ack{to_c.stream->epoch, 1, {}, {}, {{1, errc::expired}}, false}, t0);
  CHECK(b.told() == lines{"failed 11 expired"});
  CHECK(b.sent('b', 'y', 12, t0).stream->deps.size() == 1);
}

TEST_CASE("causal: the dependencies of an untrusted source delay its own messages, but are not passed on") {
  script_node b;
  const auto m = forged('a', 'b', 1, {dep('a', 'c', 5), dep('x', 'b', 1)});
  CHECK(b.machine.receive(m, t0, b.out, {engine('z'), false}).code() == errc::none);
  b.commit(t0);
  CHECK(b.take_all<unicast_deliver>().empty());
  REQUIRE(b.deliver(forged('x', 'b', 1, {}), t0).size() == 2);
  CHECK(b.sent('b', 'z', 9, t0).stream->deps.empty());
}

TEST_CASE("causal: a message waits only for dependencies that are addressed to the same engine") {
  script_node b;
  CHECK(b.deliver(forged('a', 'b', 1, {dep('x', 'b', 2), dep('y', 'c', 9)}), t0).empty());
  CHECK(b.deliver(forged('a', 'b', 2, {}), t0).empty()); // must follow the first one
  CHECK(b.deliver(forged('z', 'b', 1, {}), t0).size() == 1);
  CHECK(b.deliver(forged('x', 'b', 1, {}), t0).size() == 1);
  const auto all = b.deliver(forged('x', 'b', 2, {}), t0);
  REQUIRE(all.size() == 3);
  CHECK(letter_of(all[0].source) == "x");
  CHECK(letter_of(all[1].source) == "a");
  CHECK(all[2].stream->seq == 2);
}

TEST_CASE("causal: a message stops waiting for a dependency that has expired, which is then refused") {
  script_node b;
  CHECK(b.deliver(forged('a', 'b', 1, {dep('x', 'b', 1, t0 + 500)}), t0).empty());
  b.tick(t0 + 499);
  b.commit(t0 + 499);
  CHECK(b.take_all<unicast_deliver>().empty());
  REQUIRE(b.machine.next_timer());
  CHECK(*b.machine.next_timer() <= t0 + 500);
  b.tick(t0 + 500);
  b.commit(t0 + 500);
  CHECK(b.take_all<unicast_deliver>().size() == 1);
  CHECK(b.receive(forged('x', 'b', 1, {}, 500), t0 + 500) == errc::expired);
}

TEST_CASE("causal: a forged dependency delays only its own stream, and only until the message expires") {
  script_node b;
  CHECK(b.deliver(forged('a', 'b', 1, {dep('x', 'b', 1, INT64_MAX)}, 1000), t0).empty());
  CHECK(b.deliver(forged('a', 'b', 2, {}), t0).empty());
  CHECK(b.deliver(forged('c', 'b', 1, {}), t0).size() == 1);
  b.tick(t0 + 1000);
  b.commit(t0 + 1000);
  auto told = b.told();
  CHECK(std::count(told.begin(), told.end(), "dropped a>b#1 expired") == 1);
  CHECK(std::count(told.begin(), told.end(), "deliver a>b#2") == 1);
}

TEST_CASE("causal: a message stops waiting for earlier messages of a sender that has restarted") {
  script_node b;
  CHECK(b.deliver(forged('a', 'b', 1, {dep('x', 'b', 7, t0 + 30'000, epoch0 - 1)}), t0).empty());
  CHECK(b.deliver(forged('x', 'b', 1, {}), t0).size() == 2);
}

TEST_CASE("causal: a message stops waiting for a cause that a crash has lost, but not for one that is under way") {
  script_node bank, before, after;
  const auto deposit = before.sent('a', 'b', 0, t0);
  REQUIRE(bank.machine.receive(forged('x', 'b', 1, {dep('a', 'b', 1)}), t0, bank.out, {engine('n'), true}));
  bank.commit(t0);
  CHECK(bank.machine.missing_causes().at(0).cause_from == engine('a'));
  bank.take();
  bank.tick(t0 + 2000);
  const auto controls = bank.take_all<unicast_transmit_control>();
  const auto question = std::ranges::find(controls, engine('a'), &unicast_transmit_control::destination);
  REQUIRE(question != controls.end());
  before.hear(*question, t0 + 2000);
  CHECK(before.told().empty());
  after.hear(*question, t0 + 2000);
  bank.hear(after.take_all<unicast_transmit_control>().at(0), t0 + 2000);
  bank.commit(t0 + 2000);
  CHECK(bank.take_all<unicast_deliver>().size() == 1);
  CHECK(bank.deliver(deposit, t0 + 2000).empty());
}

TEST_CASE("causal: strangers that confirm no answers do not hold up an engine's messages to others") {
  script_node a;
  for (int i = 0; i < 2 * static_cast<int>(causal_deps_max); ++i) {
    auto answer = forged('a', static_cast<char>(i + 1), 1, {});
    answer.stream.reset();
    REQUIRE(a.machine.send(std::move(answer), t0, a.out, {engine('s'), false}));
  }
  a.take();
  CHECK(a.sent('a', 'z', 2, t0).stream->deps.empty());
}

TEST_CASE("causal: a message with too many dependencies waits until probes show that some were delivered") {
  script_node a;
  for (char to = 'A'; to < 'A' + static_cast<char>(causal_deps_max) + 1; ++to)
    REQUIRE(a.deliver(forged(to, 'a', 1, {dep(to, 'z', 1)}), t0).size() == 1);
  a.take();
  REQUIRE(a.send('a', 'b', 1, t0));
  REQUIRE(a.send('a', 'b', 2, t0));
  CHECK(a.take_all<unicast_transmit>().empty());
  CHECK(a.machine.stats().queued == 2);
  a.tick(t0 + 100);
  std::vector<unicast_transmit_control> probes;
  for (auto& c : a.take_all<unicast_transmit_control>())
    if (std::holds_alternative<unicast_probe>(*decode_unicast_control(c.body))) probes.push_back(c);
  REQUIRE(probes.size() == 1);
  CHECK(letter_of(probes[0].destination) == "z");

  script_node z;
  REQUIRE(z.deliver(forged('A', 'z', 1, {}), t0).size() == 1);
  // released, but it does not count until its mark is durable
  CHECK(z.receive(forged('B', 'z', 1, {}), t0) == errc::none);
  z.flush(t0);
  z.take();
  z.hear(probes[0], t0);
  CHECK(z.told() == lines{"tell z>a settled A#1"});
  z.hear(probes[0], t0);
  a.hear(z.take_all<unicast_transmit_control>().at(0), t0 + 200);
  const auto sent = a.take_all<unicast_transmit>();
  REQUIRE(sent.size() == 2);
  CHECK(sent[0].message->stream->deps.size() == causal_deps_max);
  CHECK(sent[1].message->stream->deps.size() == causal_deps_max);
}

TEST_CASE("causal: too many dependencies on messages of durable engines delay a message once, and others stay") {
  reliable_config c;
  c.is_durable = [](const identity& id) { return id == engine('d') || id == engine('e'); };
  script_node a{c};
  const auto learn = [&a](char source, std::uint64_t seq, time_ms now) {
    std::vector<causal_dep> deps;
    for (char dead = 'A'; dead < 'A' + 20; ++dead) deps.push_back(dep(source, dead, 1));
    REQUIRE(a.deliver(forged(source, 'a', seq, deps), now).size() == 1);
  };
  for (const char source : {'d', 'e', 'p'}) learn(source, 1, t0);
  REQUIRE(a.send('a', 'b', 1, t0));
  a.tick(t0 + 1999);
  CHECK(a.take_all<unicast_transmit>().empty());
  a.tick(t0 + 2000);
  const auto sent = a.take_all<unicast_transmit>();
  REQUIRE(sent.size() == 1);
  CHECK(sent[0].message->stream->deps.size() == 20);
  CHECK(std::ranges::count(sent[0].message->stream->deps, engine('p'), &causal_dep::source) == 20);

  learn('d', 2, t0 + 2000); // the same positions again
  REQUIRE(a.deliver(forged('e', 'a', 2, {dep('e', 'A', 2)}), t0 + 2000).size() == 1);
  CHECK(a.sent('a', 'b', 2, t0 + 2000).stream->deps.size() == 21);

  learn('q', 1, t0 + 2000);
  REQUIRE(a.send('a', 'c', 3, t0 + 2000));
  a.tick(t0 + 20'000);
  for (const auto& t : a.take_all<unicast_transmit>()) CHECK(t.message->destination != engine('c'));
}

TEST_CASE("causal: a probe confirms messages that were delivered or ended, but not those that only expired") {
  script_node z;
  REQUIRE(z.deliver(forged('a', 'z', 1, {}), t0).size() == 1);
  std::vector<unicast_mark> marks{{engine('a'), epoch0 - 5, 9, t0 + 100}, // of an earlier epoch
                                  {engine('a'), epoch0, 1, t0 + 100},
                                  {engine('a'), epoch0, 2, t0 + 100},
                                  {engine('b'), epoch0, 1, t0},
                                  {engine('c'), epoch0, 1, t0 + 1}};
  z.take();
  z.control('q', 'z', unicast_probe{marks}, t0);
  CHECK(z.told() == lines{"tell z>q settled a#9 a#1"});
}

TEST_CASE("causal: a dependency is kept after its expiry for as long as clocks may differ") {
  script_node b;
  REQUIRE(b.deliver(forged('a', 'b', 1, {dep('a', 'c', 1, t0 + 1000)}), t0).size() == 1);
  CHECK(b.sent('b', 'x', 2, t0 + 1000 + clock_skew_max_ms).stream->deps.size() == 1);
  // a>c has expired; only b>x is left
  CHECK(b.sent('b', 'y', 3, t0 + 1001 + clock_skew_max_ms).stream->deps.size() == 1);
}

TEST_CASE("causal: no message waits for one that was given up before it was sent") {
  reliable_config c;
  c.window_bytes_max = 1;
  script_node a{c};
  a.sent('a', 'c', 1, t0, 1000);
  REQUIRE(a.send('a', 'c', 2, t0, 1000));        // waits for the window
  const auto waits_for = [](const envelope& m) { // the position in the stream to c that `m` waits for
    for (const auto& d : m.stream->deps)
      if (d.destination == engine('c')) return d.seq;
    return std::uint64_t{0};
  };
  CHECK(waits_for(a.sent('a', 'b', 3, t0)) == 2);
  a.tick(t0 + 1000);
  CHECK(waits_for(a.sent('a', 'd', 4, t0 + 1000)) == 1);
}

TEST_CASE("causal: an engine without room for more dependencies gets no message that would add some") {
  reliable_config c;
  c.context_max = 40;
  script_node b{c};
  std::vector<causal_dep> many;
  for (char x = 'A'; x < 'A' + 30; ++x) many.push_back(dep(x, 'z', 1));
  REQUIRE(b.deliver(forged('a', 'b', 1, many), t0).size() == 1);
  CHECK(b.deliver(forged('c', 'b', 1, many), t0).empty());
  for (std::size_t i = 0; b.machine.stats().streams_out < 10; ++i)
    REQUIRE(b.send('b', static_cast<char>('0' + i), i + 1, t0));
  CHECK(b.send('b', 'y', 99, t0).code() == errc::queue_full);
  CHECK(b.send('b', '0', 100, t0)); // a new stream has no room, but an open one has
  std::vector<unicast_mark> marks;
  for (const auto& d : many) marks.push_back({d.source, d.epoch, d.seq, d.expires_ms});
  b.control('z', 'b', unicast_settled{marks}, t0);
  b.tick(t0 + 100);
  b.commit(t0 + 100);
  CHECK(b.take_all<unicast_deliver>().size() == 1);
}

TEST_CASE("causal: a local message passes on dependencies, unless one is still on its way to the receiver") {
  script_node n;
  n.sent('a', 'z', 1, t0);
  CHECK(n.machine.pass_context(engine('a'), engine('b'), t0));
  CHECK(n.sent('b', 'y', 2, t0).stream->deps.size() == 1);
  CHECK(n.machine.pass_context(engine('q'), engine('b'), t0)); // q has no context to pass on
  const auto remote = n.sent('a', 'c', 3, t0);
  CHECK_FALSE(n.machine.pass_context(engine('a'), engine('c'), t0));
  REQUIRE(n.deliver(remote, t0).size() == 1); // c is on this node, too
  CHECK(n.machine.pass_context(engine('a'), engine('c'), t0));
}

TEST_CASE("causal: two messages with too many dependencies never wait for each other") {
  // Both messages depend on more than they can carry. When some dependencies settle, they must count for both messages,
  // although the streams go on.
  script_node a;
  for (char to = 'A'; to < 'A' + static_cast<char>(causal_deps_max) + 1; ++to)
    REQUIRE(a.send('a', to, static_cast<message_id>(to), t0));
  a.take();
  REQUIRE(a.send('a', 'x', 200, t0)); // it has 33 dependencies
  for (char to = 'A'; to < 'A' + static_cast<char>(causal_deps_max) + 1; ++to)
    REQUIRE(a.send('a', to, 300 + static_cast<message_id>(to), t0)); // these also depend on the message to x
  CHECK(a.take_all<unicast_transmit>().empty());
  for (char to = 'A'; to < 'A' + 3; ++to)
    a.control(to, 'a', unicast_ack{t0 * 1000 + static_cast<message_id>(to), 1, {}, {}, {}, false}, t0 + 1);
  bool found = false;
  for (const auto& t : a.take_all<unicast_transmit>()) found |= t.message->destination == engine('x');
  CHECK(found);
}

TEST_CASE("causal context: each stream has one entry, with its newest message and its latest expiry") {
  internal::causal_context c;
  CHECK(c.add(dep('a', 'b', 3, t0 + 5)));
  CHECK_FALSE(c.add(dep('a', 'b', 2, t0 + 4)));
  CHECK(c.add(dep('a', 'b', 2, t0 + 9)));
  CHECK(c.add(dep('a', 'b', 1, t0 + 1, epoch0 + 1)));
  REQUIRE(c.size() == 1);
  CHECK(c.all()[0] == dep('a', 'b', 1, t0 + 9, epoch0 + 1));
  CHECK(c.add(dep('a', 'a', 1)));
  CHECK(c.all()[0].destination == engine('a'));
  CHECK(c.without(engine('a'), engine('a')).size() == 1);
  CHECK_FALSE(c.prune(engine('a'), engine('c'), epoch0, 9));
  CHECK(c.prune(engine('a'), engine('b'), epoch0, 9));
  CHECK(c.size() == 2); // the acks were for an older epoch
  CHECK(c.live(dep('a', 'b', 1, 0, epoch0 + 1)));
  CHECK_FALSE(c.live(dep('a', 'b', 9)));
  CHECK(c.prune(engine('a'), engine('b'), epoch0 + 1, 1));
  CHECK(c.size() == 1);
  c.keep_settled(true);
  CHECK(c.prune(engine('a'), engine('a'), epoch0, 1));
  CHECK(c.size() == 1);
  CHECK(c.live_size() == 0);
  CHECK(c.all().empty());
  CHECK(c.add(dep('a', 'a', 2)));
  CHECK_FALSE(c.live(dep('a', 'a', 1)));
  CHECK(c.live(dep('a', 'a', 2)));
  CHECK(c.live_size() == 1);
}

} // namespace reliable_unicast_causal_test
