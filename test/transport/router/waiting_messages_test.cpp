// The order and the bounds of the messages that the router cannot pass on yet.
#include "hanse/transport/router/internal/waiting_messages.hpp"

#include "hanse/transport/router/router.hpp"
#include "router_parts_rig.hpp"

namespace router_parts_test {

struct waiting_room {
  waiting_room() { limits.unrouted_messages = 3; }

  bool hold_for_route(message_id id, time_ms since_ms) {
    envelope e;
    e.id = id;
    return part.hold_for_route(e, since_ms);
  }

  bool hold_for_id(message_kind kind) {
    post p;
    p.message.kind = kind;
    return part.hold_for_id(p);
  }

  surroundings s;
  capacity limits;
  waiting_messages part{limits};
};

TEST_CASE("waiting messages: an overdue message that goes on waiting for a route stays before younger ones") {
  waiting_room w;
  const auto now = w.s.now + route_patience_ms;
  REQUIRE(w.hold_for_route(1, w.s.now));
  REQUIRE(w.hold_for_route(2, w.s.now + 500));
  CHECK(w.part.next_timer() == now);
  REQUIRE(w.part.take_overdue(now).size() == 1);
  REQUIRE(w.hold_for_route(1, w.s.now));
  w.part.put_overdue_first(now);
  CHECK(w.part.unrouted().front().message.id == 1);
  CHECK(w.part.next_timer() == now + resolve_again_ms);
  CHECK(w.hold_for_route(3, now));
  CHECK_FALSE(w.hold_for_route(4, now));
}

TEST_CASE("waiting messages: an answer finds room to wait for an id when other messages do not") {
  waiting_room w;
  for (int i = 0; i < 3; ++i) REQUIRE(w.hold_for_id(message_kind::tell));
  CHECK_FALSE(w.hold_for_id(message_kind::ask));
  CHECK(w.hold_for_id(message_kind::reply));
  CHECK(w.part.take_without_id().back().message.kind == message_kind::reply);
}

TEST_CASE("waiting messages: what follows the streams also waits for messages without an id, but not for ever") {
  waiting_room w;
  const reliable_unicast streams{w.s.random};
  REQUIRE(w.hold_for_id(message_kind::tell));
  w.part.hold_behind({}, [] {}, w.s.now);
  CHECK(w.part.take_followers(streams, w.s.now).empty());
  SUBCASE("the ids come") {
    w.part.take_without_id();
    CHECK(w.part.take_followers(streams, w.s.now).size() == 1);
  }
  SUBCASE("the time is over") {
    CHECK(w.part.take_followers(streams, w.s.now + end_report_delay_max_ms).size() == 1);
  }
  CHECK_FALSE(w.part.next_timer());
}

TEST_CASE(
    "waiting messages: a peer's early messages share one quota, whatever they wait for, and leave room for others") {
  waiting_room w;
  const auto holds = [&](early_for what, const key_pair& peer) {
    inbound in;
    in.peer = peer.identity();
    return w.part.hold_early(what, in, {in.peer, true}).has_value();
  };
  std::size_t held = 0;
  while (holds(early_for::engine, w.s.peer)) ++held;
  CHECK_FALSE(holds(early_for::replay_mark, w.s.peer));
  CHECK(holds(early_for::domains, w.s.other));
  CHECK(w.part.take_early(early_for::engine).size() == held);
  CHECK(holds(early_for::replay_mark, w.s.peer));
  CHECK(w.part.size() == 2);
}

} // namespace router_parts_test
