#include "hanse/node/http/http_server.hpp"

#include "hanse/node/http/timed_socket.hpp"
#include "hanse/text/text_file.hpp"

#include <boost/asio/write.hpp>
#include <boost/beast/core/flat_buffer.hpp>
#include <boost/beast/http.hpp>
#include <format>
#include <netinet/tcp.h>
#include <thread>

namespace hanse::app {
namespace {

namespace asio = boost::asio;
namespace http = boost::beast::http;
using asio::ip::tcp;
using boost::system::error_code;

constexpr std::uint32_t head_max = 32 << 10;           ///< bytes of a request line and its headers
constexpr std::ptrdiff_t header_fields_max = 256;      ///< each takes far more memory than its bytes
constexpr std::size_t small_read_bytes = 4 << 10;      ///< a small request takes one system call
constexpr int stream_unsent_max = 128 << 10;           ///< bytes; the kernel would take megabytes for a stalled client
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

/// Turns an exception of a handler into a response.
template <class Handler>
std::invoke_result_t<Handler> guarded(const Handler& handle) try {
  return handle();
} catch (const std::exception&) {
  return error_response(500, {errc::internal, "the server has a bug, or lacks memory"}, "in_doubt");
}

class connection {
public:
  connection(tcp::socket accepted, const http_settings& settings, const http_handlers& handlers, const stop_event& stop)
      : socket_(std::move(accepted)), settings_(settings), handlers_(handlers), stop_(stop) {}

  void serve() {
    for (auto timeout = head_timeout; await_request(timeout); timeout = idle_timeout)
      if (!serve_request()) return linger();
  }

  /// It waits for nothing, because the caller accepts the connections.
  void turn_away() { send(refusal(503, {errc::table_full, "the server has too many connections"}), {}); }

private:
  using parser = http::request_parser<http::buffer_body>;

  /// How a response travels, which its request decides.
  struct framing {
    bool is_old = false; ///< HTTP/1.0, which has no chunks
    bool is_head = false, stays_open = false;
  };

  bool await_request(std::chrono::seconds timeout) {
    socket_.stop = &stop_;
    socket_.silence_max = timeout;
    socket_.deadline = steady_now() + timeout;
    error_code failure;
    if (unread_.size() == 0 && !stop_.is_set()) {
      // A client seldom sends at once, so waiting first saves a read in vain.
      (void)await_socket(socket_.lowest_layer().native_handle(), POLLIN, &stop_, socket_.deadline);
      unread_.commit(socket_.read_some(unread_.prepare(small_read_bytes), failure));
    }
    socket_.silence_max = body_timeout;
    return !failure && !stop_.is_set();
  }

  /// Returns whether the next byte of the connection begins another request.
  bool serve_request() {
    const auto began = steady_now();
    parser in;
    if (const auto read = read_head(in, began + head_timeout); !read) return send(refusal(400, read.error()), {});
    framing how{in.get().version() < 11, in.get().method() == http::verb::head};
    http_request request{how.is_head ? "GET" : std::string{in.get().method_string()},
                         origin_form(std::string{in.get().target()})};
    for (const auto& field : in.get())
      request.headers.add(std::string{field.name_string()}, std::string{field.value()});
    if (in.is_done() || in.content_length()) request.body_size = in.content_length().value_or(0);
    request.read_body = [this, &in](std::span<std::byte> to) { return read_body(in, to); };

    const auto begin = [&](const http_response& response) {
      if (handlers_.on_answer)
        handlers_.on_answer(request, response.status, duration_cast<std::chrono::microseconds>(steady_now() - began));
      const bool has_end = !response.stream || !how.is_old;
      how.stays_open = in.is_done() && in.keep_alive() && settings_.keeps_connections && has_end;
      return send(response, how);
    };
    const auto response = guarded([&] { return answer(in, request); });
    return response.stream ? send_stream(response, how, begin) : begin(response);
  }

