// Encodes and decodes the messages between logs.
#include "hanse/domains/history/internal/log_message.hpp"

#include "hanse/domains/history/event_content.hpp"
#include "hanse/domains/history/internal/log_rows.hpp"

// These messages use channel 3 of `hanse.topics`. An answer repeats the `reader` and `number` of its question, and
// reader 0 is the log itself. Reader 1 fills its holes.
//
//   kind            body, and its meaning below it
//   0 ask           [0, 1, reader, number, cursor, page bytes, body offset, may skip, [[publisher, epoch], …], date]
//                   asks for the page after the cursor
//   1 answer        [1, 1, reader, number, [entry, …], [obstacle, …], body size, body offset, is skip, medium,
//                     [[publisher, epoch, seq], …]]
//                   the medium is 0 (memory), 1 (a disk) or 2 (a replica)
//   2 start ask     [2, 1, reader, number, history, began, ms since then]
//                   asks where a subscription begins
//   3 start answer  [3, 1, reader, number, is known, cursor]
//   4 news          [4, 1, publisher, epoch, seq]
//                   the sender has this event
//
// An ask lists up to 256 chains, and the answer says how far each is stored. An answer to reader 0 may give two marks
// for a chain. Its sender then has only the events between them. An *obstacle* is a range of events that the sender
// cannot hand over. To keep the causal order, the sender omits each entry that names one of these events as a
// dependency. Entries further on in its log may depend on them indirectly, so it sends those only if they were
// published by the `date` of the ask.
//
// An entry is `[publisher, epoch, first, last, parcel, nil / [secret, part of a large body]]`. A large body is genuine
// if it encodes to the event's capability with that secret. `domain_node::secrets` says which secret a publisher uses.
// An answer without entries has up to 4096 obstacles, `[publisher, epoch, first, last, nil / reason, time]`. Without a
// reason, the sender has these events, but they depend on another obstacle. The reasons are 0 `lost`, 1 `expired`, 2
// erased, 3 `refused` and 5 forgotten. In a skip, the obstacles are the ranges that replicas have.

namespace hanse::internal {

namespace {

/// A publisher has many chains, so it is named once: [since, [[publisher, first epoch, [epoch, seq, …]], …]].
void transfer_cursor(msgpack_writer& out, const topic_cursor& cursor) {
  std::map<identity, std::vector<std::uint64_t>> publishers;
  for (const auto& [chain, seq] : cursor.marks) {
    auto& numbers = publishers[chain.publisher];
    numbers.insert(numbers.end(), {chain.epoch, seq});
  }
  out.array(2);
  out.unsigned_integer(cursor.since_ms);
  out.array(publishers.size());
  for (const auto& [publisher, numbers] : publishers) {
    const auto first = cursor.first_epochs.find(publisher);
    write_array(out, publisher, first == cursor.first_epochs.end() ? 0 : first->second, numbers);
  }
}

void transfer_cursor(msgpack_reader& in, topic_cursor& cursor) {
  in.array_exactly(2);
  read_values(in, cursor.since_ms);
  for (auto left = in.array(log_chains_max); left > 0 && in.good(); --left) {
    identity publisher;
    std::uint64_t first_epoch = 0;
    std::vector<std::uint64_t> numbers;
    read_array(in, publisher, first_epoch, list_of(numbers, 2 * (log_chains_max - cursor.marks.size())));
    if (numbers.empty() || numbers.size() % 2 != 0) return in.fail(errc::bad_value);
    if (!cursor.marks.empty() && cursor.marks.rbegin()->first.publisher >= publisher)
      return in.fail(errc::not_canonical);
    if (first_epoch != 0) cursor.first_epochs[publisher] = first_epoch;
    for (std::size_t i = 0; i < numbers.size(); i += 2) {
      if (i > 0 && numbers[i] <= numbers[i - 2]) return in.fail(errc::not_canonical);
      cursor.marks.emplace_hint(cursor.marks.end(), chain_key{publisher, numbers[i]}, numbers[i + 1]);
    }
  }
}

template <class Cursor>
auto cursor_field(Cursor& cursor) {
  return [&cursor](auto& codec) { transfer_cursor(codec, cursor); };
}

void transfer_large(msgpack_writer& out, const large_body& large) {
  large.content.empty() ? out.nil() : write_array(out, large.secret, large.content);
}

void transfer_large(msgpack_reader& in, large_body& large) {
  if (in.nil()) return;
  read_array(in, large.secret, field(large.content, log_answer_bytes_max));
  if (large.content.empty()) in.fail(errc::not_canonical);
}

constexpr auto packed_entry_fields = [](auto& e, const auto& f) {
  f(e.range.chain.publisher, e.range.chain.epoch, e.range.first, e.range.last, field(e.parcel, parcel_size_max),
    [&large = e.large](auto& codec) { transfer_large(codec, large); });
};

constexpr auto obstacle_fields = [](auto& o, const auto& f) {
  f(o.range.chain.publisher, o.range.chain.epoch, o.range.first, o.range.last, field(o.gap, gap_forgotten),
    o.stored_ms);
};

constexpr auto chain_key_fields = [](auto& key, const auto& f) { f(key.publisher, key.epoch); };

constexpr auto log_message_fields = overloaded{
    [](is<log_ask> auto& m, const auto& f) {
      f(m.ticket.reader, m.ticket.number, cursor_field(m.from), field(m.page_bytes, log_page_bytes_max),
        field(m.body_offset, event_content_max), m.may_skip, list_of(m.receipts, log_receipts_max, chain_key_fields),
        m.free_until_ms);
    },
    [](is<log_answer> auto& m, const auto& f) {
      f(m.ticket.reader, m.ticket.number, list_of(m.page.entries, log_page_bytes_max / 128, packed_entry_fields),
        list_of(m.page.obstacles, log_obstacles_max, obstacle_fields), field(m.body_size, event_content_max),
        field(m.body_offset, event_content_max), m.is_skip, field(m.medium, log_medium::replica),
        list_of(m.receipts, log_receipts_max, chain_mark_fields));
    },
    [](is<log_start_ask> auto& m, const auto& f) {
      f(m.ticket.reader, m.ticket.number, field(m.history, UINT32_MAX), m.began_ms, m.waited_ms);
    },
    [](is<log_start_answer> auto& m, const auto& f) {
      f(m.ticket.reader, m.ticket.number, m.is_known, cursor_field(m.start));
    },
    [](is<log_notice> auto& m, const auto& f) { chain_mark_fields(m.watermark, f); },
    [](is<log_custody_request> auto& m, const auto& f) { chain_mark_fields(m.watermark, f); },
};

constexpr auto check_log_message = overloaded{
    [](const log_answer& m) {
      const auto has_range = [](const auto& x) { return x.range.first != 0 && x.range.first <= x.range.last; };
      if (!std::ranges::all_of(m.page.entries, has_range) || !std::ranges::all_of(m.page.obstacles, has_range))
        return errc::bad_value;
      const auto chain_of = [](const log_obstacle& o) { return o.range.chain; };
      return ascends(m.page.obstacles, chain_of) ? errc::none : errc::not_canonical;
    },
    [](const auto&) { return errc::none; },
};

} // namespace

bytes encode(const log_message& message) {
  return encode_message(message, {}, log_message_fields);
}

expected<log_message> decode_log_message(byte_view wire) {
  return decode_message<log_message>(wire, {}, log_message_fields, check_log_message);
}

} // namespace hanse::internal
