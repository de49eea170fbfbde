// Reliable unicast: how the streams to a durable engine hold a message for a lasting cause.
// test/generated/outages/generator.cpp checks the effect with whole nodes.
#include "protocols/unicast/reliable_unicast_script.hpp"

#include "hanse/protocols/wire/call_header.hpp"

namespace lasting_causes_test {

using namespace hanse;
using namespace hanse::test;

namespace {

constexpr time_ms t0 = script_start;
constexpr std::uint64_t epoch0 = t0 * 1000;

causal_dep after_number(char from, std::uint64_t number) {
  return internal::lasting_cause{engine(from), engine('z'), number}.as_dep(t0);
}

causal_dep after_seq(char from, std::uint64_t seq) {
  return {engine(from), engine('z'), epoch0, seq, t0 + 30'000};
}

/// The durable engine 'z', which has taken no message yet. All senders but 'p' are durable, and 'd' was deleted.
struct ledger : script_node {
  ledger()
      : script_node({.is_durable = [](const identity& e) { return e != engine('p'); },
                     .has_come = [](const internal::lasting_cause&) { return false; },
                     .is_deleted = [](const identity& e) { return e == engine('d'); }}) {
    machine.host_durable(engine('z'), {}, t0, out);
  }

  /// Receives a message, and returns the deliveries that follow.
  lines gets(char from, std::uint64_t seq, outbox_position position, std::vector<causal_dep> deps, time_ms now = t0) {
    call_header header;
    header.position = position;
    envelope m;
    m.source = engine(from);
    m.destination = engine('z');
    m.id = epoch0 + seq;
    m.protocol = {"test", 1, 0};
    m.sent_ms = now;
    m.ttl_ms = 30'000;
    m.body = shared_bytes{encode(header)};
    m.stream = stream_position{epoch0, seq, std::move(deps)};
    REQUIRE(receive(m, now) == errc::none);
    return deliveries();
  }

  lines deliveries() {
    auto all = told();
    std::erase_if(all, [](const std::string& line) { return !line.starts_with("deliver"); });
    return all;
  }

  lines at(time_ms now) {
    tick(now);
    return deliveries();
  }
};

} // namespace

TEST_CASE_FIXTURE(ledger, "lasting causes: two backlogs that depend on each other are merged without a round trip") {
  CHECK(gets('b', 1, {11, 0}, {after_number('a', 1)}).empty());
  CHECK(gets('b', 2, {12, 11}, {after_number('a', 2)}).empty());
  CHECK(gets('a', 2, {2, 1}, {after_number('b', 11)}).empty());
  CHECK(gets('a', 1, {1, 0}, {}) == lines{"deliver a>z#1", "deliver b>z#1", "deliver a>z#2", "deliver b>z#2"});
}

TEST_CASE_FIXTURE(ledger, "lasting causes: the engine gets a message whose cause has made no progress for a while") {
  CHECK(gets('b', 1, {11, 0}, {after_number('a', 2)}).empty());
  CHECK(gets('a', 1, {1, 0}, {}, t0 + 3000).size() == 1);
  CHECK(at(t0 + 3000 + internal::cause_hold_max_ms - 1).empty());
  CHECK(at(t0 + 3000 + internal::cause_hold_max_ms) == lines{"deliver b>z#1"});
}

TEST_CASE_FIXTURE(ledger, "lasting causes: a message that the engine will refuse neither waits nor counts as a cause") {
  CHECK(gets('b', 1, {12, 11}, {after_number('a', 1)}) == lines{"deliver b>z#1"});
  CHECK(gets('c', 1, {21, 0}, {after_number('b', 12)}).empty());
}

TEST_CASE_FIXTURE(ledger, "lasting causes: a cause that the engine has put off is missing again") {
  CHECK(gets('a', 1, {1, 0}, {}).size() == 1);
  machine.handled({engine('a'), engine('z'), epoch0, 1}, errc::table_full, t0, out);
  CHECK(gets('b', 1, {11, 0}, {after_number('a', 1)}).empty());
}

TEST_CASE_FIXTURE(ledger, "lasting causes: in a cycle, the dep of a durable sender gives way, and not a plain one's") {
  CHECK(gets('a', 1, {1, 0}, {after_seq('p', 1)}).empty());
  CHECK(gets('b', 1, {11, 0}, {after_number('a', 1)}).empty());
  CHECK(gets('p', 1, {}, {after_seq('b', 1)}) == lines{"deliver a>z#1", "deliver b>z#1", "deliver p>z#1"});
}

TEST_CASE_FIXTURE(ledger, "lasting causes: a dep on a message that is held does not give way without a cycle") {
  CHECK(gets('b', 1, {11, 0}, {after_number('a', 1)}).empty());
  CHECK(gets('c', 1, {21, 0}, {after_seq('b', 1)}).empty());
}

TEST_CASE_FIXTURE(ledger, "lasting causes: no message waits for the stream of a deleted engine") {
  CHECK(gets('p', 1, {}, {after_seq('d', 1)}) == lines{"deliver p>z#1"});
}

} // namespace lasting_causes_test
