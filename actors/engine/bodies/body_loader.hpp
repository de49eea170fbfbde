// What the choice of a handler needs to know about a body, beyond the values that body.hpp returns.
#pragma once

#include "hanse/actors/engine/body.hpp"

namespace hanse::internal {

/// A field that a struct has skipped. `field` is its name in quotation marks, or "number 3".
struct dropped_field {
  std::string type, field;
  friend bool operator==(const dropped_field&, const dropped_field&) = default;
};

/// Tells the node that has read a body, if there is one, for `hanse node doctor`.
void report_dropped(const std::vector<dropped_field>& fields);

/// How well a body fits a list of types.
struct body_fit {
  std::size_t arguments = 0; ///< that were read, also after an error
  bool is_exact = true;      ///< false: a struct has fewer or more fields, so it may be another version of its type
  std::vector<dropped_field> dropped = {};
};

/// Like decode_message. `as_oldest`: skips optional fields, as the earliest version of the types may do.
expected<caf::message> load_message(caf::type_id_list types, byte_view body, body_fit& fit, bool as_oldest = false);

/// Like read_body with one argument, but refuses a value of which its type would drop a part. With `unknown`, it notes
/// further fields instead of refusing them.
expected<unit> read_without_loss(byte_view body, const std::function<bool(caf::deserializer&, std::size_t&)>& read,
                                 skipped_fields* unknown = nullptr);

/// Returns `value` with the unknown fields of `stored`, which it replaces. Error: `schema_mismatch` if it has no place
/// for them.
expected<bytes> with_unknown_fields(bytes value, byte_view stored, const skipped_fields& unknown);

/// Returns the canonical map of these names and encoded values.
bytes map_of_fields(std::vector<std::pair<std::string_view, byte_view>> fields);

/// Returns an encoded struct with the fields that `unknown` has kept. Error: `schema_mismatch` if another type has kept
/// them.
expected<bytes> with_kept_fields(byte_view value, const unknown_fields& unknown);

} // namespace hanse::internal
