// hanse sim search: runs a scenario under one seed after the other, with faults of the seed's choice. It reduces the
// first failure to the faults, load and nodes that it needs. Then it writes a scenario that repeats the failure, and a
// picture.
#include "hanse/lab/plan/random_faults.hpp"
#include "hanse/lab/plan/shrink.hpp"
#include "hanse/program/base/quoting.hpp"
#include "hanse/program/base/text_file.hpp"
#include "hanse/program/base/text_table.hpp"
#include "hanse/program/commands/cluster_command.hpp"
#include "hanse/program/commands/sim/forked_runs.hpp"
#include "hanse/program/control/stop_signals.hpp"

#include <CLI/CLI.hpp>

namespace hanse::app {
namespace {

using nlohmann::json;

constexpr auto search_progress_every = std::chrono::seconds{5};
constexpr std::uint32_t shrinking_runs_max = 300;
constexpr std::size_t faults_shown_max = 40; ///< the file has all of them

struct search_arguments : cluster_arguments {
  std::uint64_t seeds = 1000, from_seed = 1;
  std::optional<std::uint32_t> minutes;
  std::size_t jobs = 0;
  bool listed_faults = false;
  std::string failures = ".";
};

/// How one run has ended. It comes from another process, as JSON.
struct trial {
  std::string kind;             ///< of the failure, without what differs between runs; empty if there is none
  std::string problem;          ///< in words
  bool is_inconclusive = false; ///< the faults have left nothing to check
  bool is_broken = false;       ///< it could not begin, and has printed why
  sim::counts faults, checked, events;
  time_ms work_ms = 0;               ///< from the first load to the end
  json event_faults = json::array(); ///< what the rules that follow events have done, as a schedule

  NLOHMANN_DEFINE_TYPE_INTRUSIVE(trial, kind, problem, is_inconclusive, is_broken, faults, checked, events, work_ms,
                                 event_faults)
};

json schedule_as_json(const sim::scenario& s, std::vector<sim::action> schedule) {
  return to_json(scenario_file{s, {}, std::move(schedule)})["schedule"];
}

trial trial_of(const run_report& report, const sim::scenario& s) {
  trial t;
  t.faults = report.faults;
  t.checked = report.checked;
  for (const auto& event : report.history.events) ++t.events[event.name];
  t.work_ms = static_cast<time_ms>(report.history.ended_us - report.history.work_began_us.value_or(0)) / 1000;
  t.event_faults = schedule_as_json(s, report.history.event_faults);
  if (report.ok) return t;
  t.kind = t.problem = report.problem;
  const auto step = std::ranges::find(report.steps, step_record::state::failed, &step_record::status);
  if (step == report.steps.end()) return t;
  t.kind = step->name + ' ' + std::to_string(step->line) + ' ' + std::string{to_string(step->code)};
  t.problem = step->name + ": " + step->problem;
  t.is_inconclusive = report.inconclusive || (step->line == 0 && step->code == errc::not_found);
  return t;
}

class fault_search {
public:
  fault_search(command_context& c, search_arguments a, scenario_file plan, json document)
      : c_(c), a_(std::move(a)), plan_(std::move(plan)), document_(std::move(document)),
        runs_(a_.jobs, interrupts_.abort, [this] { show_progress(); }) {
    a_.quiet = true;
  }

  void run() {
    if (!a_.listed_faults && !run_without_faults()) return;
    const auto end = a_.minutes ? began_ + std::chrono::minutes{*a_.minutes} : steady_time::max();
    for (auto seed = a_.from_seed; !failure_;) {
      for (; runs_.has_room() && seed - a_.from_seed < a_.seeds && steady_now() < end; ++seed)
        if (!start(seed, document_for(seed, faults_for(seed)))) return;
      const auto ended = runs_.next();
      if (!ended) break;
      const auto t = read(*ended);
      if (t.is_broken) return void(c_.exit_code = exit_failed);
      count(t);
      if (t.is_inconclusive) inconclusive_example_ = "seed " + std::to_string(ended->seed) + ": " + t.problem;
      if (!t.kind.empty() && !t.is_inconclusive) failure_ = {ended->seed, faults_for(ended->seed), t};
    }
    runs_.kill_all();
    found_after_ = seconds();
    if (failure_ && !failure_->is_calm) {
      c_.err << "Seed " << failure_->seed << " fails. Leaving out what it does not need; Ctrl-C stops that.\n"
             << std::flush;
      shrink();
    }
    report();
  }

private:
  struct failure {
    std::uint64_t seed = 0;
    sim::fault_plan faults;
    trial outcome;
    bool is_calm = false; ///< it is that of the run without faults
  };

  double seconds() const { return std::chrono::duration<double>(steady_now() - began_).count(); }

