// The logs of a topic that has no replica: order, repair, starts, cursors and the node's budget.
#include "domains/history/log_fixture.hpp"
#include "hanse/domains/history/internal/log_budget.hpp"

#include <format>

namespace tail_logs_test {

using namespace log_testing;

namespace {

constexpr std::int64_t an_hour_ms = 3'600'000;

struct tails : log_fixture {
  tails() { parcels = at_once; }

  logger& add_tail() { return add(std::nullopt); }

  /// Brings the node the first event of a chain that the test has made up.
  void offer_first(logger& n, const chain_key& chain, const std::string& text, std::vector<chain_mark> seen = {}) {
    test::cheap_signer signer{chain.publisher, 1};
    const topic_event event{
        the_topic, chain, 1, event_mode::causal, now, {}, {}, std::move(seen), shared_bytes{to_bytes(text)}};
    const auto parcel = std::make_shared<const event_parcel>(test::sealed_alone(signer, event));
    n.log->offer({the_topic, chain.publisher, {chain, 1, 1}, parcel}, now);
  }
};

chain_key only_chain_of(const logger& n) {
  REQUIRE(n.log->log().tops().marks.size() == 1);
  return n.log->log().tops().marks.begin()->first;
}

/// A cursor's text is accepted only with identities that are keys.
identity real_identity(std::uint64_t number) {
  seeded_random random{number};
  return key_pair::generate(random).identity();
}

} // namespace

// --- order and repair ---

TEST_CASE_FIXTURE(tails, "tails: events from before a reader's log arrive after their publisher has restarted") {
  auto& publisher = add_tail();
  for (const auto* text : {"one", "two", "three"}) say(publisher, text);
  run_for(1000);
  restart(publisher);
  say(publisher, "four");
  const auto got = read_all(add_tail());
  CHECK(got.events == texts{"one", "two", "three", "four"});
  CHECK(got.gaps.empty());
}

TEST_CASE_FIXTURE(tails, "tails: a subscriber that was away gets what it has missed, and nothing twice") {
  auto &publisher = add_tail(), &reader = add_tail();
  say(publisher, "before");
  const auto before = read_all(reader);
  REQUIRE(before.events == texts{"before"});
  set_away(reader, true);
  for (const auto* text : {"one", "two"}) say(publisher, text);
  run_for(60'000);
  for (auto* n : {&publisher, &reader}) restart(*n);
  set_away(reader, false);
  const auto got = read_from(reader, before.cursor);
  CHECK(got.events == texts{"one", "two"});
  CHECK(got.gaps.empty());
}

TEST_CASE("tails: each event arrives once and in causal order, although messages are lost and overtake each other") {
  constexpr std::size_t node_count = 4, event_count = 60;
  for (std::uint64_t seed = 1; seed <= 8; ++seed) {
    CAPTURE(seed);
    tails t;
    seeded_random dice{seed};
    t.parcels = t.messages = [&dice]() -> std::optional<time_ms> {
      if (dice.below(100) < 30) return std::nullopt;
      return dice.below(600);
    };
    std::vector<reading> got(node_count);
    for (std::size_t i = 0; i < node_count; ++i) t.add_tail().log->subscribe(first_reader, topic_cursor{the_topic});
    const auto read_everywhere = [&] {
      for (std::size_t i = 0; i < node_count; ++i) t.drain(t.nodes[i], got[i]);
    };
    std::map<std::string, texts> causes; // what the publisher had read
    for (std::size_t number = 0; number < event_count; ++number) {
      const auto i = dice.below(node_count);
      read_everywhere();
      causes[std::to_string(number)] = got[i].events;
      t.say(t.nodes[i], std::to_string(number));
      t.run_for(100 * dice.below(4), read_everywhere);
    }
    const auto lacks_some = [](const reading& r) { return r.events.size() < event_count; };
    for (int second = 0; second < 120 && std::ranges::any_of(got, lacks_some); ++second)
      t.run_for(1000, read_everywhere);
    t.run_for(3000, read_everywhere);
    for (const auto& r : got) {
      std::set<std::string> seen;
      for (const auto& event : r.events) {
        CAPTURE(event);
        const auto is_seen = [&seen](const std::string& cause) { return seen.contains(cause); };
        CHECK(std::ranges::all_of(causes.at(event), is_seen));
        CHECK(seen.insert(event).second);
      }
      CHECK(seen.size() == event_count);
      CHECK(r.gaps.empty());
    }
  }
}

TEST_CASE_FIXTURE(tails, "tails: a reader gets the events of two logs that each have a hole for those of the other") {
  auto &a = add_tail(), &b = add_tail();
  set_away(b, true);
  say(a, "of a");
  say(b, "of b");
  const auto of_a = only_chain_of(a), of_b = only_chain_of(b);
  a.log->import(gap_entry({of_b, 1, 1}, gap_reason::expired, now), now);
  b.log->import(gap_entry({of_a, 1, 1}, gap_reason::expired, now), now);
  run_for(1000);
  set_away(b, false);
  auto got = read_all(a, 10'000);
  std::ranges::sort(got.events);
  CHECK(got.events == texts{"of a", "of b"});
  CHECK(got.gaps.empty());
}

TEST_CASE_FIXTURE(tails, "tails: a lost last event arrives, although no later one shows the loss") {
  auto &publisher = add_tail(), &reader = add_tail();
  say(publisher, "first");
  run_for(100'000); // the polls have become rare
  parcels = messages = never;
  say(publisher, "last");
  run_for(2500);
  REQUIRE(reader.log->log().totals().events == 1);
  messages = at_once;
  CHECK(read_all(reader, 6000).events == texts{"first", "last"});
}

// --- liars ---

TEST_CASE_FIXTURE(tails, "tails: a log finds a fork, and any node can verify its proof") {
  auto& reader = add_tail();
  const chain_key chain{fake_identity(50), 1};
  for (int copy = 0; copy < 2; ++copy) offer_first(reader, chain, "one");
  run_for(500);
  REQUIRE(reader.forks.empty());
  SUBCASE("in the same run") {}
  SUBCASE("after a restart") {
    restart(reader);
  }
  offer_first(reader, chain, "other");
  CHECK(read_all(reader).events == texts{"one"});
  REQUIRE(reader.forks.size() == 1);
  const auto proof = decode_fork_proof(encode(reader.forks.front()), verifier);
  REQUIRE(proof);
  CHECK((forked_event(*proof)->chain == chain));
}

TEST_CASE_FIXTURE(tails, "tails: an invented dependency silences nobody") {
  auto &publisher = add_tail(), &reader = add_tail();
  say(publisher, "one");
  reader.log->subscribe(first_reader, topic_cursor{the_topic});
  reading got;
  follow(reader, got, 1000);
  offer_first(reader, {fake_identity(50), 1}, "lie", {{only_chain_of(publisher), wire_number_max}});
  say(publisher, "two");
  follow(reader, got, 300);
  CHECK(got.events == texts{"one", "two"});
  follow(reader, got, 60'000);
  say(reader, "three"); // it depends on the lie
  follow(reader, got, 300);
  say(publisher, "four");
  got = read_on(reader, 300, got);
  const texts all{"one", "two", "lie", "three", "four"};
  CHECK(got.events == all);
  CHECK(got.gaps.empty());
  CHECK(read_all(publisher).events == all);
}

TEST_CASE_FIXTURE(tails, "tails: a false start hides no event that is published after the subscription has begun") {
  auto &publisher = add_tail(), &liar = add_tail();
  say(publisher, "old");
  run_for(3000);
  liar.lies_about_start = [chain = only_chain_of(publisher)](log_start_answer& a) {
    a.start.pass(chain, wire_number_max);
    a.start.since_ms = wire_number_max;
  };
  auto& reader = add_tail();
  subscribe(reader, 0);
  reading got;
  follow(reader, got, 5000);
  say(publisher, "new");
  got = read_on(reader, 1000, got);
  CHECK(got.events == texts{"new"});
  CHECK(got.gaps.empty());
}

TEST_CASE_FIXTURE(tails, "tails: a false skip cannot silence a publisher for good") {
  auto &liar = add_tail(), &publisher = add_tail();
  say(publisher, "old");
  run_for(3000);
  liar.lies = [chain = only_chain_of(publisher)](log_answer& a) {
    a.is_skip = true;
    a.page = {{}, {{{chain, 1, 1'000'000}, gap_reason::lost, 1}}};
  };
  auto& reader = add_tail();
  run_for(100);
  REQUIRE(reader.log->log().tops().mark_of(only_chain_of(publisher)) == 1'000'000);
  subscribe(reader, 0);
  reading got;
  follow(reader, got, 5000);
  for (const auto* text : {"one", "two"}) {
    say(publisher, text);
    follow(reader, got, 5000);
  }
  REQUIRE(!got.events.empty());
  CHECK(got.events.back() == "two");
}

TEST_CASE_FIXTURE(tails, "tails: a log whose subscriber needs all events takes no skip") {
  auto &liar = add_tail(), &publisher = add_tail(), &reader = add_tail();
  say(publisher, "one");
  reader.log->subscribe(first_reader, topic_cursor{the_topic});
  reading got;
  follow(reader, got, 3000);
  liar.lies = [chain = only_chain_of(publisher)](log_answer& a) {
    a.is_skip = true;
    a.page = {{}, {{{chain, 2, 1'000'000}, gap_reason::lost, 1}}};
  };
  set_away(publisher, true);
  bytes_sent = 0;
  follow(reader, got, 30'000);
  CHECK(bytes_sent < 50'000); // it does not ask the liar without end
  set_away(publisher, false);
  say(publisher, "two");
  got = read_on(reader, 3000, got);
  CHECK(got.events == texts{"one", "two"});
  CHECK(got.gaps.empty());
}

// --- starts and cursors ---

TEST_CASE_FIXTURE(tails, "tails: a publisher's clock does not affect where a subscriber starts") {
  auto& publisher = add_tail();
  SUBCASE("it is right") {}
  SUBCASE("it is ahead") {
    publisher.clock_lead_ms = an_hour_ms;
  }
  SUBCASE("it is behind") {
    publisher.clock_lead_ms = -an_hour_ms;
  }
  restart(publisher);
  say(publisher, "old");
  run_for(3000);
  auto& reader = add_tail();
  subscribe(reader, 0);
  say(publisher, "while it starts");
  reading got;
  follow(reader, got, 3000);
  publisher.clock_lead_ms -= an_hour_ms;
  restart(publisher);
  say(publisher, "after a restart");
  got = read_on(reader, 3000, got);
  CHECK(got.events == texts{"while it starts", "after a restart"});
  CHECK(got.gaps.empty());
  CHECK(got.cursor.since_ms == 0);
}

TEST_CASE_FIXTURE(tails, "tails: a subscriber gets the history that it asks for, also at a new log") {
  auto &publisher = add_tail(), &old = add_tail();
  for (int i = 1; i <= 5; ++i) say(publisher, std::to_string(i));
  run_for(3000);
  CHECK(read_last(old, 2).events == texts{"4", "5"});
  CHECK(read_last(add_tail(), 2).events == texts{"4", "5"});
  CHECK(read_last(add_tail(), 10).events.size() == 5);
}

TEST_CASE_FIXTURE(tails, "tails: a dated cursor of 0.10 resumes, and becomes a position") {
  auto &publisher = add_tail(), &reader = add_tail();
  say(publisher, "old");
  run_for(3000);
  const topic_cursor dated{the_topic, now};
  run_for(1000);
  say(publisher, "new");
  const auto got = read_from(reader, dated);
  CHECK(got.events == texts{"new"});
  CHECK(got.cursor.since_ms == 0);
  publisher.clock_lead_ms = -an_hour_ms;
  restart(publisher);
  say(publisher, "dated before the cursor");
  for (auto* n : {&reader, &publisher}) CHECK(read_from(*n, got.cursor).events == texts{"dated before the cursor"});
}

TEST_CASE_FIXTURE(tails, "tails: a cursor stays small after 300 publishers have come and gone") {
  auto &here = add_tail(), &there = add_tail();
  for (std::uint64_t job = 0; job < 300; ++job) {
    REQUIRE(publish(here, *departed.insert(real_identity(job)).first, {shared_bytes{to_bytes("done")}}));
    run_for(100);
  }
  const auto first = read_all(here, 500);
  REQUIRE(first.events.size() == 300);
  auto small = here.log->folded(first.cursor);
  small.topic = real_identity(1000);
  const auto text = to_string(small);
  CHECK(text.size() < 3000);
  const auto cursor = parse_topic_cursor(text);
  REQUIRE(cursor);
  say(here, "later");
  run_for(500);

  // A log resumes exactly if it has all chains, even if it has got them only just now.
  restart(here);
  for (auto* n : {&here, &there, &add_tail()}) {
    const auto got = read_from(*n, *cursor, 1000);
    CHECK(got.events == texts{"later"});
    CHECK(got.gaps.empty());
    CHECK(to_string(n->log->folded(got.cursor)).size() < 3000);
  }

  // A log that lacks one of them cannot tell which ones the subscriber has read.
  auto& partial = add_tail();
  set_away(partial, true);
  const auto page = *here.log->log().read({the_topic}, 1 << 20, any_date_ms);
  for (const auto& entry : std::span{page.entries}.subspan(1)) partial.log->import(*open_entry(the_topic, entry), now);
  const auto got = read_from(partial, *cursor);
  CHECK(got.events == texts{"later"});
  CHECK(got.gaps.size() == 300 - unfolded_chains_min - 1);
}

// --- the node's budget ---

TEST_CASE("log budget: the largest logs divide what the small ones leave") {
  const auto quiet = fake_identity(1), busy = fake_identity(2), other = fake_identity(3);
  log_budget budget{6400};
  CHECK_FALSE(budget.note_size(quiet, 1000));
  CHECK_FALSE(budget.note_size(busy, 4000));
  CHECK_FALSE(budget.exceeds_share(busy));
  CHECK(budget.note_size(other, 4000));
  CHECK(budget.share_bytes() == 2700);
  CHECK(budget.exceeds_share(busy));
  CHECK_FALSE(budget.exceeds_share(quiet));
  CHECK_FALSE(budget.note_size(quiet, 1050)); // too small a change
  CHECK(budget.note_size(other, 0));
  CHECK_FALSE(budget.exceeds_share(busy));
  CHECK_FALSE(budget.exceeds_share(other));
}

TEST_CASE("log budget: logs that trim to their share stay near the bound together") {
  constexpr std::uint64_t bound_bytes = 64'000, event_bytes = 100;
  log_budget budget{bound_bytes};
  std::map<identity, std::uint64_t> sizes;
  const auto trim = [&](const identity& topic) {
    sizes[topic] = std::min(sizes[topic], budget.share_bytes());
    return budget.note_size(topic, sizes[topic]);
  };
  for (std::uint64_t number = 0; number < 8; ++number) {
    CAPTURE(number);
    const auto topic = fake_identity(number);
    std::uint64_t most_bytes = 0;
    for (int event = 0; event < 1000; ++event) {
      sizes[topic] += event_bytes;
      if (trim(topic))
        for (const auto& [any, size] : sizes) trim(any);
      std::uint64_t total_bytes = 0;
      for (const auto& [any, size] : sizes) total_bytes += size;
      most_bytes = std::max(most_bytes, total_bytes);
    }
    CHECK(most_bytes <= bound_bytes + bound_bytes / 16);
    CHECK(sizes[topic] >= bound_bytes / (number + 1) * 9 / 10);
  }
}

TEST_CASE_FIXTURE(tails, "log budget: a tail drops its oldest events for its share, and publishing goes on") {
  auto &publisher = add_tail(), &reader = add_tail();
  set_away(reader, true);
  publisher.log->set_tail_bytes(5000);
  for (int i = 1; i <= 100; ++i) {
    say(publisher, std::format("{:300}", i));
    run_for(100);
  }
  CHECK(publisher.log->log().totals().size_bytes <= 5000);
  CHECK(publisher.warnings.empty());
  set_away(reader, false);
  const auto got = read_all(reader, 10'000);
  REQUIRE(got.gaps.size() == 1);
  CHECK(got.gaps.front().reason == gap_reason::expired);
  CHECK(got.gaps.front().lost.last + got.events.size() == 100);
  CHECK(got.events.size() > 5);
}

} // namespace tail_logs_test
