// See internal/builtin_transports.hpp.
#include "hanse/actors/carriers/internal/builtin_transports.hpp"

#include "hanse/actors/carriers/spool_shell.hpp"
#include "hanse/actors/transport/datagram_shell.hpp"
#include "hanse/actors/transport/internal/listeners.hpp"
#include "hanse/actors/transport/internal/memory_transports.hpp"

#include <algorithm>
#include <unistd.h>

namespace hanse::internal {

namespace {

constexpr std::size_t relay_tickets_max = 3; ///< each may need two of the addresses in an advert

address_range range_of(const std::string& text) {
  const auto address = parse_transport_address(text);
  return address ? classify(*address) : address_range::unusable;
}

/// Whether an address says where its relay listens.
bool locates_relay(const weighted_address& a) {
  const auto address = parse_transport_address(a.address);
  return address && !relay_location_of(*address).empty();
}

class tcp_transport final : public stream_transport, public listener_record {
public:
  transport_traits traits() const override { return tls_traits; }

  expected<transport_listener> listen(const transport_address& address) override {
    // "::" takes IPv4, too, so the two wildcards would collide.
    const auto ipv4 =
        std::ranges::find(ipv4_listeners_, address.port, [](const auto& open) { return open.second.port; });
    const bool has_ipv4 = ipv4 != ipv4_listeners_.end();
    if (has_ipv4 && ipv4->second.host == "::" && address.host == "0.0.0.0") return transport_listener{address, {}};
    HANSE_TRY(auto socket, listen_tcp(address.host, address.port, has_ipv4));
    auto actual = address;
    actual.port = local_port(socket);
    if (is_link_local_ipv6(address.host)) actual.host = local_host(socket); // with the name of its interface
    if (takes_ipv4(socket, actual.port)) ipv4_listeners_[to_string(actual)] = {local_host(socket), actual.port};
    return transport_listener{std::move(actual), std::move(socket)};
  }

  void forget_listener(const std::string& address) override { ipv4_listeners_.erase(address); }

  expected<socket_fd> dial(const transport_address& address, const dial_options& options) override {
    return connect_tcp(address.host, address.port, options.timeout_ms, options.cancelled, options.private_allowed);
  }

private:
  std::map<std::string, ip_endpoint> ipv4_listeners_; ///< those that take IPv4, by their address
};

class unix_transport final : public stream_transport {
public:
  transport_traits traits() const override { return unix_traits; }

  expected<transport_listener> listen(const transport_address& address) override {
    HANSE_TRY(auto socket, listen_unix(address.host));
    paths_.push_back(address.host);
    return transport_listener{address, std::move(socket)};
  }

  void stop_listening() override {
    for (const auto& path : std::exchange(paths_, {})) ::unlink(path.c_str());
  }

  expected<socket_fd> dial(const transport_address& address, const dial_options&) override {
    return connect_unix(address.host);
  }

private:
  std::vector<std::string> paths_;
};

} // namespace

transport_list builtin_transports_for(const node_options& options, node_tuning& tuning) {
  const auto allows = [&tuning](const transport_traits& t) { return tuning.schemes.contains(t.scheme); };
  const auto names = [&options](const transport_traits& t) {
    return std::ranges::count(options.schemes, t.scheme) > 0;
  };
  const auto listens = [&options](const transport_traits& t) { return !options.listen_at(t.scheme).empty(); };
  transport_list all{std::make_shared<tcp_transport>(), std::make_shared<unix_transport>()};

  if (options.memory || listens(mem_traits)) all.push_back(make_mem_transport(options.memory));
  // In the simulator, mem:// stands for tls:// and unix://. A node that may only use other transports does not get it.
  const bool has_own_only = !options.transports.empty() && !allows(tls_traits) && !allows(unix_traits);
  if (options.memory && !(options.memory->wires && has_own_only)) tuning.schemes.emplace(mem_traits.scheme);

  const auto& relay = options.relay;
  if (listens(spool_traits))
    all.push_back(std::make_shared<spool_shell>(
        spool_options{.life_ms = time_ms{1000} * options.spool.life_s, .scan_ms = options.spool.scan_ms}));
  auto* wires = options.memory ? options.memory->wires : nullptr;
  if (wires) {
    wires->has_relays |= relay.forwards || !relay.through.empty();
    if (!wires->has_relays) tuning.schemes.erase(std::string{circuit_traits.scheme});
    tuning.schemes.erase(std::string{punch_traits.scheme});
  }
  if (allows(circuit_traits)) all.push_back(make_circuit_transport(wires != nullptr));
  if (allows(punch_traits)) all.push_back(make_punch_transport(relay));
  if (names(dtls_traits) || listens(dtls_traits)) {
    all.push_back(std::make_shared<datagram_shell>(std::make_unique<datagram_sockets>()));
    tuning.schemes.emplace(dtls_traits.scheme);
  }
  return all;
}

expected<unit> add_relay_tickets(node_options& options, const node_tuning& tuning) {
  const auto refuse = [](const std::string& why) { return error{errc::bad_config, "relay.tickets: " + why}; };
  auto& relay = options.relay;
  if (relay.tickets.size() > relay_tickets_max) return refuse("expected at most three");
  for (const auto& ticket : relay.tickets) {
    const auto advert = parse_ticket(ticket);
    if (!advert) return refuse(to_string(advert.error()));
    if (!tuning.schemes.contains(circuit_traits.scheme)) return refuse(R"(add "circuit" to "schemes")");
    if (advert->value.addresses.empty()) return refuse("the relay has no address; it must listen on a public one");
    if (std::ranges::count(relay.through, advert->value.node) == 0) relay.through.push_back(advert->value.node);
    options.peers.push_back(ticket);
  }
  return ok();
}

void drop_loopback_addresses(std::vector<weighted_address>& addresses) {
  const auto is_loopback = [](const weighted_address& a) { return range_of(a.address) == address_range::loopback; };
  const auto is_distant_relay = [&](const weighted_address& a) { return locates_relay(a) && !is_loopback(a); };
  if (std::ranges::any_of(addresses, is_distant_relay)) std::erase_if(addresses, is_loopback);
}

const std::string& address_for_strangers(const std::vector<weighted_address>& addresses) {
  const auto& first = addresses.front().address;
  const auto relay = std::ranges::find_if(addresses, locates_relay);
  if (relay == addresses.end()) return first;
  const bool is_better = is_private(range_of(first)) && !is_private(range_of(relay->address));
  return is_better || range_of(first) == address_range::simulated ? relay->address : first;
}

} // namespace hanse::internal
