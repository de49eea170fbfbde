#include "hanse/actors/transport/datagrams.hpp"

#include "hanse/actors/transport/datagram_shell.hpp"
#include "hanse/actors/transport/internal/node_transports.hpp"

namespace hanse {

expected<std::unique_ptr<node_datagrams>> node_datagrams::start(node& n, std::unique_ptr<datagram_sockets> sockets) {
  HANSE_TRY(auto actor, internal::start_late(n, std::make_shared<datagram_shell>(std::move(sockets))));
  return std::make_unique<node_datagrams>(n.core(), std::move(actor));
}

} // namespace hanse
