// Draws up to 2,000 blocks of a domain's blocklace, from the answer to the control command `domain_graph`. Each creator
// has a column. Keys that write at two places are red.
#pragma once

#include "hanse/domains/membership/membership_protocol.hpp"

#include <functional>
#include <nlohmann/json_fwd.hpp>
#include <string>

namespace hanse::app {

/// The members `creators`, `blocks` and `left_out` of the answer to the control command `domain_graph`.
nlohmann::json json_of(const lace_drawing& drawing, const std::function<std::string(const identity&)>& name_of);

/// Returns an SVG document with a light and a dark theme.
std::string draw_lace(const nlohmann::json& graph);

} // namespace hanse::app
