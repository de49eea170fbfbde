// The messages on the channel of a program's durable engine: the turns that the node begins, the steps that the program
// takes in them, and what those steps read. apps/node/clients/steps.md explains them.
#pragma once

#include "hanse/control/requests/programs.hpp"

namespace hanse::app {

// --- to the program ---

/// Lets the program construct its state.
struct start_turn {
  identity engine = {};
  std::optional<std::vector<std::string>> handler_rules = {};
  bool start = true, takes_outcomes = true, brings_objects = true;

  void fields(field_list& f) {
    f("start", start);
    f("identity", engine);
    f("handler_rules", handler_rules);
    f("takes_outcomes", takes_outcomes);
    f("brings_objects", brings_objects);
  }
};

/// Events of one publisher that the engine will never get.
struct turn_gap {
  identity publisher = {};
  std::uint64_t epoch = 0, first = 0, last = 0;
  std::string reason = {};

  void fields(field_list& f) {
    f("publisher", publisher);
    f("epoch", epoch);
    f("first", first);
    f("last", last);
    f("reason", reason);
  }
};

/// The results or the error of a durable call.
struct durable_call_outcome {
  std::optional<bytes> msgpack = {};
  std::optional<call_error> error = {};

  void fields(field_list& f) {
    f("msgpack", msgpack);
    f("error", error);
  }
};

/// A turn for a message, an event, a gap, a timer or a continuation.
struct message_turn {
  identity from = {};
  protocol_id protocol = {};
  std::optional<bytes> msgpack = {};
  std::optional<identity> to = {};
  std::optional<bool> one_way = {}, is_event = {}, by_operator = {};
  caller_deadline deadline = {};
  std::optional<std::string> handler = {}, object = {};
  std::optional<turn_gap> gap = {};
  std::optional<std::vector<durable_call_outcome>> outcomes = {};
  std::optional<bytes> state = {};
  std::optional<std::uint64_t> promise = {};
  std::optional<sender_origin> origin = {};
  std::optional<std::vector<std::string>> handlers = {};

  void fields(field_list& f) {
    f("from", from);
    f("protocol", protocol);
    f("msgpack", msgpack);
    f("to", to, "a domain or a topic");
    f("one_way", one_way);
    f("is_event", is_event);
    f("by_operator", by_operator);
    deadline.fields(f);
    f("handler", handler, "of a gap, or of an object's timer or continuation");
    f("object", object, "the key of that object");
    f("handlers", handlers, "of an event: those that its subscription names");
    f("gap", gap);
    f("outcomes", outcomes);
    f("state", state, "of the object that the turn brings along");
    f("promise", promise, "the number for `take_promise`");
    f("origin", origin, "missing if it is that of the turn before");
  }
};

template <class Turn>
struct turn_line {
  Turn turn = {};

  void fields(field_list& f) { f("turn", turn); }
};

/// What `get`, `scan` and `open_object` read.
struct value_read {
  std::optional<std::string> key = {};
  bytes msgpack = {};
  std::optional<bool> is_last = {};

  void fields(field_list& f) {
    f("key", key);
    f("msgpack", msgpack);
    f("is_last", is_last);
  }
};

/// What `domain_get` and `domain_keys` read.
struct domain_value_read {
  std::string key = {};
  std::optional<bytes> value = {};

  void fields(field_list& f) {
    f("key", key);
    f("hex", value);
  }
};

struct dead_letter_read {
  std::uint64_t number = 0, at_ms = 0;
  identity receiver = {};
  protocol_id protocol = {};
  std::string reason = {};
  bool in_doubt = false;
  bytes msgpack = {};

  void fields(field_list& f) {
    f("number", number);
    f("at_ms", at_ms);
    f("receiver", receiver);
    f("protocol", protocol);
    f("reason", reason);
    f("in_doubt", in_doubt);
    f("msgpack", msgpack);
  }
};

struct time_read {
  std::uint64_t ms = 0;

  void fields(field_list& f) { f("ms", ms); }
};

struct random_read {
  bytes random = {};

  void fields(field_list& f) { f("bytes", random); }
};

struct promise_read {
  std::uint64_t number = 0;

