// Draws plots as SVG, for reports of simulations.
#pragma once

#include <string>
#include <utility>
#include <vector>

namespace hanse::app {

struct plot_line {
  std::string name; ///< lines with the same name have the same colour
  std::vector<std::pair<double, double>> points;
};

/// Draws lines over one pair of axes, which begin at 0. If there are `rows`, these names stand at 1, 2, … of the y
/// axis, from the top.
std::string to_svg(const std::string& title, const std::string& x_name, const std::string& y_name,
                   const std::vector<plot_line>& lines, const std::vector<std::string>& rows = {});

} // namespace hanse::app
