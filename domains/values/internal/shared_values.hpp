// The values of a domain of the form `blocklace/2` at one node. Sans-IO; domain_lattice owns it. The rules and their
// reasons are in docs/reference/blocklace.md.
//
// An entry counts while the membership map lets its author write. A member that takes this right away signs the values
// of its target again, as far as it has seen them. So these stay, and what the target has written meanwhile does not.
//
// Dates never go back. So after the clocks were set back, a node goes on from the latest date that it holds.
#pragma once

#include "hanse/domains/membership/domain_lattice.hpp"
#include "hanse/domains/values/internal/value_exchange.hpp"

#include <set>

namespace hanse::internal {

/// The bytes of entries that a member may have at first. Members that may expel are exempt, because they sign for
/// others.
inline constexpr std::size_t value_share_bytes = 64UL << 20;

/// A share grows by so much each day, because the tombstones of erased keys stay for good.
inline constexpr std::size_t value_share_growth_bytes = 1UL << 20;

inline constexpr std::size_t value_update_bytes_max = std::size_t{64} * 1024;  ///< members pull more than this
inline constexpr std::size_t value_served_bytes_per_s = std::size_t{64} << 20; ///< in answers to one member
inline constexpr std::size_t value_peers_waiting_max = 8;                      ///< to be compared with after a pull

/// Not thread-safe. Call `flush` after every other call that is not const. The writes before one flush share
/// signatures.
class shared_values {
public:
  /// `map`, `sync` and `random` must outlive it.
  shared_values(const identity& domain, key_pair own, const membership_map& map, lace_sync& sync, random_source& random,
                const lattice_config& config);
  shared_values(const shared_values&) = delete;
  shared_values& operator=(const shared_values&) = delete;

  /// Whether a row of `lace_table` belongs here.
  static bool owns_row(byte_view key) noexcept;
  expected<unit> restore(byte_view key, byte_view value);

  /// Uses the restored rows. The map must have its restored blocks.
  void start(time_ms now);

  // --- values ---

  /// Whether entries decide about this key. Otherwise it has the value that the map has from the old form.
  bool decides(std::string_view key) const { return !entries_of(key).empty(); }
  std::optional<bytes> value_of(std::string_view key) const;

  /// Sets or erases a key. Errors: `permission_denied`, `table_full` (this node's share).
  expected<unit> write(const std::string& key, const std::optional<bytes>& value, time_ms now);

  /// Whether this node repeats what `author` still writes in a predecessor. A member repeats its own writes, and an
  /// introducer those of all members that may write here.
  bool carries_for(const identity& author) const;

  /// Signs the values and tombstones of a predecessor, with their dates. `is_late`: just those that it `carries_for`.
  void take_over(const shared_values& predecessor, bool is_late, time_ms now);

  /// Signs a write that was made in a predecessor of the old form, unless the key has a later one.
  void repeat(const std::string& key, const std::optional<bytes>& value, time_ms written_ms, time_ms now);

  // --- authority ---

  /// The map has changed. `is_own_block`: by this node, which therefore signs for the members that it has silenced.
  void follow_map(bool is_own_block, time_ms now);

  /// A new advert has arrived, perhaps before the values that were written under it.
  void doubt(time_ms now);

  /// The map's blocks have all values so far, because the domain has the old form.
  void begin_with_map() { since_ms_ = map_.founded_ms(); }

  /// There is nobody who could know more.
  void assume_current();

  bool has_joined() const noexcept { return since_ms_ != no_values; } ///< it has got the values of some member
  bool has_compared() const noexcept { return !is_in_doubt_; }        ///< since the start and the last doubt
  bool is_current() const noexcept { return has_compared() && since_ms_ <= map_.founded_ms(); }

  /// Whether values are missing that may still arrive within `timeout_ms`.
  bool is_catching_up(time_ms timeout_ms, time_ms now) const;

  /// Waits for a complete pull from `member`, at most until `until`. The old form has no pulls, and does not wait.
  void await(const identity& member, time_ms until);
  bool awaits_members(time_ms now) const;

  // --- the exchange ---

  /// Sends a summary, unless the peer is no member or the domain has the old form.
  void compare(const identity& peer);

  /// Handles a body from a member. Errors: those of decode_value_message and read_entry, `bad_signature`,
  /// `rate_limited`. The entries before a bad one stay.
  expected<unit> receive(const identity& from, byte_view body, time_ms now);

  void tick(time_ms now);
  std::optional<time_ms> next_timer() const;

