#include "hanse/protocols/signed/sealed_record.hpp"

#include "hanse/crypto/encryption/sealed_box.hpp"

namespace hanse {
namespace {

constexpr std::string_view sealed_format = "hanse-sealed-v1";

void read_sealed_format(msgpack_reader& in, std::size_t fields) {
  in.array_exactly(fields);
  if (in.text(signed_label_size_max) != sealed_format) in.fail(errc::bad_version);
}

} // namespace

expected<sealed_record> seal_statement(const identity& recipient, const statement& said, random_source& random) {
  HANSE_CHECK(check(said));
  msgpack_writer plain;
  plain.array(2);
  plain.text(sealed_format);
  plain.raw(encode(said));
  HANSE_TRY(auto box, seal(recipient, plain.view(), random));
  return sealed_record{recipient, std::move(box)};
}

expected<bytes> open_statement(const key_pair& recipient, const sealed_record& sealed, std::string_view type,
                               std::string_view context) {
  if (sealed.recipient != recipient.identity())
    return error{errc::wrong_recipient, "it is sealed for " + to_short_string(sealed.recipient)};
  HANSE_TRY(const auto plain, open(recipient, sealed.box));
  msgpack_reader in{plain};
  read_sealed_format(in, 2);
  in.array_exactly(3);
  const auto sealed_type = in.text(signed_label_size_max);
  const auto sealed_context = in.text(signed_label_size_max);
  const auto value = in.blob(sealed_box_size_max);
  HANSE_CHECK(in.finish());
  // The error does not name what it found, because an engine may return it to a caller that must not learn that.
  if (sealed_type != type || sealed_context != context)
    return error{errc::bad_type, "it was sealed as another type, or in another context"};
  return to_bytes(value);
}

bytes encode(const sealed_record& sealed) {
  msgpack_writer out;
  out.array(3);
  out.text(sealed_format);
  out.blob(sealed.recipient.wire());
  out.blob(sealed.box);
  return std::move(out).take();
}

expected<sealed_record> decode_sealed_record(byte_view wire) {
  msgpack_reader in{wire, 2 * sealed_box_size_max};
  read_sealed_format(in, 3);
  const auto recipient = in.blob_exactly(identity::size_bytes);
  const auto box = in.blob(sealed_box_size_max);
  HANSE_CHECK(in.finish());
  HANSE_TRY(const auto id, identity::decode(recipient));
  return sealed_record{id, to_bytes(box)};
}

} // namespace hanse
