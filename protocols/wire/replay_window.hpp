// Delivers unreliable messages at most once: remembers the ids of each (source, destination), and a floor across
// restarts. Messages of reliable streams are repeated under the same id, so reliable_unicast.hpp detects their replays.
// This is IPsec's anti-replay window (RFC 4303 section 3.4.3) with a list of ids instead of bits. Ids are microseconds,
// so 1024 bits would span only a millisecond, and messages that were reordered by more would be refused.
#pragma once

#include "hanse/protocols/wire/quota.hpp"

#include <unordered_map>

namespace hanse {

inline constexpr std::size_t replay_window_size = 1024;         ///< ids remembered per pair: at least half of it
inline constexpr std::size_t replay_window_small = 32;          ///< the same, once replay_ids_max is reached
inline constexpr std::uint64_t replay_mark_step_us = 2'000'000; ///< how far a mark lies ahead: a write a second
/// The same for ids that are ahead of the clock, as after a restart: each further one takes them ahead by so much.
inline constexpr std::uint64_t replay_mark_reserve_us = 500'000;

/// The floor after a start, given the highest mark that was ever stored: at most now + clock_skew_max_ms. A higher mark
/// stems from a time when the clock was wrong. All ids that were accepted at the correct time are below the result, and
/// peers can rise above it. The store must keep the highest mark, so that one start with a slow clock does not lower
/// it.
message_id floor_at_start(message_id durable_mark, time_ms now) noexcept;

/// What to do with a message that was not refused.
enum class replay_verdict : std::uint8_t {
  fresh, ///< not seen before, and recorded now: deliver it
  wait,  ///< above the durable mark, not recorded: write `mark_to_persist()`, call `persisted`, then try again
};

/// Refuses every message that was seen before, even before a restart. One per node; not thread-safe.
///
/// A durable *mark* is above every id that was accepted. After a restart, it becomes the `floor`, and ids up to it are
/// refused as `replayed`. The link hello announces the floor to peers, and their message_clock rises above it, so that
/// honest senders lose nothing. Forged ids move the mark no further than now + clock_skew_max_ms.
///
/// Cost: one hash lookup; a known pair allocates only while its window still grows.
class replay_window {
public:
  /// `durable_mark`: the result of `floor_at_start`, 0 on a new node.
  explicit replay_window(message_id durable_mark = 0, const internal::capacity& limits = {});

  /// Checks a message whose signature was verified. Errors:
  /// `replayed`   seen before, at or below the floor, or older than all that is remembered of a full window;
  /// `clock_skew` id or expiry further in the future than clock_skew_max_ms allows (ttl_max_ms added for the expiry);
  /// `expired`    more than clock_skew_max_ms past its expiry, when its pair may have been forgotten;
  /// `table_full` there are replay_pairs_max live pairs, or `from` has used up its share of them.
  expected<replay_verdict> accept(const identity& source, const identity& destination, message_id id,
                                  time_ms expires_ms, time_ms now, const account& from = {});

  /// Accepts a burst (burst.hpp) if `accept` would find each of its messages fresh. Otherwise returns false and records
  /// nothing, and the messages must be checked one by one. This is also so for the first burst of a pair.
  bool accept_burst(const identity& source, const identity& destination, message_id first, std::size_t count,
                    time_ms expires_ms, time_ms now);

  /// The mark to write now, if one is due: a message waits for it, or messages have come since the last mark and their
  /// ids get close to it. An idle node writes nothing, so the first message afterwards waits for one commit. Each value
  /// is returned once.
  std::optional<message_id> mark_to_persist(time_ms now) noexcept;

  /// `mark` is durable, so messages up to it need not wait any more.
  void persisted(message_id mark) noexcept;

  /// Ids up to this are refused until the next restart. Announce it to peers.
  message_id floor() const noexcept { return floor_; }

  /// Forgets pairs whose messages all expired more than clock_skew_max_ms ago. Linear in the size of the table; call it
  /// about every ten seconds. `accept` calls it when the table is full, at most once a second.
  void sweep(time_ms now);

  std::size_t size() const noexcept { return pairs_.size(); }
  std::size_t remembered_ids() const noexcept { return ids_; }

private:
  struct pair_key {
    identity source;
    identity destination;
    friend bool operator==(const pair_key&, const pair_key&) = default;
  };
  struct pair_hash {
    std::size_t operator()(const pair_key& k) const noexcept;
  };
  struct window {
    message_id low = 0;             ///< ids up to this count as seen
    time_ms expires_ms = 0;         ///< the latest expiry of its messages
    std::vector<message_id> recent; ///< ascending, all above low
    identity from;                  ///< the sender of its first message, whose share the pair uses
  };
  void record(window& w, message_id id);

  std::unordered_map<pair_key, window, pair_hash> pairs_; // the order of iteration is never visible
  quota<> shares_;                                        ///< of pairs_
  internal::limit ids_max_;
  message_id floor_;
  message_id durable_mark_;
  message_id asked_mark_;
  message_id wanted_ = 0; ///< the highest id accepted or waiting
  std::size_t ids_ = 0;
  bool used_ = false; ///< something was accepted since the last mark was asked for
  time_ms swept_ms_ = 0;
};

} // namespace hanse
