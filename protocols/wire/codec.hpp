// Canonical msgpack with limits: a writer, and a cursor over received bytes. Every structure on the wire uses them,
// field by field. Canonical means: minimal integers and lengths, map keys strictly ascending by their bytes, only
// 64-bit floats with a single NaN, text in UTF-8, no extension types, and nothing after the end. So a decoded value is
// encoded to the same bytes again. Details: docs/reference/wire.md.
//
// Why our own cursor: msgpack-cxx builds a tree of objects or calls a visitor, and accepts every encoding of a value.
// We read a message, which has about twenty tokens, without allocation, and must refuse what is not canonical. A test
// checks that msgpack-cxx reads everything that the cursor accepts as the same value.
#pragma once

#include "hanse/crypto/bytes.hpp"

#include <optional>

namespace hanse {

inline constexpr std::size_t codec_depth_max = 16;          ///< nested arrays and maps
inline constexpr std::size_t codec_size_max = 1024 * 1024;  ///< bytes of one encoded value
inline constexpr std::size_t codec_tokens_max = 512 * 1024; ///< values in one encoded value: half the bytes

/// The same limits for the arguments of an engine. A level of a tree takes two to four levels of arrays.
inline constexpr std::size_t arguments_depth_max = 320;
inline constexpr std::size_t arguments_tokens_max = 16 * 1024 * 1024;

/// The largest time, id or sequence number on the wire: what SQLite stores in an integer.
inline constexpr std::uint64_t wire_number_max = INT64_MAX;

namespace internal {

/// The rules for all numbers that must never be used twice. Such a number follows the clock, so it goes on rising after
/// a restore. That fails only if a clock was ahead. For this case, the bits above the time can count the restores.
struct rising_number {
  static constexpr int time_bits = 52; ///< microseconds until the year 2112
  static constexpr std::uint64_t restores_max = wire_number_max >> time_bits;
  static constexpr std::uint64_t skip_max = 1U << 24;

  /// `now` may have any unit.
  static constexpr std::uint64_t after(std::uint64_t last, std::uint64_t now) noexcept {
    return last < now ? now : last + 1;
  }

  /// Returns where to go on after a restore. A number that is ahead has risen by ones since the backup, so it skips
  /// more than these, and `random` keeps two restores of one backup apart.
  static constexpr std::uint64_t after_restore(std::uint64_t last, std::uint64_t now_us,
                                               std::uint64_t random) noexcept {
    return last < now_us ? last : last + skip_max / 16 + random % skip_max;
  }

  static constexpr std::uint64_t with_restores(std::uint64_t number, std::uint64_t restores) noexcept {
    return number | restores << time_bits;
  }
  static constexpr std::uint64_t time_of(std::uint64_t number) noexcept {
    return number & ((std::uint64_t{1} << time_bits) - 1);
  }

  /// Whether a receiver that has had `last` cannot have had `number`. The time counts by itself, because an outdated
  /// copy of the sender may have been restored more often than the sender.
  static constexpr bool is_later(std::uint64_t number, std::uint64_t last) noexcept {
    return number > last || time_of(number) > time_of(last);
  }
};

} // namespace internal

/// Whether `text` is well-formed UTF-8 (RFC 3629: no surrogates, no overlong forms).
bool is_utf8(std::string_view text) noexcept;

/// The kind of the next value.
enum class token_kind : std::uint8_t { nil, boolean, unsigned_integer, negative_integer, real, text, blob, array, map };

/// Appends canonical msgpack to a buffer that it owns. The caller is responsible for counts, the order of map keys, and
/// UTF-8. Counts and lengths are below 2^32.
class msgpack_writer {
public:
  msgpack_writer() = default;
  explicit msgpack_writer(bytes reuse) : out_(std::move(reuse)) { out_.clear(); }

  /// A writer whose buffer has room for `size` bytes before it grows.
  static msgpack_writer with_capacity(std::size_t size) {
    bytes buffer;
    buffer.reserve(size);
    return msgpack_writer{std::move(buffer)};
  }

  /// A writer that appends to `out`.
  static msgpack_writer appending_to(bytes out);

