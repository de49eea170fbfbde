// One reliable stream at its receiver: which messages are held, being marked, delivered or settled, and the stream's
// durable record. reliable_receiver.cpp changes it. Not installed.
#pragma once

#include "hanse/protocols/unicast/internal/stream_key.hpp"
#include "hanse/protocols/unicast/reliable_unicast.hpp"

#include <map>

namespace hanse::internal {

enum class in_state : std::uint8_t {
  none,      ///< not received
  held,      ///< received; waits for earlier ones or for its deps
  marking,   ///< released; its mark is being committed
  delivered, ///< handed to the engine
  settled,   ///< finished: nothing more will happen to it
};

/// How long the ack of a message that has been handled may wait, to save a signature.
enum class ack_urgency : std::uint8_t {
  at_once,
  with_next_message, ///< of the stream in the other direction, or after ack_delay_ms
  delayed,           ///< it holds up nothing, so it waits for ack_delay_ms
};

/// What survives a crash: everything up to `mark` was released. Of that, `open` was not known to be handled.
struct stream_record {
  std::uint64_t epoch = 0;
  std::uint64_t mark = 0;
  time_ms retain_until_ms = 0;       ///< messages up to the mark could be replayed until then
  std::vector<std::uint64_t> open;   ///< ascending, within stream_window_max below the mark
  std::vector<settled_error> errors; ///< ascending, in the same window
  friend bool operator==(const stream_record&, const stream_record&) = default;
};

bytes encode_record(const stream_record& r);
expected<stream_record> decode_record(byte_view value);
bytes encode_record_key(const stream_key& key);
expected<stream_key> decode_record_key(byte_view key);

struct in_stream : timed {
  stream_key key;
  account from;    ///< the node whose share this stream uses
  identity sender; ///< the node that sent its latest message
  std::uint64_t epoch = 0;
  std::uint64_t next = 1;                    ///< the next seq to release
  std::uint64_t settled = 0;                 ///< all up to this are settled
  std::uint64_t highest = 0;                 ///< the highest seq received
  std::map<std::uint64_t, envelope> pending; ///< held, by seq
  std::vector<settled_error> errors;         ///< ascending; errors that the sender may not have seen
  std::map<std::pair<std::uint64_t, std::uint64_t>, std::uint8_t>
      old_open; ///< messages of ended epochs that are still being handled, with their cost

  // what is durable, for answers to probes
  std::uint64_t durable_epoch = 0;
  std::uint64_t durable_next = 1;
  std::uint64_t needed_next = 1; ///< what must be durable before an answer is delivered without waiting for its mark

  time_ms retain_until_ms = 0;
  time_ms wake_at = 0;       ///< when to check the head again; 0: not at a certain time
  time_ms resume_at = 0;     ///< the same, because the window has moved
  time_ms ack_at = 0;        ///< when a delayed ack is due; 0: none
  time_ms replied_ms = 0;    ///< when it last released a reply
  std::uint32_t unacked = 0; ///< received since the last ack
  bool ack_now = false;
  ack_urgency urgency = ack_urgency::at_once; ///< of its last message
  bool ack_awaits_message = false; ///< an ack is due, and leaves with the next message in the other direction
  bool is_interactive = false;     ///< that direction's last message has followed a reply within interactive_gap_ms
  bool ack_queued = false;         ///< in the receiver's list for `flush`
  bool dirty_queued = false;       ///< in the receiver's list for the next commit
  bool stalled = false;            ///< its head waits for room, not for a dependency
  bool awaits_window = false;      ///< its head waits until `may_release` allows it
  std::optional<stream_key> waiting_on;     ///< the stream that its head depends on
  causal_dep awaited;                       ///< in that stream, or the last one that it has waited for
  time_ms awaited_since_ms = 0, ask_at = 0; ///< `ask_at`: when the source of `awaited` is asked for it
  bool began = false;                       ///< the beginning is known, from seq 1, a skip, or a record
  bool has_durable_engine = false;          ///< its engine stores the marks, so it has no record
  bool of_earlier_life = false;             ///< restored after a restart; retain_until_ms is by the clock from before

  /// The outbox number of the last message that was released to a durable engine, and that the engine will probably
  /// take. 0: only the engine knows.
  std::uint64_t number = 0;

  /// How the head waits. It describes an earlier head unless `has_waited`.
  struct head_wait {
    std::uint64_t epoch = 0, seq = 0;
    std::optional<causal_dep> given_way = {}; ///< this dep and those before it hold it up no more
    time_ms hold_until_ms = 0;                ///< for a lasting cause; 0: it has not waited for one
    std::uint64_t progress = 0;               ///< the `number` of that cause's stream when the time was set
  } head;

  bool has_waited() const noexcept { return head.seq == next && head.epoch == epoch; }

  in_state state(std::uint64_t seq) const noexcept;
  void set_state(std::uint64_t seq, in_state s) noexcept { slots_[seq % stream_window_max] = s; }

  /// What a message that is not handled yet costs in its sender's share.
  std::uint8_t& cost(std::uint64_t seq) noexcept { return costs_[seq % stream_window_max]; }
  std::uint8_t cost(std::uint64_t seq) const noexcept { return costs_[seq % stream_window_max]; }

  /// Whether there is a slot for seq: (settled, settled + stream_window_max].
  bool in_window(std::uint64_t seq) const noexcept { return seq > settled && seq - settled <= stream_window_max; }

  /// Whether `next` may be released or skipped. An ack and a record must keep every error that the sender may not have
  /// seen, and they reach back by stream_window_max.
  bool may_release() const noexcept {
    return in_window(next) && (errors.empty() || next < errors.front().seq + stream_window_max);
  }

  /// Settles seq, with an error unless `code` is errc::none, and advances `settled`. Precondition: in_window(seq).
  void settle(std::uint64_t seq, errc code);

  /// Begins a newer epoch of the sender and clears the slots. The caller must take out pending messages first.
  void restart(std::uint64_t new_epoch);

  /// Restores a record after a crash. Messages that were open are in doubt.
  void restore(const stream_record& r);

  stream_record record() const;

  /// Returns the state for the sender.
  unicast_ack make_ack() const;

  /// Whether anything but answers was released or skipped, and a crash would undo that.
  bool awaits_mark() const noexcept { return durable_epoch != epoch || durable_next < needed_next; }

  bool idle() const noexcept;

private:
  std::array<in_state, stream_window_max> slots_{}; ///< never `held`, which follows from `pending`
  std::array<std::uint8_t, stream_window_max> costs_{};
};

} // namespace hanse::internal
