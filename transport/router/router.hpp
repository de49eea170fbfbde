// The router of a node as a state machine: it takes posts from engines and verified messages from links, and decides
// where each of them goes. Nodes run it in an actor (actors/router/router_shell.hpp).
//
// Use: call `restore` with what is stored. For each burst of inputs, call `set_time`, then the functions for the
// inputs, then `finish`, and perform the effects that it returns. Call `tick` when `next_timer` is due. The caller
// opens and runs the links that the router asks for. The links sign and verify messages.
//
// README.md is the map: internal/router_parts.hpp has the parts that own the data, and sending.cpp and receiving.cpp
// the ways of a message through them.
#pragma once

#include "hanse/protocols/routing/idempotency_table.hpp"
#include "hanse/protocols/wire/replay_window.hpp"
#include "hanse/transport/router/engine_table.hpp"
#include "hanse/transport/router/group_table.hpp"
#include "hanse/transport/router/send_windows.hpp"
#include "hanse/transport/router/service_table.hpp"
#include "hanse/transport/router/watch_table.hpp"

namespace hanse {

inline constexpr std::size_t slow_streams_max = 65'536; ///< streams without encryption; a full table is cleared
inline constexpr std::uint32_t router_tend_ms = 1000;   ///< how often the router looks for late answers and lost nodes
inline constexpr std::uint32_t replay_sweep_ms = 10'000;
inline constexpr std::uint32_t hosting_patience_ms = 2000; ///< wait for engines that ran here before a restart
inline constexpr std::uint32_t stop_patience_ms = 2000;    ///< wait at a stop for busy engines and stalled messages
inline constexpr std::string_view clock_table = "clock";   ///< holds the lease of message ids and the replay mark
inline constexpr std::string_view known_nodes_table = "known_nodes"; ///< see internal/known_nodes.hpp
inline constexpr std::string_view router_tables[] = {clock_table, advert_table, unicast_table, idempotency_records,
                                                     known_nodes_table};

/// The last messages of an engine may still wait for an id, a route or a link when it ends. So its key outlives it.
inline constexpr std::uint32_t last_words_ms = 30'000;
inline constexpr std::size_t departed_engines_max = 256;

/// The report of an actor's end waits so long for its reliable messages while their links make no progress. Longer: one
/// receiver that is away delays all monitors for longer.
inline constexpr std::uint32_t end_report_delay_max_ms = 5000;

/// Pings between nodes.
inline const protocol_id& node_protocol() {
  static const protocol_id p{"hanse.node", 1, 0};
  return p;
}

/// Watch, unwatch and down.
inline const protocol_id& monitor_protocol() {
  static const protocol_id p{"hanse.monitor", 1, 0};
  return p;
}

/// Lookups of engines and nodes. A node that lists it in its advert does not depend on a flood of adverts.
inline const protocol_id& lookup_protocol() {
  static const protocol_id p{"hanse.lookup", 1, 0};
  return p;
}

/// The record that marks the tables of a node as a copy.
record copy_mark();

/// Returns what to write before a node starts with these records of `clock_table`. Empty unless they are from a copy.
/// Its ids and its replay floor start above all that the node may have used after it was copied.
std::vector<record> adopt_copy(const std::vector<record>& clock, time_us now);

namespace internal {
struct router_parts;

/// Returns when the node with these records of `clock_table` has last started from a copy, or 0.
time_ms copied_ms(const std::vector<record>& clock);
} // namespace internal

class router {
public:
  /// `random` and `observer` must outlive the router.
  router(const key_pair& key, directory_options options, pool_config pool, random_source& random,
         router_observer& observer, time_us now, const internal::capacity& limits = {});
  ~router();
  router(const router&) = delete;
  router& operator=(const router&) = delete;

  /// Restores the records of the tables in `router_tables`. Call it first. Returns the errors of the unreadable ones.
  std::vector<error> restore(const std::vector<record>& records);

