// How the members of a domain exchange blocks. New blocks go to all members at once, or from neighbour to neighbour if
// the domain has an overlay. The rest is found by comparing what two members have. Sans-IO. Messages may be lost,
// repeated and reordered. Layout: lace_sync.cpp.
//
// The cost of a comparison depends on the difference. Members first compare a root hash over the tips of all creators.
// If it differs, they compare a hash for each bucket of creators, and then the tips {creator: [seq, id]} in the buckets
// that differ. Finally both send the blocks above the other's tips, in the order of acceptance. When a block points at
// unknown ones, this node asks for those by id (want).
//
// A peer that lacks many blocks below a checkpoint is pointed to its archive. This machine does not read archives.
// It only passes on the voucher, which is the operation that names the archive.
#pragma once

#include "hanse/crypto/random.hpp"
#include "hanse/protocols/blocklace/blocklace.hpp"
#include "hanse/protocols/wire/envelope.hpp"
#include "hanse/protocols/wire/peer_message.hpp"
#include "hanse/protocols/wire/round_pace.hpp"

#include <functional>

namespace hanse {

/// Limits and timers.
struct lace_sync_config {
  std::size_t message_bytes_max = 256 * 1024;     ///< bytes of blocks in one message; below body_size_max
  std::size_t answer_bytes_max = 1024 * 1024;     ///< bytes of blocks in answer to one message
  std::size_t peer_bytes_per_s = 4 * 1024 * 1024; ///< average for answers to one peer; a burst may be twice as large
  std::size_t want_ids_max = 256;                 ///< ids in one message
  std::size_t wants_max = 4096;                   ///< missing blocks that were asked for
  std::uint32_t want_again_ms = 2000;
  std::uint32_t want_tries_max = 4;
  std::uint32_t busy_ms = 1000;     ///< between comparisons while something changes
  std::uint32_t idle_ms = 10'000;   ///< between comparisons otherwise; six times as long in an overlay
  std::size_t archive_blocks = 256; ///< a peer that lacks at least this many archived blocks is pointed to the archive
  std::uint32_t archive_again_ms = 60'000;   ///< how long no other archive is taken after one was taken or failed
  std::uint32_t forward_ms = 100;            ///< between two rounds of forwarding, at least; see round_pace
  std::size_t forward_bytes_max = 16 * 1024; ///< neighbours fetch more than this, so they get it only once
};

/// The other members in a domain's overlay. Both lists are ascending, and empty if there is no overlay.
struct lace_overlay {
  std::vector<identity> neighbours = {}; ///< they get the blocks of others from this node, too
  std::vector<identity> distant = {};    ///< they get the blocks of this node from others
};

struct lace_sync_stats {
  std::uint64_t blocks_sent = 0, bytes_sent = 0, wants_sent = 0, bad = 0, archives_named = 0;
};

/// A peer says that an archive has what this node lacks. The caller has to verify the voucher.
struct archive_offer {
  identity from;
  bytes voucher;
};

/// Not thread-safe. The lace and `random` must outlive the machine. Messages are appended to `send`, effects of the
/// lace to `lace_out`. After every call, the caller passes lace_publish to `publish` and lace_missing to `missing`, and
/// calls `changed` if blocks were accepted.
class lace_sync {
public:
  lace_sync(blocklace& lace, random_source& random, const lace_sync_config& config = {});

  /// Sets the peers: the other members, and contacts that are known to be members, such as introducers.
  void set_peers(std::vector<identity> peers);

  void follow(lace_overlay overlay);
  const lace_overlay& overlay() const noexcept { return overlay_; }

  /// The peers that this node talks to.
  std::vector<identity> near_peers() const;

  /// Called with each peer to which this node sends its root, so that other data can be compared at the same time.
  std::function<void(const identity&)> on_compare = [](const identity&) {};

  /// Handles a body from an authenticated member. Errors: those of msgpack_reader, `bad_type` (an unknown kind). The
  /// body had no effect then.
  expected<unit> receive(const identity& from, byte_view body, time_ms now, std::vector<peer_message>& send,
                         lace_effects& lace_out);

  /// Answers a former member. It may ask for the block `until`, which removed it, and for that block's past, so that it
  /// learns why it was removed. Its own blocks are refused. Errors: as above, `permission_denied` (it sends instead of
  /// asking).
  expected<unit> inform(const identity& from, byte_view body, block_index until, time_ms now,
                        std::vector<peer_message>& send);

  /// Asks a node that is no member for this node's newest block.
  static peer_message ask_for_own_block(const identity& node);

  /// Hears a node that is no member. Answers its root by asking for this node's newest block. Returns whether `body`
  /// has a block that this node has signed and lacks.
  bool shows_forgotten_block(const identity& from, byte_view body, std::vector<peer_message>& send) const;

  void publish(const lace_publish& own, time_ms now, std::vector<peer_message>& send);
  void missing(const lace_missing& what, time_ms now, std::vector<peer_message>& send);
  void changed(time_ms now);

  /// Compares with `peer` now, because a link to it came up or it has joined.
  void compare(const identity& peer, time_ms now, std::vector<peer_message>& send);

