// See object_steps.hpp.
#include "hanse/node/clients/object_steps.hpp"

#include "hanse/actors/turns/internal/durable_engines.hpp"
#include "hanse/node/clients/client_lines.hpp"
#include "hanse/node/commands/json_body.hpp"
#include "hanse/protocols/turn/internal/turn_machine.hpp"

namespace hanse::app {

namespace {

expected<unit> with_objects(durable_engine& engine,
                            const std::function<expected<unit>(internal::turn_objects&)>& work) {
  return internal::with_machine(engine, [&work](internal::turn_machine& machine) -> expected<unit> {
    HANSE_TRY(auto* objects, machine.objects());
    return work(*objects);
  });
}

} // namespace

expected<std::vector<value_read>> take_object_step(durable_engine& engine, steps::open_object step) {
  std::vector<value_read> values;
  HANSE_CHECK(internal::with_machine(engine, [&](internal::turn_machine& machine) -> expected<unit> {
    HANSE_CHECK(machine.objects());
    HANSE_TRY(auto state, machine.moves().open(step.key));
    if (state) values.push_back({.msgpack = *std::move(state)});
    return ok();
  }));
  return values;
}

expected<std::vector<promise_read>> take_object_step(durable_engine& engine, steps::promise) {
  std::vector<promise_read> values(1);
  HANSE_CHECK(internal::with_machine(engine, [&](internal::turn_machine& machine) -> expected<unit> {
    HANSE_TRY(auto* objects, machine.objects());
    if (const auto* message = machine.message(); message && request_to_sign(*message))
      return error{errc::permission_denied, "an answer that the caller wants signed cannot be given later"};
    HANSE_TRY(values.front().number, objects->promise());
    return ok();
  }));
  return values;
}

expected<unit> take_object_step(durable_engine& engine, steps::take_promise) {
  HANSE_CHECK(take_object_step(engine, steps::promise{}));
  return ok();
}

expected<unit> take_object_step(durable_engine& engine, steps::close_object step) {
  return with_objects(engine, [&](internal::turn_objects& objects) -> expected<unit> {
    if (step.done) HANSE_CHECK(objects.done());
    if (step.msgpack) HANSE_CHECK(check_values(*step.msgpack));
    return objects.close(std::move(step.msgpack));
  });
}

expected<unit> take_object_step(durable_engine& engine, steps::postpone step) {
  return with_objects(engine, [&](internal::turn_objects& objects) { return objects.postpone(step.in_line); });
}

expected<unit> take_object_step(durable_engine& engine, steps::hold_failed_objects) {
  return with_objects(engine, [](internal::turn_objects& objects) { return objects.hold_failed(); });
}

expected<unit> take_object_step(durable_engine& engine, steps::answer step) {
  internal::question_outcome outcome;
  if (step.code) {
    outcome.fault = fault_in(step);
    outcome.fault->outcome = request_outcome::failed;
  } else {
    HANSE_TRY(outcome.results, body_of({.msgpack = std::move(step.msgpack)}));
  }
  return with_objects(engine,
                      [&](internal::turn_objects& objects) { return objects.answer(step.key, step.number, outcome); });
}

expected<unit> take_object_step(durable_engine& engine, steps::set_object_timer step) {
  HANSE_CHECK(check_body(step.msgpack, body_size_max));
  return with_objects(engine, [&](internal::turn_objects& objects) {
    return objects.set_timer(step.name, step.delay_ms, step.handler, std::move(step.msgpack));
  });
}

expected<unit> take_object_step(durable_engine& engine, steps::cancel_object_timer step) {
  return with_objects(engine, [&](internal::turn_objects& objects) { return objects.cancel_timer(step.name); });
}

expected<unit> take_object_step(durable_engine& engine, steps::ask step) {
  HANSE_CHECK(check_body(step.msgpack, body_size_max));
  internal::conversation_plan plan{.handler = std::move(step.handler)};
  plan.arguments = std::move(step.msgpack);
  if (step.enough) plan.enough = *step.enough;
  if (step.timeout_ms) plan.timeout_ms = *step.timeout_ms;
  post_maker maker;
  for (auto& call : step.questions) {
    if (!identity::parse(call.to))
      return error{errc::bad_value,
                   "a durable call goes to the identity of an engine, and \"" + call.to + "\" is none"};
    HANSE_TRY(const auto asked, maker.make({}, call.to, call.protocol, {.msgpack = std::move(call.msgpack)}));
    const auto& m = asked.message;
    plan.questions.push_back({m.destination, m.protocol, to_bytes(m.body.view())});
  }
  return with_objects(engine, [&](internal::turn_objects& objects) { return objects.ask(std::move(plan)); });
}

fault_body fault_in(const steps::results_or_error& step) {
  return fault_of_program({*step.code, step.detail, step.outcome});
}

expected<message_turn> object_turn_of(const envelope& m) {
  HANSE_TRY(auto message, internal::decode_object_message(m.body.view()));
  message_turn turn{.from = m.source,
                    .protocol = m.protocol,
                    .msgpack = std::move(message.arguments),
                    .one_way = true,
                    .handler = std::move(message.handler),
                    .object = std::move(message.key)};
  auto& outcomes = turn.outcomes.emplace();
  for (auto& outcome : message.outcomes) {
    auto fault = outcome.fault;
    if (const auto readable = fault ? ok() : check_body(outcome.results, message_size_max); !readable)
      fault = fault_of({errc::in_doubt,
                        "the durable call was handled, but its answer cannot be read: " + to_string(readable.error())});
    if (fault)
      outcomes.push_back({.error = fault_for_program(*fault)});
    else
      outcomes.push_back({.msgpack = std::move(outcome.results)});
  }
  return turn;
}

std::optional<keyed_call> keyed_call_in(byte_view arguments) {
  msgpack_reader in{arguments, arguments.size()};
  if (in.array(arguments.size()) < 2) return std::nullopt;
  const keyed_call call{in.text(arguments.size()), in.text(arguments.size())};
  return in.good() ? std::optional{call} : std::nullopt;
}

std::optional<bytes> peek_at_object(durable_engine& engine, std::string_view key) {
  std::optional<bytes> state;
  static_cast<void>(internal::with_machine(engine, [&](internal::turn_machine& machine) -> expected<unit> {
    HANSE_CHECK(machine.objects());
    HANSE_TRY(state, machine.moves().peek(key));
    return ok();
  }));
  return state;
}

std::optional<std::uint64_t> reserve_promise(durable_engine& engine) {
  std::optional<std::uint64_t> number;
  static_cast<void>(internal::with_machine(engine, [&number](internal::turn_machine& machine) -> expected<unit> {
    HANSE_TRY(auto* objects, machine.objects());
    if (const auto* message = machine.message(); !message || request_to_sign(*message)) return ok();
    HANSE_TRY(number, objects->reserve_promise());
    return ok();
  }));
  return number;
}

expected<unit> open_brought_object(durable_engine& engine, std::string_view key) {
  return internal::with_machine(engine, [key](internal::turn_machine& machine) -> expected<unit> {
    HANSE_CHECK(machine.objects());
    HANSE_TRY(const auto state, machine.moves().open(key));
    if (!state) return error{errc::internal, "the object has changed since its turn began"};
    return ok();
  });
}

void set_outcome_of_turn(durable_engine& engine, std::optional<request_outcome> outcome) {
  static_cast<void>(internal::with_machine(engine, [outcome](internal::turn_machine& machine) {
    machine.set_outcome(outcome);
    return ok();
  }));
}

bool turn_has_header(durable_engine& engine) {
  bool has_header = false;
  static_cast<void>(internal::with_machine(engine, [&has_header](internal::turn_machine& machine) {
    has_header = machine.message() && has_call_header(*machine.message());
    return ok();
  }));
  return has_header;
}

object_turn_state object_state_of_turn(durable_engine& engine) {
  object_turn_state state;
  static_cast<void>(internal::with_machine(engine, [&state](internal::turn_machine& machine) -> expected<unit> {
    HANSE_TRY(const auto* objects, machine.objects());
    state = {objects->has_turn(), objects->keeps_message()};
    return ok();
  }));
  return state;
}

} // namespace hanse::app
