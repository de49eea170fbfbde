#include "hanse/actors/carriers/relays.hpp"

#include "hanse/actors/carriers/relay_shell.hpp"
#include "hanse/actors/transport/internal/node_transports.hpp"

namespace hanse {

std::vector<protocol_id> relay_node_protocols() {
  return {relay_protocol()};
}

std::vector<std::string> relay_addresses(const std::vector<identity>& relays) {
  std::vector<std::string> out;
  for (const auto& r : relays) out.push_back("relay://" + to_string(r));
  return out;
}

expected<std::unique_ptr<node_relay>> node_relay::start(node& n, relay_options options) {
  HANSE_TRY(auto actor, internal::start_late(n, std::make_shared<relay_shell>(std::move(options))));
  return std::make_unique<node_relay>(n.core(), std::move(actor));
}

} // namespace hanse
