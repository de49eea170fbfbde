// All handles that cross the border of one node: the representatives of remote actors, and the references of local
// ones.
//
// All representatives of one actor have one CAF actor id, so their handles are equal. The table keeps a representative
// for as long as a handle, an address, a monitor or a link names it. Meanwhile the actor's node keeps the actor alive
// and reports its end: an engine is watched by the router, and a reference is held by a message to its node.
//
// With hanse::remoting, each handle also keeps a representative of its node, which gives it its `node()`. That one ends
// when the node restarts or is lost, and later handles get another one. A handle that sends through a session ends by
// that session's word alone, because the router's reports could overtake the last messages in it.
#pragma once

#include "hanse/actors/base/internal/pieces.hpp"
#include "hanse/actors/base/post_queue.hpp"
#include "hanse/actors/engine/internal/dial_notes.hpp"
#include "hanse/actors/engine/internal/engine_names.hpp"
#include "hanse/actors/engine/internal/kept_rules.hpp"
#include "hanse/actors/engine/internal/outcome_notes.hpp"
#include "hanse/actors/engine/internal/reference_table.hpp"
#include "hanse/actors/engine/internal/remote_actor.hpp"
#include "hanse/actors/engine/internal/remote_streams.hpp"

namespace hanse {
struct engine_gone;
} // namespace hanse

namespace hanse::internal {

/// How often the table looks for representatives that nobody uses, and for senders that a handler has kept. Longer: the
/// monitor of a sender fires later.
inline constexpr time_ms handle_sweep_ms = 1000;
/// A monitored actor whose node was never reached is down after this time.
inline constexpr time_ms unreached_after_ms = 4000;
inline constexpr std::size_t references_per_message_max = 4096;

class session_table;

/// How a handle has come to this node. One that has come in a message outside of any session sends its own messages
/// that way, too, so that they keep their order with the answer.
struct way_hint {
  session* came_in = nullptr;
  bool is_apart = false;

  static way_hint of(session* of_message) { return {of_message, !of_message}; }
};

/// Thread-safe. It never locks an actor while it is locked itself, because `link_to` locks in the other order.
class handle_table : public std::enable_shared_from_this<handle_table> {
public:
  explicit handle_table(node_core& core);
  ~handle_table();
  handle_table(const handle_table&) = delete;
  handle_table& operator=(const handle_table&) = delete;

  /// `service` gets a tick_atom when `sweep` is due.
  void set_service(const caf::strong_actor_ptr& service, const caf::strong_actor_ptr& gateway) {
    service_ = caf::weak_actor_ptr{service.get()};
    gateway_ = caf::weak_actor_ptr{gateway.get()};
  }
  caf::strong_actor_ptr gateway_of_references() const { return gateway_.lock(); }

  caf::actor_system& system() const noexcept { return system_; }
  node_services& services() const noexcept { return *services_; }
  post_queue& posts() const noexcept { return *posts_; }
  piece_outlet outlet() const { return {system_, services_, posts_}; }
  std::uint64_t epoch() const noexcept { return epoch_; } ///< changes with each sweep, and differs between tables

  // --- from addresses to handles ---

  /// Returns a handle that sends in the name of `source`. `peer` is charged for it. If others have `named` the address,
  /// the handle leads through the receiver's gate, even on this node. Errors: `table_full`.
  expected<caf::strong_actor_ptr> handle_of(const actor_address& address, const engine_interface* interface,
                                            const identity& source, const remote_options& options = {},
                                            const identity& peer = {}, lineage named = {}, way_hint hint = {});

  /// Returns the sender of a message that `who` has signed and `gateway` delivers for `receiver`.
  caf::strong_actor_ptr sender_of(std::optional<actor_address> address, const caller_info& who,
                                  const identity& receiver, const caf::weak_actor_ptr& gateway,
                                  const provenance& from = {}, session* came_in = nullptr);

  /// Notes where an engine runs, for the handles that are made before the second sweep from now.
  void note_host(const identity& engine, const identity& node);

