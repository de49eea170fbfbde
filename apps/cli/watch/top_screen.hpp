// Formats the observer's data as lines of text of a given size: findings, nodes, links, domains, topics, drops.
#pragma once

#include <cstddef>
#include <nlohmann/json_fwd.hpp>
#include <string>
#include <vector>

namespace hanse::app {

enum class line_kind : std::uint8_t { plain, title, heading, alarm };

struct screen_line {
  std::string text; ///< at most as wide as requested
  line_kind kind = line_kind::plain;
};

/// What is shown. `all` divides the height among all sections that have rows.
enum class top_section : std::uint8_t { all, nodes, links, domains, topics, drops, findings };

inline constexpr std::size_t top_sections = 7;

/// Returns at most `height` lines and counts the rest in "… 12 more". 0 means no limit.
std::vector<screen_line> draw_top(const nlohmann::json& view, std::size_t width, std::size_t height,
                                  top_section shown = top_section::all, const std::string& hint = {});

} // namespace hanse::app
