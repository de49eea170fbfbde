// Keeps the pre-shared keys of a node's domains over restarts. Not installed.
//
// A key file counts most, because the operator rotates keys there. The node looks for it at its path, and then at the
// same place relative to the data directory, in case both were moved. If there is no file, it uses a copy in its
// store, which is sealed with the node's key.
#pragma once

#include "hanse/actors/base/node_core.hpp"

namespace hanse::internal {

/// Returns the record with the keys that the machine has now. It removes the copy if the node is not in the domain.
record kept_keys_record(const node_core& core, const domain_node& machine, const identity& domain, bool is_inside);

/// Gives a restored machine its keys, and logs which key files cannot be read. Waits. Errors: the store's.
expected<unit> restore_keys(const node_core& core, domain_node& machine);

} // namespace hanse::internal
