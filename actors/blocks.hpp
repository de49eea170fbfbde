// The blocks of a running node, behind `put` and `get` of a domain_handle: streams, progress, reports and upkeep.
// docs/reference/content.md has the guarantees.
//
// from: test/actors/domain_handle_test.cpp blocks
//  HANSE_TRY(const auto parts, n.parts());
//  HANSE_TRY(const auto kept, parts.blocks->put({.domain = lab.id(), .replicas = 1}, to_bytes("a film")));
//  HANSE_CHECK(parts.blocks->get({.domain = lab.id(), .content = kept.content}, [&size](byte_view piece) {
//    size += piece.size();
//    return ok();
//  }));
#pragma once

#include "hanse/actors/domains.hpp"

#include <filesystem>

namespace hanse {

struct block_options {
  std::filesystem::path directory = {};                   ///< for blocks.db and puts.db; empty: in memory only
  storage_registry storage = storage_registry::builtin(); ///< what a domain may use
  std::map<identity, std::uint64_t> quotas = {};          ///< bytes, by domain
  block_store_config store = {};
  const char* vfs = nullptr;               ///< for tests: an SQLite VFS that injects faults
  std::shared_ptr<block_table> table = {}; ///< for the test kit: used instead of the one in `directory`
};

/// Add these to `node_options::speaks` of a node with blocks.
std::vector<protocol_id> block_node_protocols(const storage_registry& storage = storage_registry::builtin());

/// Fills the span with the next bytes and returns their number; 0: the end. May wait.
using content_source = std::function<expected<std::size_t>(std::span<std::byte>)>;

/// Takes the next bytes. May wait. At most a few MiB are fetched meanwhile.
using content_sink = std::function<expected<unit>(byte_view)>;

/// The progress of a put.
struct put_progress {
  std::uint64_t bytes = 0; ///< of content that were read
  std::vector<content_replica> replicas;
};

/// Called several times a second during a put or get. Returning false cancels it (`cancelled`).
using put_watch = std::function<bool(const put_progress&)>;
using get_watch = std::function<bool(const content_progress&)>;

/// Returns the content that a put has left at this node when it has failed with `threshold_not_met`.
std::optional<eris_capability> content_left_by(const error& failed_put);

/// Takes a block and its leases. `data` is empty if the block is damaged.
using block_taker = std::function<expected<unit>(const block_entry& block, byte_view data)>;

/// Destroy it before the node and its domains. Thread-safe. Calls wait for the node's actors, so actors must not make
/// them. They send to `handle` instead (block_actor, interfaces.hpp).
/// The destructor waits until everything is on disk and the file is closed.
class node_blocks : public actor_owner<block_actor> {
public:
  /// Errors: `io_error` (the database; the detail says what is wrong), those of node::register_service.
  static expected<std::unique_ptr<node_blocks>> start(node& n, node_domains& domains, block_options options);

  /// Stores content. Returns when it is durable on this node and at as many other members as requested. Encodes in the
  /// calling thread, with a few MiB of memory. Errors: `not_found` (not in that domain), `table_full` (quota),
  /// `threshold_not_met` (too few replicas), `io_error` (the node stops), the source's, `cancelled`. A put that fails
  /// leaves nothing, unless it fails while it copies to other members; see content_left_by.
  expected<content_kept> put(const put_request& wish, const content_source& source, const put_watch& watch = {});
  expected<content_kept> put(const put_request& wish, byte_view content);

  /// Stores a folder that `stream` gives in the form of docs/reference/control.md. It is one put, so the node keeps all
  /// of its files or none. Errors: those of put; `bad_value` and `truncated` (the stream), `too_deep`, `too_long`.
  expected<content_kept> put_folder(const put_request& wish, const content_source& stream, const put_watch& watch = {});

  /// Undoes the puts of this content at this node, and returns how many blocks that frees. Blocks that other content
  /// needs stay. Other members drop their replicas when they next meet this node. Error: `not_found` if the node has no
  /// record of such a put, as for a download or a replica. `force` removes that, too. It may damage other unrecorded
  /// content with equal blocks, if this node keeps both for the same member or for itself.
  expected<std::uint64_t> remove(const identity& domain, const eris_capability& content, bool force = false);

  /// Erases the replicas that this node holds for `member`, or without one all that it stores for the domain, even if
  /// those are the last copies. Other nodes keep theirs. Returns how many blocks that frees.
  expected<std::uint64_t> erase(const identity& domain, const identity& member = {});

  /// Reads all that the node stores at this moment, while it goes on. Writes the record of its puts to the empty file
  /// `ledger_copy`, unless it has none, and gives `take` each block that has not been removed meanwhile.
  expected<unit> read_all(const std::filesystem::path& ledger_copy, const block_taker& take);

  /// Fetches content in order: blocks that are here come from the store, the others from several members at once.
  /// Fetched blocks are kept for a day (fetch_lease_s), so an interrupted get does not fetch them again. Memory: about
  /// 20 MiB. Errors: `not_found` (not in that domain; no member has a block), `too_long` (above size_max),
  /// `table_full` (the quota), those of eris_decoder::provide (a damaged capability), the sink's, `cancelled`.
  /// It gives the bytes of a folder's manifest like those of a file, unless `wish.is_folder` asks for the folder.
  /// Errors then also: `bad_type` (it is a file), `bad_value` (the folder is damaged), `too_deep`.
  expected<content_progress> get(const get_request& wish, const content_sink& sink, const get_watch& watch = {});

  /// Fetches all of it into memory. Errors: also `too_long` above `size_max` bytes.
  expected<bytes> get(const identity& domain, const eris_capability& content, std::size_t size_max);

  /// Waits until `members` members of the domain, including this node, exchange blocks here. Errors: the reason why
  /// they do not, or `timed_out`, which says how many do.
  expected<unit> await_members(const identity& domain, std::size_t members, std::uint32_t timeout_ms = 20'000);

  expected<block_report> report();

  /// Returns blocks in the order of their names, starting after `after` (zeros: at the first). Empty at the end.
  expected<std::vector<block_entry>> list(const digest& after, std::uint32_t count);

  /// Ends expired leases, and removes blocks without a lease. Returns how many leases ended. Also happens regularly.
  expected<std::uint64_t> collect();

  /// Reads and hashes every block. Damaged ones are no longer served, and are fetched again from other members. `watch`
  /// gets what was checked so far, and may cancel.
  expected<verify_result> verify(const std::function<bool(const verify_result&)>& watch = {});

private:
  node_blocks(std::shared_ptr<node_core> core, domain_actor domains, block_actor actor)
      : actor_owner(std::move(core), std::move(actor)), domains_(std::move(domains)) {}
  using part_writer = std::function<expected<eris_capability>(const content_source&)>;
  expected<eris_key> secret_of(const put_request& wish);
  expected<content_kept> put_parts(const put_request& wish,
                                   const std::function<expected<eris_capability>(const part_writer&)>& write,
                                   const put_watch& watch);

  domain_actor domains_;
};

} // namespace hanse