  expected<unit> read_head(parser& in, steady_time deadline) {
    in.header_limit(head_max);
    in.body_limit(UINT64_MAX); // the handler has the limit
    socket_.deadline = deadline;
    error_code failure;
    http::read_header(socket_, unread_, in, failure);
    socket_.deadline = steady_time::max();
    if (!failure && std::distance(in.get().begin(), in.get().end()) > header_fields_max)
      failure = http::error::header_limit;
    if (!failure) return ok();
    in.get().clear();
    return error{errc::bad_value, "the request's head: " + failure.message()};
  }

  /// Refuses a body whose end a proxy could see at another place.
  http_response answer(const parser& in, const http_request& request) {
    using boost::beast::iequals;
    if (auto refused = handlers_.screen ? handlers_.screen(request) : std::nullopt) return *std::move(refused);
    if (in.get().version() >= 11 && in.get().count(http::field::host) != 1)
      return refusal(400, {errc::bad_value, "a request needs one header Host"});
    if (!iequals(request.headers.find("Content-Encoding").value_or("identity"), "identity"))
      return refusal(415, {errc::bad_value, "the body has a Content-Encoding; send it uncompressed"});
    if (!iequals(request.headers.find("Transfer-Encoding").value_or("chunked"), "chunked"))
      return refusal(400, {errc::bad_value, "give either Content-Length or Transfer-Encoding: chunked"});
    return handlers_.serve(request);
  }

  expected<std::size_t> read_body(parser& in, std::span<std::byte> to) {
    if (in.is_done()) return std::size_t{0};
    auto& message = in.get();
    if (message.version() >= 11 && boost::beast::iequals(message[http::field::expect], "100-continue")) {
      message.erase(http::field::expect);
      write("HTTP/1.1 100 Continue\r\n\r\n");
    }
    // Beast reads only as much at once as the buffer can already hold.
    if (in.content_length().value_or(UINT64_MAX) > small_read_bytes) unread_.reserve(unread_.max_size());
    message.body().data = to.data();
    message.body().size = to.size();
    error_code failure;
    http::read(socket_, unread_, in, failure);
    if (failure && failure != http::error::need_buffer)
      return error{errc::truncated, "the request's body: " + failure.message()};
    return to.size() - message.body().size;
  }

  /// Returns whether the connection stays open. It goes on while the server stops, so that a call that has run gets its
  /// answer. Of a stream, it sends only the head.
  bool send(const http_response& response, const framing& how) {
    socket_.stop = response.stream ? &stop_ : nullptr;
    // Beast's serializer would take a quarter of the time of a small call.
    const auto reason = http::obsolete_reason(static_cast<http::status>(response.status));
    auto head = std::format("HTTP/1.1 {} {}\r\nDate: {}\r\nContent-Type: {}\r\n", response.status,
                            std::string_view{reason.data(), reason.size()}, date(), response.content_type);
    for (const auto& [name, value] : response.headers.fields) head += std::format("{}: {}\r\n", name, value);
    if (!response.stream) head += std::format("Content-Length: {}\r\n", response.body.size());
    if (response.stream && !how.is_old) head += "Transfer-Encoding: chunked\r\n";
    head += !how.stays_open ? "Connection: close\r\n\r\n" : how.is_old ? "Connection: keep-alive\r\n\r\n" : "\r\n";
    return write(head, how.is_head ? std::string_view{} : response.body) && how.stays_open;
  }

  /// Returns whether the connection stays open. The head waits for the first part, because the stream may yet fail.
  bool send_stream(const http_response& response, const framing& how,
                   const std::function<bool(const http_response&)>& begin) {
    ::setsockopt(socket_.lowest_layer().native_handle(), IPPROTO_TCP, TCP_NOTSENT_LOWAT, &stream_unsent_max,
                 sizeof stream_unsent_max);
    bool has_begun = false;
    const stream_writer write_part = [&](std::string_view text) {
      if (!std::exchange(has_begun, true)) begin(response);
      if (how.is_head || stop_.is_set()) return false;
      if (text.empty()) return !has_hung_up();
      return how.is_old ? write(text) : write(std::format("{:x}\r\n", text.size()), text, "\r\n");
    };
    const auto failed = guarded([&] { return response.stream(write_part); });
    if (!has_begun && failed) return begin(*failed);
    if (!has_begun) begin(response);
    if (how.is_head) return how.stays_open;
    if (failed) break_off();
    return !how.is_old && write("0\r\n\r\n") && how.stays_open;
  }

