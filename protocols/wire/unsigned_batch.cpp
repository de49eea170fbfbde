#include "hanse/protocols/wire/unsigned_batch.hpp"

#include "hanse/protocols/wire/internal/envelope_parts.hpp"

namespace hanse {

namespace {

/// An array of three, the version of payloads, and the kind that follows those of message_batch.cpp.
constexpr std::array unsigned_head{std::byte{0x93}, std::byte{3}, std::byte{6}};

} // namespace

bytes pack_unsigned(std::span<const message_burst> messages) {
  std::size_t size = payload_overhead_max;
  for (const auto& m : messages) size += encoded_size_max(*m.first) + payload_overhead_per_message_max;
  auto writer = msgpack_writer::with_capacity(size);
  writer.array(3);
  writer.unsigned_integer(std::to_integer<unsigned>(unsigned_head[1]));
  writer.unsigned_integer(std::to_integer<unsigned>(unsigned_head[2]));
  writer.array(messages.size());
  auto out = std::move(writer).take();
  for (const auto& m : messages) internal::append_as_blob(out, *m.first);
  return out;
}

bool is_unsigned(byte_view payload) noexcept {
  return payload.size() > unsigned_head.size() && equal(payload.first(unsigned_head.size()), unsigned_head);
}

expected<std::vector<opened_burst>> open_unsigned(const shared_bytes& payload) {
  if (!is_unsigned(payload.view())) return error{errc::bad_value, "another kind of payload"};
  msgpack_reader in{payload.view().subspan(unsigned_head.size()), payload_size_max};
  std::vector<opened_burst> messages;
  for (auto left = in.array(batch_size_max); left > 0; --left) {
    const auto wire = in.blob(envelope_size_max);
    if (!in.good()) break;
    HANSE_CHECK(internal::decode_envelope_to(payload.slice(wire), messages.emplace_back().message));
  }
  HANSE_CHECK(in.finish());
  if (messages.empty()) return error{errc::bad_value, "a payload without messages"};
  return messages;
}

} // namespace hanse
