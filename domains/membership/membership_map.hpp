// The members of a domain with their levels and values, and the domain's registers: a permissioned map over a
// blocklace. docs/reference/blocklace.md has the rules and their reasons.
//
// The map answers two questions. Both answers depend on a set of blocks, never on the order in which they arrived:
//   - May the author write this block? This depends on the block's causal past alone (`allows`).
//   - What is the state? This depends on all blocks that are here. Taking power away from a member also cancels what it
//     did concurrently, unless its new level would have allowed that.
#pragma once

#include "hanse/domains/membership/map_op.hpp"
#include "hanse/protocols/blocklace/blocklace.hpp"

#include <functional>
#include <set>
#include <variant>

namespace hanse {

/// The bytes that a member may write between two checkpoints, including headers. Larger: one member can fill more of
/// everybody's memory and disk. Introducers are exempt, because they write for newcomers.
inline constexpr std::uint64_t map_share_bytes = 16 * 1024 * 1024;

/// The minimum that an operation counts, since even a short one takes memory. So a share is at most 16,384 operations.
inline constexpr std::uint64_t map_op_bytes_min = 1024;

/// What the map needs from a DomainAdvert.
struct domain_terms {
  std::uint64_t version = 0;
  std::vector<identity> introducers; ///< nodes; they have level_introducer
  hanse::permissions permissions;
  member_level join_level = level_default; ///< of newcomers, and of introducers that a newer advert leaves out
  bool is_of_0_1 = false;   ///< Hanse 0.1 signed the advert, so the operations that 0.1 allowed stay valid under it
  bool has_entries = false; ///< values are entries beside the blocklace (domains/values)
};

/// Verifies a signed DomainAdvert of this domain. Returns nothing if it is invalid. Must be a pure function of the
/// bytes.
using advert_judge = std::function<std::optional<domain_terms>(byte_view signed_advert)>;

struct member_added {
  identity member;
  member_level level = level_lowest;
  friend bool operator==(const member_added&, const member_added&) = default;
};
struct member_removed {
  identity member;
  friend bool operator==(const member_removed&, const member_removed&) = default;
};
struct level_changed {
  identity member;
  member_level before = level_lowest, now = level_lowest;
  friend bool operator==(const level_changed&, const level_changed&) = default;
};
/// The value of a member or register changed. `value` is empty if the key is gone. Not sent together with
/// member_removed.
struct value_changed {
  map_key key;
  std::optional<bytes> value;
  friend bool operator==(const value_changed&, const value_changed&) = default;
};
/// A different DomainAdvert is the newest now.
struct config_changed {
  std::uint64_t version = 0;
  bytes signed_advert;
  friend bool operator==(const config_changed&, const config_changed&) = default;
};
using map_effect = std::variant<member_added, member_removed, level_changed, value_changed, config_changed>;
using map_effects = std::vector<map_effect>;

/// A line of `hanse domain members`.
struct member_view {
  identity member;
  member_level level = level_lowest;
  time_ms since_ms = 0; ///< by the clock of the node that added it; for display only
  bytes value;
  friend bool operator==(const member_view&, const member_view&) = default;
};

/// The rules of the domain's blocklace, and the state of the map. Not thread-safe.
class membership_map final : public block_rules {
public:
  /// `owner`: the domain's identity.
  membership_map(const identity& owner, advert_judge adverts);

  bool allows(const lace_graph& lace, block_index b, byte_view payload, bool bare) override;
  void forget(block_index b) override;

  /// Adds new blocks (lace_accepted) to the state.
  void apply(const lace_graph& lace, std::span<const block_index> blocks, map_effects& out);

  // --- the state ---

  /// level_none if `who` is not a member; level_owner for the owner.
  member_level level_of(const identity& who) const noexcept;
  bool is_member(const identity& who) const noexcept { return level_of(who) != level_none; }
  bool may(const identity& who, domain_action what) const noexcept {
    return terms().permissions.allows(what, level_of(who));
  }

  /// Whether `who` was a member once and is none now.
  bool was_member(const identity& who) const noexcept;

  bool was_ever_expelled(const identity& who) const noexcept;

  /// Whether `who` was expelled and has not been added since. Such a node may not simply join again.
  bool is_expelled(const identity& who) const noexcept;

  /// All expelled nodes.
  std::vector<identity> expelled() const;

  /// Returns `replaced_mark`, `erased_mark`, or nothing for a plain expulsion or none. An inherited expulsion counts as
  /// a replacement, because only the predecessor knows its reason.
  std::string_view mark_of_expulsion(const identity& who) const;

  /// All nodes that have left, or that were removed without being expelled.
  std::vector<identity> departed() const;

  /// The departed nodes that have written their Remove themselves.
  std::vector<identity> departed_voluntarily() const;

  /// The operation that removed `who`, a former member; no_block if there is none.
  block_index removal_of(const identity& who) const noexcept;

