// Fault bodies and trace ids, which envelope.hpp declares. Layout: docs/reference/wire.md.
#include "hanse/protocols/wire/envelope.hpp"

#include "hanse/protocols/wire/codec.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"

#include <algorithm>

namespace hanse {

namespace {

constexpr std::uint8_t fault_version = 1;
constexpr std::size_t fault_field_count = 5;
constexpr std::size_t fault_size_max = 1024; ///< bytes; the sum of the maxima is 654

/// Returns at most `size_max` bytes of `text` as UTF-8, without splitting a character.
std::string cleaned(std::string_view text, std::size_t size_max) {
  std::string clean{text.substr(0, size_max)};
  if (text.size() > size_max) {
    auto end = size_max; // where the character begins that the cut may have split: at most 3 bytes back
    while (end > 0 && size_max - end < 3 && (static_cast<unsigned char>(text[end]) & 0xc0) == 0x80) --end;
    if (is_utf8(text.substr(0, end))) clean.resize(end);
  }
  if (is_utf8(clean)) return clean;
  std::ranges::replace_if(
      clean, [](char c) { return static_cast<unsigned char>(c) >= 0x80; }, '?');
  return clean;
}

bytes encode_fault(const fault_body& f, const auto&... outcome) {
  [[maybe_unused]] const bool of_engine = f.code == errc::engine_error;
  assert(f.code != errc::none && (of_engine || (f.engine_code == 0 && f.engine_category.empty())));
  return internal::encode_array(fault_version, f.code, cleaned(f.detail, fault_detail_size_max), f.engine_code,
                                cleaned(f.engine_category, fault_category_size_max), outcome...);
}

} // namespace

bytes encode(const fault_body& f) {
  return encode_fault(f);
}

/// An outcome that the code implies is left out.
bytes encode_with_outcome(const fault_body& f) {
  const bool is_implied = f.code == errc::engine_error
                              ? f.outcome == request_outcome::failed
                              : f.code == errc::in_doubt && f.outcome == request_outcome::in_doubt;
  return !f.outcome || is_implied ? encode(f) : encode_fault(f, *f.outcome);
}

std::string_view to_string(request_outcome outcome) noexcept {
  constexpr std::array<std::string_view, 4> names{"answered", "failed", "unhandled", "in_doubt"};
  return names.at(static_cast<std::size_t>(outcome));
}

expected<fault_body> decode_fault(byte_view body) {
  msgpack_reader in{body, fault_size_max};
  fault_body f;
  const bool has_outcome = msgpack_reader{body}.array(codec_tokens_max) == fault_field_count + 1;
  internal::read_head(in, fault_field_count + (has_outcome ? 1 : 0), fault_version);
  internal::read_values(in, f.code, internal::field(f.detail, fault_detail_size_max), f.engine_code,
                        internal::field(f.engine_category, fault_category_size_max));
  if (has_outcome) f.outcome = internal::read_number<request_outcome>(in, request_outcome::in_doubt);
  HANSE_CHECK(in.finish());
  if (f.code == errc::none || f.outcome == request_outcome::answered)
    return error{errc::bad_value, "a fault without an error"};
  if (f.code != errc::engine_error && (f.engine_code != 0 || !f.engine_category.empty()))
    return error{errc::bad_value, "an engine's code without an engine's error"};
  return f;
}

std::string to_string(const trace_id& t) {
  return to_hex(t.bytes);
}

expected<trace_id> parse_trace_id(std::string_view text) {
  trace_id t;
  if (text.size() != 2 * t.bytes.size()) return error{errc::bad_value, "a trace id has 32 hexadecimal digits"};
  HANSE_TRY(const auto data, from_hex(text));
  std::ranges::copy(data, t.bytes.begin());
  return t;
}

} // namespace hanse
