// See internal/circuits.hpp. The node gets one end of a socket pair for each circuit, and circuit_shell serves the
// other.
#include "hanse/actors/carriers/internal/circuits.hpp"

#include "hanse/actors/base/internal/ask.hpp"
#include "hanse/actors/transport/transport.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"
#include "hanse/transport/carriers/relay.hpp"

#include <caf/stateful_actor.hpp>

#include <algorithm>
#include <fcntl.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <system_error>
#include <unistd.h>

namespace hanse::internal {

namespace {

constexpr std::string_view circuit_scheme = "circuit";
constexpr std::size_t circuits_max = 1024, circuits_per_relay_max = 256;
constexpr std::size_t circuit_window = std::size_t{128} * 1024; ///< bytes that an end may send without an ack
constexpr std::size_t circuit_data_max = std::size_t{32} * 1024;
constexpr std::size_t circuit_message_cost = 128; ///< bytes that a relay counts for a message besides its body

const protocol_id& circuit_protocol() {
  static const protocol_id id{"hanse.circuit", 1, 0};
  return id;
}

struct circuit_message {
  enum class kind : std::uint8_t { open, data, ack, close };

  bool is_forwarded = false; ///< false: from an end to the relay; true: from the relay to an end
  identity other;            ///< the end that neither sends nor receives this message
  std::uint64_t number = 0;  ///< of the circuit
  circuit_message::kind what = kind::open;
  std::uint64_t value = 0; ///< data: the bytes before these; ack: the bytes that were taken; close: an error code
  byte_view data = {};

  bytes encoded() const { return encode_array(1U, is_forwarded, other, number, what, value, data); }

  static expected<circuit_message> decode(byte_view body) {
    circuit_message m;
    msgpack_reader in{body};
    read_head(in, 7, 1);
    read_values(in, m.is_forwarded, m.other, m.number, field(m.what, kind::close), m.value,
                field(m.data, circuit_data_max));
    HANSE_CHECK(in.finish());
    return m;
  }
};

error system_failure(const std::string& call) {
  return {errc::io_error, call + ": " + std::generic_category().message(errno)};
}

expected<std::pair<socket_fd, socket_fd>> make_socket_pair() {
  std::array<int, 2> ends{};
  if (::socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0, ends.data()) != 0)
    return system_failure("socketpair");
  return std::pair{socket_fd{ends[0]}, socket_fd{ends[1]}};
}

/// The streams that other nodes have opened, until this node accepts them. Thread-safe.
class circuit_arrivals {
public:
  void push(incoming_stream stream) {
    const std::lock_guard guard{mutex_};
    waiting_.push_back(std::move(stream));
    ::eventfd_write(signal_.get(), 1);
  }

  std::optional<incoming_stream> pop() {
    const std::lock_guard guard{mutex_};
    if (eventfd_t one = 0; ::eventfd_read(signal_.get(), &one) != 0) return std::nullopt;
    auto next = std::move(waiting_.front());
    waiting_.pop_front();
    return next;
  }

  /// Returns a descriptor that is readable while a stream waits.
  socket_fd watch() const { return socket_fd{::fcntl(signal_.get(), F_DUPFD_CLOEXEC, 0)}; }

private:
  std::mutex mutex_;
  std::deque<incoming_stream> waiting_; ///< at most circuits_max
  socket_fd signal_{::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK | EFD_SEMAPHORE)};
};

/// A service_actor that also opens circuits and serves their sockets.
using circuit_actor =
    caf::typed_actor<caf::result<void>(std::vector<inbound>), caf::result<void>(link_up_atom, identity),
                     caf::result<void>(link_down_atom, identity), caf::result<void>(stop_atom),
                     caf::result<void>(dial_atom, identity, identity, int),              // relay, node, socket
                     caf::result<void>(resume_atom, identity, identity, std::uint64_t)>; // a circuit_id

/// Runs this node's ends of circuits, and forwards the messages of others.
class circuit_shell {
public:
  static inline const char* name = "hanse.circuits";

  circuit_shell(circuit_actor::pointer self, std::shared_ptr<node_core> core, const relay_settings& relay,
                std::shared_ptr<circuit_arrivals> arrivals)
      : self_(self), core_(std::move(core)), forwards_(relay.forwards),
        forwarded_({relay.bytes_per_minute, relay.bytes_per_minute_in_all, relay_quota_ms}),
        arrivals_(std::move(arrivals)) {
    compat::ignore_stray_errors(self_);
  }

