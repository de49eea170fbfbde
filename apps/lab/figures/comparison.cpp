#include "hanse/lab/figures/comparison.hpp"

#include "hanse/lab/figures/cells.hpp"
#include "hanse/lab/figures/curves.hpp"
#include "hanse/text/quoting.hpp"

#include <algorithm>
#include <array>
#include <cmath>
#include <format>
#include <nlohmann/json.hpp>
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

/// Returns the keys that the map `member` has in any run.
std::set<std::string> names_in_runs(const comparison& c, auto member) {
  std::set<std::string> names;
  for (const auto& variant : c.variants)
    for (const auto& run : variant.runs)
      for (const auto& entry : run.*member) names.insert(entry.first);
  return names;
}

/// Returns the names of the declared figures, each followed by that of its theory if it has one.
std::vector<std::string> declared_names(const comparison& c) {
  const auto all = names_in_runs(c, &measured_run::figures);
  std::vector<std::string> names;
  for (const auto& style : c.declared()) {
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

/// Returns how many runs of a variant count in its means, such as "5", or "4 to 5" if the variants differ.
std::string counted_runs(const comparison& c) {
  std::set<std::ptrdiff_t> counts;
  for (const auto& v : c.variants)
    counts.insert(std::ranges::count_if(v.runs, [](const measured_run& run) { return !run.figures.empty(); }));
  return std::to_string(*counts.begin()) + (counts.size() > 1 ? " to " + std::to_string(*counts.rbegin()) : "");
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

std::vector<double> compared_variant::figures(const std::string& figure) const {
  std::vector<double> values;
  for (const auto& run : runs) values.push_back(figure_of(run, figure));
  return values;
}

std::vector<double> compared_variant::series(const std::string& figure, std::size_t interval) const {
  std::vector<double> values;
  for (const auto& run : runs) values.push_back(series_value(run, figure, interval));
  return values;
}

std::size_t compared_variant::common_intervals() const {
  std::optional<std::size_t> least;
  for (const auto& run : runs)
    if (!run.figures.empty()) least = std::min(least.value_or(SIZE_MAX), intervals_of(run));
  return least.value_or(0);
}

bool comparison::has_figure(const std::string& name) const {
  return std::ranges::any_of(variants, [&](const compared_variant& v) {
    return std::ranges::any_of(v.runs, [&](const measured_run& run) { return run.figures.contains(name); });
  });
}

std::vector<figure_style> comparison::declared() const {
  std::vector<figure_style> all;
  for (const auto& variant : variants)
    for (const auto& run : variant.runs)
      for (const auto& figure : run.declared)
        if (std::ranges::count(all, figure.name, &figure_style::name) == 0) all.push_back(figure);
  return all;
}

std::vector<std::string> comparison::shown_figures() const {
  auto names = names_to_show(main_figures, names_in_runs(*this, &measured_run::figures));
  const auto own = declared_names(*this);
  std::erase_if(names, [&](const std::string& name) {
    return std::ranges::count(own, name) > 0 || std::ranges::all_of(variants, [&](const compared_variant& variant) {
             return std::ranges::all_of(variant.figures(name),
                                        [](double value) { return value == 0 || std::isnan(value); });
           });
  });
  names.insert(names.begin(), own.begin(), own.end());
  return names;
}

std::vector<std::string> comparison::shown_series() const {
  return names_to_show(main_series, names_in_runs(*this, &measured_run::series));
}

std::string comparison::caption() const {
  const auto& runs = variants.front().runs;
  std::ptrdiff_t failed = 0;
  for (const auto& v : variants)
    failed += std::ranges::count_if(v.runs, [](const measured_run& run) { return !run.problem.empty(); });
  const auto basis = runs.size() == 1
                         ? std::format("One run for each point, so no confidence intervals; seed {}", runs.front().seed)
                         : std::format("Means of {} runs with 95 % confidence intervals; seeds {} to {}",
                                       counted_runs(*this), runs.front().seed, runs.back().seed);
  return basis + '\n' + plot_text(origin) + (has_figure(left_out_figure) ? "; INCOMPLETE" : "") +
         (failed > 0 ? "\nRuns that have not passed: " + std::to_string(failed) : "");
}

text_table comparison::table() const {
  std::vector<std::string> headings{"mean of " + counted_runs(*this) + " seeds"};
  for (const auto& v : variants) headings.push_back(">" + v.name);
  for (std::size_t i = 1; i < variants.size(); ++i) headings.push_back(">difference of " + variants[i].name);
  text_table all{headings};
  const auto own = declared_names(*this);
  for (const auto& row : curve_rows(*this)) all.add(cells_of_row(row, true));
  for (const auto& name : shown_figures()) {
    compared_row row{name};
    for (const auto& v : variants) row.values.push_back(v.figures(name));
    all.add(cells_of_row(row, std::ranges::count(own, name) > 0));
  }
  return all;
}

nlohmann::json comparison::means() const {
  auto rows = nlohmann::json::array();
  for (const auto& name : shown_figures()) {
    rows.push_back({{"figure", name}});
    for (const auto& v : variants) {
      const auto e = estimate_mean(v.figures(name));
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
  auto all = curve_files(*this);
  all["compare.csv"] = values + '\n';
  all["compare-runs.csv"] = runs + '\n';
  if (series.empty()) return all;
  all["compare-series.csv"] = over_time + '\n';
  all["compare-faults.csv"] = faults + '\n';
  return all;
}

} // namespace hanse::app
