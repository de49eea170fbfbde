// The effects that domain_node asks its host to perform, and the reports that it gives.
#pragma once

#include "hanse/domains/config/permissions.hpp"
#include "hanse/domains/join/join_requester.hpp"
#include "hanse/domains/membership/domain_lattice.hpp"
#include "hanse/protocols/dissemination/rings.hpp"
#include "hanse/protocols/routing/routing.hpp"

#include <variant>

namespace hanse {

inline constexpr std::string_view domain_role_table = "domain-role";
inline constexpr std::string_view domain_key_table = "domain-key-history"; ///< see domain_node_keys.cpp
inline constexpr std::string_view expelled_table = "expelled";             ///< the host's list of whom it has expelled

/// The tables that `domain_write` writes to. A restart reads all of them back.
inline constexpr std::array<std::string_view, 4> domain_tables{"domain", domain_role_table, lace_table,
                                                               domain_key_table};

/// A row of domain_key_table with this key says that the domain's keys are newer than its other rows, which are from a
/// backup. The node then repeats the expulsions that the keys tell of.
inline bytes restored_keys_row(const identity& domain) {
  auto key = to_bytes(domain.wire());
  key.push_back(std::byte{'r'});
  return key;
}

/// The protocol that carries a body.
enum class domain_channel : std::uint8_t {
  join,    ///< hanse.join
  advert,  ///< hanse.domain-advert
  domain,  ///< hanse.domain
  overlay, ///< hanse.overlay
};

/// What this node is in a domain. The numbers are stored.
enum class domain_role : std::uint8_t {
  outside = 0,
  joining = 1, ///< asks introducers to admit it
  member = 2,  ///< may also be an introducer
  leaving = 3,
  expelled = 4, ///< other members no longer count this node as a member
};

std::string_view to_string(domain_role r) noexcept;

struct domain_message {
  identity to;
  domain_channel which = domain_channel::domain;
  bytes body;
};

/// Commit these writes atomically. Then, if `token` is not 0, call `persisted(domain, token)`.
struct domain_write {
  std::string_view table;
  std::vector<key_value_write> writes;
  identity domain;
  std::uint64_t token = 0;
};

/// For the router: the members of a domain, or its introducers if this node is not a member.
struct domain_view {
  domain_members members;
};

/// For engines: the membership map changed. An inheritance is reported as `config_changed`.
struct domain_change {
  identity domain;
  map_effect what;
};

/// This node's role changed. `why` holds the reason if there is one.
struct domain_role_changed {
  identity domain;
  domain_role role = domain_role::outside;
  error why;
};

/// The advert of a domain is known. Comes for every first or newer version, and when `find` looks for a known domain.
struct domain_found {
  identity domain;
  std::uint64_t version = 0;
};

/// Fetch this content from the domain's blocks, then call `archive_came`.
struct domain_archive {
  identity domain;
  eris_capability content;
  bool is_kept = false; ///< as in archive_wanted
  std::vector<eris_capability> replaces = {};
};

/// For the log and counters: refusals, introducers that were passed over, keys that are in use on two nodes.
struct domain_event {
  std::string_view name;
  identity domain;
  identity node;
  error why;
};

/// The event that says that `domain_node::keys` has a new key, which `node` has made or passed on.
inline constexpr std::string_view keys_rotated_event = "psk_rotated";

using domain_effect = std::variant<domain_message, domain_write, peer_reach, domain_view, domain_change,
                                   domain_role_changed, domain_found, domain_archive, domain_event>;
using domain_effects = std::vector<domain_effect>;

/// One domain, for `hanse domain status`.
struct domain_report : membership_status {
  identity domain;
  std::string name;
  std::uint64_t version = 0; ///< of the latest advert
  domain_role role = domain_role::outside;
  error why; ///< set if something went wrong with the role
  std::string instance;
  protocol_stack stack;
  permissions allowed; ///< of the latest advert
  auth_mechanism auth = auth_mechanism::none;
  member_level level = level_none; ///< of this node
  bool introduces = false;
  bool may_write = false; ///< false in a member until others have confirmed its newest block
  std::size_t members = 0;
  std::vector<identity> introducers;
  std::optional<join_report> join;
  std::vector<identity> departed = {};     ///< former members that were not expelled
  std::string lacks = {};                  ///< see membership_protocol::lacks
  std::vector<identity> predecessors = {}; ///< the domains from which it has inherited, the latest first
  identity successor = {};                 ///< as the latest advert names it
  identity heir = {};                      ///< the latest domain of this node that has inherited from this one
  /// The members that were expelled together with their content, whose replicas end.
  std::vector<identity> erased_members = {};
  std::vector<identity> departed_voluntarily = {};    ///< those of `departed` that have withdrawn themselves
  time_ms founded_ms = 0;                             ///< when the history that this node knows begins; 0: unknown
  bool has_key = false;                               ///< this node has a pre-shared key of the domain
  bool awaits_history = false;                        ///< see domain_node::check_history
  bool has_ended_key = false;                         ///< a member was expelled since this node has got its key
  std::vector<identity> introducers_without_key = {}; ///< that have not confirmed this node's rotated key

  /// Whether that history began recently, and long after the advert was signed. An introducer that has lost its disk
  /// starts such a history.
  bool has_started_late(time_ms now) const noexcept;

  /// The domain that the adverts of its topics name.
  const identity& origin() const noexcept { return predecessors.empty() ? domain : predecessors.back(); }
};

/// One member, for `hanse domain members`.
struct domain_member {
  member_view view;
  bool has_forked = false;             ///< its key is in use on two nodes
  bool online = false;                 ///< this node, a node that it has a link to, or one that the overlay reaches
  std::optional<time_ms> last_seen_ms; ///< when this node last had a link to it
  std::optional<overlay_member> overlay = {}; ///< none: this node talks to it directly, as in a small domain
};

} // namespace hanse
