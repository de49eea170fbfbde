// Committees, their quorums and broadcasts, and the wiring of stacks.
#include "actors/classes/shop.hpp"

#include <hanse/test/stacks.hpp>

#include <fstream>
#include <ranges>
#include <unistd.h>

namespace committees_test {

using namespace std::chrono_literals;
using hanse::errc;
using numbers = std::vector<int>;

/// What the test decides for a member, and what it learns from it.
struct notes {
  int opinion = 0;
  int questions = 0;
  numbers heard;
};

class voter {
public:
  static constexpr auto protocol = "voter/1.0";
  voter(hanse::durable_context context, notes* own) : context_(std::move(context)), notes_(*own) {}

  hanse::expected<int> opinion(const std::string&) {
    ++notes_.questions;
    if (notes_.opinion < 0) return hanse::error{errc::constraint, "no opinion"};
    return notes_.opinion;
  }
  void cast(int number, std::uint32_t size) { all_.broadcast<&voter::hear>(number, std::string(size, '.')); }
  void hear(int number, const std::string&) { notes_.heard.push_back(number); }
  std::uint64_t whoami() const { return all_.place_of_caller().value_or(99); }
  void begin_epoch(const hanse::signer_group& next) { context_.admit(all_ = context_.committee<voter>(next)); }
  std::uint64_t dead_letters() const { return context_.given_up().size(); }

  HANSE_METHODS(opinion, cast, hear, whoami, begin_epoch, dead_letters)
  HANSE_FOR_SIBLINGS(cast, begin_epoch)
  HANSE_FOR_MEMBERS(hear, whoami)

private:
  hanse::durable_context context_;
  notes& notes_;
  hanse::committee<voter> all_ = context_.committee<voter>();
};

/// Runs the test's code as an engine.
struct pollster {
  static constexpr auto protocol = "pollster/1.0";
  using script = std::function<hanse::task<>(hanse::engine_context)>;
  pollster(const hanse::engine_context& context, const script* run) { context.start((*run)(context)); }
  void idle() {}
  HANSE_METHODS(idle)
};

struct four_voters {
  four_voters() {
    for (const auto& name : names) peers[name] = w.key(name + " votes").identity();
    const auto log = [this](hanse::log_level, std::string_view event, const hanse::log_fields&) {
      logged.emplace_back(event);
    };
    for (const auto& name : names)
      w.start(name,
              [this, name](hanse::node& n) {
                REQUIRE(n.spawn_engine<voter>({.key = w.key(name + " votes"), .peers = peers}, &of[name]));
              },
              {.log = hanse::log_level::warning, .sink = log});
    group = *hanse::signer_group::quorum_of({std::from_range, peers | std::views::values});
  }

  hanse::remote<voter> at(const std::string& name) { return w[name].remote<voter>(peers.at(name)); }

