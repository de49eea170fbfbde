// The parts of an envelope, in order. The head goes up to the required security; messages from one engine to another
// mostly share it. Then come the fields that the messages of a burst share, the id, and the body. Not installed.
#pragma once

#include "hanse/protocols/wire/codec.hpp"
#include "hanse/protocols/wire/envelope.hpp"

namespace hanse::internal {

/// Appends the msgpack header of a blob of `size` bytes.
inline void append_blob_head(bytes& out, std::size_t size) {
  const unsigned width = size <= UINT8_MAX ? 1 : size <= UINT16_MAX ? 2 : 4;
  out.push_back(width == 1 ? std::byte{0xc4} : width == 2 ? std::byte{0xc5} : std::byte{0xc6});
  for (unsigned i = width; i-- > 0;) out.push_back(static_cast<std::byte>(size >> 8 * i & 0xff));
}

/// Append a part of an envelope. Precondition: as for `encode` (envelope.hpp).
void encode_head_to(bytes& out, const envelope& e);
void encode_fields_to(bytes& out, const envelope& e);

/// Returns all that precedes the bytes of the body, so that a caller need not copy those twice.
bytes encode_front(const envelope& e);

/// Whether both heads have the same bytes.
bool same_head(const envelope& a, const envelope& b) noexcept;

/// As `decode_envelope`, but fills an envelope in its final place. Precondition: `e` is the default envelope.
expected<unit> decode_envelope_to(const shared_bytes& wire, envelope& e);

/// Reads a head. Errors: those of msgpack_reader, `bad_version`.
expected<envelope> decode_head(byte_view head);

/// Reads the fields between head and id into `e` without checking them. Errors: those of msgpack_reader.
expected<unit> decode_fields(byte_view fields, envelope& e);

} // namespace hanse::internal
