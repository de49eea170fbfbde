// The built-in membership protocol: a domain's blocklace at one node, the membership map that follows from it, and the
// exchange with other members. In the form `blocklace/1`, values are operations in the blocklace. In `blocklace/2` they
// are entries beside it (domains/values). The adverts in the blocklace decide. Sans-IO. See
// docs/reference/blocklace.md.
#pragma once

#include "hanse/domains/membership/membership_protocol.hpp"
#include "hanse/protocols/blocklace/lace_sync.hpp"

namespace hanse {

namespace internal {
class shared_values;
}

/// What a node has made of news from a file.
struct news_count {
  std::size_t taken = 0; ///< that were new here
  std::size_t left = 0;  ///< that it lacks and cannot take yet
  time_ms ahead_ms = 0;  ///< of those that are dated too far ahead of this node's clock, the latest
};

struct lattice_config {
  lace_config lace;
  lace_sync_config sync;
  /// How long this node waits after a start for members to report its newest block, before it writes without their
  /// answers. Larger: a node that was restored from an old backup forks less often. Smaller: an introducer admits nodes
  /// sooner while most members are away. It must stay well below the 20 s for which a newcomer waits by default.
  std::uint32_t confirm_ms = 10'000;
  std::uint32_t archive_ms = 30'000;           ///< an archive that has not arrived after this time is given up
  std::size_t archive_step_bytes = 128 * 1024; ///< bytes of an archive that one tick processes
  std::function<time_ms()> clock_lead_ms = {}; ///< by how much the clock may be ahead; none: it is trusted
  std::pmr::memory_resource* value_memory = std::pmr::get_default_resource();
};

/// `random` must outlive the machine.
///
/// Use: call `restore` for every pair of table `lace_table` whose key begins with the domain, `add_contact` for known
/// members such as introducers, and then `start`. Operations take effect here at once, and are sent when they are
/// durable.
class domain_lattice final : public membership_protocol {
public:
  domain_lattice(const identity& domain, const key_pair& own, advert_judge adverts, random_source& random,
                 const lattice_config& config = {});
  ~domain_lattice() override;

  expected<unit> restore(byte_view key, byte_view value) override;

  /// A node without other members or contacts may write at once. Any other node has to wait until peers have confirmed
  /// its newest own block, or have been silent for `confirm_ms`.
  void start(time_ms now, membership_effects& out) override;
  void add_contact(const identity& node) override;
  expected<unit> receive(const identity& from, byte_view body, time_ms now, membership_effects& out) override;
  void peer_up(const identity& peer, time_ms now, membership_effects& out) override;
  void follow_overlay(lace_overlay overlay) override { sync_.follow(std::move(overlay)); }
  void persisted(std::uint64_t token, time_ms now, membership_effects& out) override;
  void tick(time_ms now, membership_effects& out) override;
  std::optional<time_ms> next_timer() const override;

  expected<unit> write(const map_op& op, time_ms now, membership_effects& out);
  expected<unit> configure(bytes signed_advert, time_ms now, membership_effects& out) override {
    return write(configure_op(std::move(signed_advert), now), now, out);
  }
  expected<unit> admit(const identity& member, member_level level, bytes value, time_ms now,
                       membership_effects& out) override {
    return write(add_op(member, level, std::move(value), now), now, out);
  }
  expected<unit> withdraw(const identity& member, time_ms now, membership_effects& out) override {
    return write(remove_op(member, now), now, out);
  }
  expected<unit> expel(const identity& member, time_ms now, membership_effects& out) override {
    return write(revoke_op(member, now), now, out);
  }
  expected<unit> expel_replaced(const identity& member, time_ms now, membership_effects& out) override {
    return expel_marked(member, replaced_mark, now, out);
  }
  expected<unit> expel_erasing(const identity& member, time_ms now, membership_effects& out) override {
    return expel_marked(member, erased_mark, now, out);
  }
  expected<unit> check_expulsion(const identity& member, time_ms now) const override;
  expected<unit> put(std::string key, bytes value, time_ms now, membership_effects& out) override;
  expected<unit> erase(const std::string& key, time_ms now, membership_effects& out) override;
  expected<unit> gather(std::string key, std::optional<bytes> value, time_ms now, membership_effects& out) override;
  void end_gathering(time_ms now, membership_effects& out) override;
  void assume_current(time_ms now, membership_effects& out) override;

  /// Takes over the expulsions, levels and values of a predecessor, and records `adverts`, which prove the succession.
  /// The predecessor's level `ordinary` becomes the join level. Errors: those of `write`.
  expected<unit> inherit(const membership_protocol& predecessor, member_level ordinary,
                         const std::vector<bytes>& adverts, time_ms now, membership_effects& out);

  /// Repeats the values that were written in a predecessor, unless they were inherited or replaced. A member repeats
  /// its own, and an introducer those of all members that may write here.
  void carry_over(const membership_protocol& predecessor, time_ms now, membership_effects& out);

  // --- for files that carry news between sites; see lattice_files.cpp ---

  /// Describes the blocks and values that are here.
  bytes holdings() const;

  /// Returns what a node with these holdings lacks; empty holdings: everything. Errors: those of msgpack_reader,
  /// `unsupported_protocol` (the old form, or a history with dropped payloads).
  expected<std::vector<bytes>> news_for(byte_view theirs) const;

  /// Takes one item of such news. Errors: `permission_denied`, and those of `receive`.
  expected<news_count> take_news(const identity& author, byte_view item, time_ms now, membership_effects& out);

  /// Whether the values have been compared with another member's since the start and since the last advert.
  bool has_current_values() const;