  void show_progress() {
    if (steady_now() < shown_ + search_progress_every) return;
    shown_ = steady_now();
    if (failure_)
      c_.err << failure_->faults.schedule.size() << " actions are left\n" << std::flush;
    else
      c_.err << seeds_done_ << " seeds in " << static_cast<int>(seconds()) << " s\n" << std::flush;
  }

  json calm_document() const {
    auto calm = document_;
    if (calm.erase("faults") + calm.erase("schedule") > 0) calm["schedule"] = json::array(); // which links the nodes
    return calm;
  }

  /// Learns which events the engines report, and how long the steps take. Returns false after it has reported an error.
  bool run_without_faults() {
    const auto t = run_alone(1, calm_document());
    if (!t || t->is_broken) c_.exit_code = exit_failed;
    if (!t || t->is_broken) return false;
    if (t->is_inconclusive) {
      c_.fail("search for faults", {errc::bad_config, "the scenario checks nothing without any: " + t->problem});
      return false;
    }
    if (!t->kind.empty()) failure_ = {plan_.seed.value_or(1), {}, *t, true};
    events_ = seen_events_ = t->events;
    if (!document_.contains("duration_ms") && !document_.contains("duration_s") && t->work_ms > 0)
      plan_.scenario.duration_ms = t->work_ms;
    runs_.patience = std::chrono::seconds{60 + static_cast<int>(100 * seconds())};
    return true;
  }

  sim::fault_plan faults_for(std::uint64_t seed) const {
    return a_.listed_faults ? sim::plan_faults(plan_.scenario, seed)
                            : sim::plan_random_faults(plan_.scenario, seed, events_);
  }

  /// Returns the scenario with exactly these faults. Every run has this form, so the file of a failure repeats it.
  json document_for(std::uint64_t seed, const sim::fault_plan& faults) const {
    scenario_file made{plan_.scenario, seed, faults.schedule};
    made.scenario.faults = faults.event_rules;
    const json keys = to_json(made);
    auto document = document_;
    for (const auto* key : {"name", "seed", "duration_ms", "faults", "schedule"}) document[key] = keys[key];
    if (!plan_.nodes.empty() && (!a_.listed_faults || plan_.steps_begin_with_faults))
      document.emplace("steps_begin", "with_faults");
    return document;
  }

  expected<scenario_file> parse(const json& document) const {
    return parse_scenario(to_line(document), a_.scenario, scenario_runner::simulator);
  }

  /// Runs in the new process. With `picture`, it also writes that file.
  trial simulate(const json& document, const std::string& picture) {
    trial t;
    t.is_broken = true;
    const auto plan = parse(document);
    if (!plan) {
      c_.fail("read the scenario", plan.error());
    } else if (plan->nodes.empty()) {
      const auto seed = plan->seed.value_or(1);
      const auto r = sim::run(plan->scenario, seed, plan->schedule.value_or(sim::plan(plan->scenario, seed)));
      t.is_broken = false;
      t.faults = r.faults;
      t.checked = r.checked;
      if (r.violation) t.kind = to_string(r.violation->what);
      if (r.violation) t.problem = t.kind + ": " + r.violation->text;
    } else {
      stop_event abort;
      a_.trace = picture;
      if (const auto ran = run_nodes(c_, a_, *plan, scenario_runner::simulator, abort)) {
        t = trial_of(*ran, plan->scenario);
        if (!picture.empty()) t.is_broken = !write_picture(c_, picture, *plan, *ran);
      }
    }
    c_.out.flush();
    c_.err.flush();
    return t;
  }

  bool start(std::uint64_t seed, const json& document, const std::string& picture = {}) {
    const auto started = runs_.start(seed, [&] { return json(simulate(document, picture)); });
    if (!started) c_.fail("start a run", started.error());
    return started.has_value();
  }

  static trial read(const forked_runs::result& ended) {
    if (ended.answer) return ended.answer->get<trial>();
    trial t;
    t.kind = t.problem = ended.answer.error().detail;
    return t;
  }

  /// Returns nothing if the run could not start, or after Ctrl-C.
  std::optional<trial> run_alone(std::uint64_t seed, const json& document, const std::string& picture = {}) {
    const auto ended = !interrupts_.abort.is_set() && start(seed, document, picture) ? runs_.next() : std::nullopt;
    return ended ? std::optional{read(*ended)} : std::nullopt;
  }

  void count(const trial& t) {
    ++seeds_done_;
    inconclusive_ += t.is_inconclusive ? 1 : 0;
    for (const auto& [kind, n] : t.faults) faults_[kind] += n;
    for (const auto& [kind, n] : t.checked) checked_[kind] += n;
    for (const auto& [name, n] : t.events) seen_events_[name] += n;
  }

