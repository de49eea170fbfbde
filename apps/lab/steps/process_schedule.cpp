// Gives the runners real time, and a task to each piece of work. See process_work.hpp.
#include "hanse/lab/steps/process_work.hpp"

#include "hanse/control/requests/lab.hpp"
#include "hanse/lab/cluster/agents.hpp"

#include <algorithm>

namespace hanse::app {
namespace {

constexpr std::size_t work_at_once = 32;       // fewer: calls that wait for a fault to end delay the others
constexpr std::size_t fault_jobs_max = 512;    // each is a thread; further events set nothing off
constexpr milliseconds log_poll{5};            // longer: faults come later; shorter: more processor time
constexpr milliseconds agent_poll{100};        // longer: agents begin later
constexpr milliseconds agent_answer_max{2000}; // longer: a node that is being paused delays the others

} // namespace

/// A wrong answer ends the schedule, and so does a fault that fails. Other failures do so only if the schedule
/// has nothing that could be the reason.
class process_work::player final : sim::crew {
public:
  player(process_work& owner, step_scope& scope) : owner_(owner), scope_(scope) {
    rules_.crash_within_ms = 0; // a process is killed at once
    if (std::ranges::any_of(plan_.actions, is_for_agent)) tended_ = names_;
  }

  step_result play() {
    stage_.begin_schedule([this](const std::string& name, milliseconds length, const process_stage::job& piece) {
      attempt(name, length + job_timeout_, true, piece);
    });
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
      stage_.advance([](sim::fault_runner& faults) { faults.heal(); }); // a commit may have failed at the last moment
      run_while([this](sim::fault_runner&) { return work_.has_absent_members(); });
      stage_.await_jobs();
    }
    workers_.clear();
    is_played.set();
    tending.reset();
    if (scope_.abort.is_set()) return errc::cancelled;
    if (wrong_) return *wrong_;
    if (!is_complete || !due_.empty() || work_.has_absent_members()) return errc::timed_out;
    return step_outcome{plan_.actions.size() - std::min(failed_, plan_.actions.size()),
                        failed_ == 0 ? ""
                                     : std::to_string(failed_) + " failed under faults, first " + to_string(*first_)};
  }

private:
  bool is_cut_short() const { return is_wrong_ || scope_.abort.is_set() || steady_now() >= scope_.deadline; }

  /// Returns false if the schedule was cut short.
  bool run_to_the_end() {
    stage_.advance([this](sim::fault_runner& faults) {
      faults.prepare(rules_, plan_.seed.value_or(1), plan_.actions,
                     std::bind_front(&player::begin, this, std::ref(faults)));
      pass_events(faults);
      faults.start();
    });
    const auto is_complete = run_while(&sim::fault_runner::is_running);
    stage_.advance(&sim::fault_runner::stop);
    return is_complete;
  }

  bool run_while(const std::function<bool(sim::fault_runner&)>& condition) {
    while (true) {
      bool goes_on = false;
      stage_.advance([&](sim::fault_runner& faults) {
        if (!faults.is_stopped()) pass_events(faults);
        goes_on = condition(faults);
      });
      if (!goes_on || is_cut_short()) return !goes_on;
      scope_.abort.wait_until(
          std::min(stage_.next_due(), steady_now() + (follows_events_ ? log_poll : step_poll_interval)));
    }
  }

  void pass_events(sim::fault_runner& faults) {
    if (!follows_events_) return;
    for (const auto& event : nodes_.journal.events_after(events_heard_)) {
      ++events_heard_;
      faults.hear(event.name, static_cast<std::uint32_t>(std::ranges::find(names_, event.node) - names_.begin()));
    }
  }

