// The two forms of a body at the node's sockets. "msgpack" is the body itself, and loses nothing. "body"
// is plain JSON, for programs without msgpack: identities are their text, other bytes are "0x…",
// infinity and NaN are spelt with "$float", and any other object becomes a list of pairs.
#pragma once

#include "hanse/control/requests/messages.hpp"
#include "hanse/text/json/body_text.hpp"

namespace hanse::app {

/// Errors: `bad_value` unless exactly one form is given, and those of check_body.
expected<bytes> body_of(given_body given, std::size_t size_max = body_size_max);

/// Returns a body in one of the two forms. Errors: for plain JSON, those of msgpack_reader.
expected<given_body> body_as(byte_view body, bool as_msgpack);

/// Adds the results of a call to the reply of `send`. If plain JSON cannot hold them, that is an error unless the
/// client also gets them exactly.
expected<unit> add_results(send_request::reply& sent, byte_view results, bool as_msgpack, bool adds_exact_reply);

} // namespace hanse::app
