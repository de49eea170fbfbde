// The messages by which members exchange the entries of values. They travel like those of the blocklace, and continue
// their numbers. Layout: ../value_message.cpp.
#pragma once

#include "hanse/domains/values/internal/value_table.hpp"

#include <variant>

namespace hanse::internal {

inline constexpr std::size_t asked_ranges_max = 64;
inline constexpr std::size_t answered_ranges_max = 16 * asked_ranges_max + 256;
inline constexpr std::size_t message_entries_max = 8192;
inline constexpr std::size_t value_page_max = std::size_t{512} * 1024; ///< bytes; one more leaf may exceed it

inline constexpr time_ms no_values = wire_number_max;

struct values_summary {
  short_hash root = {};
  time_ms since_ms = no_values; ///< the sender has got the values of an instance that was founded then
  bool is_reply = false;
  bool wants_reply = false; ///< also if the roots are equal
};

struct asked_range {
  value_range range;
  bool wants_entries = false;       ///< otherwise the hashes of its parts
  std::vector<short_hash> has = {}; ///< the entries that the asker has there
};

struct values_ask {
  std::uint64_t number = 0;
  time_ms now = 0;
  std::size_t page_bytes = 0;
  std::vector<asked_range> ranges = {};
};

struct hashed_range {
  value_range range;
  short_hash hash = {};
};

struct values_answer {
  std::uint64_t number = 0;
  std::vector<byte_view> entries = {};
  std::vector<hashed_range> ranges = {}; ///< what is left of the asked ones
  std::size_t early = 0;                 ///< entries that are left out, because of the asker's clock
};

struct values_update {
  std::vector<byte_view> entries;
};

using value_message = std::variant<values_summary, values_ask, values_answer, values_update>;

/// Reads only the kind.
bool is_value_message(byte_view body) noexcept;

bytes encode(const value_message& message);

/// The views in the result point into `body`. Errors: those of decode_message.
expected<value_message> decode_value_message(byte_view body);

} // namespace hanse::internal
