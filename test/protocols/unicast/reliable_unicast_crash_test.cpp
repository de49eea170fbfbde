// Reliable unicast across kill -9, step by step. A message without a durable mark is delivered again. One with a mark
// that was perhaps handled is in doubt, and one that was durably handled is acknowledged. Nothing is delivered twice.
#include "protocols/unicast/reliable_unicast_script.hpp"

namespace reliable_unicast_crash_test {

using namespace hanse;
using namespace hanse::test;

namespace {

constexpr time_ms t0 = script_start;

/// Retransmits `m` to `b` and returns what the sender `a` learns.
lines retransmit(script_node& a, script_node& b, const envelope& m, time_ms now) {
  CHECK(b.receive(m, now) == errc::none);
  b.commit(now);
  lines heard;
  for (auto& e : b.take()) {
    if (const auto* c = std::get_if<unicast_transmit_control>(&e)) a.hear(*c, now);
    if (std::holds_alternative<unicast_deliver>(e)) heard.push_back("delivered");
  }
  for (auto& line : a.told()) heard.push_back(line);
  return heard;
}

/// Carries a first message all the way, so that the stream's epoch is durable.
void begin_stream(script_node& a, script_node& b, char from, char to) {
  REQUIRE(a.send(from, to, 1, t0));
  settle({{from, &a}, {to, &b}}, t0);
}

envelope as_reply(envelope m) {
  m.kind = message_kind::reply;
  return m;
}

} // namespace

TEST_CASE("reliable unicast crash: an answer is delivered before its mark is durable, but acknowledged after it") {
  script_node a, b;
  begin_stream(a, b, 'a', 'b');
  const auto m = as_reply(a.sent('a', 'b', 2, t0));
  CHECK(b.receive(m, t0) == errc::none);
  b.handled(m, t0);
  b.flush(t0);
  const auto token = b.write();
  CHECK(b.told() == lines{"deliver a>b#2", "persist 2 (1 records)"});
  b.machine.persisted(token, t0, b.out);
  b.flush(t0);
  CHECK(b.told() == lines{"tell b>a ack settled 2"});
  CHECK(b.machine.stats().open == 0);
  CHECK(retransmit(a, b, m, t0 + 1000) == lines{"confirmed 2"});
}

TEST_CASE("reliable unicast crash: an answer does not overtake an earlier message that waits for its mark") {
  script_node a, b, c;
  begin_stream(a, b, 'a', 'b');
  begin_stream(c, b, 'c', 'b');
  const auto first = a.sent('a', 'b', 2, t0);
  envelope second;
  SUBCASE("in its stream") {
    second = a.sent('a', 'b', 3, t0);
  }
  SUBCASE("on which it depends") {
    REQUIRE(c.deliver(a.sent('a', 'c', 3, t0), t0).size() == 1);
    second = c.sent('c', 'b', 4, t0);
  }
  CHECK(b.receive(first, t0) == errc::none);
  CHECK(b.receive(as_reply(second), t0) == errc::none);
  CHECK(b.told().empty());
  b.commit(t0);
  const auto delivered = b.take_all<unicast_deliver>();
  REQUIRE(delivered.size() == 2);
  CHECK(delivered[0].message.id == first.id);
  CHECK(delivered[1].message.id == second.id);
}

TEST_CASE("reliable unicast crash: a message without a durable mark is delivered after the restart") {
  script_node a, b;
  const auto m = a.sent('a', 'b', 1, t0);
  CHECK(b.receive(m, t0) == errc::none);
  b.flush(t0); // the commit does not reach the disk
  b.crash();
  CHECK(retransmit(a, b, m, t0 + 1000) == lines{"delivered"});
}

TEST_CASE("reliable unicast crash: a message with a durable mark that was not delivered is in doubt") {
  script_node a, b;
  const auto m = a.sent('a', 'b', 1, t0);
  CHECK(b.receive(m, t0) == errc::none);
  b.flush(t0);
  b.write(); // durable but not reported: the message was not delivered, but nobody can tell that later
  b.crash();
  CHECK(retransmit(a, b, m, t0 + 1000) == lines{"failed 1 in_doubt"});
  CHECK(b.deliver(m, t0 + 2000).empty());
}

TEST_CASE("reliable unicast crash: a delivered message is in doubt unless it was durably handled") {
  for (const bool handled : {false, true}) {
    script_node a, b;
    const auto m = a.sent('a', 'b', 1, t0);
    REQUIRE(b.deliver(m, t0).size() == 1);
    if (handled) b.handled(m, t0);
    b.crash();
    CHECK(retransmit(a, b, m, t0 + 1000) == lines{"failed 1 in_doubt"});
  }
}

TEST_CASE("reliable unicast crash: a durably handled message is acknowledged, with its error if it had one") {
  for (const auto result : {errc::none, errc::schema_mismatch}) {
    script_node a, b;
    const auto m = a.sent('a', 'b', 1, t0);
    REQUIRE(b.deliver(m, t0).size() == 1);
    b.handled(m, t0, result);
    b.tick(t0 + b.config.handled_lazy_ms); // writes the mark even if there is no other commit
    b.write();
    b.crash();
    CHECK(retransmit(a, b, m, t0 + 2000) == lines{result == errc::none ? "confirmed 1" : "failed 1 schema_mismatch"});
  }
}

TEST_CASE("reliable unicast crash: the next commit of any stream makes handled messages durable") {
  script_node a, b;
  const auto m = a.sent('a', 'b', 1, t0);
  const auto other = a.sent('c', 'd', 2, t0);
  REQUIRE(b.deliver(m, t0).size() == 1);
  b.handled(m, t0);
  REQUIRE(b.deliver(other, t0 + 1).size() == 1);
  b.crash();
  CHECK(retransmit(a, b, m, t0 + 1000) == lines{"confirmed 1"});
}

TEST_CASE("reliable unicast crash: a message in doubt does not delay the next ones") {
  script_node a, b;
  const auto first = a.sent('a', 'b', 1, t0);
  const auto second = a.sent('a', 'b', 2, t0);
  REQUIRE(b.deliver(first, t0).size() == 1);
  b.crash();
  CHECK(b.deliver(second, t0 + 10).size() == 1);
  b.handled(second, t0 + 11);
  b.flush(t0 + 11);
  for (const auto& c : b.take_all<unicast_transmit_control>()) a.hear(c, t0 + 12);
  CHECK(a.told() == lines{"failed 1 in_doubt", "confirmed 2"});
}

TEST_CASE("reliable unicast crash: messages that the receiver held are lost in a crash and sent again") {
  script_node a, b;
  const auto first = a.sent('a', 'b', 1, t0);
  const auto second = a.sent('a', 'b', 2, t0);
  CHECK(b.receive(second, t0) == errc::none);
  b.flush(t0);
  for (const auto& c : b.take_all<unicast_transmit_control>()) a.hear(c, t0 + 1);
  b.crash();
  CHECK(b.deliver(first, t0 + 100).size() == 1);
  b.handled(first, t0 + 100);
  b.flush(t0 + 100);
  // this ack no longer says that the second message is held
  for (const auto& c : b.take_all<unicast_transmit_control>()) a.hear(c, t0 + 101);
  a.take();
  std::size_t again = 0;
  for (auto now = t0 + 102; now < t0 + 2500; now += 50) {
    a.tick(now);
    for (const auto& t : a.take_all<unicast_transmit>()) again += t.message->stream->seq == 2;
  }
  CHECK(again > 0);
}

TEST_CASE("reliable unicast crash: a restarted sender begins a new epoch, and messages of the old one are refused") {
  script_node a, b;
  const auto first = a.sent('a', 'b', 1, t0);
  const auto second = a.sent('a', 'b', 2, t0);
  const auto third = a.sent('a', 'b', 3, t0);
  REQUIRE(b.deliver(first, t0).size() == 1);
  CHECK(b.receive(third, t0) == errc::none); // waits for the second message
  a.crash();
  const auto reborn = a.sent('a', 'b', 4, t0 + 100);
  CHECK(reborn.stream->epoch > first.stream->epoch);
  CHECK(reborn.stream->seq == 1);
  b.take();
  CHECK(b.deliver(reborn, t0 + 101).size() == 1);
  CHECK(b.machine.stats().pending == 0);
  CHECK(b.receive(second, t0 + 102) == errc::replayed);
  CHECK(b.machine.stats().open == 2); // the first message is still being handled
  b.handled(first, t0 + 103);
  b.handled(reborn, t0 + 103);
  CHECK(b.machine.stats().open == 0);
  b.crash(); // by now the new epoch is durable
  CHECK(b.receive(second, t0 + 104) == errc::replayed);
}

TEST_CASE("reliable unicast crash: two nodes whose clocks were an hour ahead together talk again when both are right") {
  constexpr time_ms hour = 3'600'000;
  script_node a, b;
  REQUIRE(b.deliver(a.sent('a', 'b', hour * 1000, t0 + hour), t0 + hour).size() == 1);
  a.crash();
  b.crash();
  const auto refused = a.sent('a', 'b', 1, t0), also_refused = a.sent('a', 'b', 2, t0);
  CHECK(b.receive(refused, t0) == errc::replayed);
  b.commit(t0);
  for (const auto& c : b.take_all<unicast_transmit_control>()) a.hear(c, t0 + 10);
  const auto again = a.take_all<unicast_transmit>();
  REQUIRE(again.size() == 2);
  for (const auto& t : again) REQUIRE(b.deliver(*t.message, t0 + 20).size() == 1);
  CHECK(b.receive(also_refused, t0 + 20) == errc::replayed);
  for (const auto& t : again) b.handled(*t.message, t0 + 30);
  b.commit(t0 + 30);
  for (const auto& c : b.take_all<unicast_transmit_control>()) a.hear(c, t0 + 40);
  CHECK(a.told() == lines{"confirmed 1", "confirmed 2"});
}

TEST_CASE("reliable unicast crash: a stream goes on after a stale copy of its sender has begun a later epoch") {
  script_node a, b, copy;
  begin_stream(a, b, 'a', 'b');
  REQUIRE(b.deliver(copy.sent('a', 'b', 500, t0), t0).size() == 1);
  CHECK(b.receive(a.sent('a', 'b', 2, t0), t0) == errc::replayed);
  b.commit(t0);
  for (const auto& c : b.take_all<unicast_transmit_control>()) a.hear(c, t0);
  CHECK(a.told() == lines{"failed 2 in_doubt", "tell a>b skip to 3"});
  b.control('a', 'b', unicast_skip{t0 * 1000 + 501, 3}, t0);
  CHECK(b.deliver(a.sent('a', 'b', 3, t0), t0).size() == 1);
}

TEST_CASE("reliable unicast crash: damaged records are refused") {
  script_node a, b;
  for (message_id i = 1; i <= 5; ++i) {
    const auto m = a.sent('a', 'b', i, t0);
    REQUIRE(b.deliver(m, t0).size() == 1);
    if (i == 2) b.handled(m, t0, errc::engine_error);
  }
  REQUIRE(b.disk.size() == 1);
  const auto key = b.disk.begin()->first, value = b.disk.begin()->second;
  seeded_random random{1};
  {
    reliable_unicast fresh{random};
    CHECK(fresh.restore(key, value));
  }
  for_each_other_length(value, [&](byte_view bad) {
    reliable_unicast fresh{random};
    CHECK_FALSE(fresh.restore(key, bad));
  });
  for_each_bit_flip(value, [&](byte_view bad) { // some are other valid records, which must do no harm
    script_node other;
    other.disk[key] = to_bytes(bad);
    reliable_unicast fresh{random};
    if (!fresh.restore(key, bad)) return;
    other.crash();
    (void)other.deliver(a.sent('x', 'b', 1, t0), t0);
    other.tick(t0 + 10'000);
  });
  for_each_other_length(key, [&](byte_view bad) {
    reliable_unicast fresh{random};
    CHECK_FALSE(fresh.restore(bad, value));
  });
  reliable_config c;
  c.streams_max = 1;
  reliable_unicast full{random, c};
  CHECK(full.restore(key, value));
  bytes other_key = key;
  other_key[5] ^= std::byte{1};
  CHECK(full.restore(other_key, value)); // a table that has shrunk must not lose a mark
  CHECK(full.stats().streams_in == 2);
}

TEST_CASE("reliable unicast crash: a clock that is an hour ahead does not make the receiver forget messages") {
  constexpr time_ms hour = 3'600'000;
  script_node a, b;
  const auto m = a.sent('a', 'b', 1, t0);
  REQUIRE(b.deliver(m, t0).size() == 1);
  b.handled(m, t0);
  b.tick(t0 + 2000); // writes that the message was handled
  b.commit(t0 + 2000);
  b.crash();
  for (time_ms t = t0 + hour; t < t0 + hour + 10'000; t += 1000) { // ten seconds by the wrong clock
    b.tick(t);
    b.commit(t);
  }
  b.crash();
  CHECK(b.deliver(m, t0 + 13'000).empty());
  for (time_ms t = t0 + 14'000; t < t0 + 3 * hour; t += 60'000) {
    b.tick(t);
    b.commit(t);
  }
  CHECK(b.machine.stats().streams_in == 0); // it is forgotten eventually
}

} // namespace reliable_unicast_crash_test
