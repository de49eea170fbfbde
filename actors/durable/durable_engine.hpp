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
#include "hanse/transport/durable/given_up_message.hpp"
#include "hanse/transport/durable/turn_ready.hpp"

namespace hanse {

namespace internal {
class turn_machine;
}

class durable_engine : public std::enable_shared_from_this<durable_engine> {
public:
  /// Loads the marks and unsent messages of the engine `options.key`. It uses `name` and `store_quota_bytes`, too.
  /// Errors: `already_exists` (it is open), `bad_version`, `io_error`.
  static expected<std::shared_ptr<durable_engine>> open(const std::shared_ptr<node_core>& core,
                                                        const engine_options& options);
  ~durable_engine();

  /// Completes the engine's entry for the router. Set `protocols`, `gateway` and `reads_call_headers` first. An engine
  /// that reads call headers is an actor: it calls `flush` when it has no more to do, and `start` again after `abort`.
  void describe(engine_entry& entry);

  /// `wake` is called, from any thread, when `begin_next` may have a message. It must only schedule work.
  void on_wake(std::function<void()> wake);

  /// Lets turns begin, and sends what the last life has left unsent. Call it when the router has the entry.
  void start();

  /// Lets no more turns begin, before the engine is removed from the router.
  void pause();

  /// Ends the engine's life on this node. An open turn is undone, and finished turns still commit. Idempotent.
  void close();

  /// Stops an engine that must not go on, and logs why. An open turn is undone, and nothing more commits or leaves. The
  /// router releases the engine as in a move, so the senders of reliable messages keep them.
  void halt(const error& why);

  /// Queues messages from the router. The engine reports them as `handled` itself.
  void push(std::vector<inbound> messages);

  // --- turns ---

  /// Begins the turn of the next message, due timer or event that has arrived before `before` (see `next_arrival`).
  /// Repeated messages are left out. A timer is a one-way message from the engine itself. The destination of an event
  /// is its topic.
  std::optional<inbound> begin_next(std::uint64_t before = UINT64_MAX);

  /// Begins a turn without a message. Returns false if one is open, or the engine is paused or closed.
  bool begin();

  /// Ends the turn. Its messages leave when it is durable. After an error, call `abort`.
  /// Errors: `table_full` (too many unsent messages), `cancelled` (closed), and that of `spoil`.
  expected<unit> commit();

  /// Undoes the turn. With `may_retry`, a reliable message, timer or event comes again, up to turn_tries_max times in
  /// all. Then it is set aside, and its sender gets `why`. Requests that earlier turns left open end `in_doubt`.
  void abort(const error& why, bool may_retry);

  // --- in a turn; values are msgpack, and the errors are those of engine_store ---

  expected<bytes> get(std::string_view key);             ///< empty if there is no value
  expected<unit> put(std::string_view key, bytes value); ///< an empty value erases the key
  expected<std::vector<stored_value>> scan(std::string_view prefix, std::string_view from, std::size_t limit);
  expected<unit> set_timer(std::string_view name, time_ms delay_ms, byte_view body);
  expected<unit> cancel_timer(std::string_view name);

  /// Sends a message or an answer after the commit. A reliable one is part of the commit, and is repeated until it has
  /// an outcome.
  void send(post message);

  /// Calls `effect` after the commit, from any thread.
  void defer(std::function<void()> effect);

  /// Sets the error that the sender of the turn's message gets, if that is a reliable one-way message.
  void set_result(const stream_ref& message, errc result);

  /// The turn's message fits no handler. It is set aside if it is a timer, or comes from a durable engine.
  void set_unreadable(const error& why);

  /// As those of durable_context. The `body` is a message of the engine to itself.
  expected<unit> on_given_up(byte_view body);
  expected<std::vector<given_up_message>> given_up(std::uint64_t after, std::size_t limit);

  /// Erases a given-up message, and may send it again. Errors: `not_found`.
  expected<unit> take_given_up(std::uint64_t number, bool sends_again);

  /// Notes that the turn has spawned a durable engine.
  expected<unit> add_child(const identity& child, std::string_view name);

  /// Makes `commit` fail.
  void spoil(error why);

  // --- for the node, and for the actors of C++ engines ---

  /// Sends an answer that no turn gives, after all finished turns have committed.
  void send_between_turns(post message);

  /// As `take_given_up`, for an operator. Also fails with `table_full`.
  expected<unit> take_given_up_between_turns(std::uint64_t number, bool sends_again);

  /// Makes the engine a subscriber of a topic, in a turn. Returns whether it was one before. When it resumes, it
  /// leaves out what was published before `since_ms`.
  expected<bool> subscribe(const identity& topic, time_ms since_ms);
  expected<unit> unsubscribe(const identity& topic);

  /// Queues the events that the engine has not committed yet. Returns how many are missing before them.
  std::uint64_t push(const std::vector<topic_delivery>& events);

  std::uint64_t next_arrival(); ///< a number that orders the caller's own messages among the queued ones
  void flush();                 ///< begins a commit now, although more messages are queued
  receiver gateway();
  std::shared_ptr<durable_engine> share() { return shared_from_this(); }

  /// The actor that runs the turns, from its constructor on. Only the thread of the open turn may use it.
  const caf::abstract_actor* actor = nullptr;

  struct status {
    bool may_begin = false; ///< it is started, and the disk keeps up
    bool is_idle = false;   ///< all finished turns are durable, and their messages have left
    bool is_closed = false;
    bool is_hopeless = false;     ///< it keeps failing without a message that could be set aside
    error failure = {};           ///< why it was halted
    bool has_lacked_room = false; ///< the last undone turn failed only because too much waits for a receiver
  };
  status state();
  bool await_idle(); ///< returns `is_idle`; if it is false, `wake` follows when that changes

  /// The engine whose turn this thread runs, or null. Hanse's handles give it what they send.
  static durable_engine*& current() noexcept;

private:
  class step;

  durable_engine(const std::shared_ptr<node_core>& core, const engine_options& options);
  void plan_tick();
  void perform(std::vector<turn_effect> effects);
  void write(turn_commit commit);
  void leave_router(const error& why) const;

  const std::weak_ptr<node_core> core_;
  const services_ptr services_;
  const identity id_;
  const std::string name_;
  caf::strong_actor_ptr sink_; ///< takes ticks, and the outcomes of stored messages

  std::mutex mutex_; ///< guards the members below, which the router, the store and the engine reach from their threads
  std::unique_ptr<internal::turn_machine> machine_;
  std::vector<turn_effect> effects_; ///< wait for the thread that performs earlier ones
  bool is_performing_ = false, is_awaited_ = false;
  caf::weak_actor_ptr gateway_;
  std::function<void()> wake_;
  caf::disposable tick_;
  time_ms tick_ms_ = UINT64_MAX;
};

} // namespace hanse
