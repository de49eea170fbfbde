// What releases up to 0.10 have stored about topics without a log. It moves into the logs, except for unread events,
// which were stored without their signatures. actors/migrations has the functions.
#pragma once

#include "hanse/actors/base/messages.hpp"
#include "hanse/domains/history/internal/log_entry.hpp"

namespace hanse::internal {

inline constexpr std::array<std::string_view, 4> unlogged_tables{"topic-parcel", "topic-unlogged", "topic-chain",
                                                                 "topic-unread"};

/// Not thread-safe.
class unlogged_events {
public:
  /// Reads a row of those tables. An unread event expires after a week. Errors: those of msgpack_reader.
  expected<unit> restore(const record& row, const identity& self, time_ms now);

  bool has_entries(const identity& topic) const { return for_logs_.contains(topic); }

  /// Returns the events of a topic, and then a gap for each chain of which the number of the last event is known.
  std::vector<entry_ptr> entries_of(const identity& topic) const;

  /// Returns the events that subscribers had not read at a clean stop, in their order.
  std::vector<topic_delivery> unread_of(const identity& topic) const;

  /// These return the writes that erase rows: of a topic's entries, also of its unread events, and of expired events.
  std::vector<record> forget_entries(const identity& topic);
  std::vector<record> forget(const identity& topic);
  std::vector<record> take_expired() { return std::exchange(expired_, {}); }

private:
  struct for_log {
    std::map<std::uint64_t, entry_ptr> events; ///< by their order
    std::vector<entry_ptr> gaps;
    std::vector<record> erasures;
  };

  expected<unit> restore_parcel(const record& row, const identity& topic, std::uint64_t number);
  expected<unit> restore_unread(const record& row, const identity& topic, std::uint64_t number, time_ms now);

  std::map<identity, for_log> for_logs_;
  std::map<identity, std::map<std::uint64_t, std::pair<topic_delivery, record>>> unread_; ///< with their erasures
  std::vector<record> expired_;
};

} // namespace hanse::internal
