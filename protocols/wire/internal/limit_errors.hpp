// Errors that name the limit that a value exceeds. Not installed.
#pragma once

#include "hanse/crypto/error.hpp"

#include <cstddef>
#include <string>

namespace hanse::internal {

/// `too_long` with "WHAT: at most 64 UNIT".
inline error over_limit(const std::string& what, std::size_t max, const std::string& unit = {}) {
  return {errc::too_long, what + ": at most " + std::to_string(max) + (unit.empty() ? "" : " " + unit)};
}

} // namespace hanse::internal
