// Whole runs: the same seed gives the same run, faults do happen, and what goes wrong is found.
#include "sim/scenarios.hpp"

#include "hanse/crypto/keys.hpp"

#include <doctest/doctest.h>
#include <sstream>

namespace simulation_test {

using namespace hanse;
using namespace hanse::sim;
using hanse::test::fault;
using hanse::test::quiet;

TEST_CASE("the same seed gives the same trace, and another seed a different one") {
  for (std::uint64_t seed = 1; seed <= 16; ++seed) {
    INFO("seed ", seed);
    const auto s = random_scenario(seed);
    const auto once = run(s, seed), again = run(s, seed), other = run(s, seed + 1);
    CHECK(once.trace_hash == again.trace_hash);
    CHECK(once.steps == again.steps);
    CHECK(once.counters == again.counters);
    CHECK(once.trace_hash != other.trace_hash);
  }
}

TEST_CASE("a log does not change the run, and can be written as text and for Chrome") {
  auto s = quiet(3);
  s.faults = {fault(fault_kind::loss, 100), fault(fault_kind::crash, 0, 12)};
  trace_log log;
  run_options with_log;
  with_log.log = &log;
  const auto r = run(s, 5, with_log);
  CHECK(r.trace_hash == run(s, 5).trace_hash);
  CHECK(log.size() == r.counters.at("records"));
  std::ostringstream text, chrome;
  const std::vector<std::string> names{"node0", "node1", "node2"};
  log.write_text(text, names);
  log.write_chrome(chrome, names);
  CHECK(text.str().find("node0 send #") != std::string::npos);
  CHECK(text.str().find(" crash") != std::string::npos);
  CHECK(chrome.str().find("\"traceEvents\"") != std::string::npos);
}

TEST_CASE("without faults, every reliable message is confirmed, or failed by its engine") {
  const auto r = run(quiet(6), 3);
  REQUIRE(test::say(r) == "");
  CHECK(r.counters.at("sent") == r.counters.at("delivered"));
  CHECK(r.counters.at("sent") == r.counters.at("confirmed") + r.counters.at("failed"));
  CHECK(r.counters.at("failed") * 10 < r.counters.at("sent"));
  CHECK(r.converged_ms > 0);
}

TEST_CASE("an idle engine answers beside a stuck one, unless the stuck one has the node's last worker") {
  auto s = quiet(3, 12'000);
  s.faults = {{.what = fault_kind::stuck, .at_ms = {1000}, .length_ms = {9000, 9000}}};
  s.workload[0].per_minute = 300;
  s.workers = 2;
  const auto spare = run(s, 1);
  CHECK(test::say(spare) == "");
  CHECK(spare.faults.at("stuck") == 1);
  CHECK(spare.counters.at("message_p99_ms") > 7000);
  s.workers = 1;
  CHECK(run(s, 1).counters.at("payloads") < spare.counters.at("payloads")); // that node answers nobody meanwhile
}

TEST_CASE("a domain with an idle member answers, while the engine of another member fails") {
  auto s = quiet(3, 12'000);
  s.groups = {{"front", 1}, {"idle", 1}, {"busy", 1}};
  s.domain.emplace();
  s.faults = {{.what = fault_kind::failing, .from = "busy", .at_ms = {4000}, .length_ms = {8000, 8000}}};
  for (const std::uint64_t seed : {1, 2, 3}) {
    const auto r = run(s, seed);
    CHECK(test::say(r) == "");
    CHECK(r.counters.at("domain_calls") > 90);
    CHECK(r.faults.at("failing") >= 5);
  }
}

TEST_CASE("the work in a domain goes on beside an engine that has its node's only worker") {
  auto s = quiet(2);
  s.workers = 1;
  s.domain.emplace();
  s.topics = {{.name = "news"}};
  s.workload.push_back({.what = work_kind::publish, .topic = "news"});
  s.faults = {{.what = fault_kind::stuck, .at_ms = {4000}, .length_ms = {4000, 4000}}};
  for (const std::uint64_t seed : {1, 2, 3}) CHECK(test::say(run(s, seed)) == "");
}

TEST_CASE("random scenarios draw engines that are slow, stuck and failing") {
  counts faults;
  for (std::uint64_t seed = 4; seed < 100; seed += 16) {
    INFO("seed ", seed);
    const auto r = run(random_scenario(seed), seed);
    CHECK(test::say(r) == "");
    for (const auto& [kind, count] : r.faults) faults[kind] += count;
  }
  for (const auto* kind : {"slow", "stuck", "failing"}) CHECK(faults[kind] > 0);
}

TEST_CASE("nodes that know only their contacts settle at once, although they cannot ask about others' messages") {
  auto s = quiet(30, 2000);
  s.contacts = 2;
  s.gossip = false;
  s.converge_ms = 5000;
  const auto r = run(s, 1);
  CHECK(test::say(r) == "");
  CHECK(r.counters.at("drop.no_route") > 0);
}

TEST_CASE("each kind of fault occurs when a scenario asks for it") {
  const auto count = [](fault_rule f, const char* counter) {
    auto s = quiet(5);
    s.faults = {std::move(f)};
    s.converge_ms = 300'000;
    const auto r = run(s, 7);
    CHECK(test::say(r) == "");
    return r.counters.at(counter);
  };
  CHECK(count(fault(fault_kind::loss, 300), "payloads_lost") > 20);
  CHECK(count(fault(fault_kind::duplicate, 500), "payloads_repeated") > 20);
  CHECK(count(fault(fault_kind::replay, 500, 0, {0, 5000}), "payloads_late") > 20);
  CHECK(count(fault(fault_kind::reorder, 500), "payloads_late") > 20);
  CHECK(count(fault(fault_kind::pause, 0, 30), "pauses") > 2);
  CHECK(count(fault(fault_kind::crash, 0, 30), "crashes") > 2);
  CHECK(count(fault(fault_kind::disk_error, 0, 30), "disk_errors") > 1);
  CHECK(count(fault(fault_kind::clock_jump, 0, 30), "clock_jumps") > 2);
  fault_rule liar;
  liar.what = fault_kind::byzantine;
  liar.behaviour = byzantine_behaviour::forge;
  CHECK(count(liar, "drop.bad_signature") > 20);
  liar.behaviour = byzantine_behaviour::replay;
  CHECK(count(liar, "drop.replayed") > 5);
}

TEST_CASE("a run that does not settle in time violates convergence") {
  auto s = quiet(3);
  s.converge_ms = 3000; // messages are under way for longer than that
  s.links = {{}};
  s.links[0].path.latency_min = s.links[0].path.latency_max = 5000;
  const auto r = run(s, 1);
  REQUIRE(r.violation.has_value());
  CHECK(r.violation->what == invariant::converges);
}

TEST_CASE("only the invariants that a scenario expects are checked") {
  auto s = quiet(3);
  s.converge_ms = 3000;
  s.links = {{}};
  s.links[0].path.latency_min = s.links[0].path.latency_max = 5000;
  s.expect = {invariant::causal_order, invariant::at_most_once};
  CHECK_FALSE(run(s, 1).violation.has_value());
}

TEST_CASE("after a run with stand-ins, the thread signs with Ed25519 again") {
  const auto key = key_pair::from_seed(std::array<std::byte, 32>{});
  const auto before = key.sign_bytes(to_bytes("text"));
  signature_bytes during{};
  run_options o;
  o.stop = [&] {
    during = key.sign_bytes(to_bytes("text"));
    return true;
  };
  REQUIRE(run(quiet(9), 1, o).interrupted);
  CHECK(during != before);
  CHECK_FALSE(verify_raw(key.identity(), to_bytes("text"), during));
  CHECK(key.sign_bytes(to_bytes("text")) == before);
}

TEST_CASE("a run can be stopped early") {
  run_options o;
  o.stop = [] { return true; };
  auto s = quiet(20, 60'000);
  const auto r = run(s, 1, o);
  CHECK(r.interrupted);
  CHECK(r.virtual_ms < 60'000);
}

} // namespace simulation_test
