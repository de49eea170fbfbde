// The time of a node while the system's clock is set.
#include "hanse/actors/base/node_clock.hpp"

#include <doctest/doctest.h>

namespace node_clock_test {

using namespace std::chrono_literals;
using duration = hanse::node_clock::duration;

namespace {

struct machine {
  hanse::node_clock clock;
  duration steady = 5s, wall = 1'800'000'000s;

  /// Lets time pass, and returns by how much the node is ahead of the system's clock.
  duration lead_after(duration time) {
    auto now = clock.now(steady, [this] { return wall; });
    for (; time > 0s; time -= 500ms) {
      wall += 500ms;
      const auto next = clock.now(steady += 500ms, [this] { return wall; });
      REQUIRE((next > now));
      now = next;
    }
    return now - wall;
  }
};

} // namespace

TEST_CASE("a node's clock jumps ahead with the system's") {
  machine m;
  CHECK((m.lead_after(1s) == 0s));
  m.wall += 180s;
  CHECK((m.lead_after(1s) == 0s));
}

TEST_CASE("a node's clock keeps its pace when the system's is set a little") {
  for (const auto step : {-50s, 50s}) {
    machine m;
    m.lead_after(1s);
    m.wall += step;
    CHECK((m.lead_after(60s) == -step));
  }
}

TEST_CASE("a node's clock catches up without a jump while peers still accept it") {
  machine m;
  m.lead_after(1s);
  m.wall += 100s;
  CHECK((m.lead_after(1s) < -99s));
  CHECK((m.lead_after(100s) == -60s));
}

TEST_CASE("a node's clock never goes back, and slows down until it is near the system's") {
  machine m;
  m.lead_after(1s);
  m.wall -= 180s;
  CHECK((m.lead_after(241s) == 60s));
  CHECK((m.lead_after(60s) == 60s));
}

} // namespace node_clock_test
