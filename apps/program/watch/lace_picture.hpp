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

/// `format` is "svg", "html" (a page with the picture and a table of the members) or "dot" (for Graphviz).
std::string draw_lace(const nlohmann::json& graph, const std::string& format);

/// The format that the name of a file asks for; "svg" unless it ends in ".html" or ".dot".
std::string lace_format_of(std::string_view file);

} // namespace hanse::app
