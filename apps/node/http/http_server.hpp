// Accepts HTTP connections, and bounds what each of them may cost.
#pragma once

#include "hanse/node/http/http_messages.hpp"

#include <chrono>
#include <memory>

namespace hanse::app {

/// Many threads call these at once. A request with the method HEAD reaches them as a GET.
struct http_handlers {
  std::function<http_response(const http_request&)> serve;
  std::function<std::optional<http_response>(const http_request&)> screen = {}; ///< may refuse before the body is read
  std::function<void(const http_request&, int status, std::chrono::microseconds took)> on_answer = {};
};

struct http_settings {
  std::string host;
  std::uint16_t port = 0;           ///< 0 takes a free one
  std::string advice = {};          ///< what to do if the port is in use
  std::size_t body_max = 1024;      ///< bytes
  std::size_t connections_max = 64; ///< each has a thread
  bool keeps_connections = true;    ///< for further requests
};

/// Serves until it is destroyed. The destructor waits for the requests that are being served.
struct http_server {
  virtual ~http_server() = default;
  std::uint16_t port = 0;
};

/// Errors: `already_exists` (the port is in use), `permission_denied`, `io_error`.
expected<std::unique_ptr<http_server>> listen_for_http(http_settings settings, http_handlers handlers);

} // namespace hanse::app
