#include "hanse/node/http/http_server.hpp"

#include "hanse/node/http/timed_socket.hpp"
#include "hanse/text/text_file.hpp"

#include <boost/asio/write.hpp>
#include <boost/beast/core/flat_buffer.hpp>
#include <boost/beast/http.hpp>
#include <condition_variable>
#include <format>
#include <thread>

namespace hanse::app {
namespace {

namespace asio = boost::asio;
namespace http = boost::beast::http;
using asio::ip::tcp;
using boost::system::error_code;

constexpr std::uint32_t head_max = 32 << 10;           ///< bytes of a request line and its headers
constexpr std::chrono::seconds head_timeout{10};       ///< also for the first byte of a new connection
constexpr std::chrono::seconds body_timeout{30};       ///< without a byte; also for a client that does not read
constexpr std::chrono::seconds idle_timeout{75};       ///< longer than proxies keep a connection, so that they close it
constexpr std::chrono::seconds linger_timeout{2};      ///< for a client to notice a refusal while it still sends
constexpr std::chrono::milliseconds accept_pause{100}; ///< while the process lacks descriptors or memory

/// A proxy may name the whole URL.
std::string origin_form(std::string target) {
  const auto authority = target.starts_with('/') ? target.npos : target.find("://");
  if (authority == target.npos) return target;
  const auto path = target.find('/', authority + 3);
  return path == target.npos ? "/" : target.substr(path);
}

class connection {
public:
  connection(tcp::socket accepted, const http_settings& settings, const http_handlers& handlers, const stop_event& stop)
      : socket_(std::move(accepted)), settings_(settings), handlers_(handlers), stop_(stop) {
    socket_.silence_max = body_timeout;
  }

  void serve() {
    for (auto timeout = head_timeout; await_request(timeout); timeout = idle_timeout)
      if (!serve_request()) return linger();
  }

  /// It waits for nothing, because the caller accepts the connections.
  void turn_away() {
    socket_.silence_max = {};
    send(refusal(503, {errc::table_full, "the server has too many connections"}), false, false);
  }

private:
  using parser = http::request_parser<http::string_body>;

  bool await_request(std::chrono::seconds timeout) {
    const auto fd = socket_.lowest_layer().native_handle();
    return !stop_.is_set() && (unread_.size() != 0 || await_socket(fd, POLLIN, &stop_, steady_now() + timeout));
  }

  /// Returns whether the next byte of the connection begins another request.
  bool serve_request() {
    const auto began = steady_now();
    parser in;
    in.header_limit(head_max);
    in.body_limit(UINT64_MAX); // a client without the token learns nothing of the limit
    socket_.stop = &stop_;
    socket_.deadline = began + head_timeout;
    error_code failure;
    http::read_header(socket_, unread_, in, failure);
    socket_.deadline = steady_time::max();
    if (failure == http::error::end_of_stream) return false;
    if (failure) return send(refusal(400, {errc::bad_value, "the request's head: " + failure.message()}), false, false);

    const bool is_head = in.get().method() == http::verb::head;
    http_request request{is_head ? "GET" : std::string{in.get().method_string()},
                         origin_form(std::string{in.get().target()})};
    for (const auto& field : in.get())
      request.headers.add(std::string{field.name_string()}, std::string{field.value()});
    const auto response = answer(in, request);
    if (handlers_.on_answer)
      handlers_.on_answer(request, response.status, duration_cast<std::chrono::microseconds>(steady_now() - began));
    return send(response, is_head, in.is_done() && in.keep_alive() && settings_.keeps_connections && !response.stream);
  }

  http_response answer(parser& in, http_request& request) try {
    if (auto refused = handlers_.screen ? handlers_.screen(request) : std::nullopt) return *std::move(refused);
    if (auto refused = read_body(in, request)) return *std::move(refused);
    return handlers_.serve(request);
  } catch (const std::exception&) {
    return error_response(500, {errc::internal, "the server has a bug, or lacks memory"}, "in_doubt");
  }

  /// Refuses a body that is too long, or whose end a proxy could see at another place.
  std::optional<http_response> read_body(parser& in, http_request& request) {
    using boost::beast::iequals;
    const auto& headers = request.headers;
    const auto too_long = [this] {
      return refusal(413, {errc::too_long, std::format("a request's body may have {} bytes", settings_.body_max)});
    };
    if (in.get().version() >= 11 && in.get().count(http::field::host) != 1)
      return refusal(400, {errc::bad_value, "a request needs one header Host"});
    if (!iequals(headers.find("Content-Encoding").value_or("identity"), "identity"))
      return refusal(415, {errc::bad_value, "the body has a Content-Encoding; send it uncompressed"});
    if (!iequals(headers.find("Transfer-Encoding").value_or("chunked"), "chunked"))
      return refusal(400, {errc::bad_value, "give either Content-Length or Transfer-Encoding: chunked"});
    if (in.content_length().value_or(0) > settings_.body_max) return too_long();
    if (!in.is_done() && iequals(headers.find("Expect").value_or(""), "100-continue"))
      write("HTTP/1.1 100 Continue\r\n\r\n");
    in.body_limit(settings_.body_max);
    error_code failure;
    if (!in.is_done()) http::read(socket_, unread_, in, failure);
    if (failure == http::error::body_limit) return too_long();
    if (failure) return refusal(400, {errc::truncated, "the request's body: " + failure.message()});
    request.body = std::move(in.get().body());
    return std::nullopt;
  }

