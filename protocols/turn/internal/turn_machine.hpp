// The turns of one durable engine, as a machine without I/O. Like etcd/raft, it reads committed data through a
// function, and asks for everything else in a `turn_ready`:
//
//   load, describe, start
//   set_time, then an input:   push, settle, committed, tick, or a step of a turn
//   after each input:          perform take_ready(), and call tick at next_timer()
//   when `wakes` is set:       while (auto in = begin_next()) { get, put, send, …; commit or abort }
//
// Messages, timers, events and notices are all a turn_input, and pass the same rules. An input that needs no handler
// (a repetition, an answer, a notice about a durable call, or one that is set aside) gets a turn that the machine ends
// itself. turn_fates.hpp says what becomes of an input whose turn fails.
//
// turn_inputs has what waits for a turn, open_turn the turn itself, and turn_sender all that leaves the engine.
// actors/durable/internal/durable_engine.hpp runs the machine in a node.
#pragma once

#include "hanse/crypto/random.hpp"
#include "hanse/protocols/turn/internal/child_rows.hpp"
#include "hanse/protocols/turn/internal/turn_access_control.hpp"
#include "hanse/protocols/turn/internal/turn_sender.hpp"
#include "hanse/protocols/turn/internal/turn_traces.hpp"
#include "hanse/protocols/turn/internal/unhandled_events.hpp"

namespace hanse::internal {

/// Not thread-safe.
class turn_machine {
public:
  /// `random` (for jitter) must outlive the machine.
  turn_machine(turn_config config, turn_rows rows, random_source& random, time_us now);
  turn_machine(const turn_machine&) = delete;
  turn_machine& operator=(const turn_machine&) = delete;

  expected<unit> load();
  void describe(engine_entry& entry);
  void start(); ///< lets turns begin, and sends what is unsent; call it when the router has the engine
  void pause(); ///< lets no more turns begin
  void close(); ///< undoes an open turn, while finished turns still commit; idempotent

  /// Stops an engine that must not go on. An open turn is undone, and nothing more commits or leaves. The router
  /// releases the engine as in a move, so the senders of reliable messages keep them.
  void halt(const error& why);

  /// The engine has ended. The machine refuses all messages, and closes itself when it has delivered those that are
  /// committed. It calls `done` when it closes for any reason.
  void finish(turn_action done);

  /// Takes back `finish` for the engine's next incarnation. Returns false if the machine is not finishing.
  bool revive(std::uint64_t quota_bytes);

  /// Forgets what the last host of the handlers has set. Precondition: no turn is open.
  void replace_host(std::uint64_t quota_bytes);

  // --- inputs and outputs ---

  void set_time(time_us now) noexcept { now_us_ = now; }
  void set_domains_loading(bool are_loading) noexcept { access_.set_domains_loading(are_loading); }
  void set_disk_behind(bool is_behind) noexcept { is_disk_behind_ = is_behind; }     ///< then no turn begins
  void set_node_unheard(bool is_unheard) noexcept { is_node_unheard_ = is_unheard; } ///< likewise
  void count_restores_of_node(std::uint64_t count) { doubts_.count_restores_of_node(count); }
  void push(std::vector<inbound> messages);
  std::uint64_t push(const turn_event& event);
  /// Calls `action` when nothing that is queued now waits for its turn any more, nor an event of `topic` for room.
  void after_queued(turn_action action, const identity& topic = {}) { inputs_.after_queued(std::move(action), topic); }
  void settle(std::vector<answer> outcomes) { sender_.settle(std::move(outcomes)); }
  void committed(bool is_durable);
  void tick();

  turn_ready take_ready();
  time_ms next_timer() const; ///< UINT64_MAX: only after another input

  // --- turns ---

  /// Begins the turn of the next message, due timer or event that has arrived before `before`. Repeated messages are
  /// left out. A timer is a one-way message from the engine itself. The destination of an event is its topic.
  std::optional<inbound> begin_next(std::uint64_t before = UINT64_MAX);

