// The two forms of a body at the node's sockets. "msgpack" is the body itself in hexadecimal, and loses nothing. "body"
// is plain JSON, for scenarios and scripts: identities are their text, other bytes are "0x…",
// infinity and NaN are spelt with "$float", and any other object becomes a list of pairs.
#pragma once

#include "hanse/protocols/wire/envelope.hpp"
#include "hanse/text/json/body_text.hpp"
#include "hanse/text/json/object_reader.hpp"

#include <nlohmann/json_fwd.hpp>

namespace hanse::app {

/// Returns the body of a request, call or answer, from its member "msgpack" or "body".
/// Errors: `bad_value`, and those of check_body.
expected<bytes> body_in(const nlohmann::json& item, std::size_t size_max = body_size_max);

/// Reads the keys of a request for body_in, and returns the request. Once it is checked, it has exactly one of them.
const nlohmann::json& read_body_keys(object_reader& in);

/// Adds `body` to `item`, as the member "msgpack" or as plain JSON under `key`. Errors: those of msgpack_reader.
expected<unit> add_body(nlohmann::json& item, const char* key, byte_view body, bool as_msgpack);

} // namespace hanse::app
