// Accepts HTTP connections, and bounds what each of them may cost.
#pragma once

#include "hanse/node/http/http_messages.hpp"

#include <chrono>
#include <memory>

namespace hanse::app {

/// Several connections may call these handlers at the same time. A handler sees a HEAD request as a GET. If a handler
/// leaves a part of the body unread, the connection closes after the response.
struct http_handlers {
  std::function<http_response(const http_request&)> serve;
  std::function<std::optional<http_response>(const http_request&)> screen = {}; ///< may refuse before any other check
  std::function<void(const http_request&, int status, std::chrono::microseconds took)> on_answer = {};
};

struct http_settings {
  std::string host;
  std::uint16_t port = 0;           ///< 0 takes a free one
  std::string advice = {};          ///< what to do if the port is in use
  std::size_t connections_max = 64; ///< further ones get 503
  bool keeps_connections = true;    ///< for further requests
};

/// Serves until it is destroyed. The destructor waits for the requests that are being served.
struct http_server {
  virtual ~http_server() = default;
  std::uint16_t port = 0;
};

/// Each connection gets a thread. If the caller is a fiber of a `fiber_loop`, each gets a fiber of that loop instead.
/// The handlers must then never block, and a fiber must destroy the server.
/// Errors: `already_exists` (the port is in use), `permission_denied`, `io_error`.
expected<std::unique_ptr<http_server>> listen_for_http(http_settings settings, http_handlers handlers);

} // namespace hanse::app
