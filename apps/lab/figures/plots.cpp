#include "hanse/lab/figures/plots.hpp"

#include "hanse/text/text_table.hpp"

#include <algorithm>
#include <array>
#include <cmath>
#include <set>
#include <sstream>

namespace hanse::app {
namespace {

// Colour-blind readers can tell these apart (M. Okabe and K. Ito).
constexpr std::array plot_colours{"#0072b2", "#d55e00", "#009e73", "#cc79a7",
                                  "#e69f00", "#56b4e9", "#000000", "#999999"};
// Markers and dashes tell lines apart in grey. Their numbers and that of the colours have no common divisor, so that
// the first 35 lines differ in grey, and the first 280 in colour.
constexpr std::array plot_markers{"M-4 0a4 4 0 1 0 8 0a4 4 0 1 0 -8 0",
                                  "M-3.5 -3.5h7v7h-7z",
                                  "M0 -5l4.5 8h-9z",
                                  "M0 -5l5 5l-5 5l-5 -5z",
                                  "M0 5l4.5 -8h-9z",
                                  "M-4 -4l8 8m0 -8l-8 8",
                                  "M-5 0h10m-5 -5v10"};
constexpr std::array plot_dashes{"none", "7 4", "1 4", "9 4 1 4", "13 5"};
constexpr std::size_t markers_of_curve = 10; // with more, they hide the curve
constexpr std::size_t bars_max = 60;         // a line with more points has a band in place of its bars
constexpr std::array span_colours{"#666666", "#f0c000", "#882255", "#44aa99", "#332288"};
constexpr double plot_width = 840, plot_top = 36, plot_row = 16;
constexpr double panel_left = 68, panel_right = 20, panel_above = 24, panel_below = 28;

/// An axis whose ticks are short numbers.
struct plot_axis {
  double step = 1, begin = 0, end = 1;

  /// Precondition: 0 lies between `least` and `largest`.
  plot_axis(double least, double largest, double ticks) {
    const auto range = largest - least;
    if (range < 1e-300) return;
    const auto unit = std::pow(10, std::floor(std::log10(range / ticks)));
    for (const auto factor : {10, 5, 2, 1})
      if (factor * unit * ticks >= range) step = factor * unit;
    begin = step * std::floor(least / step + 1e-9);
    end = step * std::ceil(largest / step - 1e-9);
  }

  double reach() const { return std::max(-begin, end); }

  std::vector<double> ticks() const {
    std::vector<double> all;
    for (auto i = static_cast<int>(std::lround(begin / step)); i * step < end + step / 2; ++i) all.push_back(i * step);
    return all;
  }
};

/// Returns the text at a tick, in the multiple that suits values up to `end`.
std::string tick_label(double value, double end) {
  const auto scale = value == 0 || end >= 1e12 ? 1 : end >= 1e9 ? 1e9 : end >= 1e6 ? 1e6 : end >= 1e4 ? 1e3 : 1;
  std::ostringstream out;
  out << value / scale << (scale == 1e9 ? "G" : scale == 1e6 ? "M" : scale == 1e3 ? "k" : "");
  return std::move(out).str();
}

double margin_at(const plot_line& line, std::size_t i) {
  return i < line.margins.size() ? line.margins[i] : 0;
}

/// Returns at least two powers of ten that enclose the positive values of a panel, and the positive ends of their
/// intervals.
std::vector<double> logarithmic_ticks(const plot_panel& panel) {
  constexpr int steps_max = 6; // with more, their labels overlap
  std::set<double> exponents;
  for (const auto& line : panel.lines)
    for (std::size_t i = 0; i < line.points.size(); ++i) {
      const auto value = line.points[i].second, margin = margin_at(line, i);
      for (const auto shown : {value - margin, value, value + margin})
        if (value > 0 && shown > 0) exponents.insert(std::clamp(std::log10(shown), -300.0, 200.0));
    }
  if (exponents.empty()) exponents.insert(0);
  const auto first = static_cast<int>(std::floor(*exponents.begin() + 1e-9));
  const auto last = std::max(first + 1, static_cast<int>(std::ceil(*exponents.rbegin() - 1e-9)));
  const auto step = (last - first + steps_max - 1) / steps_max;
  std::vector<double> ticks;
  for (auto exponent = first; exponent < last + step; exponent += step) ticks.push_back(std::pow(10, exponent));
  return ticks;
}

/// Returns the multiples of the powers of ten by 1, 2 and 5. Precondition: `from` is positive.
std::vector<double> round_numbers_between(double from, double to) {
  std::vector<double> all;
  for (auto exponent = static_cast<int>(std::floor(std::log10(from))); exponent <= std::min(308.0, std::log10(to));
       ++exponent)
    for (const auto factor : {1, 2, 5})
      if (const auto number = factor * std::pow(10, exponent); number >= from && number <= to) all.push_back(number);
  return all;
}

class plot_painter {
public:
  explicit plot_painter(const plot& p) : plot_(p) {
    const auto note = [](std::vector<std::string>& names, const std::string& name) {
      if (std::ranges::count(names, name) == 0) names.push_back(name);
    };
    for (const auto& panel : p.panels)
      for (const auto& line : panel.lines) note(line_names_, line.name);
    for (const auto& span : p.spans) note(span_names_, span.name);
  }

