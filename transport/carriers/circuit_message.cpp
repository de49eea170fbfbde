#include "hanse/transport/carriers/circuit_message.hpp"

#include "hanse/protocols/wire/internal/wire_fields.hpp"

// The messages are those of `hanse.circuit/1.0` between an end and the relay:
// `[1, forwarded, other, number, kind, value, data]`. An end sends `forwarded` as false, and the far end as `other`.
// The relay passes the message on with true, and with its sender as `other`. The dialling end chooses the circuit's
// `number` at random. An open is an ask, so that its sender learns of a refusal. All others are tells.
//
//   kind     value and data
//   0 open   value: 0
//            data: empty
//   1 data   value: how many bytes came before; a gap ends the circuit
//            data: bin ≤ 32 KiB; the relay may cut and join them
//   2 ack    value: how many bytes the receiver has taken; an end sends at most the granted window beyond that
//            data: `[granted, wanted]`
//   3 close  value: an error code
//            data: its detail, or empty
//
// An ack names two windows: the one that its sender grants, and the one that its sender wants. Each grows from 128 KiB
// to at most 8 MiB, and never shrinks. A node grants at most 128 MiB to all its circuits together.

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
  std::ranges::replace_if(detail, [](char c) { return c < ' ' || c > '~'; }, '?');
  return {value == 0 || value > UINT8_MAX ? errc::link_closed : static_cast<errc>(value), std::move(detail)};
}

} // namespace hanse::internal
