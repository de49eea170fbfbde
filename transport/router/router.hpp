// The router of a node as a state machine: it takes posts from engines and verified messages from links, and decides
// where each of them goes. Nodes run it in an actor (actors/router/router_shell.hpp).
//
// Use: call `restore` with what is stored. For each burst of inputs, call `set_time`, then the functions for the
// inputs, then `finish`, and perform the effects that it returns. Call `tick` when `next_timer` is due. The caller
// opens and runs the links that the router asks for. The links sign and verify messages.
//
// Each part owns one kind of data and its limits:
//   directory      adverts, hosts, ways, domains; decides routes
//   engine_table   engines here                      service_table   services, claims, carriers
//   request_table  unanswered requests               group_table     messages to several receivers
//   watch_table    watches of engines                idempotency_table  requests that may be repeated
//   backlog_table  what waits for engines here       send_windows    one-way messages for busy engines elsewhere
//   identity_lookup  searches for adverts that the directory lacks, and keeps those of others for their searches
//   pool           which links to open, keep and close; messages for nodes without a link
//   reliable_unicast, message_clock, replay_window: see there
// A reliable message ends as done, as failed without having been handled, or as `in_doubt`. Its stream, its node's
// links and the destination each know a part of that; `settle_unheard`, `refuse` and `refused_there` combine it.
// This class moves messages through the parts:
//   posted -> id -> group? -> stream? -> route -> link, carrier, or an engine here
//   received -> host -> time -> stream or replay -> gate and engine, service, waiting request, or the node itself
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
inline constexpr std::uint32_t stop_patience_ms = 2000;    ///< wait at a stop for busy engines and unsent messages
inline constexpr std::string_view clock_table = "clock";   ///< holds the lease of message ids and the replay mark
inline constexpr std::string_view router_tables[] = {clock_table, advert_table, unicast_table, idempotency_records};

/// The last messages of an engine may still wait for an id, a route or a link when it ends. So its key outlives it.
inline constexpr std::uint32_t last_words_ms = 30'000;
inline constexpr std::size_t departed_engines_max = 256;

/// The report of an actor's end waits at most so long for its reliable messages. Longer: one receiver that is away
/// delays all monitors for longer.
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
  void set_time(time_us now) { scope_.now_us = now; }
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
  /// end_report_delay_max_ms.
  void after_streams(const reliable_unicast::stream_filter& is_meant, std::function<void()> then);
  /// As service_table::serve and ::claim. Errors also: `already_exists` (the router speaks it), `bad_value`.
  expected<unit> serve(const std::string& protocol, const receiver& service);
  expected<unit> claim(const identity& destination, const std::string& protocol, const receiver& service);
  /// Reports an engine_gone when `engine`, which is on another node or is that node, is down. Returns false if too many
  /// are watched.
  bool watch(const identity& engine);
  /// Whether a message to `destination` could leave now, without waiting for an advert or a dial.
  bool is_within_reach(const identity& destination);
  void look_up(const identity& subject); ///< searches for its advert, unless the flood would bring that
  void release_handle(const identity& engine) {
    watches_.release_handle(engine, scope_.now());
  } ///< this node dropped its last handle
  /// A handle to an engine of this node was sent. An engine with a lease stays until the handle has arrived.
  void handle_sent(const identity& engine) { watches_.renew(engine, scope_.now()); }

  // --- incarnations; see router_copies.cpp ---
  const internal::incarnation& own_incarnation() const noexcept { return copies_.own; }
  bool is_unheard() const noexcept { return scope_.now() < copies_.heard_ms; } ///< then durable engines wait
  void take_over(); ///< from the incarnation that has replaced this one
  /// Whether `link_up` has refused this link. What arrives on it does not count.
  bool is_refused(link_id id) const { return copies_.refused_links.contains(id); }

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
  void hear_nearby(const identity& peer, const std::string& address);    ///< see pool::hear_nearby
  void break_link(const identity& peer, const error& why);               ///< it cannot carry anything any more
  /// Like `keep_link`, for a program that lacks the operator's rights. Errors: those of pool::keep_for_program.
  expected<unit> keep_link_for_program(const identity& peer, const std::string& address);
  receiver link_to(const identity& peer) const;                                     ///< empty if there is none
  std::shared_ptr<const internal::path_gauge> gauge_of(const identity& peer) const; ///< of that link; may be null
  void raise_ids(message_id floor) { clock_.raise_to(floor, scope_.now_us); } ///< a peer refuses ids up to `floor`
  expected<unit> set_trust(const identity& id,
                           std::uint8_t trust); ///< as directory::set_trust; also closes the link to a banned node

  /// Begins a clean stop: engines get no more reliable messages or requests to a domain, but may finish those that they
  /// have.
  void wind_down();
  /// Whether they have finished and nothing is undelivered, or stop_patience_ms have passed. hanse::remoting adds
  /// down_after_ms to that time. `posts_wait`: the caller has more for `posted`.
  bool may_stop(bool posts_wait = false) const;
  std::size_t undelivered() const; ///< one-way messages of programs that wait for a route, a link or an acknowledgement
  void stop();                     ///< answers every post that waits for an answer
  void close_links();              ///< closes all links and opens no new ones

  directory& known() noexcept { return directory_; }
  const directory& known() const noexcept { return directory_; }
  service_table& services() noexcept { return services_; }
  const engine_table& engines() const noexcept { return engines_; }
  expected<unit> set_domain(domain_members d); ///< for the directory and the engines
  std::vector<engine_entry> engines_with_backlogs() const;
  std::vector<peer_info> peers_with_backlogs() const;
  void drop_idempotency_keys(const identity& node); ///< of its requests that have their answers
  std::vector<record> idempotency_keys_of(const identity& engine) const { return idempotent_.records_of(engine); }
  expected<unit> adopt_idempotency_keys(const identity& engine, std::vector<record> keys); ///< from its last node
  const internal::capacity& limits() const noexcept { return scope_.limits; }
  const pool& connections() const noexcept { return pool_; }
  const request_table& requests() const noexcept { return requests_; }
  const replay_window& replays() const noexcept { return replay_; }
  reliable_stats streams() const { return unicast_.stats(); }
  std::size_t waiting() const noexcept; ///< messages that wait for the disk, an engine, a domain or a route

