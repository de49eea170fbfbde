// Messages of blocks/1 that simulations do not show: floods, lies, forged receipts, and receipts only for durable
// blocks.
#include "domains/storage/block_exchange_fixture.hpp"

namespace block_exchange_test {

using namespace hanse;
using namespace hanse::test;

TEST_CASE("a get is answered with the blocks that are here, and with the names of the others") {
  fixture f;
  const auto here = f.keep(1);
  const auto missing = blake2b_256(block_of(2));
  REQUIRE(f.hear(1, blocks_get{{here, missing}}));
  const auto said = f.said<blocks_answer>();
  REQUIRE(said.size() == 1);
  CHECK(said[0].first == key_of(1).identity());
  const auto m = *decode_block_message(said[0].second);
  const auto& answer = std::get<blocks_answer>(m);
  REQUIRE(answer.blocks.size() == 1);
  CHECK(equal(answer.blocks[0].bytes, block_of(1)));
  CHECK(answer.missing == std::vector{missing});
}

TEST_CASE("nodes that are not trusted members get nothing") {
  fixture f;
  const auto here = f.keep(1);
  CHECK(f.hear(4, blocks_put{1, lease_forever, {block_of(9)}}).code() == errc::untrusted); // not a member
  CHECK(f.out.empty());
  f.exchange.set_member(key_of(1).identity(), 63);
  CHECK(f.hear(1, blocks_get{{here}}).code() == errc::untrusted);
  CHECK(f.hear(1, blocks_put{1, lease_forever, {block_of(9)}}).code() == errc::untrusted);
  CHECK(f.said<blocks_stored>().size() == f.out.size()); // only refusals
  CHECK_FALSE(*f.store.has(blake2b_256(block_of(9))));
}

TEST_CASE("a member with too little trust learns that for each request, and gets no answer to an answer") {
  fixture f;
  const auto here = f.keep(1);
  f.exchange.set_member(key_of(1).identity(), 63);
  const auto answers_to = [&](const block_message& m) {
    f.out.clear();
    CHECK(f.hear(1, m).error().detail.ends_with("the trust 63, which is below serve_trust_min (64)"));
    return f.said<blocks_stored>();
  };
  const auto refusal = [](std::uint64_t id) {
    return std::vector{std::pair{key_of(1).identity(), encode(blocks_stored{id, errc::untrusted, {}})}};
  };
  CHECK((answers_to(blocks_put{7, lease_forever, {block_of(9)}}) == refusal(7)));
  CHECK((answers_to(blocks_get{{here}}) == refusal(0)));
  CHECK((answers_to(blocks_ask{{here}}) == refusal(0)));
  CHECK(answers_to(blocks_stored{0, errc::untrusted, {}}).empty());
}

TEST_CASE("a push that a member refuses for trust ends at once, and names the member") {
  fixture f;
  const auto member = key_of(1).identity();
  REQUIRE(f.exchange.push(member, 7, {f.keep(1)}, lease_forever, start, f.out));
  REQUIRE(f.hear(1, blocks_stored{1, errc::untrusted, {}}));
  const auto pushed = f.effects<block_pushed>();
  REQUIRE(pushed.size() == 1);
  CHECK(pushed[0].why == errc::untrusted);
  CHECK(pushed[0].why.detail.find(to_short_string(member)) != std::string::npos);
}

TEST_CASE("members beyond the configured number get nothing") {
  fixture f{{.members_max = 2}};
  const auto here = f.keep(1);
  for (const std::uint64_t asker : {2, 3}) REQUIRE(f.hear(asker, blocks_get{{here}}));
  f.exchange.tick(start, f.out);
  const auto said = f.said<blocks_answer>();
  REQUIRE(said.size() == 1);
  CHECK(said[0].first == key_of(2).identity());
}

TEST_CASE("a member that floods us with requests is limited and reported, and others are still served") {
  fixture f{{.serve_names_max = 100, .serve_bytes_step = 64 * 1024, .flood_max = 1000}};
  std::vector<digest> names;
  for (std::uint64_t i = 0; i < 200; ++i) names.push_back(f.keep(i, 4096));
  CHECK(f.hear(1, blocks_get{names}).code() == errc::queue_full);
  CHECK(f.exchange.stats().floods == 100);
  CHECK(f.exchange.stats().served <= 64); // one step, then others are served
  const auto served = f.exchange.stats().served;
  CHECK(*f.exchange.next_timer() <= start);
  f.out.clear();
  REQUIRE(f.hear(2, blocks_get{{names[150]}}));
  f.exchange.tick(start, f.out);
  REQUIRE_FALSE(f.said<blocks_answer>().empty());
  CHECK(f.said<blocks_answer>()[0].first == key_of(2).identity());
  CHECK(f.exchange.stats().served <= served + 65);
  for (int i = 0; i < 20 && f.effects<block_misbehaviour>().empty(); ++i) {
    std::vector<digest> more;
    for (int k = 0; k < 256; ++k) more.push_back(blake2b_256(as_byte_view(std::to_string(1000 * i + k))));
    (void)f.hear(1, blocks_get{more});
  }
  REQUIRE(f.effects<block_misbehaviour>().size() == 1);
  CHECK(f.effects<block_misbehaviour>()[0].node == key_of(1).identity());
  CHECK(f.hear(1, blocks_get{names}).code() == errc::untrusted);
  CHECK(f.hear(1, blocks_get{{names[0]}}, start + 600'000)); // after the penalty
}

namespace {

/// The number of blocks in the answers to one member, and the bytes sent to others before the last of them.
struct answered {
  std::size_t blocks = 0, bytes_before = 0;
};

answered answers_to(std::uint64_t asker, const block_effects& out) {
  answered result;
  std::size_t others = 0;
  for (const auto& e : out) {
    const auto* p = std::get_if<peer_message>(&e);
    if (!p) continue;
    if (p->to != key_of(asker).identity()) {
      others += p->body.size();
      continue;
    }
    const auto m = decode_block_message(p->body);
    result.blocks += std::get<blocks_answer>(*m).blocks.size();
    result.bytes_before = others;
  }
  return result;
}

} // namespace

TEST_CASE("a member that requests much does not slow down others") {
  fixture f{{.serve_bytes_step = 512 * 1024, .serve_bytes_turn = 64 * 1024}};
  std::vector<digest> names;
  for (std::uint64_t i = 0; i < 1000; ++i) names.push_back(f.keep(i, 8192));
  std::size_t greedy_blocks = 0, modest_blocks = 0;
  const auto ask_all = [&](std::uint64_t who, std::size_t in_one) {
    for (std::size_t i = 0; i < names.size(); i += in_one)
      (void)f.hear(who, blocks_get{{names.begin() + static_cast<std::ptrdiff_t>(i),
                                    names.begin() + static_cast<std::ptrdiff_t>(std::min(i + in_one, names.size()))}});
  };
  for (std::size_t round = 0; round < 20; ++round) {
    f.out.clear();
    ask_all(1, 4); // many small requests and a few large ones; each member asks for 8 MB per round
    ask_all(3, 250);
    REQUIRE(f.hear(2, blocks_get{{names[round], names[round + 1], names[round + 2], names[round + 3]}}));
    const auto burst = f.out; // the greedy members have received one step at most
    CHECK(answers_to(2, burst).blocks == 0);
    CHECK(f.exchange.stats().served_bytes <= (2 * round + 1) * (512 + 64) * 1024);
    f.out.clear();
    f.exchange.tick(start, f.out);
    const auto modest = answers_to(2, f.out);
    CHECK(modest.blocks == 4);
    CHECK(modest.bytes_before <= 2 * 66 * 1024); // then each of them gets at most one turn before the modest one
    modest_blocks += modest.blocks;
    greedy_blocks += answers_to(1, f.out).blocks;
    CHECK(answers_to(1, f.out).blocks + 8 >= answers_to(3, f.out).blocks); // both greedy members get the same
    CHECK(answers_to(3, f.out).blocks + 8 >= answers_to(1, f.out).blocks);
  }
  CHECK(modest_blocks == 80);
  CHECK(greedy_blocks > 400); // the capacity is used
}

TEST_CASE("the waiting requests of all members are limited, and each member leaves room for others") {
  fixture f{{.serve_names_max = 100, .serve_names_all_max = 120, .serve_bytes_step = 1}};
  std::vector<digest> names;
  for (std::uint64_t i = 0; i < 250; ++i) names.push_back(f.keep(i, 32 * 1024));
  const auto some = [&](std::size_t from, std::size_t count) {
    const auto first = names.begin() + static_cast<std::ptrdiff_t>(from);
    return blocks_get{{first, first + static_cast<std::ptrdiff_t>(count)}};
  };
  CHECK(f.hear(3, some(240, 1))); // uses up the step, so later requests wait
  CHECK(f.hear(1, some(0, 100)).code() == errc::queue_full);
  CHECK(f.exchange.stats().floods == 40); // one member gets half of the room
  CHECK(f.hear(2, some(100, 60)).code() == errc::queue_full);
  CHECK(f.exchange.stats().floods == 70); // the next one gets half of the rest
  CHECK(f.hear(3, some(200, 15)));
  f.exchange.drop_member(key_of(1).identity(), f.out);
  f.exchange.drop_member(key_of(2).identity(), f.out);
  f.exchange.set_member(key_of(1).identity(), 128);
  CHECK(f.hear(1, some(0, 50))); // there is room again
}

TEST_CASE("the number of blocks that a member can ask about per second is limited") {
  fixture f{{.asked_names_per_s = 300}};
  const auto here = f.keep(1);
  const std::vector<digest> names(200, here);
  CHECK(f.hear(1, blocks_ask{names}));
  CHECK(f.hear(1, blocks_ask{names}).code() == errc::queue_full);
  CHECK(f.exchange.stats().floods == 200);
  CHECK(f.hear(2, blocks_ask{names}));
  CHECK(f.hear(1, blocks_ask{names}, start + 1000));
  CHECK(f.said<blocks_presence>().size() == 3);
}

TEST_CASE("a request that arrives before its sender is known as a member is answered as soon as it is") {
  fixture f;
  const auto here = f.keep(1);
  CHECK(f.hear(4, blocks_get{{here}}));
  CHECK(f.hear(5, blocks_ask{{here}}));
  f.exchange.tick(start + 30, f.out);
  CHECK(f.out.empty());
  f.exchange.set_member(key_of(4).identity(), 128);
  f.exchange.set_member(key_of(5).identity(), 63);
  REQUIRE(f.exchange.next_timer());
  CHECK(*f.exchange.next_timer() <= start + 30);
  f.exchange.tick(start + 31, f.out);
  REQUIRE(f.said<blocks_answer>().size() == 1);
  CHECK(f.said<blocks_answer>()[0].first == key_of(4).identity());
  CHECK(f.said<blocks_presence>().empty()); // a member without enough trust
  CHECK(f.exchange.stats().refused == 1);
  f.out.clear();
  f.exchange.tick(start + 32, f.out);
  CHECK(f.out.empty()); // only one answer
}

TEST_CASE("requests of strangers are kept only for a moment, and only a limited number of them") {
  fixture f{{.early_max = 6, .early_of_one_max = 4, .early_ms = 2000}};
  const auto here = f.keep(1);
  for (int i = 0; i < 4; ++i) CHECK(f.hear(4, blocks_get{{here}}));
  CHECK(f.hear(4, blocks_get{{here}}).code() == errc::queue_full);
  CHECK(f.hear(5, blocks_get{{here}}));
  CHECK(f.hear(6, blocks_get{{here}}));
  CHECK(f.hear(7, blocks_get{{here}}).code() == errc::queue_full);
  CHECK(f.exchange.stats().refused == 2);
  REQUIRE(f.exchange.next_timer());
  CHECK(*f.exchange.next_timer() <= start + 2000);
  f.exchange.tick(start + 2000, f.out);
  CHECK(f.exchange.stats().refused == 8);
  f.exchange.set_member(key_of(4).identity(), 128);
  f.exchange.tick(start + 2001, f.out);
  CHECK(f.out.empty()); // too late: the peer has sent its request again by now
}

TEST_CASE("searches are limited, and are forwarded once, never back and not beyond their TTL") {
  fixture f{{.searches_per_s = 10}};
  const auto asker = key_of(2).identity();
  const auto name = blake2b_256(block_of(77));
  REQUIRE(f.hear(1, blocks_search{1, asker, 8, std::nullopt, {name}}));
  auto said = f.said<blocks_search>();
  REQUIRE(said.size() == 1);
  CHECK(said[0].first == key_of(3).identity());
  CHECK(std::get<blocks_search>(*decode_block_message(said[0].second)).ttl == 7);
  CHECK(f.hear(3, blocks_search{1, asker, 8, std::nullopt, {name}}).code() == errc::replayed);
  f.out.clear();
  REQUIRE(f.hear(1, blocks_search{2, asker, 1, std::nullopt, {name}}));
  CHECK(f.out.empty());
  CHECK(f.hear(1, blocks_search{3, key_of(50).identity(), 8, std::nullopt, {name}}).code() == errc::untrusted);
  int refused = 0;
  for (std::uint64_t i = 10; i < 30; ++i) refused += !f.hear(1, blocks_search{i, asker, 8, std::nullopt, {name}});
  CHECK(refused == 13);
  CHECK(f.hear(1, blocks_search{40, asker, 8, std::nullopt, {name}}, start + 1000));
  f.out.clear();
  const auto here = f.keep(5);
  REQUIRE(f.hear(3, blocks_search{50, asker, 8, std::nullopt, {here}}));
  REQUIRE(f.said<blocks_presence>().size() == 1);
  CHECK(f.said<blocks_presence>()[0].first == asker); // the answer goes to the asker itself
  CHECK(f.said<blocks_search>().empty());             // and the search ends here
}

TEST_CASE("malformed messages are reported, but those of a later version are not") {
  fixture f;
  CHECK_FALSE(f.exchange.receive(key_of(1).identity(), block_of(1), start, f.out));
  CHECK(f.effects<block_misbehaviour>().size() == 1);
  auto later = encode(blocks_get{});
  later[2] = std::byte{2};
  CHECK(f.exchange.receive(key_of(2).identity(), later, start, f.out).code() == errc::bad_version);
  CHECK(f.effects<block_misbehaviour>().size() == 1);
}

TEST_CASE("a put is acknowledged only after its commit, so a crash before that leaves no receipt") {
  fixture f;
  const auto b = block_of(1);
  REQUIRE(f.hear(1, blocks_put{7, start + 5000, {b}}));
  CHECK(f.said<blocks_stored>().empty());
  f.exchange.tick(start + 4, f.out);
  CHECK(f.said<blocks_stored>().empty());
  f.exchange.tick(start + 5, f.out);
  const auto said = f.said<blocks_stored>();
  REQUIRE(said.size() == 1);
  const auto m = *decode_block_message(said[0].second);
  const auto& stored = std::get<blocks_stored>(m);
  CHECK(stored.id == 7);
  CHECK(stored.code == errc::none);
  const auto receipt = decode_receipt(stored.receipt);
  REQUIRE(receipt);
  CHECK(receipt->blocks == std::vector{blake2b_256(b)});
  CHECK(receipt->until == start + 5000);
  f.table.crash();
  CHECK(*f.store.has(blake2b_256(b)));
  REQUIRE(f.hear(1, blocks_put{8, start + 5000, {block_of(2)}}, start + 10));
  f.table.crash();
  CHECK_FALSE(*f.store.has(blake2b_256(block_of(2))));
  CHECK(f.said<blocks_stored>().size() == 1);
}

TEST_CASE("a member without the permission `store` cannot put blocks here, and is not asked to keep any") {
  fixture f;
  f.exchange.allow_store(key_of(1).identity(), false);
  CHECK(f.hear(1, blocks_put{7, start + 5000, {block_of(1)}}).code() == errc::permission_denied);
  CHECK_FALSE(*f.store.has(blake2b_256(block_of(1))));
  CHECK(f.exchange.candidates(start).size() == 2);
  f.exchange.allow_store(key_of(1).identity(), true);
  CHECK(f.hear(1, blocks_put{8, start + 5000, {block_of(1)}}));
  CHECK(f.exchange.candidates(start).size() == 3);
}

TEST_CASE("a put above the quota is refused, with a receipt for the blocks that were kept") {
  fixture f{{}, {.quota_bytes = 8192}}; // 2048 bytes for each of three members
  REQUIRE(f.hear(1, blocks_put{1, start + 5000, {block_of(1), block_of(2), block_of(3)}}));
  f.exchange.tick(start + 5, f.out);
  auto said = f.said<blocks_stored>();
  REQUIRE(said.size() == 1);
  const auto m = *decode_block_message(said[0].second);
  CHECK(std::get<blocks_stored>(m).code == errc::table_full);
  CHECK(decode_receipt(std::get<blocks_stored>(m).receipt)->blocks.size() == 2);
  f.out.clear();
  REQUIRE_FALSE(f.hear(1, blocks_put{2, start + 5000, {block_of(4)}}));
  said = f.said<blocks_stored>();
  REQUIRE(said.size() == 1);
  CHECK(std::get<blocks_stored>(*decode_block_message(said[0].second)).receipt.empty());
}

TEST_CASE("a receipt with another signer, other blocks or an invalid signature is refused") {
  const auto answer_with = [](const std::function<bytes(const digest&)>& receipt) {
    fixture f;
    const auto name = f.keep(1);
    const auto to = key_of(1).identity();
    REQUIRE(f.exchange.push(to, 55, {name}, start + 9000, start, f.out));
    const auto put = *decode_block_message(f.said<blocks_put>().at(0).second);
    (void)f.hear(1, blocks_stored{std::get<blocks_put>(put).id, errc::none, receipt(name)});
    const auto pushed = f.effects<block_pushed>();
    REQUIRE(pushed.size() == 1);
    CHECK(pushed[0].token == 55);
    return std::pair{pushed[0].why.code, f.effects<block_misbehaviour>().size()};
  };
  using outcome = std::pair<errc, std::size_t>;
  const auto good = [](const digest& name) { return encode(sign_receipt(key_of(1), domain, start + 9000, {name})); };
  CHECK(answer_with(good) == outcome{errc::none, 0});
  CHECK(answer_with([](const digest& n) { return encode(sign_receipt(key_of(2), domain, start + 9000, {n})); }) ==
        outcome{errc::bad_signature, 1});
  CHECK(answer_with([](const digest&) {
          return encode(sign_receipt(key_of(1), domain, start + 9000, {blake2b_256(block_of(5))}));
        }) == outcome{errc::bad_signature, 1});
  CHECK(answer_with([](const digest& n) {
          return encode(sign_receipt(key_of(1), key_of(8).identity(), start + 9000, {n}));
        }) == outcome{errc::bad_signature, 1});
  CHECK(answer_with([](const digest& n) { return encode(sign_receipt(key_of(1), domain, start, {n})); }) ==
        outcome{errc::bad_signature, 1});
  CHECK(answer_with([&](const digest& n) {
          auto wire = good(n);
          wire.back() ^= std::byte{1};
          return wire;
        }) == outcome{errc::bad_signature, 1});
  CHECK(answer_with([](const digest&) { return bytes{}; }).first == errc::bad_value);
}

TEST_CASE("a push without an answer is repeated, and given up after a while") {
  fixture f;
  const auto name = f.keep(1);
  std::size_t tries = 2;
  SUBCASE("soon, if the member has shown no sign of life") {}
  SUBCASE("later, if it has a link") {
    f.exchange.peer_up(key_of(1).identity());
    tries = 5;
  }
  REQUIRE(f.exchange.push(key_of(1).identity(), 5, {name}, lease_forever, start, f.out));
  for (time_ms now = start; now < start + 60'000 && f.effects<block_pushed>().empty(); now += 100)
    f.exchange.tick(now, f.out);
  REQUIRE(f.effects<block_pushed>().size() == 1);
  CHECK(f.effects<block_pushed>()[0].why == errc::timed_out);
  CHECK(f.said<blocks_put>().size() == tries);
  CHECK(f.exchange.push(key_of(9).identity(), 5, {name}, lease_forever, start, f.out).code() == errc::not_found);
  CHECK(f.exchange.push(key_of(1).identity(), 5, {blake2b_256(block_of(8))}, lease_forever, start, f.out).code() ==
        errc::not_found);
}

TEST_CASE("the registry creates blocks/1 with its parameters, and says why it refuses others") {
  const auto registry = storage_registry::builtin();
  CHECK(registry.check(blocks_protocol(), {}));
  CHECK(registry.check(blocks_protocol(), {{"serve_trust_min", "1"}, {"window_max", "4"}}));
  const auto unknown = registry.check(blocks_protocol(), {{"windw_max", "4"}});
  CHECK(unknown.code() == errc::bad_config);
  CHECK(unknown.error().detail.find("windw_max") != std::string::npos);
  CHECK(registry.check(blocks_protocol(), {{"window_max", "0"}}).code() == errc::bad_config);
  CHECK(registry.check({"carrier-pigeon", 1, 0}, {}).code() == errc::unsupported_protocol);
  CHECK(registry.check({"blocks", 2, 0}, {}).code() == errc::unsupported_version);
  storage_registry own;
  REQUIRE(own.add({"mine", 1, 0}, [](const storage_context& c, const protocol_parameters&) {
    return expected<std::unique_ptr<storage_protocol>>{
        std::make_unique<block_exchange>(c.store, c.key, c.random, block_exchange_config{})};
  }));
  CHECK(own.check({"mine", 1, 0}, {}));
  CHECK_FALSE(own.find(blocks_protocol()));
}

} // namespace block_exchange_test
