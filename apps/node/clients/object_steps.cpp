// See object_steps.hpp.
#include "hanse/node/clients/object_steps.hpp"

#include "hanse/actors/turns/internal/durable_engines.hpp"
#include "hanse/control/control_backend.hpp"
#include "hanse/node/clients/client_lines.hpp"
#include "hanse/node/commands/json_body.hpp"
#include "hanse/protocols/turn/internal/turn_machine.hpp"
#include "hanse/text/json/json_members.hpp"

namespace hanse::app {

using nlohmann::json;

namespace {

/// The objects of a turn, and the step that the program has sent.
struct object_step {
  internal::turn_objects& objects;
  internal::key_moves& moves;
  const envelope* message;
  const json& step;
  json& values; ///< that the step reads

  std::string text(const char* key) const { return step.at(key).get<std::string>(); }

  expected<std::uint64_t> number(const char* key) const {
    if (step.at(key).is_number_unsigned()) return step[key].get<std::uint64_t>();
    return error{errc::bad_value, std::string{key} + " is a whole number from 0"};
  }

  expected<unit> open() const {
    HANSE_CHECK(check_keys(step, {"do", "key"}));
    HANSE_TRY(const auto state, moves.open(text("key")));
    if (state) values.push_back({{"msgpack", to_hex(*state)}});
    return ok();
  }

  expected<unit> close() const {
    HANSE_CHECK(check_keys(step, {"do", "msgpack", "done"}));
    if (step.value("done", false)) HANSE_CHECK(objects.done());
    if (!step.contains("msgpack")) return objects.close(std::nullopt);
    HANSE_TRY(auto state, from_hex(text("msgpack")));
    HANSE_CHECK(check_values(state));
    return objects.close(std::move(state));
  }

  expected<unit> postpone() const {
    HANSE_CHECK(check_keys(step, {"do", "in_line"}));
    return objects.postpone(step.value("in_line", false));
  }

  expected<unit> hold_failed() const {
    HANSE_CHECK(check_keys(step, {"do"}));
    return objects.hold_failed();
  }

  expected<unit> promise() const {
    HANSE_CHECK(check_keys(step, {"do"}));
    if (message && request_to_sign(*message))
      return error{errc::permission_denied, "an answer that the caller wants signed cannot be given later"};
    HANSE_TRY(const auto made, objects.promise());
    values.push_back({{"number", made}});
    return ok();
  }

  expected<unit> answer() const {
    HANSE_CHECK(check_keys(step, {"do", "key", "number", "msgpack", "code", "detail"}));
    HANSE_TRY(const auto promised, number("number"));
    internal::question_outcome outcome;
    if (!step.contains("code")) {
      HANSE_TRY(outcome.results, body_in(step));
    } else {
      outcome.fault = fault_of_program(step);
      outcome.fault->outcome = request_outcome::failed;
    }
    return objects.answer(text("key"), promised, outcome);
  }

  expected<unit> set_timer() const {
    HANSE_CHECK(check_keys(step, {"do", "name", "delay_ms", "handler", "msgpack"}));
    HANSE_TRY(const auto delay_ms, number("delay_ms"));
    HANSE_TRY(auto arguments, body_in(step));
    return objects.set_timer(text("name"), delay_ms, text("handler"), std::move(arguments));
  }

  expected<unit> cancel_timer() const {
    HANSE_CHECK(check_keys(step, {"do", "name"}));
    return objects.cancel_timer(text("name"));
  }

  expected<unit> ask() const {
    HANSE_CHECK(check_keys(step, {"do", "questions", "enough", "timeout_ms", "handler", "msgpack"}));
    internal::conversation_plan plan{.handler = text("handler")};
    HANSE_TRY(plan.arguments, body_in(step));
    if (step.contains("enough")) {
      HANSE_TRY(plan.enough, number("enough"));
    }
    if (step.contains("timeout_ms")) {
      HANSE_TRY(plan.timeout_ms, number("timeout_ms"));
    }
    for (const auto& durable_call : step.at("questions")) {
      HANSE_CHECK(check_keys(durable_call, {"to", "protocol", "msgpack"}));
      if (const auto to = durable_call.at("to").get<std::string>(); !identity::parse(to))
        return error{errc::bad_value, "a durable call goes to the identity of an engine, and \"" + to + "\" is none"};
      HANSE_TRY(const auto asked, post_of_program({}, durable_call));
      const auto& m = asked.message;
      HANSE_CHECK(check_body(m.body.view(), body_size_max));
      plan.questions.push_back({m.destination, m.protocol, to_bytes(m.body.view())});
    }
    return objects.ask(std::move(plan));
  }
};

const auto& object_steps() {
  static const std::map<std::string_view, expected<unit> (object_step::*)() const> all{
      {"open_object", &object_step::open},
      {"close_object", &object_step::close},
      {"postpone", &object_step::postpone},
      {"hold_failed_objects", &object_step::hold_failed},
      {"promise", &object_step::promise},
      {"take_promise", &object_step::promise},
      {"answer", &object_step::answer},
      {"set_object_timer", &object_step::set_timer},
      {"cancel_object_timer", &object_step::cancel_timer},
      {"ask", &object_step::ask}};
  return all;
}

} // namespace

bool is_object_step(std::string_view kind) {
  return object_steps().contains(kind);
}

bool is_object_read(std::string_view kind) {
  return kind == "open_object" || kind == "promise";
}

expected<json> take_object_step(durable_engine& engine, const std::string& kind, const json& step) {
  auto values = json::array();
  HANSE_CHECK(internal::with_machine(engine, [&](internal::turn_machine& machine) -> expected<unit> {
    HANSE_TRY(auto* objects, machine.objects());
    return (object_step{*objects, machine.moves(), machine.message(), step, values}.*object_steps().at(kind))();
  }));
  return values;
}

expected<json> object_turn_line(const envelope& m) {
  HANSE_TRY(const auto message, internal::decode_object_message(m.body.view()));
  auto outcomes = json::array();
  for (const auto& outcome : message.outcomes) {
    auto fault = outcome.fault;
    if (const auto readable = fault ? ok() : check_body(outcome.results, body_size_max); !readable)
      fault = fault_of({errc::in_doubt,
                        "the durable call was handled, but its answer cannot be read: " + to_string(readable.error())});
    outcomes.push_back(fault ? json{{"error", fault_for_program(*fault)}} : json{{"msgpack", to_hex(outcome.results)}});
  }
  return json{{"from", m.source},      {"protocol", m.protocol},     {"one_way", true},
              {"object", message.key}, {"handler", message.handler}, {"msgpack", to_hex(message.arguments)},
              {"outcomes", outcomes}};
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
