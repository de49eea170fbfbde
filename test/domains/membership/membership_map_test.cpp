// The rules of the membership map, one by one. The test carries the blocks between nodes.
#include "domains/membership/lattice_kit.hpp"

namespace membership_map_test {

using namespace hanse;
using namespace hanse::test;

namespace {

/// A domain with introducers 1 and 2 that 1 has founded. 1 adds the `others` at level 10.
struct domain_of {
  explicit domain_of(std::initializer_list<std::uint64_t> others) {
    REQUIRE(one.write(configure_op(fake_advert(1, {id(1), id(2)}), 1)));
    one.give_to(two);
    for (const auto n : others) REQUIRE(one.add(id(n), level_default));
    one.give_to(two);
  }
  hand_node one{1}, two{2};
};

} // namespace

TEST_CASE("map: an introducer founds the domain and adds members, and all members see the same") {
  domain_of d{3, 4};
  hand_node three{3};
  d.one.give_to(three);
  CHECK(three.lattice.map().members().size() == 4);
  CHECK(three.lattice.map().level_of(id(1)) == level_introducer);
  CHECK(three.lattice.map().level_of(id(3)) == level_default);
  CHECK(three.lattice.map().level_of(id(9)) == level_none);
  CHECK(three.lattice.map().level_of(domain_id()) == level_owner);
  CHECK(three.lattice.map().state_hash() == d.one.lattice.map().state_hash());
  CHECK(three.lattice.map().terms().version == 1);
  CHECK(three.count<member_added>() == 4);
  CHECK(three.count<config_changed>() == 1);
}

TEST_CASE("map: the later write of a register wins, and a write cancels a concurrent removal") {
  domain_of d{};
  REQUIRE(d.one.put("name", "a"));
  d.one.give_to(d.two);
  REQUIRE(d.two.put("name", "b"));
  exchange(d.one, d.two);
  CHECK(d.one.lattice.map().value_of("name") == to_bytes("b"));
  REQUIRE(d.one.write(remove_op("name", 1)));
  REQUIRE(d.two.put("name", "c"));
  exchange(d.one, d.two);
  CHECK(d.one.lattice.map().value_of("name") == to_bytes("c"));
  CHECK(d.two.lattice.map().state_hash() == d.one.lattice.map().state_hash());
  REQUIRE(d.two.write(remove_op("name", 1)));
  exchange(d.one, d.two);
  CHECK_FALSE(d.one.lattice.map().value_of("name"));
  CHECK(d.one.count<value_changed>() >= 4);
}

TEST_CASE("map: an operation that a member's level does not allow is refused, and leaves no block") {
  domain_of d{3, 4};
  hand_node three{3};
  d.one.give_to(three);
  const auto before = three.lattice.lace().accepted().size();
  CHECK(three.add(id(5), 20).code() == errc::permission_denied);
  CHECK(three.write(revoke_op(id(4), 1)).code() == errc::permission_denied);
  CHECK(three.write(revoke_op(id(1), 1)).code() == errc::permission_denied);
  // the new level must be above the author's
  CHECK(d.one.add(id(5), level_introducer).code() == errc::permission_denied);
  CHECK(d.one.add(id(2), 20).code() == errc::permission_denied); // so must the member's present level
  CHECK(d.one.write(revoke_op(id(2), 1)).code() == errc::permission_denied);
  CHECK(d.one.add(domain_id(), 20).code() == errc::permission_denied);
  CHECK(three.lattice.lace().accepted().size() == before);
  CHECK(three.put("x", "y"));
}

TEST_CASE("map: operations that their author was not allowed to write are dropped") {
  domain_of d{3, 4};
  const forger stranger{66}, three{3};
  const auto tip = d.one.lattice.lace().graph()[d.one.lattice.lace().accepted().back()].id;
  const std::array<block, 2> bad{stranger.make(1, std::nullopt, {}, put_op("x", to_bytes("y"), 1)),
                                 three.make(1, std::nullopt, {tip}, add_op(id(66), 20, {}, 1))};
  for (const auto& b : bad) {
    d.one.take(id(2), b.wire.view());
    CHECK_FALSE(d.one.lattice.lace().has(b.id));
  }
  CHECK(d.one.count<lace_refused>() == 2);
  CHECK_FALSE(d.one.lattice.map().is_member(id(66)));
  CHECK(d.one.lattice.map().is_member(id(3)));
}

TEST_CASE("map: a member can leave by itself, and be added again") {
  domain_of d{3};
  hand_node three{3};
  d.one.give_to(three);
  REQUIRE(three.write(remove_op(id(3), 1)));
  CHECK_FALSE(three.lattice.map().is_member(id(3)));
  CHECK(three.put("x", "y").code() == errc::permission_denied);
  three.give_to(d.one);
  CHECK_FALSE(d.one.lattice.map().is_member(id(3)));
  REQUIRE(d.one.add(id(3), 20));
  d.one.give_to(three);
  CHECK(three.lattice.map().level_of(id(3)) == 20);
  CHECK(three.put("x", "y"));
}

TEST_CASE("map: an expelled member gets the block that expels it, but nothing that was written later") {
  domain_of d{3, 4};
  const auto expelled = *d.one.write(revoke_op(id(3), 1));
  const auto later = *d.one.put("secret", "x");
  const auto ask = [&](const identity& who) {
    msgpack_writer want;
    want.array(3);
    want.unsigned_integer(4);
    want.unsigned_integer(1);
    want.array(2);
    want.blob(expelled.view());
    want.blob(later.view());
    membership_effects out;
    std::size_t blocks = 0;
    const auto done = d.one.lattice.receive(who, want.view(), 9, out);
    for (const auto& e : out)
      if (const auto* m = std::get_if<peer_message>(&e)) {
        msgpack_reader in{m->body};
        in.array_exactly(4);
        in.unsigned_integer();
        in.unsigned_integer();
        in.boolean();
        blocks += in.array(9);
      }
    return done ? std::to_string(blocks) : std::string{to_string(done.code())};
  };
  CHECK(ask(id(4)) == "2");
  CHECK(ask(id(3)) == "1");
  CHECK(ask(id(66)) == "permission_denied");
}

TEST_CASE("map: a concurrent Add beats a Remove, but not a Revoke whose author has the same rank") {
  for (const bool revoke : {false, true}) {
    CAPTURE(revoke);
    domain_of d{3};
    REQUIRE(d.one.write(revoke ? revoke_op(id(3), 1) : remove_op(id(3), 1)));
    REQUIRE(d.two.add(id(3), 20));
    exchange(d.one, d.two);
    CHECK(d.one.lattice.map().is_member(id(3)) == !revoke);
    CHECK(d.two.lattice.map().state_hash() == d.one.lattice.map().state_hash());
  }
}

TEST_CASE("map: a Revoke does not beat a concurrent Add whose author has a higher rank") {
  permissions p;
  p.level_max[static_cast<std::size_t>(domain_action::expel)] = 10;
  hand_node one{1}, three{3};
  REQUIRE(one.write(configure_op(fake_advert(1, {id(1)}, p), 1)));
  REQUIRE(one.add(id(3), 5));
  REQUIRE(one.add(id(4), 9));
  one.give_to(three);
  REQUIRE(three.write(revoke_op(id(4), 1)));
  REQUIRE(one.add(id(4), 8));
  exchange(one, three);
  CHECK(one.lattice.map().level_of(id(4)) == 8);
  CHECK(three.lattice.map().state_hash() == one.lattice.map().state_hash());
}

TEST_CASE("map: a Revoke voids what its target did concurrently, including the members that it added") {
  permissions p;
  p.level_max[static_cast<std::size_t>(domain_action::admit)] = 100;
  hand_node one{1}, three{3}, four{4}, five{5};
  REQUIRE(one.write(configure_op(fake_advert(1, {id(1)}, p), 1)));
  REQUIRE(one.add(id(3), 10));
  one.give_to(three);
  REQUIRE(three.put("before", "kept"));
  three.give_to(one);
  REQUIRE(one.write(revoke_op(id(3), 1)));
  // Three has not seen the Revoke, or pretends so, and starts a chain of additions.
  REQUIRE(three.add(id(4), 20));
  three.give_to(four);
  REQUIRE(four.add(id(5), 30));
  four.give_to(five);
  REQUIRE(five.put("after", "void"));
  five.give_to(one);
  const auto& map = one.lattice.map();
  for (const auto n : {3, 4, 5}) CHECK_FALSE(map.is_member(id(static_cast<std::uint64_t>(n))));
  CHECK(map.value_of("before") == to_bytes("kept"));
  CHECK_FALSE(map.value_of("after"));
  one.give_to(five);
  CHECK(five.lattice.map().state_hash() == map.state_hash());
}

TEST_CASE("map: if two members revoke each other, the one with the higher rank stays") {
  permissions p;
  p.level_max[static_cast<std::size_t>(domain_action::expel)] = 100;
  hand_node one{1}, three{3}, four{4};
  REQUIRE(one.write(configure_op(fake_advert(1, {id(1)}, p), 1)));
  REQUIRE(one.add(id(3), 10));
  REQUIRE(one.add(id(4), 20));
  one.give_to(three);
  // Three has not seen that four was promoted above it.
  REQUIRE(one.add(id(4), 5));
  one.give_to(four);
  REQUIRE(three.write(revoke_op(id(4), 1)));
  REQUIRE(four.write(revoke_op(id(3), 1)));
  exchange(three, four);
  three.give_to(one);
  CHECK_FALSE(one.lattice.map().is_member(id(3)));
  CHECK(one.lattice.map().is_member(id(4)));
  CHECK(three.lattice.map().state_hash() == four.lattice.map().state_hash());
  CHECK(three.lattice.map().state_hash() == one.lattice.map().state_hash());
}

TEST_CASE("map: a Revoke does not void what its target did at a higher rank than the Revoke's author") {
  permissions p;
  p.level_max[static_cast<std::size_t>(domain_action::expel)] = 100;
  hand_node one{1}, three{3}, four{4};
  REQUIRE(one.write(configure_op(fake_advert(1, {id(1)}, p), 1)));
  REQUIRE(one.add(id(3), 10));
  REQUIRE(one.add(id(4), 20));
  one.give_to(three);
  REQUIRE(one.add(id(4), 5)); // three has not seen the promotion
  one.give_to(four);
  REQUIRE(four.put("x", "kept"));
  REQUIRE(three.write(revoke_op(id(4), 1)));
  exchange(three, four);
  CHECK(three.lattice.map().value_of("x") == to_bytes("kept"));
  CHECK(three.lattice.map().state_hash() == four.lattice.map().state_hash());
}

TEST_CASE("map: a member that leaves after a demotion keeps its old rank on a fork, until an introducer expels it") {
  permissions p;
  p.level_max[static_cast<std::size_t>(domain_action::admit)] = 100;
  hand_node one{1}, eight{8}, its_backup{8};
  REQUIRE(one.write(configure_op(fake_advert(1, {id(1)}, p), 1)));
  REQUIRE(one.add(id(8), 64));
  one.give_to(its_backup);
  REQUIRE(one.add(id(8), 97)); // it may still admit
  one.give_to(eight);
  REQUIRE(eight.write(remove_op(id(8), 1)));
  eight.give_to(one);
  REQUIRE(its_backup.add(id(42), 250));

  bool is_expelled = false;
  SUBCASE("stored histories of all releases may build on such an admission") {}
  SUBCASE("an expulsion of a higher rank cancels it") {
    REQUIRE(one.add(id(8), 97));
    REQUIRE(one.write(revoke_op(id(8), 1)));
    is_expelled = true;
  }
  for (const auto& b : its_backup.blocks()) one.take(id(3), b.view());
  CHECK(one.lattice.lace().forked().contains(id(8)));
  CHECK(one.lattice.map().is_member(id(42)) == !is_expelled);
}

TEST_CASE("map: a removed member acts on a branch that cancels its removal, until an introducer expels it") {
  permissions p;
  for (const auto a : {domain_action::admit, domain_action::expel}) p.level_max[static_cast<std::size_t>(a)] = 100;
  hand_node one{1}, eight{8}, nine{9}, ten{10};
  REQUIRE(one.write(configure_op(fake_advert(1, {id(1)}, p), 1)));
  for (const auto n : {8U, 9U, 10U}) REQUIRE(one.add(id(n), static_cast<member_level>(n)));
  one.give_to(eight);
  one.give_to(nine);
  REQUIRE(nine.write(remove_op(id(10), 1)));
  nine.give_to(one);
  REQUIRE(one.write(revoke_op(id(8), 1)));
  REQUIRE(eight.write(revoke_op(id(9), 1))); // it counts only where the expulsion of 8 is unknown
  eight.give_to(ten);
  for (const auto& b : nine.blocks()) ten.take(id(3), b.view());
  REQUIRE(ten.add(id(40), 142));

  bool is_expelled = false;
  SUBCASE("stored histories of all releases may build on such an admission") {}
  SUBCASE("an introducer's expulsion cancels it") {
    REQUIRE(one.add(id(10), 10));
    REQUIRE(one.write(revoke_op(id(10), 1)));
    is_expelled = true;
  }
  for (const auto& b : ten.blocks()) one.take(id(3), b.view());
  CHECK_FALSE(one.lattice.map().is_member(id(10)));
  CHECK(one.lattice.map().is_member(id(40)) == !is_expelled);
}

TEST_CASE("map: if two members remove each other, the one with the higher rank stays") {
  hand_node one{1}, three{3}, four{4};
  permissions p;
  p.level_max[static_cast<std::size_t>(domain_action::expel)] = 100;
  REQUIRE(one.write(configure_op(fake_advert(1, {id(1)}, p), 1)));
  REQUIRE(one.add(id(3), 10));
  REQUIRE(one.add(id(4), 20));
  one.give_to(three);
  REQUIRE(one.add(id(4), 5));
  one.give_to(four);
  REQUIRE(three.write(remove_op(id(4), 1)));
  REQUIRE(four.write(remove_op(id(3), 1)));
  exchange(three, four);
  CHECK_FALSE(three.lattice.map().is_member(id(3))); // four has the higher rank here, so its Remove counts
  CHECK(three.lattice.map().is_member(id(4)));       // and cancels the one that three wrote
  CHECK(three.lattice.map().state_hash() == four.lattice.map().state_hash());
}

TEST_CASE("map: an introducer that a newer advert leaves out becomes an ordinary member, and can be expelled") {
  domain_of d{};
  REQUIRE(d.one.write(configure_op(fake_advert(2, {id(1), id(7)}), 1)));
  CHECK(d.one.lattice.map().level_of(id(2)) == level_default);
  CHECK(d.one.lattice.map().level_of(id(7)) == level_introducer);
  // Two has not seen the advert, or pretends so. Its concurrent operations count until an introducer has dealt with it.
  REQUIRE(d.two.add(id(3), 20));
  d.one.tick();
  exchange(d.one, d.two);
  CHECK_FALSE(d.one.lattice.map().is_member(id(3)));
  CHECK(d.two.lattice.map().state_hash() == d.one.lattice.map().state_hash());
  CHECK(d.two.lattice.map().is_member(id(2)));
  CHECK(d.two.put("still", "writes"));
  CHECK(d.two.add(id(4), 20).code() == errc::permission_denied);
  // An older advert changes nothing.
  REQUIRE(d.one.write(configure_op(fake_advert(1, {id(2)}), 1)));
  CHECK(d.one.lattice.map().terms().version == 2);
  REQUIRE(d.one.write(revoke_op(id(2), 1)));
  CHECK_FALSE(d.one.lattice.map().is_member(id(2)));
}

TEST_CASE("map: an expelled introducer returns only with a newer advert, not if the old one is written again") {
  hand_node owner{1'000'000}, one{1}, two{2}, three{3};
  const auto advert = fake_advert(1, {id(1), id(2)});
  REQUIRE(one.write(configure_op(advert, 1)));
  REQUIRE(one.add(id(3), 10));
  one.give_to(owner);
  REQUIRE(owner.write(revoke_op(id(2), 1)));
  for (auto* n : {&one, &two, &three}) owner.give_to(*n);
  CHECK_FALSE(two.lattice.map().is_member(id(2)));
  CHECK(two.write(configure_op(advert, 2)).code() == errc::permission_denied); // two tries it itself
  REQUIRE(three.write(configure_op(advert, 2)));                               // another member writes the advert again
  three.give_to(one);
  CHECK_FALSE(one.lattice.map().is_member(id(2)));
  REQUIRE(one.write(configure_op(fake_advert(2, {id(1), id(2)}), 1)));
  CHECK(one.lattice.map().level_of(id(2)) == level_introducer);
}

TEST_CASE("map: a demotion voids only what its target did concurrently with the power that it lost") {
  permissions p;
  p.level_max[static_cast<std::size_t>(domain_action::admit)] = 100;
  hand_node one{1}, five{5}, friend_of{6};
  REQUIRE(one.write(configure_op(fake_advert(1, {id(1)}, p), 1)));
  REQUIRE(one.add(id(5), 5));
  one.give_to(five);
  REQUIRE(one.add(id(5), 200));
  REQUIRE(five.put("said", "kept"));
  REQUIRE(five.add(id(6), 6)); // concurrent with its demotion
  five.give_to(friend_of);
  one.give_to(friend_of);
  CHECK(friend_of.add(id(5), 7).code() == errc::permission_denied);
  five.give_to(one);
  CHECK(one.lattice.map().level_of(id(5)) == 200);
  CHECK_FALSE(one.lattice.map().is_member(id(6)));
  CHECK(one.lattice.map().value_of("said") == to_bytes("kept"));
}

TEST_CASE("map: if a member forks its history, all members see both branches and agree") {
  permissions p;
  p.level_max[static_cast<std::size_t>(domain_action::expel)] = 100;
  hand_node one{1}, three{3}, four{4};
  REQUIRE(one.write(configure_op(fake_advert(1, {id(1)}, p), 1)));
  REQUIRE(one.add(id(3), 20));
  REQUIRE(one.add(id(4), 20));
  REQUIRE(one.add(id(5), 5));
  for (auto* n : {&three, &four}) one.give_to(*n);
  const forger five{5};
  const auto tip = one.lattice.lace().graph()[one.lattice.lace().accepted().back()].id;
  const auto expels = five.make(1, std::nullopt, {tip}, revoke_op(id(3), 1));
  const auto harmless = five.make(1, std::nullopt, {tip}, put_op("x", to_bytes("y"), 1));
  three.take(id(5), expels.wire.view());
  for (auto* n : {&one, &four, &three}) n->take(id(5), harmless.wire.view());
  three.give_to(one);
  one.give_to(four);
  for (auto* n : {&one, &three, &four}) {
    CHECK_FALSE(n->lattice.map().is_member(id(3)));
    CHECK(n->lattice.map().state_hash() == one.lattice.map().state_hash());
    CHECK(n->lattice.has_forked(id(5)));
  }
  REQUIRE(one.add(id(3), 20)); // the member was expelled wrongly and is added again
  one.give_to(three);
  CHECK(three.put("writes", "again"));
  REQUIRE(one.add(id(5), 5)); // the copied key is no longer in use, so the mark is cleared
  CHECK_FALSE(one.lattice.has_forked(id(5)));
}

TEST_CASE("map: two instances that never met merge into one view") {
  hand_node one{1}, two{2};
  const auto advert = fake_advert(1, {id(1), id(2)});
  REQUIRE(one.write(configure_op(advert, 1)));
  REQUIRE(two.write(configure_op(advert, 1)));
  for (std::uint64_t n = 10; n < 15; ++n) REQUIRE(one.add(id(n), 10, "left"));
  for (std::uint64_t n = 13; n < 18; ++n) REQUIRE(two.add(id(n), 11, "right"));
  exchange(one, two);
  CHECK(one.lattice.map().members().size() == 2 + 8);
  CHECK(one.lattice.map().state_hash() == two.lattice.map().state_hash());
  CHECK(one.lattice.root() == two.lattice.root());
}

TEST_CASE("map: each operation has exactly one encoding") {
  const auto signature = encode(message_signature{signature_bytes{}});
  map_op checkpoint;
  checkpoint.kind = map_op_kind::checkpoint;
  checkpoint.version = 7;
  checkpoint.signature = signature;
  for (const auto& op :
       {configure_op(fake_advert(1, {id(1)}), 5), add_op(id(3), 7, to_bytes("v"), 5), put_op("k", to_bytes("v"), 5),
        remove_op("k", 5), remove_op(id(3), 5), revoke_op(id(3), 5), ack_op(5), checkpoint}) {
    const auto data = encode(op);
    CHECK(*decode_map_op(data) == op);
    CHECK(to_bytes(value_in(data)) == op.value);
    for_each_other_length(data, [&](byte_view bad) { CHECK_FALSE(decode_map_op(bad)); });
    for_each_bit_flip(data, [&](byte_view bad) {
      if (const auto other = decode_map_op(bad)) CHECK(encode(*other) == to_bytes(bad));
    });
  }
}

} // namespace membership_map_test
