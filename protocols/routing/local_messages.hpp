// What the engines and services of a node exchange with its router. These types stay in one process, so they may hold
// keys, handles and shared buffers. Nodes exchange envelopes (protocols/wire/envelope.hpp).
#pragma once

#include "hanse/crypto/keys.hpp"
#include "hanse/protocols/routing/advert.hpp"
#include "hanse/protocols/routing/engine_access.hpp"
#include "hanse/protocols/routing/group_send.hpp"
#include "hanse/protocols/routing/handler_figures.hpp"
#include "hanse/protocols/unicast/reliable_unicast.hpp"
#include "hanse/protocols/wire/burst.hpp"
#include "hanse/protocols/wire/call_header.hpp"
#include "hanse/protocols/wire/message_clock.hpp"

#include <any>
#include <atomic>
#include <functional>

namespace hanse {

/// Takes messages or answers in this process: an actor in a node, or a part of the simulator. The router stores it,
/// compares it and returns it, but never looks inside.
class receiver {
public:
  receiver() = default;

  /// `handle` is a smart pointer, or another type whose `get()` identifies the receiver.
  template <class Handle>
    requires requires(const Handle& h) { static_cast<const void*>(h.get()); }
  receiver(Handle handle) : id_(handle.get()), handle_(std::move(handle)) {}

  explicit operator bool() const noexcept { return id_ != nullptr; }
  const void* id() const noexcept { return id_; }
  friend bool operator==(const receiver& a, const receiver& b) noexcept { return a.id_ == b.id_; }

  /// Returns the handle that it was made from, or an empty one.
  template <class Handle>
  Handle as() const {
    auto* handle = std::any_cast<Handle>(&handle_);
    return handle ? *handle : Handle{};
  }

private:
  const void* id_ = nullptr;
  std::any handle_; // does not allocate for handles of a pointer's size
};

/// Limits the work that a link or an engine has under way. All messages of one chunk share a credit of their link. It
/// returns when the last of them has been handled, or has got a credit of its engine instead.
class credit {
public:
  explicit credit(std::function<void(std::uint32_t cost_ms)> give_back) : give_back_(std::move(give_back)) {}
  credit(const credit&) = delete;
  credit& operator=(const credit&) = delete;
  ~credit() { give_back_(cost_ms_); }

  /// Makes the peer pay for a useless message; see transport/link/link_debt.hpp. Thread-safe.
  void add_cost(std::uint32_t cost_ms) const { cost_ms_ += cost_ms; }

private:
  std::function<void(std::uint32_t)> give_back_;
  mutable std::atomic<std::uint32_t> cost_ms_{0};
};
using credit_ptr = std::shared_ptr<const credit>;

/// Makes a credit that shares one allocation with its function.
template <class F>
credit_ptr make_credit(F give_back) {
  struct with_function {
    explicit with_function(F&& f) : function(std::move(f)) {}
    F function;
    credit value{std::ref(function)};
  };
  const auto both = std::make_shared<with_function>(std::move(give_back));
  return {both, &both->value};
}

/// A message that an engine sends. Its answer goes to `reply_to` with `token`. Without `reply_to`, nobody gets it.
struct post {
  envelope message; ///< the router sets the id and the stream
  bool reliable = false;
  bool traced = false;     ///< give it a trace id, if it has none
  bool is_patient = false; ///< an ask that may outlive its ttl while the engine reports that it works on it
  std::uint64_t token = 0;
  receiver reply_to;     ///< an answer_sink_actor
  std::size_t count = 1; ///< above 1: a burst (protocols/wire/burst.hpp) of plain tells; the router sets their ids

  // Only the router sets these, in a copy of a message to several receivers.
  message_id group = 0;   ///< the id of that message
  std::size_t member = 0; ///< the number of its receiver
  identity next_hop = {}; ///< if set, only this node gets the message
  bool dials = true;      ///< false: dropped if there is no link

