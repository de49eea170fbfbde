// What the parts of a router share while they handle an input: the time, the effects so far, and the observer.
#pragma once

#include "hanse/protocols/routing/gate.hpp"
#include "hanse/protocols/routing/local_messages.hpp"
#include "hanse/protocols/routing/routing.hpp"
#include "hanse/protocols/wire/durable.hpp"
#include "hanse/protocols/wire/message_clock.hpp"
#include "hanse/transport/pool/pool.hpp"

namespace hanse {

namespace internal {
class identity_lookup;
}

/// Messages for the link to a node.
struct link_batch {
  identity node;
  receiver link; ///< none: `finish` passes the messages to the pool, which dials the node
  std::vector<outbound> messages;
};

/// Messages for a node that travel with a carrier instead of a link.
struct carrier_batch {
  receiver carrier;
  identity node;
  way by;
  std::vector<outbound> messages;
};

/// Commit these records in the order of the effects, then call `persisted(token)`, unless the token is 0.
struct record_batch {
  std::uint64_t token = 0;
  std::vector<record> records;
};

/// Adverts for the node `to`. Without `to`, they are for all connected nodes except `except`.
struct advert_news {
  std::vector<bytes> wires;
  identity except;
  identity to = {};
  std::vector<receiver> links = {}; ///< `finish` fills in the links on which to send them
};

/// The peer of a link that is up.
struct link_peer {
  identity node;
  message_id id_floor = 0;                                ///< it refuses message ids up to here
  std::uint64_t life = 0;                                 ///< changes when the peer restarts
  channel_ptr channel = {};                               ///< for services
  std::shared_ptr<const internal::path_gauge> gauge = {}; ///< null: nothing is known about the path
  internal::link_marks marks = {};
  internal::incarnation incarnation = {};
};

/// A link to `peer` came up or was lost.
struct peer_change {
  identity peer;
  bool is_up = false;
};

/// An engine on another node that this node watches is gone.
struct engine_gone {
  identity engine;
  error why;
  bytes exit_reason = {};  ///< of its actor, as its node has encoded it; empty if unknown
  bool may_return = false; ///< with `unreachable`: it is durable; otherwise: it runs again without its state
};

/// Deliveries, and the answers that follow them.
struct delivery_round {
  std::vector<std::pair<receiver, std::vector<inbound>>> deliveries;
  std::vector<std::pair<receiver, std::vector<answer>>> answers;
};

/// What the caller must do after an input, in this order.
struct router_effects {
  std::vector<record_batch> writes;
  std::vector<advert_news> adverts;
  std::vector<link_batch> to_links;
  std::vector<carrier_batch> to_carriers;
  std::vector<pool_effects::closing> close; ///< links; each is reported with `link_closed` when it has ended
  std::vector<pool_effects::dial_request> dial;
  std::vector<pool_effects::dial_failure> not_dialled; ///< for the log
  std::set<std::pair<identity, std::string>> waiting;  ///< distant members without a link, and the protocols that wait
  std::vector<peer_change> peers;                      ///< for services
  std::vector<delivery_round> earlier;                 ///< only between typed actors
  std::vector<std::pair<receiver, std::vector<inbound>>> deliveries; ///< to gateways and services
  std::vector<std::pair<receiver, std::vector<answer>>> answers;
  std::vector<engine_gone> gone;
  std::vector<receiver> released;                            ///< gateways of engines that have left this node
  std::vector<std::pair<identity, engine_backlog>> backlogs; ///< of engines that are behind, or have just caught up
  std::vector<receiver> resumed;                             ///< links; see pool_effects
  std::set<identity> unknown; ///< destinations that messages wait for, and that may be domains

  bool empty() const noexcept {
    return writes.empty() && adverts.empty() && to_links.empty() && to_carriers.empty() && close.empty() &&
           dial.empty() && not_dialled.empty() && waiting.empty() && peers.empty() && deliveries.empty() &&
           answers.empty() && gone.empty() && released.empty() && backlogs.empty() && resumed.empty() &&
           unknown.empty();
  }
};

/// Gets reports of what happens to messages, for counters, traces and the log.
class router_observer {
public:
  virtual ~router_observer() = default;