  /// Tells agents the time of the schedule, until each has answered once. Goes on asking those that may want a restart.
  void tend_agents() {
    std::erase_if(tended_, [this](const std::string& node) {
      if (nodes_.state_of(node).paused) return false;
      step_scope briefly{steady_now() + agent_answer_max, scope_.abort};
      const auto answer = nodes_.ask(node, agent_request{.elapsed_ms = stage_.schedule_ms()}, briefly);
      if (answer && answer->restart)
        attempt("restart from an earlier state", job_timeout_, true, [&](step_scope& scope) -> expected<unit> {
          const auto number = nodes_.number_of(node);
          HANSE_CHECK(stage_.direct(number, [number](sim::fault_runner& faults) { faults.bounce(number); }, scope));
          nodes_.renew_tickets(node, scope);
          return ok();
        });
      return answer && !answer->misbehaves;
    });
  }

  void begin(sim::fault_runner& faults, const sim::action& a, bool is_caused) {
    if (a.is_work()) return work_.perform(a);
    if (is_caused && stage_.jobs_under_way() >= fault_jobs_max) return;
    if (is_caused) nodes_.journal.add(a);
    faults.strike(a);
  }

  void after(time_ms delay, std::function<void()> action) override { stage_.after(delay, std::move(action)); }

  void give(std::uint32_t node, std::string_view name, job piece) override {
    workers_.remove_if(std::mem_fn(&task::has_ended));
    const std::lock_guard lock{mutex_};
    due_.emplace_back(
        std::string{name} + " at " + names_[node],
        [this, node, piece = std::move(piece)](step_scope& scope) { return owner_.run_job(node, piece, scope); });
    if (busy_workers_ == work_at_once) return;
    ++busy_workers_;
    workers_.emplace_back([this] { work(); });
  }

  void work() {
    std::unique_lock lock{mutex_};
    while (!due_.empty() && !is_cut_short()) {
      const auto [name, piece] = std::move(due_.front());
      due_.pop_front();
      lock.unlock();
      attempt(name, job_timeout_, false, piece);
      lock.lock();
    }
    --busy_workers_;
  }

  void attempt(const std::string& name, milliseconds timeout, bool is_fault, const process_stage::job& piece) {
    if (scope_.abort.is_set()) return;
    const auto at = stage_.schedule_ms();
    step_scope scope{std::min(scope_.deadline, steady_now() + timeout), scope_.abort};
    const auto done = without_exceptions([&] { return piece(scope); });
    if (done || (is_fault && done.code() == errc::not_found)) return; // a node that is down has no more faults
    const std::lock_guard lock{mutex_};
    ++failed_;
    const error why{done.code(), name + " after " + std::to_string(at) + " ms: " + done.error().detail};
    if (!first_) first_ = why;
    if (!wrong_ && (done.code() == errc::bad_value || !may_fail_ || is_fault)) wrong_ = why;
    is_wrong_ = wrong_.has_value();
  }

  process_work& owner_;
  step_scope& scope_;
  cluster& nodes_ = owner_.nodes_;
  process_stage& stage_ = owner_.stage_;
  const scenario_file& plan_ = nodes_.plan();
  sim::scenario rules_ = plan_.scenario;
  const std::vector<std::string> names_ = sim::node_names(rules_);
  const milliseconds job_timeout_ = scenario_step{}.timeout * patience_for(names_.size());
  const bool may_fail_ = has_faults(plan_) || !owner_.departing_.unsteady.empty();
  const bool follows_events_ = std::ranges::any_of(rules_.faults, &sim::fault_rule::follows_events);
  sim::work_runner work_{*this, rules_.node_count(), rules_.domain ? &owner_.members_ : nullptr, nullptr};
  std::vector<std::string> tended_;
  std::size_t events_heard_ = 0;
  std::atomic<bool> is_wrong_ = false;
  std::mutex mutex_; ///< guards the next three lines while tasks run
  std::deque<std::pair<std::string, process_stage::job>> due_;
  std::size_t busy_workers_ = 0, failed_ = 0;
  std::optional<error> first_, wrong_;
  std::list<task> workers_;
};

step_result process_work::perform_schedule(step_scope& scope) {
  return player{*this, scope}.play();
}

} // namespace hanse::app
