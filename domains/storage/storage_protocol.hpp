// The interface of storage protocols, by which members of a domain exchange blocks, and the registry that makes them by
// name. `blocks/1` is in block_exchange.hpp. Content (content_transfer.hpp) works with any of them.
#pragma once

#include "hanse/crypto/random.hpp"
#include "hanse/domains/membership/membership_protocol.hpp"
#include "hanse/domains/storage/block_store.hpp"
#include "hanse/domains/storage/storage_receipt.hpp"
#include "hanse/protocols/wire/path.hpp"
#include "hanse/protocols/wire/peer_message.hpp"
#include "hanse/protocols/wire/protocol_registry.hpp"

#include <functional>
#include <memory>
#include <set>
#include <variant>

namespace hanse {

/// A wanted block is in the store. It is not durable yet, so it may have to be fetched again after a crash.
struct block_arrived {
  digest name;
  identity from;
};

/// No member was found that has the block, or the store has refused it. It is no longer wanted.
struct block_missing {
  digest name;
  error refusal = {}; ///< of the store or a member; may also say why a member was not asked
};

/// A push has ended. `why` is none if `receipt` covers everything.
struct block_pushed {
  identity to;
  std::uint64_t token = 0;
  error why;
  std::optional<storage_receipt> receipt;
};

/// A member did something that no honest member does. Lower its reputation.
struct block_misbehaviour {
  identity node;
  error why;
};

/// The store failed. Nothing is served, kept or acknowledged any more; stop the node.
struct block_store_failed {
  error why;
};

using block_effect =
    std::variant<peer_message, block_arrived, block_missing, block_pushed, block_misbehaviour, block_store_failed>;
using block_effects = std::vector<block_effect>;

/// Counters since the start. Those that a protocol does not use stay 0.
struct storage_stats {
  std::uint64_t fetched = 0, unasked = 0, liars = 0, timeouts = 0, searches = 0, forwarded = 0;
  std::uint64_t served = 0, served_bytes = 0, refused = 0, floods = 0, kept = 0, pushes = 0;
  std::uint64_t pushes_again = 0; ///< repeated, because no answer came in time
};

/// A storage protocol at one node, for one domain. Not thread-safe. Sans-IO: effects are appended to `out`. `now` is
/// the wall clock. Call `tick` when next_timer is due, and after each burst of `receive`. Bodies are peer input: check
/// their sizes, return errors, and never throw.
class storage_protocol {
public:
  virtual ~storage_protocol() = default;
  storage_protocol(const storage_protocol&) = delete;
  storage_protocol& operator=(const storage_protocol&) = delete;

  /// Adds a member of the domain, or changes this node's trust in it. Only members are served.
  virtual void set_member(const identity& node, std::uint8_t trust) = 0;
  virtual void drop_member(const identity& node, block_effects& out) = 0;

  /// Whether the member may store blocks here and is asked to store some: the domain's permission `store`. Allowed by
  /// default.
  virtual void allow_store(const identity&, bool) {}

  /// A hint that there is a link to the member.
  virtual void peer_up(const identity&) {}

  /// A hint that there is no link to the member any more. It may be back soon.
  virtual void peer_down(const identity&, time_ms, block_effects&) {}

  /// A hint that the member refuses all requests of this node, for example because it has banned this node.
  virtual void member_refuses(const identity&, const error&, time_ms, block_effects&) {}

  /// A hint: only these members can have blocks, so a search may end when they have all said that they lack one.
  /// Nothing means that this node may not know all members yet, which is also the state at the start.
  virtual void set_block_sources(const std::optional<std::set<identity>>&) {}

  /// A hint for searches: the neighbours in the tree of a topic. None: forget the topic.
  virtual void set_tree(const identity&, std::vector<identity>) {}

  /// Fetches blocks, in this order of need. `providers` are members that are said to have them. Each block ends in one
  /// block_arrived or block_missing; blocks that are in the store do so at once. Error: `queue_full`, with nothing
  /// wanted.
  virtual expected<unit> want(std::span<const digest> names, std::span<const identity> providers, time_ms now,
                              block_effects& out) = 0;

  /// Undoes one `want` of the block. It is fetched until all are undone.
  virtual void unwant(const digest& name) = 0;

  /// Takes a recently fetched block out of memory, which saves reading and hashing it again. If this returns nothing,
  /// the block is in the store.
  virtual std::optional<bytes> take_recent(const digest&) { return std::nullopt; }

  /// Sends blocks of the store to a member that is to keep them until `until`, at most message_blocks_max blocks and
  /// message_bytes_max bytes. Ends in one block_pushed with this token. Errors, with nothing sent: `queue_full`,
  /// `not_found` (a block, or the member).
  virtual expected<unit> push(const identity& to, std::uint64_t token, std::vector<digest> names, time_ms until,
                              time_ms now, block_effects& out) = 0;

  /// A hint: how many bytes one push to this member may have now. 0: wait until another push has ended.
  virtual std::size_t push_room(const identity&) const { return SIZE_MAX; }

  /// Handles a body from the node `from`. The error says why it was dropped, for counters.
  virtual expected<unit> receive(const identity& from, byte_view body, time_ms now, block_effects& out) = 0;

  virtual void tick(time_ms now, block_effects& out) = 0;
  virtual std::optional<time_ms> next_timer() const = 0;

  /// Members that blocks can be pushed to: trusted and not punished. The most promising come first, and equal ones
  /// are in random order.
  virtual std::vector<identity> candidates(time_ms now) = 0;

  /// Names a member that this node trusts too little to exchange blocks with it. Empty if there is none.
  virtual error why_members_are_left_out() const { return {}; }

  virtual const storage_stats& stats() const noexcept = 0;

  /// The same as `want` for blocks of 1 KiB, of which many more may be under way at once.
  virtual expected<unit> want_small(std::span<const digest> names, std::span<const identity> providers, time_ms now,
                                    block_effects& out) {
    return want(names, providers, now, out);
  }

  /// A token for `push` that this machine returns only once.
  std::uint64_t new_token() noexcept { return next_token_++; }
  block_store& store() noexcept { return *store_; }

  /// The host sets this to a function that returns the path to a member.
  std::function<internal::path_state(const identity&)> path_to = [](const identity&) { return internal::path_state{}; };

protected:
  explicit storage_protocol(block_store& store) : store_(&store) {}

  block_store* store_;

private:
  std::uint64_t next_token_ = 1;
};

/// What a protocol is created with. `store` and `random` outlive it. `key` is this node's, which signs receipts.
struct storage_context {
  block_store& store;
  const key_pair& key;
  random_source& random;
  identity domain;
};

using storage_factory =
    std::function<expected<std::unique_ptr<storage_protocol>>(const storage_context&, const protocol_parameters&)>;

/// Storage protocols by name and version. Copyable. Add your own before the node starts.
class storage_registry : public protocol_registry<storage_factory> {
public:
  /// With blocks/1.0. Its parameters: serve_trust_min, fetch_lease_s, window_max, search_rounds_max.
  static storage_registry builtin();

  /// Errors: those of protocol_registry::find; `bad_config` (a parameter unknown to the protocol, or out of range).
  expected<std::unique_ptr<storage_protocol>> make(const protocol_id& id, const storage_context& context,
                                                   const protocol_parameters& parameters = {}) const;

  /// Whether `make` would succeed. Errors: the same.
  expected<unit> check(const protocol_id& id, const protocol_parameters& parameters) const;
};

} // namespace hanse