  /// Runs candidates side by side, and takes the first with which the same failure happens.
  std::optional<std::size_t> take_first_failing(const std::vector<sim::fault_plan>& candidates) {
    for (std::size_t i = 0; i < candidates.size() && !interrupts_.abort.is_set(); ++i)
      if (!start(i, document_for(failure_->seed, candidates[i]))) break;
    std::map<std::size_t, trial> failing;
    while (const auto ended = runs_.next())
      if (auto t = read(*ended); t.kind == failure_->outcome.kind) failing[ended->seed] = std::move(t);
    if (failing.empty()) return std::nullopt;
    auto& [index, outcome] = *failing.begin();
    failure_ = {failure_->seed, candidates[index], std::move(outcome)};
    return index;
  }

  /// Makes a whole number of the scenario smaller, for as long as the same failure happens. It may be a variable.
  void shrink_number(const json::json_pointer& place, std::uint64_t least) {
    if (!document_.contains(place)) return;
    auto value = document_[place];
    fill_variables(value, [this](const std::string& name, const std::string&) {
      return std::make_optional(document_["set"].value(name, json{}));
    });
    if (!value.is_number_unsigned()) return;
    for (auto best = value.get<std::uint64_t>(); least < best;) {
      const auto tried = least + (best - least) / 2;
      auto before = std::exchange(document_[place], tried);
      if (parse(document_for(failure_->seed, failure_->faults)) && take_first_failing({failure_->faults})) {
        best = tried;
      } else {
        document_[place] = std::move(before);
        least = tried + 1;
      }
    }
  }

  /// Applies `shrink_number` to a key of each item in a list of the scenario.
  void shrink_each(const std::string& list, const std::string& key, std::uint64_t least) {
    for (std::size_t i = 0; document_.contains(list) && i < document_[list].size(); ++i)
      shrink_number(json::json_pointer{} / list / i / key, least);
  }

  void shrink() {
    if (!failure_->faults.event_rules.empty()) { // what they have done can be left out one by one
      auto document = document_for(failure_->seed, {failure_->faults.schedule, {}});
      for (const auto& done : failure_->outcome.event_faults) document["schedule"].push_back(done);
      if (const auto plan = parse(document)) take_first_failing({{*plan->schedule, {}}});
    }
    shrink_each("steps", "seconds", 1); // first, because it makes all further runs quicker
    const auto first_failing = [this](const std::vector<std::vector<sim::action>>& schedules) {
      std::vector<sim::fault_plan> candidates;
      for (const auto& schedule : schedules) candidates.push_back({schedule, failure_->faults.event_rules});
      return take_first_failing(candidates);
    };
    sim::minimize(failure_->faults.schedule, {first_failing, shrinking_runs_max, runs_.jobs()});
    shrink_each("steps", "per_second", 1);
    shrink_each("nodes", "count", 2); // a single node would have another name
  }

  void report() {
    auto never = failure_ ? std::vector<std::string>{} : plan_.sometimes;
    std::erase_if(never, [this](const std::string& event) { return seen_events_.contains(event); });
    json summary{{"scenario", plan_.scenario.name},
                 {"from_seed", a_.from_seed},
                 {"seeds", seeds_done_},
                 {"inconclusive", inconclusive_},
                 {"faults", faults_},
                 {"checked", checked_},
                 {"events", seen_events_},
                 {"never", never},
                 {"seconds", found_after_},
                 {"interrupted", interrupts_.abort.is_set()}};
    if (failure_) summary["failure"] = write_failure();
    if (failure_ || inconclusive_ == seeds_done_ || !never.empty()) c_.exit_code = exit_failed;
    c_.print(summary, [&] {
      c_.out << printable(plan_.scenario.name) << ": " << seeds_done_ << " seeds in " << static_cast<int>(found_after_)
             << " s, " << (failure_ ? "then a failure" : "no failure");
      if (inconclusive_ > 0)
        c_.out << "; in " << inconclusive_ << ", the faults left nothing to check, as with "
               << printable(inconclusive_example_);
      c_.out << "\nFaults: " << sim::counts_text(faults_) << ". Checked: " << sim::counts_text(checked_) << ".\n";
      if (!seen_events_.empty()) c_.out << "Events: " << printable(sim::counts_text(seen_events_)) << ".\n";
      if (!plan_.nodes.empty() && faults_["duplicate"] + faults_["replay"] > 0)
        c_.out << "Note: no engine sees a duplicate or a replay, because its node drops them.\n";
      if (!never.empty()) c_.out << "FAILED: no seed has reached " << printable(joined(never)) << '\n';
      if (failure_) print_failure(summary["failure"]);
    });
  }

