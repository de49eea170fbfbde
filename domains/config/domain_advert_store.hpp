// The latest DomainAdvert of each domain that a node knows. Any node may ask for one, and members pass new versions on.
// Sans-IO. The highest version wins; older ones are refused. domains/search/domain_search.hpp finds nodes that have an
// advert.
//
// Bodies of "hanse.domain-advert/1.0", arrays that begin with kind and format version:
//   ask    [1, 1, domain, version]   asks for an advert newer than this version; 0: the sender has none
//   tell   [2, 1, advert]            the answer; members also send it to each other when the advert changes
#pragma once

#include "hanse/domains/config/domain_advert.hpp"
#include "hanse/protocols/wire/durable.hpp"
#include "hanse/protocols/wire/peer_message.hpp"
#include "hanse/protocols/wire/quota.hpp"

#include <functional>
#include <set>
#include <variant>

namespace hanse {

inline constexpr std::string_view domain_table = "domain"; ///< where `domain_persist` writes go

/// The protocol of the bodies above.
inline const protocol_id& domain_advert_protocol() {
  static const protocol_id p{"hanse.domain-advert", 1, 0};
  return p;
}

struct domain_store_config {
  std::size_t domains_max = 1024;      ///< of at most 32 KiB each
  std::size_t asked_max = 256;         ///< domains without an advert that this node asked for
  rate_limit bodies{30, 1200, 60'000}; ///< bodies accepted per minute, from one peer and from all together
};

/// Where an advert came from. This decides whether it may be evicted.
enum class domain_origin : std::uint8_t {
  learned = 0, ///< from other nodes; when the table is full, the one that came first is evicted
  kept = 1,    ///< of a domain that this node is in or owns, or that its operator gave to it; see `release`
};

/// Write to table `domain_table`. Nothing has to wait for the commit.
struct domain_persist {
  key_value_write write;
};

/// A first or newer version arrived. Members of the domain pass it on with `tell`.
struct domain_changed {
  identity domain;
  std::uint64_t version = 0;
};

using domain_store_effect = std::variant<peer_message, domain_persist, domain_changed>;
using domain_store_effects = std::vector<domain_store_effect>;

class domain_advert_store {
public:
  explicit domain_advert_store(const domain_store_config& config = {}, internal::standings_ptr nodes = {});

  /// Stores a verified advert. `kept` also marks an advert that is already known.
  /// Errors: `stale` (older than the known one), `already_exists` (the same version; the first one stays. The detail
  /// says "differs" if the bytes differ, which proves that the owner signed two), `table_full`.
  expected<unit> put(signed_domain_advert advert, domain_origin origin, domain_store_effects& out);

  /// Lets a full table evict a kept advert like a learned one, until it is put as `kept` again. It writes nothing.
  void release(const identity& domain);

  /// Null if unknown. Valid until the next change.
  const signed_domain_advert* find(const identity& domain) const noexcept;

  /// All domains, ascending.
  std::vector<identity> domains() const;

  /// Asks `node` for a newer version than is known here.
  void ask(const identity& node, const identity& domain, domain_store_effects& out);

  /// Sends the advert of `domain` to `node`, if there is one.
  void tell(const identity& node, const identity& domain, domain_store_effects& out) const;

  /// Sends an advert that need not be stored here.
  static void tell(const identity& node, byte_view advert, domain_store_effects& out);

  /// Handles a body from the node `from`. An ask is answered with a newer advert. If this node has an older one, it
  /// asks back. An advert is stored only if its domain is known here, was asked for, or `keeps` returns true. Errors:
  /// those of msgpack_reader, `bad_type`, `bad_version`, those of decode_domain_advert and `put`; `rate_limited`
  /// (`from` sends too many bodies), `not_found` (an advert that this node did not ask for).
  expected<unit> receive(const identity& from, byte_view body, time_ms now, domain_store_effects& out,
                         const std::function<bool(const identity&)>& keeps = {});

  /// Restores one pair of table `domain_table` and verifies the advert again. Errors: `bad_value` (key), those of
  /// decode_domain_advert, `table_full`.
  expected<unit> restore(byte_view key, byte_view value);

private:
  struct entry {
    signed_domain_advert advert;
    domain_origin origin = domain_origin::learned;
    std::uint64_t order = 0; // of arrival
  };

  bool make_room(domain_store_effects& out);

  domain_store_config config_;
  std::map<identity, entry> entries_;
  std::set<identity> asked_; // domains that have no advert here
  std::uint64_t clock_ = 0;
  rate_limiter bodies_;
};

} // namespace hanse
