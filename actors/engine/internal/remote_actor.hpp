// The local representative of an actor on another node. Programs hold it as a typed handle, and handlers see it as
// `current_sender()`. It has no mailbox or thread: it encodes in the sender's thread, and decodes in the router's.
#pragma once

#include "hanse/actors/base/internal/departures.hpp"
#include "hanse/actors/base/node_core.hpp"
#include "hanse/actors/engine/internal/session_way.hpp"
#include "hanse/protocols/routing/internal/trace_context.hpp"

#include <list>

namespace hanse::internal {

class handle_table;
class outcome_notes;

class remote_actor final : public compat::proxy {
public:
  struct course;

  /// An empty `address` stands for a caller that cannot be sent messages: the shell, Python, or a node of Hanse 0.2.
  /// Handles with one `shared` course keep one order. One that `ends_at_loss` is reliable; see hanse::remoting.
  remote_actor(caf::actor_config& config, std::shared_ptr<handle_table> table, const actor_address& address,
               const identity& source, const remote_options& options, lineage named = {},
               std::shared_ptr<course> shared = {}, bool ends_at_loss = false);

  /// Null if `handle` is another kind of actor.
  static remote_actor* of(const caf::strong_actor_ptr& handle) noexcept;

  const char* name() const override { return "hanse.proxy"; }
  bool enqueue(caf::mailbox_element_ptr what, compat::host_type* host) override;
  void kill_proxy(compat::host_type* host, caf::error reason) override;

  /// The actor is gone. Its monitors and links get `reason`. Requests that wait fail with `why`, if there is one.
  void end(caf::error reason, const caf::error& why, compat::host_type* host);

  /// The actor cannot be reached. Its monitors and links get `reason`. An engine may return, so requests go on.
  void lose_touch(caf::error reason, compat::host_type* host);

  /// Another actor may have taken the receiver's place.
  void forget_abilities() noexcept;

  outcome_notes& outcomes() const;

  /// Tells it an interface of the actor, for the protocol of its messages and the types of their results.
  void learn(const engine_interface& interface);

  /// Makes it the sender of messages from `who` through `gateway`. Returns false if it is that of others.
  bool speak_for(const caller_info& who, const caf::weak_actor_ptr& gateway);
  caller_info caller();
  caf::weak_actor_ptr gateway(); ///< through which its messages come

  /// Calls `done` when the earlier messages of `sender` have been sent or handled, as `point` says.
  void when(progress point, caf::strong_actor_ptr sender, std::function<void(const caf::error&)> done);

  /// Asks the reader's node to end a stream that lacks one of its messages up to `number`. See remote_streams.
  void check_stream(std::uint64_t reader_flow, std::uint64_t number);

  /// Asks the receiver whether a session can reach it. If so, `done` gets its node.
  void probe_for_session(std::function<void(const caf::error&, const identity& node, compat::host_type*)> done,
                         compat::host_type* host);

  /// Notes that the program has made this handle from an identity; see handle_table::note_call.
  void choose() noexcept { is_chosen_ = true; }

  /// Notes that a message has brought this handle, as its sender or among its arguments.
  void note_arrival() noexcept {
    if (named) --surplus_;
  }

  /// Returns the lineage for a message through this handle, or for one that passes it on. Each arrival pays for one
  /// such use. Further uses cost hops, so that replies which multiply come to an end long before a single chain does.
  lineage use();

  bool is_reliable() const noexcept { return options_.reliable; }
  bool has_ended() const noexcept { return has_ended_; }

  const actor_address where;
  const lineage named; ///< who has named `where`
  const bool ends_at_loss;
  const caf::actor_id serial; ///< unlike `id()`, which all representatives of one actor share

  /// The handle_table sets it before it gives the handle out. None: its messages never go through a session.
  std::optional<session_way> way;
  session* in_session() const noexcept { return way ? way->in_session() : nullptr; }

  // The handle_table keeps these under its lock.
  identity charged_to;                  ///< the node whose message has made it
  std::size_t registry_attachments = 0; ///< of CAF's registry, which are no monitors
  bool is_ending = false;               ///< the table is about to end it

private:
  using callback = std::function<void(const caf::error&, compat::host_type*)>;

