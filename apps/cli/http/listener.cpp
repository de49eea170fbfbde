// The library's own loop over a connection does not suit a gateway. Release 0.11 bounds neither headers nor slow
// clients, takes an unread body for the next request, and lets idle connections occupy a fixed number of threads. So
// this file has that loop, and gives the library one request at a time.
#include "hanse/cli/http/listener.hpp"

#include "hanse/cli/http/statuses.hpp"
#include "hanse/control/message_channel.hpp"
#include "hanse/control/tasks/tasks.hpp"
#include "hanse/text/text_file.hpp"

#include <charconv>
#include <httplib.h>
#include <poll.h>

namespace hanse::app::ingress {
namespace {

constexpr std::size_t head_max = 32 << 10;        ///< bytes of a request line and its headers
constexpr std::size_t gathered_max = 64 << 10;    ///< bytes; more are not copied to save a system call
constexpr std::chrono::seconds head_timeout{10};  ///< also for the first byte of a new connection
constexpr std::chrono::seconds body_timeout{30};  ///< also for a client that does not read
constexpr std::chrono::seconds idle_timeout{75};  ///< longer than proxies keep a connection, so that they close it
constexpr std::chrono::seconds linger_timeout{2}; ///< for a client to notice a refusal while it still sends

/// A client's socket. No function says `override`, because the releases of the library have different ones.
class connection final : public httplib::Stream {
public:
  connection(unique_fd socket, const stop_event& stop) : socket_(std::move(socket)), stop_(stop) {}

  bool is_reusable = false; ///< the whole request has been read, so that the next byte begins another one

  /// Lets the library read `size` more bytes within `timeout`.
  void allow(std::size_t size, std::chrono::seconds timeout) {
    allowed_ = size;
    deadline_ = steady_now() + timeout;
  }

  bool await_request(std::chrono::seconds timeout) {
    deadline_ = steady_now() + timeout;
    return !stop_.is_set() && (!unread_.empty() || receive());
  }

  bool flush() { return send(std::exchange(unsent_, {})); }
  bool is_open() const { return !stop_.is_set() && !await_hangup(); }

  /// Closing a socket with unread bytes resets the connection, and the client could lose the response.
  void linger() {
    ::shutdown(socket_.get(), SHUT_WR);
    deadline_ = steady_now() + linger_timeout;
    while (steady_now() < deadline_ && receive()) {
    }
  }

  // NOLINTBEGIN(modernize-use-override)
  ssize_t read(char* to, std::size_t size) {
    if (allowed_ == 0 || (unread_.empty() && !(flush() && receive()))) return -1;
    const auto count = unread_.copy(to, std::min(size, allowed_));
    unread_.remove_prefix(count);
    allowed_ -= count;
    return static_cast<ssize_t>(count);
  }
  ssize_t write(const char* from, std::size_t size) {
    if (unsent_.size() + size <= gathered_max)
      unsent_.append(from, size);
    else if (!flush() || !send({from, size}))
      return -1;
    return static_cast<ssize_t>(size);
  }
  bool is_readable() const { return true; }
  bool is_writable() const { return true; }
  bool wait_readable() const { return true; }
  bool wait_writable() const { return true; }
  void get_remote_ip_and_port(std::string&, int&) const {}
  void get_local_ip_and_port(std::string&, int&) const {}
  socket_t socket() const { return socket_.get(); }
  time_t duration() const { return 0; }
  // NOLINTEND(modernize-use-override)

private:
  bool await_hangup() const {
    pollfd entry{socket_.get(), POLLRDHUP, 0};
    return ::poll(&entry, 1, 0) > 0;
  }

  bool receive() {
    while (await_socket(socket_.get(), POLLIN, &stop_, deadline_)) {
      const auto count = ::recv(socket_.get(), buffer_.data(), buffer_.size(), MSG_DONTWAIT);
      if (count < 0 && (errno == EAGAIN || errno == EINTR)) continue;
      if (count > 0) unread_ = {buffer_.data(), static_cast<std::size_t>(count)};
      return count > 0;
    }
    return false;
  }

  /// It goes on while the server stops, so that a call that has run gets its answer.
  bool send(std::string_view text) {
    if (!text.empty() && !has_failed_)
      has_failed_ = !send_all(socket_.get(), as_byte_view(text), nullptr, steady_now() + body_timeout);
    return !has_failed_;
  }

