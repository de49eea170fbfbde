// Reads the settings of relayed single messages (relay://), which configurations of 0.9 and earlier may have.
#pragma once

#include <nlohmann/json_fwd.hpp>
#include <string>
#include <vector>

namespace hanse::app {

/// Turns these settings into those of circuits. Returns a sentence for each one, which says what has become of it.
/// Leaves a value of the wrong type alone, so that the reader of the configuration reports it.
std::vector<std::string> migrate_relayed_messages(nlohmann::json& config);

} // namespace hanse::app
