// The status and the body that a client gets for an error.
#pragma once

#include "hanse/node/http/http_server.hpp"

namespace hanse::app::ingress {

enum class outcome : std::uint8_t { unhandled, failed, in_doubt };

struct failure {
  error why;
  ingress::outcome outcome = outcome::unhandled;
};

/// Proxies and clients repeat a request after 408, 429, 502, 503, 504 or Retry-After. Only an unhandled call gets
/// these.
http_response response_to(const failure& what);

} // namespace hanse::app::ingress
