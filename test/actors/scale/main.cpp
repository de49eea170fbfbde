#define DOCTEST_CONFIG_IMPLEMENT
#include "hanse/actors/node.hpp"

#include "kit/seeds.hpp"

#include <doctest/doctest.h>

int main(int argc, char** argv) {
  hanse::init_global_meta_objects();
  return hanse::test::run_with_seeds(argc, argv);
}
