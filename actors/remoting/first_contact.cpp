// See internal/first_contact.hpp.
#include "hanse/actors/remoting/internal/first_contact.hpp"

#include "hanse/actors/engine/sessions/session_table.hpp"
#include "hanse/actors/remoting/internal/blocking_socket.hpp"

namespace hanse::internal {

expected<identity> identity_at(const node_core& core, const std::string& host, std::uint16_t port) {
  const auto timeout_ms = static_cast<int>(first_contact_timeout / std::chrono::milliseconds{1});
  HANSE_TRY(auto connected, connect_tcp(
                                host, port, timeout_ms, [] { return false; }, true));
  const blocking_socket socket{std::move(connected), first_contact_timeout};
  HANSE_TRY(const auto context, tls_context::make(*core.key));
  const auto tls = context.dial(std::nullopt);
  bytes output, plaintext(tls_record_size);
  HANSE_CHECK(tls->start(output));
  while (tls->state() == session_state::handshaking) {
    HANSE_CHECK(socket.write(std::exchange(output, {})));
    HANSE_TRY(const auto arrived, socket.read());
    for (byte_view input = arrived; !input.empty();)
      if (const auto taken = tls->receive(input, plaintext, output); !taken)
        return error{taken.code(),
                     "no Hanse node listens there, but perhaps CAF's middleman: " + to_string(taken.error())};
  }
  return tls->peer();
}

expected<caf::actor> spawn_server_of(const node_core& core, const identity& peer, const std::string& address) {
  const auto s = core.sessions->open(peer);
  if (!s) return error{errc::cancelled, "the node has stopped"};
  if (!address.empty()) {
    s->keeps_link = true;
    compat::anon_send(core.router, keep_link_atom_v, peer, address);
  }
  const auto spawn_server = s->await_spawn_server(first_contact_timeout);
  if (spawn_server.code() == errc::timed_out) s->break_off(spawn_server.error());
  if (!spawn_server) return spawn_server.error();
  if (*spawn_server) return caf::actor_cast<caf::actor>(*spawn_server);
  return error{errc::permission_denied,
               (s->is_own ? "the node there does not count " + to_string(core.services->self)
                          : "this node does not count " + to_string(peer)) +
                   " among its own peers; give both the same secret, or each other's identity, in hanse.own-peers"};
}

} // namespace hanse::internal
