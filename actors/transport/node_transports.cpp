// See internal/node_transports.hpp.
#include "hanse/actors/transport/internal/node_transports.hpp"

#include "hanse/actors/base/internal/ask.hpp"
#include "hanse/actors/transport/internal/memory_transports.hpp"
#include "hanse/protocols/wire/codec.hpp"
#include "hanse/protocols/wire/replay_window.hpp"

#include <algorithm>

namespace hanse::internal {

namespace {

/// The least `payload_max` of a message_transport. The adverts in a bundle may take half of it.
constexpr std::size_t sealed_size_min = std::size_t{32} * 1024;

error bad_transport(std::string_view scheme, const std::string& why) {
  return {errc::bad_config, "the transport \"" + std::string{scheme} + "\": " + why};
}

/// Returns what the router may rely on. The node encrypts links itself, and sealed messages have no forward secrecy,
/// whatever a transport claims.
expected<transport_traits> checked_traits(const basic_transport& transport) {
  auto traits = transport.traits();
  const std::string scheme{traits.scheme};
  if (const auto sample = parse_transport_address(scheme + "://", {}); !sample || sample->scheme != scheme)
    return bad_transport(scheme, "expected a scheme of at most 16 characters: a-z, then also 0-9 + - .");
  if (traits.form == address_form::opaque)
    return bad_transport(scheme, "its traits must name the form of its addresses");
  if (!traits.protocol.empty() && !parse_protocol_id(std::string{traits.protocol} + "/1"))
    return bad_transport(scheme, "expected the name of a protocol, without a version");
  traits.is_stream = dynamic_cast<const stream_transport*>(&transport) != nullptr;
  traits.is_encrypted = traits.is_stream || (traits.is_encrypted && traits.reach == transport_reach::session);
  if (traits.is_stream) {
    traits.reach = transport_reach::address;
    return traits;
  }
  if (!dynamic_cast<const message_transport*>(&transport))
    return bad_transport(scheme, "expected a stream_transport or a message_transport");
  if (traits.payload_max < sealed_size_min)
    return bad_transport(scheme, "its payload_max must be at least " + std::to_string(sealed_size_min));
  if (traits.reach == transport_reach::courier && traits.protocol.empty())
    return bad_transport(scheme, "a courier must name the protocol by which nodes advertise it");
  return traits;
}

error unknown_scheme(const std::string& key, const std::string& scheme, std::span<const transport_traits> known) {
  std::string names;
  for (const auto& traits : known) names += (names.empty() ? "" : ", ") + std::string{traits.scheme};
  return {errc::bad_config, key + ": this node has no transport \"" + scheme + "\", only " + names +
                                "; add the plug-in or the transport that serves it"};
}

/// The router keeps one table of sessions, and one of couriers.
expected<unit> check_reach(const transport_traits& added, const node_transports& others, const node_tuning& tuning) {
  for (const auto& other : others.all)
    if (added.reach != transport_reach::address && added.reach == other.traits.reach &&
        tuning.schemes.contains(other.traits.scheme))
      return bad_transport(added.scheme, "\"" + std::string{other.traits.scheme} +
                                             "\" has the same reach; leave one of them out of \"schemes\"");
  return ok();
}

expected<unit> start_transport(node& n, const node_transports::entry& e) {
  HANSE_CHECK(ask<unit>(*n.core(), e.host, resume_atom_v));
  if (!e.traits.protocol.empty())
    HANSE_CHECK(n.register_service(std::string{e.traits.protocol}, caf::actor_cast<service_actor>(e.host)));
  if (e.traits.is_stream) return ok();
  return n.register_carrier(std::string{e.traits.scheme}, caf::actor_cast<carrier_actor>(e.host));
}

} // namespace

expected<message_id> floor_since_start(const node_core& core) {
  HANSE_TRY(const auto clock, ask<std::vector<record>>(core, core.store, load_atom_v, std::string{"clock"}));
  for (const auto& r : clock) {
    if (as_text(r.key) != "mark") continue;
    msgpack_reader in{r.value};
    const auto mark = in.unsigned_integer();
    if (in.finish()) return floor_at_start(mark, core.services->now_ms());
  }
  return message_id{0};
}

expected<node_transports> node_transports::make(const transport_list& built_in, node_options& options,
                                                node_tuning& tuning) {
  node_transports result{{}, builtin_transports()};
  const auto add = [&](std::shared_ptr<basic_transport> transport, transport_traits traits) -> expected<unit> {
    HANSE_CHECK(transport->configure_node(options, tuning));
    const protocol_id protocol{std::string{traits.protocol}, 1, 0};
    if (!protocol.name.empty() && std::ranges::find(options.speaks, protocol) == options.speaks.end())
      options.speaks.push_back(protocol);
    if (options.memory && options.memory->wires && (traits.needs_machine || traits.may_block)) {
      traits.needs_machine = traits.may_block = false;
      transport = make_stand_in(traits, options.memory);
    }
    result.all.push_back({std::move(transport), traits});
    return ok();
  };
  for (const auto& transport : built_in) {
    HANSE_TRY(const auto traits, checked_traits(*transport));
    HANSE_CHECK(add(transport, traits));
  }
  for (const auto& transport : transport_list{options.transports}) { // a copy, because they may change the options
    if (!transport) return error{errc::bad_config, "transports: expected a transport, found null"};
    HANSE_TRY(const auto traits, checked_traits(*transport));
    if (find_transport(traits.scheme, result.known))
      return bad_transport(traits.scheme, "another transport has this scheme");
    result.known.push_back(traits);
    if (options.schemes == node_options{}.schemes) tuning.schemes.emplace(traits.scheme);
    if (!tuning.schemes.contains(traits.scheme)) continue;
    HANSE_CHECK(check_reach(traits, result, tuning));
    HANSE_CHECK(add(transport, traits));
  }
  for (const auto& scheme : options.schemes)
    if (!find_transport(scheme, result.known)) return unknown_scheme("schemes", scheme, result.known);
  for (const auto& text : options.listen)
    if (const auto address = parse_transport_address(text); address && !find_transport(address->scheme, result.known))
      return unknown_scheme("listen", address->scheme, result.known);
  // The address of an engine has the node's first address, so that one must be for links.
  std::stable_partition(options.listen.begin(), options.listen.end(),
                        [&result](const std::string& address) { return result.takes_links(address); });
  return result;
}

void node_transports::spawn_hosts(const std::shared_ptr<node_core>& core, message_id id_floor) {
  for (auto& e : all) e.host = transport_host::spawn(core, e.transport, e.traits, id_floor);
}

expected<std::string> node_transports::listen(const node_core& core, const std::string& address) const {
  if (const auto* e = find(address); e && !e->traits.is_stream)
    return ask<std::string>(core, e->host, listen_atom_v, address);
  return ask<std::string>(core, core.transport, listen_atom_v, address);
}

expected<unit> node_transports::start(node& n, bool couriers) const {
  for (const auto& e : all)
    if ((e.traits.reach == transport_reach::courier) == couriers) HANSE_CHECK(start_transport(n, e));
  return ok();
}

const node_transports::entry* node_transports::find(std::string_view address) const {
  const auto parsed = parse_transport_address(address, {});
  const auto found =
      std::ranges::find_if(all, [&](const entry& e) { return parsed && e.traits.scheme == parsed->scheme; });
  return found == all.end() ? nullptr : &*found;
}

bool node_transports::takes_links(std::string_view address) const {
  const auto* e = find(address);
  return e && e->traits.is_stream;
}

bool node_transports::is_public(std::string_view address) const {
  const auto* e = find(address);
  return !e || e->traits.reach != transport_reach::courier;
}

} // namespace hanse::internal
