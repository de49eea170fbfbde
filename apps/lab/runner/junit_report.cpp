// Writes the report of a run as JUnit XML: the part of the Jenkins xUnit plug-in's schema that all readers know.
#include "hanse/lab/runner/cluster_run.hpp"

#include "hanse/text/text_table.hpp"

#include <algorithm>
#include <sstream>

namespace hanse::app {
namespace {

using state = step_record::state;

std::string attribute(std::string_view name, std::string_view value) {
  auto text = markup_text(value);
  std::ranges::replace(text, '\n', ' '); // readers would do this, too
  return " " + std::string{name} + "=\"" + text + "\"";
}

/// Released versions of the schema allow at most three decimals.
std::string seconds(std::uint64_t us) {
  return decimal_text(static_cast<double>(us) / 1e6, 3);
}

void write_case(std::ostream& out, const run_report& report, const step_record& r) {
  out << "    <testcase" << attribute("name", r.name) << attribute("classname", report.scenario)
      << attribute("time", seconds(r.status == state::skipped ? 0 : r.elapsed_us)) << '>';
  if (r.status == state::failed) {
    const auto* element = verdict_form_of(r.why.kind).junit;
    out << "\n      <" << element << attribute("message", r.problem) << attribute("type", r.kind) << '>'
        << markup_text(r.outcome.detail.empty() ? r.problem : r.outcome.detail) << '\n';
    for (const auto& log : report.logs)
      if (std::ranges::find(r.involved, log.node) != r.involved.end())
        out << "\nThe end of " << markup_text(log.file.string()) << ":\n" << markup_text(log.text) << '\n';
    out << "</" << element << ">\n    ";
  } else if (r.status != state::done) {
    out << "<skipped" << (r.outcome.detail.empty() ? "" : attribute("message", r.outcome.detail)) << "/>";
  } else if (!r.outcome.detail.empty()) {
    out << "\n      <system-out>" << markup_text(r.outcome.detail) << "</system-out>\n    ";
  }
  out << "</testcase>\n";
}

} // namespace

std::string to_junit(const run_report& report, std::uint64_t now_ms) {
  const auto count = [&](state s) {
    return std::ranges::count_if(report.steps, [&](const auto& r) { return r.status == s; });
  };
  const auto problem = !report.problem.empty() ? report.problem : report.interrupted ? "it was interrupted" : "";
  const auto failures = std::ranges::count_if(
      report.steps, [](const auto& r) { return r.status == state::failed && r.why.kind == verdict_kind::failed; });
  const auto errors = count(state::failed) - failures + (problem.empty() ? 0 : 1);
  const auto parts = report.steps.size() + report.left_out.size();
  const auto totals = attribute("tests", std::to_string(parts + (problem.empty() ? 0 : 1))) +
                      attribute("failures", std::to_string(failures)) + attribute("errors", std::to_string(errors));
  const auto skipped =
      attribute("skipped", std::to_string(parts - static_cast<std::size_t>(count(state::failed) + count(state::done))));
  const auto time = attribute("time", seconds(report.elapsed_us));
  std::ostringstream out;
  out << "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<testsuites" << totals << time << ">\n  <testsuite"
      << attribute("name", report.scenario) << totals << skipped << time
      << attribute("timestamp",
                   time_text(now_ms - std::min(now_ms, report.elapsed_us / 1000), "%Y-%m-%dT%H:%M:%S", true))
      << ">\n";
  for (const auto& r : report.steps) write_case(out, report, r);
  for (const auto& part : report.left_out)
    write_case(out, report,
               {.name = part,
                .kind = "",
                .status = state::skipped,
                .outcome = {0, "the run is incomplete: the platform cannot apply this"}});
  if (!problem.empty())
    out << "    <testcase" << attribute("name", "the run") << attribute("classname", report.scenario)
        << attribute("time", "0") << "><error" << attribute("message", problem) << "/></testcase>\n";
  out << "  </testsuite>\n</testsuites>\n";
  return std::move(out).str();
}

} // namespace hanse::app
