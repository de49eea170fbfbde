// Decides what a request means. Only what the operator has named can be reached.
#pragma once

#include "hanse/cli/http/services.hpp"

namespace hanse::app::ingress {

struct route_settings : served_names {
  std::string token;
  std::chrono::milliseconds timeout;
};

/// `node` must outlive the handlers.
http_handlers make_routes(node_link& node, route_settings settings);

} // namespace hanse::app::ingress
