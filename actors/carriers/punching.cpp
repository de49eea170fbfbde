// punch://RELAY: a direct TCP connection between two nodes behind NATs, as in libp2p's DCUtR. The relay tells both
// nodes at once from which address the other one's link comes. Each then connects there from the port of its own link
// to the relay, for which its NAT has a mapping already.
//
// The relay names the address that a node connects to, and a node follows only a relay of its own, or one that it has
// asked itself. Two nodes behind one NAT cannot meet at its public address, as most routers do not turn packets back.
// So at every other attempt, they tell each other their own addresses, which count only within a node's own network.
#include "hanse/actors/carriers/internal/builtin_transports.hpp"

#include "hanse/actors/carriers/internal/stream_arrivals.hpp"
#include "hanse/actors/lan/internal/network_interfaces.hpp"
#include "hanse/actors/sockets/internal/socket_gauge.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"
#include "hanse/transport/carriers/builtin_traits.hpp"

#include <future>

// The messages of `hanse.punch/1.0` are `[1, kind, other, host, port]`:
//
// 1. The dialling node asks the relay (kind 0), and the relay asks the other node (1).
// 2. That node consents if the relay is one of its own, and if it has a link to the dialling node.
// 3. The relay tells the dialling node (2) and the other (3) from which address the other one's link comes.
// 4. For 2.5 s, each node connects there from the port of its link to the relay, and also listens on that port.
//
// At every other attempt, the dialling node adds its private address to kind 0. The relay passes that on only if both
// links come from one IP address. If the address lies in the other node's own network, that node offers its address
// (4), and the relay names these two in step 3.
//
// The handover needs `handover/1.0` in the peer's hello. The dialling side lists `relayed/1.0` in the hello of a
// circuit's link, and `takes-over/1.0` in that of the direct one. Each side then sends new messages on the direct link.
// On the circuit, it sends those that still wait, and then a ping with all bits set. When it has both sent and received
// that ping, it says bye with `duplicate_link`. Only after that link has ended does it deliver what the direct one has
// brought. If the circuit ends in another way, it closes the direct link, too.

namespace hanse::internal {

namespace {

constexpr std::uint32_t punch_ask_ms = 2000; ///< for the other node's consent
constexpr int punch_timeout_ms = 2500;       ///< lets TCP repeat its first packet once
constexpr std::size_t punches_max = 16;      ///< that others have asked for and that run at once; each has a thread
constexpr std::size_t punch_host_max = 64;

struct punch_message {
  enum class kind : std::uint8_t {
    ask,    ///< from the dialling node to the relay
    invite, ///< from the relay to the other node, which consents or refuses
    dial,   ///< from the relay to the dialling node
    accept, ///< from the relay to the other node
    offer,  ///< from the other node to the relay, before it consents to an invitation with an address
  };

  punch_message::kind what = kind::ask;
  identity other;      ///< the node that neither sends nor receives this message
  ip_endpoint at = {}; ///< dial and accept: where `other` is; otherwise the sender's own address, or none

  bytes encoded() const { return encode_array(1U, what, other, at.host, at.port); }

  static expected<punch_message> decode(byte_view body) {
    punch_message m;
    msgpack_reader in{body};
    read_head(in, 5, 1);
    read_values(in, field(m.what, kind::offer), m.other, field(m.at.host, punch_host_max), m.at.port);
    HANSE_CHECK(in.finish());
    return m;
  }
};

class punch_transport final : public arriving_stream_transport {
public:
  explicit punch_transport(const relay_settings& relay) : forwards_(relay.forwards), own_relays_(relay.through) {}

  transport_traits traits() const override { return punch_traits; }

  expected<unit> configure_node(node_options&, node_tuning& tuning) override {
    tuning.pool.addresses.upgrade_scheme = punch_traits.scheme;
    return ok();
  }

