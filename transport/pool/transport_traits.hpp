// What a transport declares about itself. The router chooses among transports by these properties (ways.hpp).
#pragma once

#include "hanse/protocols/wire/envelope.hpp"

#include <span>
#include <vector>

namespace hanse {

/// The form of the part after "scheme://".
enum class address_form : std::uint8_t {
  host_port, ///< `host:port`; host is IPv4, [IPv6] or a DNS name
  path,      ///< an absolute path
  name,      ///< [a-z0-9._-]{1,64}
  opaque,    ///< an unknown scheme: the text is kept as it is
  relayed,   ///< a relay's identity, perhaps followed by `/` and the address at which that relay listens
};

/// Which nodes a transport reaches. Of the transports that a node uses, only one may have each reach but `address`.
enum class transport_reach : std::uint8_t {
  address, ///< those that advertise an address with its scheme
  session, ///< those too that have opened a session with this node
  courier, ///< those whose advert lists its protocol; they advertise no address
};

struct transport_traits {
  std::string_view scheme; ///< must outlive the node
  address_form form = address_form::opaque;
  bool is_stream = false;     ///< ordered and reliable
  bool is_encrypted = false;  ///< authenticated and encrypted, with forward secrecy
  std::uint32_t delay_ms = 0; ///< how long a message may be under way; 0: about a round trip
  std::size_t payload_max = SIZE_MAX;
  transport_reach reach = transport_reach::address;
  /// The name of its own protocol between nodes, if it has one. The node advertises it with the version 1.0.
  std::string_view protocol = {};
  /// Whether it has sockets, files or threads of its own. If it uses only its transport_host, the simulator runs its
  /// code.
  bool needs_machine = true;
  bool may_block = false; ///< it waits in its actor, for a disk perhaps, so that actor gets a thread of its own
};

/// Messages with a shorter life are not put into bundles, because a courier takes longer.
inline constexpr std::uint32_t delay_tolerant_ttl_ms = 600'000;

/// What Hanse's own transports declare (carriers/builtin_traits.hpp), for reading addresses without a node.
const std::vector<transport_traits>& builtin_transports();

/// Returns null if none of `known` has this scheme.
const transport_traits* find_transport(std::string_view scheme,
                                       std::span<const transport_traits> known = builtin_transports()) noexcept;

/// Checks that a transport offers what a message demands. Error: `constraint`, which names what it lacks.
expected<unit> check_demands(const transport_traits& offered, const transport_preferences& wanted);

} // namespace hanse