  void tick(time_ms now, std::vector<peer_message>& send);
  std::optional<time_ms> next_timer() const;

  /// Whether the blocks that have arrived last were only a part of what their sender has for this node. Only a peer's
  /// word says so. Therefore it holds for at most half a minute in ten minutes.
  bool is_amid_history(time_ms now) const noexcept { return is_partial_ && now < rest_due_ms_; }

  /// New blocks have arrived. `is_partial`: their sender has more.
  void note_arrival(bool is_partial, time_ms now) noexcept;

  // --- archives ---

  /// An archive has everything in the past of the block `covers`; no_block: there is none.
  void set_archive(block_index covers, bytes voucher);

  /// Whether this node can fetch archives.
  void take_archives(bool can) noexcept { takes_archives_ = can; }

  /// Returns the last offer, once. Until `archive_done`, other offers are ignored and no blocks are requested, because
  /// the archive may have them.
  std::optional<archive_offer> take_offer() noexcept { return std::exchange(offer_, std::nullopt); }

  /// The archive was taken or has failed, so comparisons go on.
  void archive_done(time_ms now) noexcept { archive_after_ms_ = now + config_.archive_again_ms; }

  const lace_sync_stats& stats() const noexcept { return stats_; }

  /// Equal at two nodes iff they have the same blocks.
  digest root();

private:
  struct tip {
    std::uint64_t seq;
    block_id id;
    friend auto operator<=>(const tip&, const tip&) = default;
  };
  using tips = std::vector<tip>;
  struct want {
    time_ms asked_ms = 0;
    std::uint32_t tries = 0;
  };
  struct budget {
    std::size_t bytes = 0;
    time_ms since_ms = 0;
  };

  void refresh();
  void forward(time_ms now, std::vector<peer_message>& send);
  tips tips_of(creator_index c) const;
  std::vector<digest> bucket_hashes(unsigned log2_count) const;
  void on_root(const identity& from, msgpack_reader& in, std::vector<peer_message>& send);
  void on_buckets(const identity& from, msgpack_reader& in, time_ms now, std::vector<peer_message>& send);
  expected<unit> on_vector(const identity& from, msgpack_reader& in, time_ms now, std::vector<peer_message>& send);
  void on_want(const identity& from, msgpack_reader& in, time_ms now, std::vector<peer_message>& send);
  void on_blocks(const identity& from, msgpack_reader& in, time_ms now, std::vector<peer_message>& send,
                 lace_effects& lace_out);
  void on_archive(const identity& from, msgpack_reader& in, time_ms now);
  bool accepts_archives(time_ms now) const noexcept { return takes_archives_ && now >= archive_after_ms_; }
  bool waits_for_archive() const noexcept { return archive_after_ms_ == UINT64_MAX; }
  bool is_for_archive(const std::vector<block_index>& lacking) const;
  void on_tip_ask(const identity& from, std::vector<peer_message>& send);
  void on_tip(const identity& from, msgpack_reader& in, lace_effects& lace_out);
  void send_vector(const identity& to, unsigned log2_count, const std::vector<bool>& buckets, bool wants_reply,
                   time_ms now, std::vector<peer_message>& send);
  void collect_above(creator_index c, const tips& theirs, std::vector<block_index>& lacking) const;
  void send_blocks(const identity& to, std::vector<block_index> blocks, time_ms now, std::vector<peer_message>& send);
  std::size_t allowance(const identity& peer, time_ms now);
  void spend(const identity& peer, std::size_t bytes);
  void send_root(const identity& to, std::vector<peer_message>& send);
  void ask_tips(std::vector<peer_message>& send);
  void retry_wants(time_ms now, std::vector<peer_message>& send);
  void send_wants(const identity& to, const std::vector<block_id>& ids, std::vector<peer_message>& send);

  blocklace& lace_;
  random_source& random_;
  lace_sync_config config_;
  std::vector<identity> peers_;
  lace_overlay overlay_;
  std::map<identity, std::vector<block_index>> forwards_; ///< new blocks of others, by the neighbour that may lack them
  std::set<identity> new_neighbours_;                     ///< to compare with
  round_pace rounds_;
  bool is_stale_ = true;
  digest root_;
  std::map<identity, tips> vector_; ///< the highest seq first
  std::map<block_id, want> wants_;
  std::map<identity, budget> budgets_;
  time_ms next_compare_ms_ = 0;
  time_ms busy_until_ms_ = 0;
  time_ms next_ask_ms_ = 0;
  bool is_partial_ = false; ///< see is_amid_history
  time_ms rest_due_ms_ = 0;
  block_index archive_covers_ = no_block; ///< the archive has the past of this block
  bytes archive_voucher_;
  bool takes_archives_ = false;
  time_ms archive_after_ms_ = 0; ///< offers are accepted from this time on
  std::optional<archive_offer> offer_;
  block_index until_ = no_block;  ///< while a former member is answered: the last block that it may see
  std::set<identity> uninformed_; ///< former members that asked before their removal was durable
  lace_sync_stats stats_;
};

} // namespace hanse