  struct outgoing {
    call_kind kind = call_kind::call;
    caf::strong_actor_ptr sender = {};
    caf::message content = {};
    caf::mailbox_element_ptr request = {};     ///< without its content; null for a one-way message
    callback done = {};                        ///< gets the outcome, unless it is a request
    time_ms deadline_ms = 0;                   ///< of a request; 0: none
    bool stays_here = false;                   ///< a barrier that only waits for the departure of earlier messages
    std::optional<bool> is_reliable = {};      ///< none: as the handle's options say
    std::uint64_t number_in_stream = 0;        ///< see remote_streams
    bool is_in_stream = false;                 ///< it is one of CAF's messages for streams, from either end
    std::shared_ptr<identity> session_at = {}; ///< of `probe_for_session`; its answer sets the node
    trace_place trace = {};                    ///< set if a traced handler has sent it
  };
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
  };
  struct pending {
    outgoing message;
    const binding* by = nullptr;
    const handler_types* handler = nullptr;
  };
  struct held_message {
    caf::strong_actor_ptr handle; ///< through which it was sent
    outgoing message;
  };
  /// Messages that wait behind one that cannot leave yet, so that their order holds.
  struct lane {
    std::deque<held_message> waiting;
    std::size_t blockers = 0;
  };
  enum class reader_kind : std::uint8_t { unknown, with_headers, without_headers };

  bool is_gone() const noexcept { return has_ended_ && !may_return_; }
  bool is_traced(const outgoing& message) const noexcept { return options_.traced || message.trace; }
  bool add_backlink(caf::abstract_actor* other) override;
  bool remove_backlink(caf::abstract_actor* other) override;
  void follow_stream(outgoing& message, compat::host_type* host);
  void pace_stream(outgoing& message, std::size_t size);
  void take_exit(const caf::exit_msg& exit, compat::host_type* host);

  bool send(outgoing&& message, compat::host_type* host);
  bool send_now(outgoing&& message, compat::host_type* host);
  void send_in_turn(durable_engine& turn, outgoing message);
  bool transmit(outgoing&& message, compat::host_type* host);
  void await_departures(callback done);
  const plan& plan_for(const outgoing& message, passed_handles passed, call_form form = call_form::with_result);
  const plan& usual_plan_for(const outgoing& message, call_form form);
  call_form form_of(const outgoing& message, std::size_t size) const;
  void ask_for_bursts(compat::host_type* host);
  const binding& bind(const engine_interface& interface);
  void probe_first(outgoing message, compat::host_type* host);
  void send_large(outgoing message, const plan& how, bytes arguments, compat::host_type* host);
  bool post_whole(outgoing&& message, const plan& how, byte_view arguments, compat::host_type* host);
  bool post_in_session(session& through, outgoing&& message, const plan& how, byte_view arguments,
                       compat::host_type* host);
  std::shared_ptr<bytes> reporting_body(outgoing& message);
  caf::actor_id block_lane(const outgoing& message);
  void resume_lane(caf::actor_id key, compat::host_type* host);
  caf::actor_id lane_of(const outgoing& message) const;

  void settle(const answer& a, compat::host_type* host);
  void finish(pending&& request, const answer& a, compat::host_type* host);
  caf::error as_program_expects(caf::error why, request_outcome outcome) const;
  expected<caf::message> read_answer(const pending& request, const answer& a);
  void report_loss(const caf::error& why, compat::host_type* host);
  void fail(outgoing message, caf::error why, compat::host_type* host,
            request_outcome outcome = request_outcome::unhandled);
  void respond(caf::mailbox_element_ptr request, caf::message content, compat::host_type* host);

  const std::shared_ptr<handle_table> table_;
  const identity source_;
  const remote_options options_;
  const std::shared_ptr<departures> departures_ = std::make_shared<departures>();
  const std::shared_ptr<course> course_;
  std::atomic<bool> has_ended_{false}, may_return_{false}, is_chosen_{false}, has_streams_{false};
  std::atomic<bool> is_probing_loss_ = false;
  std::atomic<std::size_t> binding_count_{0};
  std::atomic<std::size_t> stream_bytes_{0}; ///< see `pace_stream`
  std::atomic<std::int64_t> surplus_{0};     ///< its uses, less its arrivals

  std::mutex mutex_; ///< guards the members below
  std::list<binding> bindings_;
  std::unordered_map<std::uint64_t, pending> pending_;
  std::uint64_t last_token_ = 0;
  std::optional<caller_info> who_;
  caf::weak_actor_ptr gateway_;
};

/// What messages to one receiver wait for. All reliable handles from one source to that receiver share it, as they
/// share a stream. Any other handle has its own.
struct remote_actor::course {
  std::atomic<reader_kind> reader{reader_kind::unknown};
  std::atomic<bool> has_lanes{false};
  std::atomic<bool> has_asked_for_bursts{false}, takes_bursts{false}; ///< of reliable calls
  std::mutex mutex;                                                   ///< guards `lanes`
  std::map<caf::actor_id, lane> lanes;
};

} // namespace hanse::internal
