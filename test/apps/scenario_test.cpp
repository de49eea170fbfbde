// Scenario files: variables, what is refused and how it is told.
#include "apps/captured_run.hpp"
#include "hanse/lab/platforms/emulated_links.hpp"
#include "hanse/lab/steps/steps.hpp"
#include "kit/temporary_directory.hpp"

#include <doctest/doctest.h>

namespace scenario_test {

using namespace hanse;
using namespace hanse::app;
using hanse::test::has;

namespace {

const std::string two_nodes = R"("nodes": [{"name": "a", "engines": [{"name": "e", "type": "echo"}]}, {"name": "b"}])";

expected<scenario_file> parse(std::string_view text, const scenario_variables& variables = {}) {
  return parse_scenario(text, "s.json", scenario_runner::processes, variables);
}

expected<scenario_file> with_steps(const std::string& steps) {
  return parse("{\"name\": \"s\", " + two_nodes + ",\n\"steps\": [\n" + steps + "]}");
}

std::string refusal(const std::string& steps) {
  auto s = with_steps(steps);
  REQUIRE(!s);
  CHECK(s.error() == errc::bad_config);
  return s.error().detail;
}

} // namespace

TEST_CASE("nodes get names, counts, defaults and their own settings") {
  auto s = parse(R"({"name": "s", "timeout_s": 5, "defaults": {"config": {"log": {"level": "debug"}},
    "engines": [{"name": "d", "type": "echo"}]},
    "nodes": [{"name": "x", "config": {"log": {"level": "error"}}}, {"name": "w", "count": 3}], "steps": []})");
  REQUIRE_MESSAGE(s, s.error().detail);
  REQUIRE(s->nodes.size() == 4);
  CHECK(s->nodes[3].name == "w3");
  CHECK(s->nodes[0].config->at("log")["level"] == "error");
  CHECK(s->nodes[1].config->at("log")["level"] == "debug");
  CHECK(s->nodes[1].config->at("engines")[0]["name"] == "d");
  CHECK(s->nodes[1].config->at("listen")[0] == "tls://127.0.0.1:0");
  CHECK(s->timeout == std::chrono::seconds{5});
}

TEST_CASE("steps have names, timeouts and the line where they stand") {
  auto s = with_steps(R"({"do": "add", "shape": "line"},
    {"do": "call", "name": "hello", "from": "b", "to": "a/e", "protocol": "echo/1", "body": [1], "expect": [1],
     "count": 9, "timeout_s": 2},
    {"do": "background", "name": "bg", "repeat": true, "steps": [{"do": "ping", "from": "a", "to": "b"}]},
    {"do": "wait_until", "node": "a", "of": "counters", "value": "/drops/replayed", "at_least": 3},
    {"do": "join", "names": ["bg"]})");
  REQUIRE_MESSAGE(s, s.error().detail);
  CHECK(s->steps[0].run);
  CHECK(s->steps[1].name == "hello");
  CHECK(s->steps[1].timeout == std::chrono::seconds{2});
  CHECK(s->steps[1].line == 4);
  CHECK(s->steps[2].repeat);
  CHECK(s->steps[2].steps.size() == 1);
  CHECK(s->steps[4].names == std::vector<std::string>{"bg"});
}

TEST_CASE("an invalid step is refused with its line and path") {
  CHECK(has(refusal(R"({"do": "kil", "node": "a"})"), "s.json:3: steps[0].do: expected add, assert"));
  CHECK(has(refusal(R"({"do": "kil", "node": "a"})"), "did you mean \"kill\"?"));
  CHECK(!has(refusal(R"({"do": "kil", "node": "a"})"), "unknown key"));
  CHECK(has(refusal(R"({"do": "kill", "node": "c"})"), "steps[0].node: no node is called \"c\""));
  CHECK(has(refusal(R"({"do": "kill"})"), "the key \"node\" is missing"));
  CHECK(has(refusal(R"({"do": "kill", "node": "a", "nodde": 1})"), "did you mean \"node\"?"));
  CHECK(has(refusal(R"({"do": "call", "from": "a", "to": "b/f", "protocol": "p/1", "body": []})"),
            "no engine is called \"f\""));
  CHECK(has(refusal(R"({"do": "call", "from": "a", "to": "a/e", "protocol": "p", "body": 3})"), "steps[0].protocol"));
  CHECK(has(refusal(R"({"do": "call", "from": "a", "to": "a/e", "protocol": "p", "body": 3})"), "steps[0].body"));
  CHECK(has(refusal(R"({"do": "send_file", "from": "a", "to": "a/e", "file": "f"})"), "expected NODE/ENGINE"));
  CHECK(has(refusal(R"({"do": "assert", "node": "a", "value": "x", "equals": 1})"), "JSON pointer"));
  CHECK(has(refusal(R"({"do": "assert", "node": "a", "value": "/x"})"), "equals, differs, at_least or at_most"));
  CHECK(has(refusal(R"({"do": "assert", "node": "a", "value": "/x", "equals": 1, "at_most": 2})"),
            "one comparison only"));
  CHECK(has(refusal(R"({"do": "background", "steps": []})"), "\"name\" is missing"));
  CHECK(has(refusal(R"({"do": "join", "names": ["x"]})"), "no background step is called"));
  CHECK(has(refusal(R"({"do": "parallel", "steps": [{"do": "parallel", "steps": []}]})"), "groups do not nest"));
  CHECK(has(refusal(R"({"do": "inject", "kind": "replay", "from": "a", "to": "b", "counted_as": ["odd"]})"),
            "name of an error"));
}

