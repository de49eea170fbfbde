// Lets the node of a process take part in the Byzantine actions of faulty replicas. Correct nodes do so, too, because a
// split of twins also parts them from each other.
#pragma once

#include "hanse/lab/agent/lab_agent.hpp"

namespace hanse::app {

std::unique_ptr<misbehaviour> make_process_replica(lab_agent& agent, const key_pair& node_key);

/// Gives a twin the configuration and the keys of its node, but not its log and databases.
expected<unit> copy_for_twin(const std::filesystem::path& from, const std::filesystem::path& to);

} // namespace hanse::app
