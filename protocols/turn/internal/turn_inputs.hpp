// What waits for a turn of a durable engine: messages, due timers, events and notices, in the order of their arrival.
// It also counts the turns that did not commit, so that one input cannot end the engine, or its process, for ever.
#pragma once

#include "hanse/protocols/topics/topic_cursor.hpp"
#include "hanse/protocols/turn/internal/stored_answers.hpp"
#include "hanse/protocols/turn/internal/turn_fates.hpp"
#include "hanse/protocols/turn/internal/turn_rows.hpp"
#include "hanse/protocols/turn/turn_ready.hpp"

#include <deque>
#include <set>

namespace hanse::internal {

/// The protocol of a message that stands for lost events. The engine's own node makes it, so no rule applies to it.
inline constexpr std::string_view topic_gap_protocol_name = "hanse.topic-gap";

/// An event of a topic to which the engine subscribes.
struct turn_event {
  identity topic, publisher;
  shared_bytes body;
  bool is_causal = false; ///< it has the position below in its publisher's chain
  std::uint64_t epoch = 0, seq = 0;
  time_ms published_ms = 0;
  bool is_paced = false;                 ///< its source waits for the engine, so it is never dropped
  const protocol_id* protocol = nullptr; ///< of its message, if that is not the engine's own
};

/// How far an engine has got in a topic.
struct topic_position {
  topic_cursor cursor;
  time_ms began_ms = 0;  ///< of the subscription; 0 if it has continued a cursor, or release 0.9 has found its start
  bool has_start = true; ///< the topic has said where the subscription begins
};

/// Reads the position after the events that an engine has handled. Error: `not_found` if it is no subscriber.
expected<topic_position> stored_place_in(const turn_rows& rows, const identity& topic);

/// Where the message of an input is until its turn.
enum class input_source : std::uint8_t {
  queue,       ///< in `in`
  due_row,     ///< in the timer that the row `name` announces
  skipped_row, ///< in the row `name`
};

struct turn_input {
  inbound in;
  input_kind kind = input_kind::unreliable;
  input_source source = input_source::queue;
  std::uint64_t arrival = 0;
  outbox_position position = {};

  std::string name = {};   ///< the same each time that it comes; empty if it never comes again
  time_ms made_ms = 0;     ///< when it was sent, published or due
  std::string cursor = {}; ///< its row of row_kind::cursor or row_kind::told, which gets `seq`
  std::uint64_t seq = 0;
  std::size_t event_bytes = 0;     ///< that it counts for queued_event_bytes_max
  time_ms put_off_ms = 0;          ///< when this event has first lacked quota
  bool is_retried = false;         ///< an event of unhandled_events.hpp; the cursor has passed it
  bool is_counted = false;         ///< its next turn is among its stored tries
  bool is_scanned = false;         ///< a timer that `add_due_timers` has found
  bool lacks_pieces = false;       ///< a large message of a durable engine, whose pieces were lost in a restart
  bool is_answer = false;          ///< to the durable call of an object; it reaches no handler
  question_id call_id = {};        ///< set if its answer has to be stored, or if it is a notice
  durable_call_notice notice = {}; ///< about `call_id`; it reaches no handler either
  std::optional<request_outcome> outcome =
      request_outcome::unhandled; ///< if it is refused; see turn_machine::set_outcome
  time_ms heard_ms = 0; ///< when its caller has last heard that the engine is working; 0: it waits for no such notice
  bool is_from_sibling = false;                ///< see key_moves.hpp
  std::shared_ptr<const inbound> carrier = {}; ///< in its turn: the message of a sibling in which `in` has come

  /// The message that the router has delivered.
  const inbound& delivered() const noexcept { return carrier ? *carrier : in; }

  /// Precondition: its turn is open, so that `in` is the message for the handlers of `engine`.
  bool is_event(const identity& engine) const { return !in.peer && in.message.destination != engine; }

  /// Precondition: its kind is `event`.
  chain_mark place() const { return {{in.message.source, from_sortable(cursor.substr(cursor.size() - 8))}, seq}; }

  /// Takes from the header of `in` all that the machine needs.
  void read_header();

  // A row or a sibling's message may hold a message of any kind. These functions exchange `in` and `kind` together.
  void take_stored(inbound stored, const identity& engine);
  void take_carried(inbound carried, const identity& engine);
  void restore_carrier();
};

/// Not thread-safe.
class turn_inputs {
public:
  /// It writes tries to `rows.next`, and subscriptions to `rows.turn`.
  turn_inputs(turn_rows& rows, time_ms started_ms, limit event_bytes)
      : rows_(rows), started_ms_(started_ms), event_bytes_max_(std::move(event_bytes)) {}

  expected<unit> load();

  void add(inbound&& in, time_ms now);

  /// Tells callers that the engine is still working. This covers the waiting requests and the `open` one.
  void tell_of_work(const identity& engine, turn_input* open, time_ms now, std::vector<turn_effect>& out);
  time_ms next_notices_ms() const noexcept { return notices_ms_; }

