// The main of the service tests: CAF wants its type ids registered before the first actor_system.
#define DOCTEST_CONFIG_IMPLEMENT
#include "actors/services/jobs.hpp"
#include "kit/seeds.hpp"

#include <caf/init_global_meta_objects.hpp>
#include <doctest/doctest.h>

int main(int argc, char** argv) {
  hanse::init_global_meta_objects();
  caf::init_global_meta_objects<caf::id_block::job_releases>();
  return hanse::test::run_with_seeds(argc, argv);
}