  expected<socket_fd> dial(const transport_address& address, const dial_options& options) override {
    HANSE_TRY(const auto relay, identity::parse(address.host));
    const auto promise = std::make_shared<ends_promise>();
    auto told = promise->get_future();
    run_in_actor([this, relay, promise, node = options.peer] { ask_relay(relay, node, promise); });
    while (told.wait_for(std::chrono::milliseconds{50}) != std::future_status::ready)
      if (options.cancelled()) return errc::cancelled;
    HANSE_TRY(const auto ends, told.get());
    return punch_tcp(ends, punch_timeout_ms, options.cancelled);
  }

  expected<unit> on_node_message(const inbound& in) override {
    HANSE_TRY(const auto m, punch_message::decode(in.message.body.view()));
    if (m.what == kind::ask) return introduce(in, m);
    if (m.what == kind::offer) return take_offer(in.peer, m);
    if (m.what == kind::dial) return take_dial(in.peer, m);
    if (std::ranges::count(own_relays_, in.peer) == 0)
      return error{errc::permission_denied, "this node punches holes only through its own relays"};
    if (*running_ >= punches_max) return error{errc::queue_full, "this node punches too many holes at the moment"};
    return m.what == kind::invite ? consent(in, m) : take_accept(in.peer, m);
  }

  void stop_listening() override { *has_stopped_ = true; }

private:
  using kind = punch_message::kind;
  using ends_promise = std::promise<expected<tcp_ends>>;

  expected<tcp_ends> ends_of_link(const identity& node) const {
    const auto gauge = std::dynamic_pointer_cast<const socket_gauge>(services().gauge_of(node));
    if (!gauge || gauge->ends().remote.host.empty())
      return error{errc::unreachable, "no direct link over TCP to " + to_short_string(node)};
    return gauge->ends();
  }

  bool is_next_door(const ip_endpoint& at) const {
    const auto range = classify_ip(at.host);
    if (!range || *range != address_range::private_use) return false;
    const auto own = machine_addresses(services());
    return own && is_in_own_network(at.host, *own);
  }

  /// The relay's address counts as advertised.
  expected<tcp_ends> ends_towards(const identity& relay, ip_endpoint remote) const {
    HANSE_CHECK(check_resolved(remote.host, host().core().allow_private || is_next_door(remote)));
    HANSE_TRY(const auto link, ends_of_link(relay));
    // A link-local address comes with the relay's zone. Here, it lies behind the interface that leads to the relay.
    const auto zone_at = [](const std::string& host) { return std::min(host.find('%'), host.size()); };
    if (is_link_local_ipv6(remote.host))
      remote.host = remote.host.substr(0, zone_at(remote.host)) + link.local.host.substr(zone_at(link.local.host));
    return tcp_ends{link.local, std::move(remote)};
  }

  // --- the dialling node ---

  void ask_relay(const identity& relay, const identity& node, const std::shared_ptr<ends_promise>& promise) {
    const auto link = ends_of_link(relay);
    if (!link) return promise->set_value(link.error());
    if (tried_next_door_.size() >= punches_max * punches_max) tried_next_door_.clear();
    const bool tells_address = tried_next_door_.erase(node) == 0 && is_next_door(link->local);
    if (tells_address) tried_next_door_.insert(node);
    if (!asked_.emplace(std::pair{relay, node}, promise).second)
      return promise->set_value(error{errc::unreachable, "an earlier attempt has not ended yet"});
    host().ask(relay, punch_message{kind::ask, node, tells_address ? link->local : ip_endpoint{}}.encoded(),
               2 * punch_ask_ms, [this, relay, node](const error& why) {
                 if (const auto open = asked_.extract({relay, node}))
                   open.mapped()->set_value(
                       error{errc::unreachable, "the relay arranges no direct link: " + to_string(why)});
               });
  }

  expected<unit> take_dial(const identity& relay, const punch_message& m) {
    const auto open = asked_.extract({relay, m.other});
    if (!open) return error{errc::not_found, "this node has not asked for that"};
    open.mapped()->set_value(ends_towards(relay, m.at));
    return ok();
  }

  // --- the relay ---

