// Cuts a byte stream into typed frames. Layout: u32 length (big-endian, of the payload) | u8 kind | payload. See
// docs/reference/wire.md "Frames and links".
#pragma once

#include "hanse/protocols/wire/shared_bytes.hpp"

#include <optional>

namespace hanse {

inline constexpr std::size_t frame_header_size = 5;                 ///< bytes
inline constexpr std::size_t frame_size_max = 1024 * 1024;          ///< bytes, header included
inline constexpr std::size_t frame_size_max_unauthenticated = 4096; ///< before the peer's hello
inline constexpr std::size_t frame_payload_max = frame_size_max - frame_header_size;
inline constexpr std::size_t hello_size_max = frame_size_max_unauthenticated - frame_header_size;

/// The kind of a frame. An unknown kind closes the link (`bad_type`). A new kind needs a new version of the link
/// protocol, which the hello negotiates.
enum class frame_kind : std::uint8_t {
  hello = 1,   ///< first frame of each side, see hello.hpp
  data = 2,    ///< one payload of protocols/wire/message_batch.hpp, never empty
  adverts = 3, ///< signed adverts, not decoded here
  ping = 4,    ///< 8 bytes to be returned, see hello.hpp
  pong = 5,    ///< the 8 bytes of a ping
  bye = 6,     ///< last frame of each side: why the link ends, see hello.hpp
};

/// The five bytes before a payload. Precondition: `payload_size` <= frame_payload_max.
std::array<std::byte, frame_header_size> frame_header(frame_kind kind, std::size_t payload_size) noexcept;

/// Appends a whole frame. Precondition: as for `frame_header`.
inline void append_frame(bytes& out, frame_kind kind, byte_view payload) {
  append(out, frame_header(kind, payload.size()));
  append(out, payload);
}

/// A complete frame; the payload is borrowed from the reader.
struct frame_view {
  frame_kind kind{};
  byte_view payload;
};

/// Cuts a stream into frames. The caller writes bytes into the reader's buffer with `prepare` and `commit`. Payloads
/// are views into this buffer. To keep a payload, call `share`; all payloads of a chunk share one allocation.
/// Each byte is moved at most once, whatever the chunk sizes. Frames that are too long are refused as soon as their
/// header has arrived, and memory grows with the bytes that have arrived, not with the announced length.
class frame_reader {
public:
  /// `limit`: bytes of the largest frame, header included.
  explicit frame_reader(std::size_t limit = frame_size_max_unauthenticated) noexcept : limit_(limit) {}

  /// Changes the limit for the frames that follow.
  void set_limit(std::size_t limit) noexcept { limit_ = limit; }

  /// Returns room for `size` bytes behind the buffered ones. Valid until the next call of any member. Precondition:
  /// `next` has returned nothing since the last `commit`, or nothing was shared since.
  std::span<std::byte> prepare(std::size_t size);

  /// Reports that the first `size` bytes of the room were filled. Precondition: size <= the size given to `prepare`.
  void commit(std::size_t size);

  /// Returns the next complete frame, or nothing if more bytes are needed. The payload is valid until `next` returns
  /// nothing.
  /// Errors (sticky): `too_long` (over the limit), `bad_type` (unknown kind).
  expected<std::optional<frame_view>> next();

  /// Keeps the payload `view` of the last frame alive, as a slice of the chunk.
  shared_bytes share(byte_view view);

  /// Buffered bytes of frames that were not returned yet.
  std::size_t buffered() const noexcept { return view().size() - read_; }

  /// The size that the next frame announces, with its header. It is 0 until that header has arrived.
  std::size_t announced() const noexcept;

private:
  byte_view view() const noexcept { return frozen_.empty() ? byte_view{filling_.data(), filled_} : frozen_.view(); }
  void compact();

  std::size_t limit_;
  std::size_t read_ = 0;        // bytes of the buffer that were returned as frames
  std::size_t filled_ = 0;      // bytes of filling_ that hold data
  std::size_t last_length_ = 0; // of the last complete frame
  bytes filling_;               // where bytes arrive; becomes frozen_ when a payload is shared
  shared_bytes frozen_;
  std::optional<error> failed_;
};

} // namespace hanse
