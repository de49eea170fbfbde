// Calls to a domain: how they are shared among its members, and what happens to them when a member fails.
#include "actors/services/jobs.hpp"
#include "domains/samples.hpp"
#include "kit/seeds.hpp"

#include "hanse/actors/node_parts.hpp"
#include "hanse/test/world.hpp"

#include <caf/typed_response_promise.hpp>
#include <doctest/doctest.h>

namespace domain_calls_test {

using namespace hanse;
using journal = std::vector<std::string>;

/// Notes each job at once, and answers with its own name after `work_ms`.
template <class Interface, class Job, class Receipt>
struct timed_worker {
  timed_worker(typename Interface::pointer self, std::string name, journal* done, const time_ms* work_ms)
      : self(self), name(std::move(name)), done(done), work_ms(work_ms) {}

  typename Interface::behavior_type make_behavior() {
    const auto work = [this](const Job& j) -> caf::result<Receipt> {
      done->push_back(j.text);
      auto promise = self->template make_response_promise<Receipt>();
      self->run_delayed(std::chrono::milliseconds{*work_ms},
                        [this, promise]() mutable { promise.deliver(Receipt{name}); });
      return promise;
    };
    if constexpr (std::is_same_v<Job, first::job>)
      return {work};
    else
      return {work, [](const second::complaint&) {}};
  }

  typename Interface::pointer self;
  std::string name;
  journal* done;
  const time_ms* work_ms;
};

/// Three workers for members only, a member that only calls, and one that does nothing.
struct job_service {
  explicit job_service(node_options front = {}) {
    std::vector<composite_member> engines;
    for (const auto& name : workers) engines.push_back({w.key(name).identity(), 1});
    const auto any_one = make_composite(1, engines).value();
    group = identity_of(any_one);
    front.groups[group] = any_one;
    w.start("front", {}, std::move(front));
    w.start("idle");
    for (const auto& name : workers) {
      work_ms[name] = 10;
      w.start(name, [this, name](node& n) {
        if (!starts_empty) spawn(n, name);
      });
    }
    w.domain("lab", {"front", "idle", "a", "b", "c"});
    w.run_for(5000);
  }

  void spawn(node& n, const std::string& name) {
    const engine_options options{.key = w.key(name), .serves = {lab}, .callers = caller_set::members_of(lab)};
    using older = timed_worker<first::worker_actor, first::job, first::receipt>;
    using newer = timed_worker<second::worker_actor, second::job, second::receipt>;
    if (upgraded.contains(name))
      REQUIRE(n.spawn_engine<second::worker_actor, newer>(options, name, &done[name], &work_ms[name]));
    else
      REQUIRE(n.spawn_engine<first::worker_actor, older>(options, name, &done[name], &work_ms[name]));
  }

  test::reply<first::receipt> call(const remote_options& options = {}, const std::string& from = "front") {
    return w.call<first::receipt>(w[from].remote<first::worker_actor>(lab, options),
                                  first::job{std::to_string(++jobs)});
  }

  /// Returns the name of the worker that answers.
  std::string ask(const remote_options& options = {}, const std::string& from = "front") {
    const auto answer = call(options, from);
    REQUIRE(w.run_until([&] { return answer->has_value(); }));
    REQUIRE_MESSAGE(**answer, to_string((*answer)->error()));
    return (**answer)->text;
  }

  /// Returns the error of a call that fails within a few round trips.
  error refusal(const remote_options& options = {}, const std::string& from = "front") {
    const auto answer = call(options, from);
    REQUIRE(w.run_until([&] { return answer->has_value(); }, 500));
    REQUIRE_FALSE(**answer);
    return to_hanse((*answer)->error());
  }

  /// Returns the name of the node that `why` chooses.
  std::string foretell(const routing_preferences& routing = {}, const std::string& from = "front") {
    const auto why = w[from].why(lab, routing, {}, ttl_default_ms, {"jobs", 1, 0});
    REQUIRE(why);
    const auto chosen = std::ranges::find(why->candidates, true, &candidate_report::chosen);
    for (const auto& name : w.node_names())
      if (chosen != why->candidates.end() && w[name].id() == chosen->node) return name;
    return std::string{to_string(why->outcome.code)};
  }

