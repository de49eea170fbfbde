// How a node that joins a topic reads earlier events: which archive, which segments, and which of their events come
// before those that it gets by multicast. topic_archive.hpp is the other side. Sans-IO: the host fetches the segments.
//
// The order stays causal. By multicast, the node gets the events above its *marks* of the chains, and all events that
// depend on one of those. All other events in the archive come before them, in the archive's order, which was an order
// of delivery. A chain without a mark is either over, so that all its events come before, or new.
#pragma once

#include "hanse/domains/released/topic_archive.hpp"

#include <functional>

namespace hanse {

inline constexpr std::size_t archive_answers_max = 9; ///< the own archive, and eight others

struct archive_reader_stats {
  std::uint64_t lost = 0;    ///< events in segments that could not be fetched
  std::uint64_t refused = 0; ///< events that their publisher may not publish or did not sign
};

/// Reads for one subscriber. Not thread-safe.
///
/// Use: call `offer` for each answer. While `next` returns a segment, fetch it and call `take`, or `lose` if that
/// fails. Then call `finish`. Finally, leave the events that `given` describes out of the multicast.
class archive_reader {
public:
  /// `wanted`: how many events the subscriber gets in total, `have` of them in another way. `verifier` must outlive the
  /// reader.
  archive_reader(const identity& topic, event_verifier& verifier,
                 std::function<bool(const identity& publisher)> may_publish, std::uint32_t wanted, std::size_t have,
                 const std::vector<chain_mark>& marks);

  /// Adds an answer. The one with the most events is read; if its first segment cannot be fetched, the next one. Offer
  /// all answers before the first `take` or `lose`.
  void offer(const identity& from, archive_answer answer);
  std::uint64_t offered() const noexcept { return offers_.empty() ? 0 : offers_.back().second.events(); }

  /// Notes events that an archive knows of but does not have, for `missed`.
  void note(const archive_loss& loss);

  /// The node whose archive is read. Precondition: an answer with events was offered.
  const identity& source() const noexcept { return offers_.back().first; }

  /// The segment to fetch now.
  std::optional<eris_capability> next() const;

  /// Reads the bytes of the segment `next`, and returns events for the subscriber in order. If at most join_history_max
  /// events are wanted, `finish` returns them, because only then the latest ones are known. Errors: those of
  /// decode_archive_segment; the segment's events are lost.
  expected<std::vector<topic_event>> take(const shared_bytes& segment);

  /// The segment `next` cannot be fetched, or is invalid.
  void lose();

  /// Returns the remaining events.
  std::vector<topic_event> finish();

  /// Events that were returned and may also come by multicast: for each chain, all up to this number.
  const std::map<chain_key, std::uint64_t>& given() const noexcept { return given_; }

  /// How many events the subscriber lacks between those that were returned and those that come by multicast.
  std::uint64_t missed() const;

  const archive_reader_stats& stats() const noexcept { return stats_; }

private:
  std::vector<topic_event> read(const archive_segment& segment);
  void read_run(const event_parcel& parcel, const archive_run& run, std::vector<topic_event>& events);
  bool is_delivered_live(const chain_key& chain, std::uint64_t seq) const;
  bool comes_before(const topic_event& e);
  void begin();

  identity topic_;
  event_verifier& verifier_;
  std::function<bool(const identity&)> may_publish_;
  std::uint64_t wanted_, have_;
  std::map<chain_key, std::uint64_t> marks_;
  std::map<chain_key, std::uint64_t> anyway_from_; ///< of chains without a mark: from here on by multicast
  std::map<chain_key, std::uint64_t> given_;       ///< of chains without a mark: returned up to here
  std::map<chain_key, std::uint64_t> read_; ///< up to here; after a restart, an archive may contain an event twice
  std::vector<std::pair<identity, archive_answer>> offers_; ///< ascending by events; the last one is read
  std::map<chain_key, std::uint64_t> lost_ends_;            ///< these events exist, but an archive has lost them
  std::uint64_t holes_ = 0;                                 ///< events that the chains in `read_` have skipped
  std::size_t at_ = 0;
  std::deque<topic_event> latest_; ///< if few events are wanted: the latest ones so far
  archive_reader_stats stats_;
};

} // namespace hanse
