// Bounds a text that a node logs or traces, because it may come from a caller.
#pragma once

#include "hanse/crypto/hash.hpp"

#include <string>

namespace hanse::internal {

inline constexpr std::size_t logged_value_size_max = 4096; ///< larger: a caller fills the log and the trace sooner

/// Cuts a long value between two characters. A hash keeps it apart from other values that begin alike.
inline std::string shortened(const std::string& value) {
  if (value.size() <= logged_value_size_max) return value;
  auto size = logged_value_size_max;
  while (size > 0 && (static_cast<unsigned char>(value[size]) & 0xc0U) == 0x80) --size;
  return value.substr(0, size) + "... (" + std::to_string(value.size()) + " bytes, hash " +
         to_hex(blake2b_256(as_byte_view(value)).view().first(16)) + ')';
}

} // namespace hanse::internal
