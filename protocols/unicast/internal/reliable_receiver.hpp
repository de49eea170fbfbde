// The receiving half of reliable_unicast: order, waiting for dependencies, marks before delivery, acks. Not installed.
#pragma once

#include "hanse/protocols/unicast/internal/engine_pasts.hpp"
#include "hanse/protocols/unicast/internal/in_stream.hpp"
#include "hanse/protocols/wire/call_header.hpp"

#include <deque>

namespace hanse::internal {

inline constexpr std::uint32_t stall_retry_ms = 50; ///< how often a message that waits for room is checked
inline constexpr std::uint32_t ask_again_ms = 200;  ///< how often a stream that waits for a skip asks for it
inline constexpr std::size_t open_unit = 4096;      ///< bytes; the largest body costs 241 units, which fits a byte
/// A caller whose next message follows a reply within this time is in a series of calls. Longer: more acks wait in
/// vain, and their messages are named as dependencies meanwhile. Shorter: a clock in milliseconds misses a series.
inline constexpr time_ms interactive_gap_ms = 2;

/// A node has a share for each engine, so that a busy engine leaves room for the node's messages to others.
inline stream_key open_share(const in_stream& s) {
  return s.from.node ? stream_key{s.from.node, s.key.destination} : stream_key{};
}

class reliable_receiver {
public:
  reliable_receiver(const reliable_config& config, engine_pasts& pasts, reliable_stats& stats)
      : config_(config), pasts_(pasts), stats_(stats), places_(config.books.streams.resized(config.streams_max)),
        held_(config.books.held_stream_bytes.resized(config.pending_bytes_max)),
        open_(config.books.open_stream_messages.resized(config.open_max)) {}

  expected<unit> restore(byte_view key, byte_view value);

  expected<unit> receive(envelope&& message, time_ms now, unicast_effects& out, const account& from);
  expected<unit> refuse(const envelope& message, errc why, time_ms now, unicast_effects& out, const account& from);
  void receive_skip(const stream_key& key, const unicast_skip& skip, time_ms now, unicast_effects& out,
                    const account& from);

  /// Returns the marks that will certainly not be delivered to `destination` any more, even after a crash.
  unicast_settled answer(const identity& destination, const unicast_probe& probe) const;

  /// Whether a dependency was durably released to `dep.destination`, or was skipped.
  bool is_delivered(const causal_dep& dep) const;

  void persisted(std::uint64_t token, time_ms now, unicast_effects& out);
  void handled(const stream_ref& message, errc result, time_ms now, unicast_effects& out);
  void engine_removed(const identity& engine, time_ms now, unicast_effects& out);
  void host_durable(const identity& engine, const std::vector<key_value_write>& streams, time_ms now,
                    unicast_effects& out);
  void release_durable(const identity& engine, time_ms now, unicast_effects& out);

  std::vector<missing_cause> missing_causes() const;
  void end_waiting(const identity& engine, time_ms now, unicast_effects& out);

  /// A message leaves in the other direction than the stream `key`, and takes the ack along that waits for it.
  void share_ack(const stream_key& key, time_ms now);

  void wind_down();
  void flush(time_ms now, unicast_effects& out);
  void tick(time_ms now, unicast_effects& out);
  std::optional<time_ms> next_timer() const;
  void audit(time_ms now) const; ///< see crypto/internal/assertions.hpp

private:
  enum class verdict : std::uint8_t { release, expired, wait, stall };
  struct mark {
    stream_key key;
    std::uint64_t epoch;
    std::uint64_t next;
  };
  struct commit {
    std::uint64_t token = 0;
    std::vector<envelope> messages;
    std::vector<mark> marks;
  };

  in_stream* find(const stream_key& key);
  in_stream* open(const stream_key& key, std::uint64_t epoch, const account& from);
  bool holds_up_others(const stream_key& key, const identity& node) const;
  in_stream* insert(const stream_key& key, std::uint64_t epoch, const account& from);
  void forget(in_stream& s, time_ms now);
  void make_room_for_streams(time_ms now);
  void abandon(in_stream& s, time_ms now, unicast_effects& out);
  void begin_epoch(in_stream& s, std::uint64_t epoch, time_ms now, unicast_effects& out);
  void retain(in_stream& s, time_ms expires_ms, time_ms now);