  /// Begins a turn without a message. Returns false if one is open, or the engine is paused or closed.
  bool begin();

  /// Ends the turn. Its messages leave when it is durable. After an error, call `abort`.
  /// Errors: `table_full` (too many unsent messages), `cancelled` (closed), and that of `spoil`.
  expected<unit> commit();

  /// Undoes the turn. With `may_retry`, a reliable message, timer or event comes again, up to turn_tries_max times in
  /// all. Then it is set aside, and its sender gets `why`. Requests that earlier turns left open end `in_doubt`.
  void abort(const error& why, bool may_retry);
  void flush(); ///< begins a commit now, although more messages are queued

  // --- in a turn ---

  expected<const turn_rows*> rows() const;               ///< to scan them
  expected<bytes> get(std::string_view key);             ///< empty if there is no value
  expected<unit> put(std::string_view key, bytes value); ///< an empty value erases the key
  expected<unit> set_timer(std::string_view name, time_ms delay_ms, byte_view body);
  expected<unit> cancel_timer(std::string_view name);
  expected<bool> subscribe(const identity& topic, time_ms since_ms); ///< returns whether it had subscribed
  expected<unit> unsubscribe(const identity& topic);
  expected<turn_inputs*> inputs(); ///< for the engine's places in topics

  /// Undoes the turn of a reliable event before its handler has run. The event waits as if it had lacked quota.
  void put_off_event();

  expected<unit> put_child(const identity& child, const child_row& row);
  expected<std::optional<child_row>> child(const identity& child) const;
  expected<turn_objects*> objects();
  bool is_turn_of_object() const { return check_turn() && objects_.has_turn(); }
  bool keeps_message() const { return check_turn() && objects_.keeps_message(); } ///< a later turn answers it
  key_moves& moves() noexcept { return moves_; } ///< handlers open their objects through it
  const envelope* message() const noexcept { return turn_ && turn_->input ? &turn_->input->in.message : nullptr; }
  trace_context trace_of_turn() const { return turn_ ? traces_.context_of(*turn_) : trace_context{}; }
  bool is_starting() const noexcept { return turn_ && turn_->is_start; }

  /// The handlers have left the turn's message for later. Returns whether the machine has stored it, which it does
  /// unless the message could get lost anyway. It comes again after each turn that skips nothing.
  /// Errors: `table_full`.
  expected<bool> skip();
  expected<unit> on_dead_letter(byte_view body);
  expected<unit> take_dead_letter(std::uint64_t number, bool sends_again);

  /// Queues an event of unhandled_events.hpp again. It leaves its record in the turn that handles it.
  /// Errors: those of turn_inputs::add_again.
  expected<unit> retry_event(const turn_event& event) { return inputs_.add_again(event, own_message_); }
  expected<unit> drop_events(std::uint64_t number) { return drop_unhandled(rows_, number); }

  void send(post message);        ///< a reliable one is part of the commit, and is repeated until it has an outcome
  void defer(turn_action action); ///< runs after the commit, in any thread
  void set_result(const stream_ref& message, errc result); ///< for the sender of a reliable one-way message

  /// The answer to this request follows between turns, in pieces, even if the engine restarts before that.
  void note_large_answer(const envelope& request);

  /// The turn's message fits no handler. It is set aside if it is a timer or a reliable event, or comes from a
  /// durable engine. An event that names a handler is meant for the engine, so it counts as failed.
  void set_unreadable(const error& why, bool is_named_event = false);
  void set_refused(const envelope& stored, const error& why); ///< its handler has returned an error
  void spoil(error why);                                      ///< makes `commit` fail

  /// Sets the outcome of the turn's request in case the turn is undone. None: the engine's program has not said.
  /// Otherwise it is `unhandled` if the turn has lacked quota, and `failed` for any other error.
  void set_outcome(std::optional<request_outcome> outcome);

