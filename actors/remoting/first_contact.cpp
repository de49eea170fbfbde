// See internal/first_contact.hpp.
#include "hanse/actors/remoting/internal/first_contact.hpp"

#include "hanse/actors/engine/handles/proxy_context.hpp"
#include "hanse/actors/engine/sessions/session_table.hpp"
#include "hanse/actors/remoting/internal/blocking_socket.hpp"
#include "hanse/actors/transport/internal/listeners.hpp"

namespace hanse::internal {
namespace {

/// Completes the handshake, and returns the first frame of the other side.
expected<hello> read_first_hello(const blocking_socket& socket, secure_session& tls) {
  frame_reader frames;
  bytes output;
  byte_view input;
  HANSE_CHECK(tls.start(output));
  for (bytes arrived;;) {
    const auto taken = tls.receive(input, frames.prepare(tls_record_size), output);
    if (!taken && tls.peer()) return taken.error();
    if (!taken)
      return error{taken.code(),
                   "no Hanse node listens there, but perhaps CAF's middleman: " + to_string(taken.error())};
    frames.commit(*taken);
    HANSE_TRY(const auto frame, frames.next());
    if (frame && frame->kind == hanse::frame_kind::hello) return decode_hello(frame->payload);
    if (frame) return error{errc::link_closed, "the node there has closed the connection"};
    if (*taken > 0 || !input.empty()) continue;
    HANSE_CHECK(socket.write(std::exchange(output, {})));
    HANSE_TRY(arrived, socket.read());
    input = arrived;
  }
}

} // namespace

expected<first_contact> make_first_contact(const std::string& host, std::uint16_t port,
                                           const std::function<bool()>& cancelled) {
  const auto timeout_ms = static_cast<int>(first_contact_timeout / std::chrono::milliseconds{1});
  HANSE_TRY(auto connected, connect_tcp(host, port, timeout_ms, cancelled, true));
  const blocking_socket socket{std::move(connected), first_contact_timeout, cancelled};
  // A program may connect to its own port, and a node refuses its own key.
  system_random random;
  HANSE_TRY(const auto context, tls_context::make(key_pair::generate(random)));
  const auto tls = context.dial(std::nullopt);
  HANSE_TRY(const auto said, read_first_hello(socket, *tls));
  for (const auto& protocol : said.protocols)
    if (protocol.name == accepted_at_protocol_name && protocol.major == 1)
      return first_contact{tls->peer(), protocol.minor};
  return error{errc::unsupported_version, "the node there has not loaded hanse::remoting, or is too old"};
}

expected<caf::actor> spawn_server_of(const node_core& core, const identity& peer, const std::string& address) {
  const auto s = core.sessions->open(peer);
  if (!s) return error{errc::cancelled, "the node has stopped"};
  if (!address.empty()) {
    core.proxies->dials.note_unnamed(peer);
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