  void nil();
  void boolean(bool value);
  void unsigned_integer(std::uint64_t value);
  void integer(std::int64_t value); ///< non-negative values are written as unsigned
  void real(double value);          ///< always float 64, with a single NaN; only for engines' own bodies
  void text(std::string_view value);
  void blob(byte_view value);
  void array(std::size_t count);
  void map(std::size_t count);

  /// Appends bytes that are already canonical values.
  void raw(byte_view encoded);

  std::size_t size() const noexcept { return out_.size(); }
  byte_view view() const noexcept { return out_; }
  bytes take() && { return std::move(out_); }

private:
  bytes out_;
};

/// Reads canonical msgpack from bytes that must outlive it. After the first error, all reads fail with the same error
/// and return 0, false or empty. So a decoder needs to check for errors only once, at its end.
/// Errors: `truncated`, `trailing_bytes`, `not_canonical`, `too_long`, `too_deep`, `bad_type` (another type, an
/// extension, the reserved byte 0xc1), `bad_value` (out of range, text that is not UTF-8).
class msgpack_reader {
public:
  /// Limits: `size_max` bytes, `codec_depth_max` levels, `codec_tokens_max` values. A length is checked against the
  /// remaining bytes before any memory is reserved for it.
  explicit msgpack_reader(byte_view wire, std::size_t size_max = codec_size_max);

  /// Raises the limits to `arguments_depth_max` levels and `arguments_tokens_max` values.
  void allow_arguments() noexcept {
    depth_max_ = arguments_depth_max;
    tokens_max_ = arguments_tokens_max;
  }

  /// Lifts the limit on the number of values. Each value still takes a byte of the input.
  void allow_any_count() noexcept { tokens_max_ = SIZE_MAX; }

  /// The kind of the next value. Empty at the end, after an error, and at a byte that begins no known kind.
  std::optional<token_kind> peek() const noexcept;

  bool nil(); ///< consumes nil if it is next
  bool boolean();
  std::uint64_t unsigned_integer(std::uint64_t max = UINT64_MAX); ///< `bad_value` above max
  std::int64_t integer();                                         ///< `bad_value` above INT64_MAX
  double real();
  std::string_view text(std::size_t size_max);
  byte_view blob(std::size_t size_max);
  byte_view blob_exactly(std::size_t size); ///< empty after an error, else exactly `size` bytes
  std::size_t array(std::size_t count_max);
  void array_exactly(std::size_t count);
  std::size_t map(std::size_t count_max);

  /// Skips one whole value, with all checks, and returns its bytes.
  byte_view raw();

  /// Records an error that the caller has found, such as a value that makes no sense. The first error stays.
  void fail(error e);

  bool good() const noexcept { return !error_; }
  byte_view rest() const noexcept { return {at_, end_}; } ///< what is not read yet; empty after an error

  /// Succeeds if there was no error and no bytes are left. Otherwise returns the error.
  expected<unit> finish();

private:
  struct token {
    token_kind kind;
    std::uint64_t value; ///< the number (two's complement), the bits, the length or the count
  };
  struct level {        // an open array or map
    std::uint64_t left; ///< values still to come; keys count
    const std::byte* key_start;
    const std::byte* last_key; ///< null before the first
    std::size_t last_key_size;
    bool is_map;
  };

  std::size_t left() const noexcept { return static_cast<std::size_t>(end_ - at_); }
  void refuse(errc why);
  bool next(token& t);
  std::uint64_t next_form();
  bool next(token& t, token_kind wanted);
  bool next_sized(token& t, token_kind wanted, std::size_t size_max);
  std::size_t enter(token_kind wanted, std::size_t count_max);
  void open_level(token t);
  void value_done();
  void value_done_in_map_or_last();
  byte_view take(std::size_t size) noexcept;

  const std::byte* at_;
  const std::byte* end_; ///< equal to at_ after an error, so that the hot path needs one check
  std::optional<error> error_;
  std::size_t tokens_ = 0, tokens_max_ = codec_tokens_max;
  std::size_t depth_ = 0, depth_max_ = codec_depth_max;
  level innermost_{UINT64_MAX, nullptr, nullptr, 0, false}; ///< at depth 0, an array that never ends
  std::array<level, arguments_depth_max> outer_;            // left uninitialised on purpose: most messages use two
};

} // namespace hanse