  circuit_actor::behavior_type make_behavior() {
    return {
        [this](std::vector<inbound>& messages) {
          for (const auto& in : messages)
            if (const auto done = receive(in); !done) core_->services->refuse("circuit_refused", in.peer, done.error());
        },
        [](link_up_atom, const identity&) {},
        [this](link_down_atom, const identity& relay) { // messages may have been lost with the link
          for (auto i = circuits_.begin(); i != circuits_.end();) i = i->first.relay == relay ? erase(i) : std::next(i);
        },
        [this](stop_atom) { self_->quit(); },
        [this](dial_atom, const identity& relay, const identity& node, int socket) {
          const circuit_id id{relay, node, core_->services->random().below(wire_number_max)};
          if (add(id, socket_fd{socket})) send(id, kind::open);
        },
        [this](resume_atom, const identity& relay, const identity& node, std::uint64_t number) {
          if (const auto i = circuits_.find({relay, node, number}); i != circuits_.end()) serve(i, {});
        },
    };
  }

private:
  using kind = circuit_message::kind;

  struct circuit_id {
    identity relay, node;
    std::uint64_t number = 0;
    friend auto operator<=>(const circuit_id&, const circuit_id&) = default;
  };

  /// Counts the bytes of both directions.
  struct circuit {
    std::unique_ptr<stream_socket> socket;
    std::uint64_t sent = 0, acked_there = 0;
    std::uint64_t received = 0, acked_here = 0;
  };
  using circuit_map = std::map<circuit_id, circuit>;

  expected<unit> receive(const inbound& in) {
    if (!in.peer || in.message.source != in.peer) return errc::wrong_signer;
    if (in.message.protocol.major != circuit_protocol().major) return errc::unsupported_version;
    HANSE_TRY(const auto m, circuit_message::decode(in.message.body.view()));
    if (!m.is_forwarded) return forward(in.peer, m);
    const circuit_id id{in.peer, m.other, m.number};
    const auto i = circuits_.find(id);
    const auto done = i == circuits_.end() ? accept(id, m) : take(i, m);
    if (!done) send(id, kind::close, static_cast<std::uint64_t>(done.code()));
    return done;
  }

  /// Passes a message on to the other end, or tells its sender why the circuit ends.
  expected<unit> forward(const identity& from, circuit_message m) {
    const auto to = std::exchange(m.other, from);
    const auto refuse = [&](const error& why) {
      if (m.what != kind::close) post_to(from, {true, to, m.number, kind::close, static_cast<std::uint64_t>(why.code)});
      return why;
    };
    if (!forwards_) return refuse({errc::permission_denied, "this node relays nothing"});
    if (to == from || to == core_->services->self || to.kind() != identity_kind::individual)
      return refuse({errc::bad_value, "a circuit leads to a third node"});
    if (forwarded_.take(from, core_->services->now_ms(), m.data.size() + circuit_message_cost) != 0)
      return refuse({errc::rate_limited, "more than relay.bytes_per_minute"});
    m.is_forwarded = true;
    core_->services->counters.relayed.inc();
    post_to(to, m);
    return ok();
  }

  /// Handles a message of a circuit that this node does not know.
  expected<unit> accept(const circuit_id& id, const circuit_message& m) {
    if (m.what == kind::close) return ok();
    if (m.what != kind::open) return error{errc::link_closed, "the circuit has ended"};
    HANSE_TRY(auto ends, make_socket_pair());
    HANSE_CHECK(add(id, std::move(ends.first)));
    arrivals_->push({std::move(ends.second), to_string(id.relay)}); // the relay could invent any number of nodes
    return ok();
  }

  expected<unit> take(circuit_map::iterator i, const circuit_message& m) {
    auto& c = i->second;
    if (m.what == kind::close) {
      const error why{static_cast<errc>(m.value)};
      core_->services->log(why == errc::link_closed ? log_level::debug : log_level::info, "circuit_closed",
                           {{"relay", to_short_string(i->first.relay)},
                            {"peer", to_short_string(i->first.node)},
                            {"reason", to_string(why)}});
      erase(i);
    } else if (m.what == kind::ack && m.value >= c.acked_there && m.value <= c.sent) {
      c.acked_there = m.value;
      serve(i, {});
    } else if (m.what == kind::data && m.value == c.received &&
               c.received + m.data.size() <= c.acked_here + circuit_window) {
      c.received += m.data.size();
      serve(i, to_bytes(m.data));
    } else {
      erase(i);
      return error{errc::bad_value, "a message of the circuit is missing, or beyond its window"};
    }
    return ok();
  }

  expected<unit> add(const circuit_id& id, socket_fd socket) {
    if (!places_.take(id.relay)) return error{errc::table_full, "too many circuits"};
    auto& added = circuits_[id].socket;
    added = std::make_unique<stream_socket>(poller_, std::move(socket), [me = circuit_actor{self_}, id](std::uint64_t) {
      compat::anon_send(me, resume_atom_v, id.relay, id.node, id.number);
    });
    added->wait(true);
    return ok();
  }

