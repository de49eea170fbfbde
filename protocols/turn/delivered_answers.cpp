// See internal/delivered_answers.hpp.
#include "hanse/protocols/turn/internal/delivered_answers.hpp"

#include "hanse/protocols/turn/turn_ready.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"

namespace hanse::internal {
namespace {

constexpr std::size_t answer_overhead_bytes = 128; ///< about what a row takes beside its value
constexpr std::size_t answers_read_at_once = 16;   ///< each may have a MiB
constexpr std::size_t old_answers_at_once = 4096;  ///< are erased in one commit
constexpr time_ms trim_pause_ms = 60'000;

std::string answer_row(const identity& asker, const question_id& call_id) {
  return row_key(row_kind::delivered_answer, sortable(call_id.conversation), sortable(call_id.index),
                 as_text(asker.wire()));
}

} // namespace

expected<unit> delivered_answers::load(time_ms now) {
  HANSE_TRY(const auto total, rows_.get(row_key(row_kind::delivered_answer)));
  if (!total.empty()) {
    msgpack_reader in{total};
    read_array(in, bytes_, complete_since_ms_);
    return in.finish();
  }
  for (const auto kind : {row_kind::object, row_kind::skipped}) {
    HANSE_TRY(const auto any, rows_.scan(row_key(kind), {}, 1));
    if (!any.empty()) complete_since_ms_ = now + clock_skew_max_ms;
  }
  return ok();
}

void delivered_answers::write_total() {
  rows_.next[row_key(row_kind::delivered_answer)] = encode_array(bytes_, complete_since_ms_);
}

/// An answer that is dated ahead would outlast all others.
expected<unit> delivered_answers::remember(const envelope& answer, const question_id& call_id, time_ms now) {
  const auto outcome = split_call(answer.body.view()).arguments;
  const auto cost = answer_overhead_bytes + outcome.size();
  if (cost > bytes_max_ / 4 || call_id.conversation / 1000 > now + clock_skew_max_ms) return ok();
  auto row = answer_row(answer.destination, call_id);
  HANSE_TRY(const auto earlier, rows_.get(row));
  if (!earlier.empty()) return ok(); // the asker has taken only the first one
  rows_.next[std::move(row)] = to_bytes(outcome);
  bytes_ += cost;
  write_total();
  return ok();
}

expected<std::optional<question_outcome>> delivered_answers::recollect(const identity& asker,
                                                                       const question_id& call_id) const {
  HANSE_TRY(const auto stored, rows_.get(answer_row(asker, call_id)));
  if (!stored.empty()) {
    HANSE_TRY(auto outcome, decode_question_outcome(stored));
    return std::optional{std::move(outcome)};
  }
  if (call_id.conversation / 1000 < complete_since_ms_) return std::optional<question_outcome>{};
  return std::optional{question_outcome{fault_of(
      {errc::in_doubt, "the engine has no record of the durable call: it was restored from a backup, or it has "
                       "answered and does not keep the answer"})}};
}

expected<unit> delivered_answers::trim(time_ms now) {
  if (bytes_ == 0 || (bytes_ <= bytes_max_ && now < trim_ms_)) return ok();
  trim_ms_ = now + trim_pause_ms;
  const auto prefix = row_key(row_kind::delivered_answer);
  auto from = prefix + '\0';
  for (std::size_t erased = 0;;) {
    HANSE_TRY(const auto oldest, rows_.scan(prefix, from, answers_read_at_once));
    if (oldest.empty()) return ok();
    for (const auto& [row, outcome] : oldest) {
      const bool is_old = from_sortable(row.substr(1)) / 1000 + durable_memory_ms <= now;
      if (bytes_ <= bytes_max_ - bytes_max_ / 1024 && (!is_old || erased >= old_answers_at_once)) return ok();
      rows_.next[row] = {};
      bytes_ -= std::min<std::uint64_t>(bytes_, answer_overhead_bytes + outcome.size());
      write_total();
      ++erased;
    }
    from = oldest.back().first + '\0';
  }
}

} // namespace hanse::internal
