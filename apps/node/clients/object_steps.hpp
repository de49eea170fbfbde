// The steps by which a program's durable engine works on its objects. steps.md lists them.
#pragma once

#include "hanse/actors/turns/durable_engine.hpp"
#include "hanse/control/requests/turn_steps.hpp"

namespace hanse::app {

/// Each function performs a step in the open turn. Errors: `bad_value`, and those of turn_objects.
expected<std::vector<value_read>> take_object_step(durable_engine& engine, steps::open_object step);
expected<std::vector<promise_read>> take_object_step(durable_engine& engine, steps::promise step);
expected<unit> take_object_step(durable_engine& engine, steps::take_promise step);
expected<unit> take_object_step(durable_engine& engine, steps::close_object step);
expected<unit> take_object_step(durable_engine& engine, steps::postpone step);
expected<unit> take_object_step(durable_engine& engine, steps::hold_failed_objects step);
expected<unit> take_object_step(durable_engine& engine, steps::answer step);
expected<unit> take_object_step(durable_engine& engine, steps::set_object_timer step);
expected<unit> take_object_step(durable_engine& engine, steps::cancel_object_timer step);
expected<unit> take_object_step(durable_engine& engine, steps::ask step);

/// Returns the fault that a step answers with. Precondition: it has a code.
fault_body fault_in(const steps::results_or_error& step);

/// Returns the turn of an object's timer or continuation. Errors: those of msgpack_reader.
expected<message_turn> object_turn_of(const envelope& message);

/// A message that begins with the name of a handler and a text, which may be the key of an object.
struct keyed_call {
  std::string_view handler, key;
};
std::optional<keyed_call> keyed_call_in(byte_view arguments);

/// Returns the state that the open turn can bring along, and changes nothing. Returns none if the step `open_object`
/// would do more than read it, or would fail. The program then sends that step, and learns why.
std::optional<bytes> peek_at_object(durable_engine& engine, std::string_view key);

/// Returns the number of the promise that the open turn may make by the step `take_promise`. Returns none if that step
/// might fail. The program then sends `promise`, and learns why.
std::optional<std::uint64_t> reserve_promise(durable_engine& engine);

/// Opens the object whose state the turn has brought along. Errors: those of turn_objects.
expected<unit> open_brought_object(durable_engine& engine, std::string_view key);

/// See turn_machine::set_outcome.
void set_outcome_of_turn(durable_engine& engine, std::optional<request_outcome> outcome);

/// Whether the message of the open turn has come with a call header.
bool turn_has_header(durable_engine& engine);

struct object_turn_state {
  bool is_of_object = false;  ///< so the program's state stays if the turn is undone
  bool keeps_message = false; ///< so the end of the turn gives no answer
};
object_turn_state object_state_of_turn(durable_engine& engine);

} // namespace hanse::app
