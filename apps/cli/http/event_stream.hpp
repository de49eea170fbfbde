// A topic as a stream of server-sent events. The id of each event is the subscriber's cursor after it.
#pragma once

#include "hanse/cli/http/node_link.hpp"
#include "hanse/control/socket_memory.hpp"

namespace hanse::app::ingress {

/// Less than the limit on connections, so that streams leave some for calls.
inline constexpr std::size_t http_streams_max = 256;

/// Returns the stream or a refusal. Events count against `memory` until the client has taken them. All arguments must
/// outlive the response.
http_response stream_topic(node_link& node, memory_share& memory, const std::string& topic,
                           const http_request& request);

} // namespace hanse::app::ingress
