// A transport that carries links over WebSocket (RFC 6455), with Boost.Beast. Its addresses are ws://HOST:PORT, and an
// HTTP reverse proxy may stand in front of a listener. The node runs its own TLS session inside, so the proxy can
// neither read nor change a message.
#include <hanse/actors/plugin.hpp>
#include <hanse/actors/transport/transport.hpp>

#include <array>
#include <future>
#include <memory>
#include <mutex>
#include <sys/socket.h>
#include <thread>
#include <utility> // before Asio, which uses std::exchange without it

#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/generic/stream_protocol.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/write.hpp>
#include <boost/beast/websocket/stream.hpp>

namespace {

namespace asio = boost::asio;
namespace websocket = boost::beast::websocket;
using boost::system::error_code;
using hanse::errc;
using hanse::expected;
using hanse::socket_fd;

/// Copies bytes between a WebSocket and the node's socket, in both directions. It reads again only when it has written
/// the last bytes, so a slow reader slows the writer down. It ends when either side does. All its functions run in the
/// thread of its io_context.
class bridge : public std::enable_shared_from_this<bridge> {
public:
  bridge(asio::io_context& io, socket_fd network, socket_fd node) : network_(io), node_(io) {
    const asio::generic::stream_protocol any_family{AF_UNSPEC, 0};
    network_.next_layer().assign(any_family, network.release());
    node_.assign(any_family, node.release());
    network_.set_option(websocket::stream_base::timeout{handshake_timeout, websocket::stream_base::none(), false});
    network_.binary(true);
    network_.auto_fragment(false);
  }

  void accept() {
    network_.async_accept([self = shared_from_this()](error_code failed) { self->start(failed); });
  }

  void connect(const std::string& host, std::shared_ptr<std::promise<error_code>> outcome) {
    network_.async_handshake(host, "/", [self = shared_from_this(), outcome = std::move(outcome)](error_code failed) {
      outcome->set_value(failed);
      self->start(failed);
    });
  }

private:
  using socket = asio::generic::stream_protocol::socket;
  using buffer = std::array<char, std::size_t{32} * 1024>;
  static constexpr std::chrono::seconds handshake_timeout{10};

  void start(error_code failed) {
    if (failed) return;
    read_network();
    read_node();
  }

  /// Returns a completion handler that goes on with `next`, or closes both sides after an error.
  std::function<void(error_code, std::size_t)> then(void (bridge::*next)(std::size_t)) {
    return [self = shared_from_this(), next](error_code failed, std::size_t size) {
      if (!failed) return std::invoke(next, *self, size);
      self->network_.next_layer().close(failed);
      self->node_.close(failed);
    };
  }

  void read_network(std::size_t = 0) { network_.async_read_some(asio::buffer(incoming_), then(&bridge::write_node)); }
  void write_node(std::size_t size) {
    asio::async_write(node_, asio::buffer(incoming_, size), then(&bridge::read_network));
  }
  void read_node(std::size_t = 0) { node_.async_read_some(asio::buffer(outgoing_), then(&bridge::write_network)); }
  void write_network(std::size_t size) {
    network_.async_write(asio::buffer(outgoing_, size), then(&bridge::read_node));
  }

  websocket::stream<socket, false> network_; // without compression: the bytes are encrypted
  socket node_;
  buffer incoming_{}, outgoing_{};
};

class websocket_transport final : public hanse::stream_transport {
public:
  ~websocket_transport() override {
    io_.stop();
    if (thread_.joinable()) thread_.join();
  }

  hanse::transport_traits traits() const override { return {.scheme = "ws", .form = hanse::address_form::host_port}; }

  expected<hanse::transport_listener> listen(const hanse::transport_address& address) override {
    HANSE_TRY(auto socket, hanse::listen_tcp(address.host, address.port));
    auto actual = address;
    actual.port = hanse::local_port(socket);
    return hanse::transport_listener{actual, std::move(socket)};
  }

  /// Returns the stream before its WebSocket handshake, so that the node's limits on handshakes cover that, too.
  expected<std::optional<hanse::incoming_stream>> accept(const socket_fd& ready) override {
    HANSE_TRY(auto incoming, stream_transport::accept(ready));
    if (incoming) {
      HANSE_TRY(incoming->stream, add_bridge(std::move(incoming->stream), [](bridge& b) { b.accept(); }));
    }
    return incoming;
  }

  expected<socket_fd> dial(const hanse::transport_address& address, const hanse::dial_options& options) override {
    HANSE_TRY(auto network, hanse::connect_tcp(address.host, address.port, options.timeout_ms, options.cancelled,
                                               options.private_allowed));
    const auto host = to_string(address).substr(std::string_view{"ws://"}.size());
    const auto outcome = std::make_shared<std::promise<error_code>>();
    auto handshake = outcome->get_future();
    HANSE_TRY(auto stream, add_bridge(std::move(network), [host, outcome](bridge& b) { b.connect(host, outcome); }));
    while (handshake.wait_for(std::chrono::milliseconds{50}) != std::future_status::ready)
      if (options.cancelled()) return errc::cancelled;
    if (const auto failed = handshake.get()) return hanse::error{errc::unreachable, host + ": " + failed.message()};
    return stream;
  }

private:
  /// Returns the node's end of a new bridge to `network`, and lets the bridge's thread call `begin`.
  expected<socket_fd> add_bridge(socket_fd network, std::function<void(bridge&)> begin) {
    std::array<int, 2> ends{};
    if (::socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0, ends.data()) != 0)
      return hanse::error{errc::io_error, "socketpair: " + std::generic_category().message(errno)};
    socket_fd for_node{ends[0]};
    try {
      std::call_once(started_, [this] { thread_ = std::thread{[this] { io_.run(); }}; });
      asio::post(io_, [b = std::make_shared<bridge>(io_, std::move(network), socket_fd{ends[1]}),
                       begin = std::move(begin)] { begin(*b); });
    } catch (const std::exception& failure) { // the system has no more threads or descriptors
      return hanse::error{errc::io_error, failure.what()};
    }
    return for_node;
  }

  asio::io_context io_{1};
  asio::executor_work_guard<asio::io_context::executor_type> keeps_running_{io_.get_executor()};
  std::once_flag started_;
  std::thread thread_;
};

} // namespace

HANSE_PLUGIN(hanse::no_type_ids, [](hanse::plugin_registry& registry) {
  registry.transports.push_back(std::make_shared<websocket_transport>());
  return hanse::ok();
})