  std::string svg() {
    const auto count = plot_.panels.size();
    const auto columns = plot_.has_few_points ? std::clamp<std::size_t>(count, 1, 3) : 1;
    const double width = plot_width / static_cast<double>(columns);
    const double height = count == 1                                     ? 340
                          : columns == 3                                 ? 200
                          : count > 0 && is_series(plot_.panels.front()) ? 170
                                                                         : 280;
    text(plot_width / 2, 22, "middle' font-size='15", plot_.title);
    double y = plot_top - height;
    for (std::size_t i = 0; i < count; ++i) {
      if (i % columns == 0) y += height;
      paint(plot_.panels[i], width * static_cast<double>(i % columns), y, width, height);
    }
    y += height + 6;
    if (!plot_.has_few_points) text(plot_width / 2, y, "middle", plot_.x_name);
    for (const auto& name : line_names_) {
      if (name.empty()) continue;
      y += plot_row;
      if (plot_.categories.empty())
        out_ << "<path d='M" << panel_left << ' ' << y - 4 << "h48' fill='none' " << pen_of(name) << "/>\n";
      marker(name, panel_left + 24, y - 4);
      text(panel_left + 56, y, "start", name);
    }
    for (const auto& name : span_names_) {
      y += plot_row;
      box(panel_left, y - 10, 48, 10, style_of(span_colours, span_names_, name), 0.3);
      text(panel_left + 56, y, "start", name);
    }
    std::istringstream caption{
        plot_.caption + (has_cut_interval_ ? "\nSome intervals go on beyond the end of their axis." : "") +
        (has_hidden_point_ ? "\nA logarithmic axis leaves out the points that are not above 0." : "")};
    for (std::string line; std::getline(caption, line);) text(panel_left, (y += plot_row) + 4, "start", line, "#555");
    std::ostringstream head;
    head << "<svg xmlns='http://www.w3.org/2000/svg' viewBox='0 0 " << plot_width << ' ' << y + plot_row
         << "' font-family='sans-serif' font-size='12'>\n<rect width='100%' height='100%' fill='white'/>\n";
    return head.str() + out_.str() + "</svg>\n";
  }

private:
  using points = std::vector<std::pair<double, double>>;

  bool is_series(const plot_panel& panel) const { return !plot_.has_few_points && panel.x_name.empty(); }

  static const char* style_of(const auto& styles, const std::vector<std::string>& names, const std::string& name) {
    return styles[static_cast<std::size_t>(std::ranges::find(names, name) - names.begin()) % styles.size()];
  }

  void text(double x, double y, const char* anchor, const std::string& what, const char* colour = "black") {
    out_ << "<text x='" << x << "' y='" << y << "' text-anchor='" << anchor << "' fill='" << colour << "'>"
         << markup_text(what) << "</text>\n";
  }

  void box(double x, double y, double width, double height, const char* colour, double opacity) {
    out_ << "<rect x='" << x << "' y='" << y << "' width='" << width << "' height='" << height << "' fill='" << colour
         << "' opacity='" << opacity << "'/>\n";
  }

  void shape(const std::string& opening, const points& corners) {
    out_ << opening << " points='";
    for (const auto& [x, y] : corners) out_ << x_at_(x) << ',' << y_at_(y) << ' ';
    out_ << "'/>\n";
  }

