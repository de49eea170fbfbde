// See reported_event.hpp.
#include "hanse/lab/record/reported_event.hpp"

#include "hanse/protocols/wire/codec.hpp"

namespace hanse::app {
namespace {

/// Takes the first name or value off the packed fields. They are blobs, because an engine's text need not be UTF-8.
std::string_view take_packed_text(byte_view& rest) {
  msgpack_reader in{rest, rest.size()};
  const auto text = as_text(in.blob(rest.size()));
  rest = in.rest();
  return text;
}

} // namespace

void reported_event::add_field(std::string key, std::string_view value) {
  while (field(key)) key += '_';
  auto out = msgpack_writer::appending_to(std::move(packed_fields));
  out.blob(as_byte_view(key));
  out.blob(as_byte_view(value));
  packed_fields = std::move(out).take();
}

std::optional<std::string_view> reported_event::field(std::string_view key) const {
  for (byte_view rest = packed_fields; !rest.empty();) {
    const auto found = take_packed_text(rest);
    if (const auto value = take_packed_text(rest); found == key) return value;
  }
  return std::nullopt;
}

std::map<std::string, std::string> reported_event::fields() const {
  std::map<std::string, std::string> all;
  for (byte_view rest = packed_fields; !rest.empty();) {
    const auto key = take_packed_text(rest);
    all.emplace(key, take_packed_text(rest));
  }
  return all;
}

} // namespace hanse::app
