// Scenarios of the simulator as JSON, and the commands that run them, as a user would.
#include "apps/captured_run.hpp"
#include "kit/rounds.hpp"
#include "kit/temporary_directory.hpp"

#include "hanse/lab/files/scenario_file.hpp"

#include <doctest/doctest.h>

namespace sim_scenario_test {

using namespace hanse;
using namespace hanse::app;
using hanse::test::captured_run;
using hanse::test::has;

namespace {

constexpr const char* small = R"({
  "nodes": [{"name": "node", "count": 3}], "duration_ms": 3000, "signatures": "cheap",
  "workload": [{"per_minute": 100}],
  "faults": [{"do": "loss", "permille": 100}]
})";

/// Messages take longer than the run waits for.
constexpr const char* hopeless = R"({
  "nodes": [{"name": "node", "count": 3}], "duration_ms": 3000, "converge_ms": 2500, "signatures": "cheap",
  "links": [{"latency_ms": 4000}],
  "workload": [{"per_minute": 30}],
  "faults": [{"do": "loss", "permille": 100}]
})";

std::string problem_with(std::string_view text) {
  const auto f = parse_scenario(text, "s.json", scenario_runner::simulator);
  return f ? "" : f.error().detail;
}

/// The same for three nodes and `rest`.
std::string problem_beside_nodes(const std::string& rest) {
  return problem_with("{\"nodes\": [{\"name\": \"node\", \"count\": 3}], " + rest + "}");
}

} // namespace

TEST_CASE("errors in a scenario name their place and what was expected") {
  CHECK(problem_with(small) == "");
  CHECK(has(problem_beside_nodes(R"("wrokload": [])"), "s.json:1: wrokload: "));
  CHECK(has(problem_beside_nodes("\n \"duration_ms\": \"long\""), "s.json:2: duration_ms: expected a whole number"));
  CHECK(has(problem_with(R"({})"), "nodes: expected at least one group"));
  CHECK(has(problem_beside_nodes(R"("faults": [{"do": "flood"}])"), "faults[0].do: "));
  CHECK(has(problem_beside_nodes(R"("faults": [{}])"), "faults[0]: the key \"do\" is missing"));
  CHECK(has(problem_beside_nodes(R"("faults": [{"do": "loss", "permille": 1001}])"),
            "faults[0].permille: expected a whole number from 0 to 1000, found the number 1001"));
  CHECK(has(problem_beside_nodes(R"("faults": [{"do": "loss", "mode": "flapping"}])"), "faults[0].mode: "));
  CHECK(has(problem_beside_nodes(R"("links": [{"latency_ms": [1, 2, 3]}])"), "[least, most]"));
  CHECK(has(problem_beside_nodes(R"("faults": [{"do": "crash", "at_ms": 7}])"), "expected a list of times"));
  CHECK(has(problem_beside_nodes(R"("expect": ["luck"])"), "(causal_order, "));
  CHECK(has(problem_beside_nodes(R"("schedule": [{"do": "crash", "node": "node4"}])"), "schedule[0].node: "));
}

TEST_CASE("errors in a domain, its topics and their work name their place") {
  const auto with = problem_beside_nodes;
  CHECK(with(R"("domain": {}, "topics": [{"name": "a"}], "workload": [{"do": "publish", "topic": "a"}])") == "");
  CHECK(has(with(R"("domain": 5)"), "domain: expected an object"));
  CHECK(has(with(R"("domain": {"member": "*"})"), "domain.member: "));
  CHECK(has(with(R"("domain": {"psk": "luck"})"), "domain.psk: "));
  CHECK(has(with(R"("domain": {"introducers": 9})"), "domain.introducers: expected 1..3, found 9"));
  CHECK(has(with(R"("domain": {"dissemination": "post/1"})"), "domain.dissemination: expected "));
  CHECK(has(with(R"("domain": {"parameters": {"active": []}})"), "domain.parameters.active: expected a string"));
  CHECK(has(with(R"("topics": [{"name": "a"}])"), "topics[0].name: expected a \"domain\""));
  CHECK(has(with(R"("domain": {}, "topics": [{}])"), "topics[0]: the key \"name\" is missing"));
  CHECK(has(with(R"("workload": [{"do": "put"}])"), "workload[0].do: expected a \"domain\""));
  CHECK(has(with(R"("workload": [{"do": "sing"}])"), "workload[0].do: "));
  CHECK(has(with(R"("domain": {}, "workload": [{"do": "put", "topic": "a"}])"), "workload[0].topic: "));
  CHECK(has(with(R"("domain": {}, "workload": [{"do": "publish"}])"), "workload[0]: the key \"topic\" is missing"));
  CHECK(has(with(R"("domain": {}, "workload": [{"do": "publish", "topic": "b"}])"), "workload[0].topic: expected "));
}

