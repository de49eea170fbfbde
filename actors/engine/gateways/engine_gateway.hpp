// Delivers the messages of other nodes to one engine, or to the actors behind the references of a node.
//
// A gateway has no mailbox and no thread. In the thread that brings a message, it asks the engine's access control
// (protocols/routing/gate.hpp), decodes the arguments, and enqueues them at the actor, with a proxy as their sender.
// The actor responds to that proxy, which passes the response back here. The request_tracker then answers through the
// message's reply_channel.
//
// Invariants:
// - No arguments reach an actor, and no sender is made, before the access control has admitted the message. Of a
//   refused message, only an error is decoded, for the log.
// - A message keeps its credit until the actor has handled it. That is what slows a fast sender. The exceptions are a
//   few one-way messages to an engine that keeps up (`may_trust`), and those to a blocking actor.
// - A message for which the sender waits gets exactly one answer or result.
//
// This class has what all gateways do. mailbox_gateway.hpp completes it for plain actors, and
// actors/durable/internal/durable_gateway.hpp for durable engines.
#pragma once

#include "hanse/actors/base/locks.hpp"
#include "hanse/actors/engine/gateways/engine_rules.hpp"
#include "hanse/actors/engine/gateways/request_tracker.hpp"
#include "hanse/actors/engine/proxies.hpp"

namespace hanse::internal {

class engine_gateway : public compat::proxy {
public:
  ~engine_gateway() override { replace(nullptr); }

  /// Null if `handle` is another kind of actor, such as the gateway of an engine in a client.
  static engine_gateway* of(const caf::strong_actor_ptr& handle) noexcept;

  const char* name() const override { return "hanse.gateway"; }
  bool enqueue(caf::mailbox_element_ptr what, compat::host_type* host) override;
  void kill_proxy(compat::host_type*, caf::error) override { replace(nullptr); } ///< releases the engine

  /// Takes messages from the router.
  virtual void receive(std::vector<inbound>& messages, compat::host_type* host);

  /// Delivers messages, which are answered through `replies`.
  void take(std::span<inbound> messages, const std::shared_ptr<reply_channel>& replies, compat::host_type* host);

  /// The number of requests and bursts that the engine has not handled yet.
  virtual std::size_t count_unhandled() { return requests.size(); }

  const identity engine_id; ///< that of the node, in the gateway of its references
  request_tracker requests;

protected:
  /// `replies` answers what the router brings.
  engine_gateway(caf::actor_config& config, const node_core& core, caf::strong_actor_ptr engine,
                 std::span<const handler_types> handlers, const identity& id, const gateway_options& options,
                 std::shared_ptr<reply_channel> replies);

  /// What the header of a message says, whom it names, and what the access control has decided. The messages of a
  /// burst mostly share it.
  struct addressing {
    byte_view encoded = {};
    caller_info who = {};
    expected<call_header> header = call_header{}; ///< or why the message is refused
    caf::strong_actor_ptr sender = {}, receiver = {};
    std::uint64_t handler = 0;
    std::optional<open_handlers> handlers = {}; ///< of an engine; other actors take any message
    provenance from = {};
    mutable call_figures::of_handler* figures = nullptr; ///< of the handler of the last call
    mutable std::uint64_t name_of_figures = 0;
    bool is_error = false;     ///< the message is a caf::error
    bool is_anonymous = false; ///< an own peer says in a session that the message has no sender
  };

  /// A message on its way through the gateway.
  struct arrival {
    inbound& in;
    message_id id;
    const addressing& to;
    byte_view payload;
    std::vector<credit_ptr>& credits;
    const std::shared_ptr<reply_channel>& replies;

    bool is_awaited() const { return in.message.kind == message_kind::ask || in.delivery || is_only_copy(); }
    bool is_only_copy() const { return in.was_kept && in.peer && in.message.kind == message_kind::tell; }

    /// The request takes over the credits and the delivery.
    open_request as_request() const;
  };

  // --- the steps in which gateways differ ---

  virtual void close(compat::host_type* host) = 0; ///< the router has removed the engine
  virtual verdict admit_event(const identity& /* publisher */, const identity& /* topic */) { return {}; }
  virtual std::span<const handler_types> handlers_for_events(const identity& /* topic */) { return handlers_; }
  virtual void take_admitted(const arrival& a, compat::host_type* host);
  virtual void take_call(const arrival& a, compat::host_type* host);
  virtual void note_unreadable(const arrival&, const error& /* why */) {}

  /// Enqueues a request, unless too little of its time is left when its handler would begin.
  virtual void enqueue_unless_late(const caf::strong_actor_ptr& receiver, caf::mailbox_element_ptr request,
                                   compat::host_type* host);
  virtual void note_enqueued(const arrival&, compat::host_type*) {}

  /// Whether delivered one-way messages of this size may give up their credit before they are handled.
  virtual bool may_trust(std::size_t /* size_bytes */) { return false; }

  /// The answer to a probe: whether the receiver takes bursts. An empty one offers a connection.
  virtual caf::message abilities(const call_header& /* probe */) { return caf::make_message(false); }

  // --- for those steps ---

  bool is_for_references() const noexcept { return engine_id == context_->services->self; }
  caf::strong_actor_ptr engine();
  expected<unit> deliver(const arrival& a, compat::host_type* host); ///< decodes a call, and enqueues it
  void refuse(const arrival& a, error why, compat::host_type* host);

  /// Keeps `r` open until the receiver has handled all messages that it has now.
  void answer_after_mailbox(const caf::strong_actor_ptr& receiver, open_request r, compat::host_type* host);

  const std::weak_ptr<const node_core> core_;
  const std::shared_ptr<proxy_context> context_;
  const std::shared_ptr<reply_channel> replies_;
  const std::shared_ptr<const gate> gate_;

private:
  /// One-way messages that were delivered in a row, and whose credit no request holds yet.
  struct delivered_row {
    caf::strong_actor_ptr receiver;
    std::vector<credit_ptr> credits;
    std::size_t size_bytes = 0;
  };

  void replace(caf::strong_actor_ptr engine);
  addressing admit(byte_view encoded, byte_view body, const caller_info& who, const identity& destination,
                   connection* through);
  verdict ask(const gate& rules, const call_header& h, const caller_info& who) const;
  void keep_credit(delivered_row row, compat::host_type* host);
  void answer_barrier(const arrival& a, compat::host_type* host);
  void answer_probe(const arrival& a, compat::host_type* host);
  void enqueue_call(const arrival& a, caf::mailbox_element_ptr& call, compat::host_type* host);
  caf::mailbox_element_ptr element_for(const arrival& a, decoded_call&& call, std::optional<byte_view> question,
                                       compat::host_type* host);
  caf::message_id open_request_for(const arrival& a, const decoded_call& call, std::optional<byte_view> question,
                                   compat::host_type* host);
  call_figures::of_handler& figures_of(const addressing& to, const handler_types* handler);
  static expected<decoded_call> decode(const addressing& to, byte_view arguments);
  expected<unit> take_control(const addressing& to, byte_view payload, compat::host_type* host);
  void take_supervision(const addressing& to, byte_view payload, compat::host_type* host);
  expected<unit> take_notice(const addressing& to, byte_view payload, compat::host_type* host);

  const std::span<const handler_types> handlers_;
  const std::optional<key_pair> key_; ///< for callers that ask for a signed answer
  const bool is_leased_, refuses_late_requests_;
  checked_mutex mutex_;
  caf::strong_actor_ptr engine_ HANSE_GUARDED_BY(mutex_); ///< a restart replaces it
};

} // namespace hanse::internal
