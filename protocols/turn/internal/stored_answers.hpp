// How the durable call of an object gets its answer, although either side may crash.
//
// A durable call is a reliable request whose `call_header::question` names its workflow. Most engines answer it like
// any request. A durable engine only *accepts* it in its reply, and gives a *stored answer*: a one-way message that
// commits with a turn, and is repeated until the asker has committed it. A stored answer needs no watermark at its
// receiver, because the workflow takes only the first one.
//
// The asker can send *notices* about a durable call. They look like stored answers without an outcome.
// Access control checks a notice against the engine's rules, as it checks any call.
#pragma once

#include "hanse/protocols/routing/local_messages.hpp"
#include "hanse/protocols/turn/object_message.hpp"

namespace hanse::internal {

/// The numbers travel, in `call_header::handler`.
enum class durable_call_notice : std::uint8_t {
  none = 0,
  inquiry = 1,     ///< asks for the answer again, if the engine has given one
  recall = 2,      ///< the same, and withdraws the durable call if it is postponed or skipped
  placeholder = 3, ///< has the number of a durable call that was withdrawn on its way, and stands in for it
  parting = 4,     ///< nobody waits for the answer, so the durable call may be handled, but no handler may postpone it
  unwanted = 5,    ///< answers `doubt_about`: the asker does not wait. If it does, it answers with an inquiry
};

/// An inquiry and `unwanted` are not reliable, because they are repeated.
post notice_about(const identity& asked, const question_id& call_id, durable_call_notice what);
durable_call_notice notice_in(const envelope& message, const call_header& header);
bool is_notice(const envelope& message);

/// The outcome of a durable call that no handler has taken, and none will.
fault_body withdrawal();

/// Returns the id of a durable call that has arrived. It is empty unless the sender's outbox has sent that call.
question_id arrived_call_of(const envelope& message, const call_header& header);

/// Converts the reply or the fault that a request gets. Returns none for an acceptance.
std::optional<question_outcome> outcome_of_reply(byte_view body);
question_outcome outcome_of_fault(byte_view body);

post acceptance_of(const identity& engine, const envelope& request);

/// Whether the reply to a durable call is the acceptance of an engine that understands notices.
bool promises_notices(byte_view reply);

post stored_answer(const identity& engine, const identity& asker, const question_id& call_id,
                   const question_outcome& outcome);

/// Turns the reply or the fault for a durable call into a stored answer.
post as_stored_answer(const post& reply, const question_id& call_id);

/// Asks whether the asker still waits. It is a stored answer without an outcome.
post doubt_about(const identity& engine, const identity& asker, const question_id& call_id);

bool is_stored_answer(const envelope& message);

/// Errors: those of read_call and decode_question_outcome.
expected<std::pair<question_id, question_outcome>> read_stored_answer(const envelope& message);

} // namespace hanse::internal
