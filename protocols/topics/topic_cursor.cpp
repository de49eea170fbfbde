#include "hanse/protocols/topics/topic_cursor.hpp"

#include <charconv>
#include <format>

// docs/reference/control.md describes the text of a cursor, because clients advance it.

namespace hanse {

namespace {

/// Removes the text up to the next `separator`, and returns it.
std::string_view take_cursor_part(std::string_view& text, char separator) {
  const auto part = text.substr(0, text.find(separator));
  text.remove_prefix(std::min(text.size(), part.size() + 1));
  return part;
}

expected<std::uint64_t> cursor_number(std::string_view text) {
  std::uint64_t number = 0;
  const auto [end, why] = std::from_chars(text.data(), text.data() + text.size(), number);
  if (why != std::errc{} || end != text.data() + text.size() || number > wire_number_max) return errc::bad_value;
  return number;
}

expected<topic_cursor> read_cursor_text(std::string_view text) {
  topic_cursor cursor;
  HANSE_TRY(cursor.topic, identity::parse(take_cursor_part(text, ';')));
  auto numbers = take_cursor_part(text, ';');
  HANSE_TRY(cursor.since_ms, cursor_number(take_cursor_part(numbers, '.')));
  if (auto& [count, last_epoch, checksum] = cursor.folded; !numbers.empty()) {
    HANSE_TRY(count, cursor_number(take_cursor_part(numbers, '.')));
    HANSE_TRY(last_epoch, cursor_number(take_cursor_part(numbers, '.')));
    HANSE_TRY(checksum, cursor_number(numbers));
  }
  while (!text.empty()) {
    auto chains = take_cursor_part(text, ';');
    HANSE_TRY(const auto publisher, identity::parse(take_cursor_part(chains, ':')));
    HANSE_TRY(const auto first_epoch, cursor_number(take_cursor_part(chains, ':')));
    if (first_epoch != 0) cursor.first_epochs[publisher] = first_epoch;
    do {
      auto watermark = take_cursor_part(chains, ',');
      HANSE_TRY(const auto epoch, cursor_number(take_cursor_part(watermark, '.')));
      HANSE_TRY(const auto seq, cursor_number(watermark));
      cursor.pass({publisher, epoch}, seq);
    } while (!chains.empty());
  }
  return cursor;
}

} // namespace

std::uint64_t topic_cursor::mark_of(const chain_key& chain) const {
  if (const auto watermark = marks.find(chain); watermark != marks.end()) return watermark->second;
  const auto first = first_epochs.find(chain.publisher);
  return first != first_epochs.end() && chain.epoch < first->second ? wire_number_max : 0;
}

bool topic_cursor::covers(const chain_key& chain, std::uint64_t seq, time_ms published_ms) const {
  const auto watermark = mark_of(chain);
  return watermark == 0 ? published_ms < since_ms : seq <= watermark;
}

void topic_cursor::pass(const chain_key& chain, std::uint64_t seq) {
  if (const auto watermark = marks.find(chain); watermark != marks.end()) {
    watermark->second = std::max(watermark->second, seq);
    return;
  }
  if (seq <= mark_of(chain)) return;
  marks.emplace(chain, seq);
  if (marks.size() <= cursor_chains_max) return;
  if (const auto [oldest, count] = internal::most_crowded(marks); count > 1) {
    first_epochs[oldest->first.publisher] = oldest->first.epoch + 1;
    marks.erase(oldest);
  }
}

std::string to_string(const topic_cursor& cursor) {
  auto text = to_string(cursor.topic) + ';' + std::to_string(cursor.since_ms);
  if (const auto& [count, last_epoch, checksum] = cursor.folded; count != 0)
    text += std::format(".{}.{}.{}", count, last_epoch, checksum);
  identity publisher;
  for (const auto& [chain, seq] : cursor.marks) {
    if (std::exchange(publisher, chain.publisher) == chain.publisher) {
      text += ',';
    } else {
      const auto first = cursor.first_epochs.find(publisher);
      text += ';' + to_string(publisher) + ':';
      text += std::to_string(first == cursor.first_epochs.end() ? 0 : first->second) + ':';
    }
    text += std::to_string(chain.epoch) + '.' + std::to_string(seq);
  }
  return text;
}

expected<topic_cursor> parse_topic_cursor(std::string_view text) {
  auto cursor = read_cursor_text(text);
  if (cursor) return cursor;
  return error{errc::bad_value, "this is no cursor of a topic; pass the text unchanged that a subscription has given"};
}

gap_reason internal::reported_reason(gap_reason stored) noexcept {
  if (stored == gap_reason_stored_max) return gap_reason::lost;
  const bool is_public =
      stored == gap_reason::lost || stored == gap_reason::refused || stored == gap_reason::no_handler;
  return is_public ? stored : gap_reason::expired;
}

std::string_view to_string(gap_reason reason) noexcept {
  switch (internal::reported_reason(reason)) {
  case gap_reason::expired:
    return "expired";
  case gap_reason::refused:
    return "refused";
  case gap_reason::no_handler:
    return "no_handler";
  case gap_reason::lost:
    break;
  }
  return "lost";
}

} // namespace hanse
