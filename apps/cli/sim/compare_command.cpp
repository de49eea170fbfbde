// hanse sim compare: runs variants of a scenario under the same seeds, and shows which figures differ significantly.
#include "hanse/build_stamp.hpp"
#include "hanse/cli/sim/compare_summary.hpp"
#include "hanse/cli/sim/shards.hpp"
#include "hanse/cli/sim/summary_report.hpp"
#include "hanse/cli/sim/trial_runs.hpp"
#include "hanse/control/stop_signals.hpp"
#include "hanse/lab/figures/measured_time.hpp"
#include "hanse/lab/platforms/interpreters.hpp"
#include "hanse/text/file_names.hpp"
#include "hanse/text/json/json_field.hpp"
#include "hanse/text/text_file.hpp"
#include "hanse/text/text_table.hpp"

#include <CLI/CLI.hpp>
#include <sstream>

namespace hanse::app {
namespace {

namespace fs = std::filesystem;
using nlohmann::json;

constexpr std::size_t variants_max = 64;

struct compare_arguments : shard_arguments {
  std::vector<std::string> variants, vary;
  std::uint32_t seeds = 10;
  std::uint64_t from_seed = 1;
  std::uint32_t interval_ms = 500;
  std::optional<std::uint32_t> jobs; ///< one by default, because a large run takes gigabytes
  bool processes = false;

  /// With shards, the hosts do a shard each. Otherwise they share the nodes of each run.
  bool spreads_nodes() const { return !hosts.empty() && shards == 0; }

