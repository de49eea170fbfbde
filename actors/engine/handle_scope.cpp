// See internal/handle_scope.hpp.
#include "hanse/actors/engine/internal/handle_scope.hpp"

#include "hanse/actors/engine/internal/handle_table.hpp"
#include "hanse/actors/engine/internal/local_engines.hpp"
#include "hanse/actors/engine/internal/remote_actor.hpp"

#include <caf/actor_registry.hpp>

namespace hanse::internal {
namespace {

expected<actor_address> written(const actor_address& address) {
  auto& scope = *handle_scope::now;
  if (!address.at) return error{errc::bad_value, "the handle is that of a caller that takes no messages"};
  if (address.ref && !scope.knows_references)
    return error{errc::unsupported_version, "this receiver only takes handles of engines, and typed handles of local "
                                            "actors whose interface has a HANSE_PROTOCOL"};
  scope.wrote_reference |= static_cast<bool>(address.ref);
  return address;
}

expected<actor_address> address_for_receiver(const caf::strong_actor_ptr& actor, const engine_interface* interface,
                                             bool is_stream_end) {
  const auto* remote = remote_actor::of(actor);
  const auto engine = remote ? local_engine_info{} : engine_info_of(actor);
  auto* scope = handle_scope::now;
  if (remote && remote->where.at && !remote->where.ref) return remote->where;
  if (engine.is_engine() && !is_stream_end) {
    if (scope && scope->in_session) scope->in_session->introduce(engine.who.id); // so that its handle need not ask
    return actor_address{engine.who.id};
  }
  if (!scope && engine.who.id) return actor_address{engine.who.id};
  if (!scope) return error{errc::schema_mismatch, "a handle can only be sent through the handle of an engine"};
  if (remote) return written(remote->where);
  if (const auto& parent = scope->parent; !scope->knows_references && interface)
    return scope->table.lease_engine(actor, *interface,
                                     parent.access ? parent.access->for_child(parent.handler, parent.guest) : nullptr);
  return written(scope->table.give_reference(actor));
}

} // namespace

caf::actor_system* scoped_node::system() {
  return handle_scope::now ? &handle_scope::now->table.system() : nullptr;
}

std::size_t scoped_node::size_max() {
  return handle_scope::now && handle_scope::now->in_session ? session_message_size_max : message_size_max;
}

expected<actor_address> scoped_node::address_of(const caf::strong_actor_ptr& actor, const engine_interface* interface,
                                                bool is_stream_end) {
  if (auto* remote = remote_actor::of(actor); remote && handle_scope::now)
    note_passed(handle_scope::now->passed, remote->where.at, remote->use());
  return address_for_receiver(actor, interface, is_stream_end);
}

expected<caf::strong_actor_ptr> scoped_node::handle_of(const actor_address& address,
                                                       const engine_interface* interface) {
  const auto* scope = handle_scope::now;
  if (!scope) return error{errc::bad_type, "a handle outside of a node"};
  if (scope->is_trial) return caf::strong_actor_ptr{};
  return scope->table.handle_of(address, interface, scope->self, {}, scope->peer,
                                scope->from ? scope->from->of(address.at) : lineage{}, way_hint::of(scope->in_session));
}

void scoped_node::expect_in_registry(caf::actor_id id) {
  handle_scope::now->table.pin(id);
}

expected<actor_address> scoped_node::address_in_registry(caf::actor_id id, bool is_stream_end) {
  auto& scope = *handle_scope::now;
  const auto actor = scope.table.system().registry().get(id);
  HANSE_TRY(const auto address, actor ? address_for_receiver(actor, nullptr, is_stream_end)
                                      : written(scope.table.address_of_unregistered(id)));
  note_passed(scope.passed, address.at, scope.table.lineage_in_use(address, actor ? actor->id() : id, actor));
  return address;
}

caf::actor_id scoped_node::put_in_registry(const caf::strong_actor_ptr& actor) {
  auto& table = handle_scope::now->table;
  const auto* remote = remote_actor::of(actor);
  const auto key = remote ? remote->serial : actor->id();
  table.pin(key);
  table.system().registry().put(key, actor);
  return key;
}

} // namespace hanse::internal
