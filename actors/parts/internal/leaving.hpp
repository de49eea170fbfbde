// The one way in which a node leaves a domain on request, with its check for last copies. Not installed.
#pragma once

#include "hanse/actors/parts/internal/operation.hpp"

namespace hanse::internal {

/// Returns sentences about the events and files that only this node has, which only `force` allows.
/// Errors: `not_found`, `permission_denied`.
void leave_domain(const operation& op, const identity& domain, bool force,
                  const finish<std::vector<std::string>>& done);

} // namespace hanse::internal
