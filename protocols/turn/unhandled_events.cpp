// See internal/unhandled_events.hpp.
#include "hanse/protocols/turn/internal/unhandled_events.hpp"

#include "hanse/protocols/routing/local_messages.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"

#include <format>

namespace hanse::internal {
namespace {

constexpr std::array unhandled_causes{unhandled_cause::refused, unhandled_cause::declined, unhandled_cause::failed};

std::string records_prefix(unhandled_cause cause) {
  return row_key(row_kind::index, "\xfa", std::string(1, static_cast<char>(cause)));
}

std::string record_row(const unhandled_events& record) {
  auto row = records_prefix(record.cause);
  if (record.has_places()) row.append(as_text(record.topic.wire())).append(as_text(record.publisher.wire()));
  return row;
}

std::string runs_prefix(const unhandled_events& record) {
  return row_key(row_kind::index, "\xfa\xff", sortable(record.number));
}

std::string run_row(const unhandled_events& record, const chain_mark& last) {
  return runs_prefix(record) + sortable(last.chain.epoch) + sortable(last.seq);
}

/// The result counts no events if there is no such row.
expected<unhandled_events> read_record(const turn_rows& rows, unhandled_events record) {
  HANSE_TRY(const auto stored, rows.get(record_row(record)));
  if (stored.empty()) return record;
  byte_view why;
  msgpack_reader in{stored};
  read_array(in, record.number, record.at_ms, record.count, record.runs, field(why, codec_size_max));
  HANSE_CHECK(in.finish());
  HANSE_TRY(record.why, decode_fault(why));
  return record;
}

void write_record(turn_rows& rows, const unhandled_events& r) {
  rows.turn[record_row(r)] =
      r.count == 0 ? bytes{} : encode_array(r.number, r.at_ms, r.count, r.runs, hanse::encode(r.why));
}

expected<std::vector<unhandled_events>> scan_records(const turn_rows& rows, unhandled_cause cause) {
  const auto prefix = records_prefix(cause);
  HANSE_TRY(const auto stored, rows.scan(prefix));
  std::vector<unhandled_events> all;
  for (const auto& [row, value] : stored) {
    unhandled_events named{cause};
    if (const auto names = as_byte_view(row).subspan(prefix.size()); !names.empty()) {
      HANSE_TRY(named.topic, identity::decode_unchecked(names.first(names.size() / 2)));
      HANSE_TRY(named.publisher, identity::decode_unchecked(names.subspan(names.size() / 2)));
    }
    HANSE_TRY(auto record, read_record(rows, named));
    if (record.count != 0) all.push_back(std::move(record)); // a reader of the disk may meet a commit in between
  }
  return all;
}

/// Returns up to `limit` runs that end at the event `from` or later, oldest first.
expected<std::vector<chain_range>> scan_runs(const turn_rows& rows, const unhandled_events& record,
                                             const chain_mark& from, std::size_t limit) {
  const auto prefix = runs_prefix(record);
  HANSE_TRY(const auto stored, rows.scan(prefix, run_row(record, from), limit));
  std::vector<chain_range> runs;
  for (const auto& [row, value] : stored) {
    const auto last = std::string_view{row}.substr(prefix.size());
    HANSE_TRY(const auto first, only_number_in(value));
    runs.push_back({{record.publisher, from_sortable(last)}, first, from_sortable(last.substr(last.size() / 2))});
  }
  return runs;
}

void add_run(turn_rows& rows, unhandled_events& record, const chain_range& run) {
  if (run.first > run.last) return;
  rows.turn[run_row(record, {run.chain, run.last})] = encode_array(run.first);
  record.count += run.last - run.first + 1;
  ++record.runs;
}

void erase_run(turn_rows& rows, unhandled_events& record, const chain_range& run) {
  rows.turn[run_row(record, {run.chain, run.last})] = {};
  record.count -= run.last - run.first + 1;
  --record.runs;
}

expected<unit> erase_record(turn_rows& rows, unhandled_events record) {
  HANSE_TRY(const auto runs, runs_of(rows, record));
  for (const auto& run : runs) erase_run(rows, record, run);
  rows.turn[record_row(record)] = {};
  return ok();
}

/// Where an event is recorded.
struct recorded_event {
  unhandled_events record;
  chain_range run;
};

expected<std::optional<recorded_event>> find_recorded(const turn_rows& rows, const identity& topic,
                                                      const chain_mark& event) {
  for (const auto cause : unhandled_causes) {
    HANSE_TRY(auto record, read_record(rows, {cause, topic, event.chain.publisher}));
    if (record.count == 0) continue;
    HANSE_TRY(const auto next, scan_runs(rows, record, event, 1));
    if (!next.empty() && next.front().chain == event.chain && next.front().first <= event.seq)
      return std::optional{recorded_event{std::move(record), next.front()}};
  }
  return std::optional<recorded_event>{};
}

expected<unit> add_event(turn_rows& rows, unhandled_events& record, const chain_mark& event) {
  chain_range run{event.chain, event.seq, event.seq};
  HANSE_TRY(const auto before, rows.get(run_row(record, {event.chain, event.seq - 1})));
  if (!before.empty()) {
    HANSE_TRY(run.first, only_number_in(before));
    erase_run(rows, record, {event.chain, run.first, event.seq - 1});
  }
  add_run(rows, record, run);
  return ok();
}

/// Makes room for one more record. Returns the number of events whose places it has erased.
expected<std::uint64_t> trim_records(turn_rows& rows, unhandled_cause cause) {
  HANSE_TRY(auto all, scan_records(rows, cause));
  std::erase_if(all, std::not_fn(&unhandled_events::has_places));
  if (all.size() < unhandled_records_max) return std::uint64_t{0};
  const auto& idlest = *std::ranges::min_element(all, {}, &unhandled_events::at_ms);
  HANSE_CHECK(erase_record(rows, idlest));
  return idlest.count;
}

/// Returns the number of events whose places it has erased.
expected<std::uint64_t> trim_runs(turn_rows& rows, unhandled_events& record) {
  if (record.runs <= unhandled_runs_max) return std::uint64_t{0};
  const auto count_before = record.count;
  HANSE_TRY(const auto oldest, scan_runs(rows, record, {}, record.runs - unhandled_runs_max));
  for (const auto& run : oldest) erase_run(rows, record, run);
  return count_before - record.count;
}

} // namespace

std::string sentence_about(const unhandled_events& record) {
  const auto* what = record.cause == unhandled_cause::refused    ? "the engine's rule has refused"
                     : record.cause == unhandled_cause::declined ? "no handler has taken"
                                                                 : "the engine has failed on";
  if (!record.has_places())
    return std::format("{} {} earlier events, which cannot be retried because newer ones have displaced their record",
                       what, record.count);
  return std::format("{} {} events in the topic {}; the last one: {}", what, record.count, to_string(record.topic),
                     to_string(error{record.why.code, record.why.detail}));
}

expected<std::vector<unhandled_events>> scan_unhandled_events(const turn_rows& rows) {
  std::vector<unhandled_events> all;
  for (const auto cause : unhandled_causes) {
    HANSE_TRY(auto some, scan_records(rows, cause));
    all.append_range(std::move(some));
  }
  return all;
}

expected<std::vector<chain_range>> runs_of(const turn_rows& rows, const unhandled_events& record) {
  return scan_runs(rows, record, {}, SIZE_MAX);
}

expected<bool> is_unhandled(const turn_rows& rows, const identity& topic, const chain_mark& event) {
  HANSE_TRY(const auto found, find_recorded(rows, topic, event));
  return found.has_value();
}

expected<unit> note_unhandled(turn_rows& rows, engine_header& header, const identity& topic, const chain_mark& event,
                              unhandled_cause cause, const error& why, std::uint64_t now_us) {
  const auto open = [&](const unhandled_events& named) -> expected<unhandled_events> {
    HANSE_TRY(auto record, read_record(rows, named));
    if (record.number == 0) record.number = header.next_number(now_us);
    record.at_ms = now_us / 1000;
    record.why = fault_of(why);
    return record;
  };
  HANSE_TRY(const auto earlier, find_recorded(rows, topic, event));
  HANSE_TRY(auto record, open({cause, topic, event.chain.publisher}));
  if (earlier && earlier->record.cause == cause) {
    write_record(rows, record);
    return ok();
  }
  if (earlier) HANSE_CHECK(note_handled(rows, topic, event));
  HANSE_TRY(const auto of_others, record.count == 0 ? trim_records(rows, cause) : std::uint64_t{0});
  HANSE_CHECK(add_event(rows, record, event));
  HANSE_TRY(const auto of_its_own, trim_runs(rows, record));
  write_record(rows, record);
  if (of_others + of_its_own == 0) return ok();
  HANSE_TRY(auto displaced, open({cause}));
  displaced.count += of_others + of_its_own;
  write_record(rows, displaced);
  return ok();
}

expected<unit> note_handled(turn_rows& rows, const identity& topic, const chain_mark& event) {
  HANSE_TRY(auto found, find_recorded(rows, topic, event));
  if (!found) return ok();
  auto& [record, run] = *found;
  erase_run(rows, record, run);
  add_run(rows, record, {run.chain, run.first, event.seq - 1});
  add_run(rows, record, {run.chain, event.seq + 1, run.last});
  write_record(rows, record);
  return ok();
}

expected<unit> drop_unhandled(turn_rows& rows, std::uint64_t number) {
  HANSE_TRY(const auto all, scan_unhandled_events(rows));
  const auto found = std::ranges::find(all, number, &unhandled_events::number);
  if (found == all.end()) return error{errc::not_found, std::format("no record of events has the number {}", number)};
  return erase_record(rows, *found);
}

} // namespace hanse::internal
