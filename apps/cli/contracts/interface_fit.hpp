// Compares two descriptions of engines by the rule in docs/guide/engines.md, "Changing an interface".
#pragma once

#include "hanse/crypto/error.hpp"

#include <nlohmann/json_fwd.hpp>
#include <string>
#include <vector>

namespace hanse::app {

/// Returns each reason why the engines of `newer` cannot replace those of `older` node by node. Both are lists of
/// {"type", "protocol", "handlers"}. Error: `bad_value` if one is no such list, or `older` is empty.
expected<std::vector<std::string>> find_misfits(const nlohmann::json& older, const nlohmann::json& newer);

} // namespace hanse::app
