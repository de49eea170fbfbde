// Chooses the lines and axes of an experiment's plots. Each figure and each series has a plot of its own.
#include "hanse/lab/figures/comparison.hpp"

#include "hanse/lab/figures/cells.hpp"
#include "hanse/lab/figures/curves.hpp"
#include "hanse/lab/figures/plot_labels.hpp"

#include <algorithm>
#include <numeric>
#include <set>

namespace hanse::app {
namespace {

constexpr double logarithmic_from = 100;   // the ratio of a parameter's values from which its axis is logarithmic
constexpr double tick_distance_min = 0.08; // of an axis; the numbers of closer ticks may overlap
constexpr std::size_t plot_file_name_max = 100;
constexpr const char* throughput = "calls_per_second";

/// Returns the first parameter that has a number from 0 in each variant, and not the same one in all. Null: none has.
/// A number with a label, such as 0 for "no churn", is no place on an axis.
const compared_parameter* x_parameter_of(const comparison& c) {
  const auto found = std::ranges::find_if(c.parameters, [&](const compared_parameter& p) {
    const auto fits_axis = [&](const std::string& value) {
      return number_in(value).value_or(-1) >= 0 && !style_named(c.style.labels, p.name + '=' + value);
    };
    return std::ranges::all_of(p.values, fits_axis) && std::set(p.values.begin(), p.values.end()).size() > 1;
  });
  return found == c.parameters.end() ? nullptr : &*found;
}

/// Returns the values as ticks, unless they are too close for that.
std::vector<double> ticks_at(const std::set<double>& values, bool is_logarithmic) {
  std::vector<double> ticks;
  std::ranges::copy_if(values, std::back_inserter(ticks), [&](double value) { return value > 0 || !is_logarithmic; });
  const auto distance = [&](double a, double b) { return is_logarithmic ? std::log(b / a) : b - a; };
  const auto are_close = [&](double a, double b) {
    return distance(a, b) < tick_distance_min * distance(ticks.front(), ticks.back());
  };
  return std::ranges::adjacent_find(ticks, are_close) == ticks.end() ? ticks : std::vector<double>{};
}

/// Merges the theories of several lines if they agree wherever they have the same x, and each has such an x.
std::vector<plot_line> merged_if_equal(std::vector<plot_line> theories) {
  std::map<double, double> points;
  for (const auto& line : theories) {
    const auto before = points.size();
    for (const auto& [x, y] : line.points)
      if (points.try_emplace(x, y).first->second != y) return theories;
    if (before > 0 && points.size() == before + line.points.size()) return theories;
  }
  return {{"theory", {points.begin(), points.end()}, {}, ""}};
}

/// The values of one figure: for each line, by x, those of all seeds.
struct plotted_values {
  using by_x = std::vector<std::pair<double, std::vector<double>>>;

  std::vector<std::pair<std::string, by_x>> lines;

  void add(const std::string& label, double x, std::vector<double> values) {
    auto line = std::ranges::find(lines, label, &std::pair<std::string, by_x>::first);
    if (line == lines.end()) line = lines.insert(line, {label, {}});
    line->second.emplace_back(x, std::move(values));
  }
};

class plot_maker {
public:
  plot_maker(const comparison& c, std::string caption) : c_(c), caption_(std::move(caption)) {}

  /// Plots a figure against the parameter that varies, or else with a point for each variant.
  void add_figure(const figure_style& style, bool is_declared) {
    const auto* parameter = x_parameter_of(c_);
    const auto [x_label, x_unit] = parameter ? labels_.of_axis(*parameter) : std::pair{std::string{}, 1.0};
    const auto x_of = [&](std::size_t i) {
      return parameter ? number_in(parameter->values[i]).value_or(0) / x_unit : static_cast<double>(i);
    };
    std::vector<std::size_t> order(c_.variants.size());
    std::iota(order.begin(), order.end(), 0);
    std::ranges::stable_sort(order, {}, x_of);
    plotted_values measured, theory;
    std::set<double> xs;
    for (const auto i : order) {
      const auto label = parameter ? labels_.of_variant(i, parameter) : "";
      measured.add(label, *xs.insert(x_of(i)).first, c_.variants[i].figures(style.name));
      if (c_.has_figure(theory_figure(style.name)))
        theory.add(label, x_of(i), c_.variants[i].figures(theory_figure(style.name)));
    }
    auto& p = add(style.name, style, is_declared, measured, theory);
    if (!parameter) {
      for (const auto i : order) {
        const auto label = labels_.of_variant(i);
        p.categories.push_back(label.empty() ? plot_text(c_.variants[i].name) : label);
      }
      p.x = {"", false, -0.5, static_cast<double>(order.size()) - 0.5};
      return;
    }
    const bool is_wide = xs.size() > 2 && *xs.begin() > 0 && *xs.rbegin() >= logarithmic_from * *xs.begin();
    p.x = {x_label, style.log.empty() ? is_wide : style.log.starts_with('x')};
    p.x.ticks = ticks_at(xs, p.x.is_logarithmic);
    set_range(p.x, parameter->name, x_unit);
  }