  void stroke(const points& corners, const std::string& colour, double thickness) {
    shape("<polyline fill='none' stroke-linecap='round' stroke-linejoin='round' stroke='" + colour +
              "' stroke-width='" + decimal_text(thickness, 1) + "'",
          corners);
  }

  /// Returns the attributes of a line.
  std::string pen_of(const std::string& name) const {
    return std::string{"stroke-linecap='round' stroke-linejoin='round' stroke-width='1.6' stroke='"} +
           style_of(plot_colours, line_names_, name) + "' stroke-dasharray='" +
           style_of(plot_dashes, line_names_, name) + "'";
  }

  /// A marker is hollow, so that it hides none at the same place.
  void marker(const std::string& name, double x, double y) {
    out_ << "<path transform='translate(" << x << ' ' << y << ")' d='" << style_of(plot_markers, line_names_, name)
         << "' fill='none' stroke-width='1.5' stroke='" << style_of(plot_colours, line_names_, name) << "'/>\n";
  }

  void paint(const plot_panel& panel, double x, double y, double width, double height) {
    double y_min = 0, y_max = 0;
    std::set<double> x_values;
    for (const auto& line : panel.lines)
      for (std::size_t i = 0; i < line.points.size(); ++i) {
        x_values.insert(line.points[i].first);
        const auto value = line.points[i].second, margin = margin_at(line, i);
        // In a series, one wide interval must not flatten all curves.
        const auto shown = is_series(panel) ? std::min(margin, std::abs(value) / 2) : margin;
        y_min = std::fmin(y_min, value - shown);
        y_max = std::fmax(y_max, value + shown);
      }
    const auto x_min = x_values.empty() ? 0 : std::min(0.0, *x_values.begin());
    const auto x_max = x_values.empty() ? 0 : std::max(0.0, *x_values.rbegin());
    const plot_axis x_axis{x_min, x_max, 12}, y_axis{y_min, y_max, 5};
    auto [x_from, x_to] = std::pair{x_axis.begin, x_axis.end};
    if (plot_.has_few_points && x_max > 0) x_to = 1.06 * x_max;
    if (!plot_.categories.empty()) std::tie(x_from, x_to) = std::pair{0.5, x_max + 0.5};
    const auto x_least = x_values.upper_bound(0);
    const bool has_log_x = panel.has_log_x && x_least != x_values.end();
    if (has_log_x) std::tie(x_from, x_to) = std::pair{*x_least / 1.3, x_max * 1.3};
    const auto y_ticks = panel.has_log_y ? logarithmic_ticks(panel) : y_axis.ticks();
    const auto left = x + panel_left, top = y + panel_above;
    const auto bottom = y + height - panel_below - (is_series(panel) ? 0 : plot_row);
    x_at_ = {left, width - panel_left - panel_right, x_from, x_to, has_log_x};
    y_at_ = {bottom, top - bottom, y_ticks.front(), y_ticks.back(), panel.has_log_y};
    text(left, top - 10, "start' font-weight='bold", panel.y_name);
    if (!panel.unit.empty())
      out_ << "<text transform='translate(" << x + 20 << ' ' << (top + bottom) / 2
           << ") rotate(-90)' text-anchor='middle'>" << markup_text(panel.unit) << "</text>\n";
    for (const auto& span : plot_.spans)
      box(x_at_(span.from), top, std::max(1.0, x_at_(span.to) - x_at_(span.from)), bottom - top,
          style_of(span_colours, span_names_, span.name), plot_.span_opacity);
    for (const auto tick : y_ticks) {
      stroke({{x_from, tick}, {x_to, tick}}, tick == (panel.has_log_y ? y_at_.from : 0) ? "black" : "#ddd", 1);
      text(left - 6, y_at_(tick) + 4, "end", tick_label(tick, y_at_.is_logarithmic ? tick : y_axis.reach()));
    }
    if (!is_series(panel))
      text(left + x_at_.length / 2, bottom + 2 * plot_row, "middle",
           panel.x_name.empty() ? plot_.x_name : panel.x_name);
    label_x_axis(x_axis, x_values, bottom);
    for (const auto& line : panel.lines)
      paint_line(line, plot_.has_few_points || (!is_series(panel) && line.points.size() <= bars_max));
  }

