// Lets a test stand between the links of a node and their sockets. Not installed.
#pragma once

#include "hanse/actors/base/node_observer.hpp"
#include "hanse/actors/base/services.hpp"
#include "hanse/actors/transport/transport.hpp"

namespace hanse::internal {

/// An observer that carries the bytes of links. It is not told the peer of a link through a relay, because those bytes
/// pass it again in the link to the relay.
class link_filter : public node_observer {
public:
  /// Blocks before the node dials a peer. An error is that of the dial.
  virtual expected<unit> await_path(const dial_options& dial) = 0;

  /// Takes the socket of a new link, and returns the one that the link uses in its place.
  virtual socket_fd carry(std::uint64_t link, socket_fd socket) = 0;

  /// Names the peer of a link, as soon as the node knows it.
  virtual void identify(std::uint64_t link, const identity& peer) = 0;
};

/// Returns null if the node has none.
inline link_filter* link_filter_of(const node_services& services) {
  for (auto* observer : services.observers())
    if (auto* filter = dynamic_cast<link_filter*>(observer)) return filter;
  return nullptr;
}

} // namespace hanse::internal
