#include "hanse/text/json/units.hpp"

#include "hanse/crypto/text.hpp"

#include <algorithm>
#include <array>
#include <span>

namespace hanse::app {
namespace {

struct unit_word {
  std::string_view word;
  std::uint64_t factor;
};

constexpr std::array<unit_word, 8> time_words{{{"us", 1},
                                               {"ms", 1000},
                                               {"s", 1'000'000},
                                               {"m", 60'000'000},
                                               {"min", 60'000'000},
                                               {"h", 3'600'000'000},
                                               {"d", 86'400'000'000},
                                               {"w", 604'800'000'000}}};

constexpr std::array<unit_word, 10> size_words{{{"B", 1},
                                                {"kB", 1000},
                                                {"KB", 1000},
                                                {"MB", 1'000'000},
                                                {"GB", 1'000'000'000},
                                                {"TB", 1'000'000'000'000},
                                                {"KiB", 1ULL << 10},
                                                {"MiB", 1ULL << 20},
                                                {"GiB", 1ULL << 30},
                                                {"TiB", 1ULL << 40}}};

bool counts_size(number_unit unit) {
  return unit == number_unit::bytes || unit == number_unit::mebibytes;
}

/// Returns the microseconds or bytes in one `unit`.
std::uint64_t factor_of(number_unit unit) {
  switch (unit) {
  case number_unit::milliseconds:
    return 1000;
  case number_unit::seconds:
    return 1'000'000;
  case number_unit::minutes:
    return 60'000'000;
  case number_unit::hours:
    return 3'600'000'000;
  case number_unit::mebibytes:
    return 1 << 20;
  default:
    return 1;
  }
}

/// Takes a number and its unit from the beginning of `text`. Counts in whole numbers, so that nothing is rounded.
std::optional<std::uint64_t> take_quantity(std::string_view& text, std::span<const unit_word> words) {
  const auto number = text.substr(0, text.find_first_not_of("0123456789."));
  text = trim_spaces(text.substr(number.size()));
  const auto word = text.substr(0, text.find_first_of("0123456789 "));
  text = trim_spaces(text.substr(word.size()));
  const auto unit = std::ranges::find(words, word, &unit_word::word);
  const auto point = number.find('.');
  if (unit == words.end() || number.empty() || number.size() > 19 || point != number.rfind('.') || number == ".")
    return std::nullopt;
  std::uint64_t digits = 0, divisor = 1;
  for (std::size_t i = 0; i < number.size(); ++i) {
    if (i != point) digits = 10 * digits + static_cast<std::uint64_t>(number[i] - '0');
    if (i > point) divisor *= 10;
  }
  if (digits > UINT64_MAX / unit->factor || digits * unit->factor % divisor != 0) return std::nullopt;
  return digits * unit->factor / divisor;
}

} // namespace

number_unit unit_of_key(std::string_view key) noexcept {
  if (key.ends_with("_us")) return number_unit::microseconds;
  if (key.ends_with("_ms")) return number_unit::milliseconds;
  if (key.ends_with("_s") || key == "seconds") return number_unit::seconds;
  if (key == "minutes") return number_unit::minutes;
  if (key.ends_with("_hours")) return number_unit::hours;
  if (key == "mebibytes") return number_unit::mebibytes;
  return key.starts_with("bytes") || key.ends_with("_bytes") ? number_unit::bytes : number_unit::none;
}

std::optional<std::uint64_t> parse_quantity(std::string_view text, number_unit unit) {
  text = trim_spaces(text);
  if (unit == number_unit::none || text.empty()) return std::nullopt;
  std::uint64_t sum = 0;
  while (!text.empty()) {
    const auto part = counts_size(unit) ? take_quantity(text, size_words) : take_quantity(text, time_words);
    if (!part || *part > UINT64_MAX - sum || (counts_size(unit) && !text.empty())) return std::nullopt;
    sum += *part;
  }
  return sum % factor_of(unit) == 0 ? std::optional{sum / factor_of(unit)} : std::nullopt;
}

std::string_view unit_example(number_unit unit) noexcept {
  if (unit == number_unit::none) return {};
  return counts_size(unit) ? "; a size may have a unit, as in \"16GiB\"" : "; a time may have a unit, as in \"5m\"";
}

} // namespace hanse::app
