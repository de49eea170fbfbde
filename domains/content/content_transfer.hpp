// Streams content into and out of a domain's blocks with constant memory: put, get and replication. The host connects
// the streams to files, pipes or engines.
#pragma once

#include "hanse/domains/storage/storage_protocol.hpp"

#include <unordered_set>

namespace hanse {

/// Stores content in this node's block store. Blocks that are there already cost nothing.
class content_put {
public:
  content_put(const content_put&) = delete; // the encoder's sink captures `this`
  content_put& operator=(const content_put&) = delete;
  /// `secret`: the domain's convergence secret, or a random one for content that nobody should be able to guess.
  /// `announce` gets the name of each block before the block is stored.
  content_put(block_store& store, const identity& domain, eris_block_size size, const eris_key& secret, time_ms until,
              std::function<expected<unit>(const digest&)> announce = {});

  /// Takes more content and commits it to disk in batches. Errors: those of block_store::put; start again after one.
  expected<unit> feed(byte_view content, time_ms now);

  /// Ends the content. Everything is durable when this returns. Errors: those of block_store::put.
  expected<eris_capability> finish(time_ms now);

  std::uint64_t bytes() const noexcept { return encoder_.content_size(); }

private:
  expected<unit> keep(const digest& name, byte_view block);

  block_store& store_;
  identity domain_;
  time_ms until_, now_ = 0;
  std::function<expected<unit>(const digest&)> announce_;
  eris_encoder encoder_;
};

/// The progress of a get, for display.
struct content_progress {
  std::uint64_t bytes = 0; ///< content given to the sink
  std::uint64_t blocks_local = 0, blocks_fetched = 0;
  std::map<identity, std::uint64_t> sources; ///< blocks from each; at most sources_max
};

struct content_get_config {
  std::size_t window = 192; ///< blocks requested in advance (6 MiB), enough for messages to three members
  std::uint64_t offset = 0;
  std::uint64_t size_max = 1ull << 40;
};

/// Reads content from a domain. Blocks that are not here are fetched before they are needed.
class content_get {
public:
  static constexpr std::size_t sources_max = 64;

  /// `providers`: members that are said to have the content; may be empty.
  content_get(storage_protocol& exchange, const eris_capability& c, std::vector<identity> providers = {},
              const content_get_config& config = {});

  /// Requests the next blocks, and gives up to about `bytes_max` of content to `sink`, in order. Call it at the start,
  /// after each burst of effects that brought a block_arrived, and when the sink has room again.
  /// An error ends the get: `not_found` (no member has a block), `untrusted` (the same, but a member has refused to
  /// say), `io_error`, and those of eris_decoder::provide.
  expected<unit> pump(time_ms now, std::uint64_t bytes_max, const eris_content_sink& sink, block_effects& out);

  /// Pass in all such effects of the exchange. Those for other blocks are ignored.
  void on(const block_arrived& e);
  void on(const block_missing& e);

  /// Whether pump would give out more content now.
  bool ready() const noexcept;
  bool done() const noexcept { return decoder_.done(); }
  const content_progress& progress() const noexcept { return progress_; }

  /// Cancels all requests. Call it to give up a get before its end.
  void cancel();

private:
  expected<unit> ask(time_ms now, block_effects& out);
  expected<unit> take(const digest& name, const eris_content_sink& sink);
  std::optional<digest> takeable() const;

  storage_protocol& exchange_;
  std::vector<identity> providers_;
  eris_decoder decoder_;
  content_progress progress_;
  std::unordered_set<digest> asked_, ready_;
  std::optional<error> failed_;
};

/// A member that gets a copy of the content, and how much of it has arrived.
struct content_replica {
  identity node;
  std::uint64_t blocks = 0;
  bool complete = false;
  std::optional<storage_receipt> root; ///< its receipt for the root; the root is sent last, so this covers everything
};

/// Copies content from this node's store to other members. A member that fails or refuses is replaced by another one.
/// Memory: one block per level and member.
class content_replication {
public:
  content_replication(storage_protocol& exchange, const eris_capability& c, std::size_t replicas, time_ms until);

  /// Returns up to `count` names of the content's blocks that come after `after`, ascending.
  using block_list = std::function<expected<std::vector<digest>>(const digest& after, std::size_t count)>;

  /// Copies content whose key is not known.
  content_replication(storage_protocol& exchange, const digest& root, block_list list, std::size_t replicas,
                      time_ms until);

  /// Returns the members to try, the best one first.
  using member_list = std::function<std::vector<identity>()>;

  /// Takes the members from `candidates` instead of from the storage protocol. Call it before `pump`.
  void choose_among(member_list candidates) { candidates_ = std::move(candidates); }

  /// Sends more blocks. Call it at the start and after each burst of effects that brought a block_pushed.
  /// An error ends the replication: `not_found` (a block is not here), `io_error`, and those of eris_walk::enter.
  expected<unit> pump(time_ms now, block_effects& out);

  /// Returns true if the effect belongs to this replication.
  bool on(const block_pushed& e);

  /// Whether nothing is left to do: there are enough replicas, or no more members to try.
  bool done() const noexcept;
  std::size_t complete() const noexcept;
  const std::vector<content_replica>& replicas() const noexcept { return replicas_; }
  const std::optional<error>& last_refusal() const noexcept { return last_refusal_; }

private:
  struct target {
    eris_walk walk;
    bool root_sent = false, failed = false;
    std::map<std::uint64_t, std::vector<digest>> under_way;
    std::vector<digest> again;
    digest listed = {}; ///< the last name from `list_`
  };
  expected<bool> push_some(std::size_t at, time_ms now, block_effects& out);
  expected<std::vector<digest>> gather(target& t, std::size_t bytes);

  storage_protocol& exchange_;
  eris_capability capability_;
  std::size_t wanted_;
  time_ms until_;
  std::vector<content_replica> replicas_; // same indices as targets_
  std::vector<target> targets_;
  block_list list_; ///< empty: the capability leads to the blocks
  member_list candidates_;
  std::set<identity> tried_;
  std::optional<error> last_refusal_;
  bool nobody_left_ = false;
};

} // namespace hanse
