// Cuts messages that are larger than a datagram into fragments, and reassembles them. A message is lost if one of its
// fragments is lost.
// Fragment: kind u8 | number u32 | index u8 | count u8 | piece, numbers big-endian.
#pragma once

#include "hanse/crypto/bytes.hpp"
#include "hanse/protocols/wire/envelope.hpp"

#include <map>
#include <optional>
#include <set>
#include <vector>

namespace hanse {

inline constexpr std::size_t fragment_header_size = 7;
inline constexpr std::size_t fragments_max = 64; ///< per message; at 1% loss, half of the longest messages are lost
inline constexpr std::size_t partial_messages_max = 64;
inline constexpr std::size_t partial_bytes_max = 1024 * 1024; ///< of all partial messages
inline constexpr time_ms partial_age_max_ms = 2'000;          ///< longer than fragments are delayed on any path

/// Cuts `message` into fragments of at most `fragment_size` bytes, header included.
/// Errors: `bad_value` (empty), `too_long` (more than fragments_max). Precondition: fragment_size > the header.
expected<std::vector<bytes>> cut(std::uint8_t kind, std::uint32_t number, byte_view message, std::size_t fragment_size);

/// A reassembled message.
struct whole_message {
  std::uint8_t kind = 0;
  std::uint32_t number = 0;
  hanse::bytes bytes;
};

/// Reassembles the fragments of one sender. Limits the number, size and age of partial messages.
class reassembly {
public:
  /// Returns the message if this fragment completes it. A fragment whose kind or count differs from earlier ones of the
  /// same message is refused. When a limit is reached, the oldest partial message is dropped. Errors: `truncated`
  /// (header, no piece), `bad_value` (count, index), `not_canonical` (differs from earlier fragments).
  expected<std::optional<whole_message>> receive(byte_view fragment, time_ms now);

  /// Drops partial messages that are older than partial_age_max_ms.
  void tick(time_ms now);
  std::optional<time_ms> next_timer() const;

  std::size_t partial() const noexcept { return partial_.size(); }
  std::size_t bytes() const noexcept { return bytes_; }
  std::uint64_t lost() const noexcept { return lost_; } ///< partial messages that were dropped

private:
  struct entry {
    std::uint8_t kind = 0;
    std::vector<hanse::bytes> pieces; // empty until they arrive
    std::size_t have = 0, bytes = 0;
    time_ms since = 0;
  };
  void drop(std::map<std::uint32_t, entry>::iterator which);
  void drop_oldest();

  std::map<std::uint32_t, entry> partial_;
  std::set<std::pair<time_ms, std::uint32_t>> by_age_;
  std::size_t bytes_ = 0;
  std::uint64_t lost_ = 0;
};

} // namespace hanse
