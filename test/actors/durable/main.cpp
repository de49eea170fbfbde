// The main of the tests of durable engines: CAF wants its type ids registered before the first actor_system.
#define DOCTEST_CONFIG_IMPLEMENT
#include "actors/durable/account.hpp"
#include "actors/durable/orders.hpp"
#include "kit/seeds.hpp"

#include <doctest/doctest.h>

int main(int argc, char** argv) {
  hanse::init_global_meta_objects();
  caf::init_global_meta_objects<caf::id_block::accounts>();
  caf::init_global_meta_objects<caf::id_block::shop>();
  return hanse::test::run_with_seeds(argc, argv);
}
