// An expulsion ends the pre-shared key of a private domain, at every member that may admit.
#include "domains/domain_world.hpp"

#include <doctest/doctest.h>

namespace hanse::test::key_rotation_test {

namespace {

const psk_list first_key{{to_secret("correct-horse-battery-staple"), {}}};

/// The introducers 11 and 12, and the members 13 to 15. All have links. The levels up to 5 may admit, and those up to 7
/// may expel.
struct office : domain_world {
  domain_config settings;
  std::uint64_t last_newcomer = 20;

  explicit office(const sim_path& path = {0, 0}) : domain_world(0, path) {
    settings.domain = id(1);
    settings.version = 1;
    settings.auth = auth_mechanism::psk;
    settings.introducers = {introducer_of(11), introducer_of(12)};
    settings.permissions.level_max.at(std::to_underlying(domain_action::admit)) = 5;
    settings.permissions.level_max.at(std::to_underlying(domain_action::expel)) = 7;
    for (std::uint64_t n = 11; n <= 15; ++n) {
      add(n);
      for (std::uint64_t earlier = 11; earlier < n; ++earlier) link(earlier, n);
      REQUIRE(enter(n, settings, first_key));
      run(15'000);
    }
    REQUIRE(members(12).size() == 5);
  }

  void expel(std::uint64_t at, std::uint64_t member) {
    REQUIRE(with(at, [&](auto& m, auto& out) { return m.expel(id(1), id(member), now, out); }));
    run(1000);
  }

  void promote(std::uint64_t member, member_level level) {
    REQUIRE(with(11, [&](auto& m, auto& out) { return m.promote(id(1), id(member), level, now, out); }));
    run(10'000);
  }

  void cut_off(std::uint64_t number) {
    for (std::uint64_t other = 11; other <= 15; ++other)
      if (other != number) unlink(node(number), node(other));
  }

  psk_list keys_at(std::uint64_t number) { return machine(number).keys(id(1)); }
  std::string newest_key_at(std::uint64_t number) { return std::string{as_text(keys_at(number).front().text)}; }

  /// Whether a new node that reaches only this introducer gets in.
  bool admits(std::uint64_t introducer, const psk_list& keys, time_ms within_ms = 60'000) {
    const auto newcomer = add(++last_newcomer).id();
    link(introducer, last_newcomer);
    REQUIRE(enter(last_newcomer, settings, keys));
    run(within_ms);
    REQUIRE(with(last_newcomer, [&](auto& m, auto& out) {
      return report(last_newcomer).role != domain_role::joining || m.leave(id(1), now, out);
    }));
    return std::ranges::contains(members(introducer), newcomer);
  }
};

} // namespace

TEST_CASE("an expulsion gives a new key to the members that may admit, and to no other node") {
  office w;
  w.promote(14, 5);
  std::string traffic;
  w.observe = [&](const identity&, byte_view body) { traffic += as_text(body); };
  w.expel(11, 13);
  const auto rotated = w.newest_key_at(11);
  w.run(60'000);
  CHECK_FALSE(traffic.contains(rotated));
  for (const auto admitter : {11U, 12U, 14U}) CHECK(w.newest_key_at(admitter) == rotated);
  for (const auto other : {13U, 15U}) CHECK(w.newest_key_at(other) == as_text(first_key.front().text));
  CHECK(w.report(11).introducers_without_key.empty());
  CHECK(w.report(15).has_ended_key);
  for (const auto introducer : {11U, 12U}) {
    CHECK_FALSE(w.admits(introducer, first_key));
    CHECK(w.admits(introducer, w.keys_at(11)));
  }
  w.promote(15, 5);
  CHECK(w.newest_key_at(15) == rotated);
}

TEST_CASE("an ended key admits nobody again, whoever offers it to the introducer") {
  office w;
  w.expel(11, 13);
  const auto second_key = w.keys_at(11);
  for (std::size_t i = 0; i < psk_count_max; ++i) { // more rotations than the list of keys can hold
    w.promote(13, 10);
    w.expel(11, 13);
  }
  const auto newest = w.newest_key_at(11);
  w.cut_off(11);
  for (const auto& ended : {first_key, second_key}) {
    w.restart(11, ended);
    REQUIRE(w.enter(11, w.settings, ended));
    CHECK(w.machine(11).set_keys(id(1), ended).code() == errc::stale);
    CHECK(w.newest_key_at(11) == newest);
    CHECK_FALSE(w.admits(11, ended));
  }
}

TEST_CASE("an introducer that was away, or is restored from a backup, gets the rotated key") {
  office w;
  const auto backup = w.node(12).disk;
  w.cut_off(12);
  w.expel(11, 13);
  const auto rotated = w.newest_key_at(11);
  CHECK(w.report(11).introducers_without_key == std::vector{id(12)});
  w.link(11, 12);
  w.run(30'000);
  CHECK(w.report(11).introducers_without_key.empty());
  w.node(12).disk = backup;
  w.restart(12, first_key);
  w.run(30'000);
  CHECK(w.newest_key_at(11) == rotated);
  CHECK(w.newest_key_at(12) == rotated);
  CHECK_FALSE(w.admits(12, first_key));
}

TEST_CASE("an introducer that was away takes back its admission by the ended key, also if it must first fetch values") {
  office w{{50, 50}};
  w.cut_off(12);
  for (int n = 0; n < 300; ++n) // so many that the expulsion arrives before the last of them
    REQUIRE(w.with(11, [&](auto& m, auto& out) { return m.put(id(1), std::to_string(n), bytes(1000), w.now, out); }));
  w.expel(11, 13);
  w.restart(12, first_key);
  w.add(21);
  w.link(12, 21);
  REQUIRE(w.enter(21, w.settings, first_key));
  while (!std::ranges::contains(w.members(12), id(21))) w.run(10);
  w.link(11, 12);
  w.run(30'000);
  for (const auto introducer : {11U, 12U}) CHECK_FALSE(std::ranges::contains(w.members(introducer), id(21)));
}

TEST_CASE("an introducer that learns of an expulsion without a new key ends the old key itself") {
  office w;
  SUBCASE("only another member reaches it") {
    w.unlink(w.node(11), w.node(12));
    w.expel(11, 13);
    while (std::ranges::contains(w.members(12), id(13))) w.run(100);
    CHECK(w.report(12).has_ended_key);
    CHECK_FALSE(w.admits(12, first_key));
    const auto of_operator = w.newest_key_at(11);
    w.link(11, 12);
    w.run(30'000);
    CHECK(w.newest_key_at(12) == of_operator);
  }
  SUBCASE("the member that expels may not admit") {
    w.promote(14, 7);
    w.expel(14, 13);
    w.run(30'000);
    CHECK_FALSE(w.admits(11, first_key));
  }
  CHECK(w.newest_key_at(11) == w.newest_key_at(12));
  CHECK(w.admits(12, w.keys_at(11)));
}

TEST_CASE("a key that went to a member during its concurrent expulsion ends, too") {
  office w;
  w.promote(14, 5);
  for (const auto here : {11U, 13U, 15U})
    for (const auto there : {12U, 14U}) w.unlink(w.node(here), w.node(there));
  w.expel(11, 14);
  w.expel(12, 13);
  w.expel(12, 15);
  const auto leaked = w.keys_at(14);
  REQUIRE(w.newest_key_at(14) == w.newest_key_at(12));
  w.link(11, 12);
  w.run(60'000);
  CHECK(w.newest_key_at(11) == w.newest_key_at(12));
  CHECK_FALSE(w.admits(11, leaked));
  CHECK_FALSE(w.admits(12, leaked));
}

TEST_CASE("a successor keeps a current key, ends a key that an expelled node has, and admits members by identity") {
  office w;
  w.expel(11, 13);
  auto keys = w.keys_at(11);
  SUBCASE("with the rotated key") {}
  SUBCASE("with the first key") {
    keys = first_key;
  }
  auto last = w.settings;
  last.version = 2;
  last.successor = w.settings.domain = id(2);
  w.settings.introducers = {introducer_of(11)};
  w.settings.stack.membership.parameters["predecessor"] = to_string(id(1));
  REQUIRE(w.with(11, [&](auto& m, auto& out) { return m.enter({sign(w.settings, key(2)), keys}, w.now, out); }));
  REQUIRE(w.with(11, [&](auto& m, auto& out) { return m.publish(sign(last, key(1)), w.now, out); }));
  w.run(300'000);
  CHECK(w.report(15, id(2)).role == domain_role::member);
  const auto newest = w.machine(11).keys(id(2)).front().text;
  CHECK(newest != first_key.front().text);
  CHECK((newest == keys.front().text) == (keys.front().text != first_key.front().text));
}

TEST_CASE("removal for silence rotates nothing, and that member returns by its identity after rotations") {
  office w;
  w.settings.version = 2;
  w.settings.stack.membership.parameters[remove_silent_parameter] = "600";
  REQUIRE(w.with(11, [&](auto& m, auto& out) { return m.publish(sign(w.settings, key(1)), w.now, out); }));
  w.run(10'000);
  w.cut_off(15);
  w.run(1'000'000);
  REQUIRE(w.members(11).size() == 4);
  CHECK(w.newest_key_at(11) == as_text(first_key.front().text));

  REQUIRE(w.with(14, [&](auto& m, auto& out) { return m.leave(id(1), w.now, out); }));
  w.run(30'000);
  w.expel(11, 13);
  w.link(11, 15);
  w.link(12, 15);
  REQUIRE(w.enter(14, w.settings, first_key)); // a member that has left needs a new invitation
  w.run(400'000);
  CHECK(std::ranges::contains(w.members(11), id(15)));
  CHECK(w.report(14).why.code == errc::bad_proof);
}

} // namespace hanse::test::key_rotation_test
