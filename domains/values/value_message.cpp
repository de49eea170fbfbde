// See internal/value_message.hpp.
#include "hanse/domains/values/internal/value_message.hpp"

#include "hanse/protocols/wire/internal/wire_fields.hpp"

//   kind       body, and its meaning below it
//   9 summary  [9, 1, root, since, is reply, wants reply]
//              goes with each root of the blocklace. The sender has the values of an instance that was founded at
//                `since`
//   10 ask     [10, 1, number, time, page bytes, [[range, wants entries, [id, …]], …]]
//              asks for the hashes of the parts of up to 64 ranges, or for their entries other than these
//   11 answer  [11, 1, number, [entry, …], [[range, hash], …], early]
//              the ranges are still to be asked for. `early` counts entries that are dated too far ahead of `time`
//   12 news    [12, 1, [entry, …]]
//              new entries, which travel like new blocks

namespace hanse::internal {

namespace {

constexpr message_format value_message_format{.first_kind = 9, .size_max = body_size_max};

constexpr auto asked_range_fields = [](auto& a, const auto& f) {
  f(field(a.range.first, UINT64_MAX), a.range.depth, a.wants_entries, list_of(a.has, value_leaf_entries));
};

constexpr auto hashed_range_fields = [](auto& h, const auto& f) {
  f(field(h.range.first, UINT64_MAX), h.range.depth, h.hash);
};

constexpr auto value_message_fields = overloaded{
    [](is<values_summary> auto& m, const auto& f) { f(m.root, m.since_ms, m.is_reply, m.wants_reply); },
    [](is<values_ask> auto& m, const auto& f) {
      f(m.number, m.now, field(m.page_bytes, value_page_max), list_of(m.ranges, asked_ranges_max, asked_range_fields));
    },
    [](is<values_answer> auto& m, const auto& f) {
      f(m.number, list_of(m.entries, message_entries_max, value_entry_size_max),
        list_of(m.ranges, answered_ranges_max, hashed_range_fields), field(m.early, UINT32_MAX));
    },
    [](is<values_update> auto& m, const auto& f) { f(list_of(m.entries, message_entries_max, value_entry_size_max)); },
};

constexpr auto check_value_message = [](const auto& m) {
  if constexpr (requires { m.ranges; })
    for (const auto& r : m.ranges)
      if (!r.range.is_valid()) return errc::bad_value;
  return errc::none;
};

} // namespace

bool is_value_message(byte_view body) noexcept {
  msgpack_reader in{body};
  in.array(codec_tokens_max);
  return in.unsigned_integer() >= value_message_format.first_kind && in.good();
}

bytes encode(const value_message& message) {
  return encode_message(message, value_message_format, value_message_fields);
}

expected<value_message> decode_value_message(byte_view body) {
  return decode_message<value_message>(body, value_message_format, value_message_fields, check_value_message);
}

} // namespace hanse::internal
