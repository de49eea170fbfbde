// hanse sim run, hanse sim soak: options, signals, progress and files. The simulator itself is in apps/lab.
#include "hanse/cli/cluster_command.hpp"
#include "hanse/cli/sim/check_command.hpp"
#include "hanse/cli/sim/failing_run.hpp"
#include "hanse/cli/sim/measure_command.hpp"
#include "hanse/cli/sim/merge_command.hpp"
#include "hanse/cli/sim/search_summary.hpp"
#include "hanse/control/stop_signals.hpp"
#include "hanse/lab/files/scenario_file.hpp"
#include "hanse/lab/platforms/standard_machine.hpp"
#include "hanse/lab/record/run_record.hpp"
#include "hanse/text/file_names.hpp"
#include "hanse/text/quoting.hpp"
#include "hanse/text/text_file.hpp"
#include "hanse/text/text_table.hpp"

#include <CLI/CLI.hpp>
#include <fstream>
#include <iostream>

namespace hanse::app {
namespace {

namespace fs = std::filesystem;
using clock = std::chrono::steady_clock;

constexpr auto progress_every = std::chrono::seconds{10};
constexpr auto report_grace = std::chrono::seconds{10}; // for an interrupted run to write its report

constexpr std::size_t shown_actions_max = 40; ///< actions that are printed; the file has all of them

/// Prints the seed, the step, the invariant, what happened, and the schedule. `runs` counts the runs of shrinking.
void print_failure(std::ostream& out, const scenario_file& file, const run_report& report, std::size_t runs) {
  const auto& v = *report.simulated->violation;
  const auto schedule = actions_in_words(*file.schedule, file.scenario, report.history);
  out << "FAILED: seed " << *file.seed << ", step " << v.step << ", at " << v.at_ms << " ms: " << sim::to_string(v.what)
      << "\n  " << printable(v.text) << "\n";
  out << (runs == 0 ? "The schedule" : "The shortest schedule found in " + std::to_string(runs) + " runs") << " has "
      << schedule.size() << " actions:\n";
  for (std::size_t i = 0; i < schedule.size() && i < shown_actions_max; ++i) out << "  " << schedule[i] << "\n";
  if (schedule.size() > shown_actions_max) out << "  … and " << schedule.size() - shown_actions_max << " more\n";
}

struct run_arguments : cluster_arguments {
  std::string failures = ".";
};

struct soak_arguments {
  std::optional<std::uint32_t> minutes;
  std::optional<std::uint64_t> seeds;
  std::optional<std::uint64_t> from_seed;
  std::size_t jobs = 0;
  std::string failures = ".";
};

double seconds_since(clock::time_point start) {
  return std::chrono::duration<double>(clock::now() - start).count();
}

/// Returns the result of a run that prints nothing and leaves no files.
std::optional<run_report> simulate_quietly(command_context& c, const scenario_file& file) {
  cluster_arguments quietly;
  quietly.quiet = true;
  stop_event abort;
  auto report = run_nodes(c, quietly, file, scenario_runner::simulator, abort);
  if (!report) return std::nullopt;
  std::error_code ignored; // it is a temporary directory
  fs::remove_all(report->directory, ignored);
  return report;
}

/// Shrinks a run in which an invariant does not hold, writes it to a file and prints it. `file` is read from
/// `document`. A file that this function has written is not shrunk again.
void report_failure(command_context& c, const cluster_arguments& a, const nlohmann::json& document,
                    const scenario_file& file, std::string_view invariant, const std::string& directory,
                    const stop_event& abort) {
  c.exit_code = exit_failed;
  const auto name = "sim-failure-" + std::to_string(*file.seed) + ".json";
  const bool is_shrunk = file.schedule && fs::path{a.scenario}.filename() == name && a.set.empty() && a.nodes == 0;
  c.err << "An invariant does not hold (" << invariant << "). "
        << (is_shrunk ? "This file is shrunk; `hanse sim search FILE --listed-faults` shrinks it further.\n"
                      : "Looking for the shortest schedule that shows it; Ctrl-C stops with the shortest so far.\n")
        << std::flush;
  c.out.flush(); // or each run would print it again
  failing_run failure{document, {*file.seed, sim::plan_faults(file.scenario, *file.seed)}, {}};
  if (file.schedule) failure.attempt.faults.schedule = *file.schedule;
  const auto whole = [&] { return with_attempt(failure.document, file.scenario, failure.attempt); };
  trial_runs runs{c, a, 0, abort, [] {}};
  runs.is_traced = false;
  if (!is_shrunk) failure.outcome = runs.run_one(whole()).value_or(trial{});
  const auto taken = failure.outcome.has_failed() ? shrink(failure, file.scenario, runs) : 0;

  const auto path = fs::path{directory} / name;
  std::error_code ignored; // writing the file says more
  fs::create_directories(directory, ignored);
  const auto written = replace_file(path, to_line(whole(), 1) + "\n");
  const auto small = runs.parse(whole());
  const auto result = small ? simulate_quietly(c, *small) : std::nullopt;
  if (result && result->simulated->violation) print_failure(c.err, *small, *result, is_shrunk ? 0 : 1 + taken);
  if (!written) return c.fail("write the failing schedule", written.error());
  c.err << "Replay it: hanse sim run " << shell_word(path.string()) << " --trace trace.txt\n";
}

void write_trace(command_context& c, const std::string& file, const sim::trace_log& log, const sim::scenario& s) {
  const auto names = sim::node_names(s);
  std::ofstream out{file, std::ios::binary};
  if (is_json_name(file))
    log.write_chrome(out, names);
  else
    log.write_text(out, names);
  out.close();
  if (!out) c.fail("write the trace", {errc::io_error, file});
}

/// Returns the scenario's file with what the command line changes in it.
expected<nlohmann::json> document_of(const cluster_arguments& a, const scenario_file& file) {
  HANSE_TRY(auto document, document_with_variables(a));
  if (document.contains("contacts")) document["contacts"] = file.scenario.contacts;
  if (file.scenario.domain) document["domain"]["introducers"] = file.scenario.domain->introducers;
  for (std::size_t i = 0; i < file.scenario.groups.size(); ++i)
    document["nodes"][i]["count"] = file.scenario.groups[i].count;
  return document;
}

/// Makes a run in this process, prints it and writes its files. Returns the invariant that does not hold, if any.
std::string run_here(command_context& c, const run_arguments& a, const scenario_file& file) {
  const auto report = run_cluster(c, a, file, scenario_runner::simulator);
  if (!report) return {};
  if (a.keeps_log)
    write_trace(c, a.trace, report->history.log, file.scenario);
  else if (report->history.picture)
    write_picture(c, a.trace, file, *report);
  if (!a.record.empty()) {
    const auto record = record_of(report->history, file.scenario, file.actions, *file.seed);
    if (const auto written = replace_file(a.record, to_line(record) + '\n'); !written)
      c.fail("write the record", written.error());
  }
  if (const auto& violation = report->simulated->violation) return std::string{to_string(violation->what)};
  const auto kind = verdict_of(*report).kind;
  const bool is_worth_seeing = kind == verdict_kind::failed || kind == verdict_kind::no_evidence;
  if (report->history.picture && kind == verdict_kind::failed && !c.json)
    c.out << story_text(report->history.picture->story());
  if (!a.trace.ends_with(".html") && is_worth_seeing && !c.json)
    c.out << "To see what led to it, repeat the command with --trace trace.html\n";
  return {};
}

/// Reports a run whose process has ended without a result.
void report_death(command_context& c, const run_arguments& a, const scenario_file& file, verdict_kind kind,
                  const error& why) {
  run_report report;
  report.scenario = file.scenario.name;
  report.seed = *file.seed;
  report.notes = file.notes;
  if (why.code == errc::engine_down)
    report.notes.emplace_back(
        "an engine has ended the process, and a debugger shows where; let it quit or throw instead");
  report.interrupted = kind == verdict_kind::interrupted;
  report.problem = why.detail;
  report.problem_kind = kind;
  c.print(to_json(report), [&] {
    for (const auto& note : report.notes) c.out << "Note: " << note << '\n';
    c.out << verdict_form_of(kind).word << ": " << why.detail << '\n';
  });
  exit_by(c, kind);
  write_reports(c, a, report);
}

/// Does what `run_here` does in a new process, as searches and experiments make their runs. Passes signals on to it.
std::string run_isolated(command_context& c, const run_arguments& a, const scenario_file& file) {
  stop_signals signals{stop_signals::if_ignored::leave};
  stop_event at_once, gives_up;
  at_once.set();
  auto deadline = clock::time_point::max();
  trial_runs runs{c, a, 1, gives_up, [&] {
                    if (const int signal = signals.wait(at_once)) {
                      runs.processes().signal_all(signal);
                      deadline = std::min(deadline, clock::now() + report_grace);
                    }
                    if (clock::now() >= deadline) gives_up.set();
                  }};
  runs.processes().leaves_files = true;
  runs.expect_scenario(file);
  runs.set_hang_timeout(trial_runs::hang_timeout::generous);
  const auto ended = runs.run_work([&] {
    const auto broken = run_here(c, a, file);
    return nlohmann::json{{"broken", broken}, {"exit_code", c.exit_code}};
  });
  signals.discard();
  if (gives_up.is_set())
    report_death(c, a, file, verdict_kind::interrupted, {errc::cancelled, "the run did not stop, and was killed"});
  if (!ended) return {};
  if (!*ended) {
    report_death(c, a, file, verdict_of_death(ended->error()), ended->error());
    return {};
  }
  c.exit_code = (*ended)->at("exit_code").get<int>();
  return (*ended)->at("broken").get<std::string>();
}

void run_command(command_context& c, run_arguments a) {
  auto file = read_scenario(c, a, scenario_runner::simulator);
  if (!file) return;
  if (!file->seed) file->seed = 1;
  a.keeps_log = !a.trace.empty() && !a.trace.ends_with(".html");
  // A new process would escape a debugger, and could not print into the memory of a caller in this one.
  const bool stays_here = is_debugged() || &c.raw != &std::cout;
  const auto broken = stays_here ? run_here(c, a, *file) : run_isolated(c, a, *file);
  if (broken.empty()) return;
  const auto document = document_of(a, *file);
  if (!document) return c.fail("read the scenario", document.error());
  report_failure(c, a, *document, *file, broken, a.failures, interrupt_watch{}.abort);
}

nlohmann::json soak_document(std::uint64_t seed) {
  scenario_file file{sim::random_scenario(seed)};
  file.schedule = sim::plan(file.scenario, seed);
  return to_json(file);
}

/// Reads the scenario without its schedule, which is quicker. The reader refuses that if a random rule can never take
/// effect, so the second try includes the schedule.
expected<scenario_file> soak_scenario(std::uint64_t seed) {
  const nlohmann::json rules = to_json(scenario_file{sim::random_scenario(seed)});
  if (auto quick = parse_scenario(to_line(rules), "soak", scenario_runner::simulator, {}, seed)) return quick;
  HANSE_TRY(auto file, parse_scenario(to_line(soak_document(seed)), "soak", scenario_runner::simulator));
  file.seed = seed;
  return file;
}

nlohmann::json soak_run(command_context& c, std::uint64_t seed) {
  const auto file = soak_scenario(seed);
  const auto report = file ? simulate_quietly(c, *file) : std::nullopt;
  if (!report) return nullptr;
  const auto& r = report->simulated;
  const auto broken = r->violation ? to_string(r->violation->what) : "";
  return {{"broken", broken}, {"steps", r->steps}, {"virtual_ms", r->virtual_ms}};
}

void soak_command(command_context& c, const soak_arguments& a) {
  interrupt_watch interrupts;
  auto& abort = interrupts.abort;
  if (!a.minutes && !a.seeds) return c.usage_error("expected --minutes or --seeds");
  const auto start = clock::now();
  const auto end = a.minutes ? start + std::chrono::minutes{*a.minutes} : clock::time_point::max();
  // The first seed is the time, so two soaks share seeds only if the earlier one ran more than a thousand a second.
  const auto first = a.from_seed.value_or(wall_clock_ms()), last = a.seeds ? first + *a.seeds : UINT64_MAX;
  auto next = start + progress_every;
  std::uint64_t seed = first, runs = 0, steps = 0, virtual_ms = 0;
  std::vector<std::uint64_t> failed;
  forked_runs workers{a.jobs, abort, [&] {
                        if (clock::now() < next || !shows_progress()) return;
                        next = clock::now() + progress_every;
                        c.err << runs << " seeds in " << static_cast<int>(seconds_since(start)) << " s, the last one "
                              << seed - 1 << "; " << failed.size() << " failed\n"
                              << std::flush;
                      }};
  const auto next_run = [&]() -> forked_runs::work {
    if (seed == last || clock::now() >= end) return {};
    return [&c, own = seed++] { return soak_run(c, own); };
  };
  const auto done = workers.run_all(next_run, [&](const forked_runs::result& ended) {
    const auto own = first + runs++;
    if (ended && ended->is_object()) {
      steps += ended->value("steps", std::uint64_t{0});
      virtual_ms += ended->value("virtual_ms", std::uint64_t{0});
      const auto broken = ended->value("broken", "");
      if (broken.empty()) return true;
      report_failure(c, {}, soak_document(own), *soak_scenario(own), broken, a.failures, abort);
    } else {
      c.err << "FAILED: seed " << own << ": " << (ended ? "the run could not begin" : ended.error().detail) << '\n';
    }
    failed.push_back(own);
    c.err << "Repeat it with: hanse sim soak --seeds 1 --from-seed " << own << "\n" << std::flush;
    return true;
  });
  if (!done) return c.fail("start a run", done.error());
  const auto kind = !failed.empty()  ? verdict_kind::failed
                    : abort.is_set() ? verdict_kind::interrupted
                                     : verdict_kind::passed;
  const nlohmann::json summary{{"verdict", verdict_form_of(kind).name},
                               {"from_seed", first},
                               {"runs", runs},
                               {"events", steps},
                               {"virtual_ms", virtual_ms},
                               {"failed_seeds", failed},
                               {"interrupted", abort.is_set()},
                               {"seconds", seconds_since(start)}};
  c.print(summary, [&] {
    c.out << runs << " seeds from " << first << " on, " << steps << " events, " << virtual_ms / 1000 << " s simulated: "
          << (kind == verdict_kind::passed ? "every invariant held" : std::to_string(failed.size()) + " failed")
          << (abort.is_set() ? std::string{"; "} + verdict_form_of(verdict_kind::interrupted).word : "") << "\n";
  });
  exit_by(c, kind);
}

} // namespace

void add_sim_commands(CLI::App& program, command_context& context) {
  auto* sim = program.add_subcommand("sim", "Simulate whole clusters, with faults, in virtual time");
  sim->require_subcommand(1);
  sim->footer("Example:\n  hanse sim run unicast_faults.json --seed 7 --trace trace.json");

  auto* r = sim->add_subcommand("run", "Run one scenario with one seed, or repeat a recorded failure");
  auto run = std::make_shared<run_arguments>();
  r->add_option("SCENARIO.json", run->scenario, "The scenario; docs/reference/scenarios.md describes it")->required();
  r->add_option("--seed", run->seed, "The seed of all randomness; by default that of the file, or 1");
  r->add_option("--nodes", run->nodes, "How many nodes to run; groups keep their proportions")
      ->check(CLI::Range(1U, sim::bare_nodes_max));
  add_fidelity_option(*r, *run);
  r->add_option("--set", run->set, "NAME=VALUE: set a variable of the scenario")->allow_extra_args(false);
  r->add_option("--logs", run->logs, "Collect the nodes' logs in this directory")->type_name("DIR");
  r->add_option("--report", run->report, "Write a JSON report to this file");
  r->add_option("--junit", run->junit, "Write a JUnit report to this file, with a case for each step")
      ->type_name("FILE.xml");
  r->add_option("--record", run->record, "Write the events, calls and faults to this file, as JSON");
  r->add_option("--trace", run->trace,
                "Write a trace: FILE.html as a picture, FILE.json for Perfetto or Chrome, any other name as text");
  r->add_option("--failures", run->failures, "Directory for sim-failure-SEED.json")->capture_default_str();
  r->footer("Exit status 1 if an invariant does not hold. The shortest schedule that shows it is written to a file.\n\n"
            "Example:\n  hanse sim run unicast_faults.json --seed 7");
  r->callback([&context, run] { run_command(context, *run); });

  auto* s = sim->add_subcommand("soak", "Run random scenarios, seed after seed");
  auto soak = std::make_shared<soak_arguments>();
  s->add_option("--minutes", soak->minutes, "How long at most")->check(CLI::Range(1U, 100'000U));
  s->add_option("--seeds", soak->seeds, "How many seeds at most");
  s->add_option("--from-seed", soak->from_seed, "The first seed; by default one that no soak has run before");
  s->add_option("--jobs", soak->jobs, "How many runs at once; by default one for each processor")
      ->check(CLI::Range(1, 1024));
  s->add_option("--failures", soak->failures, "Directory for sim-failure-SEED.json")->capture_default_str();
  s->footer("Exit status 1 if any seed failed, or after Ctrl-C.\n\nExample:\n  hanse sim soak --seeds 1000");
  s->callback([&context, soak] { soak_command(context, *soak); });

  add_search_command(*sim, context);
  add_check_command(*sim, context);
  add_compare_command(*sim, context);
  add_merge_command(*sim, context);
  add_measure_command(*sim, context);
  add_reproduce_command(*sim, context);
}

} // namespace hanse::app
