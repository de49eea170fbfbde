// See internal/value_write.hpp.
#include "hanse/protocols/routing/internal/value_write.hpp"

#include "hanse/protocols/wire/internal/wire_fields.hpp"

namespace hanse::internal {
namespace {

void write_text_or_bytes(msgpack_writer& out, const std::string& text) {
  if (is_utf8(text))
    out.text(text);
  else
    out.blob(as_byte_view(text));
}

std::string read_text_or_bytes(msgpack_reader& in) {
  return std::string{in.peek() == token_kind::text ? in.text(codec_size_max) : as_text(in.blob(codec_size_max))};
}

} // namespace

bytes encode_value_write(const value_write& write) {
  msgpack_writer out;
  out.array(3);
  out.blob(write.domain.wire());
  write_text_or_bytes(out, write.key);
  if (write.value)
    write_text_or_bytes(out, *write.value);
  else
    out.nil();
  return std::move(out).take();
}

expected<value_write> decode_value_write(byte_view body) {
  msgpack_reader in{body};
  in.array_exactly(3);
  value_write write;
  write.domain = read_identity(in);
  write.key = read_text_or_bytes(in);
  if (!in.nil()) write.value = read_text_or_bytes(in);
  HANSE_CHECK(in.finish());
  return write;
}

} // namespace hanse::internal