  void label_x_axis(const plot_axis& axis, const std::set<double>& values, double y) {
    constexpr double digit_width = 7;
    for (std::size_t i = 0; i < plot_.categories.size(); ++i) // the legend has names in full
      text(x_at_(static_cast<double>(i) + 1), y + plot_row, "middle",
           width_of(plot_.categories[i]) * plot_.categories.size() > 28 ? "" : plot_.categories[i]);
    if (!plot_.categories.empty()) return;
    double free_from = 0;
    const auto ticks = plot_.has_few_points   ? std::vector(values.begin(), values.end())
                       : x_at_.is_logarithmic ? round_numbers_between(x_at_.from, x_at_.to)
                                              : axis.ticks();
    for (const auto tick : ticks) {
      if (!x_at_.shows(tick)) continue;
      out_ << "<path d='M" << x_at_(tick) << ' ' << y << "v4' stroke='black'/>\n";
      const auto label = tick_label(tick, x_at_.is_logarithmic ? tick : axis.reach());
      const auto half = digit_width * static_cast<double>(label.size() + 1) / 2;
      if (x_at_(tick) - half < free_from) continue;
      text(x_at_(tick), y + plot_row, "middle", label);
      free_from = x_at_(tick) + half;
    }
  }

  /// A bar ends with an arrow if its axis cannot show its lower end.
  void bar(double x, double low, double high, const std::string& colour) {
    const bool is_open = !y_at_.reaches(low);
    out_ << "<path d='M" << x_at_(x) - 3 << ' ' << y_at_(low) - (is_open ? 6 : 0)
         << (is_open ? "l3 6l3 -6m-3 6V" : "h6m-3 0V") << y_at_(high) << "m-3 0h6' fill='none' stroke='" << colour
         << "'/>\n";
  }

  void paint_line(const plot_line& line, bool has_bars) {
    for (const auto& [x, y] : line.points) has_hidden_point_ |= !std::isnan(y) && !(x_at_.shows(x) && y_at_.shows(y));
    const std::string colour = style_of(plot_colours, line_names_, line.name);
    const auto marked_every = plot_.has_few_points ? 1 : 1 + line.points.size() / markers_of_curve;
    for (std::size_t i = 0; i < line.points.size(); ++i) {
      points middle, band, below;
      for (; i < line.points.size() && x_at_.shows(line.points[i].first) && y_at_.shows(line.points[i].second); ++i) {
        const auto [x, y] = middle.emplace_back(line.points[i]);
        const auto high = band.emplace_back(x, y + margin_at(line, i)).second;
        const auto low = below.emplace_back(x, y - margin_at(line, i)).second;
        if (i % marked_every == 0) marker(line.name, x_at_(x), y_at_(y));
        if (has_bars && high > low) bar(x, low, high, colour);
        has_cut_interval_ |= !y_at_.reaches(low) || !y_at_.reaches(high);
      }
      if (middle.empty()) continue;
      band.insert(band.end(), below.rbegin(), below.rend());
      if (!line.margins.empty() && !has_bars) shape("<polygon opacity='0.18' fill='" + colour + "'", band);
      middle.push_back(middle.back()); // a single point becomes a dot
      shape("<polyline fill='none' " + pen_of(line.name), middle);
    }
  }

  /// Converts values to places in the picture. A value beyond the axis stays at its end.
  struct scale {
    double origin = 0, length = 1, from = 0, to = 1;
    bool is_logarithmic = false;

    bool shows(double value) const { return is_logarithmic ? value > 0 : !std::isnan(value); }
    bool reaches(double value) const {
      return value >= from - 1e-8 * std::abs(from) && value <= to + 1e-8 * std::abs(to);
    }
    double operator()(double value) const {
      value = std::clamp(value, from, to);
      if (is_logarithmic) return origin + length * std::log(value / from) / std::log(to / from);
      return origin + length * (value - from) / (to - from);
    }
  };

  const plot& plot_;
  std::vector<std::string> line_names_, span_names_;
  scale x_at_, y_at_; ///< of the panel that is being painted
  bool has_cut_interval_ = false, has_hidden_point_ = false;
  std::ostringstream out_;
};

} // namespace

std::string to_svg(const plot& p) {
  return plot_painter{p}.svg();
}

std::string to_svg(const std::string& title, const std::string& x_name, const std::string& y_name,
                   const std::vector<plot_line>& lines) {
  return to_svg(plot{title, x_name, {{y_name, lines}}});
}

} // namespace hanse::app