  /// The archive has all blocks, without the payloads that the checkpoint makes superfluous. A member drops these too,
  /// as soon as it keeps the archive itself.
  expected<checkpoint_proposal> propose_checkpoint() const override;
  expected<unit> checkpoint(const checkpoint_request& request, const message_signature& signature, time_ms now,
                            membership_effects& out) override;
  void take_archives(bool can) override { sync_.take_archives(takes_archives_ = can); }
  void archive_came(std::optional<shared_bytes> data, time_ms now, membership_effects& out) override;

  std::vector<lattice_member> members() const override;
  std::vector<identity> member_ids() const override { return map_.member_ids(); }
  std::size_t member_count() const override { return map_.member_count(); }
  member_level level_of(const identity& who) const override { return map_.level_of(who); }
  bool was_member(const identity& who) const override { return map_.was_member(who); }
  bool is_expelled(const identity& who) const override { return map_.is_expelled(who); }
  std::optional<bytes> value_of(std::string_view key) const override;
  std::uint64_t advert_version() const override { return map_.terms().version; }
  bool may_write() const override;
  membership_status status() const override;
  std::vector<identity> expelled() const override { return map_.expelled(); }
  std::vector<identity> erased_members() const override;
  std::vector<identity> departed() const override { return map_.departed(); }
  std::vector<identity> departed_voluntarily() const override { return map_.departed_voluntarily(); }
  std::string lacks() const override;
  lace_drawing drawing(std::size_t blocks_max) const override;

  bool has_unreported_changes() const; ///< of values; the next `tick` reports more
  const membership_map& map() const noexcept { return map_; }
  const blocklace& lace() const noexcept { return lace_; }
  const lace_sync_stats& sync_stats() const noexcept { return sync_.stats(); }

  /// Whether the key of `who` is in use on two nodes, and the mark has not been cleared since.
  bool has_forked(const identity& who) const;

  /// Equal at two nodes iff they have the same blocks.
  digest root() { return sync_.root(); }

private:
  expected<unit> expel_marked(const identity& member, std::string_view mark, time_ms now, membership_effects& out);
  void perform(time_ms now, membership_effects& out, bool is_own_block = false);
  void follow_values(membership_effects& changes, bool is_own_block, time_ms now);
  void begin_values(bool is_own_block, time_ms now);
  expected<unit> append(const map_op& op, time_ms now, membership_effects& out);
  void restore_levels(time_ms now, membership_effects& out);
  bool takes_power(const map_op& op) const;
  expected<unit> check_caught_up(time_ms now) const;
  bool lacks_history(time_ms now) const;
  bool wants_archive() const;
  digest archive_root() const;
  void drop_superseded(byte_view archive, time_ms now, membership_effects& out);
  void erase_again(time_ms now, membership_effects& out);
  void keep_archive(time_ms now, membership_effects& out);
  void use_archive(block_index checkpoint, membership_effects& out);
  expected<unit> hear_stranger(const identity& from, byte_view body, time_ms now, membership_effects& out);
  void compare_with_former_strangers(time_ms now, membership_effects& out);
  void flush(membership_effects& out);
  void note(map_effects&& changes, membership_effects& out);
  void update_peers();
  void strip(const std::vector<block_index>& blocks, membership_effects& out);
  void follow_checkpoint();
  void settle_introducers(time_ms now, membership_effects& out);
  expected<unit> close_old_branches(time_ms now, membership_effects& out);
  void consider(const archive_offer& offer, time_ms now, membership_effects& out);
  void archive_step(time_ms now, membership_effects& out);
  void end_archive(bool taken, time_ms now, membership_effects& out);

  struct arrival {      ///< an archive that was asked for
    identity from = {}; ///< the peer that named it
    time_ms until = 0;  ///< the latest time for its arrival
    std::optional<shared_bytes> bytes;
    std::size_t at = 0;              ///< bytes that were processed
    std::size_t before = 0;          ///< blocks that were here before
    block_index kept_for = no_block; ///< its checkpoint, if this node has the blocks and only wants to keep it
    hanse::bytes voucher = {};       ///< the payload of its checkpoint, as the peer has named it
  };

  membership_map map_;
  blocklace lace_;
  lace_sync sync_;
  std::unique_ptr<internal::shared_values> values_;
  std::set<identity> contacts_;
  /// The nodes that this introducer has refused while it knew no history, each with the founding date that it knew.
  std::map<identity, time_ms> strangers_;
  identity witness_;       ///< has shown a block that this node has written and forgotten
  time_ms confirm_by_ = 0; ///< 0: the wait after a start is over
  lattice_config config_;
  lace_effects lace_effects_;       ///< of the present call, until `perform`
  std::vector<peer_message> send_;  ///< until `flush`
  block_index newest_ = no_block;   ///< the newest checkpoint
  block_index archived_ = no_block; ///< the newest checkpoint that names an archive
  block_index kept_ = no_block;     ///< the checkpoint whose archive this node keeps
  time_ms keeps_at_ = 0;            ///< the next try to get a newer archive
  std::size_t keep_tries_ = 0;
  bool takes_archives_ = false;
  bool misses_archive_ = false;       ///< the last archive that a peer has named did not arrive
  std::uint64_t offered_version_ = 0; ///< of the newest checkpoint that a peer has named and the owner has signed
  std::size_t covered_ = 0;
  std::optional<arrival> arrival_;
  /// The Puts that the newest archive has with a payload although they are superseded here, with their keys.
  std::vector<std::pair<block_index, std::string>> stale_puts_;
  std::uint64_t archives_taken_ = 0, archives_failed_ = 0;
};

} // namespace hanse
