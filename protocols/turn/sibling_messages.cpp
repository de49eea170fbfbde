// See internal/sibling_messages.hpp. After its header, a part is [word, change, key, number, index, count, payload].
#include "hanse/protocols/turn/internal/sibling_messages.hpp"

#include "hanse/protocols/turn/object_message.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"

namespace hanse::internal {
namespace {

constexpr std::size_t sibling_part_bytes = body_size_max / 2;
constexpr std::uint32_t sibling_parts_max = 4 * message_size_max / sibling_part_bytes;
constexpr std::array retired_sibling_words{0, 11, 14, 15};

constexpr auto sibling_part_fields = [](auto& p, const auto& f) {
  f(field(p.of.word, sibling_message_kind::causes), p.of.change, field(p.of.key, object_key_size_max), p.number,
    p.index, field(p.count, sibling_parts_max), field(p.payload, sibling_part_bytes));
};

} // namespace

std::vector<post> sibling_posts(const identity& from, const identity& to, const sibling_message& message,
                                std::uint64_t number, byte_view payload) {
  const auto count = std::max<std::size_t>(1, (payload.size() + sibling_part_bytes - 1) / sibling_part_bytes);
  std::vector<post> posts;
  for (sibling_part part{message, number, 0, static_cast<std::uint32_t>(count)}; part.index < count; ++part.index) {
    const auto rest = payload.subspan(part.index * sibling_part_bytes);
    part.payload = rest.first(std::min(rest.size(), sibling_part_bytes));
    auto out = msgpack_writer::appending_to(hanse::encode(call_header{.kind = call_kind::sibling}));
    transfer(out, part, sibling_part_fields);
    auto& p = posts.emplace_back(note_to(from, to, actors_protocol(), shared_bytes{std::move(out).take()}));
    p.reliable = p.is_patient = is_reliable(message.word);
  }
  return posts;
}

expected<sibling_part> read_sibling_part(const envelope& e) {
  HANSE_TRY(const auto call, read_call(e.body.view()));
  sibling_part part;
  msgpack_reader in{call.arguments};
  transfer(in, part, sibling_part_fields);
  HANSE_CHECK(in.finish());
  if (std::ranges::count(retired_sibling_words, static_cast<int>(part.of.word)) > 0)
    return error{errc::unsupported_version, "the other engine runs on Hanse 0.9 or earlier; upgrade its node"};
  const bool is_numbered = e.stream && call.header.position.number != 0;
  if (part.index >= part.count || part.of.key.find('\0') != std::string::npos ||
      is_numbered != is_reliable(part.of.word))
    return errc::bad_value;
  return part;
}

/// The parts come in their order, unless an operator sends dead letters again.
expected<std::optional<bytes>> join_sibling_parts(const turn_rows& rows, engine_state& state, const identity& from,
                                                  const sibling_part& part) {
  if (part.count == 1) return std::optional{to_bytes(part.payload)};
  const auto prefix = row_key(row_kind::resharding, "p").append(as_text(from.wire())) + sortable(part.number);
  HANSE_CHECK(state.overwrite(prefix + sortable(part.index), encode_array(part.payload)));
  HANSE_TRY(const auto last, rows.get(prefix + sortable(part.count - 1)));
  HANSE_TRY(const auto parts, last.empty() ? turn_rows::list{} : rows.scan(prefix));
  if (parts.size() < part.count) return std::optional<bytes>{};
  bytes whole;
  for (const auto& [row, value] : parts) {
    byte_view payload;
    msgpack_reader in{value};
    read_array(in, field(payload, sibling_part_bytes));
    HANSE_CHECK(in.finish());
    append(whole, payload);
    state.replace(row, value.size(), {});
  }
  return std::optional{std::move(whole)};
}

} // namespace hanse::internal
