// See internal/metrics_page.hpp.
#include "hanse/actors/remoting/internal/metrics_page.hpp"

#include "hanse/actors/caf_private/internal/hooked_thread.hpp"
#include "hanse/actors/remoting/internal/blocking_socket.hpp"
#include "hanse/actors/remoting/internal/settings.hpp"

#include <caf/telemetry/collector/prometheus.hpp>
#include <caf/telemetry/importer/process.hpp>

namespace hanse::internal {
namespace {

constexpr std::chrono::seconds scrape_timeout{2}; ///< a slow client holds up the next one for so long
constexpr std::size_t scrape_request_size_max = 16 * 1024;

/// Returns the head of the request.
expected<std::string> read_scrape(const blocking_socket& client) {
  std::string request;
  while (request.find("\r\n\r\n") == request.npos) {
    if (request.size() > scrape_request_size_max) return errc::too_long;
    HANSE_TRY(const auto more, client.read());
    request += as_text(more);
  }
  return request;
}

std::string http_response(std::string_view status, std::string_view body) {
  return "HTTP/1.1 " + std::string{status} +
         "\r\nContent-Type: text/plain\r\nConnection: close\r\nContent-Length: " + std::to_string(body.size()) +
         "\r\n\r\n" + std::string{body};
}

} // namespace

expected<std::unique_ptr<metrics_page>> metrics_page::open(caf::actor_system& system) {
  given_settings given{system};
  std::uint16_t port = 0;
  std::string host = "127.0.0.1"; // CAF listens at all addresses, and so shows its metrics to anybody
  const bool is_wanted = given.take("caf.middleman.prometheus-http.port", port);
  given.take("caf.middleman.prometheus-http.address", host);
  HANSE_CHECK(given.check());
  if (!is_wanted) return std::unique_ptr<metrics_page>{};
  auto listener = listen_tcp(host.empty() ? "::" : host, port);
  if (host.empty() && !listener && listener.code() != errc::already_exists) listener = listen_tcp("0.0.0.0", port);
  if (!listener) return listener.error();
  return std::make_unique<metrics_page>(system, *std::move(listener));
}

metrics_page::metrics_page(caf::actor_system& system, socket_fd listener)
    : listener_(std::move(listener)), thread_([this, &system] { serve(system); }) {}

metrics_page::~metrics_page() {
  is_closing_ = true;
  shutdown(listener_.get(), SHUT_RDWR); // that ends the wait for a client
  thread_.join();
}

void metrics_page::serve(caf::actor_system& system) const {
  const hooked_thread hooked{system};
  caf::telemetry::collector::prometheus collector;
  caf::telemetry::importer::process process{system.metrics()};
  while (!is_closing_) {
    pollfd wanted{listener_.get(), POLLIN, 0};
    poll(&wanted, 1, 1000);
    auto accepted = accept_from(listener_);
    if (!accepted && !is_closing_) std::this_thread::sleep_for(std::chrono::milliseconds{100}); // no file is free
    if (!accepted || !*accepted) continue;
    const blocking_socket client{**std::move(accepted), scrape_timeout};
    const auto request = read_scrape(client);
    if (!request) continue;
    const bool is_scrape = request->starts_with("GET /metrics ") || request->starts_with("GET /metrics?");
    if (is_scrape) process.update();
    const auto response = is_scrape ? http_response("200 OK", compat::to_std(collector.collect_from(system.metrics())))
                                    : http_response("404 Not Found", "only GET /metrics is served here\n");
    (void)client.write(as_byte_view(response)); // Prometheus reports a scrape that has failed
  }
}

} // namespace hanse::internal
