// Makes the engine of bank.hpp available to nodes as the type "account".
#include "bank.hpp"

#include <hanse/actors/plugin.hpp>

HANSE_PLUGIN(caf::id_block::bank_types, [](hanse::engine_registry& registry) {
  return registry.add<bank::account_actor, bank::account>("account");
})
