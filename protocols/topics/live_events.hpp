// The events of one topic that the dissemination protocol carries at one node. It checks the parcels that arrive, and
// signs unreliable events. Order and repair are the job of the topic's log (domains/history). Sans-IO.
#pragma once

#include "hanse/protocols/dissemination/dissemination.hpp"
#include "hanse/protocols/topics/topic_event.hpp"

#include <variant>

namespace hanse {

/// The reliable events of a verified parcel, for the topic's log.
struct topic_parcel {
  identity topic, from;
  chain_range range;
  std::shared_ptr<const event_parcel> parcel;
};

/// Pass this parcel to the dissemination protocol.
struct live_broadcast {
  shared_bytes parcel;
};

/// A `topic_event` is an unreliable one, for the subscribers here.
using live_effects = std::vector<std::variant<topic_parcel, topic_event, live_broadcast>>;

/// Counts the events of a topic at one node. The topic's log adds the reliable events that it has stored.
struct multicast_stats {
  std::uint64_t published = 0, delivered = 0, duplicates = 0, invalid = 0, unauthorised = 0, forked = 0;
  std::uint64_t repaired = 0; ///< fetched from other logs
  std::size_t pending = 0;    ///< waiting for earlier events
};

/// Not thread-safe. Errors of peers are returned or counted, never thrown.
class live_events {
public:
  /// `verifier` must outlive the machine.
  live_events(const identity& topic, event_verifier& verifier, std::function<bool(const identity&)> may_publish)
      : topic_(topic), verifier_(verifier), may_publish_(std::move(may_publish)) {}

  /// Adds a publisher on this node, or begins its next chain. Error: `already_exists` (`epoch` has not risen).
  expected<unit> add_publisher(std::shared_ptr<event_signer> signer, std::uint64_t epoch);

  /// Queues an unreliable event. Errors: `not_found` (no such publisher), `too_long`, `queue_full`,
  /// `permission_denied`.
  expected<unit> publish(const identity& publisher, shared_bytes body);

  /// Signs the queued events in as few parcels as possible.
  void flush(time_ms now, live_effects& out);

  /// Takes a parcel from the dissemination protocol, which forwards it if the result is `fresh`.
  payload_verdict offer(const identity& from, const shared_bytes& wire, live_effects& out);

  /// The log has this event and all before it, so their parcels are not forwarded any more.
  void note_logged(const chain_mark& top);
  std::vector<chain_mark> marks() const; ///< of the recent chains

  /// Refuses the publisher's parcels from now on. Returns false if that is no news.
  bool note_fork(const identity& publisher, const fork_proof& proof);
  const std::map<identity, fork_proof>& forks() const noexcept { return forks_; }

  const multicast_stats& stats() const noexcept { return stats_; }

private:
  struct chain {
    std::uint64_t logged = 0;
    std::uint64_t unreliable_top = 0;
    std::uint64_t unreliable_window = 0; ///< bit i: unreliable_top - i was seen
  };
  struct own_publisher {
    std::shared_ptr<event_signer> signer;
    chain_mark top;
    std::vector<shared_bytes> queue = {};
  };

  chain* find_or_make(const chain_key& key);
  bool take_unreliable(topic_event event, live_effects& out);
  std::size_t seal(own_publisher& p, std::span<shared_bytes> bodies, time_ms now, live_effects& out);

  identity topic_;
  event_verifier& verifier_;
  std::function<bool(const identity&)> may_publish_;
  std::map<chain_key, chain> chains_;
  std::map<identity, own_publisher> publishers_;
  std::map<identity, fork_proof> forks_;
  multicast_stats stats_;
};

} // namespace hanse