  /// Members that the newest advert no longer names as introducers, but which can still use their old power on old
  /// branches. An introducer takes it away by an Add with the present level of each.
  std::vector<member_view> retired_introducers() const;

  /// The levels that an introducer must give, in this order, so that no expelled member can use an earlier rank on an
  /// old branch, or keeps what it has granted there. level_none asks for an expulsion. See old_branches.cpp.
  std::vector<member_view> levels_that_close_old_branches() const;

  /// Whether a cut has cancelled an applied operation, or a grant that it rests on.
  bool is_cancelled(block_index b) const;

  /// The last operation that admitted `who` or gave it a level; no_block if no such operation stands.
  block_index last_grant(const identity& who) const noexcept;

  /// All members, ascending, without the owner.
  std::vector<member_view> members() const;
  std::vector<identity> member_ids() const; ///< only their identities
  std::size_t member_count() const noexcept { return member_count_; }

  /// The value of a register; nothing if it does not exist.
  std::optional<bytes> value_of(std::string_view key) const;
  std::vector<std::pair<std::string, bytes>> registers() const; ///< ascending by key

  /// From the newest DomainAdvert; the defaults if there is none.
  const domain_terms& terms() const noexcept;

  // --- for values that are entries; see writer_rights.cpp ---

  /// Whether some advert has given the domain the new form. No later advert takes that back.
  bool has_entries() const noexcept;

  /// Whether the entries of `who` count.
  bool accepts_entries_of(const identity& who) const;

  /// Whether an older advert still lets more levels write than the newest one. An introducer ends that by writing the
  /// newest advert a second time.
  bool has_unsettled_permission() const;

  /// The time of the first operation that admitted `who`, by the clock of its author.
  time_ms admitted_ms(const identity& who) const noexcept;

  /// When the oldest instance was founded, by the clock of its founder. Later Configures do not count, whatever their
  /// time.
  time_ms founded_ms() const noexcept;

  bytes newest_advert() const;

  /// The adverts of the Inherit operations that stand. The map does not verify them.
  std::vector<bytes> inherited_adverts() const;

  /// Whether an Inherit operation has an admission of `who` in its past, as it has for all members of the predecessor.
  bool was_admitted_before_inheritance(const identity& who) const;

  /// Equal at two nodes iff members, levels, values, registers and the advert are equal.
  digest state_hash() const;

  /// The newest checkpoint that the domain's owner signed; no_block if there is none.
  block_index checkpoint() const noexcept;
  std::uint64_t checkpoint_version() const noexcept; ///< its version; 0 if there is none

  /// The newest checkpoint that names an archive.
  block_index archived_checkpoint() const noexcept;
  std::vector<block_index> archived_checkpoints() const; ///< all of them, newest first

  /// Whether the domain's owner signed this Checkpoint.
  bool is_by_owner(const map_op& checkpoint) const;
  bool is_by_owner_0_1(const map_op& checkpoint) const; ///< the same for a Checkpoint of Hanse 0.1

  /// Blocks that checkpoint `c` covers, or one that would cover everything if `c` is no_block, and whose payloads are
  /// no longer needed: acknowledgements, and values that were replaced or removed later.
  std::vector<block_index> strippable(const lace_graph& lace, block_index c) const;

  /// Takes the Puts and Removes of registers among `blocks` out of the state, as if they had come without payloads.
  /// Returns these, so that the caller drops their payloads.
  std::vector<block_index> supersede(const lace_graph& lace, std::span<const block_index> blocks, map_effects& out);

  /// Whether this register has an operation after block `b`. Operations without their payload do not count.
  bool is_superseded(const std::string& key, block_index b) const;

  /// Whether a member whose last block is `last` has used up its share.
  bool is_share_used(const lace_graph& lace, block_index last) const;

  /// The number of cuts that can cancel a concurrent operation.
  std::size_t potent_cuts() const noexcept { return potent_.size(); }

private:
  using key_index = std::uint32_t;
  static constexpr key_index no_key = UINT32_MAX;

