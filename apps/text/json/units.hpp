// Times and sizes with units, such as "5m" and "16GiB", for files and options.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

namespace hanse::app {

/// What a plain number counts.
enum class number_unit : std::uint8_t { none, microseconds, milliseconds, seconds, minutes, hours, bytes, mebibytes };

/// Returns the unit that the name of a key implies: "p99_us", "timeout_ms", "life_s", "seconds", "quota_bytes".
number_unit unit_of_key(std::string_view key) noexcept;

/// Converts "1.5s", "1h30m" or "16 GiB" to `unit`. Returns nothing for other text, and if the result is not a whole
/// number or exceeds 64 bits.
std::optional<std::uint64_t> parse_quantity(std::string_view text, number_unit unit);

/// Completes "expected a whole number …" in a message. Empty without a unit.
std::string_view unit_example(number_unit unit) noexcept;

} // namespace hanse::app
