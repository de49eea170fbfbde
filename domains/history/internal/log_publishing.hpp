// Publishes in a kept topic. An event goes into the node's log first, and leaves the node only when it is durable
// there. So a durable engine that repeats an event after a crash never doubles it.
#pragma once

#include "hanse/domains/history/internal/log_context.hpp"
#include "hanse/protocols/wire/call_header.hpp"

#include <deque>

namespace hanse::internal {

/// A tail holds so many times its usual size while no replica takes its events.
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

  /// The machine's clock was set ahead. Queues an event that `corrects_dates` in each chain that no replica has
  /// confirmed.
  void note_clock_step(time_ms step_ms, const topic_log& log);

  /// Another node has these events on its disk.
  void note_receipt(const chain_range& range);

  /// Reports the events that are on a disk now.
  void confirm(const topic_log& log, time_ms now);

  void fail(const error& why);

  /// Whether this node still appends to the chain. Nobody else can know more of it.
  bool is_open(const chain_key& chain) const;
  std::vector<chain_key> open_chains() const;

  bool awaits_receipts(const topic_log& log) const;
  bool is_idle() const noexcept { return queued_bytes_ == 0 && awaited_.empty(); }
  time_ms next_timer() const { return awaited_.empty() ? UINT64_MAX : awaited_.front().deadline_ms; }

private:
  struct queued {
    log_publication p;
    bool is_repeated = false;
    bool is_correction = false;
  };
  struct own_chain {
    std::shared_ptr<event_signer> signer;
    chain_mark top = {};
    std::optional<digest> tip = {};
    time_ms published_ms = 0;   ///< of the last event, by the present clock
    std::uint64_t received = 0; ///< by a node with a disk
    bool is_shadowed = false;   ///< another log claims more of it than there is
    std::deque<queued> queue = {};
  };
  struct awaited {
    chain_mark event;
    publication_done done;
    time_ms deadline_ms = 0;
  };

  void seal_parcel_of(own_chain& c, std::vector<chain_mark>& heads, topic_log& log, time_ms now);
  bool is_own_log_enough(const topic_log& log) const;

  log_context& context_;
  std::map<identity, own_chain> publishers_;
  std::map<identity, std::uint64_t> senders_; ///< as in the log, for what is queued
  std::size_t queued_bytes_ = 0;
  std::deque<awaited> awaited_;
};

} // namespace hanse::internal