  // --- before and after inputs ---
  void set_time(time_us now);
  router_effects finish();
  std::optional<time_ms> next_timer() const;
  void tick();
  void persisted(std::uint64_t token);
  /// While the node reads its domains from the disk, calls wait whose admission depends on the members.
  void set_domains_loading(bool are_loading);

  // --- engines and services of this node ---
  void posted(std::vector<post> posts);
  void handled(const std::vector<hanse::handled>& done);
  void add_engine(engine_entry e);                        ///< its advert is among the effects
  expected<unit> check_copy(const engine_entry& e) const; ///< call it before `add_engine`; error: `stale`
  void retire(); ///< advertises that all engines here end; they finish their work
  /// `reason`: none if it moves away. `exit_reason` is for its watchers; see engine_gone. Error: `not_found`.
  expected<engine_entry> remove_engine(const identity& engine, const error& reason, bytes exit_reason = {});
  /// Tells the watchers of a plain engine that it has restarted. Does nothing without hanse::remoting.
  void engine_restarted(const identity& engine);
  /// Calls `then` within `finish`, when these streams have delivered what they have now, or after
  /// end_report_delay_max_ms without progress.
  void after_streams(const reliable_unicast::stream_filter& is_meant, std::function<void()> then);
  bool has_under_way(const reliable_unicast::stream_filter& is_meant) const; ///< whether that would wait
  bool sends_pieces(const identity& engine) const; ///< of a large message or answer, which follows them
  /// As service_table::serve and ::claim. Errors also: `already_exists` (the router speaks it), `bad_value`.
  expected<unit> serve(const std::string& protocol, const receiver& service);
  expected<unit> claim(const identity& destination, const std::string& protocol, const receiver& service);
  /// Reports an engine_gone when `engine`, which is on another node or is that node, is down. Returns false if too many
  /// are watched.
  bool watch(const identity& engine);
  /// Whether a message to `destination` could leave now, without waiting for an advert or a dial.
  bool is_within_reach(const identity& destination);
  void look_up(const identity& subject);       ///< searches for its advert, unless the flood would bring that
  void release_handle(const identity& engine); ///< this node dropped its last handle
  void unwatch(const identity& engine);        ///< at once, because its end is known

  /// Returns what the node `watcher` may learn of the end of an engine that does not run here.
  monitor_message report_of_end(const identity& engine, const identity& watcher) const;
  /// A handle to an engine of this node was sent. An engine with a lease stays until the handle has arrived.
  void handle_sent(const identity& engine);

  // --- added peers and grants; see internal/known_nodes.hpp ---
  void add_peer(const identity& node, bool is_listed);              ///< `is_listed`: in the node's configuration
  expected<unit> remove_peer(const identity& node, bool is_listed); ///< errors: those of known_nodes::remove
  /// The engine has changed its grant to a party in the peer_book. A grant that `is_lasting` is stored.
  void note_grant(const identity& engine, const identity& party, bool is_lasting);
  /// Applies the default rule to a message that has come in a session, and so passes no other step of the router.
  expected<unit> check_default_rule(const engine_entry& engine, const internal::party& signer, byte_view body);

  // --- causal order; see reliable_unicast ---
  void share_pasts(); ///< engines here have direct handles to each other
  std::vector<internal::missing_cause> missing_causes() const;
  void end_waiting(const identity& engine); ///< for the causes that are missing now

  // --- incarnations; see internal/fencing.hpp ---
  const internal::incarnation& own_incarnation() const noexcept;
  bool is_unheard() const noexcept; ///< then durable engines wait
  void take_over();                 ///< from the incarnation that has replaced this one
  /// Whether `link_up` has refused this link. What arrives on it does not count.
  bool is_refused(link_id id) const;

