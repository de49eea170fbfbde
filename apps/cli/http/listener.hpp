// Accepts HTTP connections, and bounds what each of them may cost. cpp-httplib parses and writes the messages.
#pragma once

#include "hanse/crypto/error.hpp"

#include <functional>
#include <memory>
#include <optional>
#include <vector>

namespace hanse::app::ingress {

inline constexpr std::size_t http_body_max = 4 << 20;     ///< bytes; its parsed JSON can take 30 times as much
inline constexpr std::size_t http_connections_max = 1024; ///< each has a thread

struct http_request {
  std::string_view method, target; ///< the target still has its percent signs and its query
  /// Returns the value of a header, or nothing. The values of a repeated header are joined by commas.
  std::function<std::optional<std::string>(const char* name)> header;
  std::string body = {};
};

/// Sends a part of a response at once. Returns false when the client has gone or the server stops, also for no text.
using stream_writer = std::function<bool(std::string_view text)>;

struct http_response {
  int status = 200;
  std::string body = {};
  std::vector<std::pair<std::string, std::string>> headers = {};
  std::function<void(const stream_writer&)> stream = {}; ///< writes server-sent events in place of `body`
};

/// Many threads call these at once.
struct http_handlers {
  std::function<std::optional<http_response>(const http_request&)> screen; ///< may refuse before the body is read
  std::function<http_response(const http_request&)> serve;
};

/// Serves until it is destroyed. The destructor waits for the requests that are being served.
struct listener {
  virtual ~listener() = default;
  std::uint16_t port = 0;
};

/// The port 0 takes a free one. Errors: `already_exists` (the port is in use), `permission_denied`, `io_error`.
expected<std::unique_ptr<listener>> listen_for_http(const std::string& host, std::uint16_t port,
                                                    http_handlers handlers);

} // namespace hanse::app::ingress