  /// Returns whether the connection stays open. It goes on while the server stops, so that a call that has run gets its
  /// answer.
  bool send(const http_response& response, bool is_head, bool stays_open) {
    socket_.stop = nullptr;
    http::response<http::span_body<const char>> out;
    out.result(static_cast<unsigned>(response.status));
    const auto now = floor<std::chrono::seconds>(std::chrono::system_clock::now());
    out.set(http::field::date, std::format("{:%a, %d %b %Y %T} GMT", now));
    out.set(http::field::content_type, response.content_type);
    for (const auto& [name, value] : response.headers.fields) out.insert(name, value);
    out.keep_alive(stays_open);
    if (!response.stream) out.content_length(response.body.size());
    if (!is_head) out.body() = {response.body.data(), response.body.size()};
    error_code failure;
    http::write(socket_, out, failure);
    if (failure == http::error::end_of_stream) failure = {}; // only says that the connection has to close
    if (!failure && !is_head && response.stream)
      response.stream([this](std::string_view text) { return write(text) && !stop_.is_set() && !has_hung_up(); });
    return stays_open && !failure;
  }

  bool write(std::string_view text) {
    error_code failure;
    asio::write(socket_, asio::buffer(text.data(), text.size()), failure);
    return !failure;
  }

  bool has_hung_up() {
    pollfd entry{socket_.lowest_layer().native_handle(), POLLRDHUP, 0};
    return ::poll(&entry, 1, 0) > 0;
  }

  /// Closing a socket with unread bytes resets the connection, and the client could lose the response.
  void linger() {
    error_code failure;
    failure = socket_.lowest_layer().shutdown(tcp::socket::shutdown_send, failure);
    socket_.stop = &stop_;
    socket_.deadline = steady_now() + linger_timeout;
    unread_.clear();
    while (!failure && steady_now() < socket_.deadline) socket_.read_some(unread_.prepare(head_max), failure);
  }

  timed_socket socket_;
  const http_settings& settings_;
  const http_handlers& handlers_;
  const stop_event& stop_;
  boost::beast::flat_buffer unread_{2 * std::size_t{head_max}}; ///< this also bounds a chunk's head, and trailers
};

class listener final : public http_server {
public:
  listener(http_settings settings, http_handlers handlers)
      : settings_(std::move(settings)), handlers_(std::move(handlers)) {}

  ~listener() override {
    stopping_.set();
    if (accepting_.joinable()) accepting_.join();
    acceptor_.reset();
    std::unique_lock lock{mutex_};
    has_ended_.wait(lock, [this] { return connections_ == 0; });
  }

  expected<unit> start() {
    const auto name = std::format("port {} of {}", settings_.port, settings_.host);
    try {
      const auto found =
          tcp::resolver{context_}.resolve(settings_.host, std::to_string(settings_.port), tcp::resolver::passive);
      acceptor_.emplace(context_, found.begin()->endpoint());
      acceptor_->non_blocking(true);
      port = acceptor_->local_endpoint().port();
    } catch (const boost::system::system_error& e) {
      if (e.code() == asio::error::address_in_use)
        return error{errc::already_exists, name + " is in use; " + settings_.advice};
      return io_failure(name,
                        e.code().category() == boost::system::system_category() ? e.code().value() : EADDRNOTAVAIL);
    }
    accepting_ = std::thread{&listener::accept, this};
    return ok();
  }

private:
  void accept() {
    while (!stopping_.is_set()) {
      if (!await_socket(acceptor_->native_handle(), POLLIN, &stopping_, steady_now() + idle_timeout)) continue;
      error_code failure;
      auto socket = acceptor_->accept(failure);
      if (!failure)
        admit(std::make_shared<connection>(std::move(socket), settings_, handlers_, stopping_));
      else if (failure != asio::error::would_block)
        std::this_thread::sleep_for(accept_pause);
    }
  }

  void admit(std::shared_ptr<connection> client) {
    const std::lock_guard lock{mutex_};
    if (connections_ >= settings_.connections_max) return client->turn_away();
    try {
      std::thread{[this, client]() mutable {
        client->serve();
        const std::lock_guard until_counted{mutex_};
        client.reset();
        --connections_;
        has_ended_.notify_all();
      }}.detach();
      ++connections_;
      client.reset();
    } catch (const std::system_error&) {
      client->turn_away();
    }
  }

  const http_settings settings_;
  const http_handlers handlers_;
  asio::io_context context_; ///< nobody runs it, because all operations block
  std::optional<tcp::acceptor> acceptor_;
  stop_event stopping_;
  std::thread accepting_;
  std::mutex mutex_; ///< guards `connections_`
  std::condition_variable has_ended_;
  std::size_t connections_ = 0;
};

} // namespace

expected<std::unique_ptr<http_server>> listen_for_http(http_settings settings, http_handlers handlers) {
  auto made = std::make_unique<listener>(std::move(settings), std::move(handlers));
  HANSE_CHECK(made->start());
  return std::unique_ptr<http_server>{std::move(made)};
}

} // namespace hanse::app
