// Domains under loss, crashes and partitions: the production machine of whole nodes, from joining on.
#include "domains/domain_world.hpp"

#include <doctest/doctest.h>

#include <cstdlib>

namespace hanse::test::domain_sim_test {

namespace {

sim_path lossy() {
  sim_path p;
  p.latency_min = 5;
  p.latency_max = 45;
  p.loss_permille = 100;
  p.duplicate_permille = 50;
  return p;
}

/// Linked nodes 100, 101, … that enter a domain with a pre-shared key at random times, and then write to it.
struct busy_domain : domain_world {
  busy_domain(std::uint64_t seed, const sim_path& path, std::uint64_t count,
              std::initializer_list<std::uint64_t> introducers, time_ms enters_within)
      : domain_world(seed, path, 0) {
    commit_max_ms = 5;
    domain_config c;
    c.domain = id(1);
    c.version = 1;
    c.auth = auth_mechanism::psk;
    for (const auto number : introducers) c.introducers.push_back(introducer_of(number));
    advert = sign(c, key(1));
    for (std::uint64_t number = 100; number < 100 + count; ++number) {
      auto& n = add(number);
      for (std::uint64_t other = 100; other < number; ++other) link(number, other);
      agenda.at(1 + n.random.below(enters_within), [this, &n] {
        call(n, [&](domain_effects& out) { CHECK(n.machine->enter({advert, psk, "", ""}, now, out)); });
      });
      plan_write(n);
    }
  }

  void plan_write(world_node& n) {
    agenda.at(now + 500 + n.random.below(1000), [this, &n] {
      if (now >= writes_until) return;
      plan_write(n);
      if (!n.machine) return;
      const auto k = "k" + std::to_string(n.random.below(4));
      const auto value = to_bytes(std::to_string(n.random.below(1000)));
      call(n, [&](domain_effects& out) { writes += n.machine->put(id(1), k, value, now, out) ? 1 : 0; });
    });
  }

  /// Plans a crash that the other nodes do not notice.
  void crash(std::uint64_t number, time_ms when, time_ms down_ms) {
    auto& n = node(number);
    agenda.at(when, [&n] { n.machine.reset(); });
    agenda.at(when + down_ms, [this, &n] {
      boot(n, psk);
      for (const auto& [name, other] : nodes)
        if (&other != &n) up(n, other);
    });
  }

  bool all_agree() const {
    std::optional<digest> state;
    for (const auto& [name, n] : nodes) {
      if (!n.machine) return false;
      const auto r = n.machine->report(id(1));
      if (!r || r->role != domain_role::member || r->members != nodes.size()) return false;
      if (!state) state = r->state;
      if (*state != r->state) return false;
    }
    return true;
  }

  bool agrees_between(time_ms from, time_ms until) {
    run_until(from + 1);
    while (!all_agree())
      if (!step(until)) return false;
    return true;
  }

  psk_list psk{{to_secret("correct-horse-battery-staple"), {}}};
  signed_domain_advert advert;
  time_ms writes_until = 0;
  std::size_t writes = 0;
};

} // namespace

TEST_CASE("nodes join a domain with a pre-shared key over a bad network, and end up with the same view") {
  for (std::uint64_t seed = 1; seed <= 5; ++seed) {
    CAPTURE(seed);
    busy_domain w{seed, lossy(), 8, {100, 101}, 3000};
    w.writes_until = 40'000;
    CHECK(w.agrees_between(60'000, 240'000));
    CHECK(w.writes > 50);
  }
}

TEST_CASE("crashes and a partition delay the members of a domain, but they still agree in the end") {
  for (std::uint64_t seed = 1; seed <= 5; ++seed) {
    CAPTURE(seed);
    busy_domain w{seed, lossy(), 7, {100, 103}, 2000};
    w.writes_until = 60'000;
    // The partition makes each side start an instance of its own.
    for (const auto a : {103U, 104U, 105U})
      for (const auto b : {100U, 101U, 102U, 106U}) w.net.partition({w.host(id(a))}, {w.host(id(b))}, false, w.now);
    w.agenda.at(30'000, [&w] { w.net.heal(w.now); });
    w.crash(100, 12'000, 3000);
    w.crash(104, 20'000, 5000);
    w.crash(106, 45'000, 1000);
    CHECK(w.agrees_between(75'000, 300'000));
    for (std::uint64_t n = 100; n < 107; ++n) CHECK(w.report(n).forked.empty());
  }
}

/// HANSE_SIM_MEMBERS=1000 for the size that is promised: minutes, and a few GiB.
TEST_CASE("all members of a large domain see each other") {
  const auto* wished = std::getenv("HANSE_SIM_MEMBERS");
  const auto count = static_cast<std::uint32_t>(wished ? std::strtoul(wished, nullptr, 10) : 40);
  REQUIRE(count >= 2);
  const time_ms enters_within = count * 200; // an introducer answers 600 tries a minute
  busy_domain w{7, {5, 45}, count, {100, 101}, enters_within};
  CHECK(w.agrees_between(enters_within, enters_within + 300'000));
  MESSAGE(count << " members after " << w.now / 1000 << " s inside; " << w.sent_bytes / count << " bytes sent by each");
}

} // namespace hanse::test::domain_sim_test
