// Each background step has a task. Everything else happens in the caller of run().
#include "hanse/lab/runner/cluster_run.hpp"

#include "hanse/lab/cluster/agents.hpp"
#include "hanse/lab/faults/engine_faults.hpp"
#include "hanse/lab/faults/message_faults.hpp"
#include "hanse/lab/faults/misdeeds.hpp"
#include "hanse/lab/platforms/plugin_statics.hpp"
#include "hanse/lab/runner/peer_checks.hpp"
#include "hanse/lab/runner/traffic_meter.hpp"
#include "hanse/lab/steps/process_work.hpp"
#include "hanse/text/text_table.hpp"

#include <algorithm>

namespace hanse::app {
namespace {

using namespace std::chrono_literals;

constexpr std::size_t log_lines = 15;
constexpr auto round_pause = 1ms;          // between repetitions, so that virtual time passes even if no step waits
constexpr auto death_grace = 200ms;        // a node that dies during a step closes its socket before it has ended
constexpr auto hearing_after_failure = 3s; // longer: a host that hangs delays the report of the failure

std::uint64_t micros(std::chrono::steady_clock::duration d) {
  return static_cast<std::uint64_t>(std::chrono::duration_cast<std::chrono::microseconds>(d).count());
}

std::size_t first_nodes_of(const scenario_file& plan) {
  return plan.scenario.node_count() - plan.late_nodes.size();
}

/// Counts the faults that took effect, of each kind in the scenario. A fault of messages counts the payloads that it
/// hit.
sim::counts faults_that_happened(const sim::scenario& s, const run_report& report) {
  sim::counts faults;
  for (const auto& f : s.faults)
    if (f.session_ms != 0) faults[std::string{type_of(f.what).counted_as}] = 0; // churn can be switched off
  for (const auto& f : report.history.faults) ++faults[f.kind];
  for (const std::string kind : {"loss", "duplicate", "replay", "reorder", "drop", "delay", "slow", "stuck", "failing"})
    if (faults.contains(kind)) faults[kind] = 0;
  for (const auto& [kind, payloads] : report.history.hit_payloads) faults[kind] = payloads;
  if (report.simulated)
    for (const auto& [kind, count] : report.simulated->faults) faults[kind] = std::max(faults[kind], count);
  return faults;
}

/// Says that a run whose steps have passed is no evidence.
void doubt_run(const std::string& why, run_report& report) {
  report.ok = false;
  report.problem = no_evidence(why).detail;
  report.problem_kind = verdict_kind::no_evidence;
}

/// Makes a run inconclusive that has passed although its misdeeds had no round to aim at. Other faults may have kept
/// all such messages away, so one run cannot tell whether the scenario is wrong.
void doubt_missing_rounds(const sim::counts& round_fields, run_report& report) {
  for (const auto& [field, was_seen] : round_fields) {
    if (!report.ok || was_seen > 0) continue;
    doubt_run("no message of an engine had a number in a field \"" + field +
                  "\"; \"round\" needs the field's name, as the picture of --trace shows it",
              report);
  }
}

/// If an attack of the file has hit nothing, a passing run becomes inconclusive. A misdeed that names only a handler
/// gets a note instead, because a failure file of Hanse 0.4 must pass once its bug is mended.
void doubt_idle_attacks(const scenario_file& plan, const sim::counts& hits, run_report& report) {
  std::size_t number = 0;
  for (const auto& a : plan.actions) {
    const auto* attack = a.as<sim::interception>();
    if (!attack) continue;
    const auto found = hits.find('#' + std::to_string(number++));
    const bool has_hit = found != hits.end() && found->second > 0;
    if (has_hit) report.hit_aims.insert(aim_name(a));
    if (has_hit || !plan.schedule || !names_messages(a)) continue;
    report.idle_attacks.insert(describe(a, plan.scenario));
    const auto text = "this attack has hit no message: " + printable(describe(a, plan.scenario));
    if (!report.ok || plan.attacks_may_miss || (!is_attack(a) && attack->aim.where.empty())) {
      report.notes.push_back(text);
      continue;
    }
    doubt_run(text + "; compare its times, handler and fields with earlier attacks, and with the picture of --trace",
              report);
  }
}

/// Processes count the hits of faults of messages only by their kinds.
void assume_hit_aims(const scenario_file& plan, run_report& report) {
  for (const auto& a : plan.actions)
    if (a.is<sim::message_fault>() && report.history.hit_payloads.contains(std::string{a.name()}))
      report.hit_aims.insert(aim_name(a));
}

/// Adds a note for each rule that has had no effect.
void note_idle_rules(const scenario_file& plan, run_report& report) {
  if (plan.schedule || report.interrupted) return;
  for (std::size_t i = 0; i < plan.scenario.faults.size(); ++i)
    if (const auto missed = missed_by(plan.scenario.faults[i], report.faults, report.hit_aims); !missed.empty())
      report.notes.push_back("faults[" + std::to_string(i) + "] has hit no " + std::string{missed});
}

/// The same for the actions of a schedule that name a handler, a protocol or an engine.
void note_idle_actions(const scenario_file& plan, run_report& report) {
  if (!plan.schedule || report.interrupted) return;
  for (const auto& a : *plan.schedule) {
    const bool is_aimed = !a.is<sim::interception>() && !aim_name(a).empty();
    const auto hits = report.faults.find(std::string{a.name()});
    if (is_aimed && (hits == report.faults.end() || hits->second == 0 || !report.hit_aims.contains(aim_name(a))))
      report.notes.push_back("this action has hit nothing: " + printable(describe(a, plan.scenario)));
  }
  const auto drops_for_ever = [](const sim::action& a) {
    const auto* attack = a.as<sim::interception>();
    return attack && attack->kind == sim::interception_kind::drop && attack->stays;
  };
  if (!report.ok && std::ranges::any_of(*plan.schedule, drops_for_ever))
    report.notes.emplace_back("a \"drop\" stops the path of reliable messages, and causal order then holds up those of "
                              "other senders, too; to leave messages out, let a faulty replica \"omit\" them");
  const bool is_script = !plan.schedule->empty() && std::ranges::all_of(*plan.schedule, sim::is_attack);
  if (is_script && !std::ranges::all_of(plan.scenario.faults, &sim::fault_rule::follows_events))
    report.notes.emplace_back("\"schedule\" has replaced the rules in \"faults\"; only a search combines the two");
}

/// Adds a note to a failed simulation if no step has linked its nodes.
void note_missing_links(const scenario_file& plan, run_report& report) {
  if (report.ok || !report.simulated || plan.nodes.size() < 2 || plan.is_judged) return;
  if (!has_step(plan.steps, "add") && !has_step(plan.steps, "domain_join"))
    report.notes.emplace_back(R"(no step links the nodes; begin with {"do": "add"})");
}

/// Adds notes to a failed simulation if `peers` may have led messages to engines of another protocol.
void note_wrong_peers(const scenario_file& plan, run_report& report) {
  if (report.ok || !report.simulated || !report.simulated->counters.contains("drop.unsupported_protocol")) return;
  for (auto& text : peers_of_other_types(plan)) report.notes.push_back(std::move(text));
}

/// A run has not passed if its checks have found nothing to check, or if it has only made calls that got no answer.
void demand_evidence(run_report& report) {
  const auto is_zero = [](const auto& kind) { return kind.second == 0; };
  if (!report.ok || report.checked.empty() || !std::ranges::all_of(report.checked, is_zero)) return;
  const bool has_checks = report.checked.size() > report.checked.count("calls");
  doubt_run(has_checks ? "no step has found anything to check" : no_call_answered, report);
}

/// Notes what a search demands beyond a passing run. One run may only measure, and need not reach each event.
void note_demands_of_search(const scenario_file& plan, run_report& report) {
  if (!report.ok) return;
  if (report.checked.empty())
    report.notes.emplace_back("no step has checked anything, so the run says nothing about correctness");
  for (const auto& event : plan.sometimes)
    if (std::ranges::count(report.history.events, event, &reported_event::name) == 0)
      report.notes.push_back("no engine has reported \"" + printable(event) +
                             R"(", which "sometimes" demands of a search)");
}

/// If a check of progress has failed, notes a possible cause outside of the engines.
void note_obstacles(const std::vector<step_record>& steps, run_report& report) {
  const auto failed = std::ranges::find_if(steps, [](const step_record& r) {
    return r.why == errc::bad_value && (r.kind == "check_progress" || r.kind == "check_followed");
  });
  if (failed == steps.end()) return;
  if (!report.simulated || report.simulated->held_messages == 0) return;
  report.notes.push_back(
      std::to_string(report.simulated->held_messages) +
      " reliable messages still waited at their receivers' nodes. A faulty or crashed sender can hold "
      "up the messages that causally follow its own until these expire, usually after 30 s; "
      "try a longer \"within_ms\"");
}

/// Repeats the checks at the end of a run, and adds the failing ones to `names`. The run still passes, because a
/// scenario may break a rule on purpose after its check.
void find_early_checks(const std::vector<scenario_step>& steps, step_work& work, std::set<std::string>& names) {
  for (const auto& step : steps) {
    find_early_checks(step.steps, work, names);
    if (step.kind != "check_events" && step.kind != "check_logs" && step.kind != "check_followed") continue;
    if (const auto again = step.run(work); again.kind() == verdict_kind::failed) names.insert(step.name);
  }
}

/// Notes the faults and the calls that came too late for the checks.
void note_late_work(run_journal& journal) {
  const auto steps = journal.last_steps();
  const auto faults = journal.faults();
  for (const std::string_view kind : {"check_progress", "check_"}) {
    const auto check = std::ranges::find_if(steps, [&](const ended_step& s) { return s.kind.starts_with(kind); });
    const auto is_later = [&](const fault_span& f) { return f.from_us > check->at_us; };
    if (check != steps.end() && std::ranges::any_of(faults, is_later))
      journal.note_unjudged("a fault began after the step \"" + check->name + "\", which has not judged it");
  }
  const auto check = std::ranges::find_if(
      steps, [](const ended_step& s) { return s.kind == "check_history" || s.kind == "check_python"; });
  if (check == steps.end()) return;
  for (auto later = steps.begin(); later != check; ++later)
    if (later->kind == "call" || later->kind == "load")
      journal.note_unjudged("the step \"" + later->name + "\" ended after \"" + check->name +
                            "\", which has judged only earlier calls");
}

/// Checks the invariants after the last step, and counts the misdeeds. A simulation does both while it runs.
void judge_processes(cluster& nodes, const stop_event& abort, run_report& report) {
  const stop_event never; // a failed step has set `abort`
  step_scope scope{steady_now() + (report.ok ? nodes.plan().timeout : hearing_after_failure),
                   report.ok ? abort : never};
  const auto heard = check_testimony(nodes, scope);
  if (const auto held = heard ? verdict_of(heard->judge) : heard.error(); !held && std::exchange(report.ok, false))
    report.problem =
        (heard ? "an invariant does not hold: " : "the invariants cannot be checked: ") + held.error().detail;
  if (!heard) report.problem_kind = verdict_kind::could_not_run;
  if (!heard) return;
  for (const auto& [kind, count] : heard->hits) nodes.journal.count_hits(kind, count);
  doubt_missing_rounds(heard->round_fields, report);
  doubt_idle_attacks(nodes.plan(), heard->attack_hits, report);
}

/// Returns whether the run makes a node lie, or makes its disk fail. Its engines then promise nothing.
bool is_excused(const scenario_file& plan, const run_history& history, const std::string& node) {
  const auto lies = [&](const sim::action& a) {
    return (as_misdeed(a) || a.is<sim::liar_fault>()) && sim::node_name(plan.scenario, a.node()) == node;
  };
  const auto breaks_disk = [&](const fault_span& f) { return f.place == node && f.kind.starts_with("disk_"); };
  return std::ranges::any_of(plan.actions, lies) || std::ranges::any_of(history.faults, breaks_disk);
}

/// Fails a run in which an engine has failed, unless a step has reported that.
void judge_engines(cluster& nodes, run_report& report) {
  if (report.interrupted) return;
  std::optional<std::string> problem;
  auto kind = verdict_kind::failed;
  if (const auto found = nodes.platform().engine_verdict(); found && report.ok) {
    problem = found->detail;
    kind = found->kind;
  } else if (nodes.platform().has_agents && !nodes.plan().engines_may_fail) {
    for (const auto& n : report.nodes) {
      if (problem || is_excused(nodes.plan(), report.history, n.name)) continue;
      if (const auto failed = first_failure_in(n.directory / "node.log"))
        problem = printable(failed_engine_in_words(n.name, failed->engine, failed->reason));
    }
  }
  if (!problem) return;
  report.ok = false;
  report.problem = *problem + (report.problem.empty() ? "" : "; " + report.problem);
  report.problem_kind = kind;
}

/// If the machine has killed a process, the steps that have failed say nothing about the engines.
void blame_machine(platform& processes, std::vector<step_record>& steps, run_report& report) {
  const stop_event never;
  step_scope at_once{steady_now(), never};
  const auto alive = processes.check_alive(0ms, at_once);
  if (alive.kind() != verdict_kind::could_not_run) return;
  bool is_told = false;
  for (auto& step : steps) {
    if (step.status != step_record::state::failed) continue;
    step.why.kind = verdict_kind::could_not_run;
    if (step.problem.find(alive.error().detail) == std::string::npos) step.problem += "; " + alive.error().detail;
    is_told = true;
  }
  report.ok = false;
  report.problem = is_told ? "" : alive.error().detail;
  report.problem_kind = verdict_kind::could_not_run;
}

/// Puts a lost host in place of what its loss has caused.
void blame_lost_host(platform& machines, run_report& report) {
  const auto reached = machines.check_hosts();
  if (reached) return;
  report.ok = report.interrupted = false;
  report.has_lost_host = true;
  report.problem_kind = verdict_kind::could_not_run;
  report.problem = reached.error().detail;
  report.logs.clear();
}

/// Returns null for a simulation.
std::unique_ptr<local_processes> make_processes(const scenario_file& plan, const cluster_options& o) {
  if (o.simulation) return nullptr;
  if (o.hosts.machines.empty())
    return std::make_unique<local_processes>(plan, o.program, o.directory, o.keep, o.allows_incomplete);
  return std::make_unique<remote_processes>(plan, o.program, o.directory, o.hosts, o.allows_incomplete);
}

} // namespace

std::string undone_turns_in_words(const sim::counts& by_reason) {
  constexpr std::size_t reason_size_max = 300; // characters
  std::uint64_t count = 0;
  for (const auto& [reason, turns] : by_reason) count += turns;
  const auto thrown = std::ranges::find_if(by_reason, [](const auto& entry) { return is_exception(entry.first); });
  const auto& example = (thrown == by_reason.end() ? by_reason.begin() : thrown)->first;
  return "durable engines have undone " + std::to_string(count) + " turns, as for " +
         printable(example, reason_size_max) + R"(; if that is intended, write "undone_turns": "expected")";
}

std::string early_check_in_words(const std::string& step) {
  return "the step \"" + step +
         "\" came too early, and would FAIL at the end of the run; move it behind the steps that wait";
}

struct cluster_run::background {
  const scenario_step* step = nullptr;
  step_record* record = nullptr;
  std::atomic<bool> join_wanted = false;
  bool joined = false;
  std::unique_ptr<step_scope> scope;
  step_result outcome = errc::internal; ///< valid when the worker has ended
  std::optional<task> worker;
};

/// This is the one place that chooses between a simulation and processes.
cluster_run::cluster_run(const scenario_file& plan, const cluster_options& options, timeline& shown, stop_event& abort)
    : plan_(plan), keep_(options.keep), measure_every_(options.measure_every), shown_(shown), abort_(abort),
      processes_(make_processes(plan, options)),
      cluster_(plan, options, processes_ ? static_cast<platform&>(*processes_) : *options.simulation),
      process_work_(processes_ ? std::make_unique<process_work>(cluster_, *processes_) : nullptr) {
  cluster_.work = process_work_ ? static_cast<scenario_work*>(process_work_.get()) : options.simulation;
}

cluster_run::~cluster_run() {
  abort_.set();
}

std::uint64_t cluster_run::since_start() const {
  return micros(steady_now() - cluster_.journal.started);
}

run_report cluster_run::run() {
  deadline_ = cluster_.journal.started + plan_.timeout;
  const auto real_start = std::chrono::steady_clock::now();
  records_.push_back({"start " + std::to_string(first_nodes_of(plan_)) + " nodes", "start"});
  for (const auto& step : plan_.steps) records_.push_back({step.name, step.kind, step.line});

  run_report report;
  report.scenario = plan_.scenario.name;
  report.notes = plan_.notes;
  report.is_plain = plan_.is_plain;
  report.has_bare_nodes = plan_.has_bare_nodes;
  report.seed = plan_.seed.value_or(1);
  report.node_count = plan_.scenario.node_count();
  traffic_meter meter{cluster_, measure_every_, abort_};
  if (measure_every_ > 0ms) cluster_.journal.before_work = [&] { meter.sample(); };
  std::optional<plugin_statics> statics;
  if (cluster_.platform().shares_memory) statics.emplace();
  auto end = bring_up();
  if (end) {
    stop_event ended;
    std::optional<task> sampler;
    if (measure_every_ > 0ms) sampler.emplace([&] { meter.sample_until(ended); });
    end = run_steps();
    ended.set();
  }
  report.interrupted = abort_.is_set();
  if (!end) {
    abort_.set();
    auto told = std::any_of(records_.begin(), records_.end(), [](auto& r) { return !r.problem.empty(); });
    if (!told) report.problem = to_string(end.error());
  }
  for (auto& b : backgrounds_) b.worker.reset();
  cluster_.journal.before_work = nullptr;
  if (statics)
    for (auto& text : statics->warnings()) cluster_.journal.note_unjudged(std::move(text));
  report.ok = end.has_value();
  conclude(report);
  report.seconds = std::chrono::duration<double>(std::chrono::steady_clock::now() - real_start).count();
  return report;
}

void cluster_run::conclude(run_report& report) {
  for (auto& r : records_) {
    if (r.status == step_record::state::waiting || r.status == step_record::state::running)
      r.status = step_record::state::skipped;
    if (r.status != step_record::state::failed) continue;
    for (const auto& node : r.involved)
      report.logs.push_back({node, cluster_.directory() / node / "node.log", cluster_.log_tail(node, log_lines)});
  }
  report.kept = keep_ && !report.interrupted;
  report.nodes = cluster_.nodes();
  report.simulated = cluster_.platform().result();
  if (report.simulated) {
    report.hit_aims = report.simulated->hit_aims;
    doubt_missing_rounds(report.simulated->round_fields, report);
    doubt_idle_attacks(plan_, report.simulated->attack_hits, report);
    if (const auto& undone = report.simulated->undone_turns; !undone.empty())
      report.notes.push_back(undone_turns_in_words(undone));
  } else if (!report.interrupted && records_.front().status == step_record::state::done) {
    judge_processes(cluster_, abort_, report);
  }
  if (!report.simulated && !report.interrupted) blame_machine(cluster_.platform(), records_, report);
  report.history = cluster_.journal.finish();
  if (steps_ended_us_ >= 0) report.steps_ended_us = steps_ended_us_.load();
  report.faults = faults_that_happened(plan_.scenario, report);
  if (!report.simulated) assume_hit_aims(plan_, report);
  note_missing_links(plan_, report);
  note_wrong_peers(plan_, report);
  note_obstacles(records_, report);
  note_idle_rules(plan_, report);
  note_idle_actions(plan_, report);
  for (const auto& text : report.history.unjudged) report.notes.push_back(printable(text));
  report.early_checks = early_checks_;
  report.checked = report.history.checked;
  if (report.simulated) report.checked.insert(report.simulated->checked.begin(), report.simulated->checked.end());
  judge_engines(cluster_, report);
  demand_evidence(report);
  if (report.simulated || measure_every_ > 0ms) note_demands_of_search(plan_, report);
  blame_lost_host(cluster_.platform(), report);
  if (!report.kept) {
    shown_.note("stopping the nodes");
    cluster_.platform().stop_all();
  }
  report.directory = cluster_.directory();
  report.steps = records_;
  report.elapsed_us = since_start();
  if (report.kept) cluster_.platform().keep_running();
  report.network = cluster_.platform().network;
  report.left_out = cluster_.platform().left_out;
}

expected<unit> cluster_run::bring_up() {
  auto& record = records_.front();
  record.status = step_record::state::running;
  shown_.step_started(record.name);
  step_scope scope{deadline_, abort_}; // each node has a limit of its own to be ready
  auto up = cluster_.prepare(scope);
  const auto& network = cluster_.platform().network;
  if (up && (network.kind != "loopback" || !network.links.empty() || !network.note.empty()))
    shown_.note("network: " + network.kind + (network.links.empty() ? "" : ", " + network.links + " links") +
                (network.note.empty() ? "" : "; " + network.note));
  const bool is_hindered = !up && up.code() != errc::cancelled; // no engine has run yet, so none is to blame
  if (up) up = cluster_.start_all(scope);
  auto outcome = up ? step_result{step_outcome{first_nodes_of(plan_), "all ready"}} : up.error();
  if (is_hindered) outcome = could_not_run(up.error());
  finish(record, outcome, scope);
  return up;
}

void cluster_run::finish(step_record& record, const step_result& outcome, const step_scope& scope) {
  record.elapsed_us = since_start() - record.started_us;
  auto involved = scope.involved();
  record.involved.assign(involved.begin(), involved.end());
  if (outcome) {
    record.status = outcome->skipped ? step_record::state::skipped : step_record::state::done;
    record.outcome = *outcome;
  } else if (outcome.error() == errc::cancelled) {
    record.status = step_record::state::skipped; // the run ended before the step
    return;
  } else {
    record.status = step_record::state::failed;
    record.problem = to_string(outcome.error());
    record.why = outcome.error();
    if (const auto cause = cluster_.platform().engine_verdict()) record.why = *cause; // whichever step has noticed it
    cluster_.journal.fail({cluster_.journal.now_us(), record.name + ": " + record.problem});
  }
  shown_.step_ended(record);
}

/// Stops at the first step that fails. After an inconclusive check, it goes on with checks, waits and joins, because a
/// later check may find a real failure.
expected<unit> cluster_run::run_steps() {
  expected<unit> doubt = ok();
  for (std::size_t i = 0; i < plan_.steps.size(); ++i) {
    const auto& kind = plan_.steps[i].kind;
    if (!doubt && !kind.starts_with("check_") && kind != "join" && kind != "wait") break;
    HANSE_CHECK(check_backgrounds());
    if (!is_set_up_step(kind)) cluster_.journal.set_up_ends();
    const auto awaits_faults =
        kind == "join" && plan_.steps[i].path.empty() && !backgrounds_.front().worker->has_ended();
    if (awaits_faults && measure_every_ > 0ms) note_end_of_steps();
    const auto done = run_step(plan_.steps[i], records_[i + 1]);
    if (!done && records_[i + 1].why.kind != verdict_kind::no_evidence) return done;
    if (!done) doubt = done;
  }
  HANSE_CHECK(doubt);
  step_scope rest{deadline_, abort_};
  HANSE_CHECK(join({}, rest));
  step_scope no_time{steady_now(), abort_};
  step_work at_once{cluster_, no_time};
  find_early_checks(plan_.steps, at_once, early_checks_);
  for (const auto& name : early_checks_) cluster_.journal.note_unjudged(early_check_in_words(name));
  note_late_work(cluster_.journal);
  return ok();
}

expected<unit> cluster_run::run_step(const scenario_step& step, step_record& record) {
  if (abort_.is_set()) return errc::cancelled;
  if (steady_now() >= deadline_) return error{errc::timed_out, "the time for the whole scenario is up"};
  record.status = step_record::state::running;
  record.started_us = since_start();
  shown_.step_started(step.name);
  if (step.kind == "background") {
    start_background(step, record);
    return ok();
  }
  step_scope scope{std::min(deadline_, steady_now() + step.timeout), abort_};
  step_work work{cluster_, scope};
  auto outcome = step.kind == "join" ? join(step.names, scope) : perform(step, work);
  auto cancelled = !outcome && outcome.error() == errc::cancelled;
  const auto alive =
      cancelled ? judged<unit>{ok()} : cluster_.platform().check_alive(outcome ? 0ms : death_grace, scope);
  if (!alive) {
    const error why =
        outcome ? error{alive.error()} : error{outcome.code(), outcome.error().detail + "; " + alive.error().detail};
    outcome = check_verdict{why, alive.kind()};
  }
  finish(record, outcome, scope);
  if (!outcome) return outcome.error();
  return ok();
}

/// Takes a sample of the traffic first, so that the figures need not estimate it.
void cluster_run::note_end_of_steps() {
  cluster_.journal.before_work();
  steps_ended_us_ = cluster_.journal.now_us();
}

void cluster_run::start_background(const scenario_step& step, step_record& record) {
  auto& b = backgrounds_.emplace_back();
  b.step = &step;
  b.record = &record;
  b.scope = std::make_unique<step_scope>(std::min(deadline_, steady_now() + step.timeout), abort_);
  shown_.note("in the background: " + step.name);
  b.worker.emplace([this, &b] { b.outcome = work(b); });
}

step_result cluster_run::work(background& b) {
  step_work work{cluster_, *b.scope};
  step_outcome all{0, ""};
  step_result outcome{all};
  std::uint64_t rounds = 0;
  do {
    const auto is_measured = !b.step->path.empty() && (rounds == 0 || steps_ended_us_ < 0);
    std::string detail;
    for (const auto& step : b.step->steps) {
      outcome = perform(step, work);
      if (!outcome) break;
      all.count += outcome->count;
      if (!outcome->figures.is_null()) all.figures[step.name] = outcome->figures;
      detail += (detail.empty() ? "" : "; ") + outcome->detail;
    }
    all.detail = std::move(detail);
    ++rounds;
    if (is_measured && steps_ended_us_ >= 0) note_end_of_steps(); // this round has outlasted the other steps
  } while (outcome && b.step->repeat && !b.join_wanted && !abort_.wait_until(steady_now() + round_pause));
  if (rounds > 1) all.detail = std::to_string(rounds) + " rounds, each: " + all.detail;
  return outcome ? step_result{all} : outcome;
}

judged<unit> cluster_run::join_one(background& b, step_scope& scope) {
  if (b.joined) return ok();
  b.join_wanted = true;
  while (!b.worker->has_ended()) {
    if (auto waited = scope.pause(); !waited && !b.worker->has_ended())
      return error{waited.error().code, "\"" + b.step->name + "\" goes on"};
  }
  b.joined = true;
  finish(*b.record, b.outcome, *b.scope);
  if (!b.outcome) return b.outcome.error();
  return ok();
}

step_result cluster_run::join(const std::vector<std::string>& names, step_scope& scope) {
  step_outcome joined{0, ""};
  judged<unit> doubt = ok(); // it must not hide the failure of a later step
  for (auto& b : backgrounds_) {
    if (b.joined || (!names.empty() && std::find(names.begin(), names.end(), b.step->name) == names.end())) continue;
    const auto ended = join_one(b, scope);
    if (ended.kind() > verdict_kind::no_evidence) return ended.error();
    if (!ended) doubt = ended;
    ++joined.count;
    joined.detail += (joined.detail.empty() ? "" : ", ") + b.step->name;
  }
  HANSE_CHECK(doubt);
  return joined;
}

expected<unit> cluster_run::check_backgrounds() {
  for (auto& b : backgrounds_) {
    if (b.joined || !b.worker->has_ended() || b.outcome) continue;
    step_scope scope{deadline_, abort_};
    HANSE_CHECK(join_one(b, scope));
  }
  return ok();
}

} // namespace hanse::app
