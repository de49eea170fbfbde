// Recognises the messages with which two actors of CAF 1.x run a stream.
#pragma once

#include "hanse/protocols/wire/call_header.hpp"

namespace hanse::internal {

inline bool is_stream_message(const call_header& h) {
  return h.kind == call_kind::call && h.types && h.types->starts_with("caf::stream_") && h.types->ends_with("_msg") &&
         h.types->find(';') == std::string::npos;
}

} // namespace hanse::internal
