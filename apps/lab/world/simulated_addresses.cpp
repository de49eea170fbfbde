#include "hanse/lab/world/simulated_addresses.hpp"

#include "hanse/transport/pool/transport_traits.hpp"

namespace hanse::test {

void simulate_addresses(const std::string& name, node_options& options) {
  const auto in_memory = "mem://" + name;
  auto addresses = std::exchange(options.listen, {in_memory});
  const auto built_in = std::erase_if(addresses, [](const std::string& address) {
    return find_transport(address.substr(0, address.find(':'))) != nullptr;
  });
  if (addresses.empty()) return;
  for (auto& address : addresses) // nobody dials port 0; the network finds a node by its identity, so any port will do
    if (address.ends_with(":0")) address.back() = '1';
  options.listen.insert(options.listen.end(), addresses.begin(), addresses.end());
  if (built_in > 0) addresses.push_back(in_memory);
  options.advertise = std::move(addresses);
}

} // namespace hanse::test
