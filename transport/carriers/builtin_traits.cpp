#include "hanse/transport/carriers/builtin_traits.hpp"

namespace hanse {

const std::vector<transport_traits>& builtin_transports() {
  static const std::vector<transport_traits> all{tls_traits,   unix_traits,    mem_traits,  dtls_traits,
                                                 spool_traits, circuit_traits, punch_traits};
  return all;
}

} // namespace hanse
