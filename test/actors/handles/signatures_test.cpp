// How many signatures a call costs. Each payload on a link has one.
#include "actors/handles/subject.hpp"

namespace handles_test {
namespace {

void call_in_series(caf::event_based_actor* self, const subject_actor& far, int& left) {
  compat::request(self, far, caf::infinite, std::int32_t{left}).then([self, far, &left](const std::string&) {
    if (--left > 0) call_in_series(self, far, left);
  });
}

} // namespace

TEST_CASE("a series of reliable calls costs hardly more than one signature for each request and each answer") {
  constexpr int calls = 100;
  two_sides s;
  // An ack waits for at most 20 ms, so the nodes are near each other and have quick disks.
  for (const auto* name : {"near", "far"}) {
    s.w.network().set_paths_to(name, {{.latency_min = 1, .latency_max = 1}});
    s.w.set_commit_time(name, 1, 1);
  }
  const auto far = s.remote({.reliable = true});
  REQUIRE(s.w.ask<std::string>(far, std::int32_t{0}));
  s.w.run_for(5000);
  const auto signatures = [&s] {
    return s.w["near"].core()->services->counters.batches_sent.value.load() +
           s.w["far"].core()->services->counters.batches_sent.value.load();
  };
  const auto before = signatures();
  int left = calls;
  s.watcher().run([&](caf::event_based_actor* self) { call_in_series(self, far, left); });
  s.w.run_until([&left] { return left == 0; });
  REQUIRE(left == 0);
  CHECK(signatures() - before < 2 * calls + calls / 5);
}

} // namespace handles_test