  void fields(field_list& f) { f("number", number, "0 if nobody waits"); }
};

/// The answer to a step that reads.
template <class Value>
struct read_line {
  struct result {
    std::optional<std::vector<Value>> values = {};
    std::optional<call_error> error = {};

    void fields(field_list& f) {
      f("values", values);
      f("error", error);
    }
  } read = {};

  void fields(field_list& f) { f("read", read); }
};

/// A simulated node reports each step that has failed.
struct refusal_line {
  std::string refused = {};
  call_error error = {};

  void fields(field_list& f) {
    f("refused", refused, "the name of the step");
    f("error", error);
  }
};

// --- from the program, as {"steps": [{"do": NAME, …}, …]} ---

namespace steps {

struct plain_step {
  void fields(field_list&) {}
};

struct keyed_step {
  std::string key = {}; ///< may be empty, so it cannot be `required`

  void fields(field_list& f) { f("key", key); }
};

struct named_step {
  std::string name = {}; ///< likewise

  void fields(field_list& f) { f("name", name); }
};

struct numbered_step {
  std::uint64_t number = 0;

  void fields(field_list& f) { f("number", number).required(); }
};

/// The results of a handler, or the error that it answers with.
struct results_or_error {
  std::optional<bytes> msgpack = {};
  std::optional<std::string> code = {}, outcome = {};
  std::string detail = {};

  void fields(field_list& f) {
    f("msgpack", msgpack);
    f("code", code);
    f("detail", detail);
    f("outcome", outcome);
  }
};

// The store.

struct get : keyed_step {
  static constexpr const char* kind = "get";
};

struct scan {
  static constexpr const char* kind = "scan";
  std::string prefix = {}, from = {};

  void fields(field_list& f) {
    f("prefix", prefix);
    f("from", from);
  }
};

struct put : keyed_step {
  static constexpr const char* kind = "put";
  bytes msgpack = {};

  void fields(field_list& f) {
    keyed_step::fields(f);
    f("msgpack", msgpack, "one value").required();
  }
};

struct erase : keyed_step {
  static constexpr const char* kind = "erase";
};

// Time and chance.

struct set_timer : named_step {
  static constexpr const char* kind = "set_timer";
  std::uint64_t delay_ms = 0;
  bytes msgpack = {};

  void fields(field_list& f) {
    named_step::fields(f);
    f("delay_ms", delay_ms).required();
    f("msgpack", msgpack).required();
  }
};

struct cancel_timer : named_step {
  static constexpr const char* kind = "cancel_timer";
};

struct now : plain_step {
  static constexpr const char* kind = "now";
};

struct random : plain_step {
  static constexpr const char* kind = "random";
};

struct sign : statement_of_program {
  static constexpr const char* kind = "sign";
  bytes msgpack = {};

  void fields(field_list& f) {
    statement_of_program::fields(f);
    f("msgpack", msgpack, "a list of one value").required();
  }
};

// Messages and dead letters.

struct addressed_message {
  std::string to = {}, protocol = {};
  bytes msgpack = {};

  void fields(field_list& f) {
    f("to", to);
    f("protocol", protocol);
    f("msgpack", msgpack).required();
  }
};

struct send : addressed_message {
  static constexpr const char* kind = "send";
  bool reliable = false, broadcast = false;

  void fields(field_list& f) {
    addressed_message::fields(f);
    f("reliable", reliable);
    f("broadcast", broadcast, "the node [drops it](committees.md#broadcasts) if its receiver is too far behind");
  }
};

struct on_given_up {
  static constexpr const char* kind = "on_given_up";
  bytes msgpack = {};

  void fields(field_list& f) { f("msgpack", msgpack).required(); }
};

struct given_up {
  static constexpr const char* kind = "given_up";
  std::uint64_t after = 0;

  void fields(field_list& f) { f("after", after); }
};

struct send_again : numbered_step {
  static constexpr const char* kind = "send_again";
};

struct drop_given_up : numbered_step {
  static constexpr const char* kind = "drop_given_up";
};

// Topics, domains and the log.

struct grant : program_grant {
  static constexpr const char* kind = "grant";
};

struct subscribe {
  static constexpr const char* kind = "subscribe";
  std::string topic = {}, on_gap = {};
  std::int64_t history = 0;
  bool wait_for_replicas = true;
  std::vector<std::string> handlers = {};