  /// Returns how long the script has taken at the node a.
  hanse::time_ms run(const std::function<hanse::task<>(hanse::committee<voter>)>& script) {
    const auto began_ms = w.now_ms();
    bool is_done = false;
    const pollster::script whole = [&](hanse::engine_context context) -> hanse::task<> {
      co_await script(context.committee<voter>(group));
      is_done = true;
    };
    w.work_for("a");
    REQUIRE(w["a"].spawn_engine<pollster>({.key = w.key("pollster " + std::to_string(++scripts))}, &whole));
    REQUIRE(w.run_until([&] { return is_done; }, 120'000));
    return w.now_ms() - began_ms;
  }

  void think(const numbers& opinions) {
    for (std::size_t i = 0; i < names.size(); ++i) of[names[i]].opinion = opinions.at(i);
  }

  const std::vector<std::string> names{"a", "b", "c", "d"};
  std::map<std::string, hanse::identity> peers;
  std::map<std::string, notes> of;
  std::vector<std::string> logged;
  hanse::signer_group group;
  int scripts = 0;
  hanse::test::world w{hanse::test::seed()};
};

numbers sorted_values(const hanse::reply<hanse::quorum_call<int>::answers>& answers) {
  numbers values;
  for (const auto& answer : *answers) values.push_back(answer.value);
  std::ranges::sort(values);
  return values;
}

TEST_CASE_FIXTURE(four_voters, "a committee knows its quorum and its f, also with weights and with a majority") {
  run([](hanse::committee<voter> all) -> hanse::task<> {
    CHECK((all.size() == 4 && all.quorum() == 3 && all.faulty() == 1));
    CHECK(!all.place());
    CHECK(all.place_of(all.members()[2]) == 2);
    co_return;
  });
  group = *hanse::signer_group::weighted(7, {{peers["a"], 1}, {peers["b"], 1}, {peers["c"], 1}, {peers["d"], 6}});
  think({1, 2, 3, 4});
  w.crash("b");
  w.crash("c");
  run([](hanse::committee<voter> all) -> hanse::task<> {
    CHECK((all.faulty() == 2 && all.with_majority().quorum() == 5));
    CHECK(sorted_values(co_await all.ask<&voter::opinion>("tea")) == numbers{1, 4});
  });
}

TEST_CASE_FIXTURE(four_voters, "a quorum does not wait for a member that is down") {
  think({1, 2, 2, 4});
  w.crash("d");
  const auto took_ms = run([](hanse::committee<voter> all) -> hanse::task<> {
    CHECK(sorted_values(co_await all.ask<&voter::opinion>("tea")) == numbers{1, 2, 2});
    CHECK(sorted_values(co_await all.ask<&voter::opinion>("tea").from(2).equal()) == numbers{2, 2});
    const auto is_odd = [](const auto& answer) { return answer.value % 2 == 1; };
    CHECK(sorted_values(co_await all.ask<&voter::opinion>("tea").from(1).accepting(is_odd)) == numbers{1});
  });
  CHECK(took_ms < 3000);
}

TEST_CASE_FIXTURE(four_voters, "a quorum fails as soon as it is impossible, and otherwise at its deadline") {
  think({1, 2, -1, 4});
  w.crash("d");
  const auto took_ms = run([](hanse::committee<voter> all) -> hanse::task<> {
    CHECK((co_await all.ask<&voter::opinion>("tea").equal()).code() == errc::threshold_not_met);
    const auto late = co_await all.ask<&voter::opinion>("tea").within(5s);
    CHECK(late.code() == errc::timed_out);
    CHECK(late.error().detail.contains("2 of 4 count, and 1 are silent"));
  });
  CHECK((took_ms >= 5000 && took_ms < 7000));
}

TEST_CASE_FIXTURE(four_voters, "a request is repeated to silent members, and each handles it once") {
  w.run_for(2000);
  w.cut_off("b");
  w.crash("c");
  w.after(1500, [&] { w.heal(); });
  w.after(3000, [&] { w.restart("c"); });
  const auto took_ms = run([](hanse::committee<voter> all) -> hanse::task<> {
    CHECK((co_await all.ask<&voter::opinion>("tea").from(4)).has_value());
  });
  CHECK(took_ms < 15'000);
  w.run_for(40'000);
  for (const auto& name : names) CHECK(of[name].questions == 1);
}

TEST_CASE("the answers for a certificate do not carry the request back") {
  std::size_t largest_answer = 0;
  four_voters t;
  t.w.observe([&](const hanse::test::sighting& s) {
    if (s.message.kind == hanse::message_kind::reply) largest_answer = std::max(largest_answer, s.message.body.size());
  });
  for (const auto* name : {"b", "c", "d"}) { // so that they are observed
    t.w.crash(name);
    t.w.restart(name);
  }
  t.think({5, 5, 6, 5});
  t.run([](hanse::committee<voter> all) -> hanse::task<> {
    const std::string question(50'000, '?');
    const auto agreed = co_await all.ask<&voter::opinion>(question).within(20s).certified();
    CHECK(agreed->is_by(all.group(), "voter/1.0"));
    CHECK(((*agreed)->result == 5 && (*agreed)->answers<&voter::opinion>(question)));
    CHECK(hanse::certificate<hanse::answer_to<int>>::decode(agreed->wire()).has_value());
  });
  CHECK((largest_answer > 64 && largest_answer < 1000));
}

TEST_CASE_FIXTURE(four_voters, "a dead member stops no broadcast, and later gets the newest ones in their order") {
  constexpr int count = 140; // their bytes exceed a receiver's share of an outbox
  w.crash("d");
  for (int number = 0; number < count; ++number) {
    REQUIRE(w.ask(at("a").cast(number, 500'000)));
    REQUIRE(w.run_until([&] { return std::ssize(of["b"].heard) > number && std::ssize(of["c"].heard) > number; }));
    if (number != 30) continue;
    w.crash("a"); // the stored messages are still broadcasts afterwards
    w.restart("a");
  }
  w.restart("d");
  REQUIRE(w.run_until([&] { return !of["d"].heard.empty() && of["d"].heard.back() == count - 1; }, 120'000));
  CHECK(of["b"].heard == numbers{std::from_range, std::views::iota(0, count)});
  CHECK(std::ranges::is_sorted(of["d"].heard));
  CHECK((of["d"].heard.size() >= 60 && of["d"].heard.size() <= 68));
  CHECK(of["a"].heard.empty());
  CHECK(std::ranges::count(logged, "member_is_behind") == 1);
  CHECK(std::ranges::count(logged, "broadcasts_dropped") == 1);
  CHECK(*w.ask(at("a").dead_letters()) == 0);
}

TEST_CASE_FIXTURE(four_voters, "a class opens handlers only to its siblings, or to the committee of its epoch") {
  const auto as_b = [&] { return w["b"].remote<voter>(peers["a"], {}, peers["b"]); };
  CHECK(w.ask(as_b().cast(1, 0)).code() == errc::permission_denied);
  CHECK(w.ask(w["b"].remote<voter>(peers["a"]).whoami()).code() == errc::permission_denied);
  CHECK(group.members().at(*w.ask(as_b().whoami())) == peers["b"]);
  REQUIRE(w.ask(at("a").begin_epoch(*hanse::signer_group::quorum_of({peers["a"], peers["c"]}))));
  CHECK(w.ask(as_b().whoami()).code() == errc::permission_denied);
  CHECK(*w.ask(w["c"].remote<voter>(peers["a"], {}, peers["c"]).whoami()) < 2);
}

TEST_CASE_FIXTURE(four_voters, "a member that begins an epoch late still gets the broadcasts of a newcomer") {
  REQUIRE(w.ask(at("b").begin_epoch(*hanse::signer_group::quorum_of({peers["b"], peers["c"]}))));
  for (const int number : {1, 2}) REQUIRE(w.ask(at("a").cast(number, 0)));
  w.run_for(5000);
  CHECK(of["b"].heard.empty());
  REQUIRE(w.ask(at("b").begin_epoch(group)));
  REQUIRE(w.ask(at("a").cast(3, 0)));
  w.run_for(30'000);
  CHECK(of["b"].heard == numbers{1, 2, 3});
}

TEST_CASE_FIXTURE(four_voters, "an answer at which the predicate throws does not count") {
  think({0, 1, 1, 1});
  run([](hanse::committee<voter> all) -> hanse::task<> {
    const auto is_second = [](const auto& answer) { return numbers{0}.at(1 - answer.value) == 0; };
    CHECK(sorted_values(co_await all.ask<&voter::opinion>("tea").accepting(is_second)) == numbers{1, 1, 1});
  });
}

// --- stacks ---

struct counter {
  static constexpr auto protocol = "counter/1.0";
  int next() { return ++count; }
  HANSE_METHODS(next)
  int count = 0;
};

struct leaper {
  static constexpr auto protocol = "leaper/1.0";
  int next() { return count += 10; }
  void reset() { count = 0; }
  HANSE_METHODS(next, reset)
  int count = 0;
};

struct miscounter {
  static constexpr auto protocol = "miscounter/1.0";
  std::string next() const { return "many"; }
  HANSE_METHODS(next)
};

struct front {
  static constexpr auto protocol = "front/1.0";
  hanse::task<hanse::expected<int>> sum() const {
    HANSE_CO_TRY(auto total, co_await own.next());
    HANSE_CO_TRY(const auto answers, co_await all.ask<&counter::next>().from(all.size()));
    for (const auto& answer : answers) total += answer.value;
    co_return total;
  }
  HANSE_METHODS(sum)

  hanse::engine_context context;
  hanse::remote<counter> own = context.sibling<counter>();
  hanse::committee<counter> all = context.committee<counter>();
};

struct stack_file {
  stack_file() {
    std::ofstream{file} << R"({"engines": [{"name": "front", "type": "front"}, {"name": "back", "type": "counter"}]})";
  }
  ~stack_file() { std::filesystem::remove(file); }

  int sum_with(std::string_view changes) {
    const auto nodes = hanse::test::start_stack<front, counter, leaper, miscounter>(w, file, 3, changes);
    return *w.ask(nodes.engine<front>(0, "front").sum());
  }

  std::string failure_with(std::string_view changes) try {
    return std::to_string(sum_with(changes));
  } catch (const hanse::test::failure& e) {
    return e.what();
  }

  const std::filesystem::path file = std::filesystem::temp_directory_path() / std::format("stack-{}.json", getpid());
  hanse::test::world w{hanse::test::seed()};
};

TEST_CASE_FIXTURE(stack_file, "an engine finds a sibling that starts after it, and that sibling's committee") {
  CHECK(sum_with("{}") == 1 + 2 + 1 + 1);
}

TEST_CASE_FIXTURE(stack_file, "an engine of a stack can be replaced by any that has its methods") {
  CHECK(sum_with(R"({"back": {"type": "leaper"}})") == 10 + 20 + 10 + 10);
}

TEST_CASE_FIXTURE(stack_file, "a wrong connection fails at the start, and the error names both ends") {
  const auto why = failure_with(R"({"back": {"type": "miscounter"}})");
  CAPTURE(why);
  CHECK(why.contains(R"(the engine "front" needs one sibling with the interface counter/1.0)"));
  CHECK(why.contains(R"("back" (miscounter/1.0) lacks `next`)"));
}

TEST_CASE_FIXTURE(stack_file, "a mistake in the changes of a stack is named") {
  CHECK(failure_with(R"({"bak": {"type": "leaper"}})").contains(R"(no engine "bak")"));
  CHECK(failure_with(R"({"back": {"typ": "leaper"}})").contains(R"(cannot have this "typ")"));
}

} // namespace committees_test
