// Whole runs with a domain and topics: the production machines on simulated nodes, judged; the same seed, the same run.
#include "sim/scenarios.hpp"

#include "hanse/lab/faults/byzantine_faults.hpp"
#include "hanse/lab/plan/work.hpp"
#include "hanse/protocols/topics/topic_event.hpp"

#include <doctest/doctest.h>
#include <sstream>

namespace domain_run_test {

using namespace hanse;
using namespace hanse::sim;
using hanse::test::fault;

namespace {

workload_rule work(work_kind what, std::uint32_t per_minute) {
  workload_rule w;
  w.what = what;
  w.per_minute = per_minute;
  return w;
}

/// Four members, two of them introducers, that write and publish.
scenario lively(time_ms duration_ms = 15'000) {
  auto s = test::quiet(4, duration_ms);
  s.workload = {work(work_kind::put, 30), work(work_kind::publish, 60)};
  s.workload[1].topic = "news";
  s.domain.emplace();
  s.topics = {{"news", "*", 0}};
  return s;
}

} // namespace

TEST_CASE("members join, write and publish, and every member gets everything") {
  const auto r = run(lively(), 1);
  REQUIRE(test::say(r) == "");
  CHECK(r.counters.at("writes") > 15);
  CHECK(r.counters.at("topic_joins") == 4);
  CHECK(r.counters.at("events") > 40);
  // Late joiners miss the first ones, at most.
  CHECK(r.counters.at("events_delivered") > 4 * r.counters.at("events") - 60);
  CHECK(r.counters.at("gaps") == 0);
  CHECK(r.counters.at("proofs") == 0);
}

TEST_CASE("the same seed gives the same run with a domain, with or without a log") {
  auto s = lively();
  s.faults = {fault(fault_kind::loss, 100), fault(fault_kind::crash, 0, 12)};
  trace_log log;
  run_options with_log;
  with_log.log = &log;
  for (std::uint64_t seed = 7; seed <= 8; ++seed) { // stand-ins, and real signatures
    s.signatures = seed == 8 ? signing_share::real : signing_share::cheap;
    const auto once = run(s, seed), again = run(s, seed, seed == 7 ? with_log : run_options{});
    CHECK(once.trace_hash == again.trace_hash);
    CHECK(once.counters == again.counters);
    CHECK(test::say(once) == "");
  }
  std::ostringstream text;
  log.write_text(text, {"node0", "node1", "node2", "node3"});
  for (const auto* part : {" published *", " event *", " role member", " joined news", ": hanse.topics"})
    CHECK_MESSAGE(text.str().find(part) != std::string::npos, part);
}

TEST_CASE("members can leave, return, be promoted and be expelled") {
  auto s = lively(30'000);
  s.groups = {{"core", 2}, {"edge", 4}};
  s.workload.push_back(work(work_kind::leave, 3));
  s.workload.back().away_ms = {1000, 3000};
  s.workload.push_back(work(work_kind::promote, 10));
  s.workload.push_back(work(work_kind::expel, 2));
  const auto r = run(s, 4);
  CHECK(test::say(r) == "");
  CHECK(r.counters.at("removals") > 2);
  CHECK(r.counters.at("promotions") > 2);
}

TEST_CASE("a member that contradicts itself is proven guilty, and no honest member is") {
  auto s = lively(40'000);
  s.faults.emplace_back();
  s.faults[0].what = fault_kind::byzantine;
  s.faults[0].behaviour = byzantine_behaviour::equivocate;
  std::uint64_t proofs = 0;
  for (std::uint64_t seed = 1; seed <= 4; ++seed) {
    const auto r = run(s, seed);
    CHECK(test::say(r) == "");
    proofs += r.counters.at("proofs");
  }
  CHECK(proofs > 3);
}

TEST_CASE("a node that forges messages does not know the pre-shared key, so it never becomes a member") {
  auto s = lively();
  s.faults.emplace_back();
  s.faults[0].what = fault_kind::byzantine;
  s.faults[0].behaviour = byzantine_behaviour::forge;
  const auto r = run(s, 3);
  CHECK(test::say(r) == "");
  CHECK(r.counters.at("topic_joins") == 3);
}

TEST_CASE("in a schedule, all members join, only introducers promote and expel, and the first one stays honest") {
  auto s = lively();
  s.groups = {{"core", 3}, {"edge", 5}};
  s.domain->members = "core";
  s.workload = {work(work_kind::promote, 60), work(work_kind::expel, 60), work(work_kind::leave, 60),
                work(work_kind::put, 60)};
  s.faults.emplace_back();
  s.faults[0].what = fault_kind::byzantine;
  s.faults[0].count = 8;
  const auto all = plan(s, 5);
  CHECK(std::ranges::count_if(all, &action::is<enter_work>) == 3);
  CHECK(std::ranges::count_if(all, &action::is<liar_fault>) == 7);
  for (const auto& a : all) {
    if (a.is<liar_fault>()) CHECK(a.node() != 0);
    if (a.is<promote_work>() || a.is<expel_work>()) CHECK(a.node() < 2);
    if (const auto* promotion = a.as<promote_work>()) CHECK(promotion->member == 2);
    if (const auto* expulsion = a.as<expel_work>()) CHECK(expulsion->member == 2);
    if (a.is<leave_work>()) CHECK(a.node() == 2);
    if (a.is<put_work>()) CHECK(a.node() < 3);
  }
}

TEST_CASE("problems of domains and topics are reported with their place") {
  const auto first = [](const scenario& s) {
    const auto all = problems_of(s);
    return all.empty() ? std::string{} : all.front();
  };
  auto s = lively();
  CHECK(first(s) == "");
  SUBCASE("topics without a domain") {
    s.domain.reset();
    CHECK(first(s) == "topics[0].name: expected a \"domain\" in the scenario: topics belong to one");
  }
  SUBCASE("domain work without a domain") {
    s.domain.reset();
    s.topics.clear();
    CHECK(first(s) == "workload[0].do: expected a \"domain\" in the scenario, for \"put\"");
  }
  SUBCASE("an unknown group") {
    s.domain->members = "nobody";
    CHECK(first(s) == "domain.members: expected \"*\", \"node\", found \"nobody\"");
  }
  SUBCASE("too many introducers") {
    s.domain->introducers = 5;
    CHECK(first(s) == "domain.introducers: expected 1..4, found 5");
  }
  SUBCASE("an unknown protocol") {
    s.domain->dissemination = "pigeons/1";
    CHECK(first(s).find("domain.dissemination: expected ") == 0);
  }
  SUBCASE("an unknown parameter") {
    s.domain->parameters["speed"] = "9";
    CHECK(first(s).find("domain.parameters: expected ") == 0);
  }
  SUBCASE("an unknown topic") {
    s.workload[1].topic = "olds";
    CHECK(first(s) == "workload[1].topic: expected the name of one of the \"topics\", found \"olds\"");
  }
  SUBCASE("a topic that is defined twice") {
    s.topics.push_back(s.topics[0]);
    CHECK(first(s) == "topics[0].name: \"news\" exists twice");
  }
  SUBCASE("an event that is too large") {
    s.workload[1].body_bytes.max = event_body_max + 1;
    CHECK(first(s).find("workload[1].body_bytes: expected 8..") == 0);
  }
}

} // namespace domain_run_test
