#include "hanse/node/http/http_client.hpp"

#include "hanse/node/http/timed_socket.hpp"

#include <boost/asio/connect.hpp>
#include <boost/asio/ssl.hpp>
#include <boost/beast/core/flat_buffer.hpp>
#include <boost/beast/http.hpp>
#include <format>

namespace hanse::app {
namespace {

namespace asio = boost::asio;
namespace http = boost::beast::http;
using asio::ip::tcp;
using boost::system::error_code;

constexpr std::uint64_t response_body_max = 4 << 20;
constexpr std::chrono::milliseconds connect_step{50}; ///< longer: a stop waits longer for an absent server

void check(const error_code& failure) {
  if (failure) throw boost::system::system_error{failure};
}

} // namespace

/// Its functions throw, as those of the library do.
struct http_client::link {
  void connect(const std::string& authority, bool has_tls, std::chrono::seconds timeout, const stop_event* stop) {
    const auto colon = authority.ends_with(']') ? authority.npos : authority.rfind(':');
    auto host = authority.substr(0, colon);
    if (host.starts_with('[')) host = host.substr(1, host.size() - 2);
    const auto port = colon != authority.npos ? authority.substr(colon + 1) : has_tls ? "443" : "80";
    const auto deadline = steady_now() + timeout;
    tcp::socket connecting{context};
    error_code failure = asio::error::timed_out;
    asio::async_connect(connecting, tcp::resolver{context}.resolve(host, port),
                        [&failure](const error_code& result, const tcp::endpoint&) { failure = result; });
    while (!context.stopped() && steady_now() < deadline && !(stop && stop->is_set())) context.run_for(connect_step);
    check(failure);
    socket.emplace(std::move(connecting));
    socket->silence_max = timeout;
    socket->stop = stop;
    if (has_tls) shake_hands(host);
  }

  void shake_hands(const std::string& host) {
    asio::ssl::context trust{asio::ssl::context::tls_client};
    trust.set_default_verify_paths();
    trust.set_verify_mode(asio::ssl::verify_peer);
    tls.emplace(*socket, trust);
    auto* const session = tls->native_handle();
    error_code failure;
    asio::ip::make_address(host, failure);
    if (failure) SSL_set_tlsext_host_name(session, host.c_str()); // RFC 6066 allows no address there
    if (SSL_set1_host(session, host.c_str()) != 1) check(asio::error::invalid_argument);
    failure = tls->handshake(asio::ssl::stream_base::client, failure);
    check(failure);
  }

  http::response<http::string_body> exchange(auto& stream, http::request<http::string_body>& request) {
    http::response_parser<http::string_body> in;
    in.body_limit(response_body_max);
    in.skip(request.method() == http::verb::head);
    error_code failure;
    http::write(stream, request, failure);
    check(failure);
    http::read(stream, unread, in, failure);
    check(failure);
    return in.release();
  }

  /// A server says nothing between two requests, unless it closes the connection.
  bool is_closed() {
    pollfd entry{socket->lowest_layer().native_handle(), POLLIN, 0};
    return ::poll(&entry, 1, 0) != 0;
  }

  asio::io_context context;
  std::optional<timed_socket> socket;
  std::optional<asio::ssl::stream<timed_socket&>> tls;
  boost::beast::flat_buffer unread;
};

http_client::http_client(std::string_view origin)
    : has_tls_(origin.starts_with("https:")), authority_(origin.substr(origin.find("//") + 2)) {}

http_client::~http_client() = default;

expected<http_response> http_client::send(const http_request& request, std::chrono::seconds timeout,
                                          const stop_event* stop) try {
  if (!link_ || link_->is_closed()) {
    link_ = std::make_unique<link>();
    link_->connect(authority_, has_tls_, timeout, stop);
  }
  link_->socket->silence_max = timeout;
  link_->socket->stop = stop;
  http::request<http::string_body> out{http::string_to_verb(request.method), request.target, 11, request.body};
  out.set(http::field::host, authority_);
  for (const auto& [name, value] : request.headers.fields) out.set(name, value);
  out.prepare_payload();
  auto in = link_->tls ? link_->exchange(*link_->tls, out) : link_->exchange(*link_->socket, out);
  if (!in.keep_alive()) link_.reset();
  http_response response{static_cast<int>(in.result_int()), std::move(in.body()),
                         std::string{in[http::field::content_type]}};
  for (const auto& field : in) response.headers.add(std::string{field.name_string()}, std::string{field.value()});
  return response;
} catch (const boost::system::system_error& e) {
  const auto failed = std::move(link_);
  const auto verdict = failed && failed->tls ? SSL_get_verify_result(failed->tls->native_handle()) : X509_V_OK;
  if (verdict == X509_V_OK) return error{errc::io_error, e.code().message()};
  return error{errc::untrusted, std::format("the server's certificate is refused ({}); check the URL's host name, or "
                                            "name the certificate's authority in SSL_CERT_FILE",
                                            X509_verify_cert_error_string(verdict))};
}

} // namespace hanse::app
