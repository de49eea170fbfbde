#include "hanse/transport/link/hello.hpp"

#include "hanse/protocols/wire/internal/wire_fields.hpp"
#include "hanse/transport/link/framing.hpp"

#include <algorithm>

namespace hanse {

bytes encode(const hello& h) {
  return internal::encode_array(hello_version, h.protocols, h.advert, h.id_floor, h.life);
}

expected<protocol_id> agree_on_link(const hello& ours, const hello& theirs) {
  HANSE_TRY(auto spoken, negotiate(ours.protocols, theirs.protocols, link_protocol_name));
  if (spoken.major == link_protocol.major && spoken.minor < link_protocol.minor)
    return error{errc::unsupported_version, "a node that speaks " + to_string(spoken) + " is too old; upgrade it"};
  return spoken;
}

expected<hello> decode_hello(byte_view wire) {
  msgpack_reader in{wire, hello_size_max};
  hello h;
  in.array_exactly(5);
  const auto version = in.unsigned_integer();
  if (in.good() && version != hello_version)
    return error{errc::bad_version, "hello version " + std::to_string(version)};
  internal::read_values(in, internal::list_of(h.protocols, protocol_count_max),
                        internal::field(h.advert, advert_size_max), h.id_floor, internal::field(h.life, UINT64_MAX));
  HANSE_CHECK(in.finish());
  return h;
}

ping_bytes encode_ping(std::uint64_t number) {
  ping_bytes data;
  for (std::size_t i = 0; i < data.size(); ++i) data[i] = static_cast<std::byte>(number >> (56 - 8 * i));
  return data;
}

std::uint64_t decode_ping(byte_view data) {
  std::uint64_t number = 0;
  for (const auto b : data) number = number << 8 | std::to_integer<std::uint64_t>(b);
  return number;
}

bytes encode_bye(const error& why) {
  std::string text = why.detail.substr(0, bye_text_max);
  // Only ASCII is sent, because the cut may have split a character, and details may contain remote input.
  std::replace_if(
      text.begin(), text.end(), [](char c) { return c < ' ' || c > '~'; }, '?');
  return internal::encode_array(why.code, text);
}

expected<bye> decode_bye(byte_view wire) {
  msgpack_reader in{wire, hello_size_max};
  in.array_exactly(2);
  const auto number = in.unsigned_integer(UINT8_MAX);
  std::string text{in.text(bye_text_max)};
  HANSE_CHECK(in.finish());
  std::replace_if(
      text.begin(), text.end(), [](char c) { return c < ' ' || c > '~'; }, '?');
  const auto byte = static_cast<std::uint8_t>(number);
  const bool usable = byte != 0 && is_known_errc(byte);
  return bye{usable ? static_cast<errc>(byte) : errc::link_closed, std::move(text)};
}

} // namespace hanse
