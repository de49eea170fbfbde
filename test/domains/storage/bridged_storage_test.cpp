// Two storage protocols as one. test/apps/plugins/parts_test.py lets content cross between whole instances.
#include "domains/storage/block_exchange_fixture.hpp"

#include "hanse/domains/storage/bridged_storage.hpp"

namespace bridged_storage_test {

using namespace hanse;
using namespace hanse::test;

namespace {

/// Both protocols are blocks/1. The own one gives up after a round of searches, and the common one after four.
struct bridge_fixture : fixture {
  bridged_storage bridge{exchange_with_rounds(1), exchange_with_rounds(4)};
  const identity member = key_of(1).identity();
  const bytes block = block_of(7);
  const digest name = blake2b_256(block);
  const bytes answer = encode(block_message{blocks_answer{{{name, block}}, {}}});

  bridge_fixture() { bridge.set_member(member, 128); }

  std::unique_ptr<storage_protocol> exchange_with_rounds(std::uint32_t rounds) {
    return std::make_unique<block_exchange>(store, key_of(0), random, with_domain({.search_rounds_max = rounds}));
  }
  void want(const digest& wanted, time_ms now = start) { REQUIRE(bridge.want(std::array{wanted}, {}, now, out)); }
};

} // namespace

TEST_CASE_FIXTURE(bridge_fixture, "the common protocol is not asked for a block that the own one brings in time") {
  want(name);
  CHECK_FALSE(effects<peer_message>().empty());
  REQUIRE(bridge.receive(member, answer, start + 10, out));
  bridge.tick(start + own_storage_lead_ms, out);
  CHECK(effects<block_arrived>().size() == 1);
  CHECK(bridge.take_common_messages().empty());
}

TEST_CASE_FIXTURE(bridge_fixture, "a block of another instance arrives once, and the next is asked for at once") {
  want(name);
  want(name);
  bridge.unwant(name);
  const auto now = start + own_storage_lead_ms;
  CHECK(bridge.next_timer() <= now);
  bridge.tick(now, out);
  CHECK_FALSE(bridge.take_common_messages().empty());
  REQUIRE(bridge.receive_common(member, answer, now, out));
  REQUIRE(bridge.receive(member, answer, now, out));
  CHECK(effects<block_arrived>().size() == 1);
  CHECK(bridge.stats().fetched == 1);
  CHECK(bridge.take_recent(name) == block);
  want(blake2b_256(block_of(8)), now);
  CHECK_FALSE(bridge.take_common_messages().empty());
}

TEST_CASE_FIXTURE(bridge_fixture, "a block is missing once, when both protocols have given up") {
  want(name);
  auto now = start;
  for (; now < start + 10'000; now += 100) bridge.tick(now, out);
  CHECK(effects<block_missing>().empty());
  for (; now < start + 120'000; now += 100) bridge.tick(now, out);
  CHECK(effects<block_missing>().size() == 1);
}

TEST_CASE_FIXTURE(bridge_fixture, "a push takes the own protocol only to a member that has spoken it") {
  const auto kept = keep(1);
  REQUIRE(bridge.push(member, 1, {kept}, lease_forever, start, out));
  CHECK(bridge.take_common_messages().size() == 1);
  CHECK(said<blocks_put>().empty());
  REQUIRE(bridge.receive(member, answer, start, out));
  REQUIRE(bridge.push(member, 2, {kept}, lease_forever, start, out));
  CHECK(bridge.take_common_messages().empty());
  CHECK(said<blocks_put>().size() == 1);
  CHECK(bridge.candidates(start) == std::vector{member});
}

} // namespace bridged_storage_test
