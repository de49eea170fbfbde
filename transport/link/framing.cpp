#include "hanse/transport/link/framing.hpp"

#include "hanse/crypto/internal/large_buffers.hpp"

#include <algorithm>

namespace hanse {

namespace {

// An empty reader keeps this much memory for the next bytes. Larger: more memory for each idle link.
constexpr std::size_t kept_capacity = 4096;
// The most that the buffer grows at once. Smaller: long frames are copied more often.
constexpr std::size_t growth_max = 16;

std::size_t read_u32(byte_view v) noexcept {
  const auto* p = as_uint8(v);
  return std::size_t{p[0]} << 24 | std::size_t{p[1]} << 16 | std::size_t{p[2]} << 8 | p[3];
}

bool is_known(std::uint8_t kind) noexcept {
  return kind >= static_cast<std::uint8_t>(frame_kind::hello) && kind <= static_cast<std::uint8_t>(frame_kind::bye);
}

} // namespace

std::array<std::byte, frame_header_size> frame_header(frame_kind kind, std::size_t n) noexcept {
  const auto byte = [](std::size_t x) { return static_cast<std::byte>(x & 0xff); };
  return {byte(n >> 24), byte(n >> 16), byte(n >> 8), byte(n), static_cast<std::byte>(kind)};
}

// Moves the remaining bytes to the front of a buffer that is not shared. This happens when a chunk is used up. The rest
// then belongs to a single frame, so each byte is moved at most once.
void frame_reader::compact() {
  if (read_ == 0 && frozen_.empty()) return;
  const byte_view rest = view().subspan(read_);
  if (!frozen_.empty()) {
    filling_ = to_bytes(rest);
    frozen_ = {};
  } else if (!rest.empty()) {
    std::memmove(filling_.data(), rest.data(), rest.size());
  } else if (filling_.size() > kept_capacity) {
    filling_ = bytes{};
  }
  filled_ = rest.size();
  read_ = 0;
}

std::span<std::byte> frame_reader::prepare(std::size_t size) {
  compact();
  if (filling_.size() < filled_ + size) {
    // The buffer at least doubles, so that a frame that arrives in many small chunks takes linear time. It grows faster
    // for a frame that says that it is long, but only in proportion to what has arrived of it and of the last frame.
    const auto announced = filled_ < frame_header_size ? 0 : std::min(read_u32(filling_), limit_);
    const auto wanted = std::clamp(announced + announced / 2, 2 * filled_, growth_max * (filled_ + last_length_));
    if (filling_.capacity() < filled_ + size)
      internal::grow_buffer(filling_, filled_, std::max(filled_ + size, wanted));
    filling_.resize(std::max(filling_.size(), filled_ + size));
  }
  return std::span{filling_}.subspan(filled_, size);
}

void frame_reader::commit(std::size_t size) {
  filled_ += size;
}

expected<std::optional<frame_view>> frame_reader::next() {
  if (failed_) return *failed_;
  const byte_view rest = view().subspan(read_);
  if (rest.size() < frame_header_size) {
    compact();
    return std::optional<frame_view>{};
  }
  const std::size_t length = read_u32(rest);
  const auto kind = std::to_integer<std::uint8_t>(rest[4]);
  if (length > limit_ - frame_header_size) {
    failed_ = error{errc::too_long, "frame of " + std::to_string(length) + " bytes"};
    return *failed_;
  }
  if (!is_known(kind)) {
    failed_ = error{errc::bad_type, "unknown frame kind " + std::to_string(kind)};
    return *failed_;
  }
  if (rest.size() - frame_header_size < length) {
    compact();
    return std::optional<frame_view>{};
  }
  read_ += frame_header_size + length;
  last_length_ = length;
  return std::optional{frame_view{static_cast<frame_kind>(kind), rest.subspan(frame_header_size, length)}};
}

std::size_t frame_reader::announced() const noexcept {
  return buffered() < frame_header_size ? 0 : frame_header_size + read_u32(view().subspan(read_));
}

shared_bytes frame_reader::share(byte_view payload) {
  if (frozen_.empty()) {
    // Moving a vector keeps its bytes where they are, so views into it stay valid.
    const auto filled = view();
    frozen_ = shared_bytes::sharing(internal::share_buffer(std::move(filling_))).slice(filled);
    filling_ = bytes{};
    filled_ = 0;
  }
  return frozen_.slice(payload);
}

} // namespace hanse
