// Runs the turn_machine of one durable engine in a node: it feeds the machine from the router, the store and the clock,
// and performs its effects. C++ engines use it through <hanse/actors/durable.hpp>. A gateway for engines of another
// language uses it directly:
//
//   open, describe, register the entry with the router, start
//   for messages from the router:  push
//   on wake, and after each turn:  while (auto in = begin_next()) { get, put, send, …; commit or abort }
//   on stop_atom:                  close
//
// One turn is open at a time. It may last long, and any thread may continue it. Thread-safe. No function waits for a
// commit.
#pragma once

#include "hanse/actors/base/node_core.hpp"
#include "hanse/actors/engine_data.hpp"
#include "hanse/protocols/turn/given_up_message.hpp"
#include "hanse/protocols/turn/turn_ready.hpp"

#include <map>
#include <typeindex>

namespace hanse {

class durable_engine {
public:
  /// Loads the marks and unsent messages of the engine `options.key`. It uses `name` and `store_quota_bytes`, too.
  /// An engine that has ended, and still delivers its last messages, goes on.
  /// Errors: `already_exists` (it is open), `bad_version`, `io_error`.
  static expected<std::shared_ptr<durable_engine>> open(const std::shared_ptr<node_core>& core,
                                                        const engine_options& options);
  virtual ~durable_engine() = default;

  /// Completes the engine's entry for the router. Set `protocols`, `gateway` and `reads_call_headers` first. An engine
  /// that reads call headers is an actor: it calls `flush` when it has no more to do, and `start` again after `abort`.
  virtual void describe(engine_entry& entry) = 0;

  /// `wake` is called, from any thread, when `begin_next` may have a message. It must only schedule work.
  virtual void on_wake(std::function<void()> wake) = 0;

  /// Lets turns begin, and sends what the last life has left unsent. Call it when the router has the entry.
  virtual void start() = 0;

  /// Lets no more turns begin, before the engine is removed from the router.
  virtual void pause() = 0;

  /// Ends the engine's life on this node. An open turn is undone, and finished turns still commit. Idempotent.
  virtual void close() = 0;

  /// Stops an engine that must not go on, and logs why. An open turn is undone, and nothing more commits or leaves. The
  /// router releases the engine as in a move, so the senders of reliable messages keep them.
  virtual void halt(const error& why) = 0;

  /// Writes a warning about this engine to the node's log.
  virtual void warn(std::string_view event, const std::string& reason) = 0;

  /// Queues messages from the router. The engine reports them as `handled` itself.
  virtual void push(std::vector<inbound> messages) = 0;

  // --- turns ---

  /// Begins the turn of the next message, due timer or event that has arrived before `before` (see `next_arrival`).
  /// Repeated messages are left out. A timer is a one-way message from the engine itself. The destination of an event
  /// is its topic.
  virtual std::optional<inbound> begin_next(std::uint64_t before = UINT64_MAX) = 0;

  /// Begins a turn without a message. Returns false if one is open, or the engine is paused or closed.
  virtual bool begin() = 0;

  /// Ends the turn. Its messages leave when it is durable. After an error, call `abort`.
  /// Errors: `table_full` (too many unsent messages), `cancelled` (closed), and that of `spoil`.
  virtual expected<unit> commit() = 0;

  /// Undoes the turn. With `may_retry`, a reliable message, timer or event comes again, up to turn_tries_max times in
  /// all. Then it is set aside, and its sender gets `why`. Requests that earlier turns left open end `in_doubt`.
  virtual void abort(const error& why, bool may_retry) = 0;

  // --- in a turn; values are msgpack, and the errors are those of engine_store ---

  virtual expected<bytes> get(std::string_view key) = 0;             ///< empty if there is no value
  virtual expected<unit> put(std::string_view key, bytes value) = 0; ///< an empty value erases the key
  virtual expected<std::vector<stored_value>> scan(std::string_view prefix, std::string_view from,
                                                   std::size_t limit) = 0;
  virtual expected<unit> set_timer(std::string_view name, time_ms delay_ms, byte_view body) = 0;
  virtual expected<unit> cancel_timer(std::string_view name) = 0;

  /// Sends a message or an answer after the commit. A reliable one is part of the commit, and is repeated until it has
  /// an outcome.
  virtual void send(post message) = 0;

