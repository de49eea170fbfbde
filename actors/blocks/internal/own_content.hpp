// Keeps the leases of this node's own content in step with the ledger of its puts. So a put that fails leaves nothing,
// and content can be removed without damage to other content that shares blocks with it.
#pragma once

#include "hanse/actors/blocks/internal/put_copies.hpp"
#include "hanse/domains/content/directory_manifest.hpp"
#include "hanse/domains/storage/block_store.hpp"

#include <filesystem>
#include <optional>

namespace hanse {

/// Not thread-safe. Every call may fail with `io_error`, which is final.
class own_content {
public:
  using put = put_ledger::put;

  /// `store` and its `table` must outlive it. The ledger is created at the first put; an empty `file` means in memory.
  own_content(block_store& store, block_table& table, std::filesystem::path file)
      : store_(store), table_(table), file_(std::move(file)) {}

  /// Removes what the puts left that a crash or the end of the node has interrupted.
  expected<unit> recover(time_ms now);

  /// From now on, `write` gets the changes to `copies`.
  expected<unit> keep_copies(put_copies copies, std::function<void(std::vector<record>)> write);

  /// Returns the puts that have holders but no lease on their root block. A recovery from the mirror leaves such puts.
  expected<std::vector<put_ledger::shortfall>> absent_puts(time_ms now);

  /// Keeps a fetched block as long as puts claim it. Errors: those of block_store::extend.
  expected<unit> lease_claimed(const identity& domain, const digest& block, time_ms now);

  expected<put> begin(const identity& domain, time_ms until, time_ms now);

  /// Records that `p` needs a block. Call it before the block is stored.
  expected<unit> claim(const put& p, const digest& block);

  /// The same for a block that belongs to no put.
  expected<unit> claim_unrecorded(const identity& domain, const digest& block, time_ms until);

  /// Makes the blocks of a put durable, and then its record.
  expected<unit> finish(const put& p, const digest& root);

  /// The same for content that is no file. It gets no replica, no report names it, and it ends with its lease.
  expected<unit> finish_unlisted(const put& p);

  /// Ends an unfinished put, and returns how many blocks the node no longer keeps for the domain.
  expected<std::uint64_t> abandon(const put& p, time_ms now);

  /// The same for the finished put of `content`. `domains` are a domain and its predecessors. Error: `not_found` if
  /// there is no such put, unless `force` is set. `force` also releases the blocks of `content` that were stored
  /// without a record, or for other members. For a folder, these include the blocks of all that is below it.
  expected<std::uint64_t> remove(const std::vector<identity>& domains, const eris_capability& content, bool force,
                                 time_ms now);

  /// Records content whose blocks are here as a put without an end. The put of a directory includes everything below
  /// it. Errors: `not_found`, those of block_store::extend.
  expected<unit> keep(const identity& domain, const eris_capability& content, time_ms now);

  /// Ends all puts and downloads of this node in a domain. The store's next collection removes their blocks.
  expected<unit> erase(const identity& domain, time_ms now);

  /// Writes the committed ledger to an empty file, which stays empty if there is no ledger. Its error is not final.
  expected<unit> copy_ledger(const std::filesystem::path& to) { return ledger_ ? ledger_->copy_to(to) : ok(); }

  /// Releases some of the blocks that no put needs and whose leases end by `until`, the earliest first.
  expected<unit> drop_downloads(const identity& domain, time_ms until, time_ms now);

  // --- replicas; see put_ledger ---

  expected<put_ledger::removed_blocks> removed_after(const identity& domain, const identity& member,
                                                     std::uint64_t number, std::size_t count);
  expected<std::uint64_t> heard_of(const identity& domain, const identity& member);

  /// Releases the replicas of blocks that a member has removed, and the downloads of them that end by `until`.
  expected<unit> follow_removal(const std::vector<identity>& domains, const identity& member,
                                const put_ledger::removed_blocks& removed, time_ms until, time_ms now);

  /// Returns the finished put of `content`, or nothing if there is none or the content is no folder.
  expected<std::optional<put>> put_of_folder(const identity& domain, const eris_capability& content);

  bool has_ledger() const noexcept { return ledger_.has_value(); } ///< otherwise this node has never put anything

  /// These three commit. `drop_holder` without roots drops the member from all puts.
  expected<unit> want_replicas(const identity& domain, const digest& root, std::uint32_t count);
  expected<unit> add_holders(const identity& domain, const digest& root, const std::vector<identity>& members);
  expected<unit> drop_holder(const std::vector<identity>& domains, const identity& member,
                             const std::vector<digest>& roots);

  expected<std::set<identity>> holders(const std::vector<identity>& domains);
  expected<std::vector<digest>> held_by(const identity& member, const digest& after, std::size_t count);
  expected<std::optional<put_ledger::shortfall>> next_shortfall(const identity& domain, const digest& after,
                                                                bool with_defaults, time_ms now);
  expected<std::vector<digest>> claims_after(const put& p, const digest& after, std::size_t count);

  /// Returns the roots of up to `count` puts that have no holder. A member that has stored the root block here without
  /// an end has a put of the same content, so that content is left out if `is_member` accepts the member.
  expected<std::vector<digest>> unreplicated(const identity& domain, std::size_t count, time_ms now,
                                             const std::function<bool(const identity&)>& is_member);

  /// Call it before the first block of a copy leaves.
  expected<unit> begin_copy(const put_ledger::copy& c);

  /// Records a copy that has ended early, and commits. `refusal` is the member's reason, if it has given one.
  expected<unit> note_failed_copy(const put_ledger::copy& c, bool has_left_blocks, errc refusal, time_ms now);
  expected<unit> add_refusers_to(std::set<identity>& all, const put& p, time_ms now);
  expected<unit> forget_refusals(const std::vector<identity>& domains); ///< commits

  /// Makes the claims durable. Call it before a commit of the store.
  expected<unit> commit() { return ledger_ ? ledger_->commit() : ok(); }

private:
  expected<unit> open();
  expected<unit> commit_and_list(byte_view root); ///< empty: any put may have changed
  expected<time_ms> leased_until(const identity& domain, const digest& block);
  expected<unit> claim_earlier_lease(const identity& domain, const digest& block);
  expected<bool> shorten_lease(const identity& domain, const digest& block, time_ms now);
  expected<unit> walk(const eris_capability& content, const std::function<expected<unit>(const digest&)>& visit);
  expected<std::vector<manifest_entry>> entries_of(const eris_capability& content);
  expected<unit> visit_parts(const eris_capability& root,
                             const std::function<expected<unit>(const eris_capability&)>& visit);
  expected<unit> claim_tree(const put& p, const eris_capability& root, time_ms now);
  expected<bool> drop_download(const block_lease& lease, time_ms until, time_ms now);
  expected<std::uint64_t> release_unrecorded(const std::vector<identity>& domains, const eris_capability& content,
                                             time_ms now);

  block_store& store_;
  block_table& table_;
  std::filesystem::path file_;
  std::optional<put_ledger> ledger_;
  std::optional<put_copies> listed_;
  std::function<void(std::vector<record>)> write_list_;
};

} // namespace hanse