  static const std::string& date() {
    thread_local std::pair<std::chrono::sys_seconds, std::string> last;
    const auto now = floor<std::chrono::seconds>(std::chrono::system_clock::now());
    if (last.first != now) last = {now, std::format("{:%a, %d %b %Y %T} GMT", now)};
    return last.second;
  }

  bool write(std::string_view first, std::string_view second = {}, std::string_view third = {}) {
    error_code failure;
    const auto at_once = [](const error_code& why, std::size_t) { return why ? 0 : SIZE_MAX; }; // by default 64 KiB
    asio::write(socket_, std::array{asio::buffer(first), asio::buffer(second), asio::buffer(third)}, at_once, failure);
    if (failure) break_off();
    return !failure;
  }

  /// Resets the connection, so that not even a client of HTTP/1.0 takes a part of a response for the whole.
  void break_off() {
    error_code ignored; // it has been closed before
    ignored = socket_.lowest_layer().set_option(tcp::socket::linger{true, 0}, ignored);
    ignored = socket_.lowest_layer().close(ignored);
  }

  bool has_hung_up() {
    pollfd entry{socket_.lowest_layer().native_handle(), POLLRDHUP, 0};
    return entry.fd < 0 || ::poll(&entry, 1, 0) > 0;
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
    if (loop_) loop_->wake_all();
    std::unique_lock lock{mutex_};
    has_ended_.wait(lock, [this] { return tasks_ == 0; });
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
    if (spawn([this] { accept(); })) return ok();
    return error{errc::table_full, "cannot serve " + name + "; raise the limits on threads and memory"};
  }

private:
  void accept() {
    while (!stopping_.is_set()) {
      if (!await_socket(acceptor_->native_handle(), POLLIN, &stopping_, steady_now() + idle_timeout)) continue;
      error_code failure;
      auto socket = acceptor_->accept(failure);
      if (!failure) {
        const auto client = std::make_shared<connection>(std::move(socket), settings_, handlers_, stopping_);
        if (!spawn([client] { client->serve(); })) client->turn_away();
      } else if (failure != asio::error::would_block) {
        loop_ ? loop_->pause(steady_now() + accept_pause) : std::this_thread::sleep_for(accept_pause);
      }
    }
    acceptor_.reset();
  }

  /// Returns false if there is no room for another fiber or thread.
  bool spawn(std::function<void()> work) try {
    const std::lock_guard lock{mutex_};
    if (tasks_ > settings_.connections_max) return false;
    auto counted = [this, work = std::move(work)]() mutable {
      std::exchange(work, nullptr)();
      const std::lock_guard until_counted{mutex_};
      if (--tasks_ == 0) has_ended_.notify_all();
    };
    if (!loop_)
      std::thread{std::move(counted)}.detach();
    else if (!loop_->start(std::move(counted)))
      return false;
    ++tasks_;
    return true;
  } catch (const std::system_error&) {
    return false;
  }

  const http_settings settings_;
  const http_handlers handlers_;
  asio::io_context context_; ///< nobody runs it, because all operations block
  std::optional<tcp::acceptor> acceptor_;
  stop_event stopping_;
  fiber_loop* const loop_ = fiber_loop::current();
  std::mutex mutex_; ///< guards `tasks_`
  task_condition has_ended_;
  std::size_t tasks_ = 0; ///< one accepts, and each other one serves a connection
};

} // namespace

expected<std::unique_ptr<http_server>> listen_for_http(http_settings settings, http_handlers handlers) {
  auto made = std::make_unique<listener>(std::move(settings), std::move(handlers));
  HANSE_CHECK(made->start());
  return std::unique_ptr<http_server>{std::move(made)};
}

} // namespace hanse::app
