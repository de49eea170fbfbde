// Writes the report of a run as text and as JSON. Printed paths can be pasted into a shell.
#include "hanse/lab/runner/cluster_run.hpp"

#include "hanse/crypto/bytes.hpp"
#include "hanse/text/quoting.hpp"
#include "hanse/text/text_table.hpp"

#include <algorithm>
#include <ostream>

namespace hanse::app {
namespace {

using nlohmann::json;

json json_of_step(const step_record& r) {
  using state = step_record::state;
  json step{{"name", r.name},
            {"do", r.kind},
            {"result", r.status == state::done     ? "ok"
                       : r.status == state::failed ? "failed"
                                                   : "skipped"},
            {"count", r.outcome.count},
            {"started_us", r.started_us},
            {"elapsed_us", r.elapsed_us}};
  if (r.line > 0) step["line"] = r.line;
  if (!r.outcome.detail.empty()) step["detail"] = r.outcome.detail;
  if (!r.problem.empty()) step.update({{"problem", r.problem}, {"verdict", verdict_form_of(r.why.kind).name}});
  if (!r.outcome.figures.is_null()) step["figures"] = r.outcome.figures;
  return step;
}

void print_logs(std::ostream& out, const run_report& report) {
  for (const auto& log : report.logs) {
    out << "\nThe end of " << log.file.string() << ":\n";
    out << (log.text.empty() ? "(empty)\n" : log.text);
    if (!log.text.empty() && log.text.back() != '\n') out << '\n';
  }
}

void print_kept(std::ostream& out, const run_report& report) {
  out << "\nThe nodes go on running. To talk to them:\n";
  for (const auto& n : report.nodes)
    if (n.running)
      out << "  hanse --socket " << shell_word(n.socket.string()) << " node status    # " << n.name << '\n';
  out << "To stop them: hanse --socket SOCKET node stop, each, or: kill";
  for (const auto& n : report.nodes)
    if (n.running) out << ' ' << n.pid;
  const auto directory = shell_word(report.directory.string());
  out << "\nTo watch them: hanse top --cluster " << directory << ", or hanse dashboard --cluster " << directory;
  if (!report.network.removal.empty())
    out << "\nTheir network is removed by the next run when they have ended, or by: " << report.network.removal;
  out << "\nTheir files are in " << report.directory.string() << '\n';
}

double per_second(const run_report& report, double amount) {
  return report.seconds > 0 ? amount / report.seconds : 0;
}

void add_simulation(json& document, const run_report& report) {
  const auto& r = *report.simulated;
  document.update({{"trace_hash", to_hex(r.trace_hash.view())},
                   {"real_signatures", r.real_signatures},
                   {"fidelity", report.has_bare_nodes ? "engines" : "nodes"},
                   {"virtual_ms", r.virtual_ms},
                   {"converged_ms", r.converged_ms},
                   {"events_per_second", per_second(report, static_cast<double>(r.steps))},
                   {"virtual_seconds_per_second", per_second(report, static_cast<double>(r.virtual_ms) / 1000)},
                   {"counters", r.counters}});
  if (const auto& v = r.violation)
    document["violation"] = {
        {"invariant", std::string{sim::to_string(v->what)}}, {"step", v->step}, {"at_ms", v->at_ms}, {"text", v->text}};
  if (report.is_plain) // programs read numbers here
    document.update({{"nodes", report.node_count}, {"steps", r.steps}});
}

/// Returns "9 nodes, seed 1, real signatures".
std::string simulation_in_words(const run_report& report) {
  return std::to_string(report.node_count) + " nodes, seed " + std::to_string(report.seed) +
         (report.has_bare_nodes               ? ", fidelity engines"
          : report.simulated->real_signatures ? ", real signatures"
                                              : ", stand-ins for signatures");
}

std::string rounded_seconds(double ms) {
  return decimal_text(ms / 1000, ms >= 99'950 ? 0 : 1) + " s";
}

void print_settled(std::ostream& out, const sim::run_result& r) {
  if (r.converged_ms > 0 && !r.violation)
    out << "every invariant held; everything had settled " << rounded_seconds(static_cast<double>(r.converged_ms))
        << " after the faults ended\n";
}

void print_counters(std::ostream& out, const sim::run_result& r) {
  text_table table{{"counter", ">"}};
  for (const auto& [name, value] : r.counters)
    if (value > 0) table.add({name, std::to_string(value)});
  table.print(out, "  ");
}

void print_evidence(std::ostream& out, const run_report& report) {
  out << "Faults: " << sim::counts_text(report.faults) << ". Checked: " << sim::counts_text(report.checked) << ".\n";
  for (const auto& note : report.notes) out << "Note: " << note << '\n';
  if (!report.problem.empty()) out << report.problem << '\n';
}

/// Prints a plain simulation, which has no steps to show. Scripts read these lines.
void print_without_steps(std::ostream& out, const run_report& report) {
  const auto& r = *report.simulated;
  const auto virtual_ms = static_cast<double>(r.virtual_ms);
  out << printable(report.scenario) << ": " << simulation_in_words(report) << "\ntrace hash "
      << to_hex(r.trace_hash.view()) << "\nsimulated " << rounded_seconds(virtual_ms) << " in "
      << duration_text(static_cast<std::uint64_t>(report.seconds * 1e6)) << " ("
      << rounded_seconds(per_second(report, virtual_ms)) << " per second); " << r.steps << " events, "
      << static_cast<std::uint64_t>(per_second(report, static_cast<double>(r.steps))) << " per second\n";
  if (report.interrupted) out << "interrupted\n";
  print_settled(out, r);
  for (const auto& step : report.steps)
    if (!step.problem.empty())
      out << verdict_form_of(step.why.kind).word << ": " << printable(step.problem, 400) << '\n';
  print_evidence(out, report);
  print_counters(out, r);
}

void print_simulation(std::ostream& out, const run_report& report) {
  const auto& r = *report.simulated;
  out << simulation_in_words(report) << ", " << r.steps << " events\ntrace hash " << to_hex(r.trace_hash.view())
      << '\n';
  print_settled(out, r);
  if (r.converged_ms > 0 || r.violation) print_counters(out, r); // they are about the work
}

} // namespace

check_verdict verdict_of(const run_report& report) {
  if (report.ok) return check_verdict{{}, verdict_kind::passed};
  if (report.interrupted) return check_verdict{{errc::cancelled, "it was interrupted"}, verdict_kind::interrupted};
  std::optional<check_verdict> gravest;
  if (!report.problem.empty()) gravest.emplace(error{errc::bad_value, report.problem}, report.problem_kind, "the run");
  for (const auto& step : report.steps) {
    if (step.status != step_record::state::failed || (gravest && step.why.kind < gravest->kind)) continue;
    gravest = step.why;
    gravest->detail = step.name + ": " + step.problem;
    if (gravest->place.empty()) gravest->place = step.name + ": " + std::string{to_string(step.why.code)};
  }
  auto found = gravest.value_or(check_verdict{});
  if (report.simulated && report.simulated->violation)
    return failed_at(std::string{to_string(report.simulated->violation->what)}, std::move(found));
  return found;
}

json to_json(const run_report& report) {
  const auto found = verdict_of(report);
  json document{{"scenario", report.scenario},
                {"ok", report.ok},
                {"interrupted", report.interrupted},
                {"inconclusive", found.kind == verdict_kind::no_evidence},
                {"verdict", verdict_form_of(found.kind).name},
                {"reason", found.detail},
                {"kept", report.kept},
                {"seed", report.seed},
                {"seconds", report.seconds},
                {"elapsed_us", report.elapsed_us},
                {"directory", report.directory.string()},
                {"faults", report.faults},
                {"checked", report.checked},
                {"notes", report.notes},
                {"steps", json::array()},
                {"nodes", json::array()}};
  if (!report.problem.empty()) document["problem"] = report.problem;
  document["complete"] = report.ok && report.left_out.empty();
  document["left_out"] = report.left_out;
  document["network"] = {{"kind", report.network.kind}};
  if (!report.network.links.empty()) document["network"]["links"] = report.network.links;
  if (!report.network.note.empty()) document["network"]["note"] = report.network.note;
  if (!report.network.removal.empty()) document["network"]["removal"] = report.network.removal;
  for (const auto& r : report.steps) document["steps"].push_back(json_of_step(r));
  for (const auto& n : report.nodes)
    document["nodes"].push_back({{"name", n.name},
                                 {"identity", n.identity},
                                 {"socket", n.socket.string()},
                                 {"pid", n.pid},
                                 {"starts", n.starts},
                                 {"running", report.kept && n.running}});
  if (report.simulated) add_simulation(document, report);
  return document;
}

void print_summary(std::ostream& out, const run_report& report) {
  if (report.is_plain) return print_without_steps(out, report);
  if (!report.ok && !report.interrupted) print_logs(out, report);
  out << '\n';
  if (report.simulated) print_simulation(out, report);
  auto done = std::count_if(report.steps.begin(), report.steps.end(),
                            [](const auto& r) { return r.status == step_record::state::done; });
  auto all = static_cast<std::size_t>(done) == report.steps.size();
  out << printable(report.scenario) << ": " << (all ? "all " : "") << done
      << (all ? "" : " of " + std::to_string(report.steps.size())) << " steps done in "
      << duration_text(report.elapsed_us)
      << (report.ok ? "" : std::string{"; "} + verdict_form_of(verdict_of(report).kind).word)
      << (report.left_out.empty() ? "" : "; INCOMPLETE, without " + joined(report.left_out, " or ")) << '\n';
  print_evidence(out, report);
  if (!report.network.note.empty()) out << "Network: " << report.network.note << '\n';
  if (report.kept) print_kept(out, report);
  if (!report.kept && !report.ok && !report.interrupted)
    out << "The nodes' files are left in " << report.directory.string() << '\n';
}

} // namespace hanse::app
