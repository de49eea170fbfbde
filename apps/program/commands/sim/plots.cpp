#include "hanse/program/commands/sim/plots.hpp"

#include "hanse/program/base/text_table.hpp"

#include <algorithm>
#include <array>
#include <cmath>
#include <sstream>

namespace hanse::app {
namespace {

constexpr std::array plot_colours{"#0072b2", "#d55e00", "#009e73",
                                  "#cc79a7"}; // colour-blind readers can tell them apart
constexpr double plot_left = 130, plot_top = 40, plot_width = 520, plot_ticks = 5, plot_row_height = 40;

/// Rounds up, so that the ticks of the axis are short numbers.
double axis_end(double largest) {
  const auto unit = std::pow(10, std::floor(std::log10(largest))) / 2;
  return unit * std::ceil(largest / unit);
}

} // namespace

std::string to_svg(const std::string& title, const std::string& x_name, const std::string& y_name,
                   const std::vector<plot_line>& lines, const std::vector<std::string>& rows) {
  const auto row_count = static_cast<double>(rows.size());
  const auto height = rows.empty() ? 300 : plot_row_height * (row_count + 1);
  double x_max = 1e-9, y_max = rows.empty() ? 1e-9 : row_count + 1;
  std::vector<std::string> names;
  for (const auto& line : lines) {
    if (std::ranges::find(names, line.name) == names.end()) names.push_back(line.name);
    for (const auto& [x, y] : line.points) x_max = std::max(x_max, x), y_max = std::max(y_max, y);
  }
  x_max = axis_end(x_max);
  if (rows.empty()) y_max = axis_end(y_max);
  const auto x_at = [&](double x) { return plot_left + plot_width * x / x_max; };
  const auto y_at = [&](double y) { return plot_top + height * (rows.empty() ? 1 - y / y_max : y / y_max); };

  std::ostringstream out;
  const auto text = [&](double x, double y, const char* anchor, const auto& what, const char* colour = "black") {
    out << "<text x='" << x << "' y='" << y << "' text-anchor='" << anchor << "' fill='" << colour << "'>" << what
        << "</text>\n";
  };
  const auto draw = [&](const std::vector<std::pair<double, double>>& points, const char* colour, int thickness) {
    out << "<polyline fill='none' stroke='" << colour << "' stroke-width='" << thickness << "' points='";
    for (const auto& [x, y] : points) out << x_at(x) << ',' << y_at(y) << ' ';
    out << "'/>\n";
  };
  out << "<svg xmlns='http://www.w3.org/2000/svg' viewBox='0 0 700 " << plot_top + height + 50 + 16 * names.size()
      << "' font-family='sans-serif' font-size='12'>\n<rect width='100%' height='100%' fill='white'/>\n";
  text(plot_left + plot_width / 2, 20, "middle", markup_text(title));
  text(plot_left + plot_width / 2, plot_top + height + 36, "middle", markup_text(x_name));
  text(plot_left, plot_top - 8, "end", markup_text(y_name));
  for (double i = 0; i <= plot_ticks; ++i) {
    const auto x = x_max * i / plot_ticks, y = y_max * i / plot_ticks;
    draw({{x, 0}, {x, y_max}}, "#ddd", 1);
    text(x_at(x), plot_top + height + 18, "middle", x);
    if (rows.empty()) text(plot_left - 8, y_at(y) + 4, "end", y);
  }
  for (std::size_t i = 0; i < rows.size(); ++i)
    text(plot_left - 8, y_at(static_cast<double>(i) + 1) + 4, "end", markup_text(rows[i]));
  const auto colour_of = [&](const std::string& name) {
    return plot_colours[static_cast<std::size_t>(std::ranges::find(names, name) - names.begin()) % plot_colours.size()];
  };
  for (const auto& line : lines) draw(line.points, colour_of(line.name), 2);
  for (std::size_t i = 0; i < names.size(); ++i)
    text(plot_left, plot_top + height + 52 + 16 * static_cast<double>(i), "start", markup_text(names[i]),
         colour_of(names[i]));
  return std::move(out).str() + "</svg>\n";
}

} // namespace hanse::app
