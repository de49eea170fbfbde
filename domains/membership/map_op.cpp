#include "hanse/domains/membership/map_op.hpp"

#include "hanse/domains/content/eris.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"

#include <algorithm>

// A payload is `[kind, 1, time, …]`. The time is that of the author's clock and is only displayed.
//
//   kind          fields, and who may write it
//   1 configure   signed DomainAdvert bin ≤ 48 KiB
//                 Written by members, and introducers that it names; invalid unless the advert verifies.
//   2 add         member bin 33, level ≤ 254, value bin ≤ 16 KiB
//                 Written by levels that `admit` allows; the new level and the member's present level must be above the
//                   author's.
//   3 put         key text 1–256, value bin ≤ 16 KiB
//                 Written by levels that `record` allows.
//   4 remove      key text or bin 33
//                 Written by levels that `record` allows for a text key. A member is removed by itself, or by levels
//                   that `expel` allows if the member's level is above the author's.
//   5 revoke      member bin 33
//                 Written by levels that `expel` allows if the member's level is above the author's. In `blocklace/2`,
//                   introducers also revoke nodes that are no members.
//   6 ack         no fields
//                 Written by members; it changes nothing.
//   7 checkpoint  version, past bin 32, archive bin 0 or 66, signature bin ≤ 16384
//                 Written by members.
//   8 inherit     signed DomainAdvert of a predecessor, bin ≤ 48 KiB
//                 Written by introducers, in `blocklace/2`.
//
// A checkpoint is valid only if `past` is the name of the block's own past (lace_graph::past_name), and the domain has
// signed the BLAKE2b-256 of `["hanse-checkpoint-v2", domain, version, past, archive]`.

namespace hanse {

namespace {

constexpr std::uint64_t map_op_version = 1;

/// `key` writes or reads the key.
template <class Op, class Key, class F>
void list_fields(Op& op, const Key& key, const F& f) {
  using internal::field;
  switch (op.kind) {
  case map_op_kind::configure:
  case map_op_kind::inherit:
    return f(field(op.value, map_advert_max));
  case map_op_kind::add:
    return f(key, field(op.level, level_lowest), field(op.value, map_value_max));
  case map_op_kind::put:
    return f(key, field(op.value, map_value_max));
  case map_op_kind::remove:
  case map_op_kind::revoke:
    return f(key);
  case map_op_kind::checkpoint:
    return f(op.version, op.past, field(op.archive, eris_capability_size),
             field(op.signature, checkpoint_signature_max));
  default:
    return f();
  }
}

identity read_member(msgpack_reader& in, const std::function<bool(const identity&)>& is_known) {
  const auto data = in.blob_exactly(identity::size_bytes);
  if (!in.good()) return {};
  auto id = identity::decode_unchecked(data);
  if (!id || !is_known || !is_known(*id)) id = identity::decode(data);
  if (!id) return in.fail(id.error()), identity{};
  if (id->kind() != identity_kind::individual) in.fail(error{errc::bad_value, "a member is an individual"});
  return *id;
}

std::string read_text(msgpack_reader& in) {
  const auto text = in.text(map_text_max);
  if (in.good() && text.empty()) in.fail(error{errc::bad_value, "an empty key"});
  return std::string{text};
}

} // namespace

digest checkpoint_statement(const identity& domain, std::uint64_t version, const digest& past, byte_view archive) {
  return blake2b_256(internal::encode_array("hanse-checkpoint-v2", domain, version, past, archive));
}

bytes encode(const map_op& op) {
  const auto key = [&](msgpack_writer& out) {
    std::visit([&](const auto& k) { internal::write_values(out, k); }, op.key);
  };
  bytes wire;
  list_fields(op, key, [&](const auto&... fields) {
    wire = internal::encode_array(op.kind, map_op_version, op.at_ms, fields...);
  });
  return wire;
}

expected<map_op> decode_map_op(byte_view wire, const std::function<bool(const identity&)>& is_known) {
  msgpack_reader in{wire};
  map_op op;
  const auto count = in.array(codec_tokens_max);
  op.kind = internal::read_number<map_op_kind>(in, map_op_kind::inherit);
  if (in.unsigned_integer() != map_op_version) in.fail(errc::bad_version);
  op.at_ms = in.unsigned_integer(wire_number_max);
  const auto key = [&](msgpack_reader&) {
    const bool is_text = op.kind == map_op_kind::remove ? in.peek() == token_kind::text : op.kind == map_op_kind::put;
    op.key = is_text ? map_key{read_text(in)} : map_key{read_member(in, is_known)};
  };
  list_fields(op, key, [&](auto&&... fields) {
    if (op.kind == map_op_kind::none || count != 3 + sizeof...(fields)) in.fail(errc::bad_value);
    internal::read_values(in, fields...);
  });
  HANSE_CHECK(in.finish());
  if (!op.archive.empty()) HANSE_CHECK(decode_eris_capability(op.archive));
  return op;
}

byte_view value_in(byte_view wire) {
  msgpack_reader in{wire};
  in.array(codec_tokens_max);
  const auto kind = static_cast<map_op_kind>(in.unsigned_integer());
  in.unsigned_integer(); // the version
  in.unsigned_integer(); // the time
  switch (kind) {
  case map_op_kind::configure:
  case map_op_kind::inherit:
    return in.blob(map_advert_max);
  case map_op_kind::add:
    in.blob(identity::size_bytes);
    in.unsigned_integer();
    return in.blob(map_value_max);
  case map_op_kind::put:
    in.text(map_text_max);
    return in.blob(map_value_max);
  default:
    return {};
  }
}

} // namespace hanse