  /// A message was refused. `message` is null if it is gone, or if something else was refused.
  virtual void dropped(const envelope* message, const error& why) = 0;

  /// A step of a message that carries a trace id.
  virtual void traced(const envelope& message, std::string_view event, const std::string& detail) = 0;

  /// The first step of such a message. A copy for a member of a group or a domain has its own.
  virtual void traced_post(const post& p) { traced(p.message, "post", {}); }

  /// An advert was new here.
  virtual void learned(const identity& subject, std::uint64_t version) = 0;

  /// An operator has to do something about this node or engine. `errc::none` says that this is over.
  virtual void troubled(std::string_view /*event*/, const identity& /*subject*/, const error& /*why*/) {}
  /// A peer has linked that is too old (release.hpp).
  virtual void refused_peer(const identity& /*peer*/, const error& /*why*/) {}

  /// The default rule has refused a message to an engine or a domain, because this node does not know that party.
  virtual void refused_stranger(const identity& /*destination*/, const internal::party& /*stranger*/) {}

  /// Access control at the node `by` has refused a message of the node `of`. One of the two is this node. Only the
  /// node that refuses knows `why`.
  virtual void refused_access(const identity& /*by*/, const identity& /*of*/, const identity& /*destination*/,
                              const error& /*why*/) {}

  /// A message may overtake one of its causes. `other` is the node or engine that this is about.
  virtual void gave_up_order(internal::order_loss /*why*/, const identity& /*other*/) {}

  /// Returns by how much the clock may be ahead. Idempotency keys stay for that much longer.
  virtual time_ms clock_lead_ms() const { return 0; }
};

/// Adds to the batch of `key` in a short list of (key, items) pairs.
template <class Batches, class Key, class T>
void add_to_batch(Batches& batches, const Key& key, T&& item) {
  for (auto& [k, items] : batches)
    if (k == key) return items.push_back(std::forward<T>(item));
  batches.emplace_back(key, typename Batches::value_type::second_type{}).second.push_back(std::forward<T>(item));
}

struct router_scope {
  identity self;
  router_observer& observer;
  time_us now_us = 0;
  internal::capacity limits = {};
  router_effects out = {};
  std::vector<identity> readdressed = {};      ///< nodes whose addresses have changed, for the pool
  std::vector<engine_advert> rivals = {};      ///< of other copies of engines here; see internal/fencing.hpp
  std::vector<answer> own_answers = {};        ///< for `own_receiver`
  internal::identity_lookup* lookup = nullptr; ///< null unless a router owns the parts
  std::vector<node_advert> namesakes = {};     ///< other adverts with this node's key
  std::vector<engine_advert> forgotten = {};   ///< of unknown engines that have run at this node

  /// The `reply_to` of the router's own requests.
  receiver own_receiver() const { return std::shared_ptr<const void>{std::shared_ptr<void>{}, this}; }

  time_ms now() const noexcept { return now_us / 1000; }
  time_ms expiry_ms() const { return now() - std::min(now(), observer.clock_lead_ms()); } ///< has certainly come

  /// Writes a record without waiting for it. All such records of one input are committed together.
  void write(record r) {
    if (out.writes.empty() || out.writes.back().token != 0) out.writes.emplace_back();
    out.writes.back().records.push_back(std::move(r));
  }

  void drop(error why) { observer.dropped(nullptr, why); }

  /// `detail` is only called for messages that are traced.
  template <class Detail>
  void trace(const envelope& e, std::string_view event, Detail detail) {
    if (e.trace) observer.traced(e, event, detail());
  }
  void trace(const envelope& e, std::string_view event) {
    if (e.trace) observer.traced(e, event, {});
  }

  /// A message of a typed actor does not overtake an answer that came before it.
  void deliver(const receiver& to, inbound&& in, const internal::admission&) {
    if (!out.answers.empty() && has_call_header(in.message, in.count))
      out.earlier.push_back({std::exchange(out.deliveries, {}), std::exchange(out.answers, {})});
    add_to_batch(out.deliveries, to, std::move(in));
  }

  void answer_to(const receiver& who, answer&& a) {
    if (who.id() == this) return own_answers.push_back(std::move(a));
    if (who) add_to_batch(out.answers, who, std::move(a));
  }
};

} // namespace hanse