  bool hedged = false;           ///< an unreliable ask to a group or a domain that a second member may handle, too
  bool is_broadcast = false;     ///< a reliable tell that an outbox may drop; see turn_outbox.hpp
  bool delays_stop = false;      ///< a clean stop waits for its outcome while it moves; see stop_timer.hpp
  bool ends_with_link = false;   ///< an unreliable ask that fails at once with the link on which it has left
  bool is_repeated = false;      ///< its sender tries again after a refusal, so it leaves the reserve to other messages
  bool follows_reliable = false; ///< to a node: it waits for the earlier reliable messages to that node and its engines
  bool withdraws = false;        ///< no message: the handles of its destination are down, so their calls are given up
  std::vector<internal::lasting_cause> causes = {}; ///< of a stored message of a durable engine
  std::uint64_t parent_span = 0;                    ///< in its trace; see internal/trace_context.hpp
};

/// The outcome of a post, reported once: a reply, a fault, or the acknowledgement of a reliable tell.
struct answer {
  std::uint64_t token = 0;
  std::optional<fault_body> fault;
  shared_bytes body; ///< of the reply
  bool acknowledged = false;
  trace_id trace;
  message_id id = 0;
  identity from;
  std::vector<member_answer> all = {}; ///< of a group: the answer of each member, even if there were too few
  identity node = {};                  ///< that hosts `from`
};

/// Makes the answer for a message that failed.
inline answer failed(std::uint64_t token, fault_body fault) {
  answer a;
  a.token = token;
  a.fault = std::move(fault);
  return a;
}

/// Turns an error of this node into a fault that can be sent. It must not be the error of a handler.
inline fault_body fault_of(const error& e) {
  const auto outcome = e.code == errc::in_doubt || e.code == errc::timed_out ? request_outcome::in_doubt
                       : e.code == errc::engine_error                        ? request_outcome::failed
                                                                             : request_outcome::unhandled;
  return {e.code, e.detail.substr(0, fault_detail_size_max), 0, {}, outcome};
}

/// A one-way message of the node `self` to a node, domain, topic or engine.
inline post note_to(const identity& self, const identity& destination, const protocol_id& protocol, shared_bytes body,
                    std::uint32_t ttl_ms = ttl_default_ms) {
  post p;
  p.message.source = self;
  p.message.destination = destination;
  p.message.protocol = protocol;
  p.message.ttl_ms = ttl_ms;
  p.message.body = std::move(body);
  return p;
}

/// The reply of the node `self` to an ask. Precondition: `request.kind == message_kind::ask`.
inline post reply_to(const identity& self, const envelope& request, shared_bytes body) {
  auto p = note_to(self, request.source, request.protocol, std::move(body), request.ttl_ms);
  p.message.kind = message_kind::reply;
  p.message.in_reply_to = request.id;
  p.message.trace = request.trace;
  p.message.transport = request.transport;
  p.message.transport.patient = request.ttl_ms >= ttl_default_ms; // a caller with a shorter one does not wait
  return p;
}

/// The fault of an ask, in place of a reply.
inline post failure_of(const identity& self, const envelope& request, const fault_body& fault) {
  auto p = reply_to(self, request, shared_bytes{encode_with_outcome(fault)});
  p.message.kind = message_kind::fault;
  return p;
}

/// The same for an error of this node.
inline post refusal_of(const identity& self, const envelope& request, const error& why) {
  return failure_of(self, request, fault_of(why));
}

/// Tells a caller that the engine is working on its request. It travels as a fault without a body.
inline post working_notice(const identity& self, const envelope& request) {
  auto p = reply_to(self, request, {});
  p.message.kind = message_kind::fault;
  return p;
}

inline bool is_working_notice(const envelope& e) {
  return e.kind == message_kind::fault && e.body.empty();
}

/// The outcome of a request whose engine was removed while it had the request.
inline error engine_removed() {
  return {errc::in_doubt, "the engine was removed before it could answer; the request may have been handled"};
}

/// Identifies one link to protocols that run inside it (channel_binding in transport/session/secure_session.hpp).
using channel_ptr = std::shared_ptr<const std::array<std::byte, 32>>;

/// A verified message on its way to an engine or a service.
struct inbound {
  envelope message;
  credit_ptr credit = {};
  std::optional<stream_ref> delivery = {}; ///< set if reliable, except for services: pass it to `handled`
  identity peer = {};                      ///< the node that sent it and hosts its source, which may be this one
  channel_ptr channel = {};                ///< for services: the link to `peer` when the message is delivered
  bool skip_replay_check = false;          ///< it came in a bundle, which has passed the checks of time and replay
  std::size_t count = 1;                   ///< above 1: a burst (protocols/wire/burst.hpp), which services never get
  account sender_node = {};   ///< of a message to a durable engine: the node that is charged for what the engine keeps
  time_ms deadline_ms = 0;    ///< of a request, by this node's clock; 0: its caller has not said
  bool needs_outcome = false; ///< its caller may rely on the three outcomes: it is reliable, or a request to a domain
  bool was_kept = false;      ///< a durable engine has skipped or postponed it, and now reads it from its store
  outbox_position position = {};   ///< from the header that the router removes for a service or a program's engine
  time_us arrived_us = 0;          ///< at its engine's port; 0: it has not come through there
  std::shared_ptr<void> room = {}; ///< what a large message takes of its sender's share, until it is handled
};

/// The engine has handled (or refused) a reliable delivery.
struct handled {
  stream_ref delivery;
  errc result = errc::none;
};

/// Which copy of a durable engine's data this node has. Only one copy may run; see fencing.hpp.
struct engine_copy {
  std::uint32_t generation = 0; ///< grows whenever the data moves or is restored; 0: the node has no disk
  error stopped = {};           ///< why this copy may not run; no error if it may
};

/// The messages that the router has delivered to an engine, and that are not handled yet.
struct engine_backlog {
  std::uint64_t messages = 0, size_bytes = 0;
  std::uint64_t outcomes = 0; ///< how many of them a clean stop waits for
  std::uint64_t refused = 0;  ///< so far, because there was no room or they were late
  time_ms silent_ms = 0;      ///< for so long, the engine has had messages and finished none
  bool is_behind = false;
};

/// Returns the advert of an engine, or null.
using advert_finder = std::function<const signed_engine_advert*(const identity&)>;

/// A local engine as the router knows it.
struct engine_entry {
  identity id;
  std::string name;
  std::string type;                       ///< in the registry; empty for engines spawned by code
  std::optional<key_pair> key;            ///< always set
  std::vector<protocol_id> protocols;     ///< what it speaks, newest first
  receiver gateway;                       ///< a gateway_actor
  receiver engine;                        ///< the engine itself, for direct local use
  std::uint64_t advert_version = 0;       ///< 0: new; a moved engine brings its last version
  std::vector<identity> serves = {};      ///< the domains whose messages it takes
  std::function<receiver()> restart = {}; ///< restarts it after an exception; none: it has failed too often
  bool is_leased = false;                 ///< hosted only for as long as other nodes hold its handle (watch_table.hpp)
  bool reads_call_headers = false;        ///< otherwise the router removes them (protocols/wire/call_header.hpp)
  bool is_durable = false;                ///< it commits the marks of its reliable messages itself
  std::vector<key_value_write> streams = {};        ///< these marks, for reliable_unicast::host_durable
  std::shared_ptr<const engine_access> access = {}; ///< null: anybody may call every handler
  engine_copy copy = {};
  std::function<void(const error&)> halt = {}; ///< lets no more turns begin, because another copy has been found
  std::vector<identity> supervisors = {};      ///< as in engine_options
  bool is_in_program = false;                  ///< it runs in a program at a socket
  bool takes_pieces = false;                   ///< the engine of a program takes large messages
  std::function<std::vector<handler_figures>()> figures = {}; ///< thread-safe
  engine_backlog backlog = {};                                ///< only in the list of a node's engines

  // The router calls these in its own thread, if the engine is durable. See protocols/turn/internal/turn_causes.hpp.
  std::function<bool(const internal::lasting_cause&)> has_cause = {};
  /// A message has left without these causes. An empty list stands for all that the engine has now.
  std::function<void(const std::vector<internal::lasting_cause>&)> on_unnamed_causes = {};
  /// The node may have a new record of the engine's resharding.
  std::function<void(const advert_finder&)> show_record = {};
  /// The engine's actor has ended. The engine calls back, from any thread, when it has delivered its last messages.
  std::function<void(std::function<void()>)> finish = {};
};

/// The last protocol in the advert of a durable engine. Senders repeat their messages to it across its moves.
inline const protocol_id& durable_protocol() {
  static const auto p = durable_protocol(0);
  return p;
}

} // namespace hanse
