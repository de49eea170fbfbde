// See error_encoding.hpp.
#include "hanse/actors/engine/bodies/error_encoding.hpp"

#include "hanse/actors/base/errors.hpp"
#include "hanse/actors/caf_private/internal/hidden_fields.hpp"
#include "hanse/actors/engine/body.hpp"
#include "hanse/protocols/wire/call_header.hpp"

namespace hanse::internal {

/// The bytes of an encoded context. A larger one arrives as its beginning.
constexpr std::size_t error_size_max = 12 * 1024;
constexpr std::size_t own_error_size_max = message_size_max - codec_size_max; ///< with room for its fault_body

bool fits_fault(const caf::error& e) {
  const auto category = e.category();
  if (category != caf::type_id_v<errc> && category != caf::type_id_v<caf::sec> &&
      category != caf::type_id_v<caf::exit_reason>)
    return false;
  if (e.context().empty() || e == caf::sec::broken_promise) return true; // the latter arrives as `in_doubt`
  if (!e.context().match_elements<std::string>()) return false;
  const auto& text = e.context().get_as<std::string>(0);
  return !text.empty() && text.size() <= fault_detail_size_max && is_utf8(text);
}

bytes encode_error(const caf::error& e, bool is_for_own_peer) {
  const auto size_max = is_for_own_peer ? own_error_size_max : error_size_max;
  const auto fault = e ? from_caf(e) : fault_body{};
  auto whole = encode_body(e);
  if (e && (!whole || whole->size() > size_max)) // its code must arrive in any case
    whole = encode_body(compat::with_context(e, caf::make_message(fault.detail)));
  msgpack_writer out;
  out.array(2);
  out.blob(e ? encode(fault) : bytes{});
  out.blob(whole ? *whole : bytes{});
  return std::move(out).take();
}

caf::error decode_error(byte_view wire) {
  msgpack_reader in{wire, message_size_max};
  in.array_exactly(2);
  const auto fault = decode_fault(in.blob(codec_size_max));
  if (auto whole = decode_body<caf::error>(in.blob(message_size_max))) return std::get<0>(std::move(*whole));
  return fault ? to_caf(*fault) : to_caf(error{errc::schema_mismatch, "the error cannot be read"});
}

} // namespace hanse::internal
