// The proxy of an actor on another node. Programs hold it as a typed handle, and handlers see it as `current_sender()`.
//
// A proxy has no mailbox and no thread. CAF's `enqueue` runs in the sender's thread, and gives the message to a channel
// (channel.hpp) at once. The channel asks the proxy to encode it, and later returns the outcome to `finish` or `fail`,
// usually in the router's thread. So the proxy decides what is sent and what the caller learns, and the channel decides
// how and when the message travels.
//
// Invariants:
// - Each request gets exactly one response. A response that is an error has a recorded outcome (outcome_notes.hpp).
// - A proxy ends once, and its monitors fire then. The proxy of an engine may still send afterwards, because an engine
//   can come back under its key. The actor behind a reference cannot.
#pragma once

#include "hanse/actors/base/internal/departures.hpp"
#include "hanse/actors/base/locks.hpp"
#include "hanse/actors/engine/handles/channel.hpp"

#include <list>

namespace hanse::internal {

class proxy_context;

class remote_actor final : public compat::proxy {
public:
  /// An empty `address` stands for a caller that cannot be sent messages: the shell, Python, or a foreign peer.
  /// A proxy that `ends_at_loss` is reliable; see handle_rules. Call `set_channel` next.
  remote_actor(caf::actor_config& config, std::shared_ptr<proxy_context> context, const actor_address& address,
               const identity& source, const remote_options& options, lineage named = {}, bool ends_at_loss = false);

  /// Null if `handle` is another kind of actor.
  static remote_actor* of(const caf::strong_actor_ptr& handle) noexcept;

  caf::strong_actor_ptr handle() const { return caf::strong_actor_ptr{ctrl()}; }
  proxy_context& context() const noexcept { return *context_; }
  channel& own_channel() const noexcept { return *channel_; }
  void set_channel(std::unique_ptr<channel> c) noexcept { channel_ = std::move(c); } ///< before it is given out

  const char* name() const override { return "hanse.proxy"; }
  bool enqueue(caf::mailbox_element_ptr what, compat::host_type* host) override;
  bool send(outgoing&& message, compat::host_type* host);

  /// Calls `done` when the earlier messages of `sender` have been sent or handled, as `point` says.
  void when(progress point, caf::strong_actor_ptr sender, std::function<void(const caf::error&)> done);

  /// Asks the reader's node to end a stream that lacks one of its messages up to `number`. See remote_streams.
  void check_stream(std::uint64_t reader_flow, std::uint64_t number);

  // --- its end ---

  void kill_proxy(compat::host_type* host, caf::error reason) override;

  /// The actor is gone. Its monitors and links get `reason`. Requests that wait fail with `why`, if there is one.
  void end(caf::error reason, const caf::error& why, compat::host_type* host);

  /// The actor cannot be reached. Its monitors and links get `reason`. An engine may return, so requests go on.
  void lose_touch(caf::error reason, compat::host_type* host);

  bool has_ended() const noexcept { return has_ended_; }
  bool is_gone() const noexcept { return has_ended_ && !may_return_; }

  // --- what it stands for ---

  /// Tells it an interface of the actor, for the protocol of its messages and the types of their results.
  void learn(const engine_interface& interface);

  /// Makes it the sender of messages from `who` through `gateway`. Returns false if it is that of others.
  bool speak_for(const caller_info& who, const caf::weak_actor_ptr& gateway);
  caller_info caller();
  caf::weak_actor_ptr gateway(); ///< through which its messages come

  /// Whether its answers do not say who has given them. The actor may have delegated a request to anybody.
  bool hides_responders() const noexcept { return hides_responders_; }

  /// Notes that the program has made this handle from an identity; see handle_table::note_call.
  void choose() noexcept { is_chosen_ = true; }

  /// Notes that `source` ends with its program, so an idempotency key would not protect a request after a restart.
  void refuse_idempotency_key() noexcept { refuses_key_ = true; }

  /// Notes that a message has brought this handle, as its sender or among its arguments.
  void note_arrival() noexcept {
    if (named) --surplus_;
  }

  /// Returns the lineage for a message through this handle, or for one that passes it on. Each arrival pays for one
  /// such use. Further uses cost hops, so that replies which multiply come to an end long before a single chain does.
  lineage use();

  // --- for channels, in the order in which they need them ---

  /// An interface of the actor, and a post without kind and body from which its messages are made.
  struct binding {
    engine_interface interface;
    post pattern;
    std::uint64_t burst_key = 0;
  };
  /// How a message with certain types is sent.
  struct plan {
    const binding* by = nullptr;
    const handler_types* handler = nullptr; ///< null if no known interface has it
    call_header header = {};
    bytes encoded_header = {};
    remote_actor* delegated = nullptr; ///< the message's sender, if that is on another node
    bytes home_of_sender = {};         ///< encoded; empty unless the connection wants it
  };
  /// A message that waits for its answer.
  struct pending {
    outgoing message;
    const binding* by = nullptr;
    const handler_types* handler = nullptr;
  };

