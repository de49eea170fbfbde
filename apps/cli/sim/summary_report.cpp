#include "hanse/cli/sim/summary_report.hpp"

#include "hanse/cli/cluster_command.hpp"
#include "hanse/lab/record/run_record.hpp"
#include "hanse/text/text_file.hpp"

#include <nlohmann/json.hpp>

namespace hanse::app {
namespace {

/// Returns a suite with one case, which contains the text.
std::string junit_of_summary(const nlohmann::json& summary, const std::string& text) {
  step_record only{.name = "all runs", .kind = field(summary, "verdict"), .outcome = {0, text}};
  only.why.kind = verdict_in(summary);
  only.status = only.why.kind == verdict_kind::passed ? step_record::state::done : step_record::state::failed;
  only.problem = summary.value("reason", "");
  only.elapsed_us = static_cast<std::uint64_t>(1e6 * summary.value("seconds", 0.0));
  run_report report;
  report.scenario = summary.value("scenario", "");
  report.elapsed_us = only.elapsed_us;
  report.steps.push_back(std::move(only));
  return to_junit(report, wall_clock_ms());
}

void write_junit(command_context& c, const nlohmann::json& summary, const std::string& text, const std::string& file) {
  if (file.empty()) return;
  if (const auto written = replace_file(file, junit_of_summary(summary, text)); !written)
    c.fail("write the report", written.error());
}

} // namespace

verdict_kind verdict_in(const nlohmann::json& summary) {
  for (const auto kind :
       {verdict_kind::passed, verdict_kind::no_evidence, verdict_kind::failed, verdict_kind::interrupted})
    if (field(summary, "verdict") == verdict_form_of(kind).name) return kind;
  return verdict_kind::could_not_run;
}

void set_verdict(nlohmann::json& summary, verdict_kind kind, const std::string& reason) {
  summary.update({{"verdict", verdict_form_of(kind).name}, {"reason", reason}});
}

std::string verdict_line(const nlohmann::json& summary) {
  const auto kind = verdict_in(summary);
  if (kind == verdict_kind::passed) return {};
  return verdict_form_of(kind).word + (": " + problem_in_lines(summary.value("reason", ""))) + '\n';
}

void report_verdict(command_context& c, const nlohmann::json& summary, const std::string& text,
                    const std::string& junit) {
  exit_by(c, verdict_in(summary));
  c.print(summary, [&] { c.out << text << std::flush; });
  write_junit(c, summary, text, junit);
}

void report_obstacle(command_context& c, const std::string& scenario, std::string_view doing, const error& why,
                     const std::string& junit) {
  c.fail(doing, why);
  nlohmann::json summary{{"scenario", scenario}};
  set_verdict(summary, verdict_kind::could_not_run, "cannot " + std::string{doing} + ": " + to_string(why));
  write_junit(c, summary, verdict_line(summary), junit);
}

} // namespace hanse::app
