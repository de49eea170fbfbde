#include "hanse/transport/pool/transport_traits.hpp"

#include "hanse/transport/carriers/relay.hpp"
#include "hanse/transport/link/datagram_link.hpp"

#include <algorithm>

namespace hanse {

const std::vector<transport_traits>& builtin_transports() {
  static const std::vector<transport_traits> all{
      {.scheme = "tls", .form = address_form::host_port, .is_stream = true, .is_encrypted = true},
      {.scheme = "unix", .form = address_form::path, .is_stream = true, .is_encrypted = true},
      {.scheme = "mem", .form = address_form::name, .is_stream = true, .is_encrypted = true},
      {.scheme = "dtls",
       .form = address_form::host_port,
       .is_encrypted = true,
       .payload_max = datagram_payload_max,
       .reach = transport_reach::session},
      {.scheme = "relay",
       .form = address_form::name,
       .payload_max = relay_payload_max,
       .reach = transport_reach::relay},
      {.scheme = "spool",
       .form = address_form::path,
       .delay_ms = delay_tolerant_ttl_ms,
       .payload_max = bundle_payload_max,
       .reach = transport_reach::courier}};
  return all;
}

const transport_traits* find_transport(std::string_view scheme, std::span<const transport_traits> known) noexcept {
  const auto found = std::ranges::find(known, scheme, &transport_traits::scheme);
  return found == known.end() ? nullptr : &*found;
}

expected<unit> check_demands(const transport_traits& offered, const transport_preferences& wanted) {
  if (wanted.ordered && !offered.is_stream) return error{errc::constraint, "not ordered"};
  if (wanted.reliable && !offered.is_stream) return error{errc::constraint, "not reliable"};
  if (wanted.security == security_kind::encrypted && !offered.is_encrypted)
    return error{errc::constraint, "no encrypted channel with forward secrecy"};
  return ok();
}

} // namespace hanse
