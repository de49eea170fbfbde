// The interface of membership protocols, by which the members of a domain agree on who is a member. A domain's
// configuration names the implementation (`protocols.membership`). The built-in one is `blocklace`
// (domain_lattice.hpp); programs register their own in `domain_protocols`. Sans-IO.
#pragma once

#include "hanse/domains/content/eris.hpp"
#include "hanse/domains/membership/membership_map.hpp"
#include "hanse/protocols/blocklace/lace_sync.hpp"
#include "hanse/protocols/wire/peer_message.hpp"

#include <functional>
#include <map>
#include <memory_resource>
#include <variant>

namespace hanse {

inline constexpr std::size_t archive_bytes_max = 16 * 1024 * 1024; ///< bytes of an archive's content

/// Fetch this content, at most archive_bytes_max, from the domain's blocks, then call `archive_came`. There is one at a
/// time.
struct archive_wanted {
  eris_capability content;
  bool is_kept = false;                       ///< it counts as fetched only when this node keeps it for good
  std::vector<eris_capability> replaces = {}; ///< then these are removed
};

/// Messages to members, writes to make durable (then call `persisted`), archives to fetch, changes of the view, keys
/// that are in use on two nodes, and refused blocks.
using membership_effect = std::variant<peer_message, lace_persist, archive_wanted, member_added, member_removed,
                                       level_changed, value_changed, config_changed, lace_forked, lace_refused>;
using membership_effects = std::vector<membership_effect>;

/// A member, and whether its key is in use on two nodes: a data directory was copied, an old backup restored, or the
/// key stolen. Its blocks still count. The mark is cleared when the member is given a level again, or by the next
/// checkpoint.
struct lattice_member {
  member_view view;
  bool has_forked = false;
};

/// What the owner signs for a checkpoint, as checkpoint_statement, with the domain's identity.
struct checkpoint_request {
  std::uint64_t version = 0;
  digest past;   ///< names the covered blocks; the request is stale when others arrive before it is written
  bytes archive; ///< an encoded eris_capability, or empty
  friend bool operator==(const checkpoint_request&, const checkpoint_request&) = default;
};

digest checkpoint_statement(const identity& domain, const checkpoint_request& request);

/// `[version, past, archive]`: a request on its way to the signer and back.
bytes encode(const checkpoint_request& request);

/// Errors: those of msgpack_reader and decode_eris_capability.
expected<checkpoint_request> decode_checkpoint_request(byte_view wire);

/// A checkpoint request without an archive, and the content for its archive, which is empty if it would exceed
/// archive_bytes_max. To add the archive, store the content in the domain's blocks and put its capability into the
/// request.
struct checkpoint_proposal {
  checkpoint_request request;
  bytes archive;
};

/// Figures of checkpoints, for `hanse domain status`.
struct checkpoint_status {
  std::uint64_t version = 0; ///< of the newest one; 0: there is none
  bool archived = false;     ///< the newest or an earlier one names an archive
  std::size_t covered = 0;   ///< blocks in the past of the newest
  std::size_t dropped = 0;   ///< blocks without payload
  std::uint64_t archives_named = 0, archives_taken = 0, archives_failed = 0; ///< named to others; taken or failed here
  digest archive_root = {};                                                  ///< the root block of the newest archive
};

/// Figures for `hanse domain status`.
struct membership_status {
  std::vector<identity> forked; ///< members whose key is in use on two nodes
  std::vector<identity> expelled;
  std::size_t blocks = 0;  ///< or other units of its history
  std::size_t pending = 0; ///< blocks that wait for others
  digest state;            ///< equal at two members if and only if their views are
  checkpoint_status checkpoint = {};
  std::size_t early_values = 0; ///< wait at another member, because they are dated far ahead of this node's clock
};

// The data for a picture of a domain's history: who wrote which block, when, and after which others.

struct drawn_creator {
  identity id;
  member_level level = level_none; ///< at present
  bool has_forked = false;         ///< its key is in use on two nodes
};

struct drawn_block {
  block_id id;
  std::uint32_t creator = 0; ///< index in `creators`
  std::uint64_t seq = 0;
  std::uint32_t height = 0;
  std::vector<std::uint32_t> preds;     ///< indices in `blocks`, without those that were left out
  bool is_fork_block = false;           ///< another block of its creator has the same seq
  map_op_kind kind = map_op_kind::none; ///< none: its payload was dropped
  std::string text;                     ///< describes the operation for people; at most 200 bytes
};

struct lace_drawing {
  std::vector<drawn_creator> creators; ///< in order of their first block
  std::vector<drawn_block> blocks;     ///< in order of acceptance: preds come first
  std::size_t left_out = 0;            ///< older blocks that are not in `blocks`
};

/// The membership of one domain at one node. Not thread-safe.
///
/// Bodies come from authenticated nodes, but these may be anybody. Check sizes before you allocate, and refuse with an
/// error.
class membership_protocol {
public:
  membership_protocol() = default;
  membership_protocol(const membership_protocol&) = delete;
  membership_protocol& operator=(const membership_protocol&) = delete;
  virtual ~membership_protocol() = default;

