#include "hanse/node/clients/client_lines.hpp"
#include "hanse/actors/operation.hpp"

#include "hanse/actors/engine/signed_bodies.hpp"
#include "hanse/control/control_backend.hpp"
#include "hanse/control/spans.hpp"
#include "hanse/control/tasks/wall_clock.hpp"
#include "hanse/domains/history/event_content.hpp"
#include "hanse/node/clients/program_engine.hpp"
#include "hanse/node/commands/json_body.hpp"
#include "hanse/node/commands/own_messages.hpp"
#include "hanse/protocols/routing/internal/trace_context.hpp"
#include "hanse/protocols/wire/call_header.hpp"

#include <caf/sec.hpp>

namespace hanse::app {

namespace {

/// Whether `m` asks a C++ engine to describe itself. Engines of programs refuse its protocol.
bool asks_for_description(const envelope& m) {
  return m.protocol == actors_protocol() &&
         as_text(m.body.view()) == "\x92\xc4\x03h:?\x90"; // the handler "?", no values
}

} // namespace

bool is_node_protocol(const protocol_id& p) {
  return p.name.starts_with("hanse.") && p.name != "hanse.description"; // with this one, programs describe themselves
}

std::optional<byte_view> request_to_sign(const envelope& call) {
  return call.kind == message_kind::ask ? internal::question_in(call.body.view()) : std::nullopt;
}

bool is_event_protocol(const protocol_id& p) {
  return p.name == "event";
}

expected<post> post_maker::make(const identity& source, const std::string& to, const std::string& protocol,
                                given_body arguments, socket_memory* memory) {
  if (to.empty() || to != to_text_) {
    const auto parsed = identity::parse(to);
    if (!parsed) return error{parsed.code(), "the receiver is no identity: " + to_string(parsed.error())};
    to_ = *parsed;
    to_text_ = to;
  }
  if (protocol.empty() || protocol != protocol_text_) {
    const auto parsed = parse_protocol_id(protocol);
    if (!parsed) return error{parsed.code(), "the protocol is not like \"echo/1.0\": " + parsed.error().detail};
    protocol_ = *parsed;
    protocol_text_ = protocol;
  }
  HANSE_TRY(auto body,
            body_of(std::move(arguments), is_event_protocol(protocol_) ? event_content_max : message_size_max));
  const bool counts = memory && body.size() > body_size_max; // the router's queues bound the others
  HANSE_TRY(auto shared, counts ? memory->count_body(std::move(body)) : shared_bytes{std::move(body)});
  auto p = note_to(source, to_, protocol_, std::move(shared));
  if (is_node_protocol(protocol_) && !asks_for_description(p.message))
    return error{errc::permission_denied, protocol_.name + " is spoken between nodes only"};
  return p;
}

void count_answers(std::vector<answer>& answers, socket_memory& memory) {
  constexpr std::size_t uncounted_max = 512; // a fault would take as much
  for (auto& a : answers) {
    if (!memory.is_bounded() || a.body.size() <= uncounted_max) continue;
    auto counted = memory.count_body(to_bytes(a.body.view()));
    a.body = counted ? *counted : shared_bytes{};
    if (counted || a.fault) continue;
    a.fault = fault_of({errc::in_doubt, "the request was handled, but its answer is lost: " + counted.error().detail});
    a.fault->outcome = request_outcome::in_doubt;
  }
}

byte_view arguments_for_program(const envelope& call) {
  return arguments_of(request_to_sign(call).value_or(call.body.view()));
}

std::string_view handler_of(const envelope& call, const handler_names& declared) {
  if (call.protocol.name.starts_with("hanse.")) return {}; // it asks for the engine's description
  const auto arguments = arguments_for_program(call);
  msgpack_reader in{arguments, arguments.size()};
  const bool has_name = in.array(arguments.size()) > 0 && in.peek() == token_kind::text;
  const auto known = has_name ? declared.find(in.text(arguments.size())) : declared.end();
  return known == declared.end() ? other_handler : *known;
}

expected<given_body> body_for_program(byte_view body, bool as_msgpack) {
  if (as_msgpack) HANSE_CHECK(check_body(body, message_size_max));
  return body_as(body, as_msgpack);
}

fault_body fault_of_program(const call_error& why) {
  const error e{errc_of(why.code), why.detail};
  auto fault =
      e.code == errc::engine_error ? from_caf(caf::make_error(caf::sec::runtime_error, e.detail)) : fault_of(e);
  fault.outcome.reset();
  for (const auto outcome : {request_outcome::failed, request_outcome::unhandled, request_outcome::in_doubt})
    if (why.outcome == to_string(outcome)) fault.outcome = outcome;
  return fault;
}

call_error error_for_program(const error& why) {
  return {std::string{to_string(why.code)}, why.detail};
}

call_error fault_for_program(const fault_body& fault) {
  auto why = error_for_program(error_of(fault));
  why.outcome = to_string(outcome_of(fault));
  return why;
}

/// A request with an idempotency key gets no timeout, because its refusal would be the answer to all repetitions.
caller_deadline deadline_of(const inbound& call, const node_services& services) {
  caller_deadline made;
  if (call.deadline_ms == 0) return made;
  made.deadline_ms = call.deadline_ms + (services.is_simulated() ? 0 : wall_clock_ms() - services.now_ms());
  if (!call.message.idempotency_key()) made.timeout_ms = call.message.ttl_ms;
  return made;
}

std::optional<std::string> traceparent_of(const envelope& call) {
  if (!internal::is_followed(call.trace)) return std::nullopt;
  return "00-" + to_string(call.trace) + '-' + internal::span_text(internal::receiver_span(call)) + "-01";
}

expected<unit> join_trace(post& p, const std::string& text, node_services& services) {
  const auto parent = parse_traceparent(text);
  if (!parent)
    return error{errc::bad_value, "a traceparent is like \"00-TRACE-SPAN-01\"; copy it from the call that is handled"};
  if (!parent->is_sampled) return ok();
  const auto place = services.follow({parent->trace, parent->span}).admit();
  p.message.trace = place.trace;
  p.parent_span = place.parent_span;
  return ok();
}

expected<bytes> answer_body(const key_pair& engine, const envelope& call, given_body results) {
  HANSE_TRY(auto body, body_of(std::move(results), message_size_max));
  const auto request = request_to_sign(call);
  if (!request) return body;
  HANSE_TRY(auto signed_body, internal::sign_answer(engine, call, *request, body));
  HANSE_CHECK(check_body(signed_body, message_size_max));
  return signed_body;
}

expected<bytes> sign_for_program(const key_pair& engine, const statement_of_program& said, given_body value) {
  HANSE_TRY(const auto body, body_of(std::move(value), message_size_max));
  msgpack_reader in{body, message_size_max};
  in.allow_arguments();
  in.array_exactly(1);
  const auto only = in.raw();
  HANSE_CHECK(in.finish());
  HANSE_TRY(const auto proof, evidence::sign(engine, {said.type, said.context, to_bytes(only)}));
  msgpack_writer out;
  out.array(1);
  out.blob(proof.wire());
  return std::move(out).take();
}

engine_announcement announcement_of(const node& n, const identity& engine) {
  engine_announcement made{engine};
  if (const auto address = n.address_of(engine)) made.address = *address;
  return made;
}

std::optional<std::vector<std::string>> handlers_with_rules(const engine_access* access) {
  const auto names = access ? access->closed_handlers({}, {}) : std::vector<std::string_view>{};
  if (names.empty()) return std::nullopt;
  return std::vector<std::string>(names.begin(), names.end());
}

std::vector<event_field> fields_of_event(const program_event& event) {
  std::vector<event_field> fields;
  for (const auto& [key, value] : event.values) fields.emplace_back(key, value);
  return fields;
}

} // namespace hanse::app