  /// Lets go of the messages, answers, idempotency keys and watermarks that take the shares of `holder`. It is a
  /// maintenance task.
  expected<unit> drop_holdings(const identity& holder);

  /// Ends the doubts of a restore and the waits for missing causes, and gives up the messages for these receivers. It
  /// is a maintenance task. `at_router`: the causes for which the router has held its messages so far.
  expected<unit> end_waiting(const std::vector<identity>& retired, const std::vector<missing_cause>& at_router = {});
  std::vector<missing_cause> missing_causes() const { return sender_.causes().missing(now()); }
  const turn_causes& causes() const noexcept { return sender_.causes(); }
  void watch_unnamed(const std::vector<lasting_cause>& unnamed) { sender_.watch_unnamed(unnamed); }
  bool minds_resharding_record() const noexcept { return header_.was_restored || moves_.resharding(); }
  const restore_doubts& doubts() const noexcept { return doubts_; }

  // --- between turns, or beside the open one ---

  void send_between_turns(post message);
  expected<unit> take_dead_letter_between_turns(std::uint64_t number, bool sends_again);

  /// Runs a maintenance task in a turn of its own as soon as none is open. If it fails, it is undone and logged.
  expected<unit> run_between_turns(std::function<expected<unit>(turn_machine&)> task);
  std::uint64_t next_arrival() noexcept { return inputs_.next_arrival(); }

  const identity& id() const noexcept { return config_.engine; }
  expected<topic_position> place_in(const identity& topic) const { return inputs_.place_in(topic); }
  std::uint64_t quota_bytes() const noexcept { return state_.quota_bytes(); }
  const turn_outbox& outbox() const noexcept { return sender_.outbox(); }
  bool may_work() const; ///< a turn may begin, or that of an actor's constructor may go on
  bool has_committed() const { return (!turn_ || is_closed()) && commits_.is_empty(); }
  bool is_closed() const noexcept { return phase_ == run_phase::closed; }
  bool is_ending() const noexcept { return phase_ == run_phase::ending || has_delivered_; }
  bool has_delivered() const noexcept { return has_delivered_; } ///< it has closed itself after `finish`
  bool is_hopeless() const noexcept { return failures_ >= turn_tries_max; }
  bool has_lacked_quota() const noexcept { return has_lacked_quota_; }
  const error& failure() const noexcept { return failure_; } ///< why it was halted

private:
  enum class run_phase : std::uint8_t { open, paused, ending, closed };

  /// How far the try of a suspect input is on its way to the disk.
  enum class suspect : std::uint8_t { none, counted, committing };

  time_ms now() const noexcept { return now_us_ / 1000; }
  bool may_begin() const;
  expected<unit> check_turn() const;
  void shut();
  bool survives(const expected<unit>& read);

  void refuse_at_end(turn_input input);
  void turn_away(const inbound& in);
  void do_maintenance();
  void reopen_keys();

  bool is_cleared(turn_input& input);
  bool is_settled_without_turn(const turn_input& input);
  void take_stored_answer(const inbound& in);
  void take_notice();
  bool takes_word_at_once(const inbound& in);
  bool is_doubted();
  expected<unit> try_again(const kept_message& call);
  expected<unit> answer_notice(const turn_input& notice);
  bool is_refused_as_sibling(const turn_input& input);
  bool open_with_carried(turn_input&& input);
  expected<inbound> for_handlers(const inbound& original, const admission&) const;
  expected<bool> consume_source(turn_input& input);
  std::optional<inbound> begin_with(turn_input&& input);
  bool open_with(turn_input&& input);
  void refuse_access(const error& why);
  void record_event(unhandled_cause cause, const error& why);
  bool is_first_with_its_key();
  expected<unit> finish_handling();
  void end_turn();
  void undo_writes();
  input_kind kind_of_turn() const { return turn_->input->kind; }
  turn_result result_of_turn(const error& why, bool may_retry) const;
  expected<unit> check_quota_for_dead_letter() const;
  void meet(fate next, turn_input input, turn_result result, const std::string& object, const error& why);
  void wait_for_quota(turn_input input);
  turn_input undo_without_handler();
  void hold(turn_input input, const std::string& key, const error& why);
  void reject(turn_result result, const error& why);
  time_ms expiry_ms() const; ///< the time that has certainly come
  void set_aside(turn_result result, const error& why);
  void keep_as_dead_letter(const error& why);
  void answer_turn(post p);

