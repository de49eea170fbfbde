// Compares the replay window with a plain set of all accepted ids. Also tests restarts, limits and cost.
#include "protocols/allocations.hpp"
#include "protocols/samples.hpp"

#include "hanse/protocols/wire/message_clock.hpp"
#include "hanse/protocols/wire/replay_window.hpp"

#include <set>

namespace replay_window_test {

using namespace hanse;
using namespace hanse::test;

namespace {

constexpr time_ms start = 1'700'000'000'000;
constexpr message_id start_id = start * 1000;

/// Makes a due mark durable.
void sync(replay_window& w, time_ms now) {
  if (const auto mark = w.mark_to_persist(now)) w.persisted(*mark);
}

/// Accepts a message as a node does: after `wait`, it commits and asks again.
errc take(replay_window& w, const identity& from, message_id id, time_ms now, time_ms expires = 0) {
  if (expires == 0) expires = now + 1000;
  auto v = w.accept(from, test::id(2), id, expires, now);
  if (v && *v == replay_verdict::wait) {
    sync(w, now);
    v = w.accept(from, test::id(2), id, expires, now);
    CHECK((!v || *v == replay_verdict::fresh));
  }
  return v.code();
}

identity numbered(std::uint64_t n) {
  std::array<std::byte, 32> data{};
  for (std::size_t i = 0; i < 8; ++i) data[i] = static_cast<std::byte>(n * 0x9e3779b97f4a7c15u >> (8 * i));
  return identity::trusted(identity_kind::individual, data);
}

} // namespace

TEST_CASE("replay window: each id of a source and destination is accepted once, in any order") {
  replay_window w;
  const auto a = numbered(1), b = numbered(3);
  CHECK(take(w, a, start_id + 5, start) == errc::none);
  CHECK(take(w, a, start_id + 3, start) == errc::none);
  CHECK(take(w, a, start_id + 4, start) == errc::none);
  for (message_id i = 3; i <= 5; ++i) CHECK(take(w, a, start_id + i, start) == errc::replayed);
  CHECK(take(w, b, start_id + 5, start) == errc::none);
  CHECK(*w.accept(a, numbered(9), start_id + 5, start + 1000, start) == replay_verdict::fresh);
}

TEST_CASE("replay window: a burst is accepted only if all of its ids are new") {
  replay_window w;
  const auto a = numbered(1);
  const auto burst = [&](message_id first, std::size_t count) {
    return w.accept_burst(a, test::id(2), first, count, start + 1000, start);
  };
  CHECK_FALSE(burst(start_id, 3)); // the pair is not known yet
  CHECK(take(w, a, start_id, start) == errc::none);
  CHECK(burst(start_id + 1, 3));
  for (message_id i = 0; i <= 3; ++i) CHECK(take(w, a, start_id + i, start) == errc::replayed);
  CHECK_FALSE(burst(start_id + 1, 3));
  CHECK_FALSE(burst(start_id + 3, 3));
  CHECK(take(w, a, start_id + 5, start) == errc::none);
  CHECK_FALSE(burst(start_id + 4, 3));
  CHECK(take(w, a, start_id + 4, start) == errc::none);
  CHECK_FALSE(burst(start_id + 6, 10'000'000)); // above the durable mark
  CHECK_FALSE(w.accept_burst(a, test::id(2), start_id + 6, 3, start - clock_skew_max_ms - 1, start));
  CHECK(burst(start_id + 6, 3000)); // more ids than the window remembers
  CHECK(take(w, a, start_id + 6, start) == errc::replayed);
  CHECK(take(w, a, start_id + 3005, start) == errc::replayed);
  CHECK(take(w, a, start_id + 3006, start) == errc::none);
}

TEST_CASE("replay window: a message above the durable mark waits until a higher one is durable") {
  replay_window w;
  const auto a = numbered(1);
  const auto ask = [&](message_id id) { return *w.accept(a, test::id(2), id, start + 1000, start); };
  CHECK(ask(start_id) == replay_verdict::wait);
  CHECK(ask(start_id) == replay_verdict::wait); // the first call has recorded nothing
  const auto mark = w.mark_to_persist(start);
  REQUIRE(mark);
  CHECK(*mark >= start_id);
  CHECK_FALSE(w.mark_to_persist(start)); // only once
  CHECK(ask(start_id) == replay_verdict::wait);
  w.persisted(*mark + 10'000'000); // a higher mark than was requested is ignored
  CHECK(ask(start_id) == replay_verdict::fresh);
  CHECK(ask(*mark + 1) == replay_verdict::wait);
}

TEST_CASE("replay window: the durable mark stays ahead of steady traffic, and an idle node writes none") {
  replay_window w;
  const auto a = numbered(1);
  CHECK(take(w, a, start_id, start) == errc::none);
  for (time_ms t = 1; t < 10'000; t += 10) {
    sync(w, start + t);
    CHECK(*w.accept(a, test::id(2), start_id + t * 1000, start + t + 1000, start + t) == replay_verdict::fresh);
  }
  sync(w, start + 20'000);
  for (time_ms t = 20'000; t < 100'000; t += 1000) CHECK_FALSE(w.mark_to_persist(start + t));
}

TEST_CASE("replay window: after a restart, ids up to the mark are refused, and peers continue above it") {
  const auto a = numbered(1);
  message_id durable = 0;
  {
    replay_window w;
    CHECK(*w.accept(a, test::id(2), start_id, start + 1000, start) == replay_verdict::wait);
    durable = *w.mark_to_persist(start);
    w.persisted(durable);
    CHECK(take(w, a, start_id, start) == errc::none);
  }
  replay_window w{durable};
  CHECK(w.floor() == durable);
  CHECK(take(w, a, start_id, start) == errc::replayed);
  CHECK(take(w, a, durable, start) == errc::replayed);
  message_clock sender{start_id};
  sender.persisted(*sender.lease_to_persist(start_id));
  sender.raise_to(w.floor(), start_id);
  CHECK(take(w, a, *sender.next(start_id), start) == errc::none);
}

TEST_CASE("replay window: frequent restarts do not drive the ids of peers further and further ahead") {
  message_id mark = 0;
  message_clock sender{start_id};
  for (auto now = start; now < start + 60'000; now += 500) {
    replay_window w{mark};
    sender.raise_to(w.floor(), now * 1000);
    sender.persisted(sender.lease_to_persist(now * 1000).value_or(0));
    (void)w.accept(numbered(1), test::id(2), sender.next(now * 1000).value(), now + 1000, now);
    mark = w.mark_to_persist(now).value();
    REQUIRE(mark <= now * 1000 + replay_mark_step_us + replay_mark_reserve_us + 1000);
  }
}

TEST_CASE("replay window: a node that has received nothing writes no mark") {
  replay_window w;
  CHECK_FALSE(w.mark_to_persist(start));
}

TEST_CASE("replay window: a forged id raises the mark at most by the allowed clock skew") {
  replay_window w;
  const auto top = (start + clock_skew_max_ms) * 1000;
  CHECK(take(w, numbered(1), top, start) == errc::none);
  CHECK(take(w, numbered(1), top + 1, start) == errc::clock_skew);
  while (const auto mark = w.mark_to_persist(start)) {
    CHECK(*mark <= top);
    w.persisted(*mark);
  }
}

TEST_CASE("replay window: a message that is too old or too far in the future is refused") {
  replay_window w;
  const auto a = numbered(1);
  const auto now = start + 10'000'000;
  CHECK(take(w, a, start_id, now, now - clock_skew_max_ms) == errc::none);
  CHECK(take(w, a, start_id + 1, now, now - clock_skew_max_ms - 1) == errc::expired);
  CHECK(take(w, a, start_id + 2, now, now + ttl_max_ms + clock_skew_max_ms) == errc::none);
  CHECK(take(w, a, start_id + 3, now, now + ttl_max_ms + clock_skew_max_ms + 1) == errc::clock_skew);
}

TEST_CASE("replay window: a message may be late by half a window; older ids count as replayed") {
  replay_window w;
  const auto a = numbered(1);
  for (message_id i = 1; i <= 3000; ++i)
    if (i != 2600) REQUIRE(take(w, a, start_id + i * 1000, start) == errc::none);
  CHECK(take(w, a, start_id + 2600 * 1000, start) == errc::none);
  CHECK(take(w, a, start_id + 2600 * 1000, start) == errc::replayed);
  CHECK(take(w, a, start_id + 500, start) == errc::replayed);
  CHECK(w.remembered_ids() <= replay_window_size);
}

TEST_CASE("replay window: it decides like a set of all accepted ids, over restarts and clocks that go back") {
  const auto seed = fresh_seed();
  CAPTURE(seed);
  std::mt19937_64 rng{seed};
  std::set<std::pair<std::uint64_t, message_id>> accepted;
  std::vector<std::pair<std::uint64_t, message_id>> sent;
  message_id durable = 0;
  std::size_t fresh = 0;
  auto now = start;
  for (int life = 0; life < 50; ++life) {
    replay_window w{durable};
    for (int i = 0; i < 400; ++i) {
      now += rng() % 50;
      if (rng() % 10 == 0) w.sweep(now);
      if (const auto mark = w.mark_to_persist(now); mark && rng() % 2 != 0) {
        durable = *mark;
        w.persisted(*mark);
      }
      auto m = std::pair{rng() % 4, std::max(now * 1000, w.floor()) + rng() % 3000};
      if (!sent.empty() && rng() % 3 == 0) m = sent[rng() % sent.size()]; // a replay, or a late duplicate
      sent.push_back(m);
      const auto v = w.accept(numbered(m.first), test::id(2), m.second, m.second / 1000 + 200, now);
      if (!v || *v != replay_verdict::fresh) continue;
      REQUIRE(accepted.insert(m).second);
      ++fresh;
    }
    now -= std::min<time_ms>(now - start, rng() % 5000);
  }
  CHECK(fresh > 3000);
}

TEST_CASE("replay window: a full table refuses new pairs of engines until old ones expire") {
  replay_window w;
  for (std::size_t i = 0; i < replay_pairs_max; ++i)
    REQUIRE(take(w, numbered(i + 10), start_id + i, start, start + 5000) == errc::none);
  CHECK(take(w, numbered(1), start_id, start) == errc::table_full);
  CHECK(take(w, numbered(10), start_id + 1, start) == errc::none); // a known pair still has its place
  const auto later = start + 5000 + clock_skew_max_ms;
  CHECK(take(w, numbered(1), later * 1000, later) == errc::table_full);
  CHECK(take(w, numbered(1), later * 1000, later + 1001) == errc::none);
  CHECK(w.size() == 1);
  CHECK(w.remembered_ids() == 1);
}

TEST_CASE("replay window: a node that invents very many engines leaves room for others") {
  replay_window w;
  const account flood{numbered(1), false}, stranger{numbered(2), false}, friendly{numbered(3), true};
  const auto accept = [&](std::uint64_t source, const account& from) {
    for (int tries = 0; tries < 2; ++tries) {
      const auto v = w.accept(numbered(source), test::id(2), start_id + source, start + 5000, start, from);
      if (!v) return v.code();
      if (*v == replay_verdict::fresh) return errc::none;
      sync(w, start);
    }
    return errc::internal;
  };
  std::uint64_t source = 10, taken = 0;
  for (; source < replay_pairs_max; ++source) taken += accept(source, flood) == errc::none;
  CHECK(taken <= replay_pairs_max / 2);
  CHECK(accept(++source, flood) == errc::table_full);
  for (int i = 0; i < 1000; ++i) REQUIRE(accept(++source, stranger) == errc::none);
  for (int i = 0; i < 10'000; ++i) REQUIRE(accept(++source, friendly) == errc::none);
}

TEST_CASE("replay window: a message between known engines causes no allocation") {
  replay_window w;
  const auto a = numbered(1);
  const auto to = test::id(2);
  for (message_id i = 1; i <= 2000; ++i) REQUIRE(take(w, a, start_id + i, start) == errc::none);
  sync(w, start);
  CHECK(allocations_by([&] {
          for (message_id i = 2001; i <= 4000; ++i) (void)w.accept(a, to, start_id + i, start + 1000, start);
        }) == 0);
  CHECK(w.accept(a, to, start_id + 4000, start + 1000, start).code() == errc::replayed);
}

TEST_CASE("replay window: after a restart, a mark from a clock that was ahead is lowered") {
  const auto highest = (start + clock_skew_max_ms) * 1000;
  CHECK(floor_at_start(0, start) == 0);
  CHECK(floor_at_start(highest, start) == highest);
  CHECK(floor_at_start(highest + 1, start) == highest);
  CHECK(floor_at_start(highest + 3'600'000'000, start) == highest);
}

} // namespace replay_window_test
