// Draws up to 2,000 blocks of a domain's blocklace, from the answer to the control command `domain_graph`. Each creator
// has a column. Keys that write at two places are red.
#pragma once

#include <nlohmann/json_fwd.hpp>
#include <string>

namespace hanse::app {

/// Returns an SVG document with a light and a dark theme.
std::string draw_lace(const nlohmann::json& graph);

} // namespace hanse::app
