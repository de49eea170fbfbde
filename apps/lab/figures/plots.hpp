// Draws plots as SVG, for reports of simulations.
#pragma once

#include <string>
#include <utility>
#include <vector>

namespace hanse::app {

struct plot_line {
  std::string name;                              ///< lines with the same name look the same
  std::vector<std::pair<double, double>> points; ///< a value that is not a number leaves a gap
  std::vector<double> margins = {};              ///< of each point, half the height of its confidence interval
};

/// One pair of axes. They include 0, unless they are logarithmic.
struct plot_panel {
  std::string y_name;
  std::vector<plot_line> lines;
  std::string unit = {};   ///< of the y axis
  bool has_log_x = false;  ///< only with few points, or with `x_name`
  bool has_log_y = false;  ///< then a value that is not positive leaves a gap
  std::string x_name = {}; ///< if given, the panel has an x axis of its own, and room for whole intervals
};

/// A stretch of the x axis that is shaded in all panels.
struct plot_span {
  std::string name; ///< spans with the same name have the same colour
  double from = 0, to = 0;
};

struct plot {
  std::string title, x_name;
  std::vector<plot_panel> panels;
  std::vector<std::string> categories = {}; ///< if any, they stand at 1, 2, … of the x axis, and points are not joined
  std::vector<plot_span> spans = {};
  double span_opacity = 0.25;
  std::string caption = {};    ///< may have several lines
  bool has_few_points = false; ///< then each has a marker, a bar for its interval, and a tick on the x axis
};

/// Draws the panels one below the other, or up to three in a row if they have few points.
std::string to_svg(const plot& p);

/// Draws lines over one pair of axes.
std::string to_svg(const std::string& title, const std::string& x_name, const std::string& y_name,
                   const std::vector<plot_line>& lines);

} // namespace hanse::app