  expected<unit> check(const envelope& m, time_ms now) const;
  expected<in_stream*> stream_of(const envelope& m, time_ms now, unicast_effects& out, const account& from);
  void skip_head(in_stream& s, errc why, time_ms now, unicast_effects& out);
  expected<unit> arrive(in_stream& s, envelope&& m, time_ms now, unicast_effects& out);
  expected<unit> hold(in_stream& s, envelope&& m, time_ms now);
  void unhold(const in_stream& s, std::size_t size);
  void close(const in_stream& s, std::uint8_t cost);
  bool may_release(in_stream& s) const;
  verdict judge(in_stream& s, const envelope& m, time_ms now);
  bool released_here(const causal_dep& dep, time_ms now);
  bool has_come(const lasting_cause& cause);
  const causal_dep* missing_lasting_cause(const envelope& m);
  bool follows_in_outbox(const in_stream& s, const outbox_position& position);
  bool holds_for_lasting_cause(in_stream& s, const envelope& m, time_ms now);
  void await(in_stream& s, const causal_dep& cause, time_ms until_ms, time_ms now);
  void break_cycle(in_stream& s);
  bool step(in_stream& s, envelope& m, time_ms now, unicast_effects& out);
  bool may_precede_mark(const in_stream& s, const envelope& m);
  ack_urgency urgency_of(const in_stream& s, const envelope& m) const;
  void release(in_stream& s, envelope&& m, time_ms now, unicast_effects& out);
  void advance(in_stream& s, time_ms now, unicast_effects& out);
  void wait_on(in_stream& s, const stream_key& key);
  void stop_waiting(in_stream& s);
  bool is_missing(const causal_dep& dep) const;
  void ask_for_cause(in_stream& s, time_ms now, unicast_effects& out);
  void notify(const stream_key& key);
  void run_ready(time_ms now, unicast_effects& out);
  void unstall(const stream_key& share, time_ms now, unicast_effects& out);

  void drop(in_stream& s, std::map<std::uint64_t, envelope>::iterator it, errc why, unicast_effects& out);
  void drop_pending(in_stream& s, std::uint64_t below, errc why, unicast_effects& out);
  void drop_expired(in_stream& s, time_ms now, unicast_effects& out);
  void skip_to(in_stream& s, std::uint64_t floor);
  void make_dirty(in_stream& s, time_ms now);
  void close_commit(unicast_effects& out);
  void queue_ack(in_stream& s, bool soon);
  void send_ack(in_stream& s, unicast_effects& out);
  void schedule(in_stream& s, time_ms now);

  const reliable_config& config_;
  engine_pasts& pasts_;
  reliable_stats& stats_;
  quota<> places_;         ///< of streams_
  quota<> held_;           ///< bytes of messages that wait for others
  quota<stream_key> open_; ///< messages that engines are handling, in units of open_unit, by `open_share`
  std::unordered_map<stream_key, in_stream, stream_key_hash> streams_; // its order is never seen
  std::unordered_map<identity, std::set<identity>> by_destination_;    ///< destination -> sources
  std::map<stream_key, std::set<stream_key>> waiters_; ///< stream -> streams whose head depends on it; each occurs once
  std::map<stream_key, causal_dep> waived_;            ///< by an operator: nothing waits for these streams up to there
  std::set<std::pair<stream_key, stream_key>> stalled_; ///< by the share that has no room
  std::deque<stream_key> ready_;                        ///< streams to check again; empty between calls
  std::vector<stream_key> to_ack_;                      ///< in order of arrival
  std::vector<stream_key> dirty_;                       ///< records to write with the next commit
  std::vector<stream_key> erased_;                      ///< records to erase with the next commit
  std::vector<envelope> releasing_;                     ///< messages of the open commit
  std::deque<commit> committing_;
  std::vector<std::pair<stream_ref, errc>> unmarked_; ///< results of answers whose marks are not durable yet
  std::uint64_t tokens_ = 0;
  time_ms write_at_ = 0; ///< when records must be written even if nothing is released; 0: nothing to write
  time_ms make_room_at_ = 0;
  timer_queue<in_stream> timers_;
  std::uint64_t serials_ = 0;
  bool winds_down_ = false;
};

} // namespace hanse::internal
