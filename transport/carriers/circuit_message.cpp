#include "hanse/transport/carriers/circuit_message.hpp"

#include "hanse/protocols/wire/internal/wire_fields.hpp"

namespace hanse::internal {

namespace {

constexpr std::size_t close_detail_max = 256;

} // namespace

bytes circuit_message::encoded() const {
  return encode_array(1U, is_forwarded, other, number, what, value, data);
}

expected<circuit_message> circuit_message::decode(byte_view body) {
  circuit_message m;
  msgpack_reader in{body};
  read_head(in, 7, 1);
  read_values(in, m.is_forwarded, m.other, m.number, field(m.what, kind::close), m.value,
              field(m.data, circuit_data_max));
  HANSE_CHECK(in.finish());
  return m;
}

bytes circuit_message::encoded_with(const circuit_ack& ack) const {
  const auto windows = encode_array(ack.granted, ack.wanted);
  return circuit_message{is_forwarded, other, number, kind::ack, ack.taken, windows}.encoded();
}

bytes circuit_message::encoded_with(const error& why) const {
  const auto detail = as_byte_view(std::string_view{why.detail}.substr(0, close_detail_max));
  return circuit_message{is_forwarded, other, number, kind::close, static_cast<std::uint64_t>(why.code), detail}
      .encoded();
}

expected<circuit_ack> circuit_message::ack() const {
  circuit_ack read{value};
  msgpack_reader in{data};
  read_array(in, read.granted, read.wanted);
  HANSE_CHECK(in.finish());
  return read;
}

error circuit_message::reason() const {
  std::string detail{as_text(data).substr(0, close_detail_max)};
  std::ranges::replace_if(
      detail, [](char c) { return c < ' ' || c > '~'; }, '?');
  return {value == 0 || value > UINT8_MAX ? errc::link_closed : static_cast<errc>(value), std::move(detail)};
}

} // namespace hanse::internal