  /// Returns the representative of the node that is the `node()` of some handles. Null if it has ended or is unknown.
  caf::strong_actor_ptr representative_of(const caf::node_id& node);

  /// Notes that a local actor calls an engine or node that its program has chosen.
  void note_call(const actor_address& caller, const identity& callee);

  /// Leaves out the namers that are part of this node's program or of its own system.
  lineage without_own(lineage named) const;

  /// Returns the lineage of what follows from a message that was `named` and has reached `receiver`. Its hops begin
  /// anew if the receiver has called all its namers, because then the receiver has started the conversation itself.
  lineage next_hop(lineage named, const actor_address& receiver);

  /// Asks for the end of such a sender now, and not only at the next sweep.
  void hold_now(const caf::strong_actor_ptr& sender);

  /// All representatives of the actor behind this one.
  std::vector<caf::strong_actor_ptr> equals_of(const caf::strong_actor_ptr& sender);

  /// The local actor behind a reference. Null if it is unknown.
  caf::strong_actor_ptr actor_of(const reference& ref);

  // --- from handles to addresses ---

  std::optional<actor_address> address_of_sender(const caf::strong_actor_ptr& sender);
  actor_address give_reference(const caf::strong_actor_ptr& actor);
  /// Hosts an actor as an engine for receivers that know no references.
  expected<actor_address> lease_engine(const caf::strong_actor_ptr& actor, const engine_interface& interface,
                                       std::shared_ptr<const engine_access> rules);
  /// Returns the rules of the engine that sends a message, or of the engine that signs it. Null if it has none.
  std::shared_ptr<const engine_access> rules_of(const caf::strong_actor_ptr& sender, const identity& source) const;
  /// CAF's registry lacks actors that have ended, and those with another `node()`. If such an actor is unknown here
  /// too, the address leads nowhere.
  actor_address address_of_unregistered(caf::actor_id id);

  /// CAF's registry has one handle for each actor, which need not be the one in the message. Returns the lineages of
  /// all handles in use that have this `id`, together. `registered` may be null.
  lineage lineage_in_use(const actor_address& address, caf::actor_id id, const caf::strong_actor_ptr& registered);

  /// Keeps track of an actor that `inspect` puts into CAF's registry as `key`, so that it is taken out again.
  void pin(caf::actor_id key);

  // --- what other nodes and the router report ---

  void hold(const identity& node, std::span<const reference> refs);
  void release(const identity& node, std::span<const reference> refs);
  void down(const actor_address& address, const caf::error& reason, compat::host_type* host);
  /// These engines, and these nodes with all of their references, are gone. A handle that a monitor makes meanwhile
  /// is not affected.
  void gone(const std::vector<engine_gone>& ends, compat::host_type* host);
  /// Ends the handles with which `node` has sent a reliable message that did not reach the actor.
  void tell_of_refusal(const identity& node, const reference& ref, const error& why);
  void reached(const identity& at);
  void link_up(const identity& node);

  // --- what sessions report ---

  void session_began(session& s);
  void engine_has_signed(const identity& engine, const std::shared_ptr<session>& s);
  void note_bound(remote_actor& handle, compat::host_type* host); ///< it has found its session
  /// Ends the handles of an engine that go through `s`. Returns whether the router need not watch the engine any more.
  bool engine_is_down(const identity& engine, const session& s, const caf::error& reason, compat::host_type* host);
  /// Ends all handles at the peer. Returns the engines and nodes that the router need not watch any more.
  std::vector<identity> session_has_ended(const session& s, const caf::error& reason, compat::host_type* host);

  void sweep();
  void sweep_later();

  /// Ends all representatives and lets go of all local actors. Idempotent.
  void close();

  /// Logs that a message of a program had no effect.
  void warn(std::string_view event, const identity& other, const std::string& reason) const;

