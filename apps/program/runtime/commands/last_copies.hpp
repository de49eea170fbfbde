// Says what a domain would lose with one of its nodes, for `domain replace`, `domain expel` and `doctor`.
#pragma once

#include "hanse/actors/node_parts.hpp"

#include <nlohmann/json.hpp>

namespace hanse::app {

/// Returns the name of a topic, or its short identity if it has none.
std::string shown_name_of(const topic_report& topic);

/// Whether `keeper` may have events that no other replica has. Another replica makes up for it only if it has promised
/// to keep as much. This node knows the progress only of its own log, which counts when it has caught up.
bool has_last_copy(const topic_report& topic, const topic_keeping& keeper, const identity& self);

/// Returns the topics of a domain of which `member` has the last copy, each with "topic" and "name".
expected<nlohmann::json> topics_with_last_copy_at(const node_parts& n, const identity& domain, const identity& member);

} // namespace hanse::app
