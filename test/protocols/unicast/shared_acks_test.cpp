// When the ack of a reply waits for the caller's next message, whose signature it can share.
#include "protocols/unicast/reliable_unicast_script.hpp"

namespace shared_acks_test {

using namespace hanse;
using namespace hanse::test;

namespace {

/// The engine 'a' calls the engine 'b'.
struct calls {
  envelope next_reply() {
    auto reply = callee.sent('b', 'a', ++last_id, now);
    reply.kind = message_kind::reply;
    return reply;
  }

  /// Returns what the caller's node sends when it has handled this reply.
  lines take(const envelope& reply) {
    REQUIRE(caller.receive(reply, now) == errc::none);
    caller.commit(now);
    caller.take();
    caller.handled(reply, now);
    caller.flush(now);
    return caller.told();
  }

  lines call() {
    REQUIRE(caller.send('a', 'b', ++last_id, now));
    caller.flush(now);
    return caller.told();
  }

  /// Lets the caller send its second request as soon as it has the first reply.
  void begin_series() {
    call();
    CHECK(take(next_reply()) == lines{"tell a>b ack settled 1"});
    CHECK(call() == lines{"transmit a>b#2"});
  }

  script_node caller, callee;
  time_ms now = script_start;
  message_id last_id = 0;
};

} // namespace

TEST_CASE("shared acks: in a series of calls, the ack of a reply leaves with the next request") {
  calls c;
  c.begin_series();
  CHECK(c.take(c.next_reply()).empty());
  CHECK(c.call() == lines{"transmit a>b#3", "tell a>b ack settled 2"});
  c.caller.tick(c.now + 100);
  CHECK(c.caller.told().empty());
}

TEST_CASE(
    "shared acks: the last ack of a series waits only for the delay of acks, and that of a later call not at all") {
  calls c;
  c.begin_series();
  CHECK(c.take(c.next_reply()).empty());
  c.caller.tick(c.now += c.caller.config.ack_delay_ms);
  CHECK(c.caller.told() == lines{"tell a>b ack settled 2"});
  c.now += 10;
  c.call();
  CHECK(c.take(c.next_reply()) == lines{"tell a>b ack settled 3"});
}

TEST_CASE("shared acks: a node that stops keeps no ack back") {
  calls c;
  c.begin_series();
  CHECK(c.take(c.next_reply()).empty());
  c.caller.machine.wind_down();
  c.caller.flush(c.now);
  CHECK(c.caller.told().back() == "tell a>b ack settled 2");
  CHECK(c.take(c.next_reply()).back() == "tell a>b ack settled 3");
}

TEST_CASE("shared acks: the ack of a one-way message does not wait, because its sender may") {
  calls c;
  c.begin_series();
  CHECK(c.take(c.callee.sent('b', 'a', ++c.last_id, c.now)) == lines{"tell a>b ack settled 2"});
}

TEST_CASE("shared acks: an engine that awaits the acks of other callers gets this one at once") {
  calls c;
  c.begin_series();
  c.callee.sent('b', 'c', ++c.last_id, c.now);
  CHECK(c.take(c.next_reply()) == lines{"tell a>b ack settled 2"});
}

} // namespace shared_acks_test
