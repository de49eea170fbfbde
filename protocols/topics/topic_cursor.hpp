// Places in a topic: chains, the cursor of a subscriber, and the gaps that it can meet.
#pragma once

#include "hanse/protocols/wire/envelope.hpp"

#include <map>

namespace hanse {

/// The events of one publisher between two restarts are a chain. After a restart, it begins another chain with a higher
/// epoch. So a publisher whose disk was restored never gives a number to two events.
struct chain_key {
  identity publisher;
  std::uint64_t epoch = 0;
  friend auto operator<=>(const chain_key&, const chain_key&) = default;
};

/// A watermark: a position in a chain. It stands for all events up to it.
struct chain_mark {
  chain_key chain;
  std::uint64_t seq = 0;
  friend auto operator<=>(const chain_mark&, const chain_mark&) = default;
};

/// Events `first`..`last` of a chain.
struct chain_range {
  chain_key chain;
  std::uint64_t first = 0;
  std::uint64_t last = 0;
  friend auto operator<=>(const chain_range&, const chain_range&) = default;
};

/// The most earlier events that a subscriber may ask for. It stands for all.
inline constexpr std::uint32_t topic_history_max = 1'000'000;

/// With more chains, a cursor or a log forgets the oldest ones of the publisher that has most.
inline constexpr std::size_t cursor_chains_max = 8192;

/// Stands for ended chains that a subscriber has read whole. A log finds them again: they are its oldest chains that
/// the cursor does not name.
struct folded_chains {
  std::uint64_t count = 0;
  std::uint64_t last_epoch = 0; ///< the highest among them
  std::uint64_t checksum = 0;   ///< of their last events
  friend bool operator==(const folded_chains&, const folded_chains&) = default;
};

/// Says which events of a topic a subscriber has had. It means the same at every node. `topic_cursor{topic}` is the
/// beginning of the topic.
struct topic_cursor {
  identity topic = {};
  /// Set until the subscriber has got its first position, and in cursors of release 0.10. A chain without a mark then
  /// begins at this time.
  time_ms since_ms = 0;
  std::map<chain_key, std::uint64_t> marks = {};
  std::map<identity, std::uint64_t> first_epochs = {}; ///< a publisher's earlier chains count as read
  folded_chains folded = {};

  /// Returns the last event of a chain that was read, or 0.
  std::uint64_t mark_of(const chain_key& chain) const;

  /// Whether the cursor is past this event.
  bool covers(const chain_key& chain, std::uint64_t seq, time_ms published_ms) const;

  /// Moves the cursor past this event.
  void pass(const chain_key& chain, std::uint64_t seq);

  friend bool operator==(const topic_cursor&, const topic_cursor&) = default;
};

/// Returns one line of text, to store the cursor. Layout: topic_cursor.cpp.
std::string to_string(const topic_cursor& cursor);

/// Error: `bad_value`.
expected<topic_cursor> parse_topic_cursor(std::string_view text);

/// Why a subscriber will never get some events. The numbers are stored and sent.
enum class gap_reason : std::uint8_t {
  lost = 0,       ///< no node that can be reached has them
  expired = 1,    ///< they have exceeded the retention of all logs, or were erased
  refused = 3,    ///< their publisher may not publish, has forked, or fails the subscriber's rules
  no_handler = 6, ///< they fit no handler of the subscriber; this number is never sent
};

std::string_view to_string(gap_reason reason) noexcept;

/// Events that a subscriber will never get.
struct topic_gap {
  identity topic;
  chain_range lost;
  gap_reason reason = gap_reason::lost;
};

/// How much of a topic a keeper holds. An event goes when either bound is exceeded.
struct topic_retention {
  static constexpr std::uint64_t unlimited = wire_number_max;

  time_ms age_ms = 400ULL * 24 * 3'600'000; ///< counts from the event's arrival at the keeper
  std::uint64_t size_bytes = 1 << 30;       ///< beyond it, the publisher that holds most loses its oldest events
  friend bool operator==(const topic_retention&, const topic_retention&) = default;
};

namespace internal {
/// Logs tell two kinds of expired events apart from the others, because they must not fetch those again. Release 0.10
/// has also stored the numbers 4 and 7.
inline constexpr gap_reason gap_erased{2}, gap_forgotten{5}, gap_reason_stored_max{7};

/// Returns the reason that a subscriber gets for one that a log has.
gap_reason reported_reason(gap_reason stored) noexcept;

/// Returns the oldest chain of the publisher that has most in a map by chains, and how many that publisher has.
template <class Map>
std::pair<typename Map::iterator, std::size_t> most_crowded(Map& chains) {
  std::pair<typename Map::iterator, std::size_t> most{chains.end(), 0};
  for (auto first = chains.begin(), next = first; first != chains.end(); first = next) {
    std::size_t count = 0;
    for (; next != chains.end() && next->first.publisher == first->first.publisher; ++next) ++count;
    if (count > most.second) most = {first, count};
  }
  return most;
}
} // namespace internal

} // namespace hanse
