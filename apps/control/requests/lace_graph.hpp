// The blocks of a domain's blocklace, as the request `domain_graph` returns them.
#pragma once

#include "hanse/domains/membership/membership_protocol.hpp"

#include <functional>
#include <nlohmann/json_fwd.hpp>

namespace hanse::app {

/// The members `creators`, `blocks` and `left_out` of the answer to the control command `domain_graph`.
nlohmann::json json_of(const lace_drawing& drawing, const std::function<std::string(const identity&)>& name_of);

} // namespace hanse::app