  void fields(field_list& f) {
    f("topic", topic).required();
    f("handlers", handlers, "those that the events may reach").required();
    f("history", history);
    f("on_gap", on_gap, "without it, the program gets no gaps");
    f("wait_for_replicas", wait_for_replicas);
  }
};

struct unsubscribe {
  static constexpr const char* kind = "unsubscribe";
  std::string topic = {};

  void fields(field_list& f) { f("topic", topic).required(); }
};

struct publish {
  static constexpr const char* kind = "publish";
  std::string topic = {};
  bytes msgpack = {};

  void fields(field_list& f) {
    f("topic", topic).required();
    f("msgpack", msgpack).required();
  }
};

struct domain_key : keyed_step {
  std::string domain = {};

  void fields(field_list& f) {
    keyed_step::fields(f);
    f("domain", domain).required();
  }
};

struct domain_get : domain_key {
  static constexpr const char* kind = "domain_get";
};

struct domain_keys {
  static constexpr const char* kind = "domain_keys";
  std::string domain = {}, prefix = {}, after = {};

  void fields(field_list& f) {
    f("domain", domain).required();
    f("prefix", prefix);
    f("after", after);
  }
};

struct domain_erase : domain_key {
  static constexpr const char* kind = "domain_erase";
};

struct domain_set : domain_key {
  static constexpr const char* kind = "domain_set";
  bytes value = {};

  void fields(field_list& f) {
    domain_key::fields(f);
    f("hex", value).required();
  }
};

struct event : program_event {
  static constexpr const char* kind = "event";
};

// The end of a turn.

struct end_of_turn : results_or_error {
  bool refuses_late = false, names_handler = false;
  std::vector<std::string> handlers = {}, object_handlers = {};

  void fields(field_list& f) {
    results_or_error::fields(f);
    f("refuses_late", refuses_late);
    f("handlers", handlers);
    f("object_handlers", object_handlers);
    f("names_handler", names_handler);
  }
};

struct commit : end_of_turn {
  static constexpr const char* kind = "commit";
};

struct abort : end_of_turn {
  static constexpr const char* kind = "abort";
};

// Objects.

struct open_object : keyed_step {
  static constexpr const char* kind = "open_object";
};

struct take_object : plain_step {
  static constexpr const char* kind = "take_object";
};

struct close_object {
  static constexpr const char* kind = "close_object";
  std::optional<bytes> msgpack = {};
  bool done = false;

  void fields(field_list& f) {
    f("msgpack", msgpack, "the state, if it has changed");
    f("done", done);
  }
};

struct postpone {
  static constexpr const char* kind = "postpone";
  bool in_line = false;

  void fields(field_list& f) { f("in_line", in_line); }
};

struct hold_failed_objects : plain_step {
  static constexpr const char* kind = "hold_failed_objects";
};

struct promise : plain_step {
  static constexpr const char* kind = "promise";
};

struct take_promise : plain_step {
  static constexpr const char* kind = "take_promise";
};

struct answer : keyed_step, numbered_step, results_or_error {
  static constexpr const char* kind = "answer";

  void fields(field_list& f) {
    keyed_step::fields(f);
    numbered_step::fields(f);
    results_or_error::fields(f);
  }
};

struct durable_call : addressed_message {
  bool is_safe_to_repeat = false;

  void fields(field_list& f) {
    addressed_message::fields(f);
    f("safe_to_repeat", is_safe_to_repeat);
  }
};

struct ask {
  static constexpr const char* kind = "ask";
  std::vector<durable_call> questions = {};
  std::optional<std::uint64_t> enough = {}, timeout_ms = {};
  std::string handler = {};
  bytes msgpack = {};

  void fields(field_list& f) {
    f("questions", questions).required();
    f("enough", enough);
    f("timeout_ms", timeout_ms);
    f("handler", handler).required();
    f("msgpack", msgpack).required();
  }
};

struct set_object_timer : set_timer {
  static constexpr const char* kind = "set_object_timer";
  std::string handler = {};

  void fields(field_list& f) {
    set_timer::fields(f);
    f("handler", handler).required();
  }
};

struct cancel_object_timer : named_step {
  static constexpr const char* kind = "cancel_object_timer";
};

} // namespace steps
} // namespace hanse::app
