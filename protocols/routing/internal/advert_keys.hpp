// Where an advert_store keeps an advert in `advert_table`, for readers that cannot wait for the router.
#pragma once

#include "hanse/protocols/routing/advert.hpp"

namespace hanse::internal {

/// Returns the keys in the order in which `advert_store::restore` needs them.
std::array<bytes, 2> engine_advert_keys(const identity& engine);

} // namespace hanse::internal
