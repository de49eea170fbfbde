// Publishes in a topic. An event goes into the node's log first, and leaves the node only when it is durable
// there. So a durable engine that repeats an event after a crash never doubles it.
#pragma once

#include "hanse/domains/history/internal/log_context.hpp"
#include "hanse/protocols/wire/call_header.hpp"

#include <deque>

namespace hanse::internal {

/// While no replica takes its events, a log holds so many times capacity::kept_event_bytes beyond its share.
inline constexpr std::size_t unkept_factor = 8;
inline constexpr time_ms log_receipt_ms = 10'000; ///< how long a node without a disk waits for one that has a disk

/// The most bytes of events that a node holds for absent replicas.
std::size_t unkept_bytes_max(const log_host& host);

struct log_publication {
  shared_bytes body;
  large_body large = {};
  identity sender = {};
  outbox_position position = {}; ///< if the sender is a durable engine
  publication_done done = {};    ///< may be empty
};

/// Not thread-safe.
class log_publishing {
public:
  explicit log_publishing(log_context& context) : context_(context) {}

  /// Queues an event. After an error, `done` is not called. Errors: `too_long`, `queue_full`.
  expected<unit> add(const std::shared_ptr<event_signer>& signer, log_publication& p, const topic_log& log);

  /// Signs the queued events in as few parcels as possible, and appends them.
  void seal(topic_log& log, time_ms now);

  /// Another log has got this far in a chain. If that is further than this node has published, the chain ends.
  void note_claim(const chain_mark& top);

  /// Another node has these events on its disk, or in its memory if the topic has no replica.
  void note_receipt(const chain_range& range);

  /// Reports the events that are on a disk now.
  void confirm(const topic_log& log, time_ms now);

  void fail(const error& why);

  /// Whether this node still appends to the chain. Nobody else can know more of it.
  bool is_open(const chain_key& chain) const;
  std::vector<chain_key> open_chains() const; ///< those that lack a receipt

  std::uint64_t unreceived_events() const;
  bool awaits_receipts(const topic_log& log) const;
  bool is_idle() const noexcept { return queued_bytes_ == 0 && awaited_.empty(); }
  time_ms next_timer() const { return awaited_.empty() ? UINT64_MAX : awaited_.front().deadline_ms; }

private:
  struct queued {
    log_publication p;
    bool is_repeated = false;
  };
  struct own_chain {
    std::shared_ptr<event_signer> signer;
    chain_mark top = {};
    std::optional<digest> tip = {};
    std::uint64_t received = 0; ///< see `note_receipt`
    bool is_shadowed = false;   ///< another log claims more of it than there is
    std::deque<queued> queue = {};
  };
  struct awaited {
    chain_mark event;
    publication_done done;
    time_ms deadline_ms = 0;
  };

  void seal_parcel_of(own_chain& c, std::vector<chain_mark>& heads, topic_log& log, time_ms now);
  bool is_own_log_enough() const;

  log_context& context_;
  std::map<identity, own_chain> publishers_;
  std::map<identity, std::uint64_t> senders_; ///< as in the log, for what is queued
  std::size_t queued_bytes_ = 0;
  std::deque<awaited> awaited_;
};

} // namespace hanse::internal
