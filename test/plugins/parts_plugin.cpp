// A plug-in with a part of each kind that the examples lack: a transport for sealed messages, one that needs no
// machine, a policy that excludes, and two protocols. The protocols are built-in ones under other names.
#include <hanse/actors/plugin.hpp>
#include <hanse/actors/transport/transport_host.hpp>
#include <hanse/domains/storage/storage_protocol.hpp>
#include <hanse/protocols/dissemination/dissemination.hpp>
#include <hanse/protocols/routing/routing.hpp>
#include <hanse/protocols/wire/codec.hpp>

#include <cerrno>
#include <cstring>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

namespace {

using namespace hanse;

/// Carries each message in a datagram of a local socket: post:///PATH.
class post_transport final : public message_transport {
public:
  transport_traits traits() const override {
    return {.scheme = "post", .form = address_form::path, .payload_max = datagram_max};
  }

  expected<transport_listener> listen(const transport_address& address) override {
    auto socket = open();
    const auto place = place_of(address);
    ::unlink(address.host.c_str());
    if (::bind(socket.get(), reinterpret_cast<const sockaddr*>(&place), sizeof place) != 0) return failure();
    return transport_listener{address, std::move(socket)};
  }

  expected<std::optional<bytes>> receive(const socket_fd& ready) override {
    bytes message(datagram_max);
    const auto size = ::recv(ready.get(), message.data(), message.size(), 0);
    if (size < 0 && errno == EAGAIN) return std::optional<bytes>{};
    if (size < 0) return failure();
    message.resize(static_cast<std::size_t>(size));
    return std::optional{std::move(message)};
  }

  expected<unit> send(const transport_address& address, byte_view message, bool) override {
    const auto socket = open();
    const auto place = place_of(address);
    const auto* to = reinterpret_cast<const sockaddr*>(&place);
    if (::sendto(socket.get(), message.data(), message.size(), 0, to, sizeof place) < 0) return failure();
    return ok();
  }

private:
  static constexpr std::size_t datagram_max = std::size_t{32} * 1024;

  static socket_fd open() { return socket_fd{::socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0)}; }
  static error failure() { return {errc::unreachable, std::generic_category().message(errno)}; }

  static sockaddr_un place_of(const transport_address& address) {
    sockaddr_un place{};
    place.sun_family = AF_UNIX;
    address.host.copy(place.sun_path, sizeof place.sun_path - 1);
    return place;
  }
};

/// Carries streams in messages through a third node: hop://NODE. It uses only
/// its host, so the simulator runs it.
class hop_transport final : public stream_transport {
public:
  transport_traits traits() const override {
    return {.scheme = "hop", .form = address_form::name, .protocol = "test.hop", .needs_machine = false};
  }

  expected<transport_listener> listen(const transport_address& address) override {
    return transport_listener{address, {}};
  }

  void dial_in_actor(const transport_address& address, const identity& peer,
                     const caf::strong_actor_ptr& link) override {
    const auto hub = identity::parse(address.host);
    const stream_id id{hub ? *hub : identity{}, peer, host().core().services->random().below(1U << 30U)};
    streams_[id] = host().open_stream(link, output_of(id));
  }

  expected<unit> on_node_message(const inbound& in) override {
    msgpack_reader reader{in.message.body.view()};
    reader.array_exactly(4);
    const bool is_forwarded = reader.boolean();
    HANSE_TRY(const auto other, identity::parse(reader.text(piece_max)));
    const auto number = reader.unsigned_integer();
    const auto data = reader.blob(piece_max);
    HANSE_CHECK(reader.finish());
    if (!is_forwarded) {
      host().core().services->counters.relayed.inc();
      send(other, true, in.peer, number, data);
      return ok();
    }
    const stream_id id{in.peer, other, number};
    if (!streams_.contains(id) && !data.empty()) streams_[id] = host().accept_stream(output_of(id));
    if (const auto stream = streams_.find(id); stream != streams_.end()) stream->second(data);
    return ok();
  }

  void on_link_lost(const identity& hub) override {
    for (const auto& [id, input] : streams_)
      if (id.hub == hub) input({});
  }

private:
  static constexpr std::size_t piece_max = std::size_t{64} * 1024;

  struct stream_id {
    identity hub, node;
    std::uint64_t number = 0;
    friend auto operator<=>(const stream_id&, const stream_id&) = default;
  };

  transport_host::byte_sink output_of(const stream_id& id) {
    return [this, id](byte_view data) {
      if (data.empty()) streams_.erase(id);
      do {
        const auto piece = data.first(std::min(data.size(), piece_max));
        send(id.hub, false, id.node, id.number, piece);
        data = data.subspan(piece.size());
      } while (!data.empty());
    };
  }

  void send(const identity& to, bool is_forwarded, const identity& other, std::uint64_t number, byte_view data) {
    msgpack_writer out;
    out.array(4);
    out.boolean(is_forwarded);
    out.text(to_string(other));
    out.unsigned_integer(number);
    out.blob(data);
    host().tell(to, std::move(out).take());
  }

  std::map<stream_id, transport_host::byte_sink> streams_;
};

void not_to_us(std::vector<candidate_report>& candidates, const route_request&, const routing_view& view) {
  std::erase_if(candidates, [&view](const auto& c) {
    const auto* advert = view.adverts().node(c.node);
    return advert && advert->value.name.starts_with("us-");
  });
}

expected<unit> add_parts(plugin_registry& registry) {
  registry.transports.push_back(std::make_shared<post_transport>());
  registry.transports.push_back(std::make_shared<hop_transport>());
  registry.policies.push_back({"not-to-us", not_to_us});
  HANSE_TRY(const auto mesh, registry.dissemination.find({"full-mesh", 1, 0}));
  HANSE_CHECK(registry.dissemination.add({"my-mesh", 1, 0}, *mesh.factory));
  HANSE_TRY(const auto blocks, registry.storage.find({"blocks", 1, 0}));
  return registry.storage.add({"my-blocks", 1, 0}, *blocks.factory);
}

} // namespace

HANSE_PLUGIN(hanse::no_type_ids, add_parts)
