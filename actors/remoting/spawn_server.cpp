// See internal/spawn_server.hpp.
#include "hanse/actors/remoting/internal/spawn_server.hpp"

#include "hanse/actors/base/internal/ask.hpp"

#include <caf/actor_registry.hpp>

namespace hanse::internal {
namespace {

/// A handler may wait for the transport, because that has threads of its own.
template <class Result, class... Ts>
expected<Result> ask_transport(const node_core& core, Ts&&... xs) {
  caf::scoped_actor self{core.system, true};
  return receive<Result>(core, self,
                         compat::request(self.ptr(), core.transport, caf::infinite, std::forward<Ts>(xs)...));
}

} // namespace

std::string tls_address_of(const std::string& host, std::uint16_t port) {
  const bool needs_brackets = host.find(':') != host.npos && !host.starts_with('[');
  return "tls://" + (needs_brackets ? '[' + host + ']' : host) + ':' + std::to_string(port);
}

expected<std::uint16_t> port_table::open(const node_core& core, const std::string& host, std::uint16_t port,
                                         open_port what) {
  const mutex_lock changing{change_mutex_};
  const auto wanted = tls_address_of(host.empty() ? "::" : host, port);
  if (collides(wanted, port))
    return error{errc::already_exists, "this program has opened it already; unpublish its actor or close it first"};
  auto address = ask_transport<std::string>(core, listen_atom_v, wanted);
  if (host.empty() && !address && address.code() != errc::already_exists) // the machine may lack IPv6
    address = ask_transport<std::string>(core, listen_atom_v, tls_address_of("0.0.0.0", port));
  if (!address) return address.error();
  const auto actual = static_cast<std::uint16_t>(std::stoul(address->substr(address->rfind(':') + 1)));
  const mutex_lock guard{mutex_};
  auto& open = ports_[actual];
  std::swap(open.actor, what.actor); // the former actor may end with its handle, so that goes after the lock
  open.signatures = std::move(what.signatures);
  open.addresses.push_back(*std::move(address));
  return actual;
}

/// The system refuses all other collisions. It never sees these, because the transport lets "::" share its port.
bool port_table::collides(const std::string& address, std::uint16_t port) {
  const auto everywhere = tls_address_of("::", port);
  const mutex_lock guard{mutex_};
  const auto open = ports_.find(port);
  return open != ports_.end() && (address == everywhere || std::ranges::count(open->second.addresses, everywhere) > 0);
}

bool port_table::close(const node_core& core, const std::function<bool(std::uint16_t, const open_port&)>& is_meant) {
  std::vector<open_port> closing;
  const mutex_lock changing{change_mutex_};
  mutex_lock guard{mutex_};
  for (auto i = ports_.begin(); i != ports_.end();)
    if (const auto here = i++; is_meant(here->first, here->second))
      closing.push_back(std::move(ports_.extract(here).mapped()));
  guard.unlock();
  for (const auto& port : closing)
    for (const auto& address : port.addresses) (void)ask_transport<unit>(core, stop_listening_atom_v, address);
  return !closing.empty();
}

open_port port_table::at(std::uint16_t port) {
  const mutex_lock guard{mutex_};
  const auto found = ports_.find(port);
  return found == ports_.end() ? open_port{} : found->second;
}

void port_table::clear() {
  mutex_lock guard{mutex_};
  const auto all = std::exchange(ports_, {});
  guard.unlock();
}

caf::actor start_spawn_server(const node_core& core, std::shared_ptr<port_table> ports) {
  using signatures = std::set<std::string>;
  auto behavior = [ports = std::move(ports)](caf::event_based_actor* self) -> caf::behavior {
    compat::ignore_stray_errors(self);
    compat::on_termination(self, [ports](const caf::error&) { ports->clear(); }); // the listeners end with the node
    auto& system = self->home_system();
    return {[ports](caf::connect_atom, std::uint16_t port) -> caf::result<caf::strong_actor_ptr, signatures> {
              auto found = ports->at(port);
              return {std::move(found.actor), std::move(found.signatures)};
            },
            [&system](caf::registry_lookup_atom, const std::string& name) { return system.registry().get(name); },
            [&system](caf::spawn_atom, const std::string& type, caf::message& arguments,
                      const signatures& wanted) -> caf::result<caf::strong_actor_ptr> {
              try {
                return system.spawn<caf::strong_actor_ptr>(type, std::move(arguments), nullptr, true, &wanted);
              } catch (const std::exception& thrown) { // the spawn server must outlive the constructor of an actor
                return caf::make_error(caf::sec::runtime_error, std::string{thrown.what()});
              }
            }};
  };
  auto spawn_server = spawn_behavior_on(core.services->threads(), core.system, std::move(behavior));
  core.own(caf::actor_cast<caf::strong_actor_ptr>(spawn_server));
  return spawn_server;
}

} // namespace hanse::internal
