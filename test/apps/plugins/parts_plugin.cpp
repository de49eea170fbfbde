// A plug-in with a part of each kind that the examples lack: a transport for sealed messages, a policy that
// excludes, and two protocols. The protocols are built-in ones under other names.
#include <hanse/actors/plugin.hpp>
#include <hanse/actors/transport/transport.hpp>
#include <hanse/domains/storage/storage_protocol.hpp>
#include <hanse/protocols/dissemination/dissemination.hpp>
#include <hanse/protocols/routing/routing.hpp>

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

void not_to_us(std::vector<candidate_report>& candidates, const route_request&, const routing_view& view) {
  std::erase_if(candidates, [&view](const auto& c) {
    const auto* advert = view.adverts().node(c.node);
    return advert && advert->value.name.starts_with("us-");
  });
}

expected<unit> add_parts(plugin_registry& registry) {
  registry.transports.push_back(std::make_shared<post_transport>());
  registry.policies.push_back({"not-to-us", not_to_us});
  HANSE_TRY(const auto mesh, registry.dissemination.find({"full-mesh", 1, 0}));
  HANSE_CHECK(registry.dissemination.add({"my-mesh", 1, 0}, *mesh.factory));
  HANSE_TRY(const auto blocks, registry.storage.find({"blocks", 1, 0}));
  return registry.storage.add({"my-blocks", 1, 0}, *blocks.factory);
}

} // namespace

HANSE_PLUGIN(hanse::no_type_ids, add_parts)