namespace {

expected<scenario_file> with_network(const std::string& steps, const std::string& more = "") {
  return parse("{\"name\": \"s\", \"network\": \"namespaces\", " + more + two_nodes + ",\n\"steps\": [\n" + steps +
               "]}");
}

} // namespace

TEST_CASE("a scenario can set latency and loss of links, and partition nodes into groups") {
  auto s = with_network(R"({"do": "shape_link", "node": "a", "latency_ms": 5, "loss_permille": 5},
    {"do": "shape_link"}, {"do": "partition", "node": "a"}, {"do": "partition", "groups": [["a"], ["b"]]},
    {"do": "partition", "groups": [["b"]]}, {"do": "heal"})",
                        R"("links": [{"latency_ms": [17, 23], "loss_permille": 20, "bytes_per_second": 1250000}],)");
  REQUIRE_MESSAGE(s, s.error().detail);
  CHECK(s->network == network_kind::namespaces);
  CHECK(s->scenario.links[0].path.latency_max == 23);
  CHECK(packets_max({}) == link_packets_max);
  CHECK(packets_max(s->scenario.links[0].path) == 185); // (23 + 200) ms at 10 Mbit/s, in packets of 1500
  CHECK(s->shapes_links);
  CHECK(with_network(R"({"do": "shape_link"})")->shapes_links);
  CHECK(!with_network(R"({"do": "heal"})")->shapes_links);
}

TEST_CASE("an invalid network is refused") {
  const auto refused = [](const std::string& steps, const std::string& more = "") {
    auto s = with_network(steps, more);
    REQUIRE(!s);
    return s.error().detail;
  };
  CHECK(has(refusal(R"({"do": "heal"})"), "expected \"network\": \"namespaces\""));
  CHECK(has(parse("{\"name\": \"s\", \"links\": [{}], " + two_nodes + ", \"steps\": []}").error().detail,
            "processes need \"network\""));
  CHECK(has(refused(R"({"do": "partition"})"), "\"groups\" is missing"));
  CHECK(has(refused(R"({"do": "partition", "groups": [["a", "b"]]})"), "expected at least two groups of nodes"));
  CHECK(has(refused(R"({"do": "partition", "groups": [["a"], ["a"]]})"), "is in two groups"));
  CHECK(has(refused(R"({"do": "partition", "groups": ["a"]})"), "expected lists of nodes"));
  CHECK(has(refused(R"({"do": "partition", "groups": [["c"]]})"), "no node is called \"c\""));
  CHECK(has(refused(R"({"do": "shape_link", "node": "a", "latency_ms": [5, 1]})"), "[least, most]"));
  CHECK(has(refused(R"({"do": "shape_link", "loss_permille": 1001})"), "from 0 to 1000"));
  CHECK(has(refused("", R"("links": [{"latency": 3}],)"), "did you mean \"latency_ms\"?"));
}

TEST_CASE("a domain's protocols and parameters are checked") {
  auto s = with_steps(R"({"do": "domain_create", "domain": "lab", "introducers": ["a"],
    "protocols": ["dissemination=plumtree/1"], "parameters": ["dissemination.active=3"]})");
  REQUIRE_MESSAGE(s, s.error().detail);
  CHECK(has(
      refusal(R"({"do": "domain_create", "domain": "lab", "introducers": ["a"], "protocols": ["news=plumtree/1"]})"),
      "expected membership, dissemination or storage at its beginning"));
  CHECK(has(refusal(R"({"do": "domain_create", "domain": "lab", "introducers": ["a"],
                        "parameters": ["dissemination.active"]})"),
            "expected KEY=VALUE"));
}

TEST_CASE("a load step needs a rate and a length within limits") {
  auto s = with_steps(R"({"do": "load", "from": ["a", "b"], "to": "a/e", "protocol": "echo/1", "body": [1],
    "per_second": 2.5, "seconds": 4})");
  REQUIRE_MESSAGE(s, s.error().detail);
  CHECK(s->steps[0].timeout == std::chrono::seconds{34});
  const std::string rest = R"(, "to": "a/e", "protocol": "echo/1", "body": [1], "from": ["a"])";
  CHECK(has(refusal(R"({"do": "load")" + rest + "}"), "more than 0"));
  CHECK(has(refusal(R"({"do": "load", "per_second": 100000, "seconds": 11)" + rest + "}"), "1000000 calls"));
}

