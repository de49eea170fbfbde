// The block store of a node: decides which blocks are kept, for whom and how long, and makes sure that none is damaged.
// Sans-IO, over a block_table. block_exchange.hpp fetches blocks from others.
//
// A block is kept while there is a *lease* on it. The holder is a domain, or a member that put the block here for the
// domain. Each domain has a quota. Its other members share three quarters of it equally; the rest is for this node.
// Blocks are hashed again when they are read. A damaged block goes into quarantine and is never served, but its leases
// stay, so that a good copy can replace it. Writes are committed in groups. **Nothing may be acknowledged before the
// commit of its batch.**
#pragma once

#include "hanse/domains/content/eris.hpp"
#include "hanse/domains/storage/block_table.hpp"

#include <functional>
#include <set>

namespace hanse {

inline constexpr std::size_t stored_block_size_max = 32 * 1024; ///< bytes: the larger block of ERIS

/// Limits and timers.
struct block_store_config {
  std::uint64_t quota_bytes = 16ull << 30;                ///< per domain, unless set_quota changes it
  std::size_t domains_max = 256;                          ///< with leases here
  std::uint64_t lease_max_ms = 400ull * 24 * 3600 * 1000; ///< longer leases are cut to this, except lease_forever
  std::uint64_t lease_grace_ms = 3600 * 1000;      ///< how long blocks outlive their lease, in case our clock is ahead
  std::size_t commit_items_max = 64;               ///< awaited writes that trigger a commit
  std::uint32_t commit_ms = 5;                     ///< how long an awaited write waits for others
  std::size_t commit_bytes_max = 16 * 1024 * 1024; ///< uncommitted bytes that trigger a commit
  std::uint32_t gc_every_ms = 10'000;              ///< between two searches for leases that have ended
  std::size_t gc_step_max = 256;                   ///< leases ended in one step; the next step follows at once
  std::uint32_t scrub_every_ms = 1000;             ///< between two steps of the scrub
  std::size_t scrub_step_max = 32;                 ///< blocks read per step: 1 MiB/s, so 32 GiB in nine hours
  std::uint32_t scrub_pass_ms = 3600 * 1000;       ///< shortest time between the starts of two passes
  digest scrub_start{}; ///< where the scrub begins. Use a random name, or frequent restarts check only the same blocks
  /// New blocks are refused when the disk has less room than this. The node's other data needs it, and the node stops
  /// when a write fails.
  std::uint64_t reserve_bytes = 32ull << 20;
};

/// A lease without an end, for blocks that this node itself wants to keep.
inline constexpr time_ms lease_forever = wire_number_max;

/// Counters since the start, and sizes now.
struct block_store_stats {
  std::uint64_t puts = 0, known = 0;   ///< known: the block was there already
  std::uint64_t gets = 0, refused = 0; ///< refused: puts
  std::uint64_t corrupt = 0, scrubbed = 0, scrub_passes = 0, expired = 0, removed = 0, commits = 0;
  std::map<identity, domain_usage> usage;
};

/// Not thread-safe. `now` is the wall clock, because leases outlive restarts. An `io_error` from any call is final:
/// stop, report it, and acknowledge nothing more.
class block_store {
public:
  /// `table` must outlive it. Error: `io_error`.
  static expected<block_store> open(block_table& table, const block_store_config& config = {});

  void set_quota(const identity& domain, std::uint64_t bytes) { quotas_[domain] = bytes; }

  /// `others`: how many other members share the domain's quota.
  void set_members(const identity& domain, std::size_t others) { members_[domain] = others; }

  /// Called when a domain's quota or the disk has no room for a block. It may release leases.
  std::function<expected<unit>(const identity& domain, time_ms now)> make_room = {};

  /// Returns by how much the clock may be ahead. Leases last that much longer. Without it, the clock is trusted.
  std::function<time_ms()> clock_lead_ms = {};

  /// Returns the time that has certainly come. Whatever deletes because of a date uses it instead of `now`.
  time_ms expiry_time(time_ms now) const;

  /// Keeps a block for `holder`, at least until `until`. An existing lease that is longer stays. Returns the end of the
  /// lease. Errors, with nothing kept: `bad_checksum` (not the block of this name), `too_long`, `expired` (`until` has
  /// passed), `table_full` (the quota, the member's share of it, domains_max, or the disk), `io_error`.
  expected<time_ms> put(const lease_holder& holder, const digest& name, byte_view data, time_ms until, time_ms now,
                        block_check check = block_check::hash);

