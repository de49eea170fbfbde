// See internal/stored_answers.hpp.
#include "hanse/protocols/turn/internal/stored_answers.hpp"

#include "hanse/protocols/routing/internal/trace_context.hpp"
namespace hanse::internal {
namespace {

question_outcome unusable_answer(const std::string& why) {
  return {fault_of({errc::in_doubt, "the durable call was handled, but its answer " + why})};
}

/// Stored answers and notices travel like this. Asking it first saves reading the headers of most messages.
bool is_note_between_actors(const envelope& message) {
  return message.kind == message_kind::tell && message.protocol.name == actors_protocol().name;
}

} // namespace

post notice_about(const identity& asked, const question_id& call_id, durable_call_notice what) {
  const call_header header{.kind = call_kind::answer, .handler = static_cast<std::uint64_t>(what), .question = call_id};
  auto p = note_to({}, asked, actors_protocol(), shared_bytes{hanse::encode(header)});
  p.reliable = p.is_patient = what != durable_call_notice::inquiry && what != durable_call_notice::unwanted;
  return p;
}

/// A notice of a later release counts as an inquiry, which changes nothing.
durable_call_notice notice_in(const envelope& message, const call_header& header) {
  if (header.kind != call_kind::answer || !is_note_between_actors(message)) return durable_call_notice::none;
  const bool is_known = header.handler <= static_cast<std::uint64_t>(durable_call_notice::unwanted);
  return is_known ? static_cast<durable_call_notice>(header.handler) : durable_call_notice::inquiry;
}

bool is_notice(const envelope& message) {
  if (!is_note_between_actors(message)) return false;
  const auto call = read_call(message.body.view());
  return call && notice_in(message, call->header) != durable_call_notice::none;
}

fault_body withdrawal() {
  return fault_of({errc::cancelled, "the wait has ended, so the durable call was withdrawn before it was handled"});
}

question_id arrived_call_of(const envelope& message, const call_header& header) {
  if (message.kind != message_kind::ask || !message.stream || message.idempotency_key()) return {};
  return header.kind == call_kind::call && header.position.number != 0 ? header.question : question_id{};
}

std::optional<question_outcome> outcome_of_reply(byte_view body) {
  const auto call = read_call(body);
  if (!call) return unusable_answer("cannot be read");
  const auto results = call->arguments;
  if (call->header.kind == call_kind::answer) return std::nullopt;
  if (call->header.kind == call_kind::failure) { // [fault, the error as CAF has it]
    msgpack_reader in{results};
    in.array_exactly(2);
    auto outcome = outcome_of_fault(in.blob(codec_size_max));
    if (!outcome.fault->outcome) outcome.fault->outcome = request_outcome::failed;
    return outcome;
  }
  if (call->header.transfer || results.size() > stored_answer_size_max)
    return unusable_answer("has more than " + std::to_string(stored_answer_size_max) + " bytes");
  return question_outcome{std::nullopt, to_bytes(results)};
}

question_outcome outcome_of_fault(byte_view body) {
  auto fault = decode_fault(body);
  return fault ? question_outcome{*std::move(fault)} : unusable_answer("cannot be read");
}

post acceptance_of(const identity& engine, const envelope& request) {
  return reply_to(engine, request, shared_bytes{hanse::encode(call_header{.kind = call_kind::answer, .handler = 1})});
}

bool promises_notices(byte_view reply) {
  const auto call = read_call(reply);
  return call && call->header.kind == call_kind::answer && call->header.handler != 0;
}

post stored_answer(const identity& engine, const identity& asker, const question_id& call_id,
                   const question_outcome& outcome) {
  auto body = hanse::encode(call_header{.kind = call_kind::answer, .question = call_id});
  append(body, encode(outcome));
  auto p = note_to(engine, asker, actors_protocol(), shared_bytes{std::move(body)});
  p.reliable = true;
  return p;
}

post doubt_about(const identity& engine, const identity& asker, const question_id& call_id) {
  const call_header header{.kind = call_kind::answer, .question = call_id};
  return note_to(engine, asker, actors_protocol(), shared_bytes{hanse::encode(header)});
}

post as_stored_answer(const post& reply, const question_id& call_id) {
  const auto& e = reply.message;
  assert(call_id && (e.kind == message_kind::reply || e.kind == message_kind::fault));
  const auto outcome = e.kind == message_kind::fault
                           ? outcome_of_fault(e.body.view())
                           : outcome_of_reply(e.body.view()).value_or(unusable_answer("cannot be read"));
  auto p = stored_answer(e.source, e.destination, call_id, outcome);
  p.message.trace = e.trace;
  if (e.trace) p.parent_span = receiver_span(e);
  return p;
}

bool is_stored_answer(const envelope& message) {
  if (!is_note_between_actors(message)) return false;
  const auto call = read_call(message.body.view());
  return call && is_stored_answer(message, call->header);
}

expected<std::pair<question_id, question_outcome>> read_stored_answer(const envelope& message) {
  HANSE_TRY(const auto call, read_call(message.body.view()));
  HANSE_TRY(auto outcome, decode_question_outcome(call.arguments));
  return std::pair{call.header.question, std::move(outcome)};
}

} // namespace hanse::internal