  // --- links ---
  void received(const identity& peer, std::vector<inbound> messages);
  /// A link or a carrier did not send these messages.
  void unsent(std::vector<outbound> messages, const error& why);
  /// A peer has opened a connection to us; see pool::accept.
  expected<link_id> accept(const std::string& source = {});
  void link_up(link_id id, const receiver& link, const link_peer& far);
  void link_measured(link_id id, const link_metrics& metrics, const link_load& load);
  void link_closed(link_id id, const error& why);                        ///< it has ended, or could not be opened
  void keep_link(const identity& peer, const std::string& address = {}); ///< `address` is used if no advert has one
  void release_link(const identity& peer);                               ///< undoes that, unless the node was added
  void hear_nearby(const identity& peer, const std::string& address);    ///< see pool::hear_nearby
  void break_link(const identity& peer, const error& why);               ///< it cannot carry anything any more
  /// Like `keep_link`, for a program that lacks the operator's rights. Errors: those of pool::keep_for_program.
  expected<unit> keep_link_for_program(const identity& peer, const std::string& address);
  receiver link_to(const identity& peer) const;                                     ///< empty if there is none
  std::shared_ptr<const internal::path_gauge> gauge_of(const identity& peer) const; ///< of that link; may be null
  void raise_ids(message_id floor); ///< a peer refuses ids up to `floor`
  expected<unit> set_trust(const identity& id,
                           std::uint8_t trust); ///< as directory::set_trust; also closes the link to a banned node

  /// Starts the time of a clean stop. It ends when no undelivered message has moved for stop_patience_ms.
  /// hanse::remoting adds down_after_ms to that time. Idempotent.
  void begin_stop();
  bool has_stop_begun() const noexcept;
  /// Lets a stop wait longer, because `peer` has confirmed data that another node has forwarded to it.
  void note_stop_progress(const identity& peer);
  time_ms stop_deadline() const noexcept; ///< `finish` moves it; 0 before a stop
  bool is_stop_overdue() const noexcept;  ///< that deadline has passed
  /// Whether the stop has outlasted that time. The caller must then take no new messages, or the stop might never end.
  bool is_stop_extended() const noexcept;
  /// From now on, engines get no more reliable messages or requests to a domain, but may finish those that they have.
  /// It begins the stop unless that has begun.
  void wind_down();
  /// From now on, this engine gets no more calls of other nodes. Returns whether it has calls to finish.
  bool wind_down(const identity& engine);
  /// Whether they have finished and nothing is undelivered, or the stop's deadline has passed. `posts_wait`: the caller
  /// has more for `posted`.
  bool may_stop(bool posts_wait = false) const;
  bool is_delivering() const; ///< whether the stop still waits for one-way messages or answers of programs
  /// Counts those that `stop` would lose, or that have failed during the stop. What a durable engine has stored is not
  /// lost.
  std::size_t undelivered() const;
  void stop();        ///< answers every post that waits for an answer
  void close_links(); ///< closes all links and opens no new ones

  /// Says where a message would go now, by the same decision that routes it.
  route_explanation explain(const route_request& request);

  directory& known() noexcept;
  const directory& known() const noexcept;
  service_table& services() noexcept;
  const engine_table& engines() const noexcept;
  expected<unit> set_domain(domain_members d); ///< for the directory and the engines
  std::vector<engine_entry> engines_with_backlogs() const;
  std::vector<peer_info> peers_with_backlogs() const;
  void drop_idempotency_keys(const identity& node); ///< of its requests that have their answers
  std::vector<record> idempotency_keys_of(const identity& engine) const;
  expected<unit> adopt_idempotency_keys(const identity& engine, std::vector<record> keys); ///< from its last node
  const internal::capacity& limits() const noexcept;
  const pool& connections() const noexcept;
  const request_table& requests() const noexcept;
  const replay_window& replays() const noexcept;
  reliable_stats streams() const;
  std::size_t waiting() const noexcept; ///< messages that wait for the disk, an engine, a domain or a route

private:
  std::unique_ptr<internal::router_parts> parts_;
};

} // namespace hanse
