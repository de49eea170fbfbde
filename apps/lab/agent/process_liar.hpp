// The means of a liar in a process. lab/workload/liar.cpp decides what it does.
#pragma once

#include "hanse/lab/agent/lab_agent.hpp"

namespace hanse::app {

/// `first` is the action that turns the node. The liar attacks only the nodes of its cluster.
std::unique_ptr<misbehaviour> make_process_liar(lab_agent& agent, const key_pair& node_key, const sim::action& first);

} // namespace hanse::app