  json write_failure() {
    const auto document = failure_->is_calm ? calm_document() : document_for(failure_->seed, failure_->faults);
    const auto stem = (std::filesystem::path{a_.failures} / ("sim-failure-" + std::to_string(failure_->seed))).string();
    json written{{"seed", failure_->seed},
                 {"problem", failure_->outcome.problem},
                 {"schedule", document.value("schedule", json::array())}};
    if (const auto done = replace_file(stem + ".json", to_line(document, 1) + '\n'); !done) {
      c_.fail("write the failing scenario", done.error());
      return written;
    }
    written["file"] = stem + ".json";
    const auto drawn = plan_.nodes.empty() ? std::nullopt : run_alone(failure_->seed, document, stem + ".html");
    if (drawn && !drawn->is_broken && std::filesystem::exists(stem + ".html")) written["picture"] = stem + ".html";
    return written;
  }

  void print_failure(const json& written) const {
    const auto& [schedule, rules] = failure_->faults;
    c_.out << "FAILED: seed " << failure_->seed << ": " << printable(failure_->outcome.problem)
           << (schedule.empty() ? "\nIt needs no planned fault" : "\nIt needs these actions, with their times in ms")
           << (rules.empty() ? "" : ", and faults that follow events") << (schedule.empty() ? ".\n" : ":\n");
    for (std::size_t i = 0; i < schedule.size() && i < faults_shown_max; ++i)
      c_.out << "  " << sim::describe(schedule[i], plan_.scenario) << '\n';
    if (schedule.size() > faults_shown_max) c_.out << "  … and " << schedule.size() - faults_shown_max << " more\n";
    if (written.contains("picture")) c_.out << "See it:    " << shell_word(written.value("picture", "")) << '\n';
    if (written.contains("file"))
      c_.out << "Repeat it: hanse sim run " << shell_word(written.value("file", "")) << '\n';
  }

  command_context& c_;
  search_arguments a_;
  scenario_file plan_;
  json document_; ///< shrinking makes its numbers smaller
  interrupt_watch interrupts_;
  forked_runs runs_;
  const steady_time began_ = steady_now();
  steady_time shown_ = began_;
  double found_after_ = 0;
  sim::counts events_; ///< of the run without faults
  sim::counts seen_events_, faults_, checked_;
  std::uint64_t seeds_done_ = 0, inconclusive_ = 0;
  std::string inconclusive_example_;
  std::optional<failure> failure_;
};

/// Returns the scenario with the variables of the command line in its "set". Precondition: it has been read once.
expected<json> document_with_variables(const search_arguments& a) {
  HANSE_TRY(const auto text, read_text_file(a.scenario, scenario_size_max));
  HANSE_TRY(const auto original, json_document::parse(text, a.scenario, scenario_size_max));
  HANSE_TRY(const auto variables, variables_of(a));
  auto document = original.root();
  for (const auto& [name, value] : variables) set_variable(document["set"], name, value);
  return document;
}

void search_scenario(command_context& c, const search_arguments& a) {
  auto plan = read_scenario(c, a, scenario_runner::simulator);
  if (!plan) return;
  auto document = document_with_variables(a);
  if (!document) return c.fail("read the scenario", document.error());
  fault_search{c, a, *std::move(plan), *std::move(document)}.run();
}

} // namespace

void add_search_command(CLI::App& sim, command_context& context) {
  auto* s = sim.add_subcommand("search", "Look for faults that make a scenario fail, and explain the failure");
  auto a = std::make_shared<search_arguments>();
  s->add_option("SCENARIO.json", a->scenario, "The scenario; docs/reference/scenarios.md describes it")->required();
  s->add_option("--set", a->set, "NAME=VALUE: set a variable of the scenario")->allow_extra_args(false);
  s->add_option("--seeds", a->seeds, "How many seeds at most")
      ->check(CLI::Range(std::uint64_t{1}, std::uint64_t{1'000'000'000}))
      ->capture_default_str();
  s->add_option("--minutes", a->minutes, "How long at most")->check(CLI::Range(1U, 100'000U));
  s->add_option("--from-seed", a->from_seed, "The first seed")
      ->check(CLI::Range(std::uint64_t{0}, wire_number_max / 2))
      ->capture_default_str();
  s->add_option("--jobs", a->jobs, "How many runs at once; by default one for each processor")
      ->check(CLI::Range(1, 1024));
  s->add_flag("--listed-faults", a->listed_faults, "Add no faults to those that the scenario lists");
  s->add_option("--failures", a->failures, "Directory for sim-failure-SEED.json and .html")
      ->check(CLI::ExistingDirectory)
      ->capture_default_str();
  s->footer("Exit status 1 if a seed fails, or if none checked anything.\n\nExample:\n  hanse sim search raft.json");
  s->callback([&context, a] { search_scenario(context, *a); });
}

} // namespace hanse::app
