// The experiments of papers, with few nodes: what they measure is there, and is what it is called.
#include "hanse/lab/trials/overlay_trial.hpp"

#include <doctest/doctest.h>

namespace overlay_trial_test {

using namespace hanse::sim;

TEST_CASE("plumtree reaches all nodes with far fewer copies than a flood, which still works after half of them fail") {
  overlay_trial trial{200, 1};
  trial.run_cycles(1);
  const auto shape = trial.shape();
  CHECK(shape.neighbours > 4.5);
  CHECK(shape.neighbours <= 5);
  CHECK(shape.path > 3);
  CHECK(shape.path < 4);

  const auto flood = trial.flood();
  CHECK(flood.reliability == 1);
  CHECK(flood.redundancy > 2.5);
  for (int i = 0; i < 20; ++i) CHECK(trial.broadcast(1).reliability == 1);
  const auto tree = trial.broadcast(1);
  CHECK(tree.redundancy < 0.01);
  CHECK(tree.last_hop >= flood.last_hop);

  trial.fail(0.5);
  (void)trial.flood(); // while the overlay repairs itself
  CHECK(trial.flood().reliability == 1);
}

TEST_CASE("a tree that many publishers share becomes shallow again after nodes have failed") {
  overlay_trial trial{1000, 1, {1, 1, 200}};
  const auto last_hop = [&trial](int messages) {
    double sum = 0;
    for (int i = 0; i < messages; ++i) sum += trial.broadcast(1000).last_hop;
    return sum / messages;
  };
  const auto before = last_hop(20);
  trial.fail(0.4);
  (void)last_hop(100);
  CHECK(last_hop(50) < before + 3);
}

} // namespace overlay_trial_test
