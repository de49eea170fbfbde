// Up to release 0.10, an engine without a rule admitted the members of all private domains of its node.
#pragma once

#include "hanse/node/hosting/engine_host.hpp"

namespace hanse::app {

/// Gives an engine that such a release has stored or exported a default rule that names those domains, so that the
/// engine loses no caller. A domain that the node joins later opens nothing. An engine with a rule stays as it is.
expected<unit> keep_old_default_rule(node& n, engine_record& e);

/// Does that for the records of the node. Call it when the node starts, before its engines do.
expected<unit> keep_old_default_rules(engine_host& h);

} // namespace hanse::app
