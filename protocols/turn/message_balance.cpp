// See internal/message_balance.hpp.
#include "hanse/protocols/turn/internal/message_balance.hpp"

#include "hanse/crypto/internal/assertions.hpp"
#include "hanse/protocols/turn/internal/dead_letter_rows.hpp"
#include "hanse/protocols/turn/internal/kept_messages.hpp"
#include "hanse/protocols/turn/internal/object_rows.hpp"

namespace hanse::internal {
namespace {

/// A topic has a copy of an event. An object may cancel its own messages, so they count only in their turns.
std::size_t count_only_copies(const turn_rows& rows, const std::vector<std::string>& among) {
  return static_cast<std::size_t>(std::ranges::count_if(among, [&rows](const std::string& row) {
    const auto stored = rows.get(row);
    if (!stored || stored->empty()) return false;
    const auto kept = read_kept_message(rows, row, *stored);
    return kept && kept->in.peer && kept->in.message.kind == message_kind::tell && !is_object_message(kept->in.message);
  }));
}

/// Whether the turn has taken an only copy that `count_only_copies` does not see.
bool has_taken_input(const open_turn& ended, const message_exits& exits) {
  if (!ended.input) return false;
  const auto& input = *ended.input;
  if (input.in.message.kind != message_kind::tell || !input.in.peer || input.is_from_sibling ||
      input.notice != durable_call_notice::none)
    return false;
  if (is_object_message(input.in.message)) return !exits.is_kept;
  if (input.carrier) return true;
  if (input.in.was_kept) return false;
  return input.source == input_source::due_row || (input.in.delivery && ended.result == errc::none);
}

} // namespace

void audit_balance(turn_rows& rows, const open_turn& ended, const message_exits& exits) {
  if (ended.is_maintenance) return; // an operator may erase messages
  std::vector<std::string> changed;
  for (const auto& [row, value] : rows.turn)
    if (is_row_of_waiting_message(row)) changed.push_back(row);
  auto written = std::exchange(rows.turn, {});
  const auto owned = count_only_copies(rows, changed) + (has_taken_input(ended, exits) ? 1 : 0);
  rows.turn = std::move(written);
  // A notice that has waited behind its durable call takes effect without a handler.
  const bool is_kept_notice =
      ended.input && ended.input->in.was_kept && ended.input->notice != durable_call_notice::none;
  const bool has_taken_effect = exits.has_taken_effect || (is_kept_notice && !exits.is_kept);
  const auto found = count_only_copies(rows, changed) + exits.passed_on + (has_taken_effect ? 1 : 0) +
                     rows.next.count(dead_letter_key(exits.dead_letter));
  assert_that(owned <= found || rows.failure().code != errc::none,
              "a confirmed message takes effect, stays stored, goes to a sibling or is a dead letter");
}

} // namespace hanse::internal