TEST_CASE("a node's configuration is checked before anything starts") {
  auto s = parse("{\"name\": \"s\",\n\"nodes\": [\n{\"name\": \"a\", \"config\": {\"lissen\": []}}], \"steps\": []}");
  REQUIRE(!s);
  CHECK(has(s.error().detail, "s.json:3: nodes[0].config: this makes no configuration for a"));
  CHECK(has(s.error().detail, "did you mean \"listen\"?"));
}

TEST_CASE("variables keep their type and can be set on the command line") {
  const std::string text = R"({"name": "s ${word}", "set": {"n": 3, "word": "x", "file": "a"},
    "nodes": [{"name": "a", "count": "${n}"}], "steps": [
    {"do": "ping", "name": "${word}-${n} ${dir}", "from": "a1", "to": "a2"}]})";
  auto s = parse(text);
  REQUIRE_MESSAGE(s, s.error().detail);
  CHECK(s->nodes.size() == 3);
  CHECK(s->steps[0].name == "x-3 ${dir}");
  auto more = parse(text, {{"n", "5"}, {"word", "7"}});
  REQUIRE(more);
  CHECK(more->nodes.size() == 5);
  CHECK(more->scenario.name == "s 7");
  CHECK(has(parse(text, {{"wrod", "1"}}).error().detail, "did you mean \"word\"?"));
  auto unknown = parse(R"({"name": "${nmae}", "set": {"name": 1}, "nodes": [{"name": "a"}], "steps": []})");
  CHECK(has(unknown.error().detail, "no variable \"nmae\" in \"set\"; did you mean \"name\"?"));
}

TEST_CASE("invalid scenarios are refused") {
  for (const auto* text : {"{}", "[]", "3", R"({"name": "s", "nodes": [], "steps": []})",
                           R"({"name": "s", "nodes": [{"name": "a"}, {"name": "a"}], "steps": []})",
                           R"({"name": "s", "nodes": [{"name": "A/B"}], "steps": []})",
                           R"({"name": "s", "nodes": [{"name": "a", "engines": {}}], "steps": []})",
                           R"({"name": "s", "nodes": {"name": "a"}, "steps": []})",
                           R"({"name": "s", "set": 3, "nodes": [{"name": "a"}], "steps": []})",
                           R"({"name": "s", "nodes": [{"name": "a"}]})"})
    CHECK(parse(text).code() == errc::bad_config);
}

TEST_CASE("every scenario in the documents is valid for the runner that it is for") {
  using runner = scenario_runner;
  for (const auto& [name, who] : {std::pair{"guide/cluster.md", runner::processes},
                                  {"guide/simulation.md", runner::simulator},
                                  {"reference/scenarios.md", runner::simulator},
                                  {"reference/scenarios.md", runner::processes}}) {
    const auto text = test::content_of(std::filesystem::path{HANSE_SOURCE_DIR} / "docs" / name);
    const std::string open = "```json\n";
    int found = 0;
    for (auto at = text.find(open); at != std::string::npos; at = text.find(open, at), ++found) {
      at += open.size();
      const auto s = parse_scenario(text.substr(at, text.find("```", at) - at), name, who);
      CHECK_MESSAGE(s.has_value(), (s ? "" : s.error().detail));
    }
    CHECK(found > 0);
  }
}

TEST_CASE("each runner refuses steps and faults that it does not support, and names them") {
  const std::string rules = R"({"nodes": [{"name": "a"}, {"name": "b"}], "duration_ms": 1000, )";
  const auto refused = [&](const std::string& more, scenario_runner who) {
    return parse_scenario(rules + more + "}", "s.json", who).error().detail;
  };
  CHECK(has(refused(R"("steps": [{"do": "run", "command": "true"}])", scenario_runner::simulator),
            "steps[0].do: the simulator cannot do the step \"run\"; `hanse cluster run` can"));
  CHECK(has(refused(R"("faults": [{"do": "partition"}])", scenario_runner::processes), "\"network\": \"namespaces\""));
  CHECK(
      has(refused(R"("schedule": [{"do": "clog", "node": "a", "to": "b"}])", scenario_runner::processes), "\"clog\""));
}

TEST_CASE("for processes, work and faults become steps that start, run and check") {
  const auto s = parse(R"({"nodes": [{"name": "n", "count": 3}], "domain": {}, "topics": [{"name": "news"}],
    "workload": [{"do": "publish", "topic": "news"}, {"do": "put"}, {}], "faults": [{"do": "crash", "at_ms": [500]}],
    "steps": [{"do": "ping", "from": "n1", "to": "n3"}]})");
  REQUIRE_MESSAGE(s, s.error().detail);
  std::string kinds;
  for (const auto& step : s->steps) kinds += step.kind + " ";
  CHECK(
      kinds ==
      "add domain_create domain_join topic_create topic_subscribe schedule domain_check topic_check invariants ping ");
  CHECK(s->nodes[2].config->at("engines")[0]["type"] == "echo");
}

} // namespace scenario_test
