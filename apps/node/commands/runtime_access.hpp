// Shows the access rule of an engine, and says why it admits or refuses a party.
#pragma once

#include "hanse/actors/node_parts.hpp"
#include "hanse/control/requests/engines.hpp"
#include "hanse/protocols/routing/engine_access.hpp"

namespace hanse::app {

/// Returns a function that shows an identity with its name, because anybody can take any name.
expected<engine_access::namer> namer_of(const node_parts& n);

/// `access` is null if anybody may call.
std::string rule_in_words(const engine_access* access, const engine_access::namer& name_of);

expected<engine_admits_request::reply> engine_admits(const node_parts& n, const engine_admits_request& r);

} // namespace hanse::app
