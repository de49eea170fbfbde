// Canonical msgpack. msgpack-cxx writes the lengths, and the cursor is our own (codec.hpp says why). Format:
// github.com/msgpack/msgpack/blob/master/spec.md.
#include "hanse/protocols/wire/codec.hpp"

#include "hanse/crypto/internal/big_endian.hpp"

#include <algorithm>
#include <bit>
#include <cmath>

#define MSGPACK_NO_BOOST // nothing of Boost is used; version 4 of the header includes it otherwise
#include <msgpack/pack.hpp>

namespace hanse {

namespace {

constexpr std::uint64_t canonical_nan = 0x7ff8'0000'0000'0000;
constexpr std::size_t real_size = 1 + 8;
constexpr std::size_t first_capacity = 64; ///< saves a small value from growing its buffer several times

/// The rare part of `push_byte`. It stays out of line, so that the usual part needs no stack frame.
[[gnu::noinline]] void grow_and_push(bytes& out, std::byte byte) {
  out.reserve(std::max(first_capacity, 2 * out.size()));
  out.push_back(byte);
}

inline void push_byte(bytes& out, std::uint64_t byte) {
  if (out.size() == out.capacity()) return grow_and_push(out, static_cast<std::byte>(byte));
  out.push_back(static_cast<std::byte>(byte));
}

[[gnu::noinline]] void grow(bytes& out) {
  out.reserve(std::max(first_capacity, 2 * out.capacity()));
}

/// Precondition: `out` has the capacity.
[[gnu::always_inline]] inline void push_into_capacity(bytes& out, std::byte byte) {
  if (out.data() + out.size() == out.data() + out.capacity()) __builtin_unreachable();
  out.push_back(byte);
}

/// Appends the byte `first`, and then `number` in `Width` bytes. A sequence of numbers spends most of its time here,
/// and `append` would take three times as long.
template <std::size_t Width>
[[gnu::always_inline]] inline void push_number(bytes& out, unsigned first, std::uint64_t number) {
  if (out.capacity() - out.size() <= Width) grow(out);
  bytes local; // it stays in registers, whereas the compiler would load `out` again after each byte
  local.swap(out);
  push_into_capacity(local, static_cast<std::byte>(first));
#pragma GCC unroll 8
  for (std::size_t i = 1; i <= Width; ++i) push_into_capacity(local, static_cast<std::byte>(number >> 8 * (Width - i)));
  local.swap(out);
}

/// What msgpack::packer writes the head of a value into.
struct head_sink {
  bytes& out;
  void write(const char* from, std::size_t count) {
    if (count > 3 && !out.empty()) return append(out, as_byte_view({from, count}));
    for (std::size_t i = 0; i < count; ++i) push_byte(out, static_cast<unsigned char>(from[i])); // quicker, for so few
  }
};

std::uint32_t count32(std::size_t count) {
  assert(count <= UINT32_MAX);
  return static_cast<std::uint32_t>(count);
}

template <class F>
[[gnu::noinline]] void pack(bytes& out, F write) {
  head_sink sink{out};
  msgpack::packer<head_sink> packer{sink};
  write(packer);
}

/// Returns the number in 1, 2, 4 or 8 bytes.
[[gnu::always_inline]] inline std::uint64_t number_in(byte_view data) noexcept {
  if (data.size() == 1) return internal::big_endian<1>(data.data());
  if (data.size() == 8) return internal::big_endian<8>(data.data());
  return data.size() == 2 ? internal::big_endian<2>(data.data()) : internal::big_endian<4>(data.data());
}

constexpr std::uint64_t sign_extend(std::uint64_t value, unsigned width) noexcept {
  const unsigned shift = 64 - 8 * width;
  return static_cast<std::uint64_t>(static_cast<std::int64_t>(value << shift) >> shift);
}

/// How to read a value that begins with a certain byte.
struct head {
  token_kind kind = token_kind::nil;
  std::uint8_t width = 0;  ///< bytes of number or length after the first; 0: the value is in the first
  std::uint64_t value = 0; ///< when width is 0
  std::uint64_t least = 0; ///< the smallest value that needs this form; for unsigned numbers and lengths
  bool is_known = true;    ///< false for the extensions and for the reserved 0xc1
};

using enum token_kind;
constexpr head unknown{nil, 1, 0, 0, false}; ///< its width leads it to `next_form`, which refuses it

/// The bytes 0xc0 to 0xdf. All other first bytes contain their value.
constexpr std::array<head, 32> heads{{
    {nil},                                   // c0
    unknown,                                 // c1
    {boolean, 0, 0},                         // c2
    {boolean, 0, 1},                         // c3
    {blob, 1, 0, 0},                         // c4
    {blob, 2, 0, 0x100},                     // c5
    {blob, 4, 0, 0x1'0000},                  // c6
    unknown,                                 // c7
    unknown,                                 // c8
    unknown,                                 // c9
    {real, 4},                               // ca
    {real, 8},                               // cb
    {unsigned_integer, 1, 0, 0x80},          // cc
    {unsigned_integer, 2, 0, 0x100},         // cd
    {unsigned_integer, 4, 0, 0x1'0000},      // ce
    {unsigned_integer, 8, 0, 0x1'0000'0000}, // cf
    {negative_integer, 1},                   // d0
    {negative_integer, 2},                   // d1
    {negative_integer, 4},                   // d2
    {negative_integer, 8},                   // d3
    unknown,                                 // d4
    unknown,                                 // d5
    unknown,                                 // d6
    unknown,                                 // d7
    unknown,                                 // d8
    {text, 1, 0, 0x20},                      // d9
    {text, 2, 0, 0x100},                     // da
    {text, 4, 0, 0x1'0000},                  // db
    {array, 2, 0, 0x10},                     // dc
    {array, 4, 0, 0x1'0000},                 // dd
    {map, 2, 0, 0x10},                       // de
    {map, 4, 0, 0x1'0000},                   // df
}};

constexpr head head_of(unsigned first) noexcept {
  if (first < 0x80) return {unsigned_integer, 0, first};
  if (first < 0x90) return {map, 0, first & 0x0f};
  if (first < 0xa0) return {array, 0, first & 0x0f};
  if (first < 0xc0) return {text, 0, first & 0x1f};
  if (first < 0xe0) return heads[first - 0xc0];
  return {negative_integer, 0, sign_extend(first, 1)};
}

const head& read_head(unsigned first) noexcept {
  static constexpr auto all = [] {
    std::array<head, 256> table;
    for (unsigned i = 0; i < table.size(); ++i) table[i] = head_of(i);
    return table;
  }();
  return all[first];
}

/// Whether `value` is a negative number that needs `width` bytes. A non-negative one has an unsigned form.
bool is_minimal_negative(std::uint64_t value, unsigned width) noexcept {
  constexpr std::array<std::int64_t, 9> least_of_shorter{0, -32, INT8_MIN, 0, INT16_MIN, 0, 0, 0, INT32_MIN};
  return static_cast<std::int64_t>(value) < least_of_shorter[width];
}

/// Whether `value`, read in the form `h`, has no shorter form. Precondition: the form has a width.
[[gnu::always_inline]] inline bool is_minimal(const head& h, std::uint64_t value) noexcept {
  if (h.kind == token_kind::negative_integer) return is_minimal_negative(value, h.width);
  if (h.kind == token_kind::real)
    return h.width == 8 && (!std::isnan(std::bit_cast<double>(value)) || value == canonical_nan);
  return value >= h.least;
}

} // namespace

msgpack_writer msgpack_writer::appending_to(bytes out) {
  msgpack_writer writer;
  writer.out_ = std::move(out);
  return writer;
}

void msgpack_writer::nil() {
  push_byte(out_, 0xc0);
}

void msgpack_writer::boolean(bool value) {
  push_byte(out_, value ? 0xc3 : 0xc2);
}

// Without `flatten`, GCC would call `push_back` for each byte of these numbers.
[[gnu::flatten]] void msgpack_writer::unsigned_integer(std::uint64_t value) {
  if (value < 0x80) return push_byte(out_, value); // it is its own head
  if (value <= UINT8_MAX) return push_number<1>(out_, 0xcc, value);
  if (value <= UINT16_MAX) return push_number<2>(out_, 0xcd, value);
  if (value <= UINT32_MAX) return push_number<4>(out_, 0xce, value);
  push_number<8>(out_, 0xcf, value);
}

[[gnu::flatten]] void msgpack_writer::integer(std::int64_t value) {
  const auto bits = static_cast<std::uint64_t>(value);
  if (value >= 0) return unsigned_integer(bits);
  if (value >= -32) return push_byte(out_, bits); // it is its own head
  if (value >= INT8_MIN) return push_number<1>(out_, 0xd0, bits);
  if (value >= INT16_MIN) return push_number<2>(out_, 0xd1, bits);
  if (value >= INT32_MIN) return push_number<4>(out_, 0xd2, bits);
  push_number<8>(out_, 0xd3, bits);
}

[[gnu::flatten]] void msgpack_writer::real(double value) {
  push_number<8>(out_, 0xcb, std::isnan(value) ? canonical_nan : std::bit_cast<std::uint64_t>(value));
}

void msgpack_writer::text(std::string_view value) {
  assert(is_utf8(value));
  pack(out_, [=](auto& p) { p.pack_str(count32(value.size())); });
  append(out_, as_byte_view(value));
}

void msgpack_writer::blob(byte_view value) {
  pack(out_, [=](auto& p) { p.pack_bin(count32(value.size())); });
  append(out_, value);
}

void msgpack_writer::array(std::size_t count) {
  if (count < 0x10) return push_byte(out_, 0x90 | count);
  pack(out_, [=](auto& p) { p.pack_array(count32(count)); });
}

void msgpack_writer::map(std::size_t count) {
  pack(out_, [=](auto& p) { p.pack_map(count32(count)); });
}

void msgpack_writer::raw(byte_view encoded) {
  append(out_, encoded);
}

msgpack_reader::msgpack_reader(byte_view wire, std::size_t size_max) : at_(wire.data()), end_(at_ + wire.size()) {
  if (wire.size() > size_max) refuse(errc::too_long);
}

void msgpack_reader::fail(error e) {
  if (!error_) error_ = std::move(e);
  end_ = at_;
}

/// Calls `fail`. It stays out of line, so that the reading functions make no room for an error's text.
[[gnu::noinline, gnu::cold]] void msgpack_reader::refuse(errc why) {
  fail(why);
}

std::optional<token_kind> msgpack_reader::peek() const noexcept {
  if (at_ == end_) return std::nullopt;
  const auto& h = read_head(std::to_integer<unsigned>(*at_));
  return h.is_known ? std::optional{h.kind} : std::nullopt;
}

inline byte_view msgpack_reader::take(std::size_t size) noexcept {
  const byte_view taken{at_, size};
  at_ += size;
  return taken;
}

/// Reads a first byte that does not contain its value, and returns the number after it.
[[gnu::always_inline]] inline std::uint64_t msgpack_reader::next_form() {
  const auto& h = read_head(std::to_integer<unsigned>(*at_));
  if (!h.is_known) return refuse(errc::bad_type), 0;
  if (left() - 1 < h.width) return refuse(errc::truncated), 0;
  ++at_;
  auto value = number_in(take(h.width));
  if (h.kind == token_kind::negative_integer) value = sign_extend(value, h.width);
  if (!is_minimal(h, value)) return refuse(errc::not_canonical), 0;
  return value;
}

/// Reads the first byte and the number. The caller reads the content of texts and blobs, and enters containers.
[[gnu::always_inline]] inline bool msgpack_reader::next(token& t) {
  if (at_ == end_) return refuse(errc::truncated), false; // an earlier error stays
  if (++tokens_ > tokens_max_) return refuse(errc::too_long), false;
  const auto& h = read_head(std::to_integer<unsigned>(*at_));
  if (h.width != 0) {
    t = {h.kind, next_form()};
    return good();
  }
  ++at_;
  t = {h.kind, h.value};
  return true;
}

[[gnu::always_inline]] inline bool msgpack_reader::next(token& t, token_kind wanted) {
  if (!next(t)) return false;
  if (t.kind != wanted) return refuse(errc::bad_type), false;
  return true;
}

[[gnu::always_inline]] inline bool msgpack_reader::next_sized(token& t, token_kind wanted, std::size_t size_max) {
  if (!next(t, wanted)) return false;
  if (t.value > size_max) return refuse(errc::too_long), false;
  if (t.value > left()) return refuse(errc::truncated), false;
  return true;
}

/// Counts a complete value in its container.
inline void msgpack_reader::value_done() {
  if (--innermost_.left == 0 || innermost_.is_map) value_done_in_map_or_last();
}

/// Checks a map's key, and closes full containers. Each of them completes a value in the container around it.
void msgpack_reader::value_done_in_map_or_last() {
  auto& level = innermost_;
  while (true) {
    if (level.is_map && level.left % 2 == 1) { // that was a key
      const byte_view key{level.key_start, at_};
      const byte_view last{level.last_key, level.last_key_size};
      if (level.last_key && !std::ranges::lexicographical_compare(last, key)) return refuse(errc::not_canonical);
      level.last_key = key.data();
      level.last_key_size = key.size();
    }
    level.key_start = at_; // if a key is next
    if (level.left > 0) return;
    level = outer_[--depth_];
    --level.left;
  }
}

/// Opens the array or map that `t` begins; an empty one is complete at once.
inline void msgpack_reader::open_level(token t) {
  const bool is_map = t.kind == token_kind::map;
  const auto values = is_map ? t.value * 2 : t.value; // below 2^33
  if (values > left()) return refuse(errc::truncated);
  if (depth_ == depth_max_) return refuse(errc::too_deep);
  if (values == 0) return value_done();
  outer_[depth_++] = innermost_;
  innermost_ = {values, at_, nullptr, 0, is_map};
}

std::size_t msgpack_reader::enter(token_kind wanted, std::size_t count_max) {
  token t;
  if (!next(t, wanted)) return 0;
  if (t.value > count_max) return refuse(errc::too_long), 0;
  open_level(t);
  return error_ ? 0 : static_cast<std::size_t>(t.value);
}

bool msgpack_reader::nil() {
  token t;
  if (at_ == end_ || *at_ != std::byte{0xc0} || !next(t)) return false;
  value_done();
  return good();
}

bool msgpack_reader::boolean() {
  token t;
  if (!next(t, token_kind::boolean)) return false;
  value_done();
  return good() && t.value != 0;
}

std::uint64_t msgpack_reader::unsigned_integer(std::uint64_t max) {
  token t;
  if (!next(t, token_kind::unsigned_integer)) return 0;
  if (t.value > max) return refuse(errc::bad_value), 0;
  value_done();
  return good() ? t.value : 0;
}

std::int64_t msgpack_reader::integer() {
  token t;
  if (!next(t)) return 0;
  if (t.kind == token_kind::unsigned_integer) {
    if (t.value > INT64_MAX) return refuse(errc::bad_value), 0;
  } else if (t.kind != token_kind::negative_integer) {
    return refuse(errc::bad_type), 0;
  }
  value_done();
  return good() ? static_cast<std::int64_t>(t.value) : 0;
}

double msgpack_reader::real() {
  // In an array, all numbers but the last need no table, and close no container.
  if (left() >= real_size && *at_ == std::byte{0xcb} && tokens_ < tokens_max_ && innermost_.left > 1 &&
      !innermost_.is_map)
    if (const auto value = std::bit_cast<double>(internal::big_endian<8>(at_ + 1)); !std::isnan(value)) {
      at_ += real_size;
      ++tokens_;
      --innermost_.left;
      return value;
    }
  const auto read_any = [this]() __attribute__((noinline)) { // so that the way above needs no stack frame
    token t;
    if (!next(t, token_kind::real)) return 0.0;
    value_done();
    return good() ? std::bit_cast<double>(t.value) : 0.0;
  };
  return read_any();
}

std::string_view msgpack_reader::text(std::size_t size_max) {
  token t;
  if (!next_sized(t, token_kind::text, size_max)) return {};
  const auto characters = as_text(take(t.value));
  if (!is_utf8(characters)) return refuse(errc::bad_value), std::string_view{};
  value_done();
  return good() ? characters : std::string_view{};
}

byte_view msgpack_reader::blob(std::size_t size_max) {
  token t;
  if (!next_sized(t, token_kind::blob, size_max)) return {};
  const auto data = take(t.value);
  value_done();
  return good() ? data : byte_view{};
}

byte_view msgpack_reader::blob_exactly(std::size_t size) {
  token t;
  if (!next_sized(t, token_kind::blob, size)) return {};
  if (t.value != size) return refuse(errc::bad_value), byte_view{};
  const auto data = take(size);
  value_done();
  return good() ? data : byte_view{};
}

std::size_t msgpack_reader::array(std::size_t count_max) {
  return enter(token_kind::array, count_max);
}

void msgpack_reader::array_exactly(std::size_t count) {
  const auto found = enter(token_kind::array, codec_tokens_max);
  if (good() && found != count) refuse(errc::bad_value);
}

std::size_t msgpack_reader::map(std::size_t count_max) {
  return enter(token_kind::map, count_max);
}

byte_view msgpack_reader::raw() {
  const auto* start = at_;
  const auto outside = depth_;
  const auto skip_reals = [this] { // as in `real`, all but the last of an array
    const auto count_max = std::min<std::uint64_t>({innermost_.left - 1, tokens_max_ - tokens_, left() / real_size});
    const auto* at = at_;
    std::size_t count = 0;
    for (; count < count_max && *at == std::byte{0xcb}; ++count, at += real_size)
      if (std::isnan(std::bit_cast<double>(internal::big_endian<8>(at + 1)))) break;
    at_ = at;
    tokens_ += count;
    innermost_.left -= count;
  };
  do {
    if (at_ != end_ && *at_ == std::byte{0xcb} && depth_ > outside && !innermost_.is_map) skip_reals();
    token t;
    if (!next(t)) return {};
    if (t.kind == token_kind::array || t.kind == token_kind::map) {
      open_level(t);
    } else if (t.kind == token_kind::text || t.kind == token_kind::blob) {
      if (t.value > left()) return refuse(errc::truncated), byte_view{};
      const auto data = take(t.value);
      if (t.kind == token_kind::text && !is_utf8(as_text(data))) return refuse(errc::bad_value), byte_view{};
      value_done();
    } else {
      value_done();
    }
  } while (good() && depth_ > outside);
  return good() ? byte_view{start, at_} : byte_view{};
}

expected<unit> msgpack_reader::finish() {
  if (at_ != end_) refuse(errc::trailing_bytes);
  if (good() && (depth_ > 0 || tokens_ == 0)) refuse(errc::truncated);
  if (error_) return *error_;
  return ok();
}

} // namespace hanse
