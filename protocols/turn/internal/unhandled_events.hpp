// The events that a durable engine has skipped, recorded by their places so that an operator can retry them from a log.
// Anybody who may publish can cause them, so these rows take no quota, and each publisher has a bounded share instead.
// What exceeds a bound is counted in a record without a topic and a publisher.
//
//   row_kind::index, 0xfa, cause, topic, publisher    [number, time, events, runs, fault]
//   row_kind::index, 0xfa, 0xff, number, epoch, last  [first]: a run of consecutive events
#pragma once

#include "hanse/protocols/topics/topic_cursor.hpp"
#include "hanse/protocols/turn/internal/turn_rows.hpp"
#include "hanse/protocols/wire/envelope.hpp"

namespace hanse::internal {

inline constexpr std::size_t unhandled_records_max = 256; ///< for each cause; a further one replaces the idlest
inline constexpr std::size_t unhandled_runs_max = 4096;   ///< of one record; a further one replaces the oldest

/// Each cause has its own records, so that a flood of refused events cannot displace those that have failed. The
/// numbers are stored.
enum class unhandled_cause : std::uint8_t {
  refused = 0,  ///< by the engine's access rule
  declined = 1, ///< they name no handler, or their handler has undone its turn on purpose
  failed = 2,   ///< their handler cannot decode them, keeps throwing, or has waited too long for quota
};

/// The record of the events that one publisher has published in one topic, and that were skipped for one cause.
struct unhandled_events {
  unhandled_cause cause = unhandled_cause::refused;
  identity topic = {}, publisher = {};
  std::uint64_t number = 0; ///< by which an operator names the record
  time_ms at_ms = 0;        ///< when the last event was skipped
  std::uint64_t count = 0, runs = 0;
  fault_body why = {}; ///< of the last event

  bool has_places() const { return !topic.is_none(); }
};

/// Says in a sentence what has happened to the events.
std::string sentence_about(const unhandled_events& record);

// All of these can fail with the errors of the disk. They write to the open turn.

expected<std::vector<unhandled_events>> scan_unhandled_events(const turn_rows& rows);
expected<std::vector<chain_range>> runs_of(const turn_rows& rows, const unhandled_events& record);
expected<bool> is_unhandled(const turn_rows& rows, const identity& topic, const chain_mark& event);

/// An event that is recorded already stays recorded once, with its new cause.
expected<unit> note_unhandled(turn_rows& rows, engine_header& header, const identity& topic, const chain_mark& event,
                              unhandled_cause cause, const error& why, std::uint64_t now_us);
expected<unit> note_handled(turn_rows& rows, const identity& topic, const chain_mark& event);

/// Erases the record with this number. Error: `not_found`.
expected<unit> drop_unhandled(turn_rows& rows, std::uint64_t number);

} // namespace hanse::internal
