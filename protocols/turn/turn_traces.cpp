// See internal/turn_traces.hpp.
#include "hanse/protocols/turn/internal/turn_traces.hpp"

namespace hanse::internal {
namespace {

bool is_traced(const open_turn& turn) {
  return turn.input && is_followed(turn.input->in.message.trace);
}

} // namespace

trace_context turn_traces::context_of(const open_turn& turn) const {
  if (!is_traced(turn) || !config_.follow) return {};
  const auto& handled = turn.input->in.message;
  return config_.follow({handled.trace, turn.resumed_span != 0 ? turn.resumed_span : receiver_span(handled)});
}

void turn_traces::add_to_trace(post& p, const open_turn& turn) const {
  if (!is_traced(turn) || p.message.trace || is_any_answer(p.message)) return;
  const auto place = context_of(turn).admit();
  p.message.trace = place.trace;
  p.parent_span = place.parent_span;
}

void turn_traces::note_waits(const open_turn& ended) {
  if (!is_traced(ended)) return;
  for (const auto& output : ended.outputs) {
    const auto* p = std::get_if<post>(&output);
    if (!p || p->parent_span == 0 || p->message.kind != message_kind::ask) continue;
    const auto call = read_call(p->message.body.view());
    if (call && call->header.question) waits_[call->header.question.conversation] = {p->message.trace, p->parent_span};
    if (waits_.size() > traced_waits_max) waits_.erase(waits_.begin());
  }
}

// The entry stays, because the turn may be undone and come again.
void turn_traces::resume(std::uint64_t conversation, open_turn& turn, envelope& continuation) const {
  const auto wait = waits_.find(conversation);
  if (wait == waits_.end()) return;
  continuation.trace = wait->second.trace;
  turn.resumed_span = wait->second.parent_span;
}

} // namespace hanse::internal
