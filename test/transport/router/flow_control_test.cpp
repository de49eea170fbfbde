// Which one-way messages wait at their sender.
#include "hanse/transport/router/internal/flow_control.hpp"

#include "router_parts_rig.hpp"

namespace router_parts_test {

/// The engine `other` of this node sends to `engine` at the peer.
struct busy_receiver {
  explicit busy_receiver(bool has_link = true) {
    s.host(s.engine, s.peer);
    if (has_link) s.link(1);
  }

  post message() const { return note_to(sender, s.engine.identity(), {"hanse.test", 1, 0}, body); }

  /// Sends until a message must wait, and holds that one. Returns false if none has to.
  bool fill() {
    for (int i = 0; i < 1000; ++i) {
      auto p = message();
      if (part.must_wait(p)) return part.hold(p, s.now).has_value();
      if (const auto barrier = part.count(p)) barriers.push_back(barrier->token);
    }
    return false;
  }

  std::size_t answer_barriers() {
    std::size_t released = 0;
    for (const auto token : std::exchange(barriers, {})) {
      answer a;
      a.token = token;
      const auto to = part.settle(a);
      while (part.next(to, s.now)) ++released;
    }
    return released;
  }

  surroundings s;
  const identity sender = s.other.identity();
  const shared_bytes body{bytes(256UL * 1024)};
  flow_control part{s.known, s.links, s.scope.own_receiver(), {}};
  std::vector<std::uint64_t> barriers;
};

TEST_CASE("flow control: messages wait for a linked receiver until it has answered its barriers") {
  busy_receiver b;
  REQUIRE(b.fill());
  auto request = b.message();
  request.message.kind = message_kind::ask;
  CHECK(b.part.must_wait(request));
  CHECK(b.answer_barriers() == 1);
  CHECK_FALSE(b.part.must_wait(request));
}

TEST_CASE("flow control: nothing waits without a link, or while the node stops") {
  busy_receiver unlinked{false}, stopping;
  CHECK_FALSE(unlinked.fill());
  CHECK(unlinked.barriers.empty());
  stopping.part.wind_down();
  CHECK_FALSE(stopping.fill());
}

TEST_CASE("flow control: an engine that ends keeps its key, and its end is reported behind its messages") {
  busy_receiver b;
  const auto watcher = b.s.peer.identity();
  REQUIRE(b.fill());
  for (int i = 0; i < 64; ++i) REQUIRE(b.fill()); // more than its receiver has room for
  b.part.let_linger(b.s.other, b.s.now);
  REQUIRE(b.part.key_of_lingering(b.sender));
  CHECK_FALSE(b.part.defers_end(b.sender, b.s.self.identity()));
  CHECK(b.part.defers_end(b.sender, watcher));
  CHECK(b.part.take_due_ends().empty());
  CHECK(b.answer_barriers() > 0);
  CHECK(b.part.take_due_ends() == std::vector{std::pair{b.sender, watcher}});
  CHECK_FALSE(b.part.key_of_lingering(b.sender));
}

} // namespace router_parts_test
