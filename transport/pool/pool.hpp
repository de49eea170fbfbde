// The connection pool: decides which links to open, keep and close, and queues messages for peers without a link.
// Routing (protocols/routing) decides to which node a message goes.
//
// The pool assigns the ids of links, in `dial` effects and in the result of `accept`. The caller reports `link_up`, and
// for every link exactly one `link_closed`, even if the dial failed.
#pragma once

#include "hanse/protocols/wire/quota.hpp"
#include "hanse/transport/link/outbound.hpp"
#include "hanse/transport/pool/selection.hpp"
#include "hanse/transport/session/secure_session.hpp"

#include <deque>
#include <functional>

namespace hanse {

/// How many links are kept for programs, and how many new ones they may ask for in a minute.
inline constexpr std::size_t program_links_max = 128;

/// Identifies a link within one pool. Never reused. 0: none.
using link_id = std::uint64_t;

namespace internal {

/// What the two hellos of a link say about relays.
struct link_marks {
  bool is_relayed = false;
  bool may_hand_over = false; ///< the peer can
  bool takes_over = false;    ///< from a relayed link; it holds back what it receives until it is `resumed`
};

/// The detail of a graceful `closing` with `duplicate_link` that begins a handover. The link then sends all its
/// messages, and ends with `duplicate_link` when the peer has done so, too.
inline constexpr std::string_view handover_detail = "a direct link takes over";

} // namespace internal

struct pool_config {
  identity self;
  address_policy addresses;
  time_ms idle_ms = 60'000;                      ///< then we close a link that we dialled, if it is unused
  time_ms backoff_min_ms = 100;                  ///< shortest wait before a redial
  time_ms backoff_max_ms = 5'000;                ///< longest wait; a peer that returns may be noticed this late
  time_ms grace_ms = 2'000;                      ///< time for a better link to replace a duplicate
  time_ms forget_ms = 60'000;                    ///< how long a peer without link and messages is remembered
  time_ms evict_idle_ms = 10'000;                ///< links idle for this long may be closed for new ones
  std::size_t queue_messages_max = 1024;         ///< per peer
  std::size_t queue_bytes_max = 8 * 1024 * 1024; ///< per peer
  std::size_t handshakes_max = 64;               ///< under way, incoming and outgoing
  std::size_t handshakes_max_each_way = 48;      ///< so that neither direction starves the other
  time_ms handshake_patience_ms = 1'000;         ///< then a new handshake from the same address may replace one
  std::size_t links_max = 4096;                  ///< handshakes included
  std::size_t peers_max = 16384;                 ///< remembered, with or without link
  time_ms brief_idle_ms = 15'000;                ///< replaces a longer idle_ms for link_tenure::brief
  time_ms await_dial_ms = 5'000;                 ///< how long `await_dial` lets messages wait
};

enum class link_tenure : std::uint8_t {
  usual,   ///< it is closed after idle_ms
  brief,   ///< after brief_idle_ms, because it is not expected to be used again
  lasting, ///< never for being idle; unlike a permanent link, it is not dialled again
};

/// What to do after a call, in the order of the members. Calls append; the caller clears.
struct pool_effects {
  struct dropped_message {
    outbound message;
    error why; ///< `queue_full`, `expired`, `unreachable` (expired while dials failed), `no_address`, or the reason
               ///< given to `disconnect` or `shutdown`
  };
  struct transmission {
    link_id link = 0;
    std::vector<outbound> messages;
  };
  struct closing {
    link_id link = 0;
    error why;
    bool graceful = false; ///< true: call link::finish, which loses no messages; false: link::close
  };
  struct peer_change {
    identity peer;
    error why; ///< for `down` and `exhausted`
  };
  struct dial_request {
    identity peer; ///< the expected identity
    transport_address address;
    link_id link = 0;
    bool private_allowed = false; ///< for `check_resolved`, where the host is a DNS name
    bool takes_over = false;      ///< see link_marks
  };
  struct dial_failure { ///< for the log only
    identity peer;
    std::string address;
    error why;
  };

  std::vector<dropped_message> dropped;
  std::vector<transmission> transmit;
  std::vector<closing> close;
  std::vector<dial_failure> failed;
  std::vector<peer_change> exhausted; ///< none of that peer's addresses could be dialled; a redial is planned
  std::vector<peer_change> down;
  std::vector<peer_change> up;
  std::vector<dial_request> dial;
  std::vector<link_id> resumed; ///< links that have taken over, and may deliver their messages now
};

/// The pool. Not thread-safe. All times are of the clock of the envelopes. After simultaneous dials, both sides keep
/// the link that the smaller identity dialled. The new link of a restarted peer always replaces the old one. The side
/// that has dialled a relayed link keeps trying to replace it by a direct one.
class pool {
public:
  /// `random` must outlive the pool. It adds jitter to redials.
  pool(pool_config config, random_source& random);

  /// Sets the addresses of `peer` from one origin. Errors: `table_full`, `cancelled` (shut down).
  expected<unit> set_addresses(const identity& peer, std::vector<weighted_address> addresses, address_origin origin,
                               time_ms now, pool_effects& fx);

