// The bounds on what waits for a busy engine: at its node, where a foreign peer sends without a window, and at the
// sender.
#include "hanse/transport/router/backlog_table.hpp"

#include "hanse/transport/router/send_windows.hpp"

#include <doctest/doctest.h>

namespace backlog_table_test {

using namespace hanse;

struct flooded_engine {
  /// Returns whether the engine gets the message.
  bool arrives() {
    inbound in;
    in.message.kind = kind;
    in.message.body = body;
    ++link_credits;
    in.credit = std::make_shared<const credit>([this](std::uint32_t) { --link_credits; });
    if (!table.charge({engine}, in, {peer, true}, false, now)) return false;
    mailbox.push_back(std::move(in));
    return true;
  }

  void pass(time_ms duration) {
    std::vector<std::pair<identity, engine_backlog>> reports;
    table.tick(now += duration, reports);
  }

  seeded_random random{1};
  identity engine = key_pair::generate(random).identity(), peer = key_pair::generate(random).identity();
  message_kind kind = message_kind::tell;
  const shared_bytes body{bytes(512UL * 1024 - internal::message_overhead_bytes)};
  time_ms now = 1'000'000;
  int link_credits = 0;
  internal::backlog_table table;
  std::vector<inbound> mailbox;
};

TEST_CASE("one-way messages beyond a peer's share hold up its link while the engine works, and no longer") {
  flooded_engine f;
  while (f.table.of(f.engine, f.now).size_bytes < internal::one_way_share_bytes) REQUIRE(f.arrives());
  CHECK(f.link_credits == 0);
  CHECK(f.arrives());
  f.pass(internal::engine_stuck_ms - 1);
  CHECK(f.link_credits == 1);
  SUBCASE("the engine catches up") {
    f.mailbox.resize(10);
    f.pass(1);
    CHECK(f.arrives());
  }
  SUBCASE("the engine is stuck") {
    f.pass(1);
    CHECK_FALSE(f.arrives());
  }
  CHECK(f.link_credits == 0);
}

TEST_CASE("the requests of one peer to many busy engines are bounded together") {
  flooded_engine f;
  f.kind = message_kind::ask;
  constexpr std::size_t engines = 12;
  for (std::size_t i = 0; i < engines; ++i) {
    f.engine = key_pair::generate(f.random).identity();
    while (f.arrives()) REQUIRE(f.mailbox.size() < 10'000);
  }
  const auto held = f.mailbox.size() * internal::backlog_cost(f.mailbox[0].message, 1);
  CHECK(held >= internal::peer_backlog_bytes_max);
  CHECK(held <= internal::peer_backlog_bytes_max + engines * internal::busy_backlog_bytes);
  f.peer = key_pair::generate(f.random).identity();
  CHECK(f.arrives());
}

TEST_CASE("one-way messages that wait at their sender are bounded in size and in time") {
  const flooded_engine f;
  internal::send_windows windows;
  auto next = note_to(f.peer, f.engine, actors_protocol(), f.body);
  while (!windows.must_wait(next)) (void)windows.count(next);
  const auto fitting = internal::held_one_way_bytes_max / internal::backlog_cost(next.message, 1);
  for (std::size_t i = 0; i < fitting; ++i) {
    auto copy = next;
    REQUIRE(windows.hold(copy, f.now));
  }
  CHECK(windows.hold(next, f.now).code() == errc::queue_full);
  const auto end_ms = f.now + next.message.ttl_ms + clock_skew_max_ms;
  CHECK(windows.tick(end_ms - 1).expired.empty());
  CHECK(windows.tick(end_ms).expired.size() == fitting);
}

} // namespace backlog_table_test
