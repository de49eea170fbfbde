// See message_scope.hpp.
#include "hanse/actors/engine/handles/message_scope.hpp"

#include "hanse/actors/engine/handles/local_engines.hpp"
#include "hanse/actors/engine/handles/proxy_context.hpp"
#include "hanse/actors/engine/handles/remote_actor.hpp"

#include <caf/actor_registry.hpp>

namespace hanse::internal {

expected<actor_address> address_of_engine(const caf::strong_actor_ptr& actor) {
  const auto* proxy = remote_actor::of(actor);
  if (proxy && proxy->where.at && !proxy->where.ref) return proxy->where;
  if (const auto engine = proxy ? identity{} : engine_info_of(actor).who.id) return actor_address{engine};
  return error{errc::schema_mismatch, "a handle can only be sent through the handle of an engine"};
}

caf::actor_system& message_scope::system() const {
  return context_.system;
}

bool message_scope::is_peer_established() const {
  return context_.services->capacity().nodes->is_established(peer);
}

void message_scope::note_dropped_field(const std::string& type, const std::string& field) {
  if (!is_dry_run_) context_.services->note_dropped_field(type, field);
}

// --- encoding ---

expected<actor_address> message_scope::address_of(const caf::strong_actor_ptr& actor,
                                                  const engine_interface* interface) {
  if (auto* proxy = remote_actor::of(actor)) note_passed(passed, proxy->where.at, proxy->use());
  return told(address_for_receiver(actor, interface, false), actor);
}

void message_scope::expect_in_registry(caf::actor_id id) {
  context_.handles.pin(id);
}

expected<actor_address> message_scope::address_in_registry(const caf::node_id& node, caf::actor_id id,
                                                           bool is_stream_end) {
  auto& handles = context_.handles;
  const auto actor = node == system().node() ? system().registry().get(id) : nullptr;
  HANSE_TRY(const auto address, actor ? told(address_for_receiver(actor, nullptr, is_stream_end), actor)
                                      : written(handles.address_of_unregistered(node, id, is_stream_end,
                                                                                wants_homes() ? &homes : nullptr)));
  note_passed(passed, address.at, handles.lineage_in_use(address, actor ? actor->id() : id, actor));
  return address;
}

expected<actor_address> message_scope::address_for_receiver(const caf::strong_actor_ptr& actor,
                                                            const engine_interface* interface, bool is_stream_end) {
  if (const auto* proxy = remote_actor::of(actor)) return written(proxy->where);
  if (const auto engine = engine_info_of(actor); engine.is_engine() && !is_stream_end) {
    if (through_) through_->introduce(engine.who.id); // so that the receiver's handle need not ask where it runs
    return actor_address{engine.who.id};
  }
  if (!knows_references && interface)
    return context_.handles.lease_engine(actor, *interface, parent.access, parent.handler, parent.guest);
  return written(context_.handles.give_reference(actor));
}

/// Notes the home of the actor that has this address, and returns the address.
expected<actor_address> message_scope::told(expected<actor_address> address, const caf::strong_actor_ptr& actor) {
  if (address && wants_homes()) context_.handles.tell_home(homes, *address, actor);
  return address;
}

/// Returns the address if the receiver can use it.
expected<actor_address> message_scope::written(const actor_address& address) {
  if (!address.at) return error{errc::bad_value, "the handle is that of a caller that takes no messages"};
  if (address.ref && !knows_references)
    return error{errc::unsupported_version, "this receiver only takes handles of engines, and typed handles of local "
                                            "actors whose interface has a HANSE_PROTOCOL"};
  wrote_reference |= static_cast<bool>(address.ref);
  return address;
}

// --- decoding ---

expected<caf::strong_actor_ptr> message_scope::handle_of(const actor_address& address,
                                                         const engine_interface* interface) {
  if (is_dry_run_) return caf::strong_actor_ptr{};
  return context_.handles.handle_of(address, interface, self_, {}, peer, from ? from->of(address.at) : lineage{},
                                    handle_origin::of_message(through_));
}

/// The proxies of one actor share an id, so each goes into the registry under its serial.
caf::actor_id message_scope::put_in_registry(const caf::strong_actor_ptr& actor) {
  const auto* proxy = remote_actor::of(actor);
  const auto key = proxy ? proxy->serial : actor->id();
  context_.handles.pin(key);
  system().registry().put(key, actor);
  return key;
}

bool message_scope::dry_run(const std::function<bool()>& decode) {
  message_scope trial{context_, self_, through_};
  trial.is_dry_run_ = true;
  return decode();
}

} // namespace hanse::internal
