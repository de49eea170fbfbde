// The operations that members write into a domain's blocklace. membership_map.hpp defines what they mean. An operation
// is the payload of a block: `[kind, version, time, …]`.
#pragma once

#include "hanse/crypto/hash.hpp"
#include "hanse/domains/config/permissions.hpp"
#include "hanse/protocols/wire/envelope.hpp"

#include <functional>
#include <variant>

namespace hanse {

inline constexpr std::size_t map_text_max = 256;               ///< bytes of a free key
inline constexpr std::size_t map_value_max = 16 * 1024;        ///< bytes of a value
inline constexpr std::size_t map_advert_max = 48 * 1024;       ///< bytes of a DomainAdvert; below block_payload_max
inline constexpr std::size_t checkpoint_signature_max = 16384; ///< bytes; about 64 parts with their descriptors

/// The values of an Add that comes just before a Revoke, which has no field for its reason. Members erase the
/// replicas of an expelled member only if they find `erased_mark`.
inline constexpr std::string_view replaced_mark = "replaced", erased_mark = "erased";

/// The key of a value: a member, or free text.
using map_key = std::variant<identity, std::string>;

/// The numbers are on the wire.
enum class map_op_kind : std::uint8_t {
  none = 0, ///< no operation; never on the wire
  configure = 1,
  add = 2,
  put = 3,
  remove = 4,
  revoke = 5,
  ack = 6,
  checkpoint = 7,
  inherit = 8,
};

/// One operation. Fields that its kind does not have are empty.
struct map_op {
  map_op_kind kind = map_op_kind::ack;
  time_ms at_ms = 0;                 ///< the author's clock, for display only
  map_key key = {};                  ///< add, revoke: a member; put: text; remove: either
  member_level level = level_lowest; ///< add
  bytes value = {};                  ///< add, put: the value; configure, inherit: the signed advert
  std::uint64_t version = 0;         ///< checkpoint: 1, 2, …
  digest past = {};                  ///< checkpoint: lace_graph::past_name of its block
  bytes archive = {};                ///< checkpoint: an encoded eris_capability, or nothing
  bytes signature = {};              ///< checkpoint: encoded message_signature of the domain

  friend bool operator==(const map_op&, const map_op&) = default;
};

inline map_op configure_op(bytes signed_advert, time_ms at) {
  return {.kind = map_op_kind::configure, .at_ms = at, .value = std::move(signed_advert)};
}
inline map_op add_op(const identity& member, member_level level, bytes value, time_ms at) {
  return {.kind = map_op_kind::add, .at_ms = at, .key = member, .level = level, .value = std::move(value)};
}
inline map_op put_op(std::string key, bytes value, time_ms at) {
  return {.kind = map_op_kind::put, .at_ms = at, .key = std::move(key), .value = std::move(value)};
}
inline map_op remove_op(map_key key, time_ms at) {
  return {.kind = map_op_kind::remove, .at_ms = at, .key = std::move(key)};
}
inline map_op revoke_op(const identity& member, time_ms at) {
  return {.kind = map_op_kind::revoke, .at_ms = at, .key = member};
}
inline map_op ack_op(time_ms at) {
  return {.at_ms = at};
}

/// What the domain signs for a checkpoint: a hash of context, domain, version, past and archive.
digest checkpoint_statement(const identity& domain, std::uint64_t version, const digest& past, byte_view archive);

bytes encode(const map_op& op);

/// Errors: those of msgpack_reader and decode_eris_capability, `bad_version`, `bad_value` (an empty or overlong key, a
/// group as member). Checking a member's key costs as much as checking a signature. Keys for which `is_known` returns
/// true are not checked again.
expected<map_op> decode_map_op(byte_view wire, const std::function<bool(const identity&)>& is_known = {});

/// Returns the value of an Add or Put, or the advert of a Configure or Inherit, as a view into `wire`; otherwise empty.
/// Precondition: decode_map_op has accepted `wire`. Skips its checks, which cost as much as a signature.
byte_view value_in(byte_view wire);

} // namespace hanse
