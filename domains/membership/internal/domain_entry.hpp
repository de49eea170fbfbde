// One domain, as domain_node keeps it. Not installed.
#pragma once

#include "hanse/domains/domain_node.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"

namespace hanse {

/// The first pause before introducers that had not started yet are asked again; it doubles up to the maximum.
inline constexpr std::uint32_t ask_again_min_ms = 1000;
inline constexpr std::uint32_t ask_again_max_ms = 300'000;

struct domain_node::entry {
  /// An answer to a join or leave that waits for a commit.
  struct waiting_answer {
    std::uint64_t token = 0;
    identity node;
    bool leaves = false;
  };

  /// What is stored with the keys, once they have been rotated or have ended.
  struct key_history {
    std::uint64_t generation = 0;                       ///< 0: these keys are this node's own, and it passes none on
    std::optional<std::vector<identity>> expelled = {}; ///< before the newest key was made; none: not known yet
    std::vector<digest> former = {};                    ///< of the keys that a rotation has replaced
    bool is_stored = true;
  };

  identity domain;
  domain_role role = domain_role::outside;
  error why;
  std::string instance;
  std::string key_file;
  psk_list keys;
  key_history history;
  std::set<identity> key_holders;        ///< the members that have confirmed the newest key
  std::optional<time_ms> shares_keys_at; ///< when the keys are next stored and sent
  std::optional<time_ms> rotates_at;     ///< set while the newest key is older than an expulsion
  bool has_first_key = false;            ///< at the start, no key of the domain had ever been replaced here
  bool was_restored = false;             ///< from a backup, but with later keys
  std::optional<time_ms> expels_at;      ///< when `complete_expulsions` is due, if this node may write by then
  std::size_t expelled_count = 0;        ///< at the last look
  std::unique_ptr<membership_protocol> membership;
  std::unique_ptr<domain_overlay> overlay; ///< null: this node talks to all members
  bytes roster;                            ///< for the overlay, whenever it starts
  bool started = false;
  bool has_gathered = false;   ///< writes wait for `end_gathering`
  bool awaits_history = false; ///< an introducer that has lost its data admits nobody and writes nothing meanwhile
  bool publishes = false;      ///< the operator gave a newer advert: write it when possible
  std::uint64_t token = 0, durable = 0;
  std::vector<waiting_answer> waiting;
  time_ms leaves_at = 0;
  /// While joining, introducers that had not started yet are asked again at this time; 0: not set. A member asks an
  /// introducer then, unless it hears from another member before.
  time_ms asks_again_at = 0;
  std::uint32_t asks_again_ms = 0;
  time_ms announces_at = 0; ///< next time that an introducer stores the advert at the nodes near the domain
  std::uint32_t announces_ms = 0;
  time_ms follows_at = 0;                   ///< next search for the domain's successor
  std::optional<time_ms> removes_at;        ///< when an introducer next looks for silent members
  std::map<identity, time_ms> silent_since; ///< the members that it has found
  std::map<identity, time_ms> compares_at;  ///< by link: when adverts may next be compared with that node
  /// By link: when that member is told of the succession. Empty if it has been told, or has spoken in this domain.
  std::map<identity, std::optional<time_ms>> reminds_at;
  bool is_complete = false;              ///< at the last view, the membership lacked nothing
  std::vector<bytes> inherited_adverts;  ///< as in the map
  std::vector<identity> predecessors;    ///< what these adverts prove, the latest first
  std::optional<time_ms> carries_at = 0; ///< when its values next go on to the heir
  identity witness;                      ///< names the archive that this node fetches, and is no member here yet
  errc inheritance_refusal = errc::none; ///< the last one that was logged

  /// Null if the domain runs another protocol.
  domain_lattice* lattice() const { return dynamic_cast<domain_lattice*>(membership.get()); }

  bool is_active() const noexcept { return started && (role == domain_role::member || role == domain_role::leaving); }
};

/// Collects the effects of one call, and takes them at the end of its statement. `e`: with membership_effects.
template <class Effects>
struct domain_node::taking {
  domain_node& node;
  time_ms now;
  domain_effects& out;
  entry* e = nullptr;
  Effects effects = {};

  operator Effects&() { return effects; }
  ~taking() {
    if constexpr (std::is_same_v<Effects, membership_effects>)
      node.take(*e, std::move(effects), now, out);
    else
      node.take(std::move(effects), now, out);
  }
};

} // namespace hanse
