// The sending half of reliable_unicast: queues, windows, retransmission, expiry, and the causal past of messages. Not
// installed.
#pragma once

#include "hanse/protocols/unicast/internal/engine_pasts.hpp"
#include "hanse/protocols/unicast/internal/out_stream.hpp"

#include <map>

namespace hanse::internal {

inline constexpr std::size_t retry_burst_max = 16;       ///< retransmissions per timeout
inline constexpr std::uint64_t reorder_tolerance = 3;    ///< later arrivals that mean loss (RFC 5681, duplicate acks)
inline constexpr std::size_t flight_bytes_factor = 4;    ///< by which a long path may raise window_bytes_max
inline constexpr std::size_t large_message_bytes = 4096; ///< from this size on, a needless copy costs more than a delay

/// What a patient message's ttl allows for on a link whose rate is not known yet: half of 64 kbit/s.
inline constexpr std::uint64_t assumed_bytes_per_s = 4000;
/// By this factor, a known rate may fall when other links begin to share the line. Larger: after a crash, messages wait
/// longer for those that were in its backlog.
inline constexpr std::uint64_t shared_line_factor = 32;
/// What the chunks of a session allow for. A link that carries less ends, because its frames take too long.
inline constexpr std::uint64_t slowest_bytes_per_s = 800;
inline constexpr time_ms late_ack_poll_ms = 1000; ///< how often a stream looks at an expired message that it waits for
/// The most that a ttl is raised to. If the sender crashes, a message that depends on this one may wait so long.
inline constexpr std::uint32_t raised_ttl_max_ms = 1'200'000;

class reliable_sender {
public:
  reliable_sender(const reliable_config& config, random_source& random, engine_pasts& pasts, reliable_stats& stats)
      : config_(config), random_(random), pasts_(pasts), stats_(stats),
        places_(config.books.answer_streams.resized(config.streams_max)),
        answer_bytes_(config.books.sent_stream_bytes.resized(config.node_bytes_max)), call_bytes_(answer_bytes_) {}

  expected<unit> send(envelope&& message, time_ms now, unicast_effects& out, const account& to, bool is_answer);
  std::uint32_t ttl_for(const envelope& message, time_ms now);
  void receive_ack(const stream_key& key, unicast_ack&& ack, time_ms now, unicast_effects& out);

  void reachable(const identity& destination, time_ms now, unicast_effects& out, bool repeats_all = false);
  void moved(const identity& destination, time_ms now, unicast_effects& out);
  const out_message* find(const stream_key& key, message_id id) const; ///< null unless it is live
  std::vector<std::shared_ptr<const envelope>> under_way() const;
  std::vector<std::shared_ptr<const envelope>> last_under_way(const reliable_unicast::stream_filter& is_meant) const;
  void give_up(const stream_key& key, message_id id, const error& why, time_ms now, unicast_effects& out);
  void engine_removed(const identity& engine, unicast_effects& out);
  std::vector<missing_cause> missing_causes() const; ///< of the first message of each stream, in no order

  /// Lets a destination stop waiting for a message that an earlier life of its source has sent.
  void disown(const stream_key& key, const unicast_mark& awaited, time_ms now, unicast_effects& out) const;

  /// The engine's context shrank, so streams that waited for that may continue.
  void unblock(local_engine& e, time_ms now, unicast_effects& out);

  void tick(time_ms now, unicast_effects& out);
  std::optional<time_ms> next_timer() const { return timers_.next(); }
  void audit(time_ms now) const; ///< see crypto/internal/assertions.hpp

private:
  expected<unit> check_room(const out_stream* s, const envelope& message, const account& to, bool is_answer) const;
  out_stream& open(const stream_key& key, std::uint64_t epoch, const identity& node, time_ms now);
  void close(out_stream& s);
  std::vector<out_stream*> streams_to(const identity& destination);

  const path_state& path_of(out_stream& s, time_ms now) const;
  std::uint32_t ttl_for(out_stream* s, const envelope& message, time_ms now) const;
  void add_shared_deps(const stream_key& key, const account& to, time_ms now, std::vector<causal_dep>& deps);
  void fit_deps(envelope& message, std::vector<causal_dep> own) const;
  bool has_room_in_flight(out_stream& s, const out_message& m, time_ms now) const;
  time_ms deadline_of(out_stream& s, const out_message& m, time_ms now) const;

  void capture(out_stream& s, out_message& m, local_engine& e);
  bool waive_deps(const out_message& m, local_engine& e, time_ms now);
  bool fill_deps(out_stream& s, std::uint64_t seq, time_ms now);
  void pump(out_stream& s, time_ms now, unicast_effects& out);
  void transmit(out_stream& s, out_message& m, time_ms now, unicast_effects& out);
  void send_skip(out_stream& s, time_ms now, unicast_effects& out);

  void finish(out_stream& s, out_message& m, out_state state, const error& why, unicast_effects& out);
  void settle(out_stream& s, std::uint64_t seq, errc code, unicast_effects& out);
  bool take_ack(out_stream& s, const unicast_ack& ack, time_ms now, unicast_effects& out);
  void retransmit_gaps(out_stream& s, const unicast_ack& ack, time_ms now, unicast_effects& out);
  void doubt_sent(out_stream& s, const char* why, unicast_effects& out);
  void renew(out_stream& s, std::uint64_t epoch, time_ms now, unicast_effects& out);
  void pop_front(out_stream& s);
  void lower_own_dep(out_stream& s);

  void expire(out_stream& s, time_ms now, unicast_effects& out);
  void go_on(out_stream& s, time_ms now, unicast_effects& out);
  void retry(out_stream& s, time_ms now, unicast_effects& out);
  void arm_retry(out_stream& s, time_ms now);
  void schedule(out_stream& s, time_ms now);

  const reliable_config& config_;
  random_source& random_;
  engine_pasts& pasts_;
  reliable_stats& stats_;
  quota<> places_, answer_bytes_, call_bytes_;                          ///< by the node of the destination
  std::unordered_map<stream_key, out_stream, stream_key_hash> streams_; // its order is never seen
  std::unordered_map<identity, std::set<identity>> by_destination_;     ///< destination -> sources
  timer_queue<out_stream> timers_;
  std::uint64_t serials_ = 0;
};

} // namespace hanse::internal
