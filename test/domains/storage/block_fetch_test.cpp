// How blocks/1 fetches, message by message: windows, requests, searches, repairs, and lies.
#include "domains/storage/block_exchange_fixture.hpp"

namespace block_fetch_test {

using namespace hanse;
using namespace hanse::test;

TEST_CASE("a wrong block is not stored, its sender is reported, and another member is asked") {
  fixture f;
  const auto good = block_of(1);
  const auto name = blake2b_256(good);
  const std::vector providers{key_of(1).identity(), key_of(2).identity()};
  REQUIRE(f.exchange.want(std::vector{name}, providers, start, f.out));
  auto asked = f.said<blocks_get>();
  REQUIRE(asked.size() == 1);
  const auto first = asked[0].first;
  const std::uint64_t liar = first == key_of(1).identity() ? 1 : 2, other = 3 - liar;
  auto bad = good;
  bad[100] ^= std::byte{1};
  f.out.clear();
  CHECK(f.hear(liar, blocks_answer{{{name, bad}}, {}}).code() == errc::bad_checksum);
  CHECK_FALSE(*f.store.has(name));
  REQUIRE(f.effects<block_misbehaviour>().size() == 1);
  CHECK(f.effects<block_misbehaviour>()[0].node == first);
  asked = f.said<blocks_get>();
  REQUIRE(asked.size() == 1);
  CHECK(asked[0].first == key_of(other).identity());
  REQUIRE(f.hear(other, blocks_answer{{{name, good}}, {}}));
  CHECK(f.effects<block_arrived>().size() == 1);
  CHECK(*f.store.has(name));
  f.out.clear();
  REQUIRE(f.exchange.want(std::vector{blake2b_256(block_of(2))}, providers, start + 1, f.out));
  for (const auto& [to, body] : f.said<blocks_get>()) CHECK(to != first);
}

TEST_CASE("blocks that were not requested are not stored") {
  fixture f;
  const auto b = block_of(1);
  REQUIRE(f.hear(1, blocks_answer{{{blake2b_256(b), b}}, {}}));
  CHECK_FALSE(*f.store.has(blake2b_256(b)));
  CHECK(f.exchange.stats().unasked == 1);
  CHECK(f.effects<block_misbehaviour>().empty()); // the answer may just be late
}

TEST_CASE("a member's window grows with its answers, and requests to a silent member time out") {
  fixture f{{.window_initial = 4}};
  std::vector<digest> names;
  std::vector<bytes> blocks;
  for (std::uint64_t i = 0; i < 100; ++i) {
    blocks.push_back(block_of(i));
    names.push_back(blake2b_256(blocks.back()));
  }
  REQUIRE(f.exchange.want(names, std::vector{key_of(1).identity()}, start, f.out));
  const auto asked = [&] {
    std::size_t count = 0;
    for (const auto& [to, body] : f.said<blocks_get>())
      count += std::get<blocks_get>(*decode_block_message(body)).names.size();
    f.out.clear();
    return count;
  };
  CHECK(asked() == 4);
  blocks_answer answer;
  for (std::size_t i = 0; i < 4; ++i) answer.blocks.push_back({names[i], blocks[i]});
  REQUIRE(f.hear(1, answer, start + 10));
  CHECK(asked() == 8);
  REQUIRE(f.hear(2, blocks_presence{names, {}}, start + 20)); // the decoder limits this to 256 names
  CHECK(asked() == 4);
  f.exchange.tick(start + 6000, f.out); // neither has answered, not even within the time of a slow link
  CHECK(f.exchange.stats().timeouts == 12);
}

TEST_CASE("requests for few blocks wait a moment to be sent together, unless no others are pending") {
  fixture f{{.window_initial = 64}};
  std::vector<digest> names;
  for (std::uint64_t i = 0; i < 38; ++i) names.push_back(blake2b_256(block_of(i)));
  const auto want = [&](std::size_t first, std::size_t count, time_ms now) {
    REQUIRE(f.exchange.want(std::span{names}.subspan(first, count), std::vector{key_of(1).identity()}, now, f.out));
  };
  want(0, 20, start);
  CHECK(f.said<blocks_get>().size() == 1);
  f.exchange.tick(start, f.out);
  f.out.clear();
  want(20, 1, start + 1);
  want(21, 2, start + 2);
  CHECK(f.said<blocks_get>().empty());
  CHECK(*f.exchange.next_timer() <= start + 20);
  f.exchange.tick(start + 20, f.out);
  const auto said = f.said<blocks_get>();
  REQUIRE(said.size() == 1);
  CHECK(std::get<blocks_get>(*decode_block_message(said[0].second)).names.size() == 3);
  f.out.clear();
  want(23, 15, start + 21); // enough names to be requested at once
  CHECK(f.said<blocks_get>().size() == 1);
}

TEST_CASE("the number of wanted blocks is limited, and blocks that are not wanted any more are forgotten") {
  fixture f{{.wants_max = 10}};
  std::vector<digest> names;
  for (std::uint64_t i = 0; i < 11; ++i) names.push_back(blake2b_256(block_of(i)));
  CHECK(f.exchange.want(names, {}, start, f.out).code() == errc::queue_full);
  CHECK(f.exchange.wanted() == 0);
  names.pop_back();
  REQUIRE(f.exchange.want(names, std::vector{key_of(1).identity()}, start, f.out));
  CHECK(f.exchange.wanted() == 10);
  for (const auto& n : names) f.exchange.unwant(n);
  CHECK(f.exchange.wanted() == 0);
  f.out.clear();
  f.exchange.drop_member(key_of(1).identity(), f.out);
  f.exchange.tick(start + 10'000, f.out);
  CHECK(f.said<blocks_get>().empty());
}

TEST_CASE("a search ends early only when each member, linked or not, has said that it lacks the block") {
  fixture f;
  const std::vector names{blake2b_256(block_of(1))};
  f.exchange.peer_up(key_of(2).identity());
  REQUIRE(f.exchange.want(names, std::vector{key_of(1).identity()}, start, f.out));
  const auto deny = [&](std::initializer_list<std::uint64_t> members) {
    for (int round = 0; round < 20; ++round) {
      for (const auto member : members) REQUIRE(f.hear(member, blocks_presence{{blake2b_256(block_of(2))}, {}}));
      for (const auto member : members) REQUIRE(f.hear(member, blocks_answer{{}, names}));
    }
  };
  deny({1});
  CHECK(f.effects<block_missing>().empty());
  deny({1, 2});
  CHECK(f.effects<block_missing>().empty());
  deny({1, 2, 3});
  CHECK(f.effects<block_missing>().size() == 1);
}

namespace {

/// A search for one block among members that answer every ask at once.
struct search_fixture : fixture {
  const std::vector<digest> names{blake2b_256(block_of(1))};
  std::map<identity, block_message> answers; ///< a member without one is silent
  std::set<identity> members;

  explicit search_fixture(std::uint64_t count = 3) {
    for (std::uint64_t i = 1; i <= count; ++i) add_member(i);
    exchange.set_block_sources(members);
  }

  void add_member(std::uint64_t key) {
    const auto member = key_of(key).identity();
    exchange.set_member(member, 128);
    members.insert(member);
    answers[member] = blocks_presence{{}, names};
  }

  /// Returns after how many milliseconds the search has given up.
  time_ms search(const std::vector<identity>& providers = {}) {
    REQUIRE(exchange.want(names, providers, start, out));
    for (auto now = start; now < start + 100'000; now += 100) {
      auto requests = said<blocks_ask>();
      std::ranges::copy(said<blocks_get>(), std::back_inserter(requests));
      out.clear();
      for (const auto& [to, body] : requests)
        if (answers.contains(to)) (void)exchange.receive(to, encode(answers.at(to)), now, out);
      exchange.tick(now, out);
      if (!effects<block_missing>().empty()) return now - start;
    }
    FAIL("the search does not end");
    return 0;
  }

  error reason() { return effects<block_missing>().at(0).refusal; }
};

} // namespace

TEST_CASE("a search ends a second after the last member has said that it lacks the block") {
  CHECK(search_fixture{3}.search() == 1000);
  CHECK(search_fixture{20}.search() == 2100);
  CHECK(search_fixture{64}.search() <= 16'100);
}

TEST_CASE("a search ends after a second if this node is the only member") {
  search_fixture f{0};
  CHECK(f.search() == 1000);
}

TEST_CASE("a search takes its full time if some member may still have the block") {
  search_fixture f;
  std::vector<identity> providers;
  SUBCASE("a member is silent") {
    f.answers.erase(key_of(2).identity());
  }
  SUBCASE("this node may not know all members") {
    f.exchange.set_block_sources(std::nullopt);
  }
  SUBCASE("a provider is not known as a member yet") {
    providers.push_back(key_of(9).identity());
  }
  CHECK(f.search(providers) >= 60'000);
}

TEST_CASE("a member that becomes known just after the others have answered is still asked") {
  search_fixture f;
  REQUIRE(f.exchange.want(f.names, {}, start, f.out));
  for (const std::uint64_t member : {1, 2, 3}) REQUIRE(f.hear(member, blocks_presence{{}, f.names}));
  f.add_member(4);
  f.exchange.set_block_sources(f.members);
  f.exchange.tick(start + 900, f.out);
  f.exchange.tick(start + 1100, f.out);
  REQUIRE(f.hear(4, blocks_presence{f.names, {}}, start + 1200));
  CHECK(f.effects<block_missing>().empty());
  CHECK(f.said<blocks_get>().size() == 1);
}

TEST_CASE("a search names a member that has refused it for trust, and the next search asks that member again") {
  search_fixture f;
  const auto member = key_of(2).identity();
  f.answers[member] = blocks_stored{0, errc::untrusted, {}};
  CHECK(f.search({member}) <= 1200);
  CHECK(f.reason() == errc::untrusted);
  CHECK(f.reason().detail.find(to_short_string(member)) != std::string::npos);
  f.out.clear();
  f.answers[member] = blocks_presence{{}, f.names};
  CHECK(f.search() == 1000);
  CHECK(f.reason() == errc::none);
}

TEST_CASE("a provider's refusal does not shorten the wait for a silent member") {
  search_fixture f;
  f.answers[key_of(1).identity()] = blocks_stored{0, errc::untrusted, {}};
  f.answers.erase(key_of(2).identity());
  CHECK(f.search({key_of(1).identity()}) >= 60'000);
  CHECK(f.reason() == errc::untrusted);
}

TEST_CASE("a search does not wait for a member that this node trusts too little, and says so") {
  search_fixture f;
  f.exchange.set_member(key_of(2).identity(), 63);
  CHECK(f.search() == 1000);
  CHECK(f.reason() == errc::not_found);
  CHECK(f.reason().detail.find("the trust 63") != std::string::npos);
}

TEST_CASE("a block that two readers want is fetched until both give it up") {
  fixture f;
  const std::vector names{blake2b_256(block_of(1))};
  REQUIRE(f.exchange.want(names, {}, start, f.out));
  REQUIRE(f.exchange.want(names, {}, start, f.out));
  f.exchange.unwant(names[0]);
  CHECK(f.exchange.wanted() == 1);
  f.exchange.unwant(names[0]);
  CHECK(f.exchange.wanted() == 0);
}

TEST_CASE("if a member's link breaks, its requests go to another member at once, and puts to it fail") {
  fixture f;
  const auto own = f.keep(5);
  const std::vector names{blake2b_256(block_of(1))};
  const std::vector providers{key_of(1).identity()};
  REQUIRE(f.exchange.want(names, providers, start, f.out));
  auto gets = f.said<blocks_get>();
  REQUIRE(gets.size() == 1);
  CHECK(gets[0].first == key_of(1).identity());
  REQUIRE(f.exchange.push(key_of(1).identity(), 7, {own}, lease_forever, start, f.out));
  REQUIRE(f.hear(2, blocks_presence{names, {}}));
  f.out.clear();
  f.exchange.peer_down(key_of(1).identity(), start + 10, f.out);
  gets = f.said<blocks_get>();
  REQUIRE(gets.size() == 1);
  CHECK(gets[0].first == key_of(2).identity());
  const auto pushed = f.effects<block_pushed>();
  REQUIRE(pushed.size() == 1);
  CHECK(pushed[0].token == 7);
  CHECK(pushed[0].why.code == errc::unreachable);
}

TEST_CASE("a new member is asked at once for the blocks that are wanted") {
  fixture f;
  for (std::uint64_t i = 1; i <= 3; ++i) f.exchange.drop_member(key_of(i).identity(), f.out);
  const std::vector names{blake2b_256(block_of(1)), blake2b_256(block_of(2))};
  REQUIRE(f.exchange.want(names, {}, start, f.out)); // right after joining, when there is no member to ask
  f.exchange.tick(start, f.out);
  CHECK(f.out.empty());
  f.exchange.set_member(key_of(1).identity(), 128);
  REQUIRE(f.exchange.next_timer());
  CHECK(*f.exchange.next_timer() <= start);
  f.exchange.tick(start + 40, f.out);
  REQUIRE(f.said<blocks_ask>().size() == 1);
  CHECK(std::get<blocks_ask>(*decode_block_message(f.said<blocks_ask>()[0].second)).names == names);
  REQUIRE(f.hear(1, blocks_presence{names, {}}, start + 50));
  CHECK(f.said<blocks_get>().size() == 1);
}

TEST_CASE("a member that offers a block too late is still asked for the next ones") {
  fixture f{{.window_initial = 1, .window_max = 1}};
  const std::vector first{blake2b_256(block_of(1))}, next{blake2b_256(block_of(2)), blake2b_256(block_of(3))};
  REQUIRE(f.exchange.want(first, {}, start, f.out));
  REQUIRE(f.hear(1, blocks_presence{first, {}}));
  const auto data = block_of(1);
  REQUIRE(f.hear(1, blocks_answer{{{first[0], data}}, {}}));
  REQUIRE(f.effects<block_arrived>().size() == 1);
  REQUIRE(f.hear(2, blocks_presence{first, {}})); // too late
  f.out.clear();
  REQUIRE(f.exchange.want(next, {}, start, f.out));
  const auto gets = f.said<blocks_get>();
  REQUIRE(gets.size() == 2);
  CHECK(gets[0].first != gets[1].first);
}

TEST_CASE("each exchange over a shared store repairs only the blocks of its own domain") {
  fixture f;
  const auto other = key_of(98).identity();
  block_exchange second{f.store, key_of(0), f.random, {.domain = other}};
  const auto name = f.keep(1);
  f.table.damage(name, 3);
  CHECK_FALSE(f.store.get(name)->has_value());
  block_effects none;
  second.tick(start, none);
  CHECK(second.wanted() == 0);
  f.exchange.tick(start, f.out);
  CHECK(f.exchange.wanted() == 1);
}

TEST_CASE("a search uses only a few of many trees, and only a few neighbours in each") {
  fixture f{{.ask_width = 0, .walks = 0, .search_trees = 2, .tree_width = 1, .search_wait_ms = 10}};
  for (std::uint64_t i = 0; i < 10; ++i)
    f.exchange.set_tree(key_of(200 + i).identity(), {key_of(1).identity(), key_of(2).identity(), key_of(9).identity()});
  const auto name = blake2b_256(block_of(77));
  REQUIRE(f.exchange.want({&name, 1}, {}, start, f.out));
  f.exchange.tick(start + 20, f.out);
  CHECK(f.said<blocks_search>().size() == 2);
  f.out.clear();
  REQUIRE(f.hear(1, blocks_search{5, key_of(3).identity(), 8, key_of(200).identity(), {name}}));
  const auto said = f.said<blocks_search>();
  REQUIRE(said.size() == 1);
  CHECK(said[0].first == key_of(2).identity());
}

} // namespace block_fetch_test