  /// Plots a latency against the throughput. Each line follows the parameter that sets the load.
  void add_latency(const std::string& latency, const compared_parameter& load) {
    std::vector<std::size_t> order(c_.variants.size());
    std::iota(order.begin(), order.end(), 0);
    std::ranges::stable_sort(order, {}, [&](std::size_t i) { return number_in(load.values[i]); });
    plotted_values measured;
    for (const auto i : order)
      measured.add(labels_.of_variant(i, &load), estimate_mean(c_.variants[i].figures(throughput)).mean,
                   c_.variants[i].figures(latency));
    auto& p = add(latency + "-by-throughput", {latency}, false, measured, {});
    p.x = {labels_.of_figure(throughput, ""), false, 0};
    set_range(p.x, throughput);
  }

  void add_curve(const measured_curve& example) {
    plotted_values measured, theory;
    for (std::size_t i = 0; i < c_.variants.size(); ++i) {
      const variant_curves runs{c_.variants[i], example};
      const auto label = labels_.of_variant(i);
      for (const auto at : runs.points) {
        measured.add(label, at, runs.values_at(at));
        theory.add(label, at, runs.theories_at(at));
      }
    }
    auto& p = add(example.style.name, example.style, true, measured, theory);
    p.x = {labels_.of_figure(example.along, ""), example.style.log.starts_with('x')};
    set_range(p.x, example.along);
  }

  void add_series(const std::string& name) {
    plotted_values measured;
    for (std::size_t i = 0; i < c_.variants.size(); ++i) {
      const auto label = labels_.of_variant(i);
      for (std::size_t at = 0, end = c_.variants[i].common_intervals(); at < end; ++at)
        measured.add(label, (static_cast<double>(at) + 0.5) * c_.interval_ms / 1000, c_.variants[i].series(name, at));
    }
    auto& p = add(name + "-over-time", {name}, false, measured, {});
    p.x = {"time since the work began (s)", false, 0};
    for (const auto& variant : c_.variants)
      for (const auto& run : variant.runs)
        for (const auto& f : run.faults)
          p.faults[f.kind].emplace_back(static_cast<double>(f.from_us) / 1e6, static_cast<double>(*f.to_us) / 1e6);
    const auto runs = static_cast<double>(c_.variants.size() * c_.variants.front().runs.size());
    p.fault_opacity = std::max(0.02, p.fault_opacity / runs);
    if (!p.faults.empty()) p.caption += "\nFaults are shaded: the darker, the more runs had one at that time.";
  }