  void send_first(post message, std::string_view key);
  expected<unit> check_turn_size(std::size_t more_bytes);
  expected<dead_letter> read_dead_letter(std::uint64_t number, bool sends_again);
  void refuse(const inbound& in, const error& why, std::optional<request_outcome> = request_outcome::unhandled);
  time_us batch_end_us() const;
  void submit();
  void audit();

  const turn_config config_;
  random_source& random_;
  time_us now_us_;
  turn_rows rows_;
  engine_header header_;
  engine_state state_{rows_, header_, config_.quota_bytes, config_.node};
  turn_inputs inputs_{rows_, now(), config_.limits.queued_event_bytes};
  sender_watermarks watermarks_{rows_, config_.limits.durable_senders};
  idempotency_rows keys_{rows_, config_.engine, config_.quota_bytes};
  commit_queue commits_{config_.limits.uncommitted_bytes};
  turn_ready ready_;
  turn_sender sender_{{config_, now_us_, rows_, header_, state_, watermarks_, keys_, moves_, waits_, commits_, ready_,
                       [this](const error& why) { halt(why); }, [this] { flush(); },
                       [this](auto task) { maintenance_.emplace_back([task](turn_machine&) { return task(); }); }}};
  turn_timers timers_{state_, inputs_, now_us_};
  workflows waits_{
      rows_, state_, timers_, sender_.outbox(), now_us_, config_.exception, [this](post p, std::string_view key) {
        send_first(std::move(p), key);
      }};
  turn_objects objects_{
      rows_, header_, state_, timers_, waits_, now_us_, config_.limits.postponed_messages, [this](post p) {
        send(std::move(p));
      }};
  restore_doubts doubts_{config_.engine, rows_, header_, now_us_};
  key_moves moves_{config_.engine,
                   config_.node,
                   config_.limits,
                   {rows_,
                    header_,
                    state_,
                    objects_,
                    {rows_, header_, state_, timers_, objects_},
                    keys_,
                    *sender_.outbox(),
                    doubts_,
                    now_us_,
                    [this](post p) { send(std::move(p)); },
                    [this](turn_report report) { ready_.effects.emplace_back(std::move(report)); },
                    [this](resharding_record record) { defer(std::bind_front(config_.publish, std::move(record))); }}};
  turn_access_control access_{config_};
  turn_traces traces_{config_};
  std::deque<std::function<expected<unit>(turn_machine&)>> maintenance_;
  std::vector<turn_action> at_end_;

  run_phase phase_ = run_phase::open;
  error failure_;
  bool is_actor_ = true; ///< it reads call headers, and is constructed again after an undone turn
  bool is_started_ = false, has_delivered_ = false, is_disk_behind_ = false, is_node_unheard_ = false;
  std::optional<open_turn> turn_;
  bool has_lacked_quota_ = false; ///< the last undone turn did
  std::uint32_t failures_ = 0;    ///< of turns without an input, since the last input that was handled

  inbound own_message_;                ///< from the engine to itself, for timers, events and notices
  std::optional<shared_bytes> notice_; ///< the body that tells the engine of dead letters

  suspect suspect_ = suspect::none;
  time_ms suspect_ms_ = 0, woken_ms_ = 0;
};

} // namespace hanse::internal
