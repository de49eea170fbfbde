// Draws the misdeeds of faulty replicas. Any subset of them is a valid schedule.
#pragma once

#include "hanse/lab/faults/replica_faults.hpp"

namespace hanse::sim {

/// Returns whether an action is an attack, or a misdeed that names a handler or a position.
inline bool names_messages(const action& a) {
  const auto* hit = a.as<interception>();
  if (!hit || is_attack(a)) return hit != nullptr;
  const bool hits_single_messages = hit->way != misdeed_kind::twins && hit->way != misdeed_kind::forget;
  return hits_single_messages && (!hit->aim.handler.empty() || !hit->aim.where.empty());
}

/// Returns the nodes that the `from` of a faulty rule names: a group, or one node.
std::vector<std::uint32_t> suspects_of(const scenario& s, const fault_rule& rule);

/// Returns a misdeed that hits what `node` sends to `handler` from `at` on, or nothing if the node is correct in
/// `schedule`.
std::optional<action> aim_misdeed(const scenario& s, const std::vector<action>& schedule, time_ms at,
                                  std::uint32_t node, const std::string& handler, random_source& random);

/// Returns misdeeds of one way that hit what `node` sends to `handler`, or to any if that is empty, between two times.
/// Each round, or else each short period, has its own receivers and its own change, as in ByzzFuzz (Winter et al.
/// 2023).
std::vector<action> misdeeds_in_a_row(const scenario& s, std::uint32_t node, const std::string& handler, time_ms from,
                                      time_ms to, random_source& random);

/// Returns misdeeds with which the faulty nodes of `schedule` send nothing from `from` on, as far as their rules allow
/// that and have no end. They count as faults until `to`.
std::vector<action> lasting_silence(const scenario& s, const std::vector<action>& schedule, time_ms from, time_ms to);

/// Gives the misdeeds of surplus nodes to the first faulty ones, so that no more nodes are faulty than the rules allow.
/// A schedule that combines those of several seeds needs this.
void limit_faulty_nodes(const scenario& s, std::vector<action>& schedule);

/// Returns the nodes that have a misdeed, ascending.
std::vector<std::uint32_t> faulty_nodes(const std::vector<action>& schedule);

} // namespace hanse::sim
