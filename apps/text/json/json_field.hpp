// Shows a member of a node's answer as text.
#pragma once

#include <nlohmann/json_fwd.hpp>
#include <string>

namespace hanse::app {

/// The member `key` of a JSON object as a text for a table, without control characters. `otherwise` if it is null,
/// empty or not there.
std::string field(const nlohmann::json& object, const char* key, const std::string& otherwise = {});

} // namespace hanse::app