  unique_fd socket_;
  const stop_event& stop_;
  std::array<char, 32 << 10> buffer_;
  std::string_view unread_;
  std::string unsent_;
  std::size_t allowed_ = 0;
  steady_time deadline_;
  bool has_failed_ = false;
};

thread_local connection* this_connection = nullptr; ///< the library does not pass it to handlers

http_request request_of(const httplib::Request& from) {
  return {from.method, from.target, [&from](const char* name) {
            std::optional<std::string> joined;
            for (auto [at, end] = from.headers.equal_range(name); at != end; ++at)
              joined = joined ? *joined + ',' + at->second : at->second;
            return joined;
          }};
}

http_response body_too_long() {
  return refusal(413, {errc::too_long, "a request's body may have " + std::to_string(http_body_max >> 20) +
                                           " MiB; store larger data as content"});
}

bool has_body(const http_request& request) {
  return request.header("Transfer-Encoding") || request.header("Content-Length").value_or("0") != "0";
}

/// Refuses a body that is too long, or whose end a proxy could see at another place.
std::optional<http_response> screen_body(const http_request& request) {
  const auto length = request.header("Content-Length"), coding = request.header("Transfer-Encoding");
  if (request.header("Content-Encoding").value_or("identity") != "identity")
    return refusal(415, {errc::bad_value, "the body has a Content-Encoding; send it uncompressed"});
  if (coding && (length || *coding != "chunked"))
    return refusal(400, {errc::bad_value, "give either Content-Length or Transfer-Encoding: chunked"});
  if (!length) return std::nullopt;
  std::uint64_t size = 0;
  const auto [end, why] = std::from_chars(length->data(), length->data() + length->size(), size);
  if (why == std::errc::invalid_argument || end != length->data() + length->size())
    return refusal(400, {errc::bad_value, "Content-Length is not one number"});
  if (why != std::errc{} || size > http_body_max) return body_too_long();
  return std::nullopt;
}

void respond(httplib::Response& to, http_response from) {
  to.status = from.status;
  for (const auto& [name, value] : from.headers) to.set_header(name, value);
  if (!from.stream) {
    to.body = std::move(from.body);
    return to.set_header("Content-Type", "application/json");
  }
  this_connection->is_reusable = false;
  to.set_chunked_content_provider("text/event-stream",
                                  [stream = std::move(from.stream)](std::size_t, httplib::DataSink& sink) {
                                    stream([&sink](std::string_view text) {
                                      return (text.empty() || sink.write(text.data(), text.size())) &&
                                             this_connection->flush() && this_connection->is_open();
                                    });
                                    sink.done();
                                    return true;
                                  });
}

class server final : public listener, private httplib::Server {
public:
  explicit server(http_handlers handlers) : handlers_(std::move(handlers)) {
    new_task_queue = [] { return new httplib::ThreadPool(1); }; // it only starts threads
    set_tcp_nodelay(true);
    set_socket_options([](socket_t s) { // the library's SO_REUSEPORT would share the port with another process
      const int yes = 1;
      ::setsockopt(s, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof yes);
    });
    set_expect_100_continue_handler(
        [this](const httplib::Request& req, httplib::Response& res) { return refuses(req, res) ? res.status : 100; });
    set_pre_routing_handler([this](const httplib::Request& req, httplib::Response& res) {
      if (refuses(req, res)) return HandlerResponse::Handled;
      const auto request = request_of(req);
      this_connection->is_reusable = !has_body(request);
      if (req.method == "POST" && has_body(request)) return HandlerResponse::Unhandled;
      respond(res, handlers_.serve(request));
      return HandlerResponse::Handled;
    });
    Post("/", [this](const httplib::Request& req, httplib::Response& res, const httplib::ContentReader& read) {
      respond(res, read_and_serve(request_of(req), read));
    });
    set_exception_handler([](const httplib::Request&, httplib::Response& res, std::exception_ptr) {
      respond(res, response_to({{errc::internal, "`hanse http` has a bug, or lacks memory"}, outcome::in_doubt}));
    });
    set_error_handler(HandlerWithResponse{[](const httplib::Request&, httplib::Response& res) {
      if (res.body.empty())
        respond(res, refusal(res.status, {errc::bad_value, "the request is not valid HTTP, or its head is too long"}));
      return HandlerResponse::Handled;
    }});
    set_post_routing_handler([](const httplib::Request&, httplib::Response& res) {
      res.headers.erase("Keep-Alive"); // it would state the library's limits
      if (!this_connection->is_reusable && !res.has_header("Connection")) res.set_header("Connection", "close");
    });
  }

  ~server() override {
    stopping_.set();
    stop();
    if (acceptor_.joinable()) acceptor_.join();
    std::unique_lock lock{mutex_};
    has_ended_.wait(lock, [this] { return connections_ == 0; });
  }

