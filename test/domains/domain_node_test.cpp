// Complete domains of several nodes: founding, joining, leaving, merging, restarts.
#include "domains/domain_world.hpp"

#include "hanse/protocols/wire/internal/wire_fields.hpp"

#include <doctest/doctest.h>

namespace hanse::test::domain_node_test {

namespace {

psk_list keys_of(std::string_view text) {
  psk_list k;
  k.push_back({to_secret(text), {}});
  return k;
}

const auto good = keys_of("correct-horse-battery-staple");
const auto wrong = keys_of("incorrect-horse-battery-stapl");

/// Two instances with an introducer each: nodes 11 and 14.
domain_config two_instances(auth_mechanism auth = auth_mechanism::psk, std::uint64_t version = 1) {
  domain_config c;
  c.domain = id(1);
  c.version = version;
  c.name = "lab";
  c.auth = auth;
  c.instances = {{"east", {}, {introducer_of(14)}}, {"west", {}, {introducer_of(11)}}};
  return c;
}

/// Nodes 11 (west), 12, 13 in one instance, 14 (east), 15 in the other; no link between them.
void start_two(domain_world& w, const domain_config& config = two_instances()) {
  for (std::uint64_t n = 11; n <= 15; ++n) w.add(n);
  REQUIRE(w.enter(11, config, good));
  REQUIRE(w.enter(14, config, good));
  w.link(11, 12);
  w.link(11, 13);
  w.link(12, 13);
  w.link(14, 15);
  REQUIRE(w.enter(12, config, good, "west"));
  REQUIRE(w.enter(13, config, good, "west"));
  REQUIRE(w.enter(15, config, good, "east"));
  w.run(5000);
}

/// A private domain with the introducer 11 and further members up to `last`, all of which have links.
domain_config start_office(domain_world& w, std::uint64_t last, bool has_entries = true) {
  domain_config c;
  c.domain = id(1);
  c.version = 1;
  c.auth = auth_mechanism::psk;
  c.introducers = {introducer_of(11)};
  for (const auto action : {domain_action::admit, domain_action::expel})
    c.permissions.level_max.at(static_cast<std::size_t>(action)) = level_default;
  set_value_entries(c, has_entries);
  for (std::uint64_t n = 11; n <= last; ++n) {
    w.add(n);
    for (std::uint64_t earlier = 11; earlier < n; ++earlier) w.link(earlier, n);
    REQUIRE(w.enter(n, c, good));
    w.run(5000);
  }
  return c;
}

void split(domain_world& w, std::initializer_list<std::uint64_t> some, std::initializer_list<std::uint64_t> others) {
  for (const auto a : some)
    for (const auto b : others) w.unlink(w.node(a), w.node(b));
}

} // namespace

TEST_CASE("an introducer founds a domain, others join, and all see the same members") {
  domain_world w;
  start_two(w);
  for (const auto n : {11, 12, 13}) {
    CAPTURE(n);
    const auto r = w.report(n);
    CHECK(r.role == domain_role::member);
    CHECK(r.may_write);
    CHECK(r.state == w.report(11).state);
    CHECK(w.members(n).size() == 4); // the fourth is 14, which the advert names
    CHECK(w.node(n).views.at(id(1)).members == w.members(11));
  }
  CHECK(w.report(11).level == level_introducer);
  CHECK(w.report(12).level == level_default);
  CHECK(w.node(12).reached.contains(id(11)));
  CHECK_FALSE(w.node(12).reached.contains(id(14))); // nodes do not connect to other instances by themselves
}

TEST_CASE("members learn each other's addresses through the domain") {
  domain_world w;
  start_two(w);
  CHECK(w.node(12).reached.contains(id(13)));
  CHECK(w.node(13).reached.contains(id(12)));
}

TEST_CASE("a wrong pre-shared key is refused, and the refusal says why") {
  domain_world w;
  w.add(11);
  w.add(12);
  REQUIRE(w.enter(11, two_instances(), good));
  w.link(11, 12);
  REQUIRE(w.enter(12, two_instances(), wrong));
  w.run(60'000);
  const auto r = w.report(12);
  CHECK(r.role == domain_role::joining); // 14 has not answered yet, so the node goes on trying
  auto c = two_instances();
  c.instances.erase(c.instances.begin());
  domain_world only;
  only.add(11);
  only.add(12);
  REQUIRE(only.enter(11, c, good));
  only.link(11, 12);
  REQUIRE(only.enter(12, c, wrong));
  only.run(1000);
  CHECK(only.report(12).role == domain_role::outside);
  CHECK(only.report(12).why.code == errc::bad_proof);
  CHECK(only.members(11).size() == 1);
  CHECK(only.enter(12, c, {}).code() == errc::bad_proof);
  REQUIRE(only.enter(12, c, good)); // it joins with the right key
  CHECK(only.report(12).role == domain_role::member);
}

TEST_CASE("two instances that started separately merge when one link connects them") {
  domain_world w;
  start_two(w);
  REQUIRE(w.with(12, [&](auto& m, auto& out) { return m.put(id(1), "colour", to_bytes("red"), w.now, out); }));
  REQUIRE(w.with(14, [&](auto& m, auto& out) { return m.put(id(1), "colour", to_bytes("blue"), w.now, out); }));
  REQUIRE(w.with(14, [&](auto& m, auto& out) { return m.put(id(1), "shape", to_bytes("round"), w.now, out); }));
  REQUIRE(w.with(11, [&](auto& m, auto& out) { return m.promote(id(1), id(13), 5, w.now, out); }));
  w.run(3000);
  CHECK(w.report(11).state != w.report(14).state);
  w.link(11, 14);
  w.run(5000);
  for (const auto n : {12, 15}) // all nodes can connect now
    for (const auto m : {14, 15, 12, 13})
      if (n != m) w.link(n, m);
  w.run(30'000);
  for (const auto n : {11, 12, 13, 14, 15}) {
    CAPTURE(n);
    CHECK(w.report(n).state == w.report(11).state);
    CHECK(w.members(n) == w.members(11));
    CHECK(w.members(n).size() == 5);
    const auto colour = w.machine(n).membership(id(1))->value_of("colour");
    CHECK(colour == w.machine(11).membership(id(1))->value_of("colour"));
    CHECK(w.machine(n).membership(id(1))->value_of("shape") == to_bytes("round"));
    CHECK(w.machine(n).membership(id(1))->level_of(id(13)) == 5);
  }
  CHECK(w.node(12).reached.contains(id(15)));
}

TEST_CASE("a restart restores a member's role, its view and its permission to write") {
  domain_world w;
  start_two(w);
  const auto before = w.report(12);
  w.restart(12, good);
  w.run(15'000);
  const auto after = w.report(12);
  CHECK(after.role == domain_role::member);
  CHECK(after.state == before.state);
  CHECK(after.may_write);
  w.restart(11, good);
  w.run(15'000);
  CHECK(w.report(11).may_write);
  w.add(16);
  w.link(11, 16);
  REQUIRE(w.enter(16, two_instances(), good, "west"));
  w.run(3000);
  CHECK(w.report(16).role == domain_role::member);
}

TEST_CASE("a node that was joining continues after a restart") {
  domain_world w;
  w.add(11);
  w.add(12);
  REQUIRE(w.enter(12, two_instances(), good));
  w.restart(12, good);
  REQUIRE(w.enter(11, two_instances(), good));
  w.link(11, 12);
  w.run(60'000);
  CHECK(w.report(12).role == domain_role::member);
}

TEST_CASE("a node that asks an introducer too early asks again") {
  domain_world w;
  w.add(11);
  w.add(12);
  w.link(11, 12);
  auto c = two_instances();
  c.instances.erase(c.instances.begin()); // only the instance of 11 remains
  REQUIRE(w.enter(12, c, good));
  w.run(1000);
  CHECK(w.report(12).role == domain_role::joining);
  REQUIRE(w.enter(11, c, good));
  w.run(10'000);
  CHECK(w.report(12).role == domain_role::member);
}

TEST_CASE("an expelled member learns of it, and can return only after an introducer has added it again") {
  domain_world w;
  start_two(w);
  CHECK(w.with(12, [&](auto& m, auto& out) { return m.expel(id(1), id(13), w.now, out); }).code() ==
        errc::permission_denied);
  REQUIRE(w.with(11, [&](auto& m, auto& out) { return m.expel(id(1), id(13), w.now, out); }));
  w.run(15'000);
  CHECK(w.report(13).role == domain_role::expelled);
  CHECK(w.members(12).size() == 3);
  CHECK(w.node(13).views.at(id(1)).members.empty());
  REQUIRE(w.enter(13, two_instances(), good, "west"));
  w.run(3000);
  CHECK(w.report(13).role != domain_role::member);
  CHECK(w.members(11).size() == 3);
  REQUIRE(w.with(11, [&](auto& m, auto& out) { return m.promote(id(1), id(13), 20, w.now, out); }));
  w.run(30'000);
  CHECK(w.report(13).role == domain_role::member);
}

TEST_CASE("members cannot talk another one out of a domain, because only signed operations count") {
  domain_world w;
  start_two(w);
  for (const auto liar : {12, 13, 14}) {
    msgpack_writer refusal; // "you are no longer a member", which earlier versions sent and believed
    refusal.array(4);
    refusal.unsigned_integer(2);
    refusal.unsigned_integer(1);
    refusal.blob(id(1).wire());
    refusal.unsigned_integer(1);
    domain_effects out;
    const auto who = id(static_cast<std::uint64_t>(liar));
    CHECK(w.machine(11).receive(who, domain_channel::domain, {}, refusal.view(), w.now, out).code() == errc::bad_type);
    CHECK(out.empty());
  }
  CHECK(w.report(11).role == domain_role::member);
}

TEST_CASE("a member that leaves is removed everywhere, and can come back") {
  domain_world w;
  start_two(w);
  REQUIRE(w.with(12, [&](auto& m, auto& out) { return m.leave(id(1), w.now, out); }));
  w.run(15'000);
  CHECK(w.report(12).role == domain_role::outside);
  CHECK(w.members(11).size() == 3);
  CHECK(w.members(13).size() == 3);
  REQUIRE(w.enter(12, two_instances(), good, "west"));
  w.run(15'000);
  CHECK(w.report(12).role == domain_role::member);
  CHECK(w.report(12).may_write);
  CHECK(w.members(13).size() == 4);
}

TEST_CASE("a promotion keeps a leaving node among the members only if its author knew that the node had left") {
  for (const bool knew : {false, true}) {
    domain_world w;
    start_two(w);
    if (!knew)
      for (const std::uint64_t n : {11U, 13U}) w.unlink(w.node(n), w.node(12));
    REQUIRE(w.with(12, [&](auto& m, auto& out) { return m.leave(id(1), w.now, out); }));
    w.run(2'000);
    REQUIRE(w.with(11, [&](auto& m, auto& out) { return m.promote(id(1), id(12), 5, w.now, out); }));
    if (!knew) w.link(11, 12);
    w.run(25'000);
    CHECK(w.report(12).role == domain_role::outside);
    for (const std::uint64_t n : {11U, 13U}) CHECK(w.machine(n).membership(id(1))->is_member(id(12)) == knew);
  }
}

TEST_CASE("a node that leaves while its request to join is under way does not stay a member") {
  domain_world w{0, {50, 50}};
  auto c = two_instances(auth_mechanism::none);
  c.instances.erase(c.instances.begin());
  w.add(11);
  w.add(12);
  REQUIRE(w.enter(11, c));
  w.link(11, 12);
  REQUIRE(w.enter(12, c));
  REQUIRE(w.with(12, [&](auto& m, auto& out) { return m.leave(id(1), w.now, out); }));
  w.run(5'000);
  CHECK(w.machine(11).membership(id(1))->was_member(id(12)));
  CHECK(w.report(12).role == domain_role::outside);
}

TEST_CASE("a newer advert reaches every member, and an older one is refused") {
  domain_world w;
  start_two(w);
  auto next = two_instances(auth_mechanism::psk, 2);
  next.name = "laboratory";
  next.instances[1].introducers.push_back(introducer_of(12)); // node 12 introduces from now on
  REQUIRE(w.with(11, [&](auto& m, auto& out) { return m.publish(sign(next, key(1)), w.now, out); }));
  w.run(5000);
  for (const auto n : {11, 12, 13}) CHECK(w.report(n).version == 2);
  CHECK(w.report(12).introduces);
  CHECK(w.report(12).level == level_introducer);
  CHECK(w.with(13, [&](auto& m, auto& out) { return m.publish(sign(two_instances(), key(1)), w.now, out); }).code() ==
        errc::stale);
  w.add(17);
  w.link(12, 17);
  REQUIRE(w.enter(17, next, good, "west"));
  w.run(60'000);
  CHECK(w.report(17).role == domain_role::member);
}

TEST_CASE("a new advert can replace the introducers while some members are away") {
  domain_world w;
  domain_config c;
  c.auth = auth_mechanism::none;
  c.domain = id(1);
  c.version = 1;
  c.introducers = {introducer_of(11), introducer_of(12)};
  for (std::uint64_t n = 11; n <= 16; ++n) w.add(n);
  const auto link_all = [&](std::initializer_list<std::uint64_t> some) {
    for (const auto a : some)
      for (const auto b : some)
        if (a < b) w.link(a, b);
  };
  link_all({11, 12, 13, 14});
  for (std::uint64_t n = 11; n <= 14; ++n) {
    REQUIRE(w.enter(n, c));
    w.run(5000);
  }
  for (const auto away : {11, 13}) // separate 11 and 13 from 12 and 14
    for (const auto here : {12, 14})
      w.unlink(w.node(static_cast<std::uint64_t>(away)), w.node(static_cast<std::uint64_t>(here)));
  auto next = c;
  next.version = 2;
  next.introducers = {introducer_of(14)};
  REQUIRE(w.with(12, [&](auto& m, auto& out) { return m.publish(sign(next, key(1)), w.now, out); }));
  w.run(15'000);
  CHECK(w.report(14).level == level_introducer);
  CHECK(w.report(12).level == level_default);
  CHECK(w.report(12).role == domain_role::member);
  CHECK(w.with(12, [&](auto& m, auto& out) { return m.put(id(1), "still", to_bytes("writes"), w.now, out); }));
  w.link(11, 15); // an introducer that does not know of the removal admits somebody
  REQUIRE(w.enter(15, c));
  w.run(15'000);
  CHECK(w.report(15).role == domain_role::member);
  w.link(14, 16);
  REQUIRE(w.enter(16, next));
  w.run(5000);
  CHECK(w.report(16).role == domain_role::member);
  link_all({11, 12, 13, 14, 15, 16});
  w.run(60'000);
  for (std::uint64_t n = 11; n <= 16; ++n) {
    CAPTURE(n);
    CHECK(w.report(n).role == domain_role::member); // 15 has joined again by itself
    CHECK(w.report(n).version == 2);
    CHECK(w.members(n).size() == 6);
    CHECK(w.report(n).state == w.report(14).state);
    CHECK(w.report(n).level == (n == 14 ? level_introducer : level_default));
  }
  CHECK(w.with(14, [&](auto& m, auto& out) { return m.expel(id(1), id(12), w.now, out); }));
  w.run(15'000);
  CHECK(w.report(12).role == domain_role::expelled);
}

TEST_CASE("members move by themselves to the domain that the owner names as the successor") {
  domain_world w;
  domain_config old;
  old.domain = id(1);
  old.version = 1;
  old.auth = auth_mechanism::psk;
  old.introducers = {introducer_of(11)};
  for (std::uint64_t n = 11; n <= 13; ++n) w.add(n);
  w.link(11, 12);
  w.link(11, 13);
  for (std::uint64_t n = 11; n <= 13; ++n) REQUIRE(w.enter(n, old, good));
  w.run(5000);
  auto last = old;
  last.version = 2;
  last.successor = id(2);
  REQUIRE(w.with(12, [&](auto& m, auto& out) { return m.publish(sign(last, key(1)), w.now, out); }));
  w.run(5000);
  CHECK(w.report(12).role == domain_role::member);
  CHECK_FALSE(w.machine(12).report(id(2))); // no other node knows that domain yet
  auto next = old;
  next.domain = id(2);
  REQUIRE(w.with(11, [&](auto& m, auto& out) { return m.enter({sign(next, key(2)), good}, w.now, out); }));
  w.run(90'000);
  for (std::uint64_t n = 11; n <= 13; ++n) CHECK(w.members(n, id(2)).size() == 3);
}

TEST_CASE("a member that was away learns of a new introducer from any node of the domain") {
  domain_world w;
  auto c = start_office(w, 13);
  split(w, {13}, {11, 12});
  c.version = 2;
  c.introducers = {introducer_of(14)};
  REQUIRE(w.with(12, [&](auto& m, auto& out) { return m.publish(sign(c, key(1)), w.now, out); }));
  for (const std::uint64_t n : {14U, 15U}) {
    w.add(n);
    for (const std::uint64_t other : {11U, 12U, 14U})
      if (other != n) w.link(n, other);
    REQUIRE(w.enter(n, c, good));
    w.run(30'000);
  }
  REQUIRE(w.with(14, [&](auto& m, auto& out) { return m.expel(id(1), id(11), w.now, out); }));
  w.run(15'000);
  REQUIRE(w.report(11).role == domain_role::expelled);
  SUBCASE("the new introducer") {
    w.link(13, 14);
    w.run(15'000);
    CHECK(w.report(13).state == w.report(14).state);
  }
  SUBCASE("a member that has joined meanwhile") {
    w.link(13, 15);
  }
  SUBCASE("the expelled introducer") {
    w.link(11, 13);
  }
  CHECK(w.report(13).version == 2);
  CHECK(w.node(13).reached.contains(id(14)));
}

TEST_CASE("a member that was away follows to the successor, although all others have left the predecessor") {
  domain_world w;
  auto last = start_office(w, 12), next = last;
  split(w, {12}, {11});
  last.version = 2;
  last.successor = next.domain = id(2);
  REQUIRE(w.with(11, [&](auto& m, auto& out) { return m.enter({sign(next, key(2)), good}, w.now, out); }));
  REQUIRE(w.with(11, [&](auto& m, auto& out) { return m.publish(sign(last, key(1)), w.now, out); }));
  REQUIRE(w.with(11, [&](auto& m, auto& out) { return m.leave(id(1), w.now, out); }));
  w.run(30'000);
  REQUIRE(w.report(11).role == domain_role::outside);
  w.link(11, 12);
  w.run(30'000);
  CHECK(w.members(12, id(2)).size() == 2);
}

TEST_CASE("a member that has missed a new pre-shared key follows to the successor after a restart with that key") {
  const auto rotated = keys_of("a-key-that-is-newer-than-the-first");
  domain_world w;
  auto last = start_office(w, 12), next = last;
  split(w, {12}, {11});
  w.restart(11, rotated);
  last.version = 2;
  last.successor = next.domain = id(2);
  REQUIRE(w.with(11, [&](auto& m, auto& out) { return m.enter({sign(next, key(2)), rotated}, w.now, out); }));
  REQUIRE(w.with(11, [&](auto& m, auto& out) { return m.publish(sign(last, key(1)), w.now, out); }));
  w.run(30'000);
  w.link(11, 12);
  w.run(300'000);
  REQUIRE(w.report(12, id(2)).why.code == errc::bad_proof);
  const auto advises_restart = [](const domain_event& e) {
    return e.name == "successor_refused" && e.why.detail.find("restart") != std::string::npos;
  };
  CHECK(std::ranges::count_if(w.node(12).all<domain_event>(), advises_restart) == 1);

  w.restart(12, good);
  w.run(90'000);
  CHECK(w.report(12, id(2)).why.code == errc::bad_proof);
  w.restart(12, rotated);
  w.run(90'000);
  CHECK(w.members(12, id(2)).size() == 2);
}

TEST_CASE("a member that its operator has taken out of the successor stays outside after a restart") {
  domain_world w;
  auto last = start_office(w, 12), next = last;
  last.version = 2;
  last.successor = next.domain = id(2);
  auto role = domain_role::member;
  SUBCASE("as a member") {}
  SUBCASE("while it is joining") {
    next.introducers = {introducer_of(13)};
    role = domain_role::joining;
  }
  REQUIRE(w.with(11, [&](auto& m, auto& out) { return m.enter({sign(next, key(2)), good}, w.now, out); }));
  REQUIRE(w.with(11, [&](auto& m, auto& out) { return m.publish(sign(last, key(1)), w.now, out); }));
  w.run(90'000);
  REQUIRE(w.report(12, id(2)).role == role);
  REQUIRE(w.with(12, [&](auto& m, auto& out) { return m.leave(id(2), w.now, out); }));
  w.run(30'000);
  w.restart(12, good);
  w.run(90'000);
  CHECK(w.report(12, id(2)).role == domain_role::outside);
}

TEST_CASE("an introducer closes the old branch of a member that was demoted, and that a lower rank has expelled") {
  constexpr std::uint64_t mia = 12, dave = 13, carl = 14, friend_of_mia = 15, friend_of_friend = 16, late_friend = 17;
  for (const bool has_entries : {true, false})
    for (const bool hears_branch_first : {true, false}) {
      CAPTURE(has_entries);
      CAPTURE(hears_branch_first);
      domain_world w;
      start_office(w, carl, has_entries);
      const auto promote = [&w](std::uint64_t by, std::uint64_t who, member_level level) {
        REQUIRE(w.with(by, [&](auto& m, auto& out) { return m.promote(id(1), id(who), level, w.now, out); }));
        w.run(15'000);
      };
      promote(11, mia, 3);
      promote(11, dave, 5);
      promote(mia, 20, 30); // the expeller knows of this admission, so it stays
      split(w, {mia, carl}, {11, dave});
      promote(11, mia, 8);
      split(w, {11}, {dave});
      REQUIRE(w.with(dave, [&](auto& m, auto& out) { return m.expel(id(1), id(mia), w.now, out); }));

      promote(mia, carl, 9);
      promote(carl, friend_of_friend, 20);
      promote(mia, friend_of_mia, 9);
      split(w, {mia}, {carl});
      promote(mia, late_friend, 9);
      if (!hears_branch_first) w.link(11, dave);
      w.run(15'000);
      w.link(carl, dave);
      w.run(15'000);
      CHECK(w.machine(dave).membership(id(1))->is_member(id(friend_of_mia)) == hears_branch_first);
      w.link(11, dave);
      w.run(30'000);
      const auto late = w.machine(mia).news_for(id(1), {});
      if (late) // only the new form travels in files
        for (const auto& item : *late)
          REQUIRE(w.with(dave, [&](auto& m, auto& out) { return m.take_news(id(1), id(carl), item, w.now, out); }));
      w.run(30'000);

      auto rest = std::vector{id(11), id(dave), id(carl), id(20)};
      std::ranges::sort(rest);
      for (const std::uint64_t n : {std::uint64_t{11}, dave, carl}) CHECK(w.members(n) == rest);
      CHECK(w.report(carl).level == level_default);
      CHECK(std::ranges::count(w.report(11).expelled, id(mia)) == 1);
      const auto blocks = w.report(11).blocks;
      w.run(60'000);
      CHECK(w.report(11).blocks == blocks);
    }
}

TEST_CASE("an introducer does not repeat an expulsion that outranks all that its target has been") {
  domain_world w;
  start_office(w, 13);
  REQUIRE(w.with(11, [&](auto& m, auto& out) { return m.promote(id(1), id(12), 5, w.now, out); }));
  w.run(15'000);
  const auto blocks = w.report(11).blocks;
  REQUIRE(w.with(12, [&](auto& m, auto& out) { return m.expel(id(1), id(13), w.now, out); }));
  w.run(30'000);
  CHECK(w.report(11).blocks == blocks + 1);
}

TEST_CASE("a member that continued from an old backup is marked, can still write, and can be unmarked") {
  domain_world w;
  auto old_form = two_instances(); // in which a value is a block
  set_value_entries(old_form, false);
  start_two(w, old_form);
  const auto put = [&](std::string_view value) {
    return w.with(13, [&](auto& m, auto& out) { return m.put(id(1), "k", to_bytes(value), w.now, out); });
  };
  const auto backup = w.node(13).disk;
  REQUIRE(put("before"));
  w.run(3000);
  w.node(13).disk = backup;
  for (const auto other : {11, 12}) w.unlink(w.node(13), w.node(static_cast<std::uint64_t>(other)));
  w.boot(w.node(13), good);
  REQUIRE(w.with(13, [&](auto& m, auto& out) { return m.assume_current(id(1), w.now, out); }));
  REQUIRE(put("after"));
  w.link(13, 11);
  w.link(13, 12);
  w.run(30'000);
  for (const auto n : {11, 12, 13}) {
    CHECK(w.report(n).forked == std::vector{id(13)});
    CHECK(w.report(n).state == w.report(11).state);
  }
  CHECK(std::ranges::any_of(w.node(13).all<domain_event>(), [](const domain_event& e) {
    return e.name == "forked" && e.why.detail.find("this node's key") != std::string::npos;
  }));
  CHECK(put("again"));
  REQUIRE(w.with(11, [&](auto& m, auto& out) { return m.promote(id(1), id(13), level_default, w.now, out); }));
  w.run(15'000);
  CHECK(w.report(12).forked.empty());
}

TEST_CASE("an introducer that restarts admits nodes, even if the other introducer never answers") {
  domain_world w;
  w.add(11);
  w.add(12);
  REQUIRE(w.enter(11, two_instances(), good)); // 14 is not there
  w.link(11, 12);
  w.restart(11, good);
  REQUIRE(w.enter(12, two_instances(), good));
  w.run(8'000);
  CHECK_FALSE(w.report(11).may_write); // 14 may know of newer blocks
  w.run(60'000);
  CHECK(w.report(11).may_write);
  CHECK(w.report(12).role == domain_role::member);
}

TEST_CASE("a member that its introducer has forgotten stays a member") {
  domain_world w;
  w.add(11);
  w.add(12);
  REQUIRE(w.enter(11, two_instances(), good));
  w.link(11, 12);
  const auto before = w.node(11).disk;
  REQUIRE(w.enter(12, two_instances(), good));
  REQUIRE(w.members(11).size() == 3);
  w.node(11).disk = before; // a backup
  w.restart(11, good);
  w.run(120'000);
  CHECK(w.report(12).role == domain_role::member);
  CHECK(w.members(11).size() == 3);
  CHECK(w.members(12) == w.members(11));
}

TEST_CASE("a node can be in several domains with different protocols, and an unknown protocol is reported") {
  domain_world w;
  w.add(11);
  w.add(12);
  w.link(11, 12);
  auto c = two_instances(auth_mechanism::none);
  c.stack.dissemination = {{"plumtree", 1, 0}, {{"active", "5"}}};
  c.stack.membership.parameters = {{"idle_ms", "20000"}};
  domain_config other = two_instances(auth_mechanism::none);
  other.domain = id(2);
  const auto enter_other = [&](std::uint64_t n) {
    return w.with(n, [&](auto& m, auto& out) { return m.enter({sign(other, key(2)), {}, "", ""}, w.now, out); });
  };
  REQUIRE(w.enter(11, c));
  REQUIRE(enter_other(11));
  REQUIRE(w.enter(12, c));
  REQUIRE(enter_other(12));
  w.run(25'000); // the node may have asked 14 first
  CHECK(w.report(12, id(1)).role == domain_role::member);
  CHECK(w.report(12, id(2)).role == domain_role::member);
  CHECK(w.report(12, id(1)).stack != w.report(12, id(2)).stack);
  c.stack.storage = {{"nothing", 1, 0}, {}};
  c.version = 9;
  const auto refused = w.enter(12, c);
  CHECK(refused.code() == errc::unsupported_protocol);
  CHECK(refused.error().detail.find("blocks/1.0") != std::string::npos);
}

TEST_CASE("a domain can be found by its identity alone, by asking other nodes") {
  domain_world w;
  w.config.search.copies = 1; // otherwise both other nodes would keep the advert
  for (const auto n : {11, 12, 13}) w.add(n);
  w.link(11, 12);
  w.link(12, 13);
  REQUIRE(w.enter(11, two_instances(auth_mechanism::none)));
  w.run(20'000);
  REQUIRE(w.with(13, [&](auto& m, auto& out) { return m.find(id(1), w.now, out); }));
  w.link(11, 13); // the host connects to the node that 12 named
  w.run(5'000);
  REQUIRE(w.machine(13).advert(id(1)));
  CHECK(w.node(13).views.at(id(1)).introducers == std::vector{id(14), id(11)});
  CHECK(w.node(13).all<domain_found>().size() == 1);
}

TEST_CASE("nodes near a domain's identity keep its newest advert, and others do not") {
  domain_world w;
  w.config.search.copies = 2;
  for (std::uint64_t n = 11; n < 21; ++n) w.add(n);
  for (std::uint64_t n = 11; n < 21; ++n)
    for (std::uint64_t m = 11; m < n; ++m) w.link(n, m);
  const auto keepers = [&](std::uint64_t version) {
    std::size_t count = 0;
    for (std::uint64_t n = 12; n < 21; ++n) {
      const auto* known = w.machine(n).advert(id(1));
      count += known && known->value.version == version ? 1 : 0;
    }
    return count;
  };
  REQUIRE(w.enter(11, two_instances(auth_mechanism::none)));
  w.run(30'000);
  const auto first = w.machine(11).advert(id(1))->value.version;
  CHECK(keepers(first) >= 1);
  CHECK(keepers(first) <= 2);
  REQUIRE(w.enter(11, two_instances(auth_mechanism::none, first + 1)));
  w.run(30'000);
  CHECK(keepers(first) == 0);
  CHECK(keepers(first + 1) >= 1);
}

TEST_CASE("strangers hear nothing of a private domain, but refer a node that has its identity to an introducer") {
  domain_world w;
  std::set<identity> told;
  w.observe = [&told](const identity& to, byte_view body) {
    if (as_text(body).find(as_text(id(1).bytes())) != std::string_view::npos) told.insert(to);
  };
  for (const auto n : {11, 12, 66, 67}) w.add(n);
  w.link(11, 12);
  w.link(11, 66);
  REQUIRE(w.enter(11, two_instances(), good));
  REQUIRE(w.enter(12, two_instances(), good, "west"));
  w.link(12, 66);
  w.link(12, 67);
  w.run(60'000);
  w.restart(11, good);
  REQUIRE(w.with(12, [&](auto& m, auto& out) { return m.find(id(1), w.now, out); }));
  w.run(60'000);
  CHECK(w.members(12).size() == 3); // with the introducer that never starts
  CHECK(told == std::set{id(11), id(12)});

  // 13 can only ask 66, which names no other node, as if the introducer were far away in a large network.
  w.config.search.per_source_max = 0;
  w.add(13);
  w.link(13, 66);
  w.links.insert({{id(11), id(13)}, {id(13), id(11)}}); // a link that is dialled when it is needed
  REQUIRE(w.with(13, [&](auto& m, auto& out) { return m.find(id(1), w.now, out); }));
  CHECK_FALSE(w.machine(13).advert(id(1)));
  w.run(5'000);
  CHECK(w.machine(13).advert(id(1)));
  CHECK_FALSE(w.machine(66).advert(id(1)));
}

TEST_CASE("a secret search finds a private domain, and names it to no node") {
  domain_world w;
  w.add(66);
  start_office(w, 11);
  w.link(11, 66);
  w.run(60'000);
  w.config.search.per_source_max = 0; // so the introducer is found only by a referral
  w.add(13);
  w.link(13, 66);
  w.links.insert({{id(11), id(13)}, {id(13), id(11)}});
  w.observe = [](const identity& to, byte_view body) {
    if (to != id(13)) CHECK(as_text(body).find(as_text(id(1).bytes())) == std::string_view::npos);
  };
  REQUIRE(w.with(13, [&](auto& m, auto& out) {
    m.find_secretly(id(1), w.now, out);
    return ok();
  }));
  w.run(30'000);
  CHECK(w.machine(13).advert(id(1)));

  domain_effects answer; // another node repeats that proof
  const auto seek = internal::encode_array(3U, 1U, search_proof_of(id(1), id(13)), 0U);
  REQUIRE(w.machine(11).receive(id(66), domain_channel::advert, {}, seek, w.now, answer));
  REQUIRE(answer.size() == 1);
  CHECK(domain_search::takes(std::get<domain_message>(answer.front()).body));
}

TEST_CASE("membership messages from strangers are refused, and change nothing") {
  domain_world w;
  start_two(w);
  auto& stranger = w.add(66);
  w.link(11, 66);
  const auto before = w.report(11).state;
  lattice_body b{id(1), {std::byte{0x93}}};
  domain_effects out;
  CHECK(w.machine(11).receive(stranger.id(), domain_channel::domain, {}, encode(b), w.now, out).code() ==
        errc::permission_denied);
  CHECK(w.report(11).role == domain_role::member);
  CHECK(w.report(11).state == before);
}

} // namespace hanse::test::domain_node_test