  /// The dialling node learns the other's address only if that node consents.
  expected<unit> introduce(const inbound& in, const punch_message& m) {
    if (!forwards_) return error{errc::permission_denied, "this node relays nothing"};
    HANSE_TRY(const auto here, ends_of_link(in.peer));
    HANSE_TRY(const auto there, ends_of_link(m.other));
    if (introductions_.take_for(services().account_of(in.peer), host().now()) != 0) return errc::rate_limited;
    auto request = in.message;
    request.body = {};
    const auto own = here.remote.host == there.remote.host ? m.at : ip_endpoint{};
    if (!own.host.empty()) offers_[{m.other, in.peer}] = {};
    host().ask(m.other, punch_message{kind::invite, in.peer, own}.encoded(), punch_ask_ms,
               [this, request, other = m.other, own, from = here.remote, to = there.remote](const error& why) {
                 const auto offer = offers_.extract({other, request.source});
                 const bool is_local = offer && !offer.mapped().host.empty();
                 if (why == errc::none) {
                   host().tell(other, punch_message{kind::accept, request.source, is_local ? own : from}.encoded());
                   host().tell(request.source,
                               punch_message{kind::dial, other, is_local ? offer.mapped() : to}.encoded());
                 }
                 host().respond(request, why);
               });
    return ok();
  }

  expected<unit> take_offer(const identity& node, const punch_message& m) {
    const auto open = offers_.find({node, m.other});
    if (open == offers_.end()) return error{errc::not_found, "this relay has not asked for that"};
    open->second = m.at;
    return ok();
  }

  // --- the other node ---

  expected<unit> consent(const inbound& in, const punch_message& m) {
    if (!services().gauge_of(m.other)) return error{errc::permission_denied, "this node has no link to that one"};
    if (consents_.take_for(services().account_of(m.other), host().now()) != 0) return errc::rate_limited;
    if (const auto link = ends_of_link(in.peer); link && is_next_door(m.at))
      host().tell(in.peer, punch_message{kind::offer, m.other, link->local}.encoded());
    host().respond(in.message);
    return ok();
  }

  expected<unit> take_accept(const identity& relay, const punch_message& m) {
    HANSE_TRY(const auto ends, ends_towards(relay, m.at));
    if (accepts_.take_for(services().account_of(relay), host().now()) != 0) return errc::rate_limited;
    ++*running_;
    const caf::weak_actor_ptr actor{host().self()->ctrl()};
    run_in_background(host().core().system, [this, ends, actor, running = running_, has_stopped = has_stopped_] {
      auto made = punch_tcp(ends, punch_timeout_ms, [&has_stopped] { return has_stopped->load(); });
      --*running;
      const auto alive = actor.lock();
      if (!made || !alive) return; // the dialling node logs the failure
      run_in(alive, [this, socket = std::make_shared<socket_fd>(std::move(*made))] {
        auto source = source_network(*socket);
        if (const auto taken = arrive({std::move(*socket), std::move(source)}); !taken)
          services().refuse("link_refused", {}, taken.error());
      });
    });
    return ok();
  }

  const bool forwards_;
  const std::vector<identity> own_relays_;
  std::map<std::pair<identity, identity>, std::shared_ptr<ends_promise>> asked_; ///< by relay and node; one for a dial
  std::set<identity> tried_next_door_;                          ///< nodes that got this node's own address last time
  std::map<std::pair<identity, identity>, ip_endpoint> offers_; ///< by the invited node and the dialling one
  rate_limiter introductions_{{128, 2048, 60'000}};             ///< by the node that asks
  rate_limiter consents_{{6, 256, 60'000}};                     ///< likewise
  rate_limiter accepts_{{256, 1024, 60'000}};                   ///< by relay
  const std::shared_ptr<std::atomic<std::size_t>> running_ = std::make_shared<std::atomic<std::size_t>>(0);
  const std::shared_ptr<std::atomic<bool>> has_stopped_ = std::make_shared<std::atomic<bool>>(false);
};

} // namespace

std::shared_ptr<basic_transport> make_punch_transport(const relay_settings& relay) {
  return std::make_shared<punch_transport>(relay);
}

} // namespace hanse::internal
