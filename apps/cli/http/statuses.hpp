// The status and the body that a client gets for an error, and the bounds on memory that can cause one.
#pragma once

#include "hanse/node/http/http_server.hpp"

namespace hanse::app::ingress {

/// Larger requests, answers and events each share so many bytes while they wait for the node or for a client.
inline constexpr std::size_t http_share_bytes = 64 << 20;
inline constexpr std::size_t http_small_bytes = 32 << 10; ///< a message up to this size needs no share

enum class outcome : std::uint8_t { unhandled, failed, in_doubt };

struct failure {
  error why;
  ingress::outcome outcome = outcome::unhandled;
};

/// Proxies and clients repeat a request after 408, 429, 502, 503, 504 or Retry-After. Only an unhandled call gets
/// these.
http_response response_to(const failure& what);

} // namespace hanse::app::ingress
