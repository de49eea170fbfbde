#include "hanse/lab/figures/journal_figures.hpp"

#include "hanse/lab/figures/cells.hpp"
#include "hanse/lab/figures/comparison.hpp"

#include <algorithm>
#include <cmath>
#include <numeric>
#include <ranges>
#include <unordered_map>

namespace hanse::app {
namespace {

using figure_summary = declared_figure::summary;

/// The time in which a figure counts. It includes both ends.
struct figure_period {
  std::int64_t from_us = 0, to_us = INT64_MAX;
};

/// Returns when "event:NAME" or "fault:KIND" has first happened from `from_us` on.
std::optional<std::int64_t> first_time_of(const std::string& what, const run_history& history, std::int64_t from_us) {
  const auto name = what.substr(what.find(':') + 1);
  std::optional<std::int64_t> first_us;
  const auto consider = [&](const std::string& other, std::int64_t at_us) {
    if (at_us >= from_us && at_us < first_us.value_or(INT64_MAX) && other == name) first_us = at_us;
  };
  if (what.starts_with("event:"))
    for (const auto& event : history.events) consider(event.name, event.at_us);
  else
    for (const auto& fault : history.faults) consider(fault.kind, fault.from_us);
  return first_us;
}

/// A figure whose end has not come has no value, because a count would be too low. Error: `not_found`.
expected<figure_period> period_of_figure(const declared_figure& f, const run_history& history) {
  figure_period period;
  if (f.since == "work") {
    period.from_us = history.work_began_us.value_or(history.set_up_ended_us.value_or(0));
  } else if (f.since != "start") {
    const auto first_us = first_time_of(f.since, history, INT64_MIN);
    if (!first_us) return error{errc::not_found, "its start, " + printable(f.since) + ", has not happened"};
    period.from_us = *first_us;
  }
  if (f.length_ms > 0) {
    period.to_us = period.from_us + 1000 * static_cast<std::int64_t>(f.length_ms);
    if (period.to_us > history.ended_us)
      return error{errc::not_found,
                   R"(the last step has ended before its "length_ms" was over; let the steps wait longer)"};
  } else if (f.until != "end") {
    const auto first_us = first_time_of(f.until, history, period.from_us + (f.until == f.since ? 1 : 0));
    if (!first_us)
      return error{errc::not_found, "its end, " + printable(f.until) + ", has not happened after its start"};
    period.to_us = *first_us;
  }
  return period;
}

/// A process reports its traffic at intervals. Of an interval in which the figure begins or ends, a part counts.
double traffic_of_figure(const declared_figure& f, const run_history& history, const figure_period& period) {
  double total = 0;
  for (const auto& sample : history.protocols) {
    const auto within_us = std::min(sample.to_us, period.to_us) - std::max(sample.from_us, period.from_us);
    if (within_us < 0 || sample.protocol != f.protocol) continue;
    const auto whole_us = sample.to_us - sample.from_us;
    const auto part = whole_us == 0 ? 1 : static_cast<double>(within_us) / static_cast<double>(whole_us);
    total += part * static_cast<double>(f.take == figure_summary::bytes ? sample.bytes : sample.messages);
  }
  return std::round(total);
}

/// Error: `bad_value`.
expected<double> number_of_report(const reported_event& event, const std::string& field) {
  const auto found = event.field(field);
  if (found)
    if (const auto number = number_in(std::string{*found})) return *number;
  const auto report = "a report of \"" + printable(event.name) + "\" at " + event.node;
  if (!found) return error{errc::bad_value, report + " has no field \"" + printable(field) + '"'};
  return error{errc::bad_value,
               report + " has no number in \"" + printable(field) + "\", but " + printable(*found, 40)};
}

bool is_report_of(const declared_figure& f, const reported_event& event) {
  return event.name == f.event && std::ranges::all_of(f.where, [&event](const auto& wanted) {
           const auto found = event.field(wanted.first);
           return found ? *found == wanted.second : wanted.first == "node" && event.node == wanted.second;
         });
}

/// A field of `where` that no report has is misspelt, and would make the figure 0. Error: `bad_value`.
expected<unit> check_where(const declared_figure& f, const run_history& history) {
  if (std::ranges::count(history.events, f.event, &reported_event::name) == 0) return ok();
  for (const auto& wanted : f.where) {
    const auto has_it = [&](const reported_event& e) { return e.name == f.event && e.field(wanted.first); };
    if (wanted.first != "node" && std::ranges::none_of(history.events, has_it))
      return error{errc::bad_value,
                   "no report of \"" + printable(f.event) + "\" has a field \"" + printable(wanted.first) + '"'};
  }
  return ok();
}

/// Returns the field of each report that fits, or its time in milliseconds, by the value of its field `along`. Without
/// that field, all are under 0.
expected<std::unordered_map<double, std::vector<double>>> values_of_reports(const declared_figure& f,
                                                                            const run_history& history) {
  HANSE_TRY(const auto period, period_of_figure(f, history));
  HANSE_CHECK(check_where(f, history));
  std::unordered_map<double, std::vector<double>> groups;
  for (const auto& event : history.events | std::views::drop(f.since == "work" ? history.events_before_work : 0)) {
    if (event.at_us < period.from_us || event.at_us > period.to_us || !is_report_of(f, event)) continue;
    double at = 0, value = static_cast<double>(event.at_us - period.from_us) / 1000;
    if (!f.along.empty()) {
      HANSE_TRY(at, number_of_report(event, f.along));
    }
    if (!f.field.empty()) {
      HANSE_TRY(value, number_of_report(event, f.field));
    }
    groups[at].push_back(value);
    if (groups.size() > curve_points_max)
      return error{errc::bad_value, "the field \"" + printable(f.along) + "\" has more than " +
                                        std::to_string(curve_points_max) +
                                        " different values; let the engines report a coarser one"};
  }
  if (groups.empty() && f.take != figure_summary::count && f.take != figure_summary::sum)
    return error{errc::not_found, "no report of \"" + printable(f.event) + "\" fits"};
  return groups;
}

/// Returns the variance of a sample. Values that have almost converged differ only in their last digits, which a sum
/// of the values or of their squares would lose. So this sums up their distances from the first value.
double sample_variance_of(const std::vector<double>& values) {
  if (values.size() < 2) return NAN;
  const auto count = static_cast<double>(values.size());
  double sum = 0, squares = 0;
  for (const auto value : values) sum += value - values.front();
  for (const auto value : values) {
    const auto deviation = value - values.front() - sum / count;
    squares += deviation * deviation;
  }
  return squares / (count - 1);
}

double summary_of_values(const declared_figure& f, std::vector<double> values) {
  const auto count = static_cast<double>(values.size()), sum = std::accumulate(values.begin(), values.end(), 0.0);
  if (f.take == figure_summary::count) return count;
  if (f.take == figure_summary::sum) return sum;
  if (f.take == figure_summary::mean) return sum / count;
  if (f.take == figure_summary::variance) return sample_variance_of(values);
  if (f.take == figure_summary::min) return std::ranges::min(values);
  if (f.take == figure_summary::max) return std::ranges::max(values);
  return percentile_of(std::move(values), f.quantile);
}

} // namespace

expected<double> measure_figure(const declared_figure& f, const run_history& history) {
  if (!f.protocol.empty()) {
    HANSE_TRY(const auto period, period_of_figure(f, history));
    return traffic_of_figure(f, history, period);
  }
  HANSE_TRY(auto groups, values_of_reports(f, history));
  return summary_of_values(f, std::move(groups[0]));
}

expected<std::map<double, double>> measure_curve(const declared_figure& f, const run_history& history) {
  HANSE_TRY(auto groups, values_of_reports(f, history));
  std::map<double, double> curve;
  for (auto& [at, values] : groups) curve[at] = summary_of_values(f, std::move(values));
  return curve;
}

} // namespace hanse::app
