// The main of the tests of long use: CAF wants its type ids registered before the first actor_system.
#define DOCTEST_CONFIG_IMPLEMENT
#include "kit/seeds.hpp"

#include "hanse/actors/node.hpp"

#include <doctest/doctest.h>

int main(int argc, char** argv) {
  hanse::init_global_meta_objects();
  return hanse::test::run_with_seeds(argc, argv);
}