  /// Restores a pair that was made durable before a restart. Called before `start`, in any order.
  virtual expected<unit> restore(byte_view key, byte_view value) = 0;

  virtual void start(time_ms now, membership_effects& out) = 0;

  /// Adds a node that is a member although the view may not show it yet: an introducer of the advert, or the one that
  /// admitted this node.
  virtual void add_contact(const identity& node) = 0;

  /// Errors: `permission_denied` for strangers, and those of the protocol. The body had no effect then.
  virtual expected<unit> receive(const identity& from, byte_view body, time_ms now, membership_effects& out) = 0;

  /// A link to this node came up. It may not be a member.
  virtual void peer_up(const identity& peer, time_ms now, membership_effects& out) = 0;

  /// Tells which members are neighbours in the domain's overlay. A protocol that sends to distant members as well
  /// works, but makes every node keep a link to every other one.
  virtual void follow_overlay(lace_overlay overlay) { (void)overlay; }

  /// The writes of the `lace_persist` with this token, and of all earlier ones, are durable.
  virtual void persisted(std::uint64_t token, time_ms now, membership_effects& out) = 0;

  virtual void tick(time_ms now, membership_effects& out) = 0;
  virtual std::optional<time_ms> next_timer() const = 0;

  // --- operations of this node; errors: `permission_denied`, `in_doubt`, `too_long` ---

  virtual expected<unit> configure(bytes signed_advert, time_ms now, membership_effects& out) = 0;
  /// Adds a member, or gives it another level. `value`: its node advert.
  virtual expected<unit> admit(const identity& member, member_level level, bytes value, time_ms now,
                               membership_effects& out) = 0;
  /// Removes a member that wants to leave, which may be this node itself.
  virtual expected<unit> withdraw(const identity& member, time_ms now, membership_effects& out) = 0;
  virtual expected<unit> expel(const identity& member, time_ms now, membership_effects& out) = 0;
  /// Expels a member whose place another identity has taken. Optional.
  virtual expected<unit> expel_replaced(const identity& member, time_ms now, membership_effects& out) {
    return expel(member, now, out);
  }
  /// Expels a member, and lets all nodes erase the replicas of its content. Optional, together with `erased_members`.
  virtual expected<unit> expel_erasing(const identity& /*member*/, time_ms /*now*/, membership_effects& /*out*/) {
    return error{errc::unsupported_protocol, "the domain's membership protocol cannot erase a member's content; expel "
                                             "it, and run `hanse block erase` at each node"};
  }
  /// Checks whether `expel` would succeed now, and changes nothing. A protocol need not override it.
  virtual expected<unit> check_expulsion(const identity& /*member*/, time_ms /*now*/) const { return ok(); }
  /// Sets a register that all members see.
  virtual expected<unit> put(std::string key, bytes value, time_ms now, membership_effects& out) = 0;
  /// Removes a register. Optional; error: `unsupported_protocol`.
  virtual expected<unit> erase(const std::string& key, time_ms now, membership_effects& out) {
    (void)key, (void)now, (void)out;
    return error{errc::unsupported_protocol, "the domain's membership protocol cannot erase values"};
  }

  /// Does a `put`, or an `erase` if there is no value. Its effects may wait for `end_gathering` or any other call, so
  /// that many writes can share their cost. Optional.
  virtual expected<unit> gather(std::string key, std::optional<bytes> value, time_ms now, membership_effects& out) {
    return value ? put(std::move(key), *std::move(value), now, out) : erase(key, now, out);
  }
  virtual void end_gathering(time_ms /*now*/, membership_effects& /*out*/) {}

