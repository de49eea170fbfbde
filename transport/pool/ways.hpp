// Chooses how a message travels to a node: over a link, or with a carrier. This depends on what the transports of this
// node declare (transport_traits.hpp), what the other node advertises, what the message demands, and whether dials have
// failed. protocols/routing/routing.hpp chooses the node, and selection.hpp the address of a link.
#pragma once

#include "hanse/protocols/routing/routing.hpp"
#include "hanse/transport/pool/selection.hpp"

namespace hanse {

/// What choose_way reads from the node. The answers must not change during one call.
class way_view {
public:
  virtual ~way_view() = default;
  virtual bool connected(const identity& node) const = 0; ///< a link is up
  virtual std::vector<weighted_address> addresses_of(const identity& node) const = 0;
  virtual address_origin origin_of(const identity& node) const = 0;
  virtual bool undialable(const identity& node) const = 0; ///< the last dials of all its addresses failed
  /// The dials have failed for longer than a restart takes, so a slow way is better than waiting for a link.
  virtual bool is_away(const identity& node) const { return undialable(node); }
  virtual bool has_datagram_link(const identity& node) const = 0;
  virtual bool datagrams_failed(const identity& node) const = 0; ///< the last attempt to make a session failed
  virtual bool takes_bundles(const identity& node) const = 0;    ///< its advert says so
};

/// Returns the first of these ways that is possible:
///   1. a carrier without delay, if the message prefers datagrams and that carrier did not just fail
///   2. the link that is up, or a link that can be dialled, unless the last dials failed
///   3. a carrier without delay that did not just fail
///   4. the carrier with the shortest delay that the message outlives; if the node could be dialled, the message waits
///      for a link until the node is away
///   5. a carrier although it has just failed, or a link although the last dials failed
/// A carrier must be in `policy.schemes`, offer what the message demands, and take a body of `size_bytes`. Errors:
/// `no_address`, `constraint` (the message's demands exclude all ways),
/// `too_long`, those of select_addresses.
expected<way> choose_way(const identity& node, const transport_preferences& wanted, std::uint32_t ttl_ms,
                         const way_view& view, const address_policy& policy, std::size_t size_bytes = 0);

/// Whether a carrier with a delay reaches `node` and takes the message, even if choose_way prefers another way so far.
bool has_slow_carrier(const identity& node, const transport_preferences& wanted, std::uint32_t ttl_ms,
                      std::size_t size_bytes, const way_view& view, const address_policy& policy);

/// Says why a message cannot take the other ways that `node` offers, for `hanse why`. Empty if it can take all.
std::string excluded_ways(const identity& node, const transport_preferences& wanted, std::uint32_t ttl_ms,
                          const way_view& view, const address_policy& policy);

} // namespace hanse
