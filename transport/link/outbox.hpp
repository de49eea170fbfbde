// The queue of messages for one link. It batches messages for one signature, and lets small
// messages overtake large ones from others. While both kinds share the link, large ones are paced (send_window.hpp).
// Messages for a node without a link wait in the pool (pool.hpp).
#pragma once

#include "hanse/protocols/wire/message_batch.hpp"
#include "hanse/transport/link/outbound.hpp"
#include "hanse/transport/link/send_window.hpp"

#include <deque>
#include <functional>
#include <map>

namespace hanse {

inline constexpr std::size_t outbox_bytes_max = 64 << 20; ///< bytes that wait for a link; more are refused
/// Bytes of messages under one signature. With more, a small message waits longer behind large ones; with less, signing
/// costs more. So the target stays at its minimum while the link is shared, and then grows again.
inline constexpr std::size_t payload_target_min = 144 * 1024, payload_target_max = 576 * 1024;
inline constexpr std::size_t payload_growth_divisor = 64;  ///< bytes that are sent until the target grows by one
inline constexpr std::size_t bulk_message_min = 16 * 1024; ///< bytes of a message that others may overtake
inline constexpr time_us shared_by_request_us = 2'000'000; ///< how long pacing lasts after a small request or answer
/// The same after a small one-way message. It is short, so that heartbeats do not slow down every transfer.
inline constexpr time_us shared_by_other_us = 100'000;

class outbox {
public:
  /// Adds messages at the end. Returns those for which there is no room.
  std::vector<outbound> push(std::vector<outbound> messages, time_us now);

  /// Signs a batch of messages and sends it. Then it asks for the receipt, unless that is 0. The key is that of the
  /// first message's source.
  using sender = std::function<expected<unit>(const key_pair&, std::span<const message_burst>, std::uint64_t receipt)>;

  /// Passes the next messages to `send`, as many as fit into one payload of at most `room` bytes. Returns their number,
  /// or 0 if nothing may be sent now. In that case, call it again after each receipt, and every few seconds.
  /// Small and large messages take turns. Messages from one source to one destination stay in order, except that
  /// acks overtake reliable messages. A patient message that has expired here begins its life again.
  /// Errors: those of `send`; the messages stay in the queue.
  expected<std::size_t> send_next(std::size_t room, time_us now, const sender& send);

  /// Lets a batch have messages of several sources from now on, because the peer reads delegations.
  void mix_sources() noexcept { sources_max_ = batch_sources_max; }

  void confirmed(std::uint64_t receipt, time_us now) { window_.confirmed(receipt, now); }

  /// Lets large messages go without waiting for receipts, because the link is about to close.
  void stop_pacing() noexcept { shared_until_ = 0; }

  /// Takes back everything that was not sent.
  std::vector<outbound> take_all();

  bool empty() const noexcept { return size_ == 0; }
  std::size_t size() const noexcept { return size_; }        ///< messages
  time_ms oldest_ms() const noexcept;                        ///< the earliest `posted_ms`; UINT64_MAX if it is empty
  std::size_t size_bytes() const noexcept { return bytes_; } ///< as queue_cost counts them

private:
  struct batch {
    std::vector<outbound> messages;
    std::uint64_t after = 0; ///< for bulk: how many quick batches must go first, as they may contain the same pair
  };
  /// The send queue of one traffic class, quick or bulk.
  struct lane {
    std::deque<batch> batches; ///< in order of arrival, none empty
    std::size_t gone = 0;      ///< messages of the first batch that were sent
    std::uint64_t done = 0;    ///< batches that were sent or taken back
  };
  using pair = std::pair<identity, identity>; ///< source, destination

  void note_small(const envelope& message, time_us now);
  bool is_bulk(const outbound& m) const;
  void remove(lane& from, std::size_t count); ///< messages or bursts

  lane quick_, bulk_;
  std::vector<message_burst> payload_; ///< the messages of the payload that is being sent; a member to keep its memory
  struct bulk_count {
    std::size_t all = 0, unreliable = 0;
  };
  std::map<pair, bulk_count> bulk_pairs_; ///< the pairs with messages in `bulk_`, and how many
  pair last_bulk_;                        ///< of the last large message
  bool bulk_next_ = false;
  time_us shared_until_ = 0;
  send_window window_;
  std::size_t payload_target_ = payload_target_min;
  std::size_t sources_max_ = 1; ///< in one batch
  std::size_t size_ = 0;
  std::size_t bytes_ = 0;
};

} // namespace hanse
