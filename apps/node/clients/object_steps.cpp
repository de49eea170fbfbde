// See object_steps.hpp.
#include "hanse/node/clients/object_steps.hpp"

#include "hanse/node/clients/client_lines.hpp"
#include "hanse/node/commands/json_body.hpp"

namespace hanse::app {

using internal::turn_machine;

expected<std::vector<value_read>> take_object_step(turn_machine& turn, steps::open_object step) {
  HANSE_CHECK(turn.objects());
  HANSE_TRY(auto state, turn.moves().open(step.key));
  std::vector<value_read> values;
  if (state) values.push_back({.msgpack = *std::move(state)});
  return values;
}

expected<std::vector<promise_read>> take_object_step(turn_machine& turn, steps::promise) {
  HANSE_TRY(auto* objects, turn.objects());
  if (const auto* message = turn.message(); message && request_to_sign(*message))
    return error{errc::permission_denied, "an answer that the caller wants signed cannot be given later"};
  HANSE_TRY(const auto number, objects->promise());
  return std::vector<promise_read>{{number}};
}

expected<unit> take_object_step(turn_machine& turn, steps::take_promise) {
  HANSE_CHECK(take_object_step(turn, steps::promise{}));
  return ok();
}

expected<unit> take_object_step(turn_machine& turn, steps::close_object step) {
  HANSE_TRY(auto* objects, turn.objects());
  if (step.done) HANSE_CHECK(objects->done());
  if (step.msgpack) HANSE_CHECK(check_values(*step.msgpack));
  return objects->close(std::move(step.msgpack));
}

expected<unit> take_object_step(turn_machine& turn, steps::postpone step) {
  HANSE_TRY(auto* objects, turn.objects());
  return objects->postpone(step.in_line);
}

expected<unit> take_object_step(turn_machine& turn, steps::hold_failed_objects) {
  HANSE_TRY(auto* objects, turn.objects());
  return objects->hold_failed();
}

expected<unit> take_object_step(turn_machine& turn, steps::answer step) {
  internal::question_outcome outcome;
  if (step.code) {
    outcome.fault = fault_in(step);
    outcome.fault->outcome = request_outcome::failed;
  } else {
    HANSE_TRY(outcome.results, body_of({.msgpack = std::move(step.msgpack)}));
  }
  HANSE_TRY(auto* objects, turn.objects());
  return objects->answer(step.key, step.number, outcome);
}

expected<unit> take_object_step(turn_machine& turn, steps::set_object_timer step) {
  HANSE_CHECK(check_body(step.msgpack, body_size_max));
  HANSE_TRY(auto* objects, turn.objects());
  return objects->set_timer(step.name, step.delay_ms, step.handler, std::move(step.msgpack));
}

expected<unit> take_object_step(turn_machine& turn, steps::cancel_object_timer step) {
  HANSE_TRY(auto* objects, turn.objects());
  return objects->cancel_timer(step.name);
}

expected<unit> take_object_step(turn_machine& turn, steps::ask step) {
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
    plan.questions.push_back({m.destination, m.protocol, to_bytes(m.body.view()), 0, call.is_safe_to_repeat});
  }
  HANSE_TRY(auto* objects, turn.objects());
  return objects->ask(std::move(plan));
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

void bring_object(turn_machine& turn, std::string_view key, message_turn& line) {
  const auto objects = turn.objects();
  if (auto state = objects ? turn.moves().peek(key) : objects.error()) line.state = *std::move(state);
  if (const auto* message = turn.message(); !line.state || !message || request_to_sign(*message)) return;
  if (const auto number = (*objects)->reserve_promise()) line.promise = *number;
}

expected<unit> open_brought_object(turn_machine& turn, std::string_view key) {
  HANSE_CHECK(turn.objects());
  HANSE_TRY(const auto state, turn.moves().open(key));
  if (!state) return error{errc::internal, "the object has changed since its turn began"};
  return ok();
}

} // namespace hanse::app