  expected<unit> start(const std::string& host, std::uint16_t wanted) {
    errno = 0;
    const int bound = wanted == 0 ? bind_to_any_port(host) : bind_to_port(host, wanted) ? wanted : -1;
    const auto name = "port " + std::to_string(wanted) + " of " + host;
    if (bound <= 0 && errno == EADDRINUSE)
      return error{errc::already_exists, name + " is in use; choose another one with --listen"};
    if (bound <= 0) return io_failure(name, errno == 0 ? EADDRNOTAVAIL : errno);
    ::listen(svr_sock_, SOMAXCONN); // the library's backlog of 5 would delay a burst of clients by seconds
    port = static_cast<std::uint16_t>(bound);
    acceptor_ = std::thread{[this] { listen_after_bind(); }};
    while (!is_running()) std::this_thread::yield(); // before that, `stop` would do nothing
    return ok();
  }

private:
  bool refuses(const httplib::Request& req, httplib::Response& res) const {
    const auto request = request_of(req);
    auto refused = handlers_.screen(request);
    if (!refused) refused = screen_body(request);
    if (refused) respond(res, *refused);
    return refused.has_value();
  }

  http_response read_and_serve(http_request request, const httplib::ContentReader& read) const {
    this_connection->allow(2 * http_body_max, body_timeout); // with the sizes of chunks
    bool is_too_long = false;
    const bool is_read = read([&](const char* data, std::size_t size) {
      is_too_long = request.body.size() + size > http_body_max;
      if (!is_too_long) request.body.append(data, size);
      return !is_too_long;
    });
    if (is_too_long) return body_too_long();
    if (!is_read) return refusal(400, {errc::truncated, "the body has not arrived whole and in time"});
    this_connection->is_reusable = true;
    return handlers_.serve(request);
  }

  bool process_and_close_socket(socket_t accepted) override {
    unique_fd socket{accepted};
    const std::lock_guard lock{mutex_};
    if (connections_ < http_connections_max && start_thread(socket)) return true;
    const auto body = refusal(503, {errc::table_full, "`hanse http` has too many connections"}).body;
    const auto text = "HTTP/1.1 503 Service Unavailable\r\nConnection: close\r\nRetry-After: 1\r\n"
                      "Content-Type: application/json\r\nContent-Length: " +
                      std::to_string(body.size()) + "\r\n\r\n" + body;
    return send_some(socket.get(), as_byte_view(text)).has_value();
  }

  bool start_thread(unique_fd& socket) try {
    std::thread{[this, socket = std::move(socket)]() mutable {
      serve_connection(std::move(socket));
      const std::lock_guard lock{mutex_};
      --connections_;
      has_ended_.notify_all();
    }}.detach();
    ++connections_;
    return true;
  } catch (const std::system_error&) {
    return false;
  }

  void serve_connection(unique_fd socket) {
    connection client{std::move(socket), stopping_};
    this_connection = &client;
    for (auto timeout = head_timeout; client.await_request(timeout); timeout = idle_timeout) {
      client.allow(head_max, head_timeout);
      client.is_reusable = false;
      bool is_closed = false;
      const bool is_served = serve_request(*this, client, is_closed);
      if (client.flush() && is_served && !is_closed && client.is_reusable) continue;
      client.linger();
      break;
    }
    this_connection = nullptr;
  }

  /// It is a template, because later releases of the library also take the addresses of both ends.
  template <class Server>
  static bool serve_request(Server& self, connection& client, bool& is_closed) {
    const std::function<void(httplib::Request&)> simplify = [](httplib::Request& req) {
      req.path = "/"; // the routes read the target, in which an object's key may have an escaped slash
      req.ranges.clear();
      req.headers.erase("Accept-Encoding"); // compressing costs more than the call
      req.headers.erase("Content-Type");    // every body is JSON, although `curl -d` calls it a form
    };
    if constexpr (requires { self.process_request(client, false, is_closed, simplify); })
      return self.process_request(client, false, is_closed, simplify);
    else
      return self.process_request(client, "", 0, "", 0, false, is_closed, simplify);
  }

  const http_handlers handlers_;
  stop_event stopping_;
  std::thread acceptor_;
  std::mutex mutex_; ///< guards `connections_`
  std::condition_variable has_ended_;
  std::size_t connections_ = 0;
};

} // namespace

expected<std::unique_ptr<listener>> listen_for_http(const std::string& host, std::uint16_t port,
                                                    http_handlers handlers) {
  auto made = std::make_unique<server>(std::move(handlers));
  HANSE_CHECK(made->start(host, port));
  return std::unique_ptr<listener>{std::move(made)};
}

} // namespace hanse::app::ingress
