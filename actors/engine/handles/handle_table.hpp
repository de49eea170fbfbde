// All handles that cross the border of one node: the proxies of remote actors, and the references of local ones.
//
// One remote actor can have several proxies, because each sends in one name and with one set of options. They all have
// one CAF actor id, so their handles are equal. The table keeps a proxy for as long as a handle, an address, a monitor
// or a link names it. Meanwhile the actor's node keeps the actor alive and reports its end: the router *watches* an
// engine, and a message to its node *holds* a reference.
//
// With hanse::remoting, that id and the `node()` are those of the actor's home, if an own peer has told it
// (actor_home.hpp). CAF cannot change them later. So an actor that has got an alias keeps it while a proxy has it.
//
// Invariants:
// - With hanse::remoting, only this node and its own peers can make a sender look local, or like an own peer's actor.
// - Each listed proxy is charged to the peer whose message has made it, until `sweep` drops it.
// - A proxy ends by one kind of report. If it has a connection, only that connection ends it, because the router's
//   reports could overtake the last messages in the connection.
// - Proxies are ended and destroyed without the table's lock, because both run the code of their monitors. In between,
//   `is_ending` keeps the table from giving them out again.
#pragma once

#include "hanse/actors/base/locks.hpp"
#include "hanse/actors/engine/handles/channel_factory.hpp"
#include "hanse/actors/engine/handles/reference_table.hpp"

#include <set>
#include <tuple>

namespace hanse {
struct engine_gone;
} // namespace hanse

namespace hanse::internal {

/// A monitored actor whose node was never reached is down after this time. The wait for a peer that may know the way to
/// the actor does not count.
inline constexpr time_ms unreached_after_ms = 4000;
inline constexpr std::size_t references_per_message_max = 4096;

class proxy_context;

/// How the handles of a node behave. Each is fixed when the node starts.
struct handle_rules {
  /// As with CAF's middleman, a handle has the `node()` of its actor's process, and is down for good once a message
  /// through it is lost. For that, each handle keeps a proxy of its node. That proxy ends when the node restarts or is
  /// lost, and later handles get another one.
  bool ends_at_loss = false;
  bool shares_registry = false; ///< CAF's own middleman is loaded, and needs CAF's registry as it is
  /// Unused proxies go while they are still in the processor's cache, which thousands of simulated nodes share. A new
  /// proxy plans a sweep at once, and another one for when the answer to its request has usually come.
  bool sweeps_early = false;
  /// The rule of a sent actor whose sender has none.
  std::function<expected<std::shared_ptr<const engine_access>>(const node_core&)> default_access = {};
};

/// Thread-safe. It never locks an actor while it is locked itself, because `link_to` locks in the other order.
class handle_table {
public:
  using handles = std::vector<caf::strong_actor_ptr>;

  /// `context` owns the table.
  handle_table(proxy_context& context, node_core& core, handle_rules rules);

  std::shared_ptr<node_core> core() const { return core_.lock(); }

  std::uint64_t epoch() const noexcept { return epoch_; } ///< changes with each sweep, and differs between tables

  // --- from addresses to handles ---

  /// Returns a handle that sends in the name of `source`. `peer` is charged for it. If others have `named` the address,
  /// the handle leads through the receiver's access control, even on this node. Errors: `table_full`.
  expected<caf::strong_actor_ptr> handle_of(const actor_address& address, const engine_interface* interface,
                                            const identity& source, const remote_options& options = {},
                                            const identity& peer = {}, lineage named = {}, handle_origin origin = {});

  /// Returns the sender of a message that `who` has signed and `gateway` delivers for `receiver`.
  caf::strong_actor_ptr sender_of(std::optional<actor_address> address, const caller_info& who,
                                  const identity& receiver, const caf::weak_actor_ptr& gateway,
                                  const provenance& from = {}, connection* came_in = nullptr);

  /// Notes where an engine runs, for the handles that are made before the second sweep from now.
  void note_host(const identity& engine, const identity& node);

  /// Returns the proxy of the node that is the `node()` of some handles. Null if it has ended or is unknown.
  caf::strong_actor_ptr proxy_of_node(const caf::node_id& node);

  /// Asks for the end of such a sender now, and not only at the next sweep.
  void hold_now(const caf::strong_actor_ptr& sender);

  /// All proxies of the actor behind this one.
  handles equals_of(const caf::strong_actor_ptr& sender);

  /// The local actor behind a reference. Null if it is unknown.
  caf::strong_actor_ptr actor_of(const reference& ref);

  // --- who has named a handle ---

  /// Notes that a local actor calls an engine or node that its program has chosen.
  void note_call(const actor_address& caller, const identity& callee);

  /// Leaves out the namers that are part of this node's program or of its own system.
  lineage without_own(lineage named) const;

