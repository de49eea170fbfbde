// What a durable engine stores of the durable engines that its turns have spawned. A row is [name, seed, is_erased], or
// [name] in the data of Hanse 0.4.
#pragma once

#include "hanse/crypto/keys.hpp"
#include "hanse/protocols/turn/internal/turn_rows.hpp"

#include <optional>

namespace hanse::internal {

struct child_row {
  std::string name;
  std::optional<key_pair> key = {}; ///< so that the child's last messages can be sent when nobody spawns it again
  bool is_erased = false;           ///< its data goes as soon as these messages are delivered
};

inline std::string child_key(const identity& child) {
  return row_key(row_kind::child, as_text(child.wire()));
}

bytes encode(const child_row& row);
expected<child_row> decode_child_row(byte_view value); ///< errors: those of msgpack_reader

} // namespace hanse::internal
