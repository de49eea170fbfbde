// Gives the runner of faults real time, and a task to each piece of work that no agent performs. See process_work.hpp.
#include "hanse/lab/steps/process_work.hpp"

#include "hanse/control/requests/lab.hpp"
#include "hanse/lab/cluster/agents.hpp"
#include "hanse/lab/cluster/process_stage.hpp"

#include <algorithm>

namespace hanse::app {
namespace {

constexpr std::size_t work_at_once = 32;       // fewer: calls that wait for a fault to end delay the others
constexpr std::size_t fault_jobs_max = 512;    // each is a thread; further events set nothing off
constexpr milliseconds log_poll{5};            // longer: faults come later; shorter: more processor time
constexpr milliseconds agent_poll{100};        // longer: agents begin later
constexpr milliseconds agent_answer_max{2000}; // longer: a node that is being paused delays the others

bool removes_member(const sim::action& a) {
  return a.is<sim::leave_work>() || a.is<sim::expel_work>();
}

/// A wrong answer ends the schedule, and so does a fault that fails. Other failures do so only if the schedule
/// has nothing that could be the reason.
class schedule_player {
public:
  schedule_player(cluster& nodes, local_processes& processes, const std::vector<scenario_step>& work, step_scope& scope)
      : nodes_(nodes), work_(work), scope_(scope),
        stage_(nodes, processes, [this](const std::string& name, milliseconds length, const process_stage::job& job) {
          attempt(name, length + scenario_step{}.timeout * patience_for(names_.size()), true, job);
        }) {
    rules_.crash_within_ms = 0; // a process is killed at once
    if (std::ranges::any_of(plan_.actions, is_for_agent)) tended_ = names_;
  }

  step_result play() {
    stop_event is_played;
    std::optional<task> tending;
    if (!tended_.empty()) {
      tend_agents();
      tending.emplace([&] {
        while (!is_played.wait_until(steady_now() + agent_poll)) tend_agents();
        tend_agents();
      });
    }
    const auto is_complete = run_to_the_end();
    stage_.await_jobs();
    if (is_complete) {
      stage_.run_due(); // a commit may have failed at the last moment
      runner_.heal();
      stage_.await_jobs();
    }
    workers_.clear();
    is_played.set();
    tending.reset();
    if (scope_.abort.is_set()) return errc::cancelled;
    if (wrong_) return *wrong_;
    if (!is_complete || work_begun_ < work_.size()) return errc::timed_out;
    return step_outcome{plan_.actions.size() - std::min(failed_, plan_.actions.size()),
                        failed_ == 0 ? ""
                                     : std::to_string(failed_) + " failed under faults, first " + to_string(*first_)};
  }

private:
  bool is_cut_short() const { return is_wrong_ || scope_.abort.is_set() || steady_now() >= scope_.deadline; }

  /// Returns false if the schedule was cut short.
  bool run_to_the_end() {
    const auto follows_events = std::ranges::any_of(rules_.faults, &sim::fault_rule::follows_events);
    runner_.prepare(rules_, plan_.seed.value_or(1), plan_.actions, std::bind_front(&schedule_player::begin, this));
    if (follows_events) pass_events();
    runner_.start();
    while (runner_.is_running() && !is_cut_short()) {
      scope_.abort.wait_until(
          std::min(stage_.next_due(), steady_now() + (follows_events ? log_poll : step_poll_interval)));
      if (follows_events) pass_events();
      stage_.run_due();
    }
    if (runner_.is_running()) return false;
    runner_.stop();
    return true;
  }

  void pass_events() {
    for (const auto& event : nodes_.journal.events_after(events_heard_)) {
      ++events_heard_;
      runner_.hear(event.name, static_cast<std::uint32_t>(std::ranges::find(names_, event.node) - names_.begin()));
    }
  }

  /// Tells agents the time of the schedule, until each has answered once. Goes on asking those that may want a restart.
  void tend_agents() {
    std::erase_if(tended_, [this](const std::string& node) {
      if (nodes_.state_of(node).paused) return false;
      step_scope briefly{steady_now() + agent_answer_max, scope_.abort};
      const auto answer = nodes_.ask(node, agent_request{.elapsed_ms = stage_.now()}, briefly);
      if (answer && answer->restart)
        attempt("restart from an earlier state", scenario_step{}.timeout, true, [&](step_scope& scope) {
          step_work w{nodes_, scope};
          return outage_for({}, outage_kind::unnoted_crash, {node}, w);
        });
      return answer && !answer->misbehaves;
    });
  }

  void begin(const sim::action& a, bool is_caused) {
    if (is_work_of_step(a, plan_)) return add_work();
    if (a.is_work() || (is_caused && stage_.jobs_under_way() >= fault_jobs_max)) return;
    if (is_caused) nodes_.journal.add(a);
    runner_.strike(a);
  }

  void add_work() {
    workers_.remove_if([](const task& t) { return t.has_ended(); });
    const std::lock_guard lock{mutex_};
    ++work_due_;
    if (busy_workers_ == work_at_once) return;
    ++busy_workers_;
    workers_.emplace_back([this] { work(); });
  }

  void work() {
    std::unique_lock lock{mutex_};
    while (work_begun_ < work_due_ && !is_cut_short()) {
      const auto& step = work_[work_begun_++];
      lock.unlock();
      attempt(step.name, step.timeout, false, [&](step_scope& scope) -> expected<unit> {
        step_work w{nodes_, scope};
        HANSE_CHECK(perform(step, w));
        return ok();
      });
      lock.lock();
    }
    --busy_workers_;
  }

  void attempt(const std::string& name, milliseconds timeout, bool is_fault, const process_stage::job& job) {
    if (scope_.abort.is_set()) return;
    const auto at = stage_.now();
    step_scope scope{std::min(scope_.deadline, steady_now() + timeout), scope_.abort};
    const auto done = without_exceptions([&] { return job(scope); });
    if (done || (is_fault && done.code() == errc::not_found)) return; // a node that is down has no more faults
    const std::lock_guard lock{mutex_};
    ++failed_;
    const error why{done.code(), name + " after " + std::to_string(at) + " ms: " + done.error().detail};
    if (!first_) first_ = why;
    if (!wrong_ && (done.code() == errc::bad_value || !may_fail_ || is_fault)) wrong_ = why;
    is_wrong_ = wrong_.has_value();
  }

  cluster& nodes_;
  const scenario_file& plan_ = nodes_.plan();
  const std::vector<scenario_step>& work_;
  step_scope& scope_;
  sim::scenario rules_ = plan_.scenario;
  const std::vector<std::string> names_ = sim::node_names(rules_);
  const bool may_fail_ = has_faults(plan_) || std::ranges::any_of(plan_.actions, removes_member);
  std::vector<std::string> tended_;
  std::size_t events_heard_ = 0;
  std::atomic<bool> is_wrong_ = false;
  std::mutex mutex_; ///< guards the next two lines while tasks run
  std::size_t work_due_ = 0, work_begun_ = 0, busy_workers_ = 0, failed_ = 0;
  std::optional<error> first_, wrong_;
  process_stage stage_;
  sim::fault_runner runner_{stage_, names_.size()};
  std::list<task> workers_;
};

} // namespace

step_result process_work::perform_schedule(const std::vector<scenario_step>& steps, step_scope& scope) {
  return schedule_player{nodes_, processes_, steps, scope}.play();
}

} // namespace hanse::app
