// The checker of linearizability, against public verdicts and against a search through all orders.
#include "hanse/lab/checks/jepsen.hpp"
#include "hanse/lab/search/contradiction.hpp"
#include "hanse/sim/checks/linearizability.hpp"

#include "hanse/crypto/random.hpp"

#include <doctest/doctest.h>

#include <algorithm>
#include <fstream>
#include <sstream>

namespace linearizability_test {

using namespace hanse;
using namespace hanse::sim;

recorded_call call(std::int64_t sent, std::int64_t answered, std::string operation, std::vector<std::string> arguments,
                   std::string result = "null", call_outcome outcome = call_outcome::ok) {
  return {"a", std::move(operation), std::move(arguments), std::move(result), outcome, sent, sent, answered};
}

linearizable verdict_of(const call_history& history, const object_model& model = register_model()) {
  const auto report = check_linearizable(history, model);
  REQUIRE(report);
  return report->verdict;
}

/// Reads the history of a text that has one test.
expected<call_history> read_jepsen(std::string_view text, history_keys keys = history_keys::none) {
  HANSE_TRY(auto tests, read_jepsen_tests(text, keys));
  REQUIRE(tests.size() == 1);
  return std::move(tests.front());
}

/// Tries every order, straight from the definition.
bool some_order_fits(const call_history& rest, const std::string& state, const object_model& model) {
  if (std::ranges::count(rest, call_outcome::ok, &recorded_call::outcome) == 0) return true;
  for (std::size_t i = 0; i < rest.size(); ++i) {
    const auto precedes = [&](const recorded_call& other) {
      return other.outcome == call_outcome::ok && other.answered_us < rest[i].sent_us;
    };
    if (rest[i].outcome == call_outcome::failed || std::ranges::any_of(rest, precedes)) continue;
    auto others = rest;
    others.erase(others.begin() + static_cast<std::ptrdiff_t>(i));
    if (const auto after = model.step(state, rest[i]); after && some_order_fits(others, *after, model)) return true;
  }
  return false;
}

TEST_CASE("the checker agrees with the public verdicts on histories of etcd" * doctest::skip()) {
  const std::string folder = HANSE_VECTORS_DIR "/linearizability/";
  std::ifstream verdicts{folder + "verdicts.txt"};
  if (!verdicts) {
    MESSAGE("SKIPPED: no vectors in " << folder);
    return;
  }
  int count = 0;
  for (std::string name, verdict; verdicts >> name >> verdict; ++count) {
    INFO(name);
    std::ostringstream text;
    text << std::ifstream{folder + name}.rdbuf();
    const auto history = read_jepsen(text.str());
    REQUIRE(history);
    CHECK(verdict_of(*history) == (verdict == "linearizable" ? linearizable::yes : linearizable::no));
    const auto again = read_jepsen(write_jepsen(*history));
    REQUIRE(again);
    CHECK((*again == *history));
  }
  CHECK(count == 50);
}

TEST_CASE("the checker agrees with a search through all orders") {
  int fitting = 0;
  for (std::uint64_t seed = 1; seed <= 2000; ++seed) {
    INFO("seed ", seed);
    seeded_random random{seed};
    const auto value = [&] { return std::to_string(random.below(3)); };
    const bool counts = seed % 4 == 0;
    call_history history;
    for (int i = 0; i < 7; ++i) {
      const auto sent = static_cast<std::int64_t>(random.below(12));
      auto made = call(sent, sent + static_cast<std::int64_t>(random.below(5)), "read", {}, value());
      if (const auto kind = random.below(3); kind == 1 || (kind == 2 && counts)) {
        made = call(sent, made.answered_us, counts ? "add" : "write", {value()});
      } else if (kind == 2) {
        made = call(sent, made.answered_us, "cas", {value(), value()}, random.below(2) ? "true" : "false");
      }
      if (random.below(3) == 0) made.outcome = random.below(4) ? call_outcome::unknown : call_outcome::failed;
      history.push_back(made);
    }
    const auto model = counts ? counter_model() : register_model("0");
    const bool fits = some_order_fits(history, model.initial, model);
    REQUIRE(verdict_of(history, model) == (fits ? linearizable::yes : linearizable::no));
    fitting += fits;
  }
  CHECK(fitting > 400);
  CHECK(fitting < 1600);
}

TEST_CASE("a write of unknown outcome may take effect late or never, but only once and not before it was sent") {
  const auto lost = call(10, 11, "write", {"1"}, "null", call_outcome::unknown);
  CHECK(verdict_of({lost, call(20, 21, "read", {}), call(30, 31, "read", {}, "1")}) == linearizable::yes);
  CHECK(verdict_of({lost, call(20, 21, "read", {}, "1"), call(30, 31, "read", {})}) == linearizable::no);
  CHECK(verdict_of({lost, call(0, 1, "read", {}, "1")}) == linearizable::no);
}

TEST_CASE("a stale read is named in a long history with many unknown outcomes") {
  call_history history;
  for (std::int64_t i = 0; i < 1000; ++i) {
    history.push_back(call(10 * i, 10 * i + 2, "write", {"1", std::to_string(i)}));
    history.push_back(call(10 * i + 3, 10 * i + 5, "read", {"1"}, std::to_string(i)));
    history.push_back(call(10 * i, 10 * i + 15, "read", {"2"}));
    if (i % 50 == 0)
      history.push_back(call(10 * i, 10 * i, "write", {"1", std::to_string(-i - 1)}, "", call_outcome::unknown));
  }
  CHECK(verdict_of(history, map_model()) == linearizable::yes);
  const auto stale = history.size() - 5;
  history[stale].result = "997";
  const auto report = check_linearizable(history, map_model());
  REQUIRE(report);
  CHECK(report->verdict == linearizable::no);
  CHECK(report->culprit == stale);
  history.erase(history.begin() + 4, history.end() - 30);
  const auto calls = contradicting_calls(history, map_model(), history.size() - 5);
  CHECK(calls.size() == 3); // two answers put the old value before the new one, and the third has the old one
  CHECK(history[calls.back()].result == "997");
}

TEST_CASE("a counter adds each number once") {
  const auto first = call(0, 5, "add", {"2"}, "2");
  CHECK(verdict_of({first, call(1, 6, "add", {"-5"}), call(7, 8, "read", {}, "-3")}, counter_model()) ==
        linearizable::yes);
  CHECK(verdict_of({first, call(1, 6, "add", {"2"}, "2")}, counter_model()) == linearizable::no);
}

TEST_CASE("the verdict is unknown when the budget runs out") {
  call_history history{call(2, 3, "read", {}, "-1")};
  for (int i = 0; i < 30; ++i) history.push_back(call(0, 1, "write", {std::to_string(i)}));
  CHECK(check_linearizable(history, register_model(), {.positions_max = 1000})->verdict == linearizable::unknown);
  CHECK(check_linearizable(history, register_model(), {.stop = [] { return true; }})->verdict == linearizable::unknown);
}

TEST_CASE("a key that is hard to decide does not hide another one that fails") {
  call_history history{call(2, 3, "read", {"1"}, "-1"), call(2, 3, "read", {"2"}, "7")};
  for (int i = 0; i < 30; ++i) history.push_back(call(0, 1, "write", {"1", std::to_string(i)}));
  int looks = 0;
  const auto report = check_linearizable(history, map_model(), {.stop = [&] { return ++looks > 100; }});
  CHECK(report->verdict == linearizable::no);
  CHECK(report->culprit == 1);
}

TEST_CASE("a call that the model does not know is an error, and so is an answer before its call") {
  CHECK(check_linearizable({call(0, 1, "write", {})}, register_model()).code() == errc::bad_value);
  CHECK(check_linearizable({call(0, 1, "read", {})}, map_model()).code() == errc::bad_value);
  CHECK(check_linearizable({call(0, 1, "add", {"1.5"})}, counter_model()).code() == errc::bad_value);
  CHECK(check_linearizable({call(2, 1, "read", {})}, register_model()).code() == errc::bad_value);
}

TEST_CASE("a model of one's own finds a lock that two clients hold") {
  // [lock]
  const auto step = [](const std::string& state, const recorded_call& call) -> std::optional<std::string> {
    if (call.operation == "unlock") return "free";
    if (state == "free") return "held";
    return std::nullopt;
  };
  const call_history history{{.client = "a", .operation = "lock", .sent_us = 0, .answered_us = 10},
                             {.client = "b", .operation = "lock", .sent_us = 5, .answered_us = 20},
                             {.client = "a", .operation = "unlock", .sent_us = 30, .answered_us = 40}};
  const auto report = check_linearizable(history, {.initial = "free", .step = step});
  CHECK(report->verdict == linearizable::no);
  CHECK(history[report->culprit].client == "b");
  // [lock]
}

TEST_CASE("Jepsen's form has one call at a time for each process, and keeps keys and values") {
  const call_history history{
      call(1, 3, "write", {"\"k\"", R"({"a":[null,"x, \"null\":"]})"}, "null", call_outcome::unknown),
      call(2, 4, "cas", {"\"k\"", "1", "2"}, "true"), call(5, 6, "read", {"\"k\""}, "-2")};
  const auto text = write_jepsen(history, history_keys::first_argument);
  CHECK(
      text ==
      R"({:index 0, :time 1000, :process 0, :type :invoke, :f :write, :value ["k" {"a" [nil "x, \"null\":"]}], :client "a"}
{:index 1, :time 2000, :process 1, :type :invoke, :f :cas, :value ["k" [1 2]], :client "a"}
{:index 2, :time 3000, :process 0, :type :info, :f :write, :value ["k" {"a" [nil "x, \"null\":"]}], :client "a"}
{:index 3, :time 4000, :process 1, :type :ok, :f :cas, :value ["k" [1 2]], :result true, :client "a"}
{:index 4, :time 5000, :process 1, :type :invoke, :f :read, :value ["k" nil], :client "a"}
{:index 5, :time 6000, :process 1, :type :ok, :f :read, :value ["k" -2], :client "a"}
)");
  CHECK((read_jepsen(text, history_keys::first_argument).value() == history));
}

