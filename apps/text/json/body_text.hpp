// Bodies of messages as people write and read them: JSON, with a spelling for each value that JSON lacks. No value is
// converted because of how it looks. docs/reference/values.md describes the spellings:
//
//   {"$bytes": "01ff"}   {"$identity": "hk1…"}   {"$float": "nan"}   {"$map": [[1, "one"]]}
#pragma once

#include "hanse/protocols/wire/codec.hpp"

#include <nlohmann/json_fwd.hpp>
#include <optional>

namespace hanse::app {

/// Encodes a JSON list of arguments. `handler` names the handler that it is for; empty: the one that fits.
/// Errors: `bad_type` (no list), `bad_value` (no JSON, a duplicate key, a number that would change, a wrong spelling),
/// `too_deep`, `too_long`.
expected<bytes> body_from_text(std::string_view text, std::string_view handler = {});

/// Returns the JSON that body_from_text encodes to `body`. Errors: those of msgpack_reader.
expected<nlohmann::json> body_to_json(byte_view body);

/// Writes a value that is neither a list nor an object. Text that is not UTF-8 becomes bytes.
void write_json_scalar(msgpack_writer& out, const nlohmann::json& value);

/// Returns a float as a number, or as "$float" if it is infinite or NaN.
nlohmann::json float_to_json(double number);

/// Returns the float that `value` spells with "$float", or nothing if it is any other value.
std::optional<double> spelt_float(const nlohmann::json& value);

/// Returns the list of arguments of a call or an event, without the name of a handler if it has one.
byte_view arguments_of(byte_view body);

/// Checks that `body` is canonical msgpack with at most `arguments_depth_max` levels, as C++ engines may send, and at
/// most `codec_tokens_max` values, which bounds the memory for its JSON. Errors: those of msgpack_reader.
expected<unit> check_values(byte_view body);

/// Checks that `body` is a list in canonical msgpack of at most `size_max` bytes. The error names the limit.
/// With `message_size_max`, it may have as many values as C++ engines send.
expected<unit> check_body(byte_view body, std::size_t size_max);

/// Replaces the member "msgpack" of a node's answer, if there is one, by the member `key` with the body as JSON. A body
/// that is no msgpack is shown as bytes.
void spell_out_body(nlohmann::json& answer, const char* key);

} // namespace hanse::app
