// Draws up to 2,000 blocks of a domain's blocklace, from the answer to the control command `domain_graph`. Each creator
// has a column. Keys that write at two places are red.
#pragma once

#include "hanse/control/requests/domains.hpp"

namespace hanse::app {

/// Returns an SVG document with a light and a dark theme.
std::string draw_lace(const domain_graph_request::reply& graph);

} // namespace hanse::app
