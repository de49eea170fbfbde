#include "hanse/lab/figures/comparison.hpp"

#include "hanse/lab/figures/cells.hpp"
#include "hanse/lab/figures/curves.hpp"
#include "hanse/lab/figures/plots.hpp"
#include "hanse/text/quoting.hpp"

#include <algorithm>
#include <array>
#include <cmath>
#include <nlohmann/json.hpp>
#include <numeric>
#include <set>

namespace hanse::app {
namespace {

/// The figures in the table, which also has those of events and faults. The CSV files have all figures.
constexpr std::array main_figures{
    left_out_figure, "calls",        "failures",       "calls_per_second", "p50_ms",           "p99_ms",
    "delivered",     "failed",       "message_p50_ms", "message_p99_ms",   "events_delivered", "gaps",
    "event_p50_ms",  "event_p99_ms", "payloads",       "payloads_lost",    "messages",         own_messages_figure,
    "bytes",         "advert_bytes", "dials",          "settled_ms"};
constexpr std::array main_series{"calls_per_second", "failures_per_second", "p50_ms",
                                 "p99_ms",           "messages_per_second", "bytes_per_second"};

double figure_of(const measured_run& run, const std::string& name) {
  if (run.figures.empty()) return NAN;
  const auto found = run.figures.find(name);
  return found == run.figures.end() ? 0 : found->second;
}

std::size_t intervals_of(const measured_run& run) {
  return run.series.empty() ? 0 : run.series.begin()->second.size();
}

/// Returns a value that is not a number for a time after the end of the run.
double series_value(const measured_run& run, const std::string& name, std::size_t interval) {
  if (interval >= intervals_of(run)) return NAN;
  const auto found = run.series.find(name);
  return found == run.series.end() ? 0 : found->second[interval];
}

/// Returns the number of intervals that all runs have, except those that have died.
std::size_t common_intervals(const compared_variant& variant) {
  std::optional<std::size_t> least;
  for (const auto& run : variant.runs)
    if (!run.figures.empty()) least = std::min(least.value_or(SIZE_MAX), intervals_of(run));
  return least.value_or(0);
}

std::vector<double> figures_of(const compared_variant& variant, const std::string& name) {
  std::vector<double> values;
  for (const auto& run : variant.runs) values.push_back(figure_of(run, name));
  return values;
}

/// Returns the keys that the map `member` has in any run.
std::set<std::string> names_in_runs(const comparison& c, auto member) {
  std::set<std::string> names;
  for (const auto& variant : c.variants)
    for (const auto& run : variant.runs)
      for (const auto& entry : run.*member) names.insert(entry.first);
  return names;
}

/// Returns the figures that the scenario of any variant declares.
std::vector<figure_style> declared_in(const comparison& c) {
  std::vector<figure_style> all;
  for (const auto& variant : c.variants)
    for (const auto& run : variant.runs)
      for (const auto& style : run.declared)
        if (std::ranges::count(all, style.name, &figure_style::name) == 0) all.push_back(style);
  return all;
}

/// Returns their names, each followed by that of its theory if it has one.
std::vector<std::string> declared_names(const comparison& c) {
  const auto all = names_in_runs(c, &measured_run::figures);
  std::vector<std::string> names;
  for (const auto& style : declared_in(c)) {
    names.push_back(style.name);
    if (all.contains(theory_figure(style.name))) names.push_back(theory_figure(style.name));
  }
  return names;
}

/// Returns those of `main` that are among `all`, and then the names of events and faults.
std::vector<std::string> names_to_show(const auto& main, const std::set<std::string>& all) {
  std::vector<std::string> names;
  std::ranges::copy_if(main, std::back_inserter(names), [&](const char* name) { return all.contains(name); });
  std::ranges::copy_if(all, std::back_inserter(names),
                       [](const auto& name) { return name.starts_with("events:") || name.starts_with("faults:"); });
  return names;
}

/// Begins with the declared figures. Leaves out the others that are 0 in all runs.
std::vector<std::string> figures_to_show(const comparison& c) {
  auto names = names_to_show(main_figures, names_in_runs(c, &measured_run::figures));
  const auto declared = declared_names(c);
  std::erase_if(names, [&](const std::string& name) {
    return std::ranges::count(declared, name) > 0 ||
           std::ranges::all_of(c.variants, [&](const compared_variant& variant) {
             return std::ranges::all_of(figures_of(variant, name),
                                        [](double value) { return value == 0 || std::isnan(value); });
           });
  });
  names.insert(names.begin(), declared.begin(), declared.end());
  return names;
}

/// Returns how many runs of a variant count in its means, such as "5", or "4 to 5" if the variants differ.
std::string counted_runs(const comparison& c) {
  std::set<std::ptrdiff_t> counts;
  for (const auto& v : c.variants)
    counts.insert(std::ranges::count_if(v.runs, [](const measured_run& run) { return !run.figures.empty(); }));
  return std::to_string(*counts.begin()) + (counts.size() > 1 ? " to " + std::to_string(*counts.rbegin()) : "");
}

std::string caption_of(const comparison& c) {
  const auto& runs = c.variants.front().runs;
  std::ptrdiff_t failed = 0;
  for (const auto& v : c.variants)
    failed += std::ranges::count_if(v.runs, [](const measured_run& run) { return !run.problem.empty(); });
  return "Means of " + counted_runs(c) + " runs with 95 % confidence intervals; seeds " +
         std::to_string(runs.front().seed) + " to " + std::to_string(runs.back().seed) + "; " + c.origin +
         (names_in_runs(c, &measured_run::figures).contains(left_out_figure) ? "; INCOMPLETE" : "") +
         (failed > 0 ? "\nRuns that have not passed: " + std::to_string(failed) : "");
}

/// Returns the unit of a figure or a series.
std::string unit_of_figure(std::string_view name) {
  constexpr std::string_view per_second = "_per_second";
  const bool is_rate = name.ends_with(per_second);
  if (is_rate) name.remove_suffix(per_second.size());
  const std::string counted = name.starts_with("events")              ? "events"
                              : name.starts_with("faults:")           ? "faults"
                              : name.ends_with("_ms")                 ? "ms"
                              : name.ends_with("bytes")               ? "bytes"
                              : name == "calls" || name == "failures" ? "calls"
                              : name.ends_with("messages")            ? "messages"
                                                                      : "count";
  return counted == "ms" ? counted : counted + (is_rate ? " / s" : " / run");
}

/// Returns the name of a parameter, and the unit with which that name ends. A variable goes by its own name.
std::string axis_name_of(std::string parameter) {
  if (constexpr std::string_view variables = "set."; parameter.starts_with(variables))
    parameter.erase(0, variables.size());
  for (const std::string unit : {"us", "ms", "s", "bytes"})
    if (parameter.ends_with('_' + unit)) return parameter + " (" + unit + ')';
  return parameter;
}

/// Returns the first parameter that has a number from 0 in each variant, and not the same one in all. Null: none has.
const compared_parameter* x_parameter_of(const comparison& c) {
  const auto fits_axis = [](const std::string& value) { return number_in(value).value_or(-1) >= 0; };
  const auto found = std::ranges::find_if(c.parameters, [&](const compared_parameter& p) {
    return std::ranges::all_of(p.values, fits_axis) && std::set(p.values.begin(), p.values.end()).size() > 1;
  });
  return found == c.parameters.end() ? nullptr : &*found;
}

/// Returns a line over `x` for each combination of the other parameters.
std::vector<plot_line> lines_over(const compared_parameter& x, const comparison& c, const std::string& figure) {
  std::vector<std::size_t> order(c.variants.size());
  std::iota(order.begin(), order.end(), 0);
  std::ranges::stable_sort(order, {}, [&](std::size_t i) { return number_in(x.values[i]); });
  std::vector<plot_line> lines;
  for (const auto i : order) {
    std::vector<std::string> others;
    for (const auto& p : c.parameters)
      if (&p != &x && !p.values[i].empty()) others.push_back(p.name + '=' + p.values[i]);
    const auto name = joined(others, " ");
    auto line = std::ranges::find(lines, name, &plot_line::name);
    if (line == lines.end()) line = lines.insert(line, {name, {}});
    const auto e = estimate_mean(figures_of(c.variants[i], figure));
    line->points.emplace_back(number_in(x.values[i]).value_or(0), e.mean);
    line->margins.push_back(e.half);
  }
  return lines;
}

/// Returns a line of one point for each variant.
std::vector<plot_line> dots_of(const comparison& c, const std::string& figure) {
  std::vector<plot_line> lines;
  for (const auto& variant : c.variants) {
    const auto e = estimate_mean(figures_of(variant, figure));
    lines.push_back({variant.name, {{static_cast<double>(lines.size()) + 1, e.mean}}, {e.half}});
  }
  return lines;
}

/// Returns one line without a name if the lines agree wherever they have the same x, and each has such an x.
std::vector<plot_line> merged_if_equal(std::vector<plot_line> lines) {
  std::map<double, double> points;
  for (const auto& line : lines) {
    const auto before = points.size();
    for (const auto& [x, y] : line.points)
      if (points.try_emplace(x, y).first->second != y) return lines;
    if (before > 0 && points.size() == before + line.points.size()) return lines;
  }
  return {{"", {points.begin(), points.end()}}};
}

std::string plot_of_figures(const comparison& c) {
  const auto* x = x_parameter_of(c);
  plot p{.title = c.title, .x_name = x ? axis_name_of(x->name) : "", .panels = {}, .caption = caption_of(c)};
  p.has_few_points = true;
  if (!x)
    for (const auto& variant : c.variants) p.categories.push_back(variant.name);
  const auto lines_of = [&](const std::string& name) { return x ? lines_over(*x, c, name) : dots_of(c, name); };
  const auto declared = declared_in(c);
  const auto names = declared_names(c);
  for (const auto& style : declared) {
    auto& panel = p.panels.emplace_back(plot_panel{style.name, lines_of(style.name), style.unit});
    panel.has_log_x = x && style.log.starts_with('x');
    panel.has_log_y = style.log.ends_with('y');
    for (auto& line : panel.lines)
      if (line.name.empty() && names.size() > declared.size()) line.name = "measured";
    if (std::ranges::count(names, theory_figure(style.name)) == 0) continue;
    for (auto& line : x ? merged_if_equal(lines_of(theory_figure(style.name))) : lines_of(theory_figure(style.name)))
      panel.lines.push_back({"theory" + (x && !line.name.empty() ? ' ' + line.name : ""), std::move(line.points)});
  }
  if (declared.empty())
    for (const auto& name : figures_to_show(c)) p.panels.push_back({name, lines_of(name), unit_of_figure(name)});
  return to_svg(p);
}

std::string plot_of_series(const comparison& c) {
  plot p{.title = c.title, .x_name = "seconds since the work began", .panels = {}, .caption = caption_of(c)};
  for (const auto& name : names_to_show(main_series, names_in_runs(c, &measured_run::series))) {
    auto& lines = p.panels.emplace_back(plot_panel{name, {}, unit_of_figure(name)}).lines;
    for (const auto& variant : c.variants) {
      auto& line = lines.emplace_back(plot_line{variant.name, {}});
      const auto common = common_intervals(variant);
      for (std::size_t i = 0; i < common; ++i) {
        std::vector<double> values;
        for (const auto& run : variant.runs) values.push_back(series_value(run, name, i));
        const auto e = estimate_mean(values);
        line.points.emplace_back((static_cast<double>(i) + 0.5) * c.interval_ms / 1000, e.mean);
        line.margins.push_back(e.half);
      }
    }
  }
  for (const auto& variant : c.variants)
    for (const auto& run : variant.runs)
      for (const auto& f : run.faults)
        p.spans.push_back({f.kind, static_cast<double>(f.from_us) / 1e6, static_cast<double>(*f.to_us) / 1e6});
  const auto runs = static_cast<double>(c.variants.size() * c.variants.front().runs.size());
  p.span_opacity = std::max(0.02, p.span_opacity / runs);
  if (!p.spans.empty()) p.caption += "\nFaults are shaded: the darker, the more runs had one at that time.";
  return to_svg(p);
}

/// Returns the cells of the means, and of their differences from the first variant.
std::vector<std::string> cells_of_row(const compared_row& row, bool is_declared) {
  std::vector<std::string> cells{row.name};
  for (const auto& values : row.values) cells.push_back(estimate_text(estimate_mean(values), is_declared));
  for (std::size_t i = 1; i < row.values.size(); ++i) { // seed by seed, as both had the same network and faults
    auto differences = row.values[i];
    for (std::size_t j = 0; j < differences.size(); ++j) differences[j] -= row.values[0][j];
    const auto e = estimate_mean(differences);
    cells.push_back(estimate_text(e, is_declared) + (e.is_significant ? " *" : "  "));
  }
  return cells;
}

} // namespace

text_table comparison::table() const {
  std::vector<std::string> headings{"mean of " + counted_runs(*this) + " seeds"};
  for (const auto& v : variants) headings.push_back(">" + v.name);
  for (std::size_t i = 1; i < variants.size(); ++i) headings.push_back(">difference of " + variants[i].name);
  text_table all{headings};
  const auto declared = declared_names(*this);
  for (const auto& row : curve_rows(*this)) all.add(cells_of_row(row, true));
  for (const auto& name : figures_to_show(*this)) {
    compared_row row{name};
    for (const auto& v : variants) row.values.push_back(figures_of(v, name));
    all.add(cells_of_row(row, std::ranges::count(declared, name) > 0));
  }
  return all;
}

nlohmann::json comparison::means() const {
  auto rows = nlohmann::json::array();
  for (const auto& name : figures_to_show(*this)) {
    rows.push_back({{"figure", name}});
    for (const auto& v : variants) {
      const auto e = estimate_mean(figures_of(v, name));
      rows.back()["variants"].push_back(
          {{"variant", v.name}, {"mean", e.mean}, {"half_width", e.has_interval ? e.half : NAN}});
    }
  }
  return rows;
}

/// Scripts read columns by their places, so a new column goes behind all others. The names of the figures are sorted,
/// so a new figure needs a place of its own there.
std::map<std::string, std::string> comparison::files() const {
  auto figures = names_in_runs(*this, &measured_run::figures);
  auto later = declared_names(*this); // these follow the parameters
  if (figures.contains(own_messages_figure)) later.insert(later.begin(), own_messages_figure);
  for (const auto& name : later) figures.erase(name);
  const auto series = names_in_runs(*this, &measured_run::series);
  std::string values = "variant,seed,figure,value", runs = "variant,seed,ok", over_time = "variant,seed,time_s";
  std::string faults = "variant,seed,fault,place,from_s,to_s";
  for (const auto& name : figures) runs += ',' + csv_field(name);
  for (const auto& name : series) over_time += ',' + csv_field(name);
  const bool is_incomplete = std::ranges::count(figures, left_out_figure) > 0;
  for (auto* heading : {&over_time, &faults}) *heading += is_incomplete ? std::string{','} + left_out_figure : "";
  auto taken = figures;
  taken.insert(series.begin(), series.end());
  for (auto* heading : {&values, &runs, &over_time, &faults}) *heading += parameter_headings(*this, taken);
  for (const auto& name : later) {
    const bool is_parameter = std::ranges::count(parameters, name, &compared_parameter::name) > 0;
    runs += ',' + csv_field(is_parameter ? "figure:" + name : name);
  }
  const auto seconds = [](std::int64_t us) { return ',' + csv_number(static_cast<double>(us) / 1e6); };
  for (const auto& variant : variants)
    for (const auto& run : variant.runs) {
      const auto key = csv_text(variant.name) + ',' + std::to_string(run.seed);
      const auto left_out = is_incomplete ? ',' + csv_number(figure_of(run, left_out_figure)) : "";
      const auto of_variant = parameter_cells(*this, variant);
      runs += '\n' + key + (run.problem.empty() ? ",1" : ",0");
      for (const auto& name : figures) {
        const auto is_plain = name.find_first_of(",\"\r\n") == name.npos;
        values += '\n' + key + ',' + (is_plain ? name : csv_field(name)) + ',' + figure_text(figure_of(run, name)) +
                  of_variant;
        runs += ',' + csv_number(figure_of(run, name));
      }
      runs += of_variant;
      for (const auto& name : later) {
        const auto cell = ',' + precise_number(figure_of(run, name));
        values += '\n' + key + ',' + name + cell + of_variant;
        runs += cell;
      }
      for (std::size_t i = 0; i < intervals_of(run); ++i) {
        over_time += '\n' + key + seconds(static_cast<std::int64_t>(i) * interval_ms * 1000);
        for (const auto& name : series) over_time += ',' + csv_number(series_value(run, name, i));
        over_time += left_out + of_variant;
      }
      for (const auto& f : run.faults)
        faults += '\n' + key + ',' + f.kind + ',' + csv_text(f.detail.empty() ? f.place : f.detail) +
                  seconds(f.from_us) + seconds(*f.to_us) + left_out + of_variant;
    }
  std::map<std::string, std::string> all{
      {"compare.csv", values + '\n'}, {"compare-runs.csv", runs + '\n'}, {"compare.svg", plot_of_figures(*this)}};
  all.merge(curve_files(*this, caption_of(*this)));
  if (series.empty()) return all;
  all["compare-series.csv"] = over_time + '\n';
  all["compare-faults.csv"] = faults + '\n';
  all["compare-series.svg"] = plot_of_series(*this);
  return all;
}

} // namespace hanse::app
