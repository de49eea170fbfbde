// The logs of a topic that has replicas. test/generated/topics has whole nodes under faults. These tests are about
// liars, costs and limits.
#include "domains/history/log_fixture.hpp"
#include "hanse/domains/history/event_content.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"

#include <doctest/doctest.h>

namespace kept_topic_test {

using namespace log_testing;

namespace {

log_publication large_publication(const std::string& text) {
  large_body large{shared_bytes{to_bytes(text)}, {std::byte{7}}};
  eris_encoder encoder{eris_block_size::large, large.secret, [](const digest&, byte_view) { return ok(); }};
  REQUIRE(encoder.update(large.content.view()));
  return {shared_bytes{encode_event_content(*encoder.finish())}, large};
}

} // namespace

TEST_CASE("a cursor is the same after it was text, and other text is refused") {
  topic_cursor cursor{key_pair::from_seed(blake2b_256(as_byte_view("topic")).bytes).identity(), 17};
  const auto publisher = key_pair::from_seed(blake2b_256(as_byte_view("publisher")).bytes).identity();
  cursor.pass({publisher, 5}, 9);
  cursor.pass({publisher, 6}, 1);
  cursor.first_epochs[publisher] = 4;
  const auto text = to_string(cursor);
  CHECK((*parse_topic_cursor(text) == cursor));
  CHECK(cursor.covers({publisher, 3}, 100, 100));
  CHECK(cursor.covers({publisher, 7}, 1, 16));
  CHECK_FALSE(cursor.covers({publisher, 7}, 1, 17));
  for (const auto& other : {std::string{}, text + "x", text.substr(0, text.size() - 2), text.substr(1)})
    CHECK(parse_topic_cursor(other).code() == errc::bad_value);
}

TEST_CASE_FIXTURE(log_fixture, "keepers that differ by ten events among many exchange little, and read little") {
  auto &west = add(), &east = add();
  for (int batch = 0; batch < 300; ++batch) {
    for (int i = 0; i < 100; ++i) REQUIRE(publish(west, west.id, {shared_bytes{bytes(16)}}));
    perform(west);
  }
  run_for(5000);
  REQUIRE(east.log->log().totals().events == 30'000);
  set_away(east, true);
  for (int i = 0; i < 10; ++i) say(west, "news");
  bytes_sent = west.rows_read = east.rows_read = 0;
  restart(east);
  CHECK(east.rows_read < 5);
  set_away(east, false);
  run_for(1000);
  CHECK(east.log->log().totals().events == 30'010);
  CHECK(bytes_sent < 4000);
  CHECK(west.rows_read < 50);
}

TEST_CASE_FIXTURE(log_fixture, "a keeper can neither change events nor leave some out of a page") {
  auto &liar = add(), &honest = add();
  for (const auto* text : {"one", "two", "three"}) say(honest, text);
  run_for(3000);
  SUBCASE("changed") {
    liar.lies = [](log_answer& a) {
      if (a.page.entries.empty()) return;
      auto wire = std::string{as_text(a.page.entries.front().parcel.view())};
      wire.replace(wire.find("one"), 3, "own");
      a.page.entries.front().parcel = shared_bytes{to_bytes(wire)};
    };
  }
  SUBCASE("left out") {
    liar.lies = [](log_answer& a) {
      if (a.page.entries.size() == 3) a.page.entries.erase(a.page.entries.begin() + 1);
    };
  }
  set_away(honest, true);
  auto& late = add();
  CHECK(read_all(late).events.empty());
  CHECK(late.faults > 0);
  set_away(honest, false);
  CHECK(read_all(late).events == texts{"one", "two", "three"});
}

TEST_CASE_FIXTURE(log_fixture, "events of a publisher without permission count only on the word of one who has it") {
  auto& keeper = add();
  const auto laptop = fake_identity(50);
  REQUIRE(publish(keeper, laptop, {shared_bytes{to_bytes("from the laptop")}}));
  perform(keeper);
  say(keeper, "answer");
  banned.insert(laptop);
  SUBCASE("it has") {
    CHECK(read_all(add()).events == texts{"from the laptop", "answer"});
  }
  SUBCASE("it has not") {
    not_believed.insert(keeper.id);
    const auto got = read_all(add(), 30'000);
    CHECK(got.events == texts{"answer"});
    REQUIRE(got.gaps.size() == 1);
    CHECK(got.gaps.front().reason == gap_reason::refused);
  }
}

TEST_CASE_FIXTURE(log_fixture, "a large body travels in parts, and a false one is refused") {
  auto& keeper = add();
  const std::string large(2'000'000, 'x');
  say(keeper, "before");
  REQUIRE(publish(keeper, keeper.id, large_publication(large)));
  say(keeper, "after");
  SUBCASE("true") {
    CHECK((read_all(add()).events == texts{"before", large, "after"}));
  }
  SUBCASE("false") {
    keeper.lies = [](log_answer& a) {
      if (a.body_size != 0) a.page.entries.front().large.secret = {};
    };
    CHECK((read_all(add()).events == texts{"before"}));
  }
}

TEST_CASE_FIXTURE(log_fixture, "a publisher that floods pushes out only its own events") {
  auto& keeper = add(topic_retention{.size_bytes = 20'000});
  say(keeper, "quiet");
  for (int i = 0; i < 100; ++i) {
    REQUIRE(publish(keeper, fake_identity(50), {shared_bytes{bytes(1000)}}));
    run_for(100);
  }
  const auto got = read_all(keeper);
  CHECK(got.events.front() == "quiet");
  REQUIRE(got.gaps.size() == 1);
  CHECK(got.gaps.front().reason == gap_reason::expired);
  CHECK(got.gaps.front().lost.last + got.events.size() == 101);
  CHECK(keeper.log->log().totals().size_bytes <= 20'000);
}

TEST_CASE_FIXTURE(log_fixture, "a reader gets from another keeper what a disk has damaged, and waits for that keeper") {
  auto &damaged = add(), &sound = add();
  for (const auto* text : {"one", "two", "three"}) say(damaged, text);
  run_for(3000);
  const auto has_two = [](const auto& row) { return as_text(row.second).find("two") != std::string_view::npos; };
  const auto row = std::ranges::find_if(damaged.rows, has_two);
  row->second = encode_array(gap_reason::lost, 2U, std::vector<bytes>{}, bytes{}, std::optional<bytes>{}, bytes{});
  set_away(sound, true);
  const auto alone = read_all(damaged, 60'000);
  CHECK(alone.events == texts{"one"});
  CHECK(alone.gaps.empty());
  set_away(sound, false);
  CHECK(read_all(damaged).events == texts{"one", "two", "three"});
}

TEST_CASE_FIXTURE(log_fixture, "a keeper fills a hole from any log, in causal order") {
  auto &ann = add(std::nullopt), &bob = add(std::nullopt);
  texts dialogue;
  for (int i = 0; i < 6; ++i) {
    say(i % 2 == 0 ? ann : bob, dialogue.emplace_back(std::to_string(i)));
    run_for(1000);
  }
  set_away(ann, true);
  set_away(bob, true);
  auto& keeper = add();
  for (const auto& [chain, top] : ann.log->log().tops().marks)
    keeper.log->import(gap_entry({chain, 1, top}, gap_reason::lost, now), now);
  say(keeper, dialogue.emplace_back("later"));
  run_for(3000);
  SUBCASE("at once") {}
  SUBCASE("after a restart") {
    restart(keeper);
  }
  set_away(ann, false);
  run_for(3000);
  set_away(ann, true);
  restart(keeper);
  CHECK(keeper.log->log().totals().events == 7);
  CHECK(read_all(keeper).events == dialogue);
  CHECK(read_last(keeper, 3).events == texts{"4", "5", "later"});
}

TEST_CASE_FIXTURE(log_fixture, "a keeper fills the parts of a hole that different logs have") {
  auto &source = add(), &keeper = add();
  set_away(source, true);
  for (int i = 1; i <= 7; ++i) say(source, std::to_string(i));
  const auto page = *source.log->log().read({the_topic}, 1 << 20, any_date_ms);
  const auto give = [&](logger& n, std::initializer_list<std::size_t> numbers) {
    for (const auto i : numbers) n.log->import(*open_entry(the_topic, page.entries.at(i - 1)), now);
    perform(n);
  };
  give(keeper, {1, 7});
  restart(keeper);
  give(add(std::nullopt), {4, 7});
  run_for(3000);
  CHECK(keeper.log->log().totals().events == 3);
  restart(keeper);
  give(add(std::nullopt), {2, 3, 5, 6, 7});
  run_for(3000);
  CHECK(keeper.log->log().totals().entries == 7);
  CHECK(read_all(keeper).events == texts{"1", "2", "3", "4", "5", "6", "7"});
}

TEST_CASE_FIXTURE(log_fixture, "a keeper gets again what it has dropped, once its retention covers it") {
  auto &large = add(), &small = add();
  for (const auto* text : {"one", "two", "three"}) say(large, text);
  run_for(3000);
  SUBCASE("age") {
    small.keeps->age_ms = 1000;
  }
  SUBCASE("size") {
    small.keeps->size_bytes = 100;
  }
  introduce();
  run_for(10'000);
  REQUIRE(small.log->log().totals().events == 0);
  bytes_sent = 0;
  run_for(10'000);
  CHECK(bytes_sent < 500); // it does not fetch them in vain
  small.keeps = topic_retention{};
  introduce();
  run_for(3000);
  CHECK(small.log->log().totals().events == 3);
}

TEST_CASE_FIXTURE(log_fixture, "a log goes on beyond events that only an absent keeper may have") {
  auto &server = add(topic_retention{.age_ms = 5000}), &laptop = add();
  say(server, "old");
  run_for(6000);
  set_away(laptop, true);
  say(server, "new");
  auto& newcomer = add();
  run_for(4000);
  CHECK(newcomer.log->log().totals().events == 1);
  set_away(laptop, false);
  run_for(3000);
  CHECK(newcomer.log->log().totals().events == 2);
}

TEST_CASE_FIXTURE(log_fixture, "a reader waits for an absent keeper, unless facts or its own timeout say otherwise") {
  auto &server = add(), &laptop = add();
  set_away(laptop, true);
  const chain_range lost{{fake_identity(50), 1}, 1, 3};
  server.log->import(gap_entry(lost, gap_reason::lost, now), now);
  run_for(1000);
  say(server, "new");
  CHECK(read_all(server, 60'000).events.empty());
  replica_wait wait;
  texts wanted{"new"};
  SUBCASE("its record has the hole") {
    laptop.recorded_holes = {lost};
  }
  SUBCASE("its record has only a part of the hole") {
    laptop.recorded_holes = {{lost.chain, 1, 2}};
    wanted.clear();
  }
  SUBCASE("its retention ends sooner") {
    laptop.keeps->age_ms = 30'000;
  }
  SUBCASE("the server has had only files of it") {
    server.linked.emplace();
  }
  SUBCASE("the server reads files, but has had a link with it") {
    server.linked = {laptop.id};
    wanted.clear();
  }
  SUBCASE("the reader has a timeout") {
    wait.timeout_ms = 5000;
  }
  SUBCASE("the server has had only files of it, but the reader insists") {
    server.linked.emplace();
    wait.insists = true;
    wanted.clear();
  }
  SUBCASE("its retention ends sooner, but it may hold the events for the server, and the reader insists") {
    laptop.keeps->age_ms = 30'000;
    wait.insists = true;
    wanted.clear();
  }
  introduce();
  server.log->subscribe(first_reader, topic_cursor{the_topic}, wait);
  CHECK(read_on(server, 10'000).events == wanted);
}

TEST_CASE_FIXTURE(log_fixture, "erased events leave each log, and a clock that is behind loses no new one") {
  auto &keeper = add(), &tail = add(std::nullopt);
  set_away(tail, true);
  for (auto* n : {&keeper, &tail}) say(*n, "old");
  erased_ms = now + 60'000;
  set_away(tail, false);
  say(tail, "new");
  run_for(5000);
  for (auto* n : {&keeper, &tail}) {
    CHECK(n->log->log().totals().events == 1);
    CHECK(read_all(*n).events == texts{"new"});
  }
}

TEST_CASE_FIXTURE(log_fixture, "a keeper takes over the second log that release 0.6 was filling") {
  auto& keeper = add();
  say(keeper, "one");
  run_for(1000);
  auto label = keeper.log->log().label();
  label.kind = log_kind::growing;
  const auto row = write_of(label);
  keeper.rows[row.key] = row.value.value_or(bytes{});
  restart(keeper);
  run_for(1000);
  CHECK(keeper.log->labels().size() == 1);
  CHECK(read_all(keeper).events == texts{"one"});
}

TEST_CASE_FIXTURE(log_fixture, "an event comes after more concurrent ones than it can name") {
  auto& keeper = add();
  for (std::size_t i = 0; i < 2 * event_seen_max; ++i) {
    auto& n = add(std::nullopt);
    set_away(n, true);
    say(n, "concurrent");
    keeper.log->import(*open_entry(the_topic, n.log->log().read({the_topic}, 1, any_date_ms)->entries.front()), now);
    nodes.pop_back();
  }
  introduce();
  REQUIRE(keeper.log->log().heads().size() == 2 * event_seen_max);
  say(keeper, "after all");
  CHECK(keeper.log->log().heads().size() == 1);
  CHECK(read_all(keeper).events.size() == 2 * event_seen_max + 1);
}

TEST_CASE_FIXTURE(log_fixture, "a publisher begins a new chain when a log claims events that it has never published") {
  auto &keeper = add(), &publisher = add(std::nullopt);
  say(publisher, "one");
  const auto chain = publisher.log->log().heads().front().chain;
  keeper.log->import(gap_entry({chain, 1, 1000}, gap_reason::lost, now), now);
  run_for(3000);
  CHECK(publisher.warnings == texts{"topic_chain_renewed"});
  say(publisher, "two");
  CHECK(read_all(keeper).events.back() == "two");
}

TEST_CASE_FIXTURE(log_fixture, "a publisher holds events for an absent keeper, and refuses more than it has room for") {
  limits.kept_event_bytes = 1000;
  auto &keeper = add(), &publisher = add(std::nullopt);
  set_away(keeper, true);
  std::size_t confirmed = 0;
  for (; confirmed < 100 && publish(publisher, publisher.id, {shared_bytes{bytes(300)}}); ++confirmed) run_for(100);
  CHECK(confirmed > 10);
  CHECK(publish(publisher, publisher.id, {}).code() == errc::queue_full);
  restart(publisher);
  set_away(keeper, false);
  CHECK(read_all(keeper).events.size() == confirmed);
  run_for(3000);
  CHECK(publisher.log->log().totals().size_bytes <= 1000);
}

TEST_CASE_FIXTURE(log_fixture, "a keeper holds an event beyond its retention until one that keeps it longer has it") {
  auto &server = add(), &laptop = add();
  SUBCASE("by age") {
    laptop.keeps->age_ms = 5000;
  }
  SUBCASE("by size") {
    laptop.keeps->size_bytes = 100;
  }
  SUBCASE("by size, although its own age is the highest") {
    laptop.keeps = {topic_retention::unlimited, 100};
  }
  set_away(laptop, true);
  say(laptop, "offline");
  run_for(10'000);
  restart(laptop);
  set_away(laptop, false);
  run_for(3000);
  CHECK(server.log->log().totals().events == 1);
  CHECK(laptop.log->log().totals().events == 0);
  CHECK(laptop.warnings.empty());
}

TEST_CASE_FIXTURE(log_fixture, "a keeper drops an event that no retention covers, unless no other node has had it") {
  auto &server = add(topic_retention{.age_ms = 10'000}), &laptop = add(topic_retention{.age_ms = 5000});
  auto& publisher = add(std::nullopt);
  set_away(server, true);
  say(publisher, "of another node");
  run_for(1000);
  set_away(laptop, true);
  say(laptop, "offline");
  run_for(8000);
  CHECK(laptop.log->log().totals().events == 2);
  run_for(4000);
  CHECK(laptop.log->log().totals().events == 1);
  for (auto* returning : {&server, &laptop}) set_away(*returning, false);
  run_for(60'000);
  CHECK(laptop.log->log().totals().events == 0);
}

TEST_CASE_FIXTURE(log_fixture, "a keeper's own event expires once a keeper with the same retention has had it") {
  auto &server = add(topic_retention{.age_ms = 10'000}), &laptop = add(topic_retention{.age_ms = 10'000});
  SUBCASE("although that keeper is away by then") {
    say(server, "old");
    run_for(5000);
    set_away(laptop, true);
    restart(server);
  }
  SUBCASE("although that keeper has dropped it before it could say so") {
    say(server, "old");
    laptop.lies = [](log_answer& a) { a.receipts.clear(); };
    run_for(15'000);
    REQUIRE(server.log->log().totals().events == 1);
    laptop.lies = {};
  }
  run_for(60'000);
  CHECK(server.log->log().totals().events == 0);
}

TEST_CASE_FIXTURE(log_fixture, "a keeper that has ended takes no receipt for the events that its giver has dropped") {
  limits.kept_event_bytes = 1000;
  auto &old = add(), &laptop = add(topic_retention{.age_ms = 5000}), &next = add();
  set_away(next, true);
  for (int i = 0; i < 40; ++i) {
    say(i % 2 == 0 ? old : laptop, std::string(300, 'x'));
    run_for(200);
  }
  run_for(10'000);
  REQUIRE(laptop.log->log().totals().events == 0);
  old.keeps.reset();
  introduce();
  run_for(10'000);
  CHECK(old.log->log().unsafe_own_events() == 40);
  set_away(next, false);
  run_for(30'000);
  CHECK(next.log->log().totals().events == 40);
  CHECK(old.log->log().totals().size_bytes <= 1000);
}

TEST_CASE_FIXTURE(log_fixture, "while the longest keeper is away, a publisher goes on, and says what its quota drops") {
  limits.kept_event_bytes = 1000;
  auto &server = add(), &laptop = add(topic_retention{.age_ms = 600'000}), &publisher = add(std::nullopt);
  set_away(server, true);
  for (int i = 1; i <= 30; ++i) {
    say(publisher, std::string(300, 'x'));
    run_for(2000);
    if (i == 8) CHECK(publisher.log->log().totals().events == 8);
  }
  CHECK(publisher.warnings == texts{"topic_events_dropped"});
  CHECK(laptop.log->log().totals().events == 30);
}

TEST_CASE_FIXTURE(log_fixture, "a sync file is a receipt for the events that its writer has") {
  auto &server = add(), &ship = add(topic_retention{.age_ms = 5000});
  set_away(ship, true);
  for (const auto* text : {"one", "two", "three"}) say(ship, text);
  run_for(10'000);
  const auto tops = ship.log->log().tops();
  topic_cursor before{the_topic}, after{the_topic};
  before.pass(tops.marks.begin()->first, 1);
  after.pass(tops.marks.begin()->first, 2);
  ship.log->take_holdings(server.id, tops, before, after);
  run_for(1000);
  CHECK(ship.log->log().totals().events == 2);
  ship.log->take_holdings(server.id, tops, {}, {});
  run_for(1000);
  CHECK(ship.log->log().totals().events == 0);
}

TEST_CASE_FIXTURE(log_fixture, "a history includes the event that a tail has dropped from among the last ones") {
  limits.kept_event_bytes = 4000;
  auto &keeper = add(), &tail = add(std::nullopt);
  const std::string large(2800, 'x'), two(600, '2'), three(600, '3');
  say(tail, "one");
  run_for(3000);
  REQUIRE(publish(keeper, fake_identity(50), {shared_bytes{to_bytes(large)}}));
  run_for(3000);
  for (const auto& text : {two, three}) say(keeper, text);
  run_for(3000);
  REQUIRE(tail.log->log().totals().events == 3);
  CHECK((read_last(tail, 3).events == texts{large, two, three}));
}

TEST_CASE_FIXTURE(log_fixture, "a tail offers its log until a keeper that has lost its disk has it again") {
  auto &keeper = add(), &tail = add(std::nullopt);
  say(keeper, "one");
  run_for(3000);
  set_away(keeper, true);
  keeper.rows.clear();
  restart(keeper);
  tail.log->offer_to_replicas(now);
  run_for(3000);
  CHECK(tail.log->is_offering());
  set_away(keeper, false);
  run_for(10'000);
  CHECK_FALSE(tail.log->is_offering());
  CHECK(keeper.log->log().totals().events == 1);
}

TEST_CASE_FIXTURE(log_fixture, "a keeper that was away lets events expire once it has heard what it has missed") {
  auto& laptop = add(topic_retention{.age_ms = 600'000});
  run_for(3000);
  say(laptop, "old");
  run_for(3000);
  const auto events = [&laptop] { return laptop.log->log().totals().events; };
  agreement = keeper_agreement::none;
  now += 3'600'000;
  run_for(90'000);
  REQUIRE(events() == 1);
  SUBCASE("from all members") {
    agreement = keeper_agreement::all;
  }
  SUBCASE("from one member, when the others have had a minute") {
    agreement = keeper_agreement::some;
    run_for(59'500);
    CHECK(events() == 1);
  }
  SUBCASE("from a sync file") {
    laptop.log->take_holdings(fake_identity(7), {the_topic}, {the_topic}, {the_topic});
  }
  SUBCASE("or when its operator shortens the retention") {
    laptop.keeps = topic_retention{.age_ms = 500'000};
    introduce();
  }
  run_for(1000);
  CHECK(events() == 0);
}

TEST_CASE_FIXTURE(log_fixture, "a log forgets the oldest chains of a publisher that has too many, and says so") {
  auto& keeper = add();
  say(keeper, "stays");
  const auto job = fake_identity(50);
  for (std::uint64_t epoch = 1; epoch <= cursor_chains_max + 10; ++epoch)
    keeper.log->import(gap_entry({{job, epoch}, 1, 1}, gap_reason::expired, now), now);
  run_for(500);
  restart(keeper);
  CHECK(keeper.log->log().tops().marks.size() == cursor_chains_max);
  const auto got = read_all(keeper, 500);
  CHECK(got.events == texts{"stays"});
  REQUIRE(got.gaps.size() == cursor_chains_max - 1);
  CHECK(got.gaps.front().reason == gap_forgotten);
}

} // namespace kept_topic_test