  /// Returns the lineage of what follows from a message that was `named` and has reached `receiver`. Its hops begin
  /// anew if the receiver has called all its namers, because then the receiver has started the exchange itself.
  lineage next_hop(lineage named, const actor_address& receiver);

  // --- from handles to addresses ---

  std::optional<actor_address> address_of_sender(const caf::strong_actor_ptr& sender);
  actor_address give_reference(const caf::strong_actor_ptr& actor);
  /// Hosts an actor as an engine for receivers that know no references. Its rules follow from those of its parent, or
  /// else from the default rule, as in engine_access::for_child.
  expected<actor_address> lease_engine(const caf::strong_actor_ptr& actor, const engine_interface& interface,
                                       std::shared_ptr<const engine_access> parent, std::string_view handler,
                                       const identity& guest);
  /// Returns the rules of the engine that sends a message, or of the engine that signs it. Null if it has none.
  std::shared_ptr<const engine_access> rules_of(const caf::strong_actor_ptr& sender, const identity& source) const;

  /// CAF's registry lacks actors that have ended, and those with another `node()`. If such an actor is unknown here
  /// too, the address leads nowhere. The actor's home is added to `homes`, unless that is null.
  actor_address address_of_unregistered(const caf::node_id& node, caf::actor_id id, bool is_stream_end, bytes* homes);

  /// Adds the home of an actor that a message names by this address, if the home is known.
  void tell_home(bytes& homes, const actor_address& address, const caf::strong_actor_ptr& actor);

  /// Puts the local actors whose homes were told into CAF's registry, where CAF's deserializers look for them. Only own
  /// peers learn homes, so an actor that only strangers have got stays out. `tell_home` cannot do this itself, because
  /// its caller may hold the actor's lock.
  void register_named();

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
  void reached(const identity& at);
  void link_up(const identity& node);

  // --- for the channel_factory, whose state this lock guards, too ---

  [[nodiscard]] table_lock lock() HANSE_LOCKING(acquire_capability(mutex_)) { return table_lock{mutex_}; }

  void watch_node(const table_lock&, const identity& node);
  handles proxies_of(const table_lock&, const actor_address& address) const; ///< those that have not ended
  bool has_proxies_at(const table_lock&, const identity& at) const;

  /// Adds the proxies at an engine or node that `is_meant` chooses to `ending`. The caller ends them without the lock.
  /// Returns whether no others remain there, so that the router need not watch it any more.
  bool take_proxies(const table_lock&, const identity& at, const std::function<bool(remote_actor&)>& is_meant,
                    handles& ending);

  void release_all(const table_lock&, const identity& node); ///< the references that it holds

  // --- upkeep ---

  /// What the caller of `sweep` must do without the lock.
  struct sweep_result {
    handles dropped;     ///< destroy these
    handles unconnected; ///< give these to channel_factory::connect
    handles unreached;   ///< give these to `give_up`
  };
  /// References last `lag_ms` longer, because a receiver cannot hold those that still wait here.
  sweep_result sweep(time_ms now, time_ms lag_ms);
  void give_up(const handles& unreached);

  /// Ends all proxies and lets go of all local actors. Idempotent.
  void close();
  bool is_closed() const noexcept { return is_closed_; }

private:
  /// Anybody can name an engine as the sender of its message. Such a sender is equal only to itself.
  struct key {
    actor_address address;
    identity claimed_by = {};
    friend auto operator<=>(const key&, const key&) = default;
  };
  /// In whose name a proxy sends, and who has named its address.
  using usage = std::pair<identity, lineage>;
  /// The proxies of one remote actor.
  struct entry {
    caf::actor_id id = 0;
    caf::node_id node = {};
    std::multimap<usage, caf::strong_actor_ptr> shared = {}; ///< without options
    std::multimap<usage, caf::strong_actor_ptr> with_options = {};
    bool is_held = false;
    caf::strong_actor_ptr host = {}; ///< the proxy of its node, unless it is that node
    identity home_node = {};         ///< see remote_actor::home_node

    /// Whether the actor has had another home. An engine gets a new one with each start.
    bool had_other_home(const std::optional<actor_home>& home) const;

    /// Whether it may give out this proxy again.
    bool is_current(const caf::strong_actor_ptr& handle) const;
  };
  /// Finds entries by the `id()` and `node()` of their proxies. It lists each entry that has been identified.
  struct entry_index {
    void add(const key& k, const entry& e);
    void remove(const key& k, const entry& e);

    std::set<std::tuple<caf::actor_id, caf::node_id, key>> actors;
    std::set<std::pair<caf::node_id, key>> nodes; ///< the entries that stand for a node
    /// The `node`, the `home_node` and the serial of the `host` of entries that have all three -> those entries.
    std::map<std::tuple<caf::node_id, identity, caf::actor_id>, std::set<key>> homes;
  };
  using entry_map = std::map<key, entry>;
  /// An engine or a node that the router watches.
  struct watch {
    bool is_reached = false;
    time_ms unreached_since_ms = 0; ///< since then it has a monitor, without having been reached
    std::uint64_t used_in_epoch = 0;
  };
  using references_by_node = std::map<identity, std::vector<reference>>;

