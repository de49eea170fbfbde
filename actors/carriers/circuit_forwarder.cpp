// See internal/circuit_forwarder.hpp.
#include "hanse/actors/carriers/internal/circuit_forwarder.hpp"

namespace hanse::internal {

namespace {

circuit_rates rates_of(const relay_settings& given) {
  return {std::max<std::uint64_t>(1, given.bytes_per_second),
          std::max<std::uint64_t>(1, given.bytes_per_second_in_all)};
}

bool has_link(const transport_host& host, const identity& node) {
  return host.core().services->gauge_of(node) != nullptr;
}

} // namespace

circuit_forwarder::circuit_forwarder(const node_options& options, const node_tuning& tuning)
    : forwards_(options.relay.forwards), serves_strangers_(options.relay.serves_strangers),
      also_knows_(tuning.also_knows), relay_(rates_of(options.relay), options.limits.memory_bytes) {}

bool circuit_forwarder::serves(const node_services& services, const identity& node) const {
  return serves_strangers_ || services.account_of(node).established || (also_knows_ && also_knows_(node));
}

expected<unit> circuit_forwarder::take(transport_host& host, const inbound& in, const circuit_message& m) {
  const bool opens = m.what == circuit_message::kind::open;
  auto done = opens ? open(host, {in.peer, m.other, m.number}) : relay_.take(in.peer, m, out_);
  if (opens && done) host.respond(in.message);
  if (opens && !done) out_.push_back({in.peer, circuit_message{true, m.other, m.number}.encoded_with(done.error())});
  flush(host);
  return done;
}

void circuit_forwarder::link_lost(transport_host& host, const identity& node) {
  relay_.link_lost(node, out_);
  flush(host);
}

expected<unit> circuit_forwarder::open(transport_host& host, const circuit_direction& id) {
  if (!forwards_) return error{errc::permission_denied, "this node relays nothing"};
  if (id.to == id.from || id.to == host.core().services->self || id.to.kind() != identity_kind::individual)
    return error{errc::bad_value, "a circuit leads to a third node"};
  if (auto& services = *host.core().services; !serves(services, id.from) && !serves(services, id.to)) {
    const error why{errc::permission_denied,
                    "the relay knows neither end; run `hanse add` there with the ticket of the "
                    "node behind it, or set relay.serves_strangers"};
    services.log(log_level::info, "circuit_refused",
                 {{"from", to_string(id.from)}, {"to", to_string(id.to)}, {"reason", to_string(why)}});
    services.note_refusal({services.self, id.from, {}, "it knows neither that node nor " + to_string(id.to)});
    return why;
  }
  HANSE_CHECK(relay_.open(id, host.core().services->account_of(id.from).established, host.now(), out_));
  if (has_link(host, id.to)) {
    pass_on_open(host, id, ttl_default_ms);
    return ok();
  }
  compat::request(host.self(), host.core().router, caf::infinite, get_addresses_atom_v, id.to)
      .then([this, &host, id](const std::vector<weighted_address>& addresses, bool) { dial(host, id, addresses); },
            [](const caf::error&) { /* the node stops */ });
  return ok();
}

/// A node that names this relay comes by itself. To dial it through its other relays would go round in circles.
void circuit_forwarder::dial(transport_host& host, const circuit_direction& id,
                             const std::vector<weighted_address>& addresses) {
  const auto self = to_string(host.core().services->self);
  const auto is_here = [&self](const weighted_address& a) { return a.address.find(self) != std::string::npos; };
  if (has_link(host, id.to))
    pass_on_open(host, id, ttl_default_ms);
  else if (addresses.empty())
    end(host, id, {errc::no_address, "that node has no link to the relay, and the relay knows no address of it"});
  else if (std::ranges::any_of(addresses, is_here))
    end(host, id, {errc::unreachable, "that node is behind a NAT, and has no link to its relay at the moment"});
  else if (dials_.take_for(host.core().services->account_of(id.from), host.now()) != 0)
    end(host, id, {errc::rate_limited, "the relay has dialled too many nodes for you; try again in a minute"});
  else
    pass_on_open(host, id, circuit_dial_ms - 1000);
  flush(host);
}

void circuit_forwarder::pass_on_open(transport_host& host, const circuit_direction& id, std::uint32_t ttl_ms) {
  if (!relay_.start(id)) return;
  host.ask(id.to, circuit_message{true, id.from, id.number}.encoded(), ttl_ms, [this, &host, id](const error& why) {
    if (is_refusal_of_open(why)) end(host, id, why);
  });
}

void circuit_forwarder::end(transport_host& host, const circuit_direction& id, const error& why) {
  circuit_relay::messages closes;
  relay_.end(id, why, closes);
  for (auto& [to, body] : closes)
    if (has_link(host, to)) host.tell(to, std::move(body));
}

void circuit_forwarder::flush(transport_host& host) {
  const auto now = host.now();
  relay_.flush(now, out_);
  host.core().services->counters.relayed.inc(out_.size());
  for (auto& [to, body] : std::exchange(out_, {})) host.tell(to, std::move(body));
  timer_.set(host.self(), relay_.next_timer(), now, [this, &host] { flush(host); });
}

} // namespace hanse::internal
