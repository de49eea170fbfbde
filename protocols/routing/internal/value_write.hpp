// The message by which a durable engine writes a value of a domain. It is a reliable ask whose destination is the
// domain, so it stays valid when the engine moves. The router gives it to a service of the sender's own node.
#pragma once

#include "hanse/crypto/identity.hpp"
#include "hanse/protocols/wire/protocol_id.hpp"

#include <optional>

namespace hanse::internal {

inline const protocol_id& value_write_protocol() {
  static const protocol_id p{"hanse.values", 1, 0};
  return p;
}

struct value_write {
  identity domain;
  std::string key;
  std::optional<std::string> value; ///< none: erase the key
};

/// Returns [domain, key, value or nil]. A string is text if it is UTF-8, and bytes otherwise.
bytes encode_value_write(const value_write& write);
expected<value_write> decode_value_write(byte_view body); ///< errors: those of msgpack_reader

} // namespace hanse::internal
