// Engines on other nodes that this node watches, and nodes that watch engines here. An engine is down when its node
// says so, or has had no link for down_after_ms. Part of router.hpp.
#pragma once

#include "hanse/protocols/routing/gate.hpp"
#include "hanse/protocols/wire/quota.hpp"

#include <deque>
#include <map>
#include <set>
#include <variant>

namespace hanse {

inline constexpr std::size_t released_max = 65'536; ///< engines remembered to have moved away
inline constexpr std::size_t recent_ends_max = 256; ///< ends of engines that are remembered for late watchers
inline constexpr std::size_t exit_reason_size_max = 16 * 1024; ///< bytes
inline constexpr std::uint32_t down_after_ms = 3000; ///< a node without a link for this long is down, with its engines

/// An engine that is hosted only because its handle was sent ends when no node has watched it for this long. Nodes
/// renew their watches three times as often.
inline constexpr std::uint32_t handle_lease_ms = 3'600'000;
inline constexpr std::uint32_t watch_renewal_ms = handle_lease_ms / 3;
/// How long a node watches an engine after it has dropped its last handle. Shorter: more messages if handles are
/// short-lived.
inline constexpr std::uint32_t watch_linger_ms = 10'000;
/// Such an engine also ends this long after the last node unwatched it. Longer than a handle takes to arrive.
inline constexpr std::uint32_t handle_grace_ms = 60'000;

/// A message of "hanse.monitor/1.0": `watch` an engine, `unwatch` it, or it is `down`.
struct monitor_message {
  identity engine;
  errc down = errc::none; ///< none: watch it, or unwatch it
  std::string why = {};   ///< why it is down; at most fault_detail_size_max bytes
  bool unwatch = false;
  bytes exit_reason = {}; ///< see engine_gone; only for nodes that speak actors_protocol
  bool has_restarted =
      false; ///< the engine runs again without its state; of a node: it has taken the receiver for gone
};
bytes encode(const monitor_message& m);
expected<monitor_message>
decode_monitor_message(byte_view body); ///< errors: those of msgpack_reader, `schema_mismatch`

class watch_table {
public:
  explicit watch_table(const internal::limit& most = watches_max) : watched_max_(most), shares_(most) {}

  // --- engines on other nodes that this node watches ---
  bool watch(const identity& engine); ///< false: too many
  void unwatch(const identity& engine);
  void release_handle(const identity& engine,
                      time_ms now); ///< this node holds no handle now; unwatched after watch_linger_ms
  std::vector<std::pair<identity, identity>> take_released(time_ms now); ///< engines to unwatch, and their nodes
  bool is_watching() const { return !watched_.empty(); }
  bool is_watched(const identity& engine) const { return watched_.contains(engine); }
  void place(const identity& engine, const identity& node) { watched_[engine] = node; }
  bool is_placed(const identity& engine, const identity& node) const;
  const std::map<identity, identity>& watched() const { return watched_; }
  std::vector<identity> unplaced() const { return watched_at({}); }
  std::vector<identity> watched_at(const identity& node) const;

  /// Notes a link to a watched engine's node, and that node's life. Returns whether it was watched in another life.
  bool note_link(const identity& engine, std::uint64_t link, std::uint64_t life) {
    return first_links_.try_emplace(engine, first_link{link, life}).first->second.life != life;
  }
  bool was_reached(const identity& engine) const { return first_links_.contains(engine); }
  bool was_reached_before(const identity& engine, std::uint64_t link) const {
    return was_reached(engine) && first_links_.at(engine).id != link;
  }

  /// A broken link may lose the report of an engine's end. An advert above this version then reveals the restart.
  void note_version(const identity& engine, std::uint64_t version) { versions_.try_emplace(engine, version); }
  const std::map<identity, std::uint64_t>& versions() const { return versions_; }

  // --- links ---
  bool take_break(const identity& node, std::uint64_t life); ///< whether it was watched and lost in this life
  void forget_breaks(const identity& node);
  void lost(const identity& node, time_ms now) { lost_[node] = now; }
  bool found(const identity& node) { return lost_.erase(node) > 0; } ///< whether it was lost
  std::vector<identity> take_lost_nodes(time_ms now);                ///< lost for down_after_ms

  // --- engines here that other nodes watch ---
  bool add_watcher(const identity& engine, const account& node, time_ms now); ///< false: its share is used up
  void remove_watcher(const identity& engine, const identity& node, time_ms now);
  std::set<identity> watchers_of(const identity& engine) const;
  std::set<identity> take_watchers(const identity& engine);
  void released(const identity& engine); ///< it moved away: its next advert tells its watchers
  void hosted(const identity& engine);
  void ended(monitor_message down, internal::gate rules = {});
  monitor_message end_of(const identity& engine) const;       ///< for a watcher that comes after the end
  internal::gate gate_of_ended(const identity& engine) const; ///< decides who may read that
  bool is_released(const identity& engine) const { return released_.contains(engine); }

  // --- engines that are hosted only because their handles were sent ---
  void lease(const identity& engine, time_ms now) { leases_[engine] = now + handle_lease_ms; }
  void renew(const identity& engine, time_ms now); ///< its handle was sent again or is held; no effect without a lease
  std::vector<identity> take_unwatched(time_ms now);

  /// Whether one of the functions `take_…(now)` will return something later.
  bool waits() const { return !lost_.empty() || !leases_.empty() || !let_go_.empty(); }

  void audit() const; ///< see crypto/internal/assertions.hpp

private:
  struct recent_end {
    monitor_message down;
    internal::gate rules;
  };
  struct first_link {
    std::uint64_t id = 0, life = 0;
  };
  const recent_end* find_end(const identity& engine) const;

  internal::limit watched_max_;
  std::map<identity, identity> watched_;            ///< engine -> the node that reports its end; none: unknown
  std::map<identity, time_ms> let_go_;              ///< of watched_ -> when it is unwatched
  std::map<identity, first_link> first_links_;      ///< of watched_
  std::map<identity, std::uint64_t> versions_;      ///< of watched_
  std::map<identity, time_ms> lost_;                ///< node -> when its link went away
  std::map<identity, std::set<identity>> watchers_; ///< engine here -> nodes
  quota<> shares_;                                  ///< of watchers_
  std::map<identity, time_ms> leases_;              ///< engine here -> when it ends
  std::set<identity> released_;
  std::deque<recent_end> recent_ends_;
  std::deque<std::pair<identity, std::uint64_t>> breaks_; ///< the last lost nodes, with their lives
};

} // namespace hanse