  /// Returns true if the message must not be sent, because its receiver is gone. It has then been failed or dropped.
  bool drops_if_gone(outgoing& message, compat::host_type* host);

  /// Encodes the arguments within the caller's message_scope. Give them to `recycle` when they have been copied.
  static expected<bytes> encode_arguments(const outgoing& message);
  static void recycle(bytes&& arguments) noexcept;

  /// Chooses the handler, makes the header, and drops the content of the message. `passed` has the lineages of the
  /// handles among the arguments. The plan is valid until this thread plans again.
  const plan& plan_for(outgoing& message, bytes& arguments, passed_handles passed, call_form form);

  /// Makes a post. If it is one-way, it counts among `in_node`, and `on_loss` learns if this node drops it.
  post make_post(const outgoing& message, const plan& how, byte_view arguments,
                 std::function<void(const error&)> on_loss = {});

  /// Keeps the message until the answer to `p` is enqueued here. Returns how many messages now wait like that, or 0 if
  /// this one has failed because they are too many.
  std::size_t await_answer(post& p, outgoing&& message, const plan& how, compat::host_type* host);
  void take_answer(const answer& a, compat::host_type* host);

  void finish(pending&& request, const answer& a, compat::host_type* host);
  /// Notes that a message without an outcome is dropped, because this handle has ended. If the handle has ended without
  /// finding its way, the node logs the first such call, because the program need not have a monitor.
  void note_dropped(const outgoing& message);

  /// The response to a request comes from `responder`. Null stands for this proxy.
  void fail(outgoing message, caf::error why, compat::host_type* host,
            request_outcome outcome = request_outcome::unhandled, caf::strong_actor_ptr responder = nullptr);

  /// The time to live of a message that has a deadline.
  std::uint32_t ttl_until(time_ms deadline_ms) const;

  const actor_address where;
  const identity source; ///< in whose name it sends
  const remote_options options;
  const lineage named; ///< who has named `where`
  const bool ends_at_loss;
  const caf::actor_id serial; ///< unlike `id()`, which all proxies of one actor share
  /// Its one-way messages that this node still holds.
  const std::shared_ptr<departures> in_node = std::make_shared<departures>();

  /// The node that hosts the actor, if `id()` and `node()` are those of its home. It is set before the proxy is given
  /// out.
  identity home_node;

  // The handle_table keeps these under its lock.
  std::optional<identity> charged_to;   ///< the node whose message has made it, unless that is an own peer
  std::size_t registry_attachments = 0; ///< of CAF's registry, which are no monitors
  bool is_ending = false;               ///< the table is about to end it

private:
  bool add_backlink(caf::abstract_actor* other) override;
  bool remove_backlink(caf::abstract_actor* other) override;
  void follow_stream(outgoing& message, compat::host_type* host);
  void take_exit(const caf::exit_msg& exit, compat::host_type* host);
  const binding& bind(const engine_interface& interface) HANSE_REQUIRES(mutex_);
  const plan& usual_plan_for(const outgoing& message, call_form form);
  void name_sender(plan& how, const caf::strong_actor_ptr& sender);
  expected<caf::message> read_answer(const pending& request, const answer& a, const checked_call& call);
  caf::strong_actor_ptr responder_of(const answer& a, const expected<checked_call>& call);
  void report_loss(const caf::error& why, compat::host_type* host);

  const std::shared_ptr<proxy_context> context_;
  std::unique_ptr<channel> channel_;
  std::atomic<bool> has_ended_{false}, may_return_{false}, is_chosen_{false}, has_streams_{false};
  std::atomic<bool> logs_next_drop_{false}; ///< see `note_dropped`
  std::atomic<bool> is_probing_loss_ = false, hides_responders_ = false, refuses_key_ = false;
  std::atomic<std::size_t> binding_count_{0};
  std::atomic<std::int64_t> surplus_{0}; ///< its uses, less its arrivals

  checked_mutex mutex_;
  std::list<binding> bindings_ HANSE_GUARDED_BY(mutex_);
  std::unordered_map<std::uint64_t, pending> pending_ HANSE_GUARDED_BY(mutex_); ///< by the token of their posts
  std::uint64_t last_token_ HANSE_GUARDED_BY(mutex_) = 0;
  std::optional<caller_info> who_ HANSE_GUARDED_BY(mutex_);
  caf::weak_actor_ptr gateway_ HANSE_GUARDED_BY(mutex_);
};

} // namespace hanse::internal
