// A statement that only one identity can read. The format is in docs/reference/signed.md:
//
//   ["hanse-sealed-v1", recipient, sealed box of ["hanse-sealed-v1", [type, context, value]]]
#pragma once

#include "hanse/protocols/signed/evidence.hpp"

namespace hanse {

struct sealed_record {
  identity recipient;
  bytes box;
  friend bool operator==(const sealed_record&, const sealed_record&) = default;
};

/// Errors: those of `check`, `bad_type` (the recipient is a group), `weak_key`, `too_long` (sealed_box_size_max).
expected<sealed_record> seal_statement(const identity& recipient, const statement& said, random_source& random);

/// Returns the value, if it was sealed with this type and context.
/// Errors: `wrong_recipient`, `decryption_failed`, `bad_type`, and those of msgpack_reader.
expected<bytes> open_statement(const key_pair& recipient, const sealed_record& sealed, std::string_view type,
                               std::string_view context);

bytes encode(const sealed_record& sealed);

/// Errors: those of msgpack_reader, `bad_version`, `weak_key`.
expected<sealed_record> decode_sealed_record(byte_view wire);

} // namespace hanse
