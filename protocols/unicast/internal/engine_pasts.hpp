// The causal contexts of the engines on this node, and the probes that prune them. Not installed.
// An engine that receives messages collects positions, and only their destinations know whether these are settled. The
// engine asks them soon. Otherwise settled positions would travel on with every message, to more and more engines.
#pragma once

#include "hanse/protocols/unicast/internal/causal_context.hpp"
#include "hanse/protocols/unicast/internal/stream_key.hpp"
#include "hanse/protocols/unicast/reliable_unicast.hpp"

#include <map>
#include <unordered_map>

namespace hanse::internal {

inline constexpr std::uint32_t probe_delay_min_ms = 100;  ///< most positions are settled by then
inline constexpr std::uint32_t probe_delay_max_ms = 5000; ///< between two probes to a destination that is silent
inline constexpr std::size_t probe_destinations_max = 16; ///< destinations that are probed at a time

/// How long a message with too many dependencies waits for those that it may waive. Shorter: a burst to many healthy
/// receivers loses its causal order. Longer: dead receivers delay the messages to healthy ones by that much.
inline constexpr std::uint32_t durable_causal_patience_ms = 2000;

struct local_engine : timed {
  identity id;
  causal_context past;
  std::set<identity> streams; ///< destinations of its open streams
  /// Streams whose next message has more deps than it may carry, in the order in which these messages were sent. A
  /// later message depends on everything that an earlier one depends on, and on that one itself, so it cannot be free
  /// before.
  std::set<std::pair<std::uint64_t, identity>> blocked;
  std::uint64_t sends = 0; ///< numbers the messages of the engine
  struct question {
    time_ms again_ms = 0;
    std::uint32_t delay_ms = probe_delay_min_ms;
  };
  std::map<identity, question> asked; ///< destinations that have not reported anything as settled since they were asked
  identity probed;                    ///< the last destination that was probed; the next round continues after it
  bool is_listed = false;             ///< among those with a past
};

class engine_pasts {
public:
  explicit engine_pasts(const reliable_config& config) : config_(config) {
    if (config.node) add_mouthpiece(config.node);
  }

  local_engine& get(const identity& engine);
  local_engine* find(const identity& engine);

  /// The engine is durable and runs here, until `erase`.
  void set_durable(const identity& engine) { durable_engines_.insert(engine); }
  bool is_durable(const identity& engine) const { return durable_engines_.contains(engine); }
  bool is_known_as_durable(const identity& engine) const; ///< here or at another node

  /// Whether `e` may forget `dep` rather than wait for it. A durable engine may forget any, and no engine has to wait
  /// for the messages of a durable one, which are repeated for days.
  bool may_waive(const local_engine& e, const causal_dep& dep) const;

  /// Whether the context of `e` has room for `count` more entries, if need be without those that it may waive.
  bool has_room(local_engine& e, std::size_t count, time_ms now);

  /// Whether `deps` fit into the engine's context. Deps that it already has may be counted twice. If there is no room,
  /// probes are sent to make some: try again later.
  bool make_room(const identity& engine, const std::vector<causal_dep>& deps, time_ms now);

  /// Merges the deps of a message delivered to `engine`, except those addressed to it.
  void absorb(const identity& engine, const std::vector<causal_dep>& deps, time_ms now);

  /// Call it when the past of `e` has grown.
  void note_past(local_engine& e);

  /// Adds to `deps` what others here know, if they may have told `engine` of it unseen. Returns false if that is too
  /// much.
  bool add_shared(const identity& engine, time_ms now, std::vector<causal_dep>& deps);
  void add_mouthpiece(const identity& sender) { mouthpieces_.insert(sender); } ///< any engine here may send in its name
  void share_all() { shares_all_ = true; }
  bool has_any_past() const noexcept { return !with_past_.empty() || !mouthpieces_with_past_.empty(); }

  void give_up_order(order_loss why, const identity& other) const {
    if (config_.on_order_given_up) config_.on_order_given_up(why, other);
  }

  /// `destination` reports that these are settled there. Returns whether the engine's context shrank.
  bool settled(const identity& engine, const identity& destination, const std::vector<unicast_mark>& marks);

  /// Sends probes soon, if there is anything to ask.
  void consider_probing(local_engine& e, time_ms now);

  /// Makes `tick` return the engine at that time or earlier.
  void wake(local_engine& e, time_ms when) { timers_.wake(e, when); }

  /// Handles the next engine whose timer is due: expires its context and sends probes. Null if none is due.
  local_engine* tick(time_ms now, unicast_effects& out);
  std::optional<time_ms> next_timer() const { return timers_.next(); }

  /// Forgets the engine if nothing is left to know about it.
  void forget_if_unused(const identity& engine);

  void erase(const identity& engine);

  std::uint64_t probes_sent() const noexcept { return probes_sent_; }

private:
  void probe(local_engine& e, time_ms now, unicast_effects& out);

  const reliable_config& config_;
  std::unordered_map<identity, local_engine> engines_; // never iterated
  std::set<identity> durable_engines_;
  std::set<identity> mouthpieces_;
  std::map<identity, local_engine*> with_past_;             ///< and some whose past has become empty
  std::map<identity, local_engine*> mouthpieces_with_past_; ///< likewise
  bool shares_all_ = false;
  timer_queue<local_engine> timers_;
  std::uint64_t serials_ = 0;
  std::uint64_t probes_sent_ = 0;
};

} // namespace hanse::internal