  /// Notes that `peer` was heard at an address in this node's own network, and links to it there unless it has a direct
  /// link. The address may have a zone. Errors: `table_full`, `cancelled`, those of parse_transport_address.
  expected<unit> hear_nearby(const identity& peer, const std::string& address, time_ms now, pool_effects& fx);

  /// Whether `peer` has a link or addresses here, or is permanent. If not, call `set_addresses` before `send`.
  bool knows(const identity& peer) const;

  /// Passes the message to the peer's link. Without a link, the message waits and the peer is dialled. A full queue
  /// drops it (`queue_full`).
  void send(const identity& peer, outbound message, time_ms now, pool_effects& fx);

  /// Removes the queued messages for `peer` that may travel without a link: unordered, unreliable, with any security.
  std::vector<outbound> take_reroutable(const identity& peer, time_ms now);

  /// Removes the queued messages for an engine that has left `peer`. Those of streams stay.
  std::vector<outbound> take_for_engine(const identity& peer, const identity& engine);

  /// Removes the queued copies of a message for `peer`.
  void withdraw(const identity& peer, message_id id);

  /// Makes a link permanent: it is dialled now, redialled whenever it is lost, and not closed when it is idle.
  void set_permanent(const identity& peer, bool permanent, time_ms now, pool_effects& fx);

  /// Makes a link permanent for a program, until program_links_max later ones have displaced it. `address` may be
  /// empty, and counts as advertised. Errors: `permission_denied` and others of select_addresses, `rate_limited`, and
  /// those of `set_addresses`.
  expected<unit> keep_for_program(const identity& peer, const std::string& address, time_ms now, pool_effects& fx);

  /// Sets how long the present link to `peer` may be idle.
  void set_tenure(const identity& peer, link_tenure tenure);

  /// Expects `peer` to dial this node. For a while, messages to it wait even if it has no address.
  void await_dial(const identity& peer, time_ms now);

  /// Shortens the waits between the dials of `peer` to the least ones until `until`, because a link is needed by then.
  void hurry(const identity& peer, time_ms until, time_ms now);

  /// Closes the link, drops the queue with `why`, and forgets the peer.
  void disconnect(const identity& peer, const error& why, time_ms now, pool_effects& fx);

  /// Closes all links gracefully. Nothing is dialled or accepted afterwards.
  void shutdown(const error& why, pool_effects& fx);

  /// A peer has opened a stream to us from `source`, which is an address or its network; empty: this machine. If there
  /// are too many handshakes, the oldest one of the source with the most handshakes may be closed for this one. Errors:
  /// `table_full` (handshakes or links), `cancelled` (shut down). Close the stream then.
  expected<link_id> accept(time_ms now, pool_effects& fx, const std::string& source = {});

  /// The link is up. `life` comes from the peer's hello.
  void link_up(link_id link, const identity& peer, std::uint64_t life, time_ms now, pool_effects& fx,
               const internal::link_marks& marks = {});

  /// Whether a relayed link to `peer` still carries messages, although a direct one has taken over.
  bool is_handing_over(const identity& peer) const;

  /// The link has ended, or could not be dialled.
  void link_closed(link_id link, const error& why, time_ms now, pool_effects& fx);

  /// A message arrived over the link, so it is not idle.
  void active(link_id link, time_ms now);

  void tick(time_ms now, pool_effects& fx);
  time_ms next_timer() const noexcept; ///< UINT64_MAX: never

  bool is_permanent(const identity& peer) const;
  bool is_dialling(const identity& peer) const; ///< whether the first attempt to get a link is under way
  bool has_dialled(const identity& peer) const; ///< whether this node has dialled the link, and not through a relay
  std::optional<link_id> link_of(const identity& peer) const;
  std::optional<identity> peer_of(link_id link) const; ///< of a link that is up or dialled
  std::size_t count_waiting(bool (*counts)(const envelope&,
                                           std::size_t burst)) const; ///< of the messages that wait for a link
  std::size_t links() const noexcept { return links_.size(); }
  std::size_t handshakes() const noexcept { return incoming_ + outgoing_; }

private:
  enum class stage : std::uint8_t { handshake, up, retiring, closing };
  struct link_entry {
    link_role role{};
    stage at = stage::handshake;
    identity peer; // none before an incoming link is up
    std::string address;
    std::uint64_t life = 0;
    time_ms up_since = 0; // before it is up: when it was accepted
    std::string source;   // of an incoming link
    bool is_relayed = false;
  };
  struct peer_entry {
    std::vector<weighted_address> configured, advertised;
    std::vector<address_candidate> nearby; // the latest first
    bool is_greeted = false;               // it was heard nearby, and is dialled once without a message
    std::vector<address_candidate> round;  // addresses that this round of dials has not tried yet
    std::vector<outbound> queue;
    std::size_t queued_bytes = 0;
    link_id current = 0;
    link_id dialling = 0;
    std::uint64_t previous_life = 0; // of the link that was replaced because the peer restarted
    bool permanent = false;
    link_tenure tenure = link_tenure::usual;
    bool idle_close = false; // we dialled the current link and close it when it is idle
    bool waiting = false;    // for a free handshake
    bool announced = false;  // `up` was reported and `down` was not
    unsigned rounds = 0;     // of dials that failed in a row, or gave a link that soon broke
    time_ms last_active = 0; // last message in either direction, or call for this peer
    time_ms redial_at = 0;   // 0: none; the next three as well
    time_ms grace_until = 0;
    time_ms sweep_at = 0;
    time_ms timer = 0; // its entry in timers_
    error last_error;
    std::vector<weighted_address> hinted; // of a relay, from the address of a node behind it; at most one
    address_origin hint_origin = address_origin::advertised;
    std::vector<address_candidate> direct; // what this round of upgrades has not tried yet
    link_id upgrading = 0;                 // the dial of a direct link, while `current` is relayed
    link_id retiring = 0;                  // the relayed link from which `current` takes over
    unsigned upgrades = 0;                 // rounds so far
    time_ms upgrade_at = 0;                // 0: none
    time_ms hurries_until = 0;
  };
  using peer_map = std::map<identity, peer_entry>;
  using peer_ref = peer_map::value_type&;

