// Sends requests to one HTTP server.
#pragma once

#include "hanse/control/line_channel.hpp"
#include "hanse/node/http/http_messages.hpp"

namespace hanse::app {

/// Not thread-safe. It connects for a request, and keeps that connection if the server does.
class http_client {
public:
  /// `origin` is like "https://example.org" or "http://[fd00::a]:4318". For TLS, it trusts the system's certificates.
  explicit http_client(std::string_view origin);
  ~http_client();

  /// Fails with `io_error` if the server is silent for `timeout`, or as soon as `stop` is set. Fails with `untrusted`
  /// for a wrong certificate.
  expected<http_response> send(const http_request& request, std::chrono::seconds timeout,
                               const stop_event* stop = nullptr);

private:
  struct link;

  const bool has_tls_;
  const std::string authority_;
  std::unique_ptr<link> link_;
};

} // namespace hanse::app
