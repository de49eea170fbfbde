// A topic as a stream of server-sent events. The id of each event is the subscriber's cursor after it.
#pragma once

#include "hanse/cli/http/node_link.hpp"

namespace hanse::app::ingress {

/// Less than the limit on connections, so that streams leave threads for calls.
inline constexpr std::size_t http_streams_max = 256;

/// Subscribes, and returns the stream or a refusal. The subscription ends with the response. `node` must outlive it.
http_response stream_topic(node_link& node, const std::string& topic, const http_request& request);

} // namespace hanse::app::ingress