  /// Appends the rows to write, the messages to send, and some of the values that have changed.
  void flush(time_ms now, membership_effects& out);
  bool has_unreported_changes() const noexcept { return is_started_ && !before_.empty(); }

  /// Takes entries from a file. Errors: those of read_entry, `bad_signature`.
  expected<news_count> take_from_file(const std::vector<byte_view>& wires, time_ms now);

  const value_table& table() const noexcept { return table_; }
  short_hash root() const { return table_.hash_of({}); }
  std::size_t early() const noexcept { return early_; }

private:
  struct pending_update {
    value_ptr entry;
    identity from; ///< none: no other member is passing it on
  };

  struct intake : news_count {
    bool knows_authors = true; ///< of all entries
  };

  // shared_values.cpp
  value_list entries_of(std::string_view key) const;
  std::size_t share_of(const identity& author, time_ms now) const;
  bool fits_share(const value_entry& entry, time_ms now) const;
  void sign(value_statement statement, const value_list& replaced, time_ms now);
  void shrink_replaced(time_ms now);
  void sign_again(const value_list& entries, const value_ptr& winner, time_ms now);
  void date_anew(const value_ptr& own, time_ms now);
  bool are_all_others_newcomers() const;
  void date_refused_anew(time_ms now);
  void give_way(std::string_view key, time_ms now);
  time_ms latest_ms(const identity& except = {}) const;
  void silence(const std::set<identity>& authors, bool adopts, time_ms now);
  void end_fading();
  void check_some(time_ms now);
  void flush_rows(membership_effects& out);
  void sign_drafts();

  // value_traffic.cpp
  void send_summary(const identity& to, bool is_reply);
  void on(const identity& from, const values_summary& summary, time_ms now);
  expected<unit> on(const identity& from, const values_ask& ask, time_ms now);
  expected<intake> take_entries(const identity& from, const std::vector<byte_view>& wires, bool is_vouched,
                                time_ms now);
  void send_ask(values_ask ask, time_ms now);
  void go_on_pulling(time_ms now);
  void end_pull();
  void caught_up(time_ms peer_since_ms);
  void compare_later(const identity& peer);
  void compare_with_waiting();
  void add_update(const value_ptr& entry, const identity& from);
  void send_updates(time_ms now);

  identity domain_;
  key_pair own_;
  const membership_map& map_;
  lace_sync& sync_;
  random_source& random_;
  value_table table_;
  entry_verifier verifier_;
  std::vector<value_draft> drafts_; ///< in the table, and signed by the next flush
  bool is_started_ = false;
  value_list restored_;
  std::map<identity, value_list> dormant_; ///< entries that count again if their author regains its right
  /// Dormant entries that still show, while the entries that take their place may be on their way.
  std::pmr::map<std::pmr::string, value_list, std::less<>> fading_{table_.memory()};
  time_ms fades_at_ = 0, sweeps_at_ = 0, checks_at_ = 0, doubted_ms_ = 0;
  value_list unchecked_; ///< taken on an introducer's word, until their signatures are verified
  /// Keys that may have changed since they were reported, with the hash of the value that they had then.
  std::pmr::map<std::pmr::string, std::optional<short_hash>, std::less<>> before_{table_.memory()};
  time_ms since_ms_ = no_values;
  time_ms founded_ms_ = no_values; ///< as in the map
  bool awaits_older_ = false;      ///< the blocks of an older instance have arrived, and its values may follow
  time_ms reach_ms_ = 0;           ///< the latest date that was here at the start, or came on an introducer's word
  time_ms shared_ms_ = 0;          ///< the same, as far as another member is known to have it, too
  bool is_in_doubt_ = true;
  std::pair<time_ms, bool> stored_state_{no_values, false};

  std::optional<value_pull> pull_;
  std::uint64_t pulls_ = 0;
  std::size_t early_ = 0;
  value_list refused_; ///< own entries that were too early for the last member that asked
  std::set<identity> waiting_peers_;
  std::set<identity> awaited_; ///< see `await`
  time_ms awaited_until_ = 0;
  std::set<identity> newcomers_; ///< members that have said that they have no values, while this node is in doubt
  std::vector<pending_update> updates_;
  std::size_t update_bytes_ = 0;
  round_pace rounds_;
  std::map<identity, std::size_t> served_; ///< bytes in this second
  time_ms served_second_ = 0;
  membership_effects out_;
};

} // namespace hanse::internal