  outcome_notes outcomes;
  piece_store pieces;
  kept_rules earlier_rules;
  engine_names names;
  remote_streams streams;
  dial_notes dials;
  std::unique_ptr<session_table> sessions; ///< null without hanse::remoting

private:
  /// Anybody can name an engine as the sender of its message. Such a sender is equal only to itself.
  struct key {
    actor_address address;
    identity claimed_by = {};
    friend auto operator<=>(const key&, const key&) = default;
  };
  /// In whose name a representative sends, and who has named its address.
  using usage = std::pair<identity, lineage>;
  struct entry {
    caf::actor_id id = 0;
    caf::node_id node = {};
    std::multimap<usage, caf::strong_actor_ptr> shared = {}; ///< without options
    std::multimap<usage, caf::strong_actor_ptr> with_options = {};
    bool is_held = false;
    caf::strong_actor_ptr host = {}; ///< the representative of its node, unless it is that node

    /// Whether it may give out this representative again.
    bool is_current(const caf::strong_actor_ptr& handle) const;
  };
  /// An engine or a node that the router watches.
  struct place {
    bool is_reached = false;
    time_ms doubted_ms = 0; ///< since then it has a monitor, without having been reached
    std::uint64_t used_in_epoch = 0;
  };
  using references_by_node = std::map<identity, std::vector<reference>>;
  using handles = std::vector<caf::strong_actor_ptr>;

  bool is_durable(const identity& source) const;
  bool may_use_session(const actor_address& address, const remote_options& options, const way_hint& hint) const;
  void give_way(remote_actor& handle, const entry& e, session* came_in);
  void bind_engine(const identity& engine, session& s);
  bool make_room(const identity& peer, handles& dropped);
  caf::strong_actor_ptr add(const key& k, const usage& use, const remote_options& options, const identity& peer,
                            way_hint hint, caf::actor_id same_as = 0);
  std::shared_ptr<remote_actor::course> course_between(const identity& source, const actor_address& receiver);
  void begin_holding(const actor_address& address, entry& e, references_by_node& holds);
  place& watch(const identity& at);
  bool drop_unused(entry& e, handles& dropped);
  void sweep_entries(time_ms now, handles& dropped, handles& unreached, handles& undecided);
  void sweep_pins(time_ms now, handles& dropped);
  template <class Predicate>
  handles take_ending(const identity& at, Predicate is_affected);
  bool take_those_in(const session& s, const identity& at, handles& ending);
  void tell(call_kind kind, const references_by_node& refs);
  void tell_down(const identity& node, const reference& ref, const caf::error& reason, bool is_reliable = false);
  void identify(const key& k, entry& e, const identity& peer);
  identity host_of(const actor_address& address) const;
  void plan_sweep();

  caf::actor_system& system_;
  const std::weak_ptr<node_core> core_;
  const services_ptr services_;
  const router_actor router_;
  const std::shared_ptr<post_queue> posts_;
  const bool replaces_middleman_, shares_registry_;
  caf::weak_actor_ptr service_, gateway_;
  std::atomic<std::uint64_t> epoch_;
  std::atomic<bool> is_closed_{false};

  std::mutex mutex_; ///< guards the members below
  std::map<key, entry> remotes_;
  quota<> remote_shares_{services_->capacity().remote_handles};
  std::map<identity, place> places_;
  reference_table references_{services_->capacity().held_references};
  std::unordered_map<caf::actor_id, time_ms> pins_;             ///< key in CAF's registry -> when it is removed
  std::map<std::pair<actor_address, identity>, time_ms> calls_; ///< of `note_call` -> when it is forgotten
  std::map<std::pair<identity, actor_address>, std::weak_ptr<remote_actor::course>> courses_; ///< of reliable handles
  std::map<identity, identity> hosts_, earlier_hosts_;    ///< of `note_host`, since the last sweep and the one before
  std::set<std::pair<identity, identity>> bound_engines_; ///< a peer, and an engine with handles in its session
  time_ms renewed_ms_;
  std::size_t wishes_for_room_ = 0; ///< since `make_room` has searched
  bool is_sweep_planned_ = false;
};

} // namespace hanse::internal
