// See internal/dead_letter_rows.hpp.
#include "hanse/protocols/turn/internal/dead_letter_rows.hpp"

#include "hanse/protocols/turn/internal/kept_messages.hpp"
#include "hanse/protocols/turn/internal/overflow_rows.hpp"
#include "hanse/protocols/turn/turn_ready.hpp"
#include "hanse/protocols/wire/call_header.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"

namespace hanse::internal {

namespace {

/// Returns the part of a message that a set_aside_row has. Larger arguments do not fit a row.
byte_view listed_body_of(const envelope& message) {
  const auto arguments = split_call(message.body.view()).arguments;
  return arguments.size() <= body_size_max ? arguments : byte_view{};
}

/// Returns the key of the entry that `note_failed` has made for a dead letter, if it is still in the list. Entries do
/// not name their dead letters, so this is the last one with that message from before the dead letter was stored.
expected<std::optional<std::string>> find_listed(const turn_rows& rows, const envelope& message, time_ms stored_ms) {
  HANSE_TRY(const auto stored, rows.scan(row_key(row_kind::set_aside)));
  const auto body = listed_body_of(message);
  std::optional<std::string> found;
  std::uint64_t count = 0;
  for (const auto& [key, value] : stored) {
    const auto row = decode_set_aside_row(value); // a damaged entry must not keep the dead letter from being retried
    if (!row || row->number != 0 || row->count < count || row->at_ms > stored_ms) continue;
    if (row->source != message.source || !equal(row->body, body)) continue;
    found = key;
    count = row->count;
  }
  return found;
}

} // namespace

bytes encode(const dead_letter_row& row) {
  if (row.node) return encode_array(row.at_ms, hanse::encode(row.why), hanse::encode(row.message), row.node);
  return encode_array(row.at_ms, hanse::encode(row.why), hanse::encode(row.message));
}

expected<dead_letter_row> decode_dead_letter_row(byte_view value) {
  dead_letter_row row;
  byte_view why;
  shared_bytes message;
  msgpack_reader in{value};
  const auto count = in.array(4);
  read_values(in, row.at_ms, field(why, codec_size_max), field(message, envelope_size_max));
  if (count == 4) read_values(in, row.node);
  HANSE_CHECK(in.finish());
  HANSE_TRY(row.why, decode_fault(why));
  HANSE_TRY(row.message, decode_envelope(message));
  return row;
}

expected<set_aside_row> decode_set_aside_row(byte_view value) {
  set_aside_row row;
  msgpack_reader in{value};
  const auto count = in.array(7);
  read_values(in, row.count, row.at_ms, row.source, field(row.reason, codec_size_max), field(row.body, codec_size_max));
  if (count == 7) read_values(in, row.number, row.topic);
  HANSE_CHECK(in.finish());
  return row;
}

expected<std::vector<given_up_message>> scan_dead_letters(const turn_rows& rows, std::uint64_t after,
                                                          std::size_t limit) {
  HANSE_TRY(const auto stored, rows.scan(row_key(row_kind::dead_letter), dead_letter_key(after) + '\0', limit));
  std::vector<given_up_message> messages;
  for (const auto& [key, value] : stored) {
    HANSE_TRY(const auto row, decode_dead_letter_row(value));
    HANSE_TRY(const auto message, with_overflow(row.message, rows));
    messages.push_back({from_sortable(key.substr(1)), row.at_ms, message.destination, message.protocol,
                        error{row.why.code, row.why.detail}, to_bytes(split_call(message.body.view()).arguments)});
  }
  return messages;
}

std::size_t dead_letters::keep(envelope message, fault_body why, const identity& node, std::uint64_t now_us) {
  is_notice_due_ = true;
  const auto number = message.id = header_.next_number(now_us);
  auto rows = overflow_rows_of(message);
  rows.emplace_back(dead_letter_key(number),
                    encode(dead_letter_row{now_us / 1000, std::move(why), head_of(std::move(message)), node}));
  std::size_t size = 0;
  for (auto& [key, value] : rows) {
    size += value.size();
    state_.add_between_turns(key, std::move(value));
  }
  return size;
}

void dead_letters::note_failed(const envelope& message, const error& why, time_ms now) {
  const auto slot = header_.set_aside++ % set_aside_slots;
  rows_.turn[row_key(row_kind::set_aside, sortable(slot))] =
      encode_array(header_.set_aside, now, message.source, to_bytes(to_string(why)), listed_body_of(message));
}

expected<dead_letter> dead_letters::read_skipped_event(std::uint64_t number, const envelope& pattern) const {
  HANSE_TRY(const auto stored, rows_.scan(row_key(row_kind::set_aside)));
  for (const auto& [key, value] : stored) {
    HANSE_TRY(const auto row, decode_set_aside_row(value));
    if (number == 0 || row.number != number) continue;
    dead_letter kept{{}, row.topic, {{key, value}}, true};
    auto& event = kept.message.message = pattern;
    event.source = row.source;
    event.destination = row.topic;
    event.body = shared_bytes::copy_of(row.body);
    return kept;
  }
  return error{errc::not_found, "no dead letter has the number " + std::to_string(number)};
}

expected<dead_letter> dead_letters::read(std::uint64_t number) const {
  HANSE_TRY(auto stored, rows_.get(dead_letter_key(number)));
  if (stored.empty()) return error{errc::not_found, "no dead letter has the number " + std::to_string(number)};
  HANSE_TRY(auto row, decode_dead_letter_row(stored));
  dead_letter kept{{}, row.node, {}};
  HANSE_TRY(kept.message.message, with_overflow(std::move(row.message), rows_));
  kept.message.reliable = kept.message.is_patient = true;
  kept.rows = overflow_rows_of(kept.message.message);
  kept.rows.emplace_back(dead_letter_key(number), std::move(stored));
  HANSE_TRY(kept.listed, find_listed(rows_, kept.message.message, row.at_ms));
  return kept;
}

expected<unit> dead_letters::erase(const dead_letter& kept) {
  if (kept.is_set_aside) {
    rows_.turn[kept.rows.front().first] = {};
    return ok();
  }
  caused_by_.clear();
  if (kept.listed) rows_.turn[*kept.listed] = {};
  for (const auto& row : kept.rows) HANSE_CHECK(state_.write(row.first, {}));
  return state_.change_share(kept.node, -kept_cost(kept.message.message));
}

void dead_letters::erase_between_turns(const dead_letter& kept) {
  caused_by_.clear();
  if (kept.listed) rows_.next[*kept.listed] = {};
  for (const auto& [key, value] : kept.rows) state_.erase_between_turns(key, value.size());
}

expected<unit> dead_letters::drop_all_of(const identity& node) {
  for (std::uint64_t after = 0;;) {
    HANSE_TRY(const auto next, rows_.scan(row_key(row_kind::dead_letter), dead_letter_key(after) + '\0', 1));
    if (next.empty()) return ok();
    after = from_sortable(next.front().first.substr(1));
    HANSE_TRY(const auto kept, read(after));
    if (kept.node == node) HANSE_CHECK(erase(kept));
  }
}

void dead_letters::blame(const identity& node, const envelope& call) {
  caused_by_[node] += static_cast<std::size_t>(kept_cost(call));
}

expected<unit> dead_letters::check_quota_for_calls(const account& node) const {
  if (state_.exceeds_quota()) {
    HANSE_TRY(const auto kept, rows_.scan(row_key(row_kind::dead_letter), {}, 1));
    if (!kept.empty())
      return error{errc::table_full, "dead letters fill the engine's quota; see `hanse engine failed`"};
  }
  const auto held = caused_by_.find(node.node);
  if (held == caused_by_.end() || state_.is_within_share(node, held->second)) return ok();
  return error{errc::table_full, "this node has caused too many dead letters; see `hanse engine failed`"};
}

} // namespace hanse::internal
