// Where an advert_store keeps an advert in `advert_table`, for readers that cannot wait for the router.
#pragma once

#include "hanse/protocols/routing/advert.hpp"

namespace hanse::internal {

bytes engine_advert_key(const identity& engine);

} // namespace hanse::internal
