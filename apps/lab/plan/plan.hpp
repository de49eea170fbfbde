// The schedule of a run: every message and every fault with its time, chosen by a scenario and a seed before the run
// starts. Because it is plain data, it can be shortened (shrink.hpp), saved and replayed.
#pragma once

#include "hanse/lab/plan/action.hpp"

namespace hanse::sim {

/// Returns the name of node `index`, or of all nodes.
std::string node_name(const scenario& s, std::uint32_t index);
std::vector<std::string> node_names(const scenario& s);

/// Returns whether node `index` is in `group`. Every node is in "*". `group` may also name a single node.
bool in_group(const scenario& s, std::uint32_t index, std::string_view group);

/// Returns the nodes of `group`, ascending.
std::vector<std::uint32_t> nodes_of(const scenario& s, std::string_view group);

/// Returns the nodes that join the scenario's domain, ascending. The first `introducers` of them let others in.
std::vector<std::uint32_t> domain_nodes(const scenario& s);

/// Returns the nodes that node `index` knows at the start, ascending: all others, or `s.contacts` of them. One of these
/// is the next node, which connects all nodes in a ring; the rest are random.
std::vector<std::uint32_t> contacts_of(const scenario& s, std::uint64_t seed, std::uint32_t index);

/// Returns everything that happens, ascending by time. A scenario and a seed give the same schedule on every platform.
/// Precondition: problems_of(s).empty().
std::vector<action> plan(const scenario& s, std::uint64_t seed);

} // namespace hanse::sim