private:
  /// The header of a message that is being delivered. The router reads it once.
  using reading = expected<internal::checked_call>;

  struct link_entry {
    receiver handle;
    link_id id = 0;
    channel_ptr channel;
    time_ms used_ms = 0;          ///< the last use that the pool knows of
    bool serves_programs = false; ///< it has carried more than the protocols of the node's services
    message_id id_floor = 0;      ///< the peer refuses ids up to this one; all new ids are above it
    std::shared_ptr<const internal::path_gauge> gauge = {};
    std::uint64_t life = 0; ///< of the peer
    link_id first_id = 0;   ///< `id`, or that of the relayed link from which it has taken over
    internal::incarnation incarnation = {};
  };
  struct delayed_end {
    std::vector<std::shared_ptr<const envelope>> earlier;
    time_ms until_ms = 0;
    std::function<void()> report;
  };
  struct unrouted_message {
    envelope message;
    time_ms since_ms = 0;
  };

  /// Lets a part of the router fill in its effects, and performs them.
  template <class Effects, class F>
  void run(F input) {
    Effects effects;
    input(effects);
    perform(std::move(effects));
  }

  // router_send.cpp
  void post_by_topic_policy(const identity& topic, std::vector<post> posts);
  bool post_burst(post& p);
  void accept(post&& p);
  void answer_for_removed(const post& p);
  void admit(post&& p);
  account asker_of(const post& p) const;
  void start_group(post p);
  void send_copies();
  void fail_post(const post& p, const error& why);
  bool is_handed_over(const envelope& e);
  bool deliver_here(envelope& e);
  void resolve(envelope&& e, time_ms since_ms);
  void resolve_again(unrouted_message held);
  void forward(envelope&& e, const route& r);
  void send_to_node(const identity& node, envelope&& e, bool dials);
  void hand_over(envelope&& e, const route& r);
  void hand_to_link(const identity& node, envelope&& e, bool dials = true, std::size_t count = 1);
  const key_pair* prepare_to_send(const identity& node, envelope& e, bool leaves);
  link_batch& batch_for(const identity& node, const envelope& e);
  void refuse(const envelope& e, const error& why);
  bool waits_for_return(const envelope& e, const error& why);
  void give_up(message_id id, const error& why);
  void refused_there(message_id id, const fault_body& fault);
  void settle(message_id id, answer&& a);
  void settle_unheard(message_id id, error why);
  void send_control(const identity& source, const identity& destination, const protocol_id& protocol, bytes body,
                    const transport_preferences& transport = {});
  void tell_monitor(const identity& node, monitor_message m);
  bool reads_call_headers(const identity& node) const;
  bool reads_outcomes(const identity& node) const;
  bool is_durable(const identity& engine) const;
  const key_pair* key_of(const identity& source) const;
  const key_pair* key_of_departed(const identity& engine) const;
  void refuse_for_removed(const post& p);

  // router_receive.cpp
  void receive(inbound&& in);
  bool receive_burst(inbound& in);
  bool is_from_host(const inbound& in) const;
  void screen(inbound&& in);
  void dispatch(inbound&& in);
  void hold_early(std::vector<inbound>& waiting, inbound in);
  void screen_again(std::vector<inbound>& waiting);
  bool remove_header(inbound& in, const reading& call);
  void to_engine(inbound&& in);
  void to_engine_once(inbound in, const internal::admission& pass);
  void note_answer(const post& p);
  void to_service(const receiver& service, inbound&& in);
  void to_node(inbound&& in);
  void take_answer(const inbound& in);
  void take_monitor(const inbound& in);
  void reject(const inbound& in, const error& why);
  bool is_here(const envelope& e) const;
  bool may_be_taken(const envelope& e);
  bool is_expected(const identity& engine) const;
  expected<identity> serving_engine(const envelope& e,
                                    const std::function<internal::verdict(const engine_entry&)>& gate = {}) const;
  expected<unit> check_scope(const envelope& e, const identity& peer) const;

  // router_load.cpp
  bool is_own_reliable_request(const inbound& in);
  expected<unit> charge(const actor_address& to, inbound& in, bool has_deadline);
  expected<unit> charge_actors_message(const identity& at, inbound& in, const reading& call);
  void take_barrier(const std::vector<actor_address>& receivers, const inbound& in, const call_header& header);
  void answer_barrier(const inbound& barrier);
  void send_or_hold(post&& p);
  void send_or_hold_copy(post copy);
  void send_counted(post&& p);
  void send_held(const identity& source);
  void let_linger(const engine_entry& ending);
  bool holds_for(const identity& node, const identity& engine) const;
  void tend_lingering();
  identity node_of(const internal::window_receiver& to) const;
  void send_barrier(post barrier);
  void send_released(const internal::window_receiver& to);
  void follow_barriers();
  void tend_windows();
  void drop_post(post p, const error& why);

  // router_gate.cpp
  internal::gate gate_of(const engine_entry& engine) const;
  internal::verdict ask_gate(const engine_entry& engine, const inbound& in, const reading& call) const;
  internal::verdict ask_gate_of_services(const inbound& in, const reading& call) const;
  bool admits_node(const internal::gate& rules, internal::purpose what, const identity& node) const;
  bool waits_for_domains(const inbound& in) const;
  void tell_end(const identity& node, const identity& engine);

  // router_links.cpp
  void note_use(const identity& peer, link_entry& link, const envelope& e);
  void set_tenure(const identity& peer, const link_entry& link);
  internal::path_state path_to(const identity& destination) const;
  bool waits_for_link(message_id id);
  void keep_busy_links();
  void drop_repeats(const identity& peer);
  void note_kept_link(const identity& peer);
  void forget_link(link_id id);
  void peer_up(const identity& peer);
  void peer_down(const identity& peer);
  void dial_for_answers(const identity& peer);
  void find_addresses(const identity& peer, pool_effects& fx);
  bool dial_for_messages();
  void renew_ids();
  bool renew_id(outbound& out, message_id floor);
  void address_adverts();
  void perform(pool_effects&& fx);

  // router_lookup.cpp
  bool follow_lookups();
  bool is_sought(const envelope& e, const error& why, time_ms since_ms);
  void resolve_overdue();
  void doubt_host(const identity& node, const envelope& e);
  void take_lookup(const inbound& in);
  void greet(const identity& peer);
  void greet_for_messages();

  // router_watches.cpp
  identity reporter_of(const identity& watched) const;
  void watch_at(const identity& engine, const identity& node);
  void watch_moved(const identity& engine, const identity& node);
  bool withdraw_unsent_calls(const identity& engine);
  bool note_link(const identity& engine, const identity& node);
  bool notice_restart(const identity& node);
  void hurry_dials(const identity& node);
  void notice_new_adverts();
  void engine_is_down(const identity& engine, const error& why, bytes exit_reason = {});
  void state_is_lost(const identity& engine, const char* why);
  void give_up_calls_to(const identity& engine, const char* why);
  void lose_touch(const identity& engine, const char* why);
  void tell_of_break(const identity& node);
  void hear_of_break(const identity& node);
  bool report_delayed_ends();

  // router_copies.cpp
  void begin_incarnation();
  void follow_copies();
  void meet_rival(const engine_advert& rival);
  void meet_namesake(const node_advert& other);
  void advertise_incarnation(std::uint64_t above);
  bool is_replaced(const link_peer& far);
  bool refuses_link(link_id id, const receiver& link, const link_peer& far);
  void tell_of_successor(const identity& node, const receiver& link);
  void note_hearing();
  void fence(const std::string& by);
  void check_key(const engine_entry& e);

  // router.cpp
  std::uint64_t advertise(const engine_entry& e, std::uint64_t above);
  expected<unit> restore(const record& r);
  void follow_directory();
  void audit() const;
  void tend();
  time_ms stop_deadline() const;
  bytes advertise_end(const engine_entry& e);
  bool release_unwritten();
  void perform(unicast_effects&& effects);
  void persist_ids();
  void save(std::vector<record> records, std::function<void()> then);
  void note_stream(const identity& here, const envelope& e);

  random_source& random_;
  router_scope scope_;
  key_pair key_;
  const routing_policy topic_policy_;
  directory directory_;
  engine_table engines_;
  service_table services_;
  request_table requests_;
  group_table groups_;
  watch_table watches_;
  internal::backlog_table backlogs_;
  internal::send_windows windows_;
  pool pool_;
  std::unique_ptr<internal::identity_lookup> lookup_;
  std::map<identity, link_entry> links_; ///< the links that messages use

  message_clock clock_;
  replay_window replay_;
  reliable_unicast unicast_;
  idempotency_table idempotent_;
  std::set<std::pair<identity, identity>> slow_streams_; ///< (here, there): streams that need no encryption
  struct {
    message_id lease = 0, mark = 0; ///< never written lower
    time_ms copied_ms = 0;          ///< when this node started with a copy of its tables; 0: never
  } stored_;
  std::map<std::uint64_t, std::function<void()>> after_write_;
  std::uint64_t last_write_ = 0;
  std::uint64_t unwritten_ = 0;           ///< the last token of the streams, at a node without a disk
  std::vector<delayed_end> delayed_ends_; ///< in order of until_ms

  std::deque<post> without_id_;
  std::vector<link_batch> without_new_ids_; ///< see `renew_ids`
  std::vector<inbound> without_mark_;
  std::vector<inbound> without_engine_;
  std::vector<inbound> without_domains_;
  quota<> early_shares_; ///< of the last three
  bool are_domains_loading_ = false;
  std::deque<unrouted_message> unrouted_; ///< in order of since_ms
  struct departed_engine {
    key_pair key;
    bytes last_advert; ///< lets a new peer accept its messages
    time_ms until_ms;
  };
  std::deque<departed_engine> departed_; ///< in order of until_ms
  struct lingering_sender {
    key_pair key;
    std::set<identity> late_watchers = {}; ///< these nodes hear of its end behind its messages
  };
  std::map<identity, lingering_sender> lingering_; ///< engines that have ended, and whose messages wait in `windows_`
  struct {
    internal::incarnation own, other; ///< `other`: the latest one that this node has heard of
    error fenced;                     ///< why this node takes no part any more
    time_ms heard_ms = 0;             ///< from then on, a peer would have objected to this incarnation
    time_ms fresh_until_ms = 0;       ///< until then, this incarnation counts as the latest one
    std::set<link_id> refused_links;
    std::map<identity, std::pair<std::uint64_t, time_ms>> warned; ///< the lives of peers that may be replaced
    std::set<identity> inherited;                                 ///< the engines of the backup
    std::uint64_t backup_version = 0;                             ///< of their last advert
    std::map<std::string, identity> later_keys;                   ///< of engines after the backup, by name
  } copies_;
  const time_ms started_ms_;
  struct {
    time_ms tended_ms = 0, swept_ms = 0, renewed_ms = 0, kept_links_ms = 0;
    time_ms sought_ms = 0;            ///< when overdue messages last went on waiting for a lookup
    time_ms wound_down_ms = 0;        ///< 0: the node is not stopping
    std::uint64_t advert_version = 0; ///< of the last advert of any engine here; the next one is newer
  } last_;
};

} // namespace hanse
