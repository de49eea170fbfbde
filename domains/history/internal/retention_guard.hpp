// The rule for dropping events, for tails and replicas alike. A log may drop an event if no replica's retention covers
// it, or if a replica that keeps it at least as long as any other has confirmed it.
#pragma once

#include "hanse/protocols/topics/topic_cursor.hpp"

namespace hanse::internal {

/// Knows which events of a log other replicas still need. It keeps their receipts only in memory, because a replica may
/// end or lose its disk while this node is off. Not thread-safe.
class retention_guard {
public:
  /// Sets the retentions of the other replicas and of this log. A tail has no `own`.
  /// A retention that is still among the longest keeps its receipts.
  void set_retentions(const std::vector<topic_retention>& others, const std::optional<topic_retention>& own);

  /// Whether this log owes its events to a replica with this retention. If one retention has the highest age and
  /// another one the largest size, it owes them to both.
  bool is_longest(const topic_retention& retention) const;

  /// Returns whether the receipt settles more than the earlier ones.
  bool note_receipt(const topic_retention& of_giver, const chain_mark& watermark);
  void forget_receipts();
  void forget_receipts(const chain_key& chain);

  /// Returns until when an event is owed, or 0.
  time_ms owed_until(const chain_mark& event, time_ms stored_ms) const;

  /// Whether a replica with this retention has yet to confirm the event.
  bool awaits(const topic_retention& retention, const chain_mark& event) const;

private:
  /// A retention that no other one includes, and how far its replicas have confirmed each chain.
  struct replica_progress {
    topic_retention retention;
    std::map<chain_key, std::uint64_t> confirmed = {};

    bool awaits(const chain_mark& event) const;
  };

  std::vector<replica_progress> creditors_;
};

} // namespace hanse::internal
