// Computes the figures that a scenario declares, from the journal of a run.
#include "hanse/lab/figures/comparison.hpp"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <numeric>

namespace hanse::app {
namespace {

using figure_summary = declared_figure::summary;

/// Returns the time from which a figure counts, in microseconds. Error: `not_found`.
expected<std::int64_t> start_of_figure(const std::string& since, const run_history& history) {
  if (since == "start") return std::int64_t{0};
  if (since == "work") return history.work_began_us.value_or(history.set_up_ended_us.value_or(0));
  const auto name = since.substr(since.find(':') + 1);
  auto first_us = INT64_MAX;
  for (const auto& event : history.events)
    if (since.starts_with("event:") && event.name == name) first_us = std::min(first_us, event.at_us);
  for (const auto& fault : history.faults)
    if (since.starts_with("fault:") && fault.kind == name) first_us = std::min(first_us, fault.from_us);
  if (first_us == INT64_MAX) return error{errc::not_found, "its start, " + printable(since) + ", has not happened"};
  return first_us;
}

/// A process reports its traffic at intervals. Of the interval in which the figure begins, the later part counts.
double traffic_of_figure(const declared_figure& f, const run_history& history, std::int64_t start_us) {
  double total = 0;
  for (const auto& sample : history.protocols) {
    if (sample.protocol != f.protocol || sample.to_us < start_us) continue;
    const auto part = sample.from_us >= start_us ? 1
                                                 : static_cast<double>(sample.to_us - start_us) /
                                                       static_cast<double>(sample.to_us - sample.from_us);
    total += part * static_cast<double>(f.take == figure_summary::bytes ? sample.bytes : sample.messages);
  }
  return std::round(total);
}

/// Returns the field of a report, or its time in milliseconds. Error: `bad_value`.
expected<double> value_of_report(const declared_figure& f, const reported_event& event, std::int64_t start_us) {
  if (f.field.empty()) return static_cast<double>(event.at_us - start_us) / 1000;
  const auto report = "a report of \"" + printable(f.event) + "\" at " + event.node;
  const auto found = event.fields.find(f.field);
  if (found == event.fields.end())
    return error{errc::bad_value, report + " has no field \"" + printable(f.field) + '"'};
  const auto& text = found->second;
  double value = 0;
  const auto [end, problem] = std::from_chars(text.data(), text.data() + text.size(), value);
  if (problem == std::errc{} && end == text.data() + text.size() && std::isfinite(value)) return value;
  return error{errc::bad_value,
               report + " has no number in \"" + printable(f.field) + "\", but " + printable(text, 40)};
}

bool is_report_of(const declared_figure& f, const reported_event& event) {
  return event.name == f.event && std::ranges::all_of(f.where, [&event](const auto& wanted) {
           const auto found = event.fields.find(wanted.first);
           return found != event.fields.end() ? found->second == wanted.second
                                              : wanted.first == "node" && event.node == wanted.second;
         });
}

/// A field of `where` that no report has is misspelt, and would make the figure 0. Error: `bad_value`.
expected<unit> check_where(const declared_figure& f, const run_history& history) {
  if (std::ranges::count(history.events, f.event, &reported_event::name) == 0) return ok();
  for (const auto& wanted : f.where) {
    const auto has_it = [&](const reported_event& e) { return e.name == f.event && e.fields.contains(wanted.first); };
    if (wanted.first != "node" && std::ranges::none_of(history.events, has_it))
      return error{errc::bad_value,
                   "no report of \"" + printable(f.event) + "\" has a field \"" + printable(wanted.first) + '"'};
  }
  return ok();
}

expected<double> value_of_figure(const declared_figure& f, const run_history& history) {
  HANSE_TRY(const auto start_us, start_of_figure(f.since, history));
  if (!f.protocol.empty()) return traffic_of_figure(f, history, start_us);
  HANSE_CHECK(check_where(f, history));
  std::vector<double> values;
  for (const auto& event : history.events) {
    if (event.at_us < start_us || !is_report_of(f, event)) continue;
    HANSE_TRY(values.emplace_back(), value_of_report(f, event, start_us));
  }
  const auto count = static_cast<double>(values.size()), sum = std::accumulate(values.begin(), values.end(), 0.0);
  if (f.take == figure_summary::count) return count;
  if (f.take == figure_summary::sum) return sum;
  if (values.empty()) return error{errc::not_found, "no report of \"" + printable(f.event) + "\" fits"};
  if (f.take == figure_summary::mean) return sum / count;
  if (f.take == figure_summary::min) return std::ranges::min(values);
  return percentile_of(std::move(values), f.take == figure_summary::max ? 1 : f.quantile);
}

/// Returns whether the run has the event or the protocol at all. If not, a count of 0 may come from a wrong name.
bool has_source_of(const declared_figure& f, const run_history& history) {
  return std::ranges::count(history.events, f.event, &reported_event::name) > 0 ||
         std::ranges::count(history.protocols, f.protocol, &protocol_sample::protocol) > 0;
}

} // namespace

void add_declared_figures(const scenario_file& plan, const run_history& history, measured_run& run) {
  for (const auto& f : plan.figures) {
    const auto& name = run.declared.emplace_back(f.style).name;
    const auto value = value_of_figure(f, history);
    run.figures[name] = value ? *value / (f.is_per_node ? plan.scenario.node_count() : 1) : NAN;
    if (f.theory) run.figures[theory_figure(name)] = *f.theory;
    if (!value)
      run.notes.push_back("the figure " + name + " has no value: " + value.error().detail);
    else if (!has_source_of(f, history))
      run.notes.push_back("the figure " + name + " is 0: the run has no \"" + printable(f.event + f.protocol) + '"');
    else if (*value <= 0 && f.style.log.ends_with('y'))
      run.notes.push_back("the figure " + name + " is not above 0, which its logarithmic axis cannot show");
  }
}

} // namespace hanse::app