  /// Calls `effect` after the commit, from any thread.
  virtual void defer(std::function<void()> effect) = 0;

  /// Sets the error that the sender of the turn's message gets, if that is a reliable one-way message.
  virtual void set_result(const stream_ref& message, errc result) = 0;

  /// The turn's message fits no handler. It is set aside if it is a timer or a reliable event, or comes from a
  /// durable engine. An event that names a handler is meant for the engine, so it becomes a dead letter.
  virtual void set_unreadable(const error& why, bool is_named_event) = 0;

  /// As those of durable_context. The `body` is a message of the engine to itself.
  virtual expected<unit> on_given_up(byte_view body) = 0;
  virtual expected<std::vector<given_up_message>> given_up(std::uint64_t after, std::size_t limit) = 0;

  /// Erases a given-up message, and may send it again. Errors: `not_found`.
  virtual expected<unit> take_given_up(std::uint64_t number, bool sends_again) = 0;

  /// Notes that the turn has spawned a durable engine.
  virtual expected<unit> add_child(const identity& child, std::string_view name) = 0;

  /// Makes `commit` fail.
  virtual void spoil(error why) = 0;

  // --- for the node, and for the actors of C++ engines ---

  /// Sends an answer that no turn gives, after all finished turns have committed.
  virtual void send_between_turns(post message) = 0;

  /// As `take_given_up`, for an operator. Also fails with `table_full`.
  virtual expected<unit> take_given_up_between_turns(std::uint64_t number, bool sends_again) = 0;

  /// Makes the engine a subscriber of a topic, in a turn. Returns whether it was one before. When it resumes, it
  /// leaves out what was published before `since_ms`.
  virtual expected<bool> subscribe(const identity& topic, time_ms since_ms) = 0;
  virtual expected<unit> unsubscribe(const identity& topic) = 0;

  /// Calls `action`, from any thread, when nothing that is queued now waits for its turn any more.
  virtual void after_queued(turn_action action) = 0;

  /// Like `after_queued`, but also waits for the events of a topic that have lacked room.
  virtual void after_events(const identity& topic, turn_action action) = 0;

  virtual std::uint64_t next_arrival() = 0; ///< a number that orders the caller's own messages among the queued ones
  virtual void flush() = 0;                 ///< begins a commit now, although more messages are queued
  virtual receiver gateway() = 0;
  virtual std::shared_ptr<durable_engine> share() = 0;

  /// The actor that runs the turns, from its constructor on. Only the thread of the open turn may use it.
  const caf::abstract_actor* actor = nullptr;

  /// What belongs to that actor, and begins anew with the next one. The same thread may use it.
  struct actor_notes {
    std::map<identity, std::function<void(const topic_notice&)>> gap_handlers; ///< by topic
    /// By key, the type that has skipped fields, and where they are.
    std::map<std::string, std::pair<std::type_index, internal::skipped_fields>, std::less<>> partly_read;
    bool has_quit = false;                         ///< it has ended on purpose, whatever its exit reason says
    bool has_started_task = false;                 ///< in the open turn
    std::multimap<std::string, identity> children; ///< by name; also some that are gone
    std::size_t children_max = 0;                  ///< at this size, `children` is read from the rows again
  };
  actor_notes notes;
  std::map<identity, std::span<const handler_types>> event_handlers; ///< of each topic's interface; like `notes`

  struct status {
    bool may_begin = false; ///< it is started, and the disk keeps up
    bool is_idle = false;   ///< all finished turns are durable, and their messages have left
    bool is_closed = false;
    bool is_hopeless = false;     ///< it keeps failing without a message that could be set aside
    error failure = {};           ///< why it was halted
    bool has_lacked_room = false; ///< the last undone turn has only lacked quota, for example at a receiver
    bool is_ending = false;       ///< it takes no more messages, and closes when it has delivered its own
    bool has_delivered = false;   ///< it has closed for that reason
  };
  virtual status state() = 0;
  virtual bool await_idle() = 0; ///< returns `is_idle`; if it is false, `wake` follows when that changes

  /// The engine whose turn this thread runs, or null. Hanse's handles give it what they send.
  static durable_engine*& current() noexcept;
};

} // namespace hanse
