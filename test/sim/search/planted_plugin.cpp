// Makes the engines of chain.hpp, dictator.hpp, relay.hpp and two_phase.hpp available to nodes.
#include "chain.hpp"
#include "dictator.hpp"
#include "relay.hpp"
#include "two_phase.hpp"

#include <hanse/actors/plugin.hpp>

namespace {

hanse::expected<hanse::unit> add_engines(hanse::engine_registry& registry) {
  HANSE_CHECK((registry.add<chain::master_actor, chain::master>("chain_master")));
  HANSE_CHECK((registry.add<chain::server_actor, chain::server>("chain_server")));
  HANSE_CHECK((registry.add<two_phase::coordinator_actor, two_phase::coordinator>("coordinator")));
  HANSE_CHECK((registry.add<dictator::replica_actor, dictator::replica>("dictator")));
  HANSE_CHECK((registry.add<relay::relay_actor, relay::engine>("relay")));
  return registry.add<two_phase::participant_actor, two_phase::participant>("participant");
}

} // namespace

HANSE_PLUGIN(caf::id_block::planted_types, add_engines)
