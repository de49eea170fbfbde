// The steps by which a program's durable engine works on its objects. steps.md lists them.
#pragma once

#include "hanse/control/requests/turn_steps.hpp"
#include "hanse/protocols/turn/internal/turn_machine.hpp"

namespace hanse::app {

/// Each function performs a step in the open turn. Errors: `bad_value`, and those of turn_objects.
expected<std::vector<value_read>> take_object_step(internal::turn_machine& turn, steps::open_object step);
expected<std::vector<promise_read>> take_object_step(internal::turn_machine& turn, steps::promise step);
expected<unit> take_object_step(internal::turn_machine& turn, steps::take_promise step);
expected<unit> take_object_step(internal::turn_machine& turn, steps::close_object step);
expected<unit> take_object_step(internal::turn_machine& turn, steps::postpone step);
expected<unit> take_object_step(internal::turn_machine& turn, steps::hold_failed_objects step);
expected<unit> take_object_step(internal::turn_machine& turn, steps::answer step);
expected<unit> take_object_step(internal::turn_machine& turn, steps::set_object_timer step);
expected<unit> take_object_step(internal::turn_machine& turn, steps::cancel_object_timer step);
expected<unit> take_object_step(internal::turn_machine& turn, steps::ask step);

/// Returns the fault that a step answers with. Precondition: it has a code.
fault_body fault_in(const steps::results_or_error& step);

/// Returns the turn of an object's timer or continuation. Errors: those of msgpack_reader.
expected<message_turn> object_turn_of(const envelope& message);

/// A message that begins with the name of a handler and a text, which may be the key of an object.
struct keyed_call {
  std::string_view handler, key;
};
std::optional<keyed_call> keyed_call_in(byte_view arguments);

/// Adds the state of an object and the number of a promise to a turn, and changes nothing. Each saves the program a
/// round trip. One stays out if its step (`open_object` or `promise`) would do more than read it, or might fail. The
/// program then sends that step, and learns why.
void bring_object(internal::turn_machine& turn, std::string_view key, message_turn& line);

/// Opens the object whose state the turn has brought along. Errors: those of turn_objects.
expected<unit> open_brought_object(internal::turn_machine& turn, std::string_view key);

} // namespace hanse::app
