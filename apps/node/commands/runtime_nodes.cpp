// The control commands about the node, its peers, and the engines that it knows.
#include "hanse/node/commands/runtime_nodes.hpp"

#include "hanse/actors/name_bindings.hpp"
#include "hanse/control/requests/nodes.hpp"
#include "hanse/node/commands/await_disk.hpp"
#include "hanse/node/commands/names.hpp"
#include "hanse/node/commands/paged_list.hpp"
#include "hanse/node/commands/runtime_commands.hpp"
#include "hanse/transport/pool/address.hpp"
#include "hanse/transport/router/release.hpp"

#include <unistd.h>

namespace hanse::app {
namespace {

std::vector<std::string> without_weights(const std::vector<weighted_address>& addresses) {
  std::vector<std::string> texts;
  for (const auto& a : addresses) texts.push_back(a.address);
  return texts;
}

expected<status_request::reply> status(const node_parts& n, const node_config& config, const node_life& life,
                                       const status_request&) {
  HANSE_TRY(const auto peers, n.node->peers());
  HANSE_TRY(const auto engines, n.node->local_engines());
  const auto uptime = std::chrono::duration_cast<std::chrono::milliseconds>(steady_now() - life.started());
  return status_request::reply{.name = n.node->advert().name,
                               .id = n.node->id(),
                               .addresses = without_weights(n.node->advert().addresses),
                               .ticket = n.node->ticket(),
                               .version = HANSE_VERSION,
                               .pid = static_cast<std::uint32_t>(::getpid()),
                               .uptime_ms = static_cast<std::uint64_t>(uptime.count()),
                               .engines = engines.size(),
                               .peers = peers.size(),
                               .links =
                                   static_cast<std::uint64_t>(std::ranges::count(peers, true, &peer_info::connected)),
                               .control_socket = config.control.socket,
                               .data_dir = config.data_dir};
}

/// Returns the first address of a peer that fits its link. A direct link through a NAT may have none.
std::string address_of_link(const peer_info& p) {
  const auto fits = [&p](const weighted_address& a) {
    const auto parsed = parse_transport_address(a.address);
    if (!p.connected || !parsed) return !p.connected;
    return (parsed->form == address_form::relayed) == p.load.is_relayed;
  };
  const auto found = std::ranges::find_if(p.addresses, fits);
  return found == p.addresses.end() ? std::string{} : found->address;
}

listed_peer listing_of(const peer_info& p) {
  listed_peer listed{.id = p.id,
                     .name = p.name,
                     .addresses = without_weights(p.addresses),
                     .connected = p.connected,
                     .relayed = p.load.is_relayed,
                     .permanent = p.pinned,
                     .added = p.is_added,
                     .known = p.is_known,
                     .trust = p.trust,
                     .reputation = p.reputation,
                     .rtt_us = p.measured.rtt_us,
                     .throughput = p.measured.bytes_per_second,
                     .clock_ahead_ms = p.load.clock_ahead_ms,
                     .sent = p.load.bytes_out,
                     .received = p.load.bytes_in,
                     .messages_sent = p.load.messages_out,
                     .messages_received = p.load.messages_in,
                     .queued = p.load.queued_messages,
                     .queued_bytes = p.load.queued_bytes};
  constexpr std::array kinds{"stranger", "established", "added", "own"};
  listed.kind = kinds.at(std::to_underlying(p.kind));
  if (const auto address = address_of_link(p); !address.empty()) {
    listed.address = address;
    listed.transport = address.substr(0, address.find(':'));
  }
  if (p.trouble.code != errc::none) listed.trouble = to_string(p.trouble);
  if (p.measured.loss_ppm) listed.loss = *p.measured.loss_ppm / 1e6;
  if (p.load.measured_ms != 0) listed.measured_ms = p.load.measured_ms;
  return listed;
}

expected<peers_request::reply> peers(const node_parts& n, const peers_request& r) {
  HANSE_TRY(const auto peers, n.node->peers());
  const auto key_of = [](const peer_info& p) { return to_hex(p.id.wire()); };
  peers_request::reply page;
  page.continue_after = fill_page(page.peers, peers, r.after, key_of, [](const peer_info& p) { return listing_of(p); });
  return page;
}

/// Lists the engines that the node knows, local ones first.
expected<engines_request::reply> engines(const node_parts& n, const engines_request& r) {
  HANSE_TRY(const auto meant, r.called ? resolve_engine(n, *r.called) : identity{});
  HANSE_TRY(auto known, n.node->engines());
  if (meant) std::erase_if(known, [&meant](const engine_info& e) { return e.id != meant; });
  std::ranges::stable_sort(known, std::greater{}, &engine_info::local);
  if (r.count && *r.count < known.size()) known.resize(*r.count);
  HANSE_TRY(const auto local, n.node->local_engines());
  HANSE_TRY(const auto peers, n.node->peers());
  std::map<identity, std::string> types, node_names{{n.node->id(), n.node->advert().name}};
  for (const auto& e : local) types.emplace(e.id, e.type);
  for (const auto& p : peers) node_names.emplace(p.id, p.name);
  HANSE_TRY(const auto ranks, standings_of(n, peers));
  const auto key_of = [](const engine_info& e) { return (e.local ? "0" : "1") + to_hex(e.id.wire()); };
  engines_request::reply page;
  page.continue_after = fill_page(page.engines, known, r.after, key_of, [&](const engine_info& e) {
    const auto type = types.find(e.id);
    const auto is_here = type != types.end();
    return listed_engine{.id = e.id,
                         .name = e.name,
                         .type = is_here ? std::optional{type->second} : std::nullopt,
                         .node = e.node,
                         .node_name = node_names[e.node],
                         .protocols = e.protocols,
                         .version = e.version,
                         .standing = static_cast<std::uint8_t>(standing_of(e, ranks)),
                         .local = is_here,
                         .present = e.is_present,
                         .state = is_here ? "running" : "advertised"};
  });
  return page;
}

expected<add_request::reply> add(const node_parts& n, const add_request& r) {
  if (const auto given = parse_ticket(r.ticket))
    if (const auto fits = internal::check_release(given->value); !fits)
      return error{fits.code(), fits.error().detail + ", and add the ticket that it prints then"};
  HANSE_TRY(const auto before, n.node->peers());
  HANSE_TRY(const auto id, n.node->add(r.ticket));
  HANSE_CHECK(await_disk(n));
  HANSE_TRY(const auto after, n.node->peers());
  const auto found = std::ranges::find(after, id, &peer_info::id);
  const auto added = found == after.end() ? peer_info{} : *found;
  const bool is_fresh = std::ranges::none_of(before, [&](const auto& p) { return p.id == id && p.is_added; });
  return add_request::reply{id, added.name, without_weights(added.addresses), is_fresh};
}

/// Forgets a peer with the names that are bound to its engines, or else only a name.
expected<forget_request::reply> forget(const node_parts& n, const forget_request& r) {
  const auto id = resolve_node(n, r.who);
  HANSE_TRY(const auto before, n.node->peers());
  const bool is_peer = id && std::ranges::contains(before, *id, &peer_info::id);
  if (const auto bound = binding_of(*n.node, r.who); bound && !is_peer) {
    unbind_names(*n.node, bound->engine);
    HANSE_CHECK(await_disk(n));
    return forget_request::reply{bound->engine, r.who};
  }
  if (!id) return id.error();
  HANSE_CHECK(n.node->forget(*id));
  unbind_names(*n.node, *id);
  HANSE_TRY(const auto peers, n.node->peers());
  const bool is_known = std::ranges::any_of(peers, [&id](const peer_info& p) { return p.id == *id && p.is_known; });
  return forget_request::reply{*id, name_of(n, *id), is_known};
}

expected<trust_request::reply> trust(const node_parts& n, const trust_request& r) {
  HANSE_TRY(const auto id, resolve_node(n, r.who));
  HANSE_CHECK(n.node->set_trust(id, r.trust));
  HANSE_CHECK(await_disk(n));
  return trust_request::reply{id, r.trust};
}

} // namespace

counters_request::reply counters_of(const node_parts& n) {
  const auto& c = n.node->services().counters;
  return {.drops = c.drops(),
          .messages = {c.sent.value, c.received.value, c.delivered.value},
          .bundles = {c.bundles_sent.value, c.bundles_received.value, c.relayed.value},
          .batches = {c.batches_sent.value, c.batches_received.value},
          .wire_bytes = {c.bytes_sent.value, c.bytes_received.value}};
}

command_table node_commands(const node_parts& n, const node_config& config, const node_life& life) {
  return {serve<status_request>(status, n, config, life),
          serve<peers_request>(peers, n),
          serve<engines_request>(engines, n),
          serve<counters_request>([&n](const counters_request&) { return counters_of(n); }),
          serve<add_request>(add, n),
          serve<forget_request>(forget, n),
          serve<trust_request>(trust, n)};
}

} // namespace hanse::app
