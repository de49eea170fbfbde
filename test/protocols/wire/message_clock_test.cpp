// Message ids rise strictly, even if clocks stand still or go back, peers raise them, or the node restarts.
#include "protocols/samples.hpp"

#include "hanse/protocols/wire/message_clock.hpp"

namespace message_clock_test {

using namespace hanse;
using namespace hanse::test;

namespace {

constexpr time_us start = 1'700'000'000'000'000;

/// A clock whose leases become durable at once.
message_clock running(time_us now, message_id lease = 0) {
  message_clock c{lease};
  const auto due = c.lease_to_persist(now);
  REQUIRE(due);
  c.persisted(*due);
  return c;
}

} // namespace

TEST_CASE("message clock: ids follow the clock in microseconds, and rise even if it stands still or goes back") {
  auto c = running(start);
  CHECK(c.next(start) == start);
  CHECK(c.next(start) == start + 1);
  CHECK(c.next(start - 1'000'000) == start + 2);
  CHECK(c.next(start + 100) == start + 100);
  CHECK(c.last() == start + 100);
}

TEST_CASE("message clock: an id is given out only below a durable lease") {
  message_clock c;
  CHECK_FALSE(c.next(start));
  const auto lease = c.lease_to_persist(start);
  REQUIRE(lease);
  CHECK(*lease == start + message_lease_us);
  CHECK_FALSE(c.next(start));
  c.persisted(*lease + 1'000'000);                       // a larger lease than was requested is ignored
  CHECK(c.next(start + 2 * message_lease_us) == *lease); // the last id of the lease, although the clock is ahead
  CHECK_FALSE(c.next(start + 2 * message_lease_us));
}

TEST_CASE("message clock: a new lease is requested before the old one is used up, but not by an idle node") {
  auto c = running(start);
  CHECK_FALSE(c.lease_to_persist(start));
  CHECK(c.next(start));
  CHECK_FALSE(c.lease_to_persist(start + message_lease_us / 2 - 1));
  const auto next = c.lease_to_persist(start + message_lease_us / 2);
  REQUIRE(next);
  CHECK(*next == start + message_lease_us / 2 + message_lease_us);
  // no message was sent since, so there is no new lease
  CHECK_FALSE(c.lease_to_persist(start + 100 * message_lease_us));
  c.persisted(*next);
  CHECK(c.next(start + 100 * message_lease_us) == *next);
  CHECK(c.lease_to_persist(start + 100 * message_lease_us));
}

TEST_CASE("message clock: ids after a restart are above the old lease, whatever the clock says") {
  auto c = running(start);
  const auto last = c.next(start + message_lease_us);
  REQUIRE(last);
  auto again = running(start - 3600'000'000ull, start + message_lease_us);
  CHECK(*again.next(start - 3600'000'000ull) > *last);
}

TEST_CASE("message clock: a node that restarts ten times a second keeps its ids near the clock") {
  message_id lease = 0;
  for (auto now = start; now < start + 30'000'000; now += 100'000) {
    message_clock c{lease};
    lease = c.lease_to_persist(now).value();
    c.persisted(lease);
    REQUIRE(c.next(now).value() <= now + message_lease_us + message_reserve_us);
  }
}

TEST_CASE("message clock: a peer can raise the next id, but only within the allowed clock skew") {
  auto c = running(start);
  CHECK(c.raise_to(start + 500, start));
  CHECK(c.next(start) == start + 501);
  CHECK(c.raise_to(start + 7, start)); // lower than the last id, so there is no effect
  CHECK(c.next(start) == start + 502);
  CHECK_FALSE(c.raise_to(UINT64_MAX, start));
  CHECK(c.last() == start + clock_skew_max_ms * 1000);
  CHECK_FALSE(c.next(start)); // the id would exceed the lease
  const auto lease = c.lease_to_persist(start);
  REQUIRE(lease);
  c.persisted(*lease);
  CHECK(c.next(start) == start + clock_skew_max_ms * 1000 + 1);
}

TEST_CASE("message clock: ids rise above the floor of a peer whose clock is ahead as soon as they may") {
  constexpr time_us ahead = 5'000'000;
  const auto floor = start + clock_skew_max_ms * 1000 + ahead;
  auto c = running(start);
  const auto next_at = [&c](time_us now) {
    if (const auto id = c.next(now)) return *id;
    c.persisted(c.lease_to_persist(now).value());
    return c.next(now).value();
  };
  CHECK_FALSE(c.raise_to(floor, start));
  CHECK(next_at(start + ahead - 1) < floor);
  CHECK(next_at(start + ahead) == floor + 1);
}

TEST_CASE("message clock: no id is given out twice, whatever clocks, peers and crashes do") {
  const auto seed = fresh_seed();
  CAPTURE(seed);
  std::mt19937_64 rng{seed};
  message_id durable = 0, highest = 0;
  for (int life = 0; life < 200; ++life) {
    message_clock c{durable};
    auto now = start + rng() % 100'000'000;
    for (int i = 0; i < 100; ++i) {
      if (rng() % 4 != 0) now += rng() % 4'000'000;
      if (rng() % 20 == 0) c.raise_to(now + rng() % 300'000'000, now);
      if (const auto lease = c.lease_to_persist(now); lease && rng() % 3 != 0) {
        durable = std::max(durable, *lease); // otherwise the crash comes before the commit
        c.persisted(*lease);
      }
      if (const auto id = c.next(now)) {
        REQUIRE(*id > highest);
        highest = *id;
      }
    }
  }
}

TEST_CASE("message clock: after a restart, a lease from a clock that was an hour ahead is lowered") {
  const auto furthest = start + clock_skew_max_ms * 1000 + message_lease_us;
  CHECK(lease_at_start(0, start) == 0);
  CHECK(lease_at_start(start - 5, start) == start - 5);
  CHECK(lease_at_start(furthest, start) == furthest);
  const auto acceptable = start + clock_skew_max_ms * 1000 / 2;
  CHECK(lease_at_start(furthest + 1, start) == acceptable);
  CHECK(lease_at_start(start + 3'600'000'000, start) == acceptable);
}

} // namespace message_clock_test