  /// Sets a lease on a block that is here. Errors: `not_found`, and those of put.
  expected<time_ms> extend(const lease_holder& holder, const digest& name, time_ms until, time_ms now);

  /// Ends a lease. The block is removed with its last lease.
  expected<unit> release(const lease_holder& holder, const digest& name);

  /// Ends all leases of a holder, such as a former member. The next ticks remove the blocks.
  expected<unit> drop(const lease_holder& holder, time_ms now);

  /// The members that put blocks here for the domain.
  std::vector<identity> holders(const identity& domain) const;

  /// What the leases of one holder hold.
  domain_usage usage_of(const lease_holder& holder) const;

  /// Returns the block, hashed again. Returns nothing if it is not here or damaged; take_lost reports damaged blocks.
  expected<std::optional<bytes>> get(const digest& name);

  /// Whether the block is here and not known to be damaged. Does not read it.
  expected<bool> has(const digest& name);

  /// Returns the bytes of a block without reading it, or 0 if it is not here.
  expected<std::size_t> size_of(const digest& name);

  /// The number of the current batch. A write is durable once `committed()` has reached the number that `batch()` had
  /// after the write.
  std::uint64_t batch() const noexcept { return batch_; }
  std::uint64_t committed() const noexcept { return batch_ - 1; }

  /// Asks for a commit of this batch within commit_ms.
  void await_commit(time_ms now);

  /// Whether to call `commit` now: enough writes wait, or one has waited long enough, or many bytes were written.
  bool commit_due(time_ms now) const noexcept;
  expected<unit> commit();

  /// Commits if that is due, ends leases, removes blocks and scrubs, each in a bounded step.
  expected<unit> tick(time_ms now);
  std::optional<time_ms> next_timer() const;

  /// Reads and checks the next `count` blocks of the scrub. Returns true at the end of a pass. For `block verify`.
  expected<bool> scrub(std::size_t count);

  /// Ends all leases that are over, commits, and returns their number. For `block gc`; ticks do the same in steps.
  expected<std::uint64_t> collect(time_ms now);

  /// Returns up to `count` damaged blocks that this domain has leases on. Fetch them and put them again. Blocks that
  /// are not repaired are reported again later.
  std::vector<digest> take_lost(const identity& domain, std::size_t count = SIZE_MAX);

  expected<std::vector<block_info>> list(const std::optional<digest>& after, std::size_t count) {
    return table_->blocks_after(after, count);
  }
  expected<std::vector<block_lease>> leases_of(const digest& name) { return table_->leases_of(name); }
  const block_store_stats& stats() const noexcept { return stats_; }

private:
  block_store(block_table& table, const block_store_config& config);
  expected<time_ms> hold(const lease_holder& holder, const digest& name, std::size_t size, bool is_here, time_ms until,
                         time_ms now);
  expected<unit> check_room(const lease_holder& holder, std::size_t size) const;
  expected<unit> ask_for_room(const identity& domain, std::size_t size, time_ms now);
  expected<unit> check_disk(std::size_t size);
  std::uint64_t quota_of(const identity& domain) const;
  expected<unit> end_lease(const block_lease& l);
  expected<std::size_t> end_some_leases(time_ms now);
  expected<unit> quarantine(const digest& name);
  expected<unit> miss(const digest& name);
  void found_again(const digest& name);
  void wrote(std::size_t bytes) noexcept;

  block_table* table_;
  block_store_config config_;
  std::map<identity, std::uint64_t> quotas_;
  std::map<identity, std::size_t> members_;
  std::map<lease_holder, domain_usage> held_;
  block_store_stats stats_;
  std::uint64_t batch_ = 1;
  std::size_t written_bytes_ = 0, awaited_ = 0;
  std::uint64_t unchecked_bytes_ = 0; ///< that may be written before the next look at the disk
  bool dirty_ = false;
  time_ms awaited_since_ = 0;
  time_ms gc_at_ = 0, scrub_at_ = 0;
  time_ms scrub_began_ = 0;     ///< start of this pass
  bool scrub_has_read_ = false; ///< in this pass
  std::optional<digest> scrub_cursor_;
  std::map<identity, std::set<digest>> lost_; ///< damaged blocks by domain, at most lost_max each
};

} // namespace hanse