TEST_CASE("the included scenarios of domains and topics succeed in the simulator") {
  for (const auto* name : {"domain_faults.json", "topic_faults.json", "topics.json"}) {
    INFO(name);
    const auto file = (std::filesystem::path{HANSE_SOURCE_DIR} / "apps/scenarios" / name).string();
    const captured_run r{{"--json", "sim", "run", file, "--seed", "3"}};
    CHECK(r.exit_code == exit_ok);
    const auto report = nlohmann::json::parse(r.out);
    CHECK(report["ok"] == true);
    CHECK(report["counters"]["writes"] > 5);
    if (report["scenario"] == "topic_faults") CHECK(report["counters"]["events_delivered"] > 1000);
  }
}

TEST_CASE("a scenario that is written and read again leads to the same run") {
  for (std::uint64_t seed = 0; seed < hanse::test::rounds(50); ++seed) {
    INFO("seed ", seed);
    scenario_file f{sim::random_scenario(seed), seed};
    f.schedule = sim::plan(f.scenario, seed);
    const auto text = to_json(f).dump(1);
    const auto again = parse_scenario(text, "again.json", scenario_runner::simulator);
    REQUIRE_MESSAGE(again, again.error().detail);
    CHECK(again->seed == seed);
    CHECK(*again->schedule == *f.schedule);
    CHECK(sim::plan(again->scenario, seed) == *f.schedule);
    CHECK(to_json(*again).dump(1) == text);
  }
}

TEST_CASE("if the number of nodes changes, the groups keep their proportions") {
  sim::scenario s;
  s.groups = {{"core", 3}, {"edge", 6}, {"one", 1}};
  for (const std::uint32_t n : {3U, 4U, 10U, 17U, 100U, 1000U}) {
    const auto scaled = with_nodes(s, n);
    CHECK(scaled.node_count() == n);
    for (const auto& g : scaled.groups) CHECK(g.count >= 1);
  }
  CHECK(with_nodes(s, 100).groups[0].count == 30);
}

TEST_CASE("the included scenarios can be read") {
  for (const auto* name : {"unicast_50.json", "unicast_faults.json", "unicast_1000.json"}) {
    const auto f =
        load_scenario(std::filesystem::path{HANSE_SOURCE_DIR} / "apps/scenarios" / name, scenario_runner::simulator);
    REQUIRE_MESSAGE(f, f.error().detail);
  }
}

TEST_CASE("hanse sim run gives the same trace hash for the same seed") {
  test::temporary_directory dir;
  const auto file = dir.write("small.json", small).string();
  const auto report = (dir / "report.json").string(), trace = (dir / "trace.json").string(),
             text = (dir / "trace.txt").string();
  const captured_run once{{"sim", "run", file, "--seed", "5", "--report", report, "--trace", trace}};
  CHECK(once.exit_code == exit_ok);
  CHECK(has(once.out, "every invariant held"));
  const auto document = nlohmann::json::parse(test::content_of(report));
  CHECK(document["seed"] == 5);
  CHECK(document["ok"] == true);
  CHECK(has(once.out, document["trace_hash"].get<std::string>()));
  CHECK(nlohmann::json::parse(test::content_of(trace))["traceEvents"].size() > 100);

  const captured_run again{{"sim", "run", file, "--seed", "5", "--trace", text}};
  CHECK(has(again.out, document["trace_hash"].get<std::string>()));
  CHECK(has(test::content_of(text), "node1 send #"));
  const captured_run more{{"--json", "sim", "run", file, "--nodes", "7"}};
  CHECK(nlohmann::json::parse(more.out)["nodes"] == 7);
}

