#include "hanse/cli/sim/trial_runs.hpp"

#include "hanse/lab/platforms/agent_files.hpp"
#include "hanse/lab/platforms/crash_site.hpp"
#include "hanse/lab/platforms/simulated_nodes.hpp"
#include "hanse/lab/record/run_record.hpp"
#include "hanse/lab/search/coverage_points.hpp"

#include <algorithm>

namespace hanse::sim {

// A result comes from another process, as JSON. A run has hundreds of coverage points, so each is a plain list.
void to_json(nlohmann::json& out, const coverage_point& l) {
  out = std::tie(l.feature, l.step, l.at, l.node, l.peer, l.handler, l.count);
}

void from_json(const nlohmann::json& in, coverage_point& l) {
  l = {in.at(0), in.at(1), in.at(2), in.at(3), in.at(4), in.at(5), in.at(6)};
}

} // namespace hanse::sim

namespace hanse::app {

NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE_WITH_DEFAULT(trial, kind, place, problem, actions, is_broken, faults, checked,
                                                events, handlers, round_fields, work_ms, event_faults, coverage,
                                                has_hung, undone_turns, message_names, usual_handlers,
                                                has_engine_messages, adversary_deeds, restated, story, idle_attacks,
                                                hit_aims, unjudged, early_checks, notes, failed_steps, causes)

namespace {

constexpr std::size_t story_lines_max = 200'000; // with more, it takes seconds to pass a story on

struct hang_limit {
  std::chrono::seconds least;
  int usual_runs = 0; ///< faults make a run longer, and so does a history that is hard to check

