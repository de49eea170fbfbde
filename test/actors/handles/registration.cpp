// Registers the types without including Hanse.
#include "actors/handles/types.hpp"

#include <caf/init_global_meta_objects.hpp>

void register_shop_types() {
  caf::init_global_meta_objects<caf::id_block::shop>();
}
