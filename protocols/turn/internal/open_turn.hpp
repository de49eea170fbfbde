// The turn that a durable engine has open: its input, what it sends, and what its host has reported.
#pragma once

#include "hanse/protocols/routing/internal/trace_context.hpp"
#include "hanse/protocols/turn/internal/restore_doubts.hpp"
#include "hanse/protocols/turn/internal/turn_inputs.hpp"
#include "hanse/protocols/turn/internal/turn_outbox.hpp"

namespace hanse::internal {

struct turn_config {
  identity engine, node;
  std::uint64_t quota_bytes = 0;
  receiver outcomes = {}; ///< the `reply_to` of stored messages; the caller passes what it gets to `settle`
  fault_body exception = {errc::engine_error, {}, 0, {}}; ///< how an exception of any other engine reaches its caller
  capacity limits = {};
  std::function<std::vector<identity>(const identity&)> hosts_of = {}; ///< the nodes from which an engine publishes
  bool has_gone_back = false;                                          ///< see restore_doubts::load
  std::function<void(const resharding_record&)> publish = [](const resharding_record&) {}; ///< signs and advertises it
  std::function<trace_context(const trace_place&)> follow = {}; ///< none: a trace ends at this engine
  /// Whether the operator has banned a sender, or the nodes from which it sends.
  std::function<bool(const identity&, std::span<const identity>)> is_banned = {};
  std::function<time_ms()> clock_lead_ms = {}; ///< by how much the clock may be ahead; none: it is trusted
};

struct open_turn {
  std::optional<turn_input> input;
  std::vector<turn_effect> outputs;
  errc result = errc::none;
  error spoiled;
  std::optional<fault_body> dead_letter_fault; ///< why its input becomes a dead letter
  std::optional<std::string> key = {};         ///< of the object whose wait it has ended
  std::uint64_t resumed_span = 0;              ///< of the traced handler whose workflow it continues
  bool has_outcome = false;                    ///< the host has set that of its input
  bool is_start = false;                       ///< it constructs the engine
  bool holds_key = false;                      ///< its idempotency key lets its request run
  bool lacks_quota = false;                    ///< in the outbox
  bool is_asker_full = false;                  ///< the answer to its stored request alone exceeds the quota
  bool is_skipped = false;
  bool is_recorded = false;                ///< its event counts as unhandled afterwards
  bool is_handled = false;                 ///< the host has committed it
  bool is_maintenance = false;             ///< it has no input, and runs a task of an operator or of the machine
  bool is_for_host = false;                ///< the host runs it, and ends it with `commit` or `abort`
  std::size_t sent_bytes = 0;              ///< what its reliable messages count as in the outbox
  std::unique_ptr<turn_outbox> trial = {}; ///< an empty outbox that is charged for them, if they are many
  error excess = {};                       ///< why it can never commit, however long its input waits
  std::vector<std::pair<identity, message_id>> large_answers = {}; ///< the requests that it has answered in pieces

  /// Whether the host has undone the turn on purpose: a handler has raised this error, or none fits the message. A lack
  /// of quota is no such error, and neither is a stored state that does not fit its type.
  bool is_declined_with(const error& why) const {
    const auto of_the_store = input->outcome == request_outcome::failed ? errc::schema_mismatch : errc::rate_limited;
    return has_outcome && why.code != errc::table_full && why.code != of_the_store;
  }

  /// Whether the message is the answer to the turn's own request.
  bool is_answered_by(const post& p) const {
    if (!input || !is_answer_kind(p.message)) return false;
    return p.message.in_reply_to == input->in.message.id && p.message.destination == input->in.message.source;
  }

  bool has_reliable_request() const {
    return input && input->in.message.kind == message_kind::ask && input->in.message.stream;
  }
};

} // namespace hanse::internal
