// What a node knows about others: adverts of nodes and engines, local trust, reputation and measurements. Adverts must
// be verified before they are stored (advert.hpp). The highest generation wins, and then the highest version. The
// store is bounded. Writes and notifications are returned as effects.
//
// The advert of an engine that has ended has no generation. So the store also keeps the advert before it, which proves
// to older copies that they are stale.
#pragma once

#include "hanse/protocols/routing/advert_summary.hpp"
#include "hanse/protocols/wire/durable.hpp"
#include "hanse/protocols/wire/quota.hpp"

#include <list>
#include <map>
#include <memory>
#include <set>
#include <unordered_map>
#include <variant>

namespace hanse {

inline constexpr std::size_t trust_entries_max = 65'536; ///< identities whose trust was set
inline constexpr std::uint8_t trust_banned = 0;
inline constexpr std::uint8_t trust_default = 128;
inline constexpr std::int32_t reputation_max = 1000; ///< and -1000
inline constexpr std::int32_t reputation_step = 100; ///< routing sets a node back for each such step below 0
inline constexpr std::uint64_t reputation_half_life_ms = 3600 * 1000; ///< an hour forgives half
inline constexpr std::string_view advert_table = "advert";            ///< where `advert_persist` writes go

/// Where an advert came from. This decides whether it may be evicted.
enum class advert_origin : std::uint8_t {
  learned = 0, ///< from a peer; evicted when the table is full
  pinned = 1,  ///< configured or pasted by the operator; never evicted
  own = 2,     ///< of this node or an engine on it; never evicted
};

/// What changes a node's reputation, and by how much.
enum class reputation_event : std::int16_t {
  delivered = 1,    ///< acknowledged a message
  failed = -5,      ///< closed the link or did not answer in time
  misbehaved = -50, ///< sent what its protocol forbids
};

/// One observation of a link by the transport. Empty fields were not observed.
struct link_sample {
  std::optional<std::uint32_t> rtt_us;
  std::optional<std::uint32_t> loss_ppm; ///< lost per million, over the sample's interval
  std::optional<std::uint64_t> bytes_per_second;
};

/// Smoothed observations of a node. Each new one has the weight 1/8, as in RFC 6298, but the first counts fully.
struct measurements {
  std::optional<std::uint32_t> rtt_us;
  std::optional<std::uint32_t> loss_ppm;
  std::optional<std::uint64_t> bytes_per_second;
  time_ms updated_ms = 0;
};

/// Write to table `advert_table`. Nothing has to wait for the commit.
struct advert_persist {
  key_value_write write;
};

/// An engine is advertised at another node than before. `from` is none for its first advert.
struct engine_moved {
  identity engine;
  identity from;
  identity to;
};

/// The addresses of a node are new or changed.
struct node_changed {
  identity node;
};

/// An advert was evicted to make room.
struct advert_evicted {
  identity subject;
  std::optional<advert_claim> last = {}; ///< none: the node was known without an advert
};

using advert_effect = std::variant<advert_persist, engine_moved, node_changed, advert_evicted>;
using advert_effects = std::vector<advert_effect>;

/// A line of `hanse peers`.
struct node_listing {
  identity node;
  const signed_node_advert* advert = nullptr; ///< null: known only by a link or an engine advert; valid until a change
  advert_origin origin = advert_origin::learned;
  std::uint8_t trust = trust_default;
  std::int32_t reputation = 0;
  measurements measured;
};

/// A line of `hanse engines`.
struct engine_listing {
  const signed_engine_advert* advert = nullptr; ///< never null; valid until a change
  advert_origin origin = advert_origin::learned;
  std::uint8_t trust = trust_default;
};

/// Not thread-safe. Lookups are one hash lookup; listings are sorted.
///
/// When a table is full, a new learned advert evicts another learned one. Entries that were never used (see `note_use`)
/// go first, the oldest of them first, and then the entry that was used longest ago. Own and pinned adverts are never
/// evicted. So a flood of invented identities evicts itself, not the peers that this node talks to. If nothing can be
/// evicted, the new advert is refused with `table_full`. One teller may fill at most half of a full table, so that it
/// cannot evict everything that others have told.
class advert_store {
public:
  advert_store() : advert_store(internal::capacity{}) {}
  explicit advert_store(const internal::capacity& limits);
  advert_store(advert_store&&) = default; ///< a copy would point into the original
  advert_store& operator=(advert_store&&) = default;

  /// Stores an advert whose signature was verified, and appends effects on success. `teller` is the node that sent it;
  /// none: the operator, or this node. An own or pinned advert keeps its origin when learned versions update it, until
  /// an own engine moves. Errors: `stale` (an older generation or version), `already_exists` (the same version; the
  /// first one stays. The detail says "differs" if the bytes differ, which proves that the subject signed two),
  /// `table_full`.
  expected<unit> put(signed_node_advert advert, advert_origin origin, advert_effects& out, const identity& teller = {});
  expected<unit> put(signed_engine_advert advert, advert_origin origin, advert_effects& out,
                     const identity& teller = {});

  /// Removes the advert of a node or engine, but keeps its trust. Returns false if there was none.
  bool remove(const identity& subject, advert_effects& out);

  /// Removes the advert of an own engine that has ended. If that would lose its generation, it becomes a learned one.
  void disown(const identity& engine, advert_effects& out);