  /// The operator confirms that everything that this node has ever written is here.
  virtual void assume_current(time_ms now, membership_effects& out) = 0;

  // --- checkpoints; optional ---

  /// Errors: `unsupported_protocol`.
  virtual expected<checkpoint_proposal> propose_checkpoint() const {
    return error{errc::unsupported_protocol, "the domain's membership protocol has no checkpoints"};
  }
  /// Errors: `unsupported_protocol`, `stale`, `permission_denied` (not signed by the owner), `in_doubt`.
  virtual expected<unit> checkpoint(const checkpoint_request& request, const message_signature& signature, time_ms now,
                                    membership_effects& out) {
    (void)request, (void)signature, (void)now, (void)out;
    return error{errc::unsupported_protocol, "the domain's membership protocol has no checkpoints"};
  }
  /// Whether the host can fetch the content that `archive_wanted` asks for.
  virtual void take_archives(bool can) { (void)can; }
  virtual void archive_came(std::optional<shared_bytes> data, time_ms now, membership_effects& out) {
    (void)data, (void)now, (void)out;
  }

  // --- the view ---

  virtual std::vector<lattice_member> members() const = 0; ///< ascending
  virtual std::vector<identity> member_ids() const = 0;    ///< only their identities
  virtual std::size_t member_count() const = 0;
  virtual member_level level_of(const identity& who) const = 0; ///< level_none: not a member
  virtual bool was_member(const identity& who) const = 0;       ///< was a member once and is none now
  virtual bool is_expelled(const identity& who) const = 0;      ///< may not simply join again
  virtual std::optional<bytes> value_of(std::string_view key) const = 0;
  virtual std::uint64_t advert_version() const = 0; ///< of the newest DomainAdvert in the view; 0: none
  virtual bool may_write() const = 0;               ///< false: operations fail with `in_doubt` for now
  virtual membership_status status() const = 0;
  /// The same as in `status`. Override it if `status` takes longer with each value.
  virtual std::vector<identity> expelled() const { return status().expelled; }
  /// The nodes that `expel_erasing` has expelled. The replicas of their content end.
  virtual std::vector<identity> erased_members() const { return {}; }
  /// The nodes that were members and have been withdrawn. Their events stay valid. Optional.
  virtual std::vector<identity> departed() const { return {}; }
  /// The departed nodes that have withdrawn themselves. They no longer keep topics. Optional.
  virtual std::vector<identity> departed_voluntarily() const { return {}; }

  /// Says which part of the domain's state this node has not got since it joined; empty if it has got all. Optional.
  virtual std::string lacks() const { return {}; }

  /// The history for `hanse domain graph`; empty if the protocol has none that can be drawn.
  virtual lace_drawing drawing(std::size_t blocks_max) const {
    (void)blocks_max;
    return {};
  }

  bool is_member(const identity& who) const { return level_of(who) != level_none; }
};

std::string_view to_string(map_op_kind k) noexcept;

/// What an implementation is created with. `random` outlives it.
struct membership_setup {
  const identity& domain;
  const key_pair& own;
  advert_judge adverts;
  random_source& random;
  bool is_new = true; ///< this node has not written here yet, so a single answer may confirm its tip
  std::function<time_ms()> clock_lead_ms = {}; ///< by how much the clock may be ahead; none: it is trusted
  std::pmr::memory_resource* value_memory = std::pmr::get_default_resource(); ///< it may outgrow the node's bound
};

using protocol_parameters = std::map<std::string, std::string>;

/// Reads the parameters and makes the machine. Errors: `bad_config`, whose detail names the parameter.
using membership_factory =
    std::function<expected<std::unique_ptr<membership_protocol>>(const membership_setup&, const protocol_parameters&)>;

/// `blocklace/1` and `blocklace/2`, with parameters `busy_ms`, `idle_ms` and `archive_blocks` (lace_sync_config).
expected<std::unique_ptr<membership_protocol>> make_blocklace_membership(const membership_setup& setup,
                                                                         const protocol_parameters& parameters);

} // namespace hanse
