// The steps by which a program's durable engine works on its objects. docs/reference/clients.md lists them.
#pragma once

#include "hanse/actors/turns/durable_engine.hpp"

#include <nlohmann/json_fwd.hpp>

namespace hanse::app {

/// Whether the step is one of objects.
bool is_object_step(std::string_view kind);

/// Whether the program waits for the result of such a step.
bool is_object_read(std::string_view kind);

/// Performs such a step in the open turn, and returns the list of values that it has read. Throws json::exception if a
/// key is missing or has another type. Errors: `bad_value`, and those of turn_objects.
expected<nlohmann::json> take_object_step(durable_engine& engine, const std::string& kind, const nlohmann::json& step);

/// Returns the line that begins the turn of an object's timer or continuation. Errors: those of msgpack_reader.
expected<nlohmann::json> object_turn_line(const envelope& message);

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

struct object_turn_state {
  bool is_of_object = false;  ///< so the program's state stays if the turn is undone
  bool keeps_message = false; ///< so the end of the turn gives no answer
};
object_turn_state object_state_of_turn(durable_engine& engine);

} // namespace hanse::app