  scenario_runner runner() const {
    return processes || spreads_nodes() ? scenario_runner::processes : scenario_runner::simulator;
  }
};

/// A changed scenario.
struct scenario_variant {
  std::string name;
  std::string text; ///< on one line, which takes much less memory than its JSON values and their lines
  scenario_variables variables;
  std::vector<std::pair<std::string, std::string>> parameters = {}; ///< their names and values
};

/// Splits a text at its commas, except for those within a value that is a list or an object in JSON.
std::vector<std::string> split_values(const std::string& text) {
  std::vector<std::string> parts;
  for (std::size_t begin = 0, end = 0; begin < text.size(); begin = end + 1) {
    end = std::min(text.find(',', begin), text.size());
    const auto opening = text.find_first_of("[{", begin);
    if (opening < end && (opening == begin || text[opening - 1] == '='))
      for (auto last = end; last <= text.size(); ++last)
        if ((last == text.size() || text[last] == ',') && parse_json(text.substr(opening, last - opening))) {
          end = last;
          break;
        }
    parts.push_back(text.substr(begin, end - begin));
  }
  return parts;
}

/// Applies a change to the scenario. "a.b=1,c=2" sets values, "plumtree/1" selects a dissemination protocol with its
/// default parameters, and the name of a JSON file merges that file (RFC 7396).
expected<unit> change_scenario(json& scenario, const std::string& change) try {
  if (is_json_name(change)) {
    HANSE_TRY(const auto text, read_text_file(change, scenario_size_max));
    HANSE_TRY(const auto patch, json_document::parse(text, change, scenario_size_max));
    scenario.merge_patch(patch.root());
    return ok();
  }
  for (const auto& part : split_values(change)) {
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
    for (const auto& value : split_values(values.substr(name.size() + 1))) {
      if (all.size() == variants_max)
        return error{errc::too_long, "more than " + std::to_string(variants_max) + " variants; vary fewer values"};
      auto& v = all.emplace_back(before);
      v.name += (v.name.empty() ? "" : " ") + name + '=' + value;
      v.parameters.emplace_back(name, value);
      if (has_variable(v, name))
        v.variables[name] = value;
      else
        HANSE_CHECK(change_variant(v, name + '=' + value));
    }
  }
  return all;
}

/// Returns the keys that a change sets, with their values. A file or a protocol is the value of "change".
std::vector<std::pair<std::string, std::string>> parameters_of(const std::string& change) {
  if (is_json_name(change)) return {{"change", change}};
  std::vector<std::pair<std::string, std::string>> parameters;
  for (const auto& part : split_values(change)) {
    const auto equals = part.find('=');
    if (equals == part.npos)
      parameters.emplace_back("change", part);
    else
      parameters.emplace_back(part.substr(0, equals), part.substr(equals + 1));
  }
  return parameters;
}

expected<std::vector<scenario_variant>> variants_of(const compare_arguments& a) try {
  HANSE_TRY(const auto text, read_text_file(a.scenario, scenario_size_max));
  HANSE_TRY(const auto original, json_document::parse(text, a.scenario, scenario_size_max));
  HANSE_TRY(const auto variables, variables_of(a));
  auto root = original.root();
  if (!a.fidelity.empty() && root.is_object()) root["fidelity"] = a.fidelity;
  const auto unchanged = to_line(root);
  std::vector<scenario_variant> all;
  for (const auto& change : a.variants) {
    all.push_back({change, unchanged, variables, parameters_of(change)});
    HANSE_CHECK(change_variant(all.back(), change));
  }
  if (all.empty()) all.push_back({a.vary.empty() ? fs::path{a.scenario}.stem().string() : "", unchanged, variables});
  for (const auto& values : a.vary) {
    HANSE_TRY(all, vary_scenario(all, values));
  }
  return all;
} catch (const std::bad_alloc&) {
  return error{errc::too_long, "the variants are too large for the memory of this process"};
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
    if (is_json_name(change) && (v.name == change || v.name.starts_with(change + ' '))) files.push_back(change);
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

/// If any variant has rules, gives the others an empty schedule. Then the nodes of all variants are linked alike.
void link_alike(const compare_arguments& a, std::vector<scenario_variant>& variants) {
  std::vector<scenario_variant*> without_rules;
  for (auto& v : variants) {
    const auto plan = plan_of_variant(a, v, a.from_seed);
    if (!plan) return; // work_of reports it
    if (!has_rules(*plan)) without_rules.push_back(&v);
  }
  if (without_rules.size() == variants.size()) return;
  for (auto* v : without_rules) {
    auto scenario = *parse_json(v->text);
    scenario.emplace("schedule", json::array());
    v->text = to_line(scenario);
  }
}

/// Makes a run in this process. Returns nothing after it has reported why the comparison cannot go on.
std::optional<measured_run> measure(command_context& c, const compare_arguments& a, const scenario_file& plan,
                                    stop_event& abort) {
  auto report = run_nodes(c, a, plan, a.runner(), abort, milliseconds{plan.is_plain ? 0 : a.interval_ms});
  if (!report) return std::nullopt;
  if (report->has_lost_host) {
    c.fail("finish the comparison", {errc::unreachable, report->problem});
    return std::nullopt;
  }
  if (!report->network.note.empty() && plan.seed == a.from_seed) c.err << "Network: " << report->network.note << '\n';
  const auto verdict = verdict_of(*report);
  const bool has_started = report->ok || report->interrupted || report->steps.front().problem.empty();
  const bool has_figures = has_started && verdict.kind != verdict_kind::could_not_run;
  if (has_figures && !plan.is_plain) end_measuring(plan, *report);
  auto run = has_figures && !plan.is_plain ? measure_run(report->history, a.interval_ms) : measured_run{};
  if (has_figures && plan.is_plain) { // without calls to measure, the figures are those of the work
    for (const auto& [name, value] : report->simulated->counters) run.figures[name] = static_cast<double>(value);
    run.figures["settled_ms"] = static_cast<double>(report->simulated->converged_ms);
  }
  if (has_figures) add_declared_figures(plan, report->history, run);
  if (report->simulated) run.fidelity = to_string(plan.scenario.fidelity);
  run.kind = verdict.kind;
  run.problem = verdict.detail;
  std::ranges::copy_if(report->notes, std::back_inserter(run.notes), [&](const std::string& note) {
    return std::ranges::count(plan.notes, note) == 0; // these are shown before the first run
  });
  for (const auto& step : report->steps)
    if (report->ok && step.outcome.skipped) run.problem = step.name + " was skipped: " + step.outcome.detail;
  if (has_figures && !report->left_out.empty())
    run.figures[left_out_figure] = static_cast<double>(report->left_out.size());
  if (report->ok && !report->left_out.empty()) run.problem = "incomplete, without " + joined(report->left_out, " or ");
  if (report->ok && !run.problem.empty()) run.kind = verdict_kind::no_evidence;
  if (!report->ok && !report->simulated) run.problem += "; the nodes' files are in " + report->directory.string();
  if (has_started || report->simulated || verdict.kind != verdict_kind::could_not_run) return run;
  c.fail("start the nodes", {errc::bad_config, run.problem}); // the machines would refuse each further run, too
  return std::nullopt;
}

/// Does the same with real nodes.
std::optional<measured_run> measure_processes(command_context& c, const compare_arguments& a, const scenario_file& plan,
                                              const stop_event& interrupted) {
  stop_event abort, ended; // a run that fails sets `abort`, which must not end the later runs
  const std::jthread passes_on{[&] {
    while (!ended.wait_until(steady_now() + milliseconds{50}))
      if (interrupted.is_set()) abort.set();
  }};
  auto run = measure(c, a, plan, abort);
  ended.set();
  return run;
}

/// Returns each parameter with its value in each variant, in the order of the command line.
std::vector<compared_parameter> parameters_of(const std::vector<scenario_variant>& variants) {
  std::vector<compared_parameter> all;
  for (std::size_t i = 0; i < variants.size(); ++i)
    for (const auto& [name, value] : variants[i].parameters) {
      auto known = std::ranges::find(all, name, &compared_parameter::name);
      if (known == all.end()) known = all.insert(known, {name, std::vector<std::string>(variants.size())});
      known->values[i] = value;
    }
  return all;
}

/// Returns what somebody else needs to repeat the comparison.
json record_of(const compare_arguments& a, const std::vector<scenario_variant>& variants) {
  json record{{"version", HANSE_VERSION},
              {"runner", a.spreads_nodes() ? "hosts"
                         : a.processes     ? "processes"
                                           : "simulator"},
              {"from_seed", a.from_seed},
              {"seeds", a.seeds},
              {"interval_ms", a.interval_ms}};
  for (const auto& v : variants)
    record["variants"].push_back({{"variant", v.name}, {"set", v.variables}, {"scenario", *parse_json(v.text)}});
  for (const auto& p : parameters_of(variants))
    record["parameters"].push_back({{"name", p.name}, {"values", p.values}});
  return record;
}

/// Names the program, the plug-ins and the other files that the scenario names. Shards need not agree in these, because
/// each host may have built its own.
json build_of(const used_files& used) {
  json build{{"headers", HANSE_BUILD_HEADERS}, {"compiler", HANSE_COMPILER}, {"caf", HANSE_CAF_VERSION}};
  for (const auto& file : used.plugins)
    if (const auto found = hash_file(file)) build["plugins"][file.filename().string()] = to_hex(found->hash.view());
  for (const auto& file : used.named)
    if (const auto found = hash_file(file); found && !used.plugins.contains(file))
      build["files"][file.filename().string()] = to_hex(found->hash.view());
  return build;
}

/// Checks each variant, so that mistakes are found before the first run. Returns nothing after it has reported one.
/// Adds to the record what the variants say about their plots.
std::optional<shared_work> work_of(command_context& c, const compare_arguments& a,
                                   const std::vector<scenario_variant>& variants, json& record) {
  shared_work work{"compare", {record, a.spreads_nodes() ? a.hosts : "", a.allows_incomplete}, {}, {a.scenario}};
  std::ranges::copy_if(a.variants, std::back_inserter(work.inputs), is_json_name);
  std::set<std::string> notes;
  plot_style style;
  for (const auto& v : variants) {
    const auto plan = plan_of_variant(a, v, a.from_seed);
    auto used = plan ? find_used_files(*plan, a.copies) : plan.error();
    if (!used) {
      c.fail(plan ? "read the files of the experiment" : "change the scenario", used.error());
      return std::nullopt;
    }
    notes.insert(plan->notes.begin(), plan->notes.end());
    work.used.merge(*std::move(used));
    style.labels.insert(plan->plot.labels.begin(), plan->plot.labels.end());
    style.ranges.insert(plan->plot.ranges.begin(), plan->plot.ranges.end());
    if (style.legend == "auto") style.legend = plan->plot.legend;
  }
  record["plot"] = {{"labels", style.labels}, {"ranges", style.ranges}, {"legend", style.legend}};
  for (const auto& note : notes) c.err << "Note: " << note << '\n';
  return work;
}

/// Performs the runs of the shard, or all runs, that the store lacks. It takes their results in the order of their
/// numbers, so nothing depends on how many run at once.
class experiment_runner {
public:
  experiment_runner(command_context& c, const compare_arguments& a, const std::vector<scenario_variant>& variants,
                    const json& record, shard_store& store)
      : c_(c), a_(a), variants_(variants), record_(record), store_(store) {}

  /// Returns the stored runs and the new ones. Returns nothing after it has reported why the comparison cannot go on.
  std::optional<compared_runs> run() {
    store_.read_runs([&](const json& line) { add_stored_run(runs_, line); });
    if (const auto watched = store_.watch_reads(); !watched) {
      c_.fail("write the results", watched.error());
      return std::nullopt;
    }
    find_missing_runs();
    if (a_.runner() == scenario_runner::simulator)
      simulate();
    else
      run_processes();
    if (finished_ == missing_.size()) return std::move(runs_);
    if (wrong_plan_)
      c_.fail("change the scenario", *wrong_plan_);
    else if (c_.exit_code != exit_failed)
      c_.fail("finish the comparison",
              {errc::cancelled, "it was interrupted; the same command goes on after the finished runs"});
    return std::nullopt;
  }

private:
  using run_key = compared_runs::key_type;

  static constexpr milliseconds progress_every{1000}; // shorter: quick runs flood the terminal

  /// The variants of a seed follow each other, so that a slow minute or a slow machine hits them alike.
  void find_missing_runs() {
    const auto first_of = [&](std::uint64_t shard) {
      return shard * a_.seeds * variants_.size() / std::max(a_.shards, 1U);
    };
    for (auto number = first_of(a_.shard.value_or(0)); number < first_of(a_.shard.value_or(0) + 1); ++number) {
      const run_key key{a_.from_seed + number / variants_.size(), number % variants_.size()};
      if (const auto stored = runs_.find(key); stored != runs_.end())
        say(key, stored->second.problem, " (from " + store_.runs_file().filename().string() + ")");
      else
        missing_.push_back(key);
    }
  }

  /// Returns the scenario of the next run, or null if no more may begin.
  std::shared_ptr<const scenario_file> next_plan() {
    if (begun_ == missing_.size() || wrong_plan_) return nullptr;
    auto plan = plan_of_variant(a_, variants_[missing_[begun_].second], missing_[begun_].first);
    if (!plan) {
      wrong_plan_ = plan.error();
      return nullptr;
    }
    ++begun_;
    store_.expect_reads(files_in_parameters(*plan));
    return std::make_shared<const scenario_file>(*std::move(plan));
  }

  /// Gives each run a new process, so that no run sees what another has left, and an engine ends only its own run.
  void simulate() {
    for (const auto& v : variants_)
      if (const auto plan = plan_of_variant(a_, v, a_.from_seed)) share_interpreters(*plan);
    interrupt_watch interrupts;
    trial_runs runs{c_, a_, a_.jobs.value_or(1), interrupts.abort, [] {}};
    const auto next = [&]() -> forked_runs::work {
      const auto plan = next_plan();
      if (!plan) return {};
      runs.expect_scenario(*plan);
      runs.set_hang_timeout(trial_runs::hang_timeout::generous);
      return [this, plan] {
        stop_event abort;
        const auto run = measure(c_, a_, *plan, abort);
        return run ? stored_form_of(*run, 0, record_) : json{};
      };
    };
    runs.run_works(next, [&](const forked_runs::result& ended) {
      if (interrupts.abort.is_set()) return false;
      if (!ended) return take({.problem = ended.error().detail, .kind = verdict_of_death(ended.error())});
      if (!ended->is_null()) return take(run_from_stored(*ended));
      c_.exit_code = exit_failed; // the run has said why
      return false;
    });
  }

  void run_processes() {
    interrupt_watch interrupts;
    while (const auto plan = next_plan()) {
      auto run = measure_processes(c_, a_, *plan, interrupts.abort);
      if (!run || interrupts.abort.is_set() || !take(*std::move(run))) return;
    }
  }

  /// Stores the result of the oldest run under way. Returns false after it has reported that it cannot.
  bool take(measured_run run) {
    const auto key = missing_[finished_];
    run.seed = key.first;
    const auto kept =
        run.kind == verdict_kind::could_not_run ? ok() : store_.add(stored_form_of(run, key.second, record_));
    if (!kept) {
      c_.fail("write the results", kept.error());
      return false;
    }
    ++finished_;
    show_progress(key, run.problem);
    runs_[key] = std::move(run);
    return true;
  }

  /// Names each run that has a problem, and now and then one that has none.
  void show_progress(const run_key& key, const std::string& problem) {
    const auto now = steady_now();
    const bool is_wanted = a_.jobs || shows_progress();
    const bool is_due = finished_ == 1 || finished_ == missing_.size() || now >= shown_ + progress_every;
    if (problem.empty() && !(is_wanted && is_due)) return;
    shown_ = now;
    const auto seconds = std::chrono::duration_cast<std::chrono::seconds>(now - began_).count();
    const auto progress = std::to_string(finished_) + " of " + std::to_string(missing_.size()) + " runs in " +
                          std::to_string(seconds) + " s";
    say(key, problem, is_wanted ? " (" + progress + ')' : "");
  }

  void say(const run_key& key, const std::string& problem, const std::string& more) {
    c_.err << variants_[key.second].name << ", seed " << key.first << ": "
           << (problem.empty() ? "ok" : printable(problem)) << more << std::endl;
  }

  command_context& c_;
  const compare_arguments& a_;
  const std::vector<scenario_variant>& variants_;
  const json& record_;
  shard_store& store_;
  compared_runs runs_;
  std::vector<run_key> missing_;
  std::size_t begun_ = 0, finished_ = 0; ///< of `missing_`
  std::optional<error> wrong_plan_;      ///< it is reported when the earlier runs have ended
  const steady_time began_ = steady_now();
  steady_time shown_ = began_;
};

std::optional<json> compare_shard(command_context& c, const compare_arguments& a,
                                  const std::vector<scenario_variant>& variants, const json& record,
                                  shard_store& store) {
  const auto runs = experiment_runner{c, a, variants, record, store}.run();
  if (!runs) return std::nullopt;
  const auto summary = judge_runs(a.scenario, record, *runs);
  json result{{"verdict", summary.at("verdict")},
              {"summary", summary},
              {"text", a.scenario + ": " + std::to_string(runs->size()) + " runs\n" + verdict_line(summary)},
              {"record", record},
              {"runs", json::array()}};
  for (const auto& [key, run] : *runs) result["runs"].push_back(stored_form_of(run, key.second, record));
  return std::make_optional(std::move(result));
}

void compare_whole(command_context& c, const compare_arguments& a, const std::vector<scenario_variant>& variants,
                   const json& record, const shared_work& work) {
  const auto hash = hash_work(work, a.out);
  if (!hash) return c.fail("read the files of the experiment", hash.error());
  auto store = shard_store::open(a, work.command, *hash);
  if (!store) return c.fail("write the results", store.error());
  auto runs = experiment_runner{c, a, variants, record, *store}.run();
  if (!runs) return;
  const bool goes_on =
      std::ranges::any_of(*runs, [](const auto& r) { return r.second.kind == verdict_kind::could_not_run; });
  auto summary = write_comparison(a.scenario, record, *std::move(runs), a.out);
  if (!summary) return c.fail("write the results", summary.error());
  if (const auto ended = goes_on ? ok() : store->end({}); !ended) return c.fail("write the results", ended.error());
  const auto text = summary->value("table", "") + verdict_line(*summary);
  summary->erase("table");
  report_verdict(c, *summary, text, "");
}

void compare_variants(command_context& c, const CLI::App& command, compare_arguments a) {
  begin_shards(command);
  if (!choose_shard(c, a)) return;
  if (a.scenario.empty() && a.variants.empty()) return c.usage_error("expected the file of a scenario");
  if (a.jobs > 1U && a.runner() == scenario_runner::processes)
    return c.usage_error(
        "--jobs is only for simulations, because real processes would disturb each other's timing; leave it out");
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
  link_alike(a, *variants);
  auto record = record_of(a, *variants);
  const auto work = work_of(c, a, *variants, record);
  if (!work) return;
  record["build"] = build_of(work->used);
  if (a.shards == 0) return compare_whole(c, a, *variants, record, *work);
  run_shards(c, command, a, *work, [&](shard_store& store) { return compare_shard(c, a, *variants, record, store); });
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
  add_fidelity_option(*s, *a);
  s->add_option("--repeat,--seeds", a->seeds, "How many seeds to run")
      ->check(CLI::Range(1U, 100'000U))
      ->capture_default_str();
  s->add_option("--from-seed", a->from_seed, "The first seed")->capture_default_str();
  s->add_option("--jobs", a->jobs, "How many simulated runs at once, by default one; also shows the progress in a log")
      ->check(CLI::Range(1U, 1024U));
  s->add_flag("--processes", a->processes, "Run real processes on this machine, as `hanse cluster run` does");
  s->add_option("--hosts", a->hosts,
                "Run real processes, or else the --shards, on the machines in this file, or in this job with \"slurm\"")
      ->type_name("FILE");
  add_process_options(*s, *a);
  add_shard_options(*s, *a);
  s->add_option("--interval-ms", a->interval_ms, "The time between two values of a series")
      ->check(CLI::Range(10U, 3'600'000U))
      ->capture_default_str();
  s->add_option("--out", a->out, "The directory for the tables and plots, and for shards")->capture_default_str();
  s->footer("Exit status 1 if a run fails or is incomplete. After an interruption, the same command skips the\n"
            "runs that have finished.\n\n"
            "Example:\n  hanse sim compare raft.json --vary n=3,5,9 --repeat 5\n"
            "  hanse sim compare full-mesh/1 plumtree/1 --scenario topic_faults.json --seeds 20");
  s->callback([&context, s, a] { compare_variants(context, *s, *a); });
}

} // namespace hanse::app
