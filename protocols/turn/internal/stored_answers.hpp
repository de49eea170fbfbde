// How the question of an object gets its answer, although either side may crash.
//
// A question is a reliable request whose header names its conversation. Most engines answer it like any request. A
// durable engine only *accepts* it in its reply, and gives a *stored answer*: a one-way message that commits with a
// turn, and is repeated until the asker has committed it. A stored answer needs no mark at its receiver, because the
// conversation takes only the first one.
#pragma once

#include "hanse/protocols/routing/local_messages.hpp"
#include "hanse/protocols/turn/object_message.hpp"

namespace hanse::internal {

/// Returns the id in the header of a request, whether it is on its way or not. It is empty for any other message.
question_id question_id_of(const envelope& message);

/// Returns the id of a question that has arrived. It is empty unless the sender's outbox has sent the question.
question_id arrived_question_of(const envelope& message, const call_header& header);

/// Converts the reply or the fault that a request gets. Returns none for an acceptance.
std::optional<question_outcome> outcome_of_reply(byte_view body);
question_outcome outcome_of_fault(byte_view body);

post acceptance_of(const identity& engine, const envelope& question);

/// Turns the reply or the fault for a question into a stored answer.
post as_stored_answer(const post& reply, const question_id& question);

bool is_stored_answer(const envelope& message);

/// Errors: those of read_call and decode_question_outcome.
expected<std::pair<question_id, question_outcome>> read_stored_answer(const envelope& message);

} // namespace hanse::internal