  circuit_map::iterator erase(circuit_map::iterator i) {
    places_.give_back(i->first.relay);
    return circuits_.erase(i);
  }

  /// Writes `data` and what is left of earlier data to the link, and reads from it as far as the window allows.
  void serve(circuit_map::iterator i, bytes data) {
    auto& [id, c] = *i;
    c.socket->write(data);
    if (const auto taken = c.received - c.socket->pending(); taken - c.acked_here >= circuit_window / 4)
      send(id, kind::ack, c.acked_here = taken);
    while (const auto room = c.acked_there + circuit_window - c.sent) {
      const auto read = c.socket->read(std::min<std::size_t>(room, circuit_data_max));
      if (!read) {
        send(id, kind::close, static_cast<std::uint64_t>(errc::link_closed));
        erase(i);
        return;
      }
      if (read->empty()) break;
      send(id, kind::data, std::exchange(c.sent, c.sent + read->size()), *read);
    }
    c.socket->wait(c.sent < c.acked_there + circuit_window);
  }

  void send(const circuit_id& id, kind what, std::uint64_t value = 0, byte_view data = {}) {
    post_to(id.relay, {false, id.node, id.number, what, value, data});
  }

  void post_to(const identity& node, const circuit_message& m) {
    std::vector<post> posts{note_to(core_->services->self, node, circuit_protocol(), shared_bytes{m.encoded()})};
    posts.front().message.transport = {.ordered = true, .reliable = true};
    compat::send(self_, core_->router, std::move(posts));
  }

  circuit_actor::pointer self_;
  std::shared_ptr<node_core> core_;
  bool forwards_;
  rate_limiter forwarded_;
  std::shared_ptr<circuit_arrivals> arrivals_;
  std::shared_ptr<socket_poller> poller_ = std::make_shared<socket_poller>();
  circuit_map circuits_;
  quota<> places_{circuits_max, circuits_per_relay_max}; ///< of `circuits_`, by relay
};

class circuit_transport final : public stream_transport {
public:
  /// Starts the service, and lets the node accept its streams.
  expected<unit> start(node& n, const relay_settings& relay) {
    const auto core = n.core();
    self_ = n.id();
    shell_ = n.system().spawn<circuit_actor::stateful_impl<circuit_shell>>(core, relay, arrivals_);
    HANSE_CHECK(n.register_service(circuit_protocol().name, shell_));
    HANSE_CHECK(ask<std::string>(*core, core->transport, listen_atom_v, address_of(self_)));
    return ok();
  }

  static std::string address_of(const identity& relay) {
    return std::string{circuit_scheme} + "://" + to_string(relay);
  }

  transport_traits traits() const override { return {.scheme = circuit_scheme, .form = address_form::name}; }

  expected<transport_listener> listen(const transport_address& address) override {
    if (address.host != to_string(self_))
      return error{errc::bad_config, R"(nothing listens on a circuit; name its relay in "relay": {"through": […]})"};
    auto ready = arrivals_->watch();
    if (ready.get() < 0) return system_failure("eventfd");
    return transport_listener{address, std::move(ready)};
  }

  expected<std::optional<incoming_stream>> accept(const socket_fd&) override { return arrivals_->pop(); }

  /// Returns at once. If the relay or the other end refuses the circuit, the link's handshake fails.
  expected<socket_fd> dial(const transport_address& address, const dial_options& options) override {
    HANSE_TRY(const auto relay, identity::parse(address.host));
    if (relay == self_ || relay == options.peer) return error{errc::unreachable, "a circuit needs a third node"};
    HANSE_TRY(auto ends, make_socket_pair());
    compat::anon_send(shell_, dial_atom_v, relay, options.peer, ends.first.release());
    return std::move(ends.second);
  }

private:
  identity self_;
  circuit_actor shell_;
  std::shared_ptr<circuit_arrivals> arrivals_ = std::make_shared<circuit_arrivals>();
};

} // namespace

std::function<expected<unit>(node&)> add_circuits(node_options& options, node_tuning& tuning) {
  if (std::ranges::find(options.schemes, circuit_scheme) == options.schemes.end()) return {};
  const auto transport = std::make_shared<circuit_transport>();
  options.transports.push_back(transport);
  options.speaks.push_back(circuit_protocol());
  for (const auto& relay : options.relay.through) {
    options.advertise_too.push_back(circuit_transport::address_of(relay));
    tuning.pool.addresses.detours.push_back(options.advertise_too.back());
  }
  return [transport, relay = options.relay](node& n) { return transport->start(n, relay); };
}

} // namespace hanse::internal
