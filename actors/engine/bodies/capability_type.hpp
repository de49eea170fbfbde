// Registers the type id of a capability (base/type_ids.hpp).
#pragma once

namespace hanse::internal {

void register_capability_type();

} // namespace hanse::internal
