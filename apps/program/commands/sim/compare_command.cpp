// hanse sim compare: runs variants of a scenario under the same seeds, and shows which figures differ significantly.
#include "hanse/common/base/text_file.hpp"
#include "hanse/common/base/text_table.hpp"
#include "hanse/common/control/stop_signals.hpp"
#include "hanse/common/json/json_field.hpp"
#include "hanse/lab/figures/finished_runs.hpp"
#include "hanse/lab/files/used_files.hpp"
#include "hanse/program/commands/cluster_command.hpp"
#include "hanse/program/commands/sim/exit_guard.hpp"

#include <CLI/CLI.hpp>
#include <sstream>

namespace hanse::app {
namespace {

namespace fs = std::filesystem;
using nlohmann::json;

constexpr std::size_t variants_max = 64;
constexpr const char* progress_file = "compare-progress.jsonl";

struct compare_arguments : cluster_arguments {
  std::vector<std::string> variants, vary;
  std::uint32_t seeds = 10;
  std::uint64_t from_seed = 1;
  std::uint32_t interval_ms = 500;
  bool processes = false;
  std::string out = ".";

  scenario_runner runner() const {
    return processes || !hosts.empty() ? scenario_runner::processes : scenario_runner::simulator;
  }
};

/// A changed scenario.
struct scenario_variant {
  std::string name;
  std::string text; ///< on one line, which takes much less memory than its JSON values and their lines
  scenario_variables variables;
  std::string setup = {}; ///< see finished_runs
};

/// Applies a change to the scenario. "a.b=1,c=2" sets values, "plumtree/1" selects a dissemination protocol with its
/// default parameters, and the name of a JSON file merges that file (RFC 7396).
expected<unit> change_scenario(json& scenario, const std::string& change) try {
  if (change.ends_with(".json")) {
    HANSE_TRY(const auto text, read_text_file(change, scenario_size_max));
    HANSE_TRY(const auto patch, json_document::parse(text, change, scenario_size_max));
    scenario.merge_patch(patch.root());
    return ok();
  }
  std::istringstream parts{change};
  for (std::string part; std::getline(parts, part, ',');) {
    const auto equals = part.find('=');
    if (equals == std::string::npos) {
      scenario["domain"]["dissemination"] = part;
      scenario["domain"].erase("parameters");
      continue;
    }
    std::string path = "/" + part.substr(0, equals);
    std::ranges::replace(path, '.', '/');
    const auto value = part.substr(equals + 1);
    auto parsed = parse_json(value);
    scenario[json::json_pointer{path}] = parsed ? *std::move(parsed) : json(value);
  }
  return ok();
} catch (const json::exception& e) { // the change does not fit the scenario
  return error{errc::bad_config, change + ": " + e.what()};
}

expected<unit> change_variant(scenario_variant& v, const std::string& change) {
  HANSE_TRY(auto scenario, parse_json(v.text));
  HANSE_CHECK(change_scenario(scenario, change));
  v.text = to_line(scenario);
  return ok();
}

bool has_variable(const scenario_variant& v, const std::string& name) {
  const auto scenario = parse_json(v.text);
  return scenario && scenario->contains("set") && scenario->at("set").contains(name);
}

/// Returns each of `variants` with each value of "NAME=A,B,C". NAME is a variable of the scenario, or else a key.
expected<std::vector<scenario_variant>> vary_scenario(const std::vector<scenario_variant>& variants,
                                                      const std::string& values) {
  const auto name = values.substr(0, values.find('='));
  std::vector<scenario_variant> all;
  for (const auto& before : variants) {
    std::istringstream list{values.substr(name.size() + 1)};
    for (std::string value; std::getline(list, value, ',');) {
      if (all.size() == variants_max)
        return error{errc::too_long, "more than " + std::to_string(variants_max) + " variants; vary fewer values"};
      auto& v = all.emplace_back(before);
      v.name += (v.name.empty() ? "" : " ") + name + '=' + value;
      if (has_variable(v, name))
        v.variables[name] = value;
      else
        HANSE_CHECK(change_variant(v, name + '=' + value));
    }
  }
  return all;
}

expected<std::vector<scenario_variant>> variants_of(const compare_arguments& a) {
  HANSE_TRY(const auto text, read_text_file(a.scenario, scenario_size_max));
  HANSE_TRY(const auto original, json_document::parse(text, a.scenario, scenario_size_max));
  HANSE_TRY(const auto variables, variables_of(a));
  const auto unchanged = to_line(original.root());
  std::vector<scenario_variant> all;
  for (const auto& change : a.variants) {
    all.push_back({change, unchanged, variables});
    HANSE_CHECK(change_variant(all.back(), change));
  }
  if (all.empty()) all.push_back({a.vary.empty() ? fs::path{a.scenario}.stem().string() : "", unchanged, variables});
  for (const auto& values : a.vary) {
    HANSE_TRY(all, vary_scenario(all, values));
  }
  return all;
}

/// Returns whether a document has a value at a path such as "faults[0].at_ms".
bool has_value_at(const json_document& document, std::string path) try {
  std::erase(path, ']');
  std::ranges::replace(path, '[', '/');
  std::ranges::replace(path, '.', '/');
  return document.root().contains(json::json_pointer{"/" + path});
} catch (const json::exception&) { // no value has such a path
  return false;
}

/// Returns the files from which a variant was merged. Later ones prevail.
std::vector<json_document> sources_of(const compare_arguments& a, const scenario_variant& v) {
  std::vector<std::string> files{a.scenario};
  for (const auto& change : a.variants)
    if (change.ends_with(".json") && (v.name == change || v.name.starts_with(change + ' '))) files.push_back(change);
  std::vector<json_document> sources;
  for (const auto& file : files)
    if (const auto text = read_text_file(file, scenario_size_max))
      if (auto document = json_document::parse(*text, file, scenario_size_max)) sources.push_back(*std::move(document));
  return sources;
}

/// Gives each problem of a merged scenario, "FILE:LINE: path: what", the file and the line in which the user wrote it.
std::string placed_in_sources(const std::string& problems, const compare_arguments& a, const scenario_variant& v) {
  const auto sources = sources_of(a, v);
  std::vector<std::string> placed;
  std::istringstream lines{problems};
  for (std::string line; std::getline(lines, line); placed.push_back(line)) {
    const auto end = line.find(": ", a.scenario.size());
    if (sources.empty() || !line.starts_with(a.scenario + ':') || end == line.npos) continue;
    const auto path = line.substr(end + 2, line.find(": ", end + 2) - end - 2);
    const auto& source = has_value_at(sources.back(), path) ? sources.back() : sources.front();
    line = source.file().string() + ':' + std::to_string(source.line_of(path)) + line.substr(end);
  }
  return joined(placed, "\n");
}

expected<scenario_file> plan_of_variant(const compare_arguments& a, const scenario_variant& v, std::uint64_t seed) {
  auto plan = parse_scenario(v.text, a.scenario, a.runner(), v.variables, seed);
  if (plan) return plan;
  const auto problems = placed_in_sources(plan.error().detail, a, v);
  return error{plan.code(), problems.starts_with(v.name + ':') ? problems : v.name + ": " + problems};
}

/// Returns nothing after it has reported why the comparison cannot go on.
std::optional<measured_run> measure(command_context& c, const compare_arguments& a, const scenario_file& plan,
                                    const stop_event& interrupted) {
  stop_event abort, ended; // a run that fails sets `abort`, which must not end the later runs
  const std::jthread passes_on{[&] {
    while (!ended.wait_until(steady_now() + milliseconds{50}))
      if (interrupted.is_set()) abort.set();
  }};
  const auto report = run_nodes(c, a, plan, a.runner(), abort, milliseconds{plan.is_plain ? 0 : a.interval_ms});
  ended.set();
  if (!report) return std::nullopt;
  if (report->has_lost_host) {
    c.fail("finish the comparison", {errc::unreachable, report->problem});
    return std::nullopt;
  }
  if (!report->network.note.empty() && plan.seed == a.from_seed) c.err << "Network: " << report->network.note << '\n';
  auto run = plan.is_plain ? measured_run{} : measure_run(report->history, a.interval_ms);
  if (plan.is_plain) { // without calls to measure, the figures are those of the work
    for (const auto& [name, value] : report->simulated->counters) run.figures[name] = static_cast<double>(value);
    run.figures["settled_ms"] = static_cast<double>(report->simulated->converged_ms);
  }
  run.problem = report->problem;
  for (const auto& step : report->steps) {
    if (run.problem.empty() && !step.problem.empty()) run.problem = step.name + ": " + step.problem;
    if (report->ok && step.outcome.skipped) run.problem = step.name + " was skipped: " + step.outcome.detail;
  }
  if (!report->left_out.empty()) run.figures["parts_left_out"] = static_cast<double>(report->left_out.size());
  if (report->ok && !report->left_out.empty()) run.problem = "incomplete, without " + joined(report->left_out, " or ");
  if (!report->ok && !plan.is_plain) run.problem += "; the nodes' files are in " + report->directory.string();
  if (report->ok || report->interrupted || report->steps.front().problem.empty()) return run;
  c.fail("start the nodes", {errc::bad_config, run.problem});
  return std::nullopt;
}

/// Returns what somebody else needs to repeat the comparison.
json record_of(const compare_arguments& a, const std::vector<scenario_variant>& variants) {
  json record{{"version", HANSE_VERSION},
              {"runner", !a.hosts.empty() ? "hosts"
                         : a.processes    ? "processes"
                                          : "simulator"},
              {"from_seed", a.from_seed},
              {"seeds", a.seeds},
              {"interval_ms", a.interval_ms}};
  for (const auto& v : variants)
    record["variants"].push_back({{"variant", v.name}, {"set", v.variables}, {"scenario", *parse_json(v.text)}});
  return record;
}

/// Hashes the inputs of a variant's runs, except the seed.
expected<std::string> setup_of(const compare_arguments& a, const scenario_variant& v, const scenario_file& plan) {
  std::error_code unknown; // then the version stands for the program
  json setup{HANSE_VERSION,
             fs::last_write_time("/proc/self/exe", unknown).time_since_epoch().count(),
             v.name,
             v.text,
             v.variables,
             a.processes,
             a.hosts,
             a.interval_ms,
             a.allows_incomplete};
  HANSE_TRY(const auto used, find_used_files(plan, a.copies));
  for (const auto& file : used.all) {
    HANSE_TRY(const auto content, hash_file(file));
    setup.push_back(to_hex(content.hash.view()));
  }
  return to_hex(blake2b_256(as_byte_view(to_line(setup))).view());
}

/// Adds the runs of all seeds to `all`, and performs those that are not `finished`. Returns false after it has reported
/// why the comparison cannot go on.
bool run_variants(command_context& c, const compare_arguments& a, const std::vector<scenario_variant>& variants,
                  finished_runs& finished, comparison& all) {
  const auto fail = [&](std::string_view doing, const error& why) {
    c.fail(doing, why);
    return false;
  };
  const exit_guard guard;
  interrupt_watch interrupts;
  for (auto seed = a.from_seed; seed - a.from_seed < a.seeds; ++seed) // so a slow minute hits all variants alike
    for (std::size_t i = 0; i < variants.size(); ++i) {
      const auto& v = variants[i];
      const auto say = [&](const std::string& what) {
        c.err << v.name << ", seed " << seed << ": " << what << std::endl;
      };
      auto run = finished.find(v.setup, seed);
      if (run) {
        say((run->problem.empty() ? "ok" : printable(run->problem)) + " (from " + progress_file + ")");
      } else {
        const auto plan = plan_of_variant(a, v, seed);
        if (!plan) return fail("change the scenario", plan.error());
        run = measure(c, a, *plan, interrupts.abort);
        if (!run) return false;
        if (interrupts.abort.is_set())
          return fail("finish the comparison",
                      {errc::cancelled, "it was interrupted; the same command goes on after the finished runs"});
        run->seed = seed;
        if (const auto kept = finished.add(v.setup, v.name, *run); !kept)
          return fail("write the results", kept.error());
        if (!run->problem.empty() || (!plan->is_plain && shows_progress()))
          say(run->problem.empty() ? "ok" : printable(run->problem));
      }
      if (!run->problem.empty()) c.exit_code = exit_failed;
      all.variants[i].runs.push_back(*std::move(run));
    }
  return true;
}

void compare_variants(command_context& c, compare_arguments a) {
  if (a.scenario.empty() && a.variants.empty()) return c.usage_error("expected the file of a scenario");
  a.quiet = true;
  if (a.scenario.empty()) {
    a.scenario = a.variants.front();
    a.variants.erase(a.variants.begin());
  }
  for (const auto& values : a.vary)
    if (values.find('=') == values.npos || values.starts_with('=') || values.ends_with('='))
      return c.usage_error("--vary takes NAME=VALUE,VALUE…, such as n=3,5,9");
  auto variants = variants_of(a);
  if (!variants) return c.fail("change the scenario", variants.error());
  std::set<std::string> notes;
  for (auto& v : *variants) { // finds mistakes before the first run
    const auto plan = plan_of_variant(a, v, a.from_seed);
    if (!plan) return c.fail("change the scenario", plan.error());
    notes.insert(plan->notes.begin(), plan->notes.end());
    const auto setup = setup_of(a, v, *plan);
    if (!setup) return c.fail("read the files of the experiment", setup.error());
    v.setup = *setup;
  }
  for (const auto& note : notes) c.err << "Note: " << note << '\n';
  std::error_code failed;
  fs::create_directories(a.out, failed);
  if (failed) return c.fail("write the results", io_failure(a.out, failed.value()));

  const auto record = record_of(a, *variants);
  comparison all{a.scenario, field(record, "runner") + "; Hanse " HANSE_VERSION, a.interval_ms};
  for (const auto& v : *variants) all.variants.push_back({v.name});
  auto finished = finished_runs::open(fs::path{a.out} / progress_file);
  if (!finished) return c.fail("write the results", finished.error());
  if (!run_variants(c, a, *variants, *finished, all)) return;

  auto files = all.files();
  files["compare-record.json"] = to_line(record, 2) + '\n';
  std::vector<std::string> names;
  for (const auto& [name, text] : files) {
    names.push_back(name);
    if (const auto written = replace_file(fs::path{a.out} / name, text); !written)
      return c.fail("write the results", written.error());
  }
  if (const auto removed = finished->remove(); !removed) return c.fail("write the results", removed.error());
  c.print({{"scenario", a.scenario}, {"from_seed", a.from_seed}, {"seeds", a.seeds}, {"figures", all.means()}}, [&] {
    all.table().print(c.out);
    c.out << (a.seeds > 1 ? "± is the 95 % confidence interval; * marks a significant difference\n"
                          : "One seed gives no confidence interval; use more with --repeat\n")
          << "Written to " << a.out << ": " << joined(names) << '\n';
  });
}

} // namespace

void add_compare_command(CLI::App& sim, command_context& context) {
  auto* s = sim.add_subcommand("compare", "Run variants of a scenario under the same seeds, and say what differs");
  auto a = std::make_shared<compare_arguments>();
  s->add_option("VARIANT", a->variants,
                "The scenario, unless --scenario names it. Then variants: a dissemination protocol, "
                "KEY=VALUE[,KEY=VALUE…] of the scenario, or a JSON file to merge into it")
      ->expected(1, 9);
  s->add_option("--scenario", a->scenario, "The scenario; docs/reference/scenarios.md describes it");
  s->add_option("--vary", a->vary, "NAME=VALUE,VALUE…: a variant for each value of a variable or key of the scenario")
      ->allow_extra_args(false);
  s->add_option("--set", a->set, "NAME=VALUE: set a variable of the scenario in all variants")->allow_extra_args(false);
  s->add_option("--repeat,--seeds", a->seeds, "How many seeds to run")
      ->check(CLI::Range(1U, 100'000U))
      ->capture_default_str();
  s->add_option("--from-seed", a->from_seed, "The first seed")->capture_default_str();
  s->add_flag("--processes", a->processes, "Run real processes on this machine, as `hanse cluster run` does");
  s->add_option("--hosts", a->hosts, "Run real processes on the machines in this file, or in this job with \"slurm\"")
      ->type_name("FILE");
  add_process_options(*s, *a);
  s->add_option("--interval-ms", a->interval_ms, "The time between two values of a series")
      ->check(CLI::Range(10U, 3'600'000U))
      ->capture_default_str();
  s->add_option("--out", a->out, "The directory for the tables and plots")->capture_default_str();
  s->footer("Exit status 1 if a run fails or is incomplete. After an interruption, the same command skips the\n"
            "runs that have finished.\n\n"
            "Example:\n  hanse sim compare raft.json --vary n=3,5,9 --repeat 5\n"
            "  hanse sim compare full-mesh/1 plumtree/1 --scenario topic_faults.json --seeds 20");
  s->callback([&context, a] { compare_variants(context, *a); });
}

} // namespace hanse::app