TEST_CASE("Jepsen's logs are read in the forms of the console and of the file, among their other lines") {
  const auto plain = read_jepsen("0 :invoke :write 5\n0 :ok :write 5\n").value();
  for (const std::string start :
       {"INFO  jepsen.util - ", "INFO [2026-03-04 10:00:00,123] jepsen worker 0 - jepsen.util ",
        "2026-03-04 10:00:00,123{GMT}\tINFO\t[jepsen worker 0] jepsen.print: "}) {
    INFO(start);
    const auto log =
        read_jepsen(start + "Relative time begins now\n" + start + "0\t:invoke\t:write\t5\n" +
                    "\tat clojure.lang.AFn.run(AFn.java:22)\n" + start + "0\t:ok\t:write\t5\n{:valid? true}\n");
    REQUIRE(log);
    REQUIRE(log->size() == 1);
    CHECK(log->front().arguments == plain.front().arguments);
    CHECK(log->front().outcome == plain.front().outcome);
  }
}

TEST_CASE("Jepsen's lists, tags and nemesis are read, and a damaged history is refused") {
  const auto history = read_jepsen(R"([#jepsen.history.Op{:process 3 :type :invoke :f :write :value :x} ; no answer
    {:process :nemesis, :type :info, :f :start, :value #{"n1" "n2"}}])");
  REQUIRE(history);
  REQUIRE(history->size() == 1);
  CHECK(history->front().arguments.front() == "\"x\"");
  CHECK(history->front().outcome == call_outcome::unknown);
  for (const auto* damaged :
       {"{:process 1", "{:process 1}", "[}", "{:f \"x}", "1 :ok :read 2", "1 :invoke :read", "a b c d",
        "1 :invoke :read nil\n1 :invoke :read nil", "1 :invoke :read nil\n1 :done :read 1"}) {
    INFO(std::string{damaged});
    CHECK(read_jepsen(damaged).code() == errc::bad_value);
  }
  CHECK(read_jepsen(std::string(100'000, '[')).code() == errc::too_deep);
}

} // namespace linearizability_test