  const entry_index& index() HANSE_REQUIRES(mutex_);
  entry_map::iterator erase(entry_map::iterator listed) HANSE_REQUIRES(mutex_);
  bool is_durable(const identity& source) const;
  bool has_capacity_for(const identity& peer, handles& dropped) HANSE_REQUIRES(mutex_);
  caf::strong_actor_ptr add(const table_lock& lock, const key& k, const usage& use, const remote_options& options,
                            const identity& peer, handle_origin origin, caf::actor_id same_as = 0)
      HANSE_REQUIRES(mutex_);
  bool proves_sender(const actor_address& sender, const caller_info& who, const lineage& named) const;
  std::optional<actor_home> home_of(const key& k, const handle_origin& origin) const;
  void identify(const table_lock& lock, const key& k, entry& e, const identity& peer,
                const std::optional<actor_home>& home) HANSE_REQUIRES(mutex_);
  void find_host(const table_lock& lock, const key& k, entry& e, const identity& peer) HANSE_REQUIRES(mutex_);
  caf::node_id node_of_unproven(const identity& signer) const;
  caf::strong_actor_ptr host_of_home(const caf::node_id& process);
  identity host_of(const actor_address& address) const HANSE_REQUIRES(mutex_);
  void begin_holding(const actor_address& address, entry& e, references_by_node& holds) HANSE_REQUIRES(mutex_);
  watch& watch_of(const identity& at) HANSE_REQUIRES(mutex_);
  template <class Predicate>
  handles select(const identity& at, Predicate is_selected) HANSE_REQUIRES(mutex_);
  bool awaits_way_to(const identity& at) HANSE_REQUIRES(mutex_);
  void tell(call_kind kind, const references_by_node& refs);
  bool drop_unused(entry& e, handles& dropped) HANSE_REQUIRES(mutex_);
  void sweep_entries(time_ms now, sweep_result& swept) HANSE_REQUIRES(mutex_);
  void sweep_watches(time_ms now, sweep_result& swept) HANSE_REQUIRES(mutex_);
  void sweep_pins(time_ms now, handles& dropped) HANSE_REQUIRES(mutex_);
  void sweep_named(handles& dropped) HANSE_REQUIRES(mutex_);

  proxy_context& context_;
  caf::actor_system& system_;
  const std::weak_ptr<node_core> core_;
  const services_ptr services_;
  const router_actor router_;
  const handle_rules rules_;
  std::atomic<std::uint64_t> epoch_;
  std::atomic<bool> is_closed_{false};

  /// Its holder may lock the session_table, a session or a proxy. It only tries the lock of a CAF actor.
  checked_mutex mutex_;
  std::map<key, entry> remotes_ HANSE_GUARDED_BY(mutex_);
  /// Of `remotes_`; the first search makes it, so other nodes pay nothing for it.
  std::unique_ptr<entry_index> index_ HANSE_GUARDED_BY(mutex_);
  quota<> remote_shares_ HANSE_GUARDED_BY(mutex_){services_->capacity().remote_handles};
  std::map<identity, watch> watches_ HANSE_GUARDED_BY(mutex_);
  reference_table references_ HANSE_GUARDED_BY(mutex_){services_->capacity().held_references};
  /// Key in CAF's registry -> when it is removed.
  std::unordered_map<caf::actor_id, time_ms> pins_ HANSE_GUARDED_BY(mutex_);
  /// Of `note_call` -> when it is forgotten.
  std::map<std::pair<actor_address, identity>, time_ms> calls_ HANSE_GUARDED_BY(mutex_);
  /// Of `note_host`, since the last sweep and the one before.
  std::map<identity, identity> hosts_ HANSE_GUARDED_BY(mutex_), earlier_hosts_ HANSE_GUARDED_BY(mutex_);
  /// See `register_named`. An actor stays in the registry for as long as anybody else has its handle.
  std::map<caf::actor_id, caf::weak_actor_ptr> named_ HANSE_GUARDED_BY(mutex_), newly_named_ HANSE_GUARDED_BY(mutex_);
  time_ms renewed_ms_ HANSE_GUARDED_BY(mutex_), calls_pruned_ms_ HANSE_GUARDED_BY(mutex_) = 0;
  std::size_t requests_since_search_ HANSE_GUARDED_BY(mutex_) = 0; ///< see `has_capacity_for`
  bool has_new_proxies_ HANSE_GUARDED_BY(mutex_) = false;          ///< since the last sweep, if it `sweeps_early`
};

} // namespace hanse::internal