  // pool.cpp: messages and links
  void hand_over(const peer_entry& p, outbound message, pool_effects& fx);
  void enqueue(peer_entry& p, outbound message, pool_effects& fx);
  static std::vector<outbound> take_queue(peer_entry& p);
  static std::vector<outbound> take_unless(peer_entry& p, const std::function<bool(const outbound&)>& stays);
  void flush(peer_entry& p, time_ms now, pool_effects& fx);
  void sweep(peer_entry& p, time_ms now, pool_effects& fx);
  void drop(outbound message, error why, pool_effects& fx);
  void drop_queue(peer_entry& p, const error& why, pool_effects& fx);
  void end_handshake(const link_entry& entry);
  void displace_handshake(const std::string& source, time_ms now, pool_effects& fx);
  void close_link(link_id link, const error& why, bool graceful, pool_effects& fx);
  bool new_link_wins(const link_entry& old, const link_entry& fresh) const;
  void replace(peer_ref peer, const link_entry& fresh, pool_effects& fx);
  void install(peer_ref peer, link_id link, link_entry& entry, time_ms now, pool_effects& fx);
  void lost(peer_ref peer, const link_entry& entry, const error& why, time_ms now, pool_effects& fx);
  void report_down(peer_ref peer, const error& why, pool_effects& fx);

  // pool_dialling.cpp: when to dial what, and timers
  bool idle_entry(const peer_entry& p) const;
  bool closes_idle(const peer_entry& p) const;
  time_ms idle_at(const peer_entry& p) const;
  bool wants_link(const peer_entry& p) const;
  address_selection select(const identity& id, const peer_entry& p, time_ms now) const;
  void want_link(peer_ref peer, time_ms now, pool_effects& fx);
  void dial_next(peer_ref peer, time_ms now, pool_effects& fx);
  link_id dial(const identity& peer, const address_candidate& at, pool_effects& fx);
  void dial_failed(peer_ref peer, const link_entry& entry, const error& why, time_ms now, pool_effects& fx);
  time_ms longest_wait(const peer_entry& p) const;
  void plan_redial(peer_entry& p, time_ms now);
  bool dial_slot_free() const;
  void serve_waiting(time_ms now, pool_effects& fx);
  void make_room(time_ms now, pool_effects& fx);
  void on_timer(peer_ref peer, time_ms now, pool_effects& fx);
  time_ms due(const peer_entry& p) const;
  void rearm(peer_ref peer);

  // pool_relays.cpp: relayed links, and the change to direct ones
  void locate_relay(const address_candidate& through, time_ms now);
  error with_nat_advice(const error& why, const std::string& address) const;
  void plan_upgrade(peer_entry& p, time_ms now);
  std::vector<address_candidate> direct_candidates(peer_ref peer, time_ms now) const;
  void upgrade(peer_ref peer, time_ms now, pool_effects& fx);
  void upgrade_failed(peer_ref peer, const link_entry& entry, const error& why, time_ms now, pool_effects& fx);
  void stop_upgrade(peer_entry& p, pool_effects& fx);
  void begin_handover(peer_entry& p, pool_effects& fx);
  void finish_handover(peer_ref peer, const error& why, time_ms now, pool_effects& fx);

  pool_config config_;
  random_source& random_;
  peer_map peers_;
  std::map<link_id, link_entry> links_;
  quota<std::string> sources_; // of incoming links
  std::set<std::pair<time_ms, identity>> timers_;
  std::deque<identity> waiting_;      // for a free handshake, in order; may contain peers that no longer wait
  std::deque<identity> for_programs_; // permanent only because a program asked; the latest request is last
  rate_limiter program_dials_{{program_links_max, program_links_max, 60'000}};
  failure_book failures_;
  link_id next_link_ = 1;
  std::size_t incoming_ = 0; // handshakes under way
  std::size_t outgoing_ = 0;
  bool stopped_ = false;
};

} // namespace hanse