  std::vector<plot> plots;

private:
  plot& add(const std::string& name, const figure_style& style, bool is_declared, const plotted_values& measured,
            const plotted_values& theory) {
    plot p{file_for(name), plot_text(c_.title), {}, {}, {}, caption_, c_.style.legend};
    p.y = {labels_.of_figure(style.name, style.unit), style.log.ends_with('y')};
    bool is_positive = true, is_share = is_declared;
    for (const auto& [label, points] : measured.lines) {
      auto& line = p.lines.emplace_back(plot_line{label.empty() ? "measured" : label, {}});
      for (const auto& [x, values] : points) {
        const auto e = estimate_mean(values);
        line.points.emplace_back(x, e.mean);
        line.margins.push_back(e.has_interval ? e.half : NAN);
        is_positive &= std::ranges::none_of(values, [](double value) { return value < 0; });
        is_share &= std::ranges::none_of(values, [](double value) { return value < 0 || value > 1; });
      }
    }
    add_theories(p, theory);
    double least = 0, largest = 0, reach = 0; // of the means and theories, and of the intervals
    for (const auto& line : p.lines)
      for (std::size_t i = 0; i < line.points.size(); ++i) {
        least = std::fmin(least, line.points[i].second);
        largest = std::fmax(largest, line.points[i].second);
        reach = std::fmax(reach, line.points[i].second + (line.theory_of ? 0 : std::fmax(0, line.margins[i])));
      }
    // With few seeds, an interval reaches to values that the figure cannot have. The margin keeps markers whole.
    const bool ends_at_one = is_share && largest <= 1 && reach > 0.9;
    const auto top = ends_at_one || reach == 0 ? 1 : reach;
    if (!p.y.is_logarithmic && is_positive && least == 0) {
      p.y.from = -0.03 * top;
      p.y.to = 1.03 * top;
    }
    set_range(p.y, style.name);
    note_hidden_parts(p);
    return plots.emplace_back(std::move(p));
  }

  static void add_theories(plot& p, const plotted_values& theory) {
    std::vector<plot_line> theories;
    for (const auto& [label, points] : theory.lines) {
      plot_line line{label.empty() ? "theory" : "theory, " + label, {}, {}, label};
      for (const auto& [x, values] : points)
        if (const auto mean = estimate_mean(values).mean; !std::isnan(mean)) line.points.emplace_back(x, mean);
      if (!line.points.empty()) theories.push_back(std::move(line));
    }
    if (!theories.empty() && theories.size() == p.lines.size()) theories = merged_if_equal(std::move(theories));
    p.lines.insert(p.lines.end(), theories.begin(), theories.end());
  }

  static void note_hidden_parts(plot& p) {
    const auto is_hidden = [&y = p.y](double value) {
      return (y.is_logarithmic && value <= 0) || (y.from && value < *y.from) || (y.to && value > *y.to);
    };
    bool hides_point = false, cuts_interval = false;
    for (const auto& line : p.lines)
      for (std::size_t i = 0; i < line.margins.size(); ++i) {
        const auto mean = line.points[i].second;
        hides_point |= is_hidden(mean);
        cuts_interval |= !is_hidden(mean) && (is_hidden(mean - line.margins[i]) || is_hidden(mean + line.margins[i]));
      }
    if (hides_point) p.caption += "\nSome points lie beyond the end of the axis.";
    if (cuts_interval) p.caption += "\nSome intervals go on beyond the end of the axis.";
  }

  void set_range(plot_axis& axis, const std::string& name, double unit = 1) const {
    const auto* ends = style_named(c_.style.ranges, name);
    if (!ends) return;
    axis.from = ends->front() / unit;
    axis.to = ends->back() / unit;
  }

  /// Engines choose the names of their events, so a name may have any characters.
  std::string file_for(std::string name) const {
    const auto is_odd = [](unsigned char c) { return std::isalnum(c) == 0 && c != '_' && c != '.'; };
    name.resize(std::min(name.size(), plot_file_name_max));
    std::ranges::replace_if(name, is_odd, '-');
    const auto plain = std::string{comparison_plots} + '/' + name;
    auto file = plain;
    for (int number = 2; std::ranges::count(plots, file, &plot::file) > 0; ++number)
      file = plain + '-' + std::to_string(number);
    return file;
  }

  const comparison& c_;
  const std::string caption_;
  const plot_labels labels_{c_};
};

} // namespace

std::vector<plot> comparison::plots() const {
  plot_maker maker{*this, caption()};
  const auto own = declared();
  for (const auto& style : own) maker.add_figure(style, true);
  for (const auto* example : distinct_curves(*this)) maker.add_curve(*example);
  for (const auto& name : own.empty() ? shown_figures() : std::vector<std::string>{}) maker.add_figure({name}, false);
  for (const auto& p : parameters)
    if (p.sets_load && has_figure(throughput) && std::set(p.values.begin(), p.values.end()).size() > 1)
      for (const auto* latency : {"p50_ms", "p99_ms"}) maker.add_latency(latency, p);
  for (const auto& name : shown_series()) maker.add_series(name);
  return std::move(maker.plots);
}

} // namespace hanse::app
