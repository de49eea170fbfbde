#include "hanse/node/clients/client_lines.hpp"

#include "hanse/actors/engine/proxies.hpp"
#include "hanse/actors/engine/signed_bodies.hpp"
#include "hanse/actors/topics/event_content.hpp"
#include "hanse/control/control_backend.hpp"
#include "hanse/control/tasks/wall_clock.hpp"
#include "hanse/node/commands/json_body.hpp"
#include "hanse/node/commands/own_messages.hpp"
#include "hanse/protocols/routing/internal/trace_context.hpp"
#include "hanse/protocols/wire/call_header.hpp"

#include <caf/sec.hpp>

#include <nlohmann/json.hpp>

namespace hanse::app {

using nlohmann::json;

namespace {

constexpr std::string_view event_protocol = "event"; ///< a call with it is for a topic, and may be larger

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

expected<unit> check_keys(const json& object, std::initializer_list<std::string_view> known) {
  for (const auto& [key, value] : object.items())
    if (std::ranges::find(known, key) == known.end()) return error{errc::bad_value, "unknown key \"" + key + "\""};
  return ok();
}

expected<post> post_of_program(const identity& source, const json& call) {
  post p;
  auto& m = p.message;
  m.source = source;
  const auto to = identity::parse(call.at("to").get<std::string>());
  if (!to) return error{to.code(), "the receiver is no identity: " + to_string(to.error())};
  const auto protocol = parse_protocol_id(call.at("protocol").get<std::string>());
  if (!protocol) return error{protocol.code(), "the protocol is not like \"echo/1.0\": " + protocol.error().detail};
  m.destination = *to;
  m.protocol = *protocol;
  HANSE_TRY(auto body, body_in(call, m.protocol.name == event_protocol ? event_content_max : body_size_max));
  m.body = shared_bytes{std::move(body)};
  if (is_node_protocol(m.protocol) && !asks_for_description(m))
    return error{errc::permission_denied, m.protocol.name + " is spoken between nodes only"};
  m.ttl_ms = std::clamp<std::uint32_t>(call.value("timeout_ms", ttl_default_ms), 1, ttl_max_ms);
  p.reliable = call.value("reliable", false);
  p.hedged = call.value("hedged", false);
  return p;
}

byte_view arguments_for_program(const envelope& call) {
  return arguments_of(request_to_sign(call).value_or(call.body.view()));
}

expected<unit> add_checked_body(json& item, byte_view body, bool as_msgpack) {
  if (as_msgpack) HANSE_CHECK(check_body(body, body_size_max));
  return add_body(item, "body", body, as_msgpack);
}

fault_body fault_of_program(const json& why) {
  const error e{errc_of(why.at("code").get<std::string>()), why.value("detail", "")};
  auto fault =
      e.code == errc::engine_error ? from_caf(caf::make_error(caf::sec::runtime_error, e.detail)) : fault_of(e);
  fault.outcome.reset();
  for (const auto outcome : {request_outcome::failed, request_outcome::unhandled, request_outcome::in_doubt})
    if (why.value("outcome", "") == to_string(outcome)) fault.outcome = outcome;
  return fault;
}

json fault_for_program(const fault_body& fault) {
  auto why = to_json(error_of(fault));
  why["outcome"] = to_string(outcome_of(fault));
  return why;
}

/// A request with an idempotency key gets no timeout, because its refusal would be the answer to all repetitions.
void add_deadline(json& line, const inbound& call, const node_services& services) {
  if (call.deadline_ms == 0) return;
  line["deadline_ms"] = call.deadline_ms + (services.is_simulated() ? 0 : wall_clock_ms() - services.now_ms());
  if (!call.message.idempotency_key()) line["timeout_ms"] = call.message.ttl_ms;
}

void add_trace(json& line, const envelope& call) {
  if (internal::is_followed(call.trace))
    line["traceparent"] =
        "00-" + to_string(call.trace) + '-' + internal::span_text(internal::receiver_span(call)) + "-01";
}

expected<unit> join_trace(post& p, const json& call, node_services& services) {
  const auto given = call.find("traceparent");
  if (given == call.end()) return ok();
  const auto text = given->get<std::string>();
  const bool has_form = text.size() == 55 && text.starts_with("00-") && text[35] == '-' && text.ends_with("-01");
  const auto trace = parse_trace_id(has_form ? text.substr(3, 32) : "");
  const auto span = from_hex(has_form ? text.substr(36, 16) : "");
  const auto parent = trace && *trace && span ? internal::span_in(*span) : 0;
  if (parent == 0)
    return error{errc::bad_value, "a traceparent is like \"00-TRACE-SPAN-01\"; copy it from the call that is handled"};
  const auto place = services.follow({*trace, parent}).admit();
  p.message.trace = place.trace;
  p.parent_span = place.parent_span;
  return ok();
}

expected<bytes> answer_of_program(const key_pair& engine, const envelope& call, bytes results) {
  const auto request = request_to_sign(call);
  if (!request) return results;
  HANSE_TRY(auto body, internal::sign_answer(engine, call.protocol, *request, results));
  HANSE_CHECK(check_body(body, body_size_max));
  return body;
}

void add_handler_rules(json& line, const engine_access* access) {
  if (!access) return;
  for (const auto name : access->closed_handlers({}, {})) line["handler_rules"].push_back(name);
}

json announcement_of(const node& n, const identity& engine) {
  json line{{"identity", to_string(engine)}};
  if (const auto address = n.address_of(engine)) line["address"] = *address;
  return line;
}

} // namespace hanse::app
