// What engines are promised, between two processes: this one calls, and the other one hosts.
#define DOCTEST_CONFIG_IMPLEMENT
#include "actors/gauge.hpp"
#include "actors/two_nodes.hpp"

#include "hanse/actors/base/errors.hpp"

#include <caf/init_global_meta_objects.hpp>

#include <iostream>

#include <csignal>
#include <sys/prctl.h>
#include <unistd.h>

using namespace hanse;

namespace {

std::string gauge_address, operator_address; // in the other process

/// Hosts engines, and says where they are, until it is killed.
int host() {
  node_fixture f;
  const auto there = node::start(f.system, f.options_at("tls://127.0.0.1:0"));
  if (!there) return 1;
  const auto gauge = (*there)->spawn_engine<gauge_actor, gauge_engine>({});
  const auto worker = (*there)->spawn_engine<operator_actor, operator_engine>({});
  if (!gauge || !worker) return 1;
  std::cout << *(*there)->address_of(gauge->id) << std::endl << *(*there)->address_of(worker->id) << std::endl;
  for (;;) pause();
}

} // namespace

TEST_CASE("between processes: bad values are refused, errors and callers are known, and handles can be passed on") {
  node_fixture f;
  auto here = f.start("tls://127.0.0.1:0");
  const auto gauge = here->connect<gauge_actor>(gauge_address);
  const auto worker = here->connect<operator_actor>(operator_address);
  REQUIRE(gauge);
  REQUIRE(worker);

  const auto refused = f.ask(*gauge, gauges::set_atom_v, percentage{-5000});
  REQUIRE_FALSE(refused);
  CHECK(refused.error() == errc::schema_mismatch);
  CHECK_MESSAGE(to_string(refused.error()).find("percent") != std::string::npos, to_string(refused.error()));

  const auto large = f.ask(*gauge, gauges::lock_atom_v, std::string(message_size_max, 'x'));
  REQUIRE_FALSE(large);
  CHECK(large.error() == errc::too_long);

  const auto locked = f.ask(*gauge, gauges::lock_atom_v, std::string{"for repair"});
  REQUIRE_FALSE(locked);
  CHECK(locked.error() == gauge_error::locked);

  const auto caller = f.ask(*gauge, gauges::who_atom_v);
  REQUIRE(caller);
  CHECK(*caller == std::tuple{here->id(), here->id()});

  const auto near = caf::actor_cast<gauge_actor>(f.system.spawn<gauge_actor::stateful_impl<gauge_engine>>());
  const auto set = f.ask(*worker, gauges::call_atom_v, near, percentage{42});
  REQUIRE_MESSAGE(set, to_string(set.error()));
  CHECK(*set == 42);
}

int main(int argc, char** argv) {
  hanse::init_global_meta_objects();
  caf::init_global_meta_objects<caf::id_block::calculator>();
  caf::init_global_meta_objects<caf::id_block::gauge>();
  caf::init_global_meta_objects<caf::id_block::handles>();
  int pipe_ends[2];
  if (pipe(pipe_ends) != 0) return 1;
  if (fork() == 0) { // before this process has threads
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    dup2(pipe_ends[1], STDOUT_FILENO);
    return host();
  }
  dup2(pipe_ends[0], STDIN_FILENO);
  std::cin >> gauge_address >> operator_address;
  doctest::Context context{argc, argv};
  return context.run();
}