  /// Holds an action back until the queued inputs and the waiting events of `topic` have had their turns.
  void after_queued(turn_action action, const identity& topic);
  void release_followers(std::vector<turn_effect>& out);

  /// Returns whether the events of a topic wait. If so, what `after_queued` has got for them until now waits no longer,
  /// because a new subscription takes the place of the earlier ones.
  bool replace_waiting_subscription(const identity& topic);

  /// Adds timers that are due, unless some are queued. `pattern` is a message of the engine to itself.
  expected<unit> add_due_timers(const inbound& pattern, time_ms now);

  /// Adds a timer that is due, before all other inputs.
  void add_first(const std::string& due_row);

  /// Adds the next message that was skipped and has not come again since `unskip`, before all other inputs. It leaves
  /// out the events of topics that wait.
  expected<unit> add_skipped();
  void unskip() noexcept { skipped_cursor_ = 0; }
  void note_skipped(std::uint64_t number) noexcept; ///< 0: it comes again at once

  void timer_was_set(time_ms due_ms) { next_due_ms_ = std::min(next_due_ms_, due_ms); }
  time_ms next_due_ms() const noexcept { return queued_timers_ == 0 ? next_due_ms_ : UINT64_MAX; }

  /// Adds a notice if there are dead letters of which the engine has not been told. `last_number` is above them all.
  expected<unit> add_notice(inbound pattern, const shared_bytes& body, std::uint64_t last_number);

  /// As those of durable_engine.
  expected<bool> subscribe(const identity& topic, time_ms since_ms);
  expected<unit> unsubscribe(const identity& topic);
  expected<std::uint64_t> add(const turn_event& event, const inbound& pattern);

  /// Adds an event that the cursor has passed. Error: `not_found` if the engine is no subscriber at present.
  expected<unit> add_again(const turn_event& event, const inbound& pattern);
  std::size_t count_retried() const; ///< the events of `add_again` that still wait for their turn

  /// Lets an event wait until `retry_ms`, and all later events of its topic behind it. Other inputs go on.
  void put_off(turn_input event, time_ms retry_ms);
  bool is_waiting(const identity& topic) const { return waiting_topics_.contains(topic); }
  time_ms next_retry_ms() const;

  /// Queues the waiting events again whose time has come.
  void add_due_events(time_ms now);

  /// Drops the waiting events, so that subscriptions continue after the committed ones. Precondition: none is queued.
  void forget_events();

  /// The place is after the queued and the waiting events. Error: `not_found` if the engine is no subscriber.
  expected<topic_position> place_in(const identity& topic) const;

  /// These move the engine's cursor forward, in the open turn. `pass` returns the chain's earlier watermark.
  expected<unit> set_place(const topic_position& place);
  expected<std::uint64_t> pass(const identity& topic, const chain_mark& watermark);

  turn_input* front() noexcept { return queue_.empty() ? nullptr : &queue_.front(); }
  std::size_t queued() const noexcept { return queue_.size(); }
  turn_input pop();
  void put_back(turn_input input);
  std::deque<turn_input>& all() noexcept { return queue_; }
  std::uint64_t next_arrival() noexcept { return ++arrivals_; }

  /// Whether the input may have ended the last incarnation, so that its try must be durable before its turn.
  bool is_suspect(const turn_input& input) const;

  std::uint32_t tries(const turn_input& input) const;
  void count_try(turn_input& input, time_ms now);
  void forget_tries(const std::string& name);

  void audit() const; ///< see crypto/internal/assertions.hpp

private:
  struct waiting_topic {
    std::deque<turn_input> events; ///< without skipped ones, which wait in their rows
    time_ms retry_ms = 0;
  };

  struct follower {
    std::uint64_t arrival = 0;
    identity topic;
    turn_action action;
  };

  turn_input input_of(const turn_event& event, const inbound& pattern);
  void queue_event(turn_input input);
  void drop_waiting(const identity& topic);

  turn_rows& rows_;
  const time_ms started_ms_;
  const limit event_bytes_max_;
  std::deque<turn_input> queue_;
  std::deque<follower> followers_;
  std::map<identity, waiting_topic> waiting_topics_;
  std::uint64_t arrivals_ = 0;
  time_ms next_due_ms_ = 0, notices_ms_ = UINT64_MAX;
  std::optional<std::uint64_t> skipped_cursor_ = 0; ///< none: all skipped messages have come again
  bool has_skipped_ = true;                         ///< there may be such rows
  std::size_t queued_timers_ = 0, counted_ = 0, event_bytes_ = 0;
  std::map<std::string, std::uint32_t> tries_;
  /// The last queued event of each chain, by topic and by the row of its cursor.
  std::map<identity, std::map<std::string, std::uint64_t>> subscriptions_;
};

} // namespace hanse::internal
