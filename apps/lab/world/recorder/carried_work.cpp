#include "hanse/lab/world/recorder/carried_work.hpp"

#include "hanse/lab/picture/value_words.hpp"
#include "hanse/lab/world/internal/bodies.hpp"
#include "hanse/protocols/topics/topic_event.hpp"

#include <format>
#include <ranges>

namespace hanse::test {
namespace {

constexpr std::size_t events_in_row_max = 8;  // with more, a row of a long repair is unreadable
constexpr std::size_t carrier_depth_max = 12; // of lists and wrapped bodies; each level takes a reader on the stack

/// A plug-in's dissemination protocol has a layout of its own, so this looks for parcels in every part of a value.
void find_events(byte_view value, std::size_t depth, std::vector<topic_event>& found) {
  if (depth == carrier_depth_max) return;
  msgpack_reader in{value, value.size()};
  if (in.peek() == token_kind::blob) return find_events(in.blob(value.size()), depth + 1, found);
  if (in.peek() != token_kind::array) return;
  if (const auto parcel = read_parcel(shared_bytes{to_bytes(value)})) {
    for (const auto wire : parcel->events)
      if (auto event = decode_event(shared_bytes{to_bytes(wire)}); event && event->mode != event_mode::join)
        found.push_back(*std::move(event));
    return;
  }
  for (auto left = in.array(value.size()); left > 0 && in.good(); --left) find_events(in.raw(), depth + 1, found);
}

} // namespace

std::string workload_in_words(byte_view arguments, bool is_answer) {
  if (is_answer) return "reply";
  msgpack_reader in{arguments};
  in.array_exactly(1);
  const auto body = in.blob(body_size_max);
  return in.good() ? std::format("message {} ({})", sim::number_in(body), sim::size_in_words(body.size())) : "";
}

std::string events_in_words(byte_view body, const known_names& known) {
  std::vector<topic_event> events;
  find_events(body, 0, events);
  std::vector<std::string> words;
  for (const auto& event : std::span{events}.first(std::min(events.size(), events_in_row_max)))
    words.push_back(std::format(
        "{}event {} of {} in {} ({})", event.mode == event_mode::unreliable ? "unreliable " : "", event.seq,
        known.name_of(event.chain.publisher), known.name_of(event.topic), sim::size_in_words(event.body.size())));
  if (events.size() > words.size()) words.push_back(std::format("and {} more", events.size() - words.size()));
  return words | std::views::join_with(std::string_view{", "}) | std::ranges::to<std::string>();
}

} // namespace hanse::test
