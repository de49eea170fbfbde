// Draws storms: faults that repeat or last for much of a run. A deep bug needs several things to coincide. A storm
// makes a few of them frequent and leaves the rest of the system alone, so that one run has many chances (Groce and
// others, "Swarm Testing", ISSTA 2012).
#pragma once

#include "hanse/crypto/random.hpp"
#include "hanse/lab/faults/message_faults.hpp"
#include "hanse/lab/search/coverage_point.hpp"

#include <map>

namespace hanse::sim {

inline constexpr time_ms rejoining_ms = 150; ///< a restarted node has its links again after about this time

/// Returns a length for a fault. Nothing is known of the protocol's timeouts, so each doubling is as likely as the
/// next.
time_ms any_length(const scenario& s, random_source& random);

message_fault loss_of_messages(std::uint32_t from, std::uint32_t to, time_ms end);

/// Returns a fault that holds the messages of a loss back until its end.
message_fault as_delay(message_fault loss);

/// Returns a crash of `node`, after which it and `partner` hear nobody but each other until `end`. If the node has
/// failed to store something, no third node can then remind it, or tell the partner in its place.
std::vector<action> crash_and_meet(const scenario& s, std::uint32_t node, std::uint32_t partner, time_ms at,
                                   time_ms end);

/// Each fault of a storm is certain and has its own time, so that the shrinker can leave it out.
class storms {
public:
  /// The arguments must outlive it.
  storms(const scenario& s, random_source& random) : scenario_(s), nodes_(s.node_count()), random_(random) {}

  /// Notes the messages of a run, so that storms can aim at their like. They prefer those that are frequent in the
  /// first run.
  void learn(const std::vector<coverage_point>& coverage);

  /// Adds a storm to a schedule. Messages of one kind are lost or late at some nodes, either all the time or on and
  /// off. Meanwhile, nodes may crash again and again, and a faulty replica may lie in each message of one kind.
  void add(std::vector<action>& schedule, time_ms begin, time_ms end);

  /// Lets a faulty replica of the schedule, if it has one, lie in each message of one kind instead of its other
  /// Byzantine actions. The other kinds stay true, so that the protocol gets far enough for the lie to matter.
  void add_lies(std::vector<action>& schedule, time_ms end);

  /// Adds one or two of the faults that storms and adversaries lack: drifting and jumping clocks, very late messages,
  /// long pauses, disk errors, and with `has_programs` crashes within handlers. The kinds take turns.
  void add_rare_faults(std::vector<action>& schedule, time_ms end, bool has_programs);

private:
  enum class rare_kind : std::uint8_t { late_messages, drift, pauses, jump, disk_error, crashes_in_handlers };

  bool chance(std::uint64_t percent) { return random_.below(100) < percent; }
  std::uint64_t share(std::uint64_t of_whole_run) const;
  std::uint32_t random_node() { return static_cast<std::uint32_t>(random_.below(nodes_)); }
  time_ms random_time() { return begin_ + random_.below(end_ - begin_); }
  std::size_t group_of(std::uint32_t node) const;
  std::vector<std::uint32_t> some_like(std::uint32_t node);
  coverage_point any_route();

  void add_crashes();
  void add_pauses();
  void add(rare_kind kind);
  void add_by_rule(const fault_rule& rule);
  void add_late_messages();
  void hinder_messages();
  std::vector<message_fault> losses_along(const coverage_point& route);
  void switch_on_and_off(message_fault fault, time_ms on_ms, time_ms off_ms);

  const scenario& scenario_;
  const std::uint32_t nodes_;
  random_source& random_;
  /// A message for each handler and each pair of groups. Its count is 0 unless it is from the first run.
  std::map<std::tuple<std::string, std::size_t, std::size_t>, coverage_point> routes_;
  time_ms begin_ = 0, end_ = 0; ///< of the storm that is being drawn
  std::vector<action> faults_;  ///< the same
  std::size_t rare_turns_ = 0;
};

} // namespace hanse::sim
