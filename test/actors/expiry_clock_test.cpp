// How far a node trusts its clock when it deletes what has expired.
#include "hanse/actors/base/internal/expiry_clock.hpp"

#include "hanse/crypto/keys.hpp"

#include <doctest/doctest.h>

#include <set>

namespace expiry_clock_test {

using hanse::time_ms;
using hanse::internal::clock_probation_ms;

namespace {

constexpr time_ms hour_ms = 3'600'000, day_ms = 24 * hour_ms, years_ms = 730 * day_ms;

struct known_peers final : hanse::internal::standings {
  void set_default(bool /*is_established*/) override {}
  void set(const hanse::identity& node, bool /*is_established*/) override { all.insert(node); }
  bool is_established(const hanse::identity& node) const override { return all.contains(node); }
  std::set<hanse::identity> all;
};

struct machine {
  machine() { REQUIRE(lead_after(0) == 0); }

  time_ms lead_after(time_ms time) {
    at.now += time;
    at.uptime_ms += time;
    const auto lead_ms = clock->lead_ms(at);
    if (auto changed = clock->take_record()) stored = *changed;
    return lead_ms;
  }

  void restart() {
    clock.emplace(peers);
    REQUIRE(clock->restore(stored));
  }

  void boot_after(time_ms time) {
    at = {at.now + time, 0};
    restart();
  }

  hanse::identity meet(std::int64_t ahead_ms, bool is_established = true) {
    const auto peer = hanse::key_pair::generate(random).identity();
    if (is_established) peers->set(peer, true);
    clock->note_peer(peer, ahead_ms, at);
    return peer;
  }

  hanse::seeded_random random{1};
  std::shared_ptr<known_peers> peers = std::make_shared<known_peers>();
  std::optional<hanse::internal::expiry_clock> clock{peers};
  hanse::internal::expiry_clock::reading at{1'800'000'000'000, hour_ms};
  hanse::bytes stored;
};

} // namespace

TEST_CASE_FIXTURE(machine, "expiry: time that the machine has counted is trusted, also after a restart of the node") {
  CHECK(lead_after(30 * day_ms) == 0);
  restart();
  CHECK(lead_after(30 * day_ms) == 0);
}

TEST_CASE_FIXTURE(machine, "expiry: a jump is doubted through restarts, until the clock is right again") {
  boot_after(years_ms);
  CHECK(lead_after(0) == years_ms);
  boot_after(0);
  CHECK(lead_after(day_ms) == years_ms);
  at.now -= years_ms;
  restart();
  CHECK(lead_after(0) == 0);
}

TEST_CASE_FIXTURE(machine, "expiry: an established peer confirms a month without power, and a stranger does not") {
  boot_after(30 * day_ms);
  meet(0, false);
  CHECK(lead_after(0) == 30 * day_ms);
  meet(0);
  CHECK(lead_after(0) == 0);
}

TEST_CASE_FIXTURE(machine, "expiry: a node without peers believes a month without power after a week, and no more") {
  boot_after(30 * day_ms);
  CHECK(lead_after(0) == 30 * day_ms);
  CHECK(lead_after(clock_probation_ms - day_ms) == 30 * day_ms);
  boot_after(years_ms);
  CHECK(lead_after(0) == 30 * day_ms + years_ms);
  CHECK(lead_after(day_ms) == years_ms);
}

TEST_CASE_FIXTURE(machine, "expiry: a measurement from before a jump contradicts it for as long as the link lasts") {
  const auto peer = meet(0);
  at.now += years_ms;
  clock->note_peer(peer, 0, at);
  CHECK(lead_after(0) == years_ms);
  CHECK(lead_after(2 * clock_probation_ms) == years_ms);
}

TEST_CASE_FIXTURE(machine, "expiry: peers that are behind hold a node back, unless more peers agree with it") {
  meet(-std::int64_t{day_ms});
  CHECK(lead_after(0) == day_ms);
  meet(0);
  CHECK(lead_after(0) == day_ms);
  meet(0);
  CHECK(lead_after(0) == 0);
}

} // namespace expiry_clock_test