TEST_CASE("a failure is reduced to fewer actions, written to a file, and replayed from it") {
  test::temporary_directory dir;
  const auto file = dir.write("hopeless.json", hopeless).string();
  const captured_run failed{{"sim", "run", file, "--seed", "3", "--failures", (dir / "new").string()}};
  CHECK(failed.exit_code == exit_failed);
  CHECK(has(failed.err, "FAILED: seed 3, step "));
  CHECK(has(failed.err, "converges"));
  CHECK(has(failed.err, "hanse sim run "));
  const auto written = dir / "new/sim-failure-3.json";
  const auto f = load_scenario(written, scenario_runner::simulator);
  REQUIRE_MESSAGE(f, f.error().detail);
  CHECK(f->schedule->size() < sim::plan(load_scenario(file, scenario_runner::simulator)->scenario, 3).size());
  const captured_run replayed{{"--json", "sim", "run", written.string(), "--failures", dir.path.string()}};
  CHECK(replayed.exit_code == exit_failed);
  CHECK(nlohmann::json::parse(replayed.out)["violation"]["invariant"] == "converges");
  CHECK(has(failed.err, "The shortest schedule found in "));
  CHECK(has(replayed.err, "The schedule has ")); // it is not shrunk again
}

TEST_CASE("variants are compared under the same seeds: nodes in distant regions wait longer for messages") {
  test::temporary_directory dir;
  const auto file = dir.write("regions.json", R"({
    "nodes": [{"name": "here", "region": "tokyo"}, {"name": "there"}], "duration_ms": 3000, "signatures": "cheap",
    "workload": [{"per_minute": 100}]
  })");
  const std::vector<std::string> compare{
      "sim", "compare", "nodes.1.region=osaka", "nodes.1.region=sao_paulo", "--scenario", file.string(), "--seeds",
      "3",   "--out",   dir.path.string()};
  const captured_run text{compare};
  CHECK(text.exit_code == exit_ok);
  CHECK(has(text.out, " *"));
  CHECK(has(test::content_of(dir / "compare.csv"), "\"nodes.1.region=sao_paulo\",3,message_p50_ms,"));
  CHECK(has(test::content_of(dir / "compare-plots.json"), "median latency of messages (ms)"));

  auto arguments = compare;
  arguments.insert(arguments.begin(), "--json");
  const auto report = nlohmann::json::parse(captured_run{arguments}.out);
  for (const auto& figure : report["figures"]) {
    if (figure["figure"] != "message_p50_ms") continue;
    CHECK(figure["variants"][0]["mean"] < 30);
    CHECK(figure["variants"][1]["mean"] >= 143); // half of the round trip
    CHECK(figure["variants"][1]["mean"] < 170);
  }
}

TEST_CASE("a published experiment is repeated, and compared with its figures in a table, a CSV file and a plot") {
  test::temporary_directory dir;
  const captured_run r{{"sim", "reproduce", "gossipsub", "--nodes", "100", "--out", dir.path.string()}};
  CHECK(r.exit_code == exit_ok);
  CHECK(has(r.out, "payloads for each delivery"));
  CHECK(has(test::content_of(dir / "gossipsub.csv"), "\"payloads for each delivery\",6.74,"));
  CHECK(has(test::content_of(dir / "gossipsub-plot.json"), "deliveries, %"));
  const captured_run unknown{{"sim", "reproduce", "chance"}};
  CHECK(unknown.exit_code == exit_usage);
}

TEST_CASE("a missing scenario and too few nodes for its groups are reported") {
  const captured_run missing{{"sim", "run", "nowhere.json"}};
  CHECK(missing.exit_code == exit_failed);
  CHECK(has(missing.err, "nowhere.json"));
  const auto faults = (std::filesystem::path{HANSE_SOURCE_DIR} / "apps/scenarios/unicast_faults.json").string();
  const captured_run few{{"sim", "run", faults, "--nodes", "1"}};
  CHECK(few.exit_code == exit_usage);
}

} // namespace sim_scenario_test
