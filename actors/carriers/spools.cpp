#include "hanse/actors/carriers/spools.hpp"

#include "hanse/actors/carriers/spool_shell.hpp"
#include "hanse/actors/transport/internal/node_transports.hpp"

namespace hanse {

std::vector<protocol_id> spool_node_protocols() {
  return {{std::string{spool_protocol_name}, 1, 0}};
}

expected<std::unique_ptr<node_spool>> node_spool::start(node& n, spool_options options) {
  HANSE_TRY(auto actor, internal::start_late(n, std::make_shared<spool_shell>(std::move(options))));
  return std::make_unique<node_spool>(n.core(), std::move(actor));
}

} // namespace hanse
