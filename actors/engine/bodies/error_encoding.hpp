// How a caf::error travels whole, with its category and its context.
#pragma once

#include "hanse/protocols/wire/envelope.hpp"

#include <caf/error.hpp>

namespace hanse::internal {

/// Whether a fault_body says all that a caller needs to know of this error.
bool fits_fault(const caf::error& e);

/// An error with its category and context, and a fault_body for a program that lacks one of their types.
/// A large context is cut, and for an own peer only one that `decode_error` would refuse.
bytes encode_error(const caf::error& e, bool is_for_own_peer = false);
caf::error decode_error(byte_view wire);

} // namespace hanse::internal
