// circuit://RELAY: byte streams through a relay, as in libp2p's circuit relay. The two ends run an ordinary link over
// such a stream, so it has forward secrecy, and everything that needs a link works. This file has the ends, and
// internal/circuit_forwarder.hpp the relay.
#include "hanse/actors/carriers/internal/builtin_transports.hpp"

#include "hanse/actors/base/internal/memory_bound.hpp"
#include "hanse/actors/caf_private/internal/hooked_thread.hpp"
#include "hanse/actors/carriers/internal/circuit_forwarder.hpp"
#include "hanse/actors/carriers/internal/stream_arrivals.hpp"
#include "hanse/transport/carriers/builtin_traits.hpp"

#include <algorithm>
#include <sys/socket.h>
#include <system_error>

namespace hanse::internal {

namespace {

constexpr std::size_t circuits_max = 1024, circuits_per_relay_max = 256;
constexpr std::size_t circuit_grants_max =
    std::size_t{128} * 1024 * 1024; ///< bytes of all windows beyond their minimum
/// A circuit whose window has been full for so long gives way to new ones. Its link has timed out by then.
constexpr time_ms circuit_stall_ms = 120'000;

/// Passes bytes between a circuit and its link. The functions are those of stream_socket.
class circuit_pipe {
public:
  virtual ~circuit_pipe() = default;
  virtual void write(bytes data) = 0;
  virtual expected<byte_view> read(std::size_t size_max) = 0;
  virtual std::size_t pending() const { return 0; }
  virtual bool is_drained() const { return true; }
  virtual void wait(bool /*to_read*/) {}
  virtual void close() {} ///< comes before the destructor, unless the transport's actor has ended
};

/// The link has the other end of a socket pair.
class socket_pipe final : public circuit_pipe {
public:
  socket_pipe(std::shared_ptr<socket_poller> poller, socket_fd fd, socket_poller::listener ready)
      : socket_(std::move(poller), std::move(fd), std::move(ready)) {}

  void write(bytes data) override { socket_.write(data); }
  expected<byte_view> read(std::size_t size_max) override { return socket_.read(size_max); }
  std::size_t pending() const override { return socket_.pending(); }
  bool is_drained() const override { return socket_.is_drained(); }
  void wait(bool to_read) override { socket_.wait(to_read); }

private:
  stream_socket socket_;
};

/// For the simulator. It takes whatever the link writes.
class memory_pipe final : public circuit_pipe {
public:
  transport_host::byte_sink to_link;

  void take_from_link(byte_view data) {
    has_ended_ |= data.empty();
    append(written_, data);
  }

  void write(bytes data) override {
    if (!data.empty()) to_link(data);
  }

  expected<byte_view> read(std::size_t size_max) override {
    if (head_ == written_.size()) {
      if (has_ended_) return errc::link_closed;
      written_.clear();
      head_ = 0;
    }
    const auto next = byte_view{written_}.subspan(head_, std::min(size_max, written_.size() - head_));
    head_ += next.size();
    return next;
  }

