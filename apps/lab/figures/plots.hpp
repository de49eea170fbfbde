// Writes what plots show as JSON, and lets the script plots.py draw them with matplotlib.
#pragma once

#include "hanse/crypto/error.hpp"

#include <filesystem>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace hanse::app {

struct plot_line {
  std::string label;
  std::vector<std::pair<double, double>> points; ///< a value that is not a number leaves a gap
  std::vector<double> margins = {};              ///< of each point, half the height of its confidence interval
  std::optional<std::string> theory_of = {};     ///< of a theory, the label of its measured line; empty for all lines
};

struct plot_axis {
  std::string label;
  bool is_logarithmic = false;
  std::optional<double> from = {}, to = {}; ///< without one, the axis goes as far as the lines
  std::vector<double> ticks = {};           ///< without any, they stand at round numbers
};

/// Matplotlib takes the text between two dollar signs for a formula, so pass other texts through `plot_text`.
struct plot {
  std::string file; ///< relative to the script, and without its ending
  std::string title;
  plot_axis x, y;
  std::vector<plot_line> lines;
  std::string caption = {};
  std::string legend = "auto";
  std::vector<std::string> categories = {}; ///< if any, they stand at 0, 1, … of the x axis, and points are not joined
  std::map<std::string, std::vector<std::pair<double, double>>> faults = {}; ///< shaded stretches of x, by their kind
  double fault_opacity = 0.25;
};

/// Returns a text that a plot shows as it is.
std::string plot_text(const std::string& text);

/// Writes STEM.json into the directory `out`, and STEM.py unless it exists. Then runs that script. Returns an empty
/// text if the plots are drawn, and otherwise why they are not, and how to get them. Error: `io_error`.
expected<std::string> write_plots(const std::filesystem::path& out, const std::string& stem,
                                  const std::vector<plot>& plots);

} // namespace hanse::app
