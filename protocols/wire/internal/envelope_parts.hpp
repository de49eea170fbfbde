// The parts of an envelope, in order. The head goes up to the required security; messages from one engine to another
// mostly share it. Then come the fields that the messages of a burst share, the id, and the body. Not installed.
#pragma once

#include "hanse/protocols/wire/codec.hpp"
#include "hanse/protocols/wire/envelope.hpp"

namespace hanse::internal {

/// The msgpack header of a blob of `size` bytes.
class blob_head {
public:
  explicit blob_head(std::size_t size) : width_(size <= UINT8_MAX ? 1 : size <= UINT16_MAX ? 2 : 4) {
    bytes_[0] = width_ == 1 ? std::byte{0xc4} : width_ == 2 ? std::byte{0xc5} : std::byte{0xc6};
    for (auto i = width_; i > 0; --i, size >>= 8) bytes_[i] = static_cast<std::byte>(size & 0xff);
  }

  byte_view view() const noexcept { return {bytes_.data(), 1 + width_}; }

private:
  std::size_t width_; ///< of the size
  std::array<std::byte, 5> bytes_{};
};

inline void append_blob_head(bytes& out, std::size_t size) {
  const blob_head head{size};
  for (const auto byte : head.view()) out.push_back(byte);
}

/// Append a part of an envelope. Precondition: as for `encode` (envelope.hpp).
void encode_head_to(bytes& out, const envelope& e);
void encode_fields_to(bytes& out, const envelope& e);

/// Appends a binary that holds the whole envelope, and copies the body only once. Returns the size of the envelope.
std::size_t append_as_blob(bytes& out, const envelope& e);

/// Whether both heads have the same bytes.
bool same_head(const envelope& a, const envelope& b) noexcept;

/// As `decode_envelope`, but fills an envelope in its final place. Precondition: `e` is the default envelope.
expected<unit> decode_envelope_to(const shared_bytes& wire, envelope& e);

/// Reads a head. Errors: those of msgpack_reader, `bad_version`.
expected<envelope> decode_head(byte_view head);

/// Reads the fields between head and id into `e` without checking them. Errors: those of msgpack_reader.
expected<unit> decode_fields(byte_view fields, envelope& e);

} // namespace hanse::internal