  void close() override { to_link({}); }

private:
  bytes written_;
  std::size_t head_ = 0;
  bool has_ended_ = false;
};

expected<std::pair<socket_fd, socket_fd>> make_socket_pair() {
  std::array<int, 2> ends{};
  if (::socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0, ends.data()) != 0)
    return error{errc::io_error, "socketpair: " + std::generic_category().message(errno)};
  return std::pair{socket_fd{ends[0]}, socket_fd{ends[1]}};
}

std::string circuit_through(const identity& relay) {
  return std::string{circuit_traits.scheme} + "://" + to_string(relay);
}

/// Returns the circuit through a relay with the best address in its ticket. Empty if there is none.
std::string located_circuit(const identity& relay, const std::vector<std::string>& tickets) {
  std::string best;
  for (const auto& ticket : tickets) {
    const auto advert = parse_ticket(ticket);
    if (!advert || advert->value.node != relay) continue;
    for (const auto& a : advert->value.addresses) {
      const auto* traits = find_transport(a.address.substr(0, a.address.find(':')));
      const auto circuit = parse_transport_address(circuit_through(relay) + '/' + a.address);
      if (!circuit || (traits && !traits->is_stream)) continue;
      if (!is_private(classify(*circuit))) return to_string(*circuit);
      if (best.empty()) best = to_string(*circuit);
    }
  }
  return best;
}

/// Runs this node's ends of circuits, and forwards the messages of others.
class circuit_transport final : public arriving_stream_transport,
                                public std::enable_shared_from_this<circuit_transport> {
public:
  explicit circuit_transport(bool is_simulated) : is_simulated_(is_simulated) {}

  transport_traits traits() const override {
    auto offered = circuit_traits;
    offered.needs_machine = !is_simulated_;
    return offered;
  }

  expected<unit> configure_node(node_options& options, node_tuning& tuning) override {
    forwarder_.emplace(options, tuning);
    const auto memory = options.limits.memory_bytes;
    places_ = quota<>{fit_into_part(circuits_max, memory, 4 * circuit_window_min), circuits_per_relay_max};
    grants_ = quota<>{fit_into_part(circuit_grants_max, memory, 8)};
    own_relays_ = options.relay.through;
    advertise(options);
    for (const auto& relay : own_relays_) tuning.pool.addresses.detours.push_back(circuit_through(relay));
    tuning.link.ours.protocols.push_back(handover_protocol);
    return ok();
  }

  /// Closes the circuits when the transport's actor ends, so that their links end at once. `stop_listening` is the
  /// wrong place for that, because a failed node calls it while the actor still runs.
  expected<unit> start_with_node() override {
    host().self()->attach_functor([weak = weak_from_this()](const caf::error&) {
      if (const auto transport = weak.lock()) transport->circuits_.clear();
    });
    return ok();
  }

  /// Returns at once. If the relay or the other end refuses the circuit, the link ends with their reason.
  expected<socket_fd> dial(const transport_address& address, const dial_options& options) override {
    HANSE_TRY(const auto relay, relay_for(address, options.self, options.peer));
    HANSE_TRY(auto ends, make_socket_pair());
    const auto socket = std::make_shared<socket_fd>(std::move(ends.first));
    run_in_actor([this, relay, socket, node = options.peer, link = options.link] {
      const auto id = new_id(relay, node);
      open(id, pipe_on(id, std::move(*socket)), [this, link](const error& why) {
        compat::send(host().self(), host().core().transport, close_link_atom_v, link, why, false);
      });
    });
    return std::move(ends.second);
  }

  void dial_in_actor(const transport_address& address, const identity& peer,
                     const caf::strong_actor_ptr& link) override {
    const auto fail = [this, link](const error& why) {
      compat::send(host().self(), caf::actor_cast<link_actor>(link), close_link_atom_v, why, false);
    };
    const auto relay = relay_for(address, services().self, peer);
    if (!relay) return fail(relay.error());
    const auto id = new_id(*relay, peer);
    auto pipe = std::make_unique<memory_pipe>();
    pipe->to_link = host().open_stream(link, output_of(id));
    open(id, std::move(pipe), fail);
  }

  expected<unit> on_node_message(const inbound& in) override {
    HANSE_TRY(const auto m, circuit_message::decode(in.message.body.view()));
    if (!m.is_forwarded) return forwarder_->take(host(), in, m);
    const circuit_id id{in.peer, m.other, m.number};
    const auto i = circuits_.find(id);
    if (i != circuits_.end()) return take(i, m);
    if (m.what != kind::open) return ok(); // it has ended, and its close is on the way to the other end
    auto done = take_new(id);
    done ? host().respond(in.message) : send_close(id, done.error());
    return done;
  }

  void on_link_lost(const identity& node) override {
    forwarder_->link_lost(host(), node);
    for (auto i = circuits_.lower_bound({node, {}, 0}); i != circuits_.end() && i->first.relay == node;)
      end(i++, {errc::link_closed, "the link to it has ended"});
  }

private:
  using kind = circuit_message::kind;
  using failure_handler = std::function<void(const error&)>;

  struct circuit_id {
    identity relay, node;
    std::uint64_t number = 0;
    friend auto operator<=>(const circuit_id&, const circuit_id&) = default;
  };

  enum class stage : std::uint8_t {
    open,
    closed, ///< the link still gets what has arrived
    failed, ///< the link has been told the reason, and closes the pipe itself
  };

  struct circuit {
    std::unique_ptr<circuit_pipe> pipe;
    failure_handler fail = {}; ///< at the dialling end, until the other end has sent something
    circuit_flow flow = {};
    stage at = stage::open;
    std::optional<time_ms> full_since = {}; ///< of the window
  };
  using circuit_map = std::map<circuit_id, circuit>;

  /// Advertises each relay with its address, if that is known. A caller may refuse a private address and still have a
  /// link to the relay, so such a relay is also advertised without it. If only one of the two fits into the advert, a
  /// relay from `tickets` has its address.
  void advertise(node_options& options) const {
    std::vector<std::string> first, second;
    for (const auto& relay : own_relays_) {
      const auto bare = circuit_through(relay), located = located_circuit(relay, options.peers);
      const auto address = parse_transport_address(located);
      if (!address || !is_private(classify(*address))) {
        first.push_back(address ? located : bare);
        continue;
      }
      const bool is_by_ticket = !located_circuit(relay, options.relay.tickets).empty();
      first.push_back(is_by_ticket ? located : bare);
      second.push_back(is_by_ticket ? bare : located);
    }
    first.insert(first.end(), second.begin(), second.end());
    const auto used = (options.advertise.empty() ? options.listen : options.advertise).size();
    const auto free_slots = advert_addresses_max - std::min(advert_addresses_max, used + options.advertise_too.size());
    first.resize(std::min(first.size(), std::max(free_slots, options.relay.tickets.size())));
    options.advertise_too.insert(options.advertise_too.begin(), first.begin(), first.end());
  }

  static expected<identity> relay_for(const transport_address& address, const identity& self, const identity& peer) {
    HANSE_TRY(const auto relay, identity::parse(relay_of(address)));
    if (relay == self) return error{errc::unreachable, "it is behind a NAT, and has no link to this node, its relay"};
    if (relay == peer) return error{errc::unreachable, "a circuit needs a third node"};
    return relay;
  }

  circuit_id new_id(const identity& relay, const identity& node) const {
    return {relay, node, services().random().below(wire_number_max)};
  }

  bool is_own(const identity& relay) const { return std::ranges::count(own_relays_, relay) > 0; }

  std::unique_ptr<circuit_pipe> pipe_on(const circuit_id& id, socket_fd socket) {
    if (!poller_) poller_ = std::make_shared<socket_poller>(thread_hooks_of(host().core().system));
    return std::make_unique<socket_pipe>(poller_, std::move(socket), [this, id](std::uint64_t) {
      run_in_actor([this, id] {
        if (const auto i = circuits_.find(id); i != circuits_.end()) serve(i);
      });
    });
  }

  transport_host::byte_sink output_of(const circuit_id& id) {
    return [this, id](byte_view data) {
      const auto i = circuits_.find(id);
      if (i == circuits_.end()) return;
      static_cast<memory_pipe&>(*i->second.pipe).take_from_link(data);
      serve(i);
    };
  }

  void open(const circuit_id& id, std::unique_ptr<circuit_pipe> pipe, const failure_handler& fail) {
    if (const auto place = take_place(id.relay, true); !place) return fail(place.error());
    const auto ttl_ms = services().gauge_of(id.relay) ? ttl_default_ms : circuit_dial_ms;
    host().ask_over_link(id.relay, head_of(id).encoded(), ttl_ms, [this, id](const error& why) {
      if (why == errc::permission_denied) services().note_refusal({id.relay, services().self, {}, why.detail});
      if (const auto i = circuits_.find(id); i != circuits_.end() && is_refusal_of_open(why)) end(i, why);
    });
    serve(circuits_.emplace(id, circuit{std::move(pipe), fail}).first);
  }

  /// Any peer can claim to be a relay, and invent any number of nodes. So all but this node's relays are one source.
  expected<unit> take_new(const circuit_id& id) {
    HANSE_CHECK(take_place(id.relay, is_own(id.relay)));
    auto pipe = accept_pipe(id, is_own(id.relay) ? circuit_through(id.relay) : std::string{circuit_traits.scheme});
    if (!pipe) {
      places_.give_back(id.relay);
      return pipe.error();
    }
    serve(circuits_.emplace(id, circuit{std::move(*pipe)}).first);
    return ok();
  }

  expected<std::unique_ptr<circuit_pipe>> accept_pipe(const circuit_id& id, std::string source) {
    if (is_simulated_) {
      auto pipe = std::make_unique<memory_pipe>();
      pipe->to_link = host().accept_stream(output_of(id));
      return std::unique_ptr<circuit_pipe>{std::move(pipe)};
    }
    HANSE_TRY(auto ends, make_socket_pair());
    HANSE_CHECK(arrive({std::move(ends.second), std::move(source)}));
    return pipe_on(id, std::move(ends.first));
  }

  expected<unit> take_place(const identity& relay, bool is_established) {
    const auto now = services().now_ms();
    for (auto next = circuits_.begin(); next != circuits_.end() && !places_.has_room(relay, 1, is_established);) {
      const auto i = next++;
      if (!i->second.full_since || now < *i->second.full_since + circuit_stall_ms) continue;
      send_close(i->first, errc::timed_out);
      erase(i);
    }
    if (!places_.take(relay, 1, is_established)) return error{errc::table_full, "too many circuits"};
    return ok();
  }

  expected<unit> take(circuit_map::iterator i, const circuit_message& m) {
    auto& c = i->second;
    if (c.at != stage::open) return ok();
    if (m.what == kind::close) {
      end(i, m.reason());
    } else if (m.what == kind::ack && take_ack(i->first.relay, c.flow, m)) {
      serve(i);
    } else if (m.what == kind::data && c.flow.receive(m.value, m.data.size())) {
      c.fail = {};
      serve(i, to_bytes(m.data));
    } else {
      const error why{errc::bad_value, "a message of the circuit is missing, or beyond its window"};
      send_close(i->first, why);
      end(i, why);
      return why;
    }
    return ok();
  }

  bool take_ack(const identity& relay, circuit_flow& flow, const circuit_message& m) {
    const auto ack = m.ack();
    if (!ack || !flow.take(*ack, services().now_ms())) return false;
    if (flow.asked() > 0 && grants_.take(relay, flow.asked(), services().capacity().nodes->is_established(relay)))
      flow.grant();
    return true;
  }

  /// Nothing more travels through the relay.
  void end(circuit_map::iterator i, const error& why) {
    auto& [id, c] = *i;
    if (c.at != stage::open) return;
    services().log(
        why == errc::link_closed ? log_level::debug : log_level::info, "circuit_closed",
        {{"relay", to_short_string(id.relay)}, {"peer", to_short_string(id.node)}, {"reason", to_string(why)}});
    c.at = c.fail ? stage::failed : stage::closed;
    if (c.fail) c.fail({errc::unreachable, "through the relay " + to_short_string(id.relay) + ": " + to_string(why)});
    serve(i);
  }

  void erase(circuit_map::iterator i) {
    i->second.pipe->close();
    places_.give_back(i->first.relay);
    if (const auto granted = i->second.flow.granted() - circuit_window_min) grants_.give_back(i->first.relay, granted);
    circuits_.erase(i);
  }

  /// Writes `data` and what is left of earlier data to the link, and reads from it as far as the window allows.
  void serve(circuit_map::iterator i, bytes data = {}) {
    auto& [id, c] = *i;
    c.pipe->write(std::move(data));
    if (c.at == stage::closed) return c.pipe->is_drained() ? erase(i) : c.pipe->wait(false);
    if (c.at == stage::failed) return discard_output(i);
    if (const auto ack = c.flow.next_ack(c.pipe->pending()))
      host().tell_over_link(id.relay, head_of(id).encoded_with(*ack));
    const auto now = services().now_ms();
    while (const auto credit = c.flow.room()) {
      c.full_since.reset();
      const auto read = c.pipe->read(std::min<std::size_t>(credit, circuit_data_max));
      if (!read) {
        send_close(id, errc::link_closed);
        return erase(i);
      }
      if (read->empty()) return c.pipe->wait(true);
      const circuit_message m{false, id.node, id.number, kind::data, c.flow.send(read->size(), now), *read};
      host().tell_over_link(id.relay, m.encoded());
    }
    if (!c.full_since) c.full_since = now;
    c.pipe->wait(false);
  }

  void discard_output(circuit_map::iterator i) {
    auto read = i->second.pipe->read(circuit_data_max);
    while (read && !read->empty()) read = i->second.pipe->read(circuit_data_max);
    read ? i->second.pipe->wait(true) : erase(i);
  }

  static circuit_message head_of(const circuit_id& id) { return {false, id.node, id.number}; }

  void send_close(const circuit_id& id, const error& why) {
    host().tell_over_link(id.relay, head_of(id).encoded_with(why));
  }

  const bool is_simulated_;
  std::vector<identity> own_relays_;
  std::optional<circuit_forwarder> forwarder_;
  std::shared_ptr<socket_poller> poller_; ///< made with the first socket
  circuit_map circuits_;
  quota<> places_{circuits_max, circuits_per_relay_max}; ///< of `circuits_`, by relay
  quota<> grants_{circuit_grants_max};                   ///< by relay
};

} // namespace

std::shared_ptr<basic_transport> make_circuit_transport(bool is_simulated) {
  return std::make_shared<circuit_transport>(is_simulated);
}

} // namespace hanse::internal