  std::chrono::milliseconds for_usual(std::chrono::milliseconds usual) const { return least + usual_runs * usual; }
};

/// By hang_timeout. Finding, shrinking and confirming a hang should take less than a minute together.
constexpr std::array<hang_limit, 4> hang_limits{{{std::chrono::seconds{1}, 4},
                                                 {std::chrono::seconds{4}, 30},
                                                 {std::chrono::seconds{20}, 50},
                                                 {std::chrono::seconds{60}, 100}}};

milliseconds longest_history_check(const std::vector<scenario_step>& steps) {
  milliseconds longest{0};
  for (const auto& step : steps)
    longest = std::max({longest, longest_history_check(step.steps),
                        step.kind == "check_history" ? milliseconds{step.timeout} : longest});
  return longest;
}

/// Returns a line for each moment, without what may differ between equal runs.
std::vector<std::string> story_of(const run_report& report) {
  const auto directory = report.directory.string();
  std::vector<std::string> lines;
  for (const auto& m : report.history.moments) {
    if (m.what == "violation" || lines.size() == story_lines_max) continue;
    auto line =
        std::to_string(m.at_us / 1000) + " ms, " + m.node + ": " + m.what + ' ' + (m.text.empty() ? m.label : m.text);
    if (!m.peer.empty()) line += (m.what == "received" ? " from " : " to ") + m.peer;
    for (std::size_t at = 0; !directory.empty() && (at = line.find(directory, at)) != line.npos;)
      line.replace(at, directory.size(), "${dir}");
    lines.push_back(std::move(line));
  }
  return lines;
}

void note_messages(const run_history& history, trial& t) {
  constexpr std::size_t usual_handlers_max = 32; // messages may begin with random words
  const auto half_us = (history.work_began_us.value_or(0) + history.ended_us) / 2;
  for (const auto& m : history.moments) {
    if (m.what != "sent") continue;
    t.message_names.insert({m.label, m.protocol});
    if (m.is_own) continue;
    t.has_engine_messages = true;
    auto& usual = t.usual_handlers;
    if (m.at_us >= half_us && !m.label.empty() && !m.text.starts_with("reply ") && !m.text.starts_with("error ") &&
        usual.size() < usual_handlers_max && std::ranges::count(usual, m.label) == 0)
      usual.push_back(m.label);
  }
}

/// Returns how many nodes have used each handler, by names such as "GROUP HANDLER".
sim::counts handlers_of(const run_history& history, const sim::scenario& s) {
  std::map<std::string, std::string> groups; // by node
  for (const auto& group : s.groups)
    for (const auto node : nodes_of(s, group.name)) groups[node_name(s, node)] = group.name;
  sim::counts handlers;
  for (const auto& m : history.moments)
    if (m.what == "handler" || m.what == "handled") handlers[groups[m.node] + ' ' + m.label] += m.what == "handled";
  return handlers;
}

trial trial_of(const run_report& report, const scenario_file& plan) {
  trial t;
  t.faults = report.faults;
  t.checked = report.checked;
  t.idle_attacks = report.idle_attacks;
  t.hit_aims = report.hit_aims;
  t.unjudged = report.history.unjudged;
  t.early_checks = report.early_checks;
  for (const auto& event : report.history.events) ++t.events[event.name];
  t.work_ms = static_cast<time_ms>(report.history.ended_us - report.history.work_began_us.value_or(0)) / 1000;
  t.event_faults = report.history.event_faults;
  t.coverage = sim::coverage_points_of(report.history.moments, report.history.work_began_us.value_or(0), plan.scenario,
                                       plan.seed.value_or(1));
  t.handlers = handlers_of(report.history, plan.scenario);
  if (report.simulated) t.round_fields = report.simulated->round_fields;
  if (report.simulated) t.undone_turns = report.simulated->undone_turns;
  note_messages(report.history, t);
  if (report.ok) return t;
  if (report.simulated) t.adversary_deeds = report.simulated->adversary_deeds;
  if (report.simulated) t.restated = report.simulated->restated;
  t.notes = report.notes;
  if (report.history.picture) t.causes = report.history.picture->story();
  if (plan.schedule) t.actions = actions_in_words(*plan.schedule, plan.scenario, report.history);
  t.failed_steps =
      static_cast<std::size_t>(std::ranges::count(report.steps, step_record::state::failed, &step_record::status));
  const auto found = verdict_of(report);
  t.kind = found.kind;
  t.place = found.place;
  t.problem = found.detail;
  t.has_hung = found.has_hung;
  return t;
}

trial trial_of(const forked_runs::result& ended) {
  if (ended) return ended->get<trial>();
  trial t;
  t.kind = verdict_of_death(ended.error());
  t.problem = ended.error().detail;
  t.place = t.problem.substr(0, t.problem.find(crash_site_start)); // shrinking changes the node and the time
  t.has_died = true;
  t.has_hung = ended.code() == errc::timed_out;
  if (t.has_hung) t.place = "hang"; // its text has the time, which shrinking lowers
  return t;
}

} // namespace

verdict_kind verdict_of_death(const error& why) {
  return why.code == errc::cancelled ? verdict_kind::could_not_run : verdict_kind::failed;
}

nlohmann::json trial_as_json(const trial& t) {
  return t;
}

trial trial_from_json(const nlohmann::json& stored) {
  return stored.get<trial>();
}

trial_runs::trial_runs(command_context& c, cluster_arguments a, std::size_t jobs, const stop_event& abort,
                       std::function<void()> idle)
    : c_(c), a_(std::move(a)), runs_(jobs, abort, std::move(idle)) {
  a_.quiet = true;
  a_.keeps_log = false; // the user has asked for these files of another run
  a_.logs.clear();
  a_.record.clear();
  prepare_simulations();
}

void trial_runs::expect_scenario(const scenario_file& plan) {
  waits_for_python_ = has_step(plan.steps, "check_python") || runs_programs(plan);
  checking_max_ = std::chrono::ceil<std::chrono::seconds>(longest_history_check(plan.steps));
}

void trial_runs::expect_time(double seconds) {
  usual_processor_time_ = runs_.last_processor_time();
  usual_real_time_ = std::chrono::milliseconds{static_cast<std::int64_t>(1000 * seconds)};
  set_hang_timeout(hang_timeout::searching);
}

void trial_runs::set_hang_timeout(hang_timeout level) {
  const auto& limit = hang_limits.at(static_cast<std::size_t>(level));
  const auto& for_python = level == hang_timeout::shrinking ? limit : hang_limits.back();
  constexpr std::chrono::milliseconds no_limit = std::chrono::hours{24};
  runs_.computing_max = usual_processor_time_ ? limit.for_usual(*usual_processor_time_) : no_limit;
  runs_.blocking_max = !waits_for_python_      ? limit.least
                       : usual_processor_time_ ? for_python.for_usual(usual_real_time_)
                                               : no_limit;
  step_seconds_ = level < hang_timeout::confirming ? static_cast<std::uint32_t>(limit.least.count()) : 0;
}

expected<scenario_file> trial_runs::parse(const nlohmann::json& document) const {
  return parse_scenario(to_line(document), a_.scenario, scenario_runner::simulator);
}

void trial_runs::run(const std::function<std::optional<nlohmann::json>()>& next,
                     const std::function<bool(trial)>& take) {
  const auto next_work = [&]() -> forked_runs::work {
    auto document = next();
    if (!document) return {};
    return [this, document = std::move(document)] { return nlohmann::json(simulate(*document)); };
  };
  const auto done = runs_.run_all(next_work, [&](const forked_runs::result& ended) { return take(trial_of(ended)); });
  if (!done) c_.fail("start a run", done.error());
}

std::optional<trial> trial_runs::run_one(const nlohmann::json& document, std::string picture) {
  std::optional<nlohmann::json> waiting{std::in_place, document};
  std::optional<trial> result;
  picture_ = std::move(picture);
  run([&] { return std::exchange(waiting, std::nullopt); },
      [&](trial t) {
        result = std::move(t);
        return false;
      });
  picture_.clear();
  return result;
}

std::optional<forked_runs::result> trial_runs::run_work(const forked_runs::work& simulation) {
  auto waiting = simulation;
  std::optional<forked_runs::result> ended;
  run_works([&] { return std::exchange(waiting, nullptr); },
            [&](forked_runs::result r) {
              ended.emplace(std::move(r));
              return false;
            });
  return ended;
}

void trial_runs::run_works(const std::function<forked_runs::work()>& next,
                           const std::function<bool(forked_runs::result)>& take) {
  const auto next_work = [&]() -> forked_runs::work {
    auto simulation = next();
    if (!simulation) return {};
    return [this, simulation = std::move(simulation)] {
      limit_steps();
      auto made = simulation();
      c_.out.flush();
      c_.err.flush();
      return made;
    };
  };
  if (const auto done = runs_.run_all(next_work, take); !done) c_.fail("start a run", done.error());
}

/// Runs in the new process.
void trial_runs::limit_steps() const {
  const auto* given = std::getenv("HANSE_STEP_SECONDS");
  if (step_seconds_ > 0 && (!given || std::strtod(given, nullptr) > step_seconds_))
    ::setenv("HANSE_STEP_SECONDS", std::to_string(step_seconds_).c_str(), 1);
  if (!usual_processor_time_) // nothing tells yet how long a whole run may take
    forked_runs::limit_standstill(given ? std::chrono::seconds{std::max(1L, std::strtol(given, nullptr, 10))}
                                        : std::max(hang_limits.back().least, 2 * checking_max_));
}

/// Runs in the new process.
trial trial_runs::simulate(const nlohmann::json& document) {
  trial t;
  t.is_broken = true;
  a_.trace = picture_.empty() && is_traced ? "landmarks" : picture_; // any name makes a run keep its moments
  limit_steps();
  const auto plan = parse(document);
  if (!plan) {
    c_.fail("read the scenario", plan.error());
  } else if (stop_event abort; const auto ran = run_nodes(c_, a_, *plan, scenario_runner::simulator, abort)) {
    t = trial_of(*ran, *plan);
    if (stories == story_choice::all || (stories == story_choice::failing && t.has_failed())) t.story = story_of(*ran);
    if (!picture_.empty()) t.is_broken = !write_picture(c_, picture_, *plan, *ran);
  }
  c_.out.flush();
  c_.err.flush();
  return t;
}

} // namespace hanse::app