  /// Makes ten calls in each millisecond, and returns the 99th percentile of their times.
  time_ms load(std::size_t calls) {
    std::vector<time_ms> times;
    std::vector<std::pair<time_ms, test::reply<first::receipt>>> open;
    for (std::size_t made = 0; made < calls || !open.empty();) {
      for (int i = 0; i < 10 && made < calls; ++i, ++made) open.emplace_back(w.now_ms(), call());
      w.run_for(1);
      std::erase_if(open, [&](const auto& c) {
        const auto& answer = *c.second;
        if (answer && *answer) times.push_back(w.now_ms() - c.first);
        return answer.has_value();
      });
    }
    REQUIRE(times.size() == calls);
    std::ranges::sort(times);
    return times[calls * 99 / 100 - 1];
  }

  std::size_t times_handled(int job) const {
    std::size_t times = 0;
    for (const auto& [name, all] : done)
      times += static_cast<std::size_t>(std::ranges::count(all, std::to_string(job)));
    return times;
  }

  const std::vector<std::string> workers{"a", "b", "c"};
  std::map<std::string, journal> done;
  std::map<std::string, time_ms> work_ms;
  std::set<std::string> upgraded;
  bool starts_empty = false; ///< a worker's node restarts without its engine
  identity group;            ///< of the workers, of which any one answers
  int jobs = 0;
  test::world w{test::seed(), {.latency_min = 1, .latency_max = 3}};
  const identity lab = w.key("domain lab").identity();
};

TEST_CASE("equal members share the calls to their domain, and a slow one gets few until it has recovered") {
  job_service s;
  for (int i = 0; i < 90; ++i) s.ask();
  for (const auto& name : s.workers) CHECK(s.done[name].size() == 30);

  s.work_ms["c"] = 100;
  for (int i = 0; i < 15; ++i) s.ask();
  s.done["c"].clear();
  for (int i = 0; i < 256; ++i) s.ask();
  CHECK(s.done["c"].size() == 2);

  s.work_ms["c"] = 10;
  for (int i = 0; i < 128; ++i) s.ask();
  s.done["c"].clear();
  for (int i = 0; i < 30; ++i) s.ask();
  CHECK(s.done["c"].size() == 10);
}

TEST_CASE("when the quickest member hangs, the slow ones take over before its first call has timed out") {
  job_service s;
  s.work_ms["b"] = s.work_ms["c"] = 100;
  for (int i = 0; i < 30; ++i) s.ask();
  s.work_ms["a"] = 60'000;
  s.done["a"].clear();
  for (int i = 0; i < 20; ++i) {
    s.call();
    s.w.run_for(50);
  }
  CHECK(s.done["a"].size() >= 1);
  CHECK(s.done["a"].size() <= 2);
}

TEST_CASE("a member that has recovered from a stall gets the calls as soon as all others hang") {
  job_service s;
  for (int i = 0; i < 30; ++i) s.ask();
  const auto call_for = [&s](time_ms duration_ms) {
    for (time_ms at = 0; at < duration_ms; at += 100) {
      s.call({.reliable = true, .ttl_ms = 10'000});
      s.w.run_for(100);
    }
  };
  s.work_ms["a"] = 600'000;
  call_for(12'000);
  s.work_ms["b"] = s.work_ms["c"] = std::exchange(s.work_ms["a"], 10);
  s.done["a"].clear();
  call_for(4000);
  CHECK(s.done["a"].size() >= 25);
}

TEST_CASE("under load, each of three members gets a third of 10,000 calls, and a slow one hardly shows") {
  job_service s;
  const auto healthy_ms = s.load(10'000);
  for (const auto& name : s.workers) {
    MESSAGE(name, " has got ", s.done[name].size(), " calls");
    CHECK(s.done[name].size() >= 2800);
    CHECK(s.done[name].size() <= 3900);
  }
  s.work_ms["c"] = 100;
  const auto slow_ms = s.load(10'000);
  MESSAGE("99th percentile: ", healthy_ms, " ms, and ", slow_ms, " ms with a member that is ten times slower");
  CHECK(slow_ms < 3 * healthy_ms);
}

TEST_CASE("a more trusted member gets all calls") {
  job_service s;
  REQUIRE(s.w["front"].set_trust(s.w["b"].id(), 200));
  for (int i = 0; i < 6; ++i) CHECK(s.ask() == "b");
}

TEST_CASE("the trust in an engine counts for the calls to its domain") {
  job_service s;
  REQUIRE(s.w["front"].set_trust(s.w.key("c").identity(), 200));
  for (int i = 0; i < 6; ++i) CHECK(s.ask() == "c");
}

TEST_CASE("a banned engine gets no call through its domain, not even at its own node") {
  job_service s;
  for (const auto* caller : {"front", "a"}) {
    REQUIRE(s.w[caller].set_trust(s.w.key("a").identity(), trust_banned));
    for (std::uint64_t key = 0; key < 12; ++key) CHECK(s.ask({.routing = {.key = key}}, caller) != "a");
  }
  REQUIRE(s.w["idle"].set_trust(s.w["a"].id(), 200));
  CHECK(s.ask({}, "idle") == "a"); // the ban is an opinion of the caller's node
}

TEST_CASE("a call that trust keeps from all servers of a domain fails at once, and says so") {
  job_service s;
  REQUIRE(s.w["front"].set_trust(s.w["idle"].id(), 200));
  for (const bool reliable : {false, true}) {
    const auto why = s.refusal({.reliable = reliable, .routing = {.trust_min = 150}});
    CHECK(why.code == errc::untrusted);
    CHECK(why.detail.find("trust 128 is below 150") != std::string::npos);
  }
  CHECK(s.foretell({.trust_min = 150}) == "untrusted");
}

TEST_CASE("a trusted member that hangs under load keeps two calls waiting, and gets its place back") {
  job_service s;
  REQUIRE(s.w["front"].set_trust(s.w["a"].id(), 200));
  for (int i = 0; i < 200; ++i) s.ask();
  const auto reputation = [&s] {
    const auto peers = s.w["front"].peers().value();
    return std::ranges::find(peers, s.w["a"].id(), &peer_info::id)->reputation;
  };
  const auto before = reputation();
  s.work_ms["a"] = 600'000;
  s.done["a"].clear();
  for (int i = 0; i < 40; ++i) {
    s.call({.ttl_ms = 10'000});
    s.w.run_for(600);
  }
  CHECK(s.done["a"].size() == 2);
  CHECK(reputation() < before);
  s.work_ms["a"] = 10;
  s.w.run_for(60'000);
  CHECK(s.ask() == "a");
}

TEST_CASE("a trusted member that hangs loses its place by its usual answer time, whatever the timeout") {
  job_service s;
  REQUIRE(s.w["front"].set_trust(s.w["a"].id(), 200));
  for (int i = 0; i < 10; ++i) s.ask({.ttl_ms = 60'000});
  s.work_ms["a"] = 600'000;
  s.done["a"].clear();
  for (int i = 0; i < 30; ++i) {
    s.call({.ttl_ms = 60'000});
    s.w.run_for(300);
  }
  CHECK(s.done["a"].size() == 2);
}

TEST_CASE("a trusted member that is known for long jobs keeps them, although its last answers were quick") {
  job_service s;
  REQUIRE(s.w["front"].set_trust(s.w["a"].id(), 200));
  s.work_ms["a"] = 4000;
  s.ask({.ttl_ms = 60'000});
  s.work_ms["a"] = 10;
  for (int i = 0; i < 9; ++i) s.ask({.ttl_ms = 60'000});
  s.work_ms["a"] = 4000;
  for (int i = 0; i < 20; ++i) {
    s.call({.ttl_ms = 60'000});
    s.w.run_for(250);
  }
  CHECK(s.done["a"].size() == 30);
}

TEST_CASE("a paused member has its place back as soon as its node or its engine has restarted") {
  for (const bool is_node : {true, false}) {
    CAPTURE(is_node);
    job_service s;
    REQUIRE(s.w["front"].set_trust(s.w["a"].id(), 200));
    s.work_ms["a"] = 600'000;
    for (int i = 0; i < 2; ++i) {
      s.call({.ttl_ms = 10'000});
      s.w.run_for(12'000);
    }
    s.work_ms["a"] = 10;
    REQUIRE(s.ask() != "a");
    if (is_node) {
      s.w.crash("a");
      s.w.restart("a");
    } else {
      REQUIRE(s.w["a"].release(s.w.key("a").identity(), false));
      s.w.run_for(1000);
      s.spawn(s.w["a"], "a");
    }
    s.w.run_for(5000);
    CHECK(s.ask() == "a");
  }
}

TEST_CASE("a member that has missed many calls at once gets its place back") {
  job_service s;
  REQUIRE(s.w["front"].set_trust(s.w["a"].id(), 200));
  s.work_ms["a"] = 600'000;
  for (int i = 0; i < 100; ++i) s.call({.ttl_ms = 10'000});
  s.w.run_for(10'000);
  s.work_ms["a"] = 10;
  REQUIRE(s.w["front"].set_trust(s.w["a"].id(), trust_default));
  s.w.run_for(60'000);
  s.done["a"].clear();
  for (int i = 0; i < 30; ++i) s.ask();
  CHECK(s.done["a"].size() == 10);
}

TEST_CASE("calls that a member never answers do not cost it its place for ever") {
  job_service s;
  REQUIRE(s.w["front"].set_trust(s.w["a"].id(), 200));
  s.ask();
  s.work_ms["a"] = 86'400'000;
  for (int i = 0; i < 2; ++i) s.call({.reliable = true});
  s.w.run_for(4000);
  s.work_ms["a"] = 10;
  CHECK(s.ask() != "a");
  s.w.run_for(ttl_default_ms + 60'000);
  for (int i = 0; i < 3; ++i) {
    CHECK(s.ask() == "a");
    s.w.run_for(2000);
  }
}

TEST_CASE("a trusted member keeps its place during one long job") {
  job_service s;
  REQUIRE(s.w["front"].set_trust(s.w["a"].id(), 200));
  for (int i = 0; i < 5; ++i) s.ask();
  s.work_ms["a"] = 4000;
  s.call();
  s.w.run_for(1000);
  s.work_ms["a"] = 10;
  for (int i = 0; i < 20; ++i) {
    CHECK(s.ask() == "a");
    s.w.run_for(100);
  }
}

TEST_CASE("a trusted member keeps many long jobs whose callers have allowed the time") {
  job_service s;
  REQUIRE(s.w["front"].set_trust(s.w["a"].id(), 200));
  for (int i = 0; i < 10; ++i) s.ask();
  s.work_ms["a"] = 4000;
  for (int i = 0; i < 20; ++i) {
    s.call({.ttl_ms = 60'000});
    s.w.run_for(250);
  }
  CHECK(s.done["a"].size() == 30);
}

TEST_CASE("one quick answer does not send the next burst of long jobs to its member") {
  job_service s;
  const auto set_work = [&s](time_ms each_ms) {
    for (const auto& name : s.workers) s.work_ms[name] = each_ms;
  };
  set_work(1000);
  for (int i = 0; i < 6; ++i) s.ask();
  set_work(1);
  s.ask();
  set_work(1000);
  s.done.at("a").clear();
  for (int i = 0; i < 15; ++i) s.call();
  s.w.run_for(100);
  CHECK(s.done["a"].size() == 5);
}

TEST_CASE("a node refuses the calls of an engine that it has banned, and says so") {
  job_service s;
  const auto caller = s.w.key("b").identity(), server = s.w.key("a").identity();
  REQUIRE(s.w["a"].set_trust(caller, trust_banned));
  for (const bool reliable : {false, true}) {
    const auto from_banned = s.w["b"].remote<first::worker_actor>(server, {.reliable = reliable}, caller);
    compat::anon_send(from_banned, first::job{});
    const auto answer = s.w.ask<first::receipt>(from_banned, first::job{});
    REQUIRE_FALSE(answer);
    CHECK(answer.error() == errc::untrusted);
  }
  CHECK(s.done["a"].empty());
  CHECK(s.w.ask<first::receipt>(s.w["b"].remote<first::worker_actor>(server), first::job{})); // its node may call
}

TEST_CASE("a banned domain gets no calls") {
  job_service s;
  REQUIRE(s.w["front"].set_trust(s.lab, trust_banned));
  CHECK(s.refusal().code == errc::untrusted);
}

TEST_CASE("a domain's policy gets the nearest member first, also for a call with a key") {
  identity a;
  node_options options;
  options.routing.domain = {"not-a", [&a](auto& candidates, const auto&, const auto&) {
                              std::erase_if(candidates, [&a](const candidate_report& c) { return c.node == a; });
                            }};
  job_service s{options};
  a = s.w["a"].id();
  for (const auto& [name, latency_ms] : {std::pair{"b", time_ms{9}}, {"c", time_ms{5}}})
    s.w.network().set_path("front", name, {.latency_min = latency_ms, .latency_max = latency_ms});
  s.w.run_for(300'000); // the measured round trips follow
  for (std::uint64_t key = 0; key < 20; ++key) {
    CHECK(s.foretell({.key = key}) == "c");
    CHECK(s.ask({.routing = {.key = key}}) == "c");
  }
}

TEST_CASE("a node logs a call that trust keeps from all servers") {
  std::vector<std::string> reasons;
  test::world w{test::seed()};
  node_options options;
  options.sink = [&reasons](log_level, std::string_view event, const log_fields& fields) {
    if (event == "route_refused") reasons.push_back(fields.back().second);
  };
  w.start("front", {}, options);
  journal done;
  w.start("a",
          [&](node& n) { REQUIRE(n.spawn_engine<first::worker_actor, first::worker>({.key = w.key("a")}, &done)); });
  w.run_for(5000);
  const auto picky = w["front"].remote<first::worker_actor>(w.key("a").identity(), {.routing = {.trust_min = 150}});
  CHECK_FALSE(w.ask<first::receipt>(picky, first::job{}));
  CHECK(reasons == std::vector<std::string>{"untrusted: trust 128 is below 150"});
}

TEST_CASE("calls with one key reach one member from all callers, and only the keys of a dead member move") {
  job_service s;
  std::map<std::uint64_t, std::string> homes;
  for (std::uint64_t key = 1; key <= 40; ++key) { // so many that each member gets one with every seed
    homes[key] = s.ask({.routing = {.key = key}});
    CHECK(s.ask({.reliable = true, .routing = {.key = key}}, "idle") == homes[key]);
    CHECK(s.ask({.routing = {.key = key}}, "a") == homes[key]);
  }
  for (const auto& name : s.workers) CHECK_FALSE(s.done[name].empty());
  s.w.crash("b");
  s.w.run_for(20'000); // a call that leaves on a dead link is in doubt
  for (const auto& [key, home] : homes) CHECK((s.ask({.routing = {.key = key}}) == home) == (home != "b"));
}

TEST_CASE("when a member dies, only the reliable calls that it has are in doubt, and none is handled twice") {
  job_service s;
  std::vector<test::reply<first::receipt>> answers;
  for (int i = 0; i < 90; ++i) {
    answers.push_back(s.call({.reliable = true}));
    s.w.run_for(2);
    if (i == 45) s.w.crash("b");
  }
  s.w.run_for(40'000);
  int in_doubt = 0;
  for (int job = 1; const auto& answer : answers) {
    REQUIRE(answer->has_value());
    if (!**answer) CHECK((*answer)->error() == errc::in_doubt);
    in_doubt += **answer ? 0 : 1;
    const auto times = s.times_handled(job++);
    CHECK((times == 1 || (times == 0 && !**answer)));
  }
  CHECK(in_doubt >= 1);
  CHECK(in_doubt <= 5);
}

TEST_CASE("a call whose engine is stopped meanwhile is in doubt, or goes to the next member if it is hedged") {
  for (const auto& options : {remote_options{}, remote_options{.reliable = true}, remote_options{.hedged = true}}) {
    CAPTURE(options.reliable);
    CAPTURE(options.hedged);
    job_service s;
    for (const auto& name : s.workers) s.work_ms[name] = 200;
    const auto answer = s.call(options);
    s.w.run_for(100);
    for (const auto& name : s.workers)
      if (!s.done[name].empty()) REQUIRE(s.w[name].release(s.w.key(name).identity(), false));
    s.w.run_for(1000);
    REQUIRE(answer->has_value());
    CHECK((options.hedged ? static_cast<bool>(**answer) : !**answer && (*answer)->error() == errc::in_doubt));
    CHECK(s.times_handled(1) == (options.hedged ? 2 : 1));
  }
}

TEST_CASE("a call that takes long is given to a second member only if it is hedged") {
  job_service s;
  for (const auto& name : s.workers) s.work_ms[name] = 7000;
  s.ask({.ttl_ms = 10'000});
  s.ask({.reliable = true, .ttl_ms = 10'000});
  s.ask({.ttl_ms = 10'000, .hedged = true});
  CHECK(s.times_handled(1) == 1);
  CHECK(s.times_handled(2) == 1);
  CHECK(s.times_handled(3) == 2);
  CHECK(s.refusal({.reliable = true, .hedged = true}).code == errc::constraint);
}

TEST_CASE("a call to a member that is cut off ends in doubt long before its timeout") {
  for (const time_ms outage_ms : {20'000U, 600'000U}) {
    CAPTURE(outage_ms);
    job_service s;
    REQUIRE(s.w["front"].set_trust(s.w["a"].id(), 200));
    s.w.cut_off("a");
    const auto answer = s.call({.ttl_ms = 3'600'000});
    s.w.after(outage_ms, [&s] { s.w.heal(); });
    REQUIRE(s.w.run_until([&] { return answer->has_value(); }, 45'000));
    CHECK((**answer || (*answer)->error() == errc::in_doubt)); // the network may deliver it when it heals
    CHECK(s.times_handled(1) <= 1);
  }
}

TEST_CASE("a long call outlives a broken link, and is answered over the next one") {
  job_service s;
  REQUIRE(s.w["front"].set_trust(s.w["a"].id(), 200));
  s.work_ms["a"] = 120'000;
  const auto answer = s.call({.ttl_ms = 3'600'000});
  s.w.run_for(100);
  s.w.cut_off("a");
  const auto is_linked = [&s] {
    const auto peers = s.w["front"].peers().value();
    return std::ranges::find(peers, s.w["a"].id(), &peer_info::id)->connected;
  };
  for (int i = 0; i < 30 && is_linked(); ++i) s.w.run_for(1000);
  REQUIRE_FALSE(is_linked());
  s.w.heal();
  REQUIRE(s.w.run_until([&] { return answer->has_value(); }, 130'000));
  CHECK(**answer);
  CHECK(s.times_handled(1) == 1);
}

TEST_CASE("a member that stops cleanly under load costs no call, and none is handled twice") {
  job_service s;
  std::vector<test::reply<first::receipt>> answers;
  for (time_ms at = 0; at < 100; ++at) s.w.after(at, [&, at] { answers.push_back(s.call({.reliable = at % 2 == 0})); });
  s.w.run_for(40);
  s.w["b"].stop();
  s.w.run_for(2000);
  REQUIRE(answers.size() == 100);
  for (int job = 1; const auto& answer : answers) {
    CHECK((*answer && **answer));
    CHECK(s.times_handled(job++) == 1);
  }
}

TEST_CASE("a member of a group that stops cleanly under load finishes its calls, and passes the others on") {
  job_service s;
  REQUIRE(s.w["front"].set_trust(s.w["b"].id(), 200));
  s.work_ms["b"] = 300;
  const auto group = s.w["front"].remote<first::worker_actor>(s.group);
  std::vector<test::reply<first::receipt>> answers;
  for (time_ms at = 0; at < 4000; at += 50)
    s.w.after(at, [&] { answers.push_back(s.w.call<first::receipt>(group, first::job{std::to_string(++s.jobs)})); });
  s.w.run_for(1000);
  s.w["b"].stop();
  s.w.run_for(6000);
  REQUIRE(answers.size() == 80);
  CHECK(s.done["b"].size() >= 15);
  for (int job = 1; const auto& answer : answers) {
    CHECK((*answer && **answer));
    CHECK(s.times_handled(job++) == 1);
  }
}

TEST_CASE("calls that wait for a domain reach a member whose node is back before its engine") {
  for (const bool are_all_back : {false, true}) {
    CAPTURE(are_all_back);
    job_service s;
    for (const auto& name : s.workers) s.w.crash(name);
    s.w.run_for(20'000);
    const std::array answers{s.call({.ttl_ms = 60'000}), s.call({.reliable = true, .ttl_ms = 60'000}),
                             s.call({.ttl_ms = 60'000, .hedged = true})};
    s.w.run_for(3000);
    s.starts_empty = true;
    for (const auto& name : s.workers)
      if (are_all_back || name == "b") s.w.restart(name);
    s.w.run_for(6000);
    s.spawn(s.w["b"], "b");
    s.w.run_for(6000);
    for (int job = 1; const auto& answer : answers) {
      CHECK((*answer && **answer));
      CHECK(s.times_handled(job++) == 1);
    }
  }
}

TEST_CASE("a call that has waited for a domain fails long before its timeout if all members return without engines") {
  job_service s;
  for (const auto& name : s.workers) s.w.crash(name);
  s.w.run_for(20'000);
  const auto answer = s.call({.ttl_ms = 3'600'000});
  s.w.run_for(3000);
  s.starts_empty = true;
  for (const auto& name : s.workers) s.w.restart(name);
  REQUIRE(s.w.run_until([&] { return answer->has_value(); }, 30'000));
  CHECK_FALSE(**answer);
  CHECK(s.refusal().code == errc::engine_down);
}

TEST_CASE("a member that restarts cleanly costs no call, however soon after the first call it stops") {
  for (const time_ms commit_ms : {1U, 400U})
    for (time_ms stop_after_ms = 0; stop_after_ms < 60; stop_after_ms += 6) {
      CAPTURE(commit_ms);
      CAPTURE(stop_after_ms);
      job_service s;
      s.w.run_for(10'000); // so that the first message from each member waits for a commit
      s.w.set_commit_time("front", commit_ms, commit_ms);
      std::vector<test::reply<first::receipt>> answers;
      for (time_ms at = 0; at < 150; ++at) s.w.after(at, [&] { answers.push_back(s.call()); });
      s.w.run_for(stop_after_ms);
      s.w["b"].stop();
      s.w.run_for(50);
      s.w.crash("b");
      s.w.restart("b");
      s.w.run_for(10'000);
      REQUIRE(answers.size() == 150);
      for (const auto& answer : answers) {
        REQUIRE(answer->has_value());
        CHECK_MESSAGE(**answer, to_string((*answer)->error()));
      }
      for (int job = 1; job <= 150; ++job) REQUIRE(s.times_handled(job) <= 1);
    }
}

TEST_CASE("no member is paused while all are slow") {
  job_service s;
  for (const auto& name : s.workers) s.work_ms[name] = 600'000;
  for (int i = 0; i < 30; ++i) {
    s.call({.ttl_ms = 2000});
    s.w.run_for(200);
  }
  s.w.run_for(3000);
  const auto why = s.w["front"].why(s.lab, {}, {}, ttl_default_ms, {"jobs", 1, 0});
  REQUIRE(why);
  for (const auto& member : why->candidates) CHECK_FALSE(member.status.is_paused);
}

TEST_CASE("a reliable message passes members whose engine does not serve the domain, and is handled once") {
  job_service s;
  REQUIRE(s.w["idle"].spawn_engine<first::worker_actor, first::worker>({}, &s.done["idle"]));
  s.w.run_for(1000);
  const auto service = s.w["front"].remote<first::worker_actor>(s.lab, {.reliable = true});
  for (int job = 1; job <= 8; ++job) compat::anon_send(service, first::job{std::to_string(job)});
  s.w.run_for(1000);
  for (int job = 1; job <= 8; ++job) CHECK(s.times_handled(job) == 1);
  CHECK(s.done["idle"].empty());
}

TEST_CASE("a service is upgraded node by node under load, and no hedged call of either release fails") {
  job_service s;
  std::vector<test::reply<first::receipt>> of_old;
  std::vector<test::reply<second::receipt>> of_new;
  const auto load = [&] {
    for (int i = 0; i < 10; ++i) {
      of_old.push_back(s.call({.hedged = true}));
      of_new.push_back(s.w.call<second::receipt>(s.w["idle"].remote<second::worker_actor>(s.lab, {.hedged = true}),
                                                 second::job{"", 9}));
      s.w.run_for(5);
    }
  };
  for (const auto& name : s.workers) {
    load();
    s.w.crash(name);
    load();
    s.upgraded.insert(name);
    s.w.restart(name);
    load();
    s.w.run_for(3000);
  }
  s.w.run_for(30'000);
  for (const auto& answer : of_old) CHECK((*answer && **answer));
  for (const auto& answer : of_new) CHECK((*answer && **answer));
}

TEST_CASE("a stranger's first call finds a domain by its identity, whoever owns it, and is handled once") {
  for (const unsigned variant : {0U, 1U, 2U, 3U, 4U, 5U, 6U, 7U}) {
    const bool is_of_group = (variant & 1U) != 0, is_private = (variant & 2U) != 0, is_reliable = (variant & 4U) != 0;
    CAPTURE(variant);
    journal done;
    const time_ms work_ms = 1500; // a stream would repeat the call meanwhile
    test::world w{test::seed()};
    domain_config config;
    config.domain = is_of_group ? identity_of(test::two_of_three()) : test::id(1);
    config.version = 1;
    config.auth = is_private ? auth_mechanism::psk : auth_mechanism::none;
    w.start("server", [&](node& n) {
      using worker = timed_worker<first::worker_actor, first::job, first::receipt>;
      REQUIRE(n.spawn_engine<first::worker_actor, worker>({.serves = {config.domain}}, "server", &done, &work_ms));
    });
    config.introducers = {make_introducer(w["server"].core()->advert)};
    const auto advert = is_of_group ? *attach(config, test::signed_by(config, {test::two_of_three()}, {1, 2}))
                                    : sign(config, test::key(1));
    REQUIRE(w.start("keeper").parts());
    REQUIRE(w["server"].join(to_ticket(advert), {.psk = is_private ? "correct-horse-battery-staple" : ""}));
    w.run_for(600'000);

    REQUIRE(w.start("caller").parts());
    w.run_for(1000);
    REQUIRE_FALSE(w["caller"].parts()->domains->advert(config.domain));
    const auto worker = w["caller"].remote<first::worker_actor>(config.domain, {.reliable = is_reliable});
    const auto answer = w.ask<first::receipt>(worker, first::job{"first"});
    CHECK((answer ? answer->text : to_string(answer.error())) == "server");
    w.run_for(60'000);
    CHECK(done == journal{"first"});
  }
}

TEST_CASE("a call that no member serves does not wait for a member that is gone") {
  job_service s;
  s.w.crash("idle");
  s.w.run_for(30'000);
  const auto began = s.w.now_ms();
  const auto other = s.w["front"].remote<first::worker_actor>(s.lab, {.protocol = protocol_id{"other", 1, 0}});
  CHECK_FALSE(s.w.ask<first::receipt>(other, first::job{}));
  CHECK(s.w.now_ms() - began < 1000);
}

} // namespace domain_calls_test