  /// Treats the pinned advert of a node as a learned one from now on.
  void unpin(const identity& id, advert_effects& out);

  const signed_node_advert* node(const identity& id) const noexcept;
  const signed_engine_advert* engine(const identity& id) const noexcept;

  /// Returns the advert with the highest generation of an engine, even if the engine has ended since. Null if the
  /// engine is unknown.
  const signed_engine_advert* newest_copy(const identity& id) const noexcept;

  /// Returns the advert of a copy that wins against the one in `advert`, or null.
  const signed_engine_advert* winner_against(const engine_advert& advert) const;

  /// The node that hosts `engine`; none if no advert names it.
  identity node_of(const identity& engine) const noexcept;

  /// The addresses of `node`, by descending weight, then in advertised order; empty if unknown.
  std::vector<weighted_address> addresses_of(const identity& node) const;

  /// The engines advertised at `node`, ascending.
  std::vector<identity> engines_of(const identity& node) const;

  /// The local trust in a node or engine: 0 is banned, 128 is the default.
  std::uint8_t trust(const identity& id) const noexcept;

  /// The trust that counts for an engine at `node`: its own level if one is set, and otherwise its node's. A ban on
  /// either holds.
  std::uint8_t trust_in_engine(const identity& engine, const identity& node) const noexcept;
  bool has_trust_levels() const noexcept { return !trust_.empty(); } ///< false: all have the default
  std::vector<identity> banned() const;

  /// Sets the trust in `id`; trust_default removes the entry. Error: `table_full`.
  expected<unit> set_trust(const identity& id, std::uint8_t value, advert_effects& out);

  /// Changes a node's reputation, which lies between -reputation_max and reputation_max and halves every
  /// reputation_half_life_ms. Not persisted. An unknown node is added if there is room, which may evict another one.
  void note(const identity& node, reputation_event event, time_ms now, advert_effects& out);
  std::int32_t reputation(const identity& node, time_ms now) const noexcept;

  /// Records an observation of a node by the transport. Not persisted. Unknown nodes are added as in `note`.
  void measure(const identity& node, const link_sample& sample, time_ms now, advert_effects& out);

  /// The smoothed observations of `node`; empty if unknown.
  const measurements& measured(const identity& node) const noexcept;

  /// Marks a node or engine as used (a link came up, a message was sent), so that it is evicted last.
  void note_use(const identity& subject);

  /// All nodes, or engines, ascending by identity.
  std::vector<node_listing> nodes(time_ms now) const;
  std::vector<engine_listing> engines() const;

  /// Summarises all adverts, to compare them with another node's.
  const advert_summary& summary() const noexcept { return summary_; }

  /// The adverts of this node, `self`, and of the engines that it has advertised as its own.
  std::vector<bytes> own(const identity& self) const;

  /// The other adverts in all parts where `theirs` differs, none of banned subjects. Nodes come before engines, and
  /// what this node has used before what it has only heard of: the caller may send the beginning only.
  std::vector<bytes> missing_in(const advert_summary& theirs) const;

  std::size_t node_count() const noexcept { return nodes_.size(); }
  std::size_t engine_count() const noexcept { return engines_.size(); }

  /// Restores one pair of table `advert_table` and verifies its advert again. Call it in the order of the keys.
  /// Errors: `bad_value` (key), those of the decoders, `table_full`.
  expected<unit> restore(byte_view key, byte_view value);

private:
  struct usage {
    bool used = false;
    std::optional<std::list<identity>::iterator> place; ///< in the eviction order; learned entries only
  };
  struct node_entry {
    std::optional<signed_node_advert> advert;
    advert_origin origin = advert_origin::learned;
    usage last;
    identity teller;
    std::int32_t reputation = 0;
    time_ms reputation_ms = 0;
    measurements measured;
  };
  struct engine_entry {
    signed_engine_advert advert;
    std::unique_ptr<const signed_engine_advert> former; ///< the last one with a generation, if `advert` has none
    advert_origin origin = advert_origin::learned;
    usage last;
    identity teller;
  };
  using eviction_order = std::array<std::list<identity>, 2>; ///< by `used`; the first entry is evicted next

  node_entry* touch_node(const identity& id, advert_effects* out, const identity& teller = {});
  void evict(const identity& subject, bool is_node, advert_effects* out);
  bool make_room(bool nodes, advert_effects* out);
  void erase_node(const identity& id, advert_effects* out);
  void erase_engine(const identity& id, advert_effects* out);
  bool make_room_for(const identity& teller, advert_effects& out);
  static void keep_generation(engine_entry& e, const engine_advert& next, advert_effects& out);
  void unhost(const identity& engine, const identity& node);
  static void unrank(eviction_order& order, usage& last);
  template <class Entry>
  void rank(eviction_order& order, const identity& id, Entry& e, bool used);

  std::unordered_map<identity, node_entry> nodes_; // listings are sorted: the order of the maps is never seen
  std::unordered_map<identity, engine_entry> engines_;
  std::unordered_map<identity, std::set<identity>> hosted_;       ///< node -> engines advertised there
  std::set<std::tuple<identity, std::uint64_t, identity>> ended_; ///< teller, version, engine
  std::unordered_map<identity, std::uint8_t> trust_;
  eviction_order node_order_;
  eviction_order engine_order_;
  internal::limit nodes_max_, engines_max_;
  quota<> node_tellers_, engine_tellers_;
  advert_summary summary_;
};

} // namespace hanse
