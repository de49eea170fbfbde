// One reliable stream at its sender: the messages that are not settled, and the timing of retransmissions.
// reliable_sender.cpp changes it. Not installed.
#pragma once

#include "hanse/protocols/unicast/internal/stream_key.hpp"
#include "hanse/protocols/unicast/reliable_unicast.hpp"

#include <deque>

namespace hanse::internal {

enum class out_state : std::uint8_t {
  queued,    ///< never transmitted
  in_flight, ///< transmitted, not known to have arrived
  held,      ///< the destination has it
  settled,   ///< confirmed or failed by the destination; leaves when it is at the front
  abandoned, ///< given up here; the destination must be told to skip it
};

struct out_message {
  std::shared_ptr<envelope> message; ///< null once settled or abandoned
  std::shared_ptr<const std::vector<causal_dep>>
      past; ///< captured at `send`; null: none, or already written into the message
  std::vector<std::uint32_t>
      unsettled;               ///< indices of live entries in `past`; at most one more than a message may carry
  std::uint32_t looked_at = 0; ///< the entries of `past` before this index were checked
  time_ms expires_ms = 0;
  time_ms accepted_ms = 0;
  std::uint32_t patience_ms = 0; ///< if it is patient, its ttl before that was raised
  time_ms sent_ms = 0;           ///< of the last transmission; before the first, of `send`
  time_ms link_ms = 0;           ///< by then, a link has got the last copy; 0: not known yet
  std::uint64_t order = 0;       ///< among all messages of its engine
  std::uint32_t size = 0;        ///< bytes of the body
  std::uint32_t charge = 0;      ///< bytes of the body and the captured past, which is what it costs to keep
  bool is_answer = false;        ///< answers and calls have a room each
  std::uint32_t transmissions = 0;
  out_state state = out_state::queued;
  bool was_on_link = false; ///< at the last timeout, so its ack may need until the next one

  bool live() const noexcept { return state <= out_state::held; }
};

/// Retransmission timeout of RFC 6298, in integers: srtt scaled by 8, rttvar by 4, as in Jacobson's own code.
struct rtt_estimate {
  std::uint32_t srtt8 = 0; ///< 0: nothing measured yet
  std::uint32_t rttvar4 = 0;
  std::uint32_t backoff = 0; ///< doublings since the last progress

  void sample(std::uint64_t rtt_ms) noexcept;
  std::uint32_t srtt_ms() const noexcept { return srtt8 / 8; }

  /// The timeout with backoff, within its limits, without jitter.
  std::uint32_t timeout_ms(const reliable_config& config) const noexcept;
};

struct out_stream : timed {
  stream_key key;
  identity node; ///< is charged for the stream and its messages; it had the destination when the stream began
  std::uint64_t epoch = 0;
  std::uint64_t base = 1;           ///< seq of messages.front()
  std::uint64_t next_tx = 1;        ///< the first seq that was not considered for transmission yet
  std::uint64_t transmitted = 0;    ///< the highest seq that was ever transmitted
  std::uint64_t acked = 0;          ///< all seq up to this are settled at the destination
  std::deque<out_message> messages; ///< base, base + 1, …
  std::size_t live = 0;             ///< messages that are neither settled nor abandoned
  std::size_t bytes = 0;            ///< charged for live messages
  std::size_t flight_bytes = 0;     ///< bytes of live bodies that were transmitted
  rtt_estimate rtt;
  path_window window, window_bytes;
  path_state path;
  time_ms path_ms = 0;    ///< when `path` was read
  time_ms heard_ms = 0;   ///< when the last ack came
  time_ms no_news_ms = 0; ///< when the last ack came that had nothing new
  time_ms proof_ms = 0;   ///< a copy that was sent then has arrived, so what was sent before and is missing is lost
  time_ms retry_at = 0;   ///< 0: nothing in flight
  time_ms expiry_at = 0;  ///< no live message expires earlier; 0: none
  time_ms idle_at = 0;    ///< when to close the stream if nothing is under way
  time_ms skip_sent_ms = 0;
  std::uint64_t skip_floor = 0; ///< of the last skip
  bool is_accepted = false;     ///< the destination has acknowledged something of this epoch
  bool is_silent = false;       ///< of a durable engine: it has given up a message, and no ack has come since
  bool skip_due = false;        ///< the destination may not know that messages below `base` will not come

  std::uint64_t own_changes = 0;    ///< changes of the stream's own entry in the context
  std::uint64_t snapshot_stamp = 0; ///< the number of other changes of the context when the snapshot was taken
  std::shared_ptr<const std::vector<causal_dep>> snapshot;
  bool snapshot_taken = false;

  std::uint64_t end() const noexcept { return base + messages.size(); }
  /// The end of the transmitted messages that acks can describe.
  std::uint64_t window_end() const noexcept { return std::min(next_tx, base + stream_window_max); }
  out_message& at(std::uint64_t seq) { return messages[static_cast<std::size_t>(seq - base)]; }
};

} // namespace hanse::internal