  struct record { ///< of a placed block
    map_op_kind kind = map_op_kind::none;
    member_level rank = level_none;  ///< of the author in the block's past
    member_level limit = level_none; ///< the lowest rank that might have written it there
    member_level level = level_none; ///< what an Add gives, or a cut leaves
    bool cuts = false;               ///< it takes power away: a Revoke, the Remove of a member, some Adds
    bool potent = false;             ///< it cuts, and can cancel something placed
    bool applied = false;
    bool archived = false; ///< a checkpoint that names an archive
    key_index key = no_key;
    key_index author = no_key;
    block_index authority = no_block; ///< the Add or Configure that gave the author its level
    time_ms at_ms = 0;
    std::uint64_t version = 0; ///< of a checkpoint
    std::uint64_t written = 0; ///< bytes of the author's chain up to here
  };
  struct standing_level {
    member_level level = level_none;
    member_level power = level_none; ///< the level that it can still use on old branches
    block_index source = no_block;   ///< Add or Configure
    block_index value = no_block;    ///< the Add that gives the value
  };
  struct key_entry {
    map_key key;
    std::vector<block_index> ops;      ///< placed Adds, Puts, Removes, Revokes of this key, in causal order
    std::vector<block_index> cuts;     ///< those among them that take power away
    std::vector<block_index> live;     ///< text keys: standing Puts that nothing removed or replaced
    standing_level shown;              ///< member keys: the state
    block_index shown_text = no_block; ///< text keys: the state
    bool is_named = false;             ///< member keys: some advert names it as introducer
    bool has_departed = false;         ///< member keys: the change that counts is a Remove
    bool has_left = false;             ///< member keys: and the member has written it
    bool is_dirty = false;
  };
  struct config_entry {
    domain_terms terms;
    digest hash;
    block_index b = no_block;
  };
  struct scope; ///< a set of blocks: the past of one, or all applied ones

  key_index intern(const map_key& key);
  key_index find_key(const map_key& key) const noexcept;
  const config_entry* config_in(const scope& s) const;
  bool is_under_0_1(const scope& s) const;
  bool has_entries_in(const scope& s) const;
  member_level recording_limit() const;
  member_level level_before_leaving(const key_entry& k) const;
  block_index strongest_expulsion(const scope& s, const key_entry& k) const;
  bool has_held_level(const key_entry& k, member_level level) const;
  bool rests_on_unseen_grant(const scope& s, block_index b, block_index expulsion) const;
  void undo_unseen_grants(const scope& s, block_index expulsion, std::vector<member_view>& out) const;
  std::vector<block_index> sorted_checkpoints(bool archived) const;
  void find_standing(scope& s) const;
  bool precedes(const lace_graph& g, block_index cut, block_index other) const;
  bool could_void(const lace_graph& g, block_index cut, block_index o) const;
  bool is_voided(const scope& s, block_index o) const;
  bool stands(const scope& s, block_index o) const;
  bool prevails(const lace_graph& g, block_index change, block_index other) const;
  block_index change_in(const scope& s, const key_entry& k) const;
  template <class F>
  bool any_configure(const scope& s, const digest& advert, F&& wanted) const;
  bool is_dismissed(const scope& s, const key_entry& k, const digest& advert) const;
  standing_level level_in(const scope& s, key_index k) const;
  bool allows_in(const scope& s, block_index b, const expected<map_op>& op);
  const std::optional<domain_terms>& terms_of(byte_view signed_advert, const digest& hash);
  std::uint64_t written_since_checkpoint(const scope& s, block_index last) const;
  static std::uint64_t charge_of(const lace_graph& g, block_index b);
  int limit_of(const scope& s, const map_op& op, const identity& author) const;
  void enlist(const lace_graph& g, block_index b, const map_op& op);
  void note_potent(const lace_graph& g, block_index b);
  void make_potent(const lace_graph& g, block_index cut);
  void apply_one(const scope& s, block_index b);
  template <class F>
  bool voids_one(const lace_graph& g, block_index cut, F&& wanted) const;
  void fold_text(const scope& s, std::vector<block_index>& live, block_index b) const;
  block_index winner(const lace_graph& g, const std::vector<block_index>& live) const;
  void show_config(const scope& s, map_effects& out);
  void mark(key_index k);
  void refold(const scope& s);
  void report(const scope& s, map_effects& out);
  void report_member(const scope& s, key_entry& k, key_index index, map_effects& out);
  void report_text(const lace_graph& g, key_entry& k, map_effects& out);
  bytes value_at(const lace_graph& g, block_index b) const;

  identity owner_;
  advert_judge adverts_;
  const lace_graph* lace_ = nullptr;
  std::vector<record> records_;
  std::vector<key_entry> keys_;
  std::map<map_key, key_index> key_by_name_;
  std::vector<config_entry> configs_;    ///< newest first: by (version, hash) descending
  std::vector<block_index> potent_;      ///< cuts that can cancel something placed, in the order of evaluation
  std::vector<block_index> checkpoints_; ///< placed ones with a good signature
  /// Checkpoints of Hanse 0.1. Their signature does not name their past, so a member could write it again elsewhere.
  /// They vouch for their archive, but neither protect operations from cuts nor drop payloads.
  std::vector<block_index> checkpoints_0_1_;
  std::vector<block_index> inheritances_; ///< placed Inherit operations
  std::vector<block_index> applied_;      ///< in the order of `apply`
  std::vector<key_index> dirty_;
  std::map<digest, std::optional<domain_terms>> read_adverts_; ///< by hash of the advert; bounded
  std::optional<config_entry> shown_config_;
  mutable std::optional<digest> state_hash_; ///< since the last `apply`
  std::size_t member_count_ = 0;
};

} // namespace hanse
