// Transport addresses ("scheme://…"), and in which range of the network a host is.
#pragma once

#include "hanse/protocols/routing/advert.hpp"
#include "hanse/transport/pool/transport_traits.hpp"

#include <map>

namespace hanse {

/// An address in canonical form, so that equal addresses compare equal.
struct transport_address {
  std::string scheme; ///< lower case
  std::string host;   ///< host without brackets, with its zone; or the path, the name, the opaque rest
  std::uint16_t port = 0;
  address_form form = address_form::opaque;

  friend auto operator<=>(const transport_address&, const transport_address&) = default;
};

/// Parses an address into its canonical form: scheme and DNS name in lower case, IP addresses in their shortest form.
/// Accepts port 0, with which a listener asks for any port, and schemes that are not `known` (as `opaque`). A
/// link-local IPv6 address may name a network interface as its zone, as in "[fe80::1%eth0]". Refuses numbers that only
/// some resolvers read as IPv4 ("127.1", "0x7f000001"). Errors: `too_long` (transport_address_size_max), `bad_value`.
expected<transport_address> parse_transport_address(std::string_view text,
                                                    std::span<const transport_traits> known = builtin_transports());

/// The canonical text.
std::string to_string(const transport_address& address);

/// The range of the network in which an address lies.
enum class address_range : std::uint8_t {
  global,        ///< a public IP address
  private_use,   ///< RFC 1918, RFC 6598 (shared), RFC 4193 (unique local)
  loopback,      ///< 127/8, ::1, "localhost"
  link_local,    ///< 169.254/16, fe80::/10, "*.local"
  unusable,      ///< unspecified, multicast, broadcast, reserved, documentation
  name,          ///< a DNS name: its range is unknown until it is resolved
  local_machine, ///< a path on this machine
  simulated,     ///< the simulated network
};

std::string_view to_string(address_range range) noexcept;

/// An IPv6 address that contains an IPv4 address (mapped, 6to4, NAT64) has the range of that one. So does a relayed
/// address that contains the address of its relay.
address_range classify(const transport_address& address);

/// The range of an IP address in text, without brackets. Its zone is ignored. Errors: `bad_value`.
expected<address_range> classify_ip(std::string_view ip);

/// Whether the range is private. A node dials such an address only if its operator configured or allowed it.
bool is_private(address_range range) noexcept;

/// Whether all addresses of a node are private, so that its peers must have private addresses, too. The addresses of
/// its relays count only if it has none of its own.
bool are_private(std::span<const std::string> addresses,
                 std::span<const transport_traits> known = builtin_transports());

namespace internal {

/// Returns the relay's identity in an address of the form `relayed`. Empty for other forms.
std::string relay_of(const transport_address& address);

/// Returns where that relay listens. Empty if the address does not say.
std::string relay_location_of(const transport_address& address);

/// Whether a host is a link-local IPv6 address, with or without a zone. It is unique only at one network interface.
bool is_link_local_ipv6(std::string_view host);

/// Returns the addresses without their zones. A zone means something only on the machine that wrote it, so a node
/// neither advertises one nor follows one from an advert.
std::vector<weighted_address> without_zones(std::vector<weighted_address> addresses);

} // namespace internal

} // namespace hanse
