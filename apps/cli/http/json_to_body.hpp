// Turns the JSON of a request into the body of a call.
#pragma once

#include "hanse/cli/contracts/interface.hpp"

#include <nlohmann/json_fwd.hpp>
#include <optional>

namespace hanse::app::ingress {

using namespace contract;

/// `key` is the first parameter, if the path has one. Errors: `schema_mismatch`, which names the field; `too_deep`.
expected<bytes> body_for(const interface& engine, const handler& h, const std::optional<std::string>& key,
                         const nlohmann::json& given);

} // namespace hanse::app::ingress
