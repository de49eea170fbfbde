// The step "work and faults". A simulation performs the schedule itself. For processes, this step gives the runner real
// time, and a task to each action that no agent performs.
#include "hanse/lab/steps/steps.hpp"

#include "hanse/control/requests/lab.hpp"
#include "hanse/lab/cluster/agents.hpp"
#include "hanse/lab/network/agenda.hpp"
#include "hanse/lab/plan/plan_runner.hpp"
#include "hanse/lab/steps/process_work.hpp"

#include <algorithm>

namespace hanse::app {
namespace {

constexpr std::size_t work_at_once = 32;        // fewer: calls that wait for a fault to end delay the others
constexpr std::size_t schedule_tasks_max = 512; // each is a thread; further events set nothing off
constexpr milliseconds after_schedule{60'000};  // for the last calls and starts

struct schedule_script {
  sim::scenario rules;
  std::uint64_t seed = 1;
  std::vector<sim::action> actions;
  std::vector<scenario_step> work; ///< in the order of `actions`
  bool may_fail = false;           ///< the work has faults, or members that go
};

/// A wrong answer ends the schedule, and so does a fault that fails. Other failures do so only if the schedule
/// has nothing that could be the reason.
class schedule_player {
public:
  schedule_player(const schedule_script& list, step_work& w) : list_(list), w_(w) {
    if (std::ranges::any_of(list.actions, is_for_agent)) tended_ = names_;
  }

  step_result play() {
    sim::plan_runner runner{
        list_.rules,
        list_.seed,
        list_.actions,
        {[this] { return elapsed_ms(); },
         [this](time_ms delay, auto action) { agenda_.at(elapsed_ms() + delay, std::move(action)); },
         [this](const auto& actions, bool is_caused) { begin(actions, is_caused); }}};
    const auto follows_events = std::ranges::any_of(list_.rules.faults, &sim::fault_rule::follows_events);
    if (follows_events) pass_events(runner);
    stop_event is_played;
    std::optional<task> tending;
    if (!tended_.empty()) {
      tend_agents();
      tending.emplace([&] {
        while (!is_played.wait_until(steady_now() + rule_poll)) tend_agents();
        tend_agents();
      });
    }
    runner.start();
    while (!runner.is_over() && !is_cut_short()) {
      const auto next = std::min(begin_ + milliseconds{agenda_.next()}, w_.scope.deadline);
      w_.scope.abort.wait_until(follows_events ? std::min(next, steady_now() + log_poll) : next);
      if (follows_events) pass_events(runner);
      while (agenda_.next() <= elapsed_ms()) agenda_.take()();
    }
    const auto is_complete = runner.is_over();
    while (is_complete && agenda_.next() <= elapsed_ms()) agenda_.take()(); // the ends of faults
    tasks_.clear();
    is_played.set();
    tending.reset();
    if (w_.scope.abort.is_set()) return errc::cancelled;
    if (wrong_) return *wrong_;
    if (!is_complete || work_begun_ < list_.work.size()) return errc::timed_out;
    return step_outcome{list_.actions.size() - std::min(failed_, list_.actions.size()),
                        failed_ == 0 ? ""
                                     : std::to_string(failed_) + " failed under faults, first " + to_string(*first_)};
  }

private:
  static constexpr milliseconds log_poll{5};           // longer: faults come later; shorter: more processor time
  static constexpr milliseconds rule_poll{100};        // longer: faults of messages begin later, and delay more
  static constexpr milliseconds rule_answer_max{2000}; // longer: a node that is being paused delays the others
  static constexpr milliseconds reboot_time{100};      // as in a simulation

  steady_time end_of_faults() const { return begin_ + milliseconds{list_.rules.duration_ms}; }

  time_ms elapsed_ms() const {
    return static_cast<time_ms>(std::chrono::duration_cast<milliseconds>(steady_now() - begin_).count());
  }

  bool is_cut_short() const { return is_wrong_ || w_.scope.abort.is_set() || steady_now() >= w_.scope.deadline; }

  void pass_events(sim::plan_runner& runner) {
    for (const auto& event : w_.nodes.journal.events_after(events_heard_)) {
      ++events_heard_;
      runner.hear(event.name, static_cast<std::uint32_t>(std::ranges::find(names_, event.node) - names_.begin()));
    }
  }

  /// Tells agents the time of the schedule, until each has answered once. Goes on asking those that may want a restart.
  void tend_agents() {
    std::erase_if(tended_, [this](const std::string& node) {
      if (w_.nodes.state_of(node).paused) return false;
      step_scope briefly{steady_now() + rule_answer_max, w_.scope.abort};
      const auto answer = w_.nodes.ask(node, agent_request{.elapsed_ms = elapsed_ms()}, briefly);
      if (answer && answer->restart)
        attempt("restart from an earlier state", scenario_step{}.timeout, true,
                [&](step_work& w) { return outage_for({}, outage_kind::reboot, {node}, w); });
      return answer && !answer->misbehaves;
    });
  }

  /// Notes for the report what an agent begins by itself.
  void note_misbehaviour(const sim::action& a) {
    if (a.what == sim::action_kind::send) return;
    const std::string kind{to_string(a.what)}, name = describe(a, list_.rules);
    w_.nodes.journal.fault_begins(kind, name);
    agenda_.at(intercepts(a.what) ? a.y + aftermath_of(a) : list_.rules.duration_ms,
               [this, kind, name] { w_.nodes.journal.fault_ends(kind, name); });
  }

  void begin(const std::vector<sim::action>& actions, bool is_caused) {
    tasks_.remove_if([](const task& t) { return t.has_ended(); });
    if (is_work_of_step(actions.front(), w_.nodes.plan())) {
      std::lock_guard lock{mutex_};
      ++work_due_;
      if (workers_ == work_at_once) return;
      ++workers_;
      tasks_.emplace_back([this] { work(); });
    } else if (is_for_agent(actions.front())) {
      note_misbehaviour(actions.front());
    } else if (!is_caused || tasks_.size() < schedule_tasks_max) {
      if (is_caused)
        for (const auto& a : actions) w_.nodes.journal.add(a);
      tasks_.emplace_back([this, actions] { strike(actions); });
    }
  }

  void work() {
    std::unique_lock lock{mutex_};
    while (work_begun_ < work_due_ && !is_cut_short()) {
      const auto& step = list_.work[work_begun_++];
      lock.unlock();
      attempt(step.name, step.timeout, false, [&](step_work& w) -> expected<unit> {
        HANSE_CHECK(perform(step, w));
        return ok();
      });
      lock.lock();
    }
    --workers_;
  }

  /// Makes the senders lose, repeat or delay messages. It repeats the request, because a node forgets the rule when it
  /// restarts. Each request also makes the node send the delayed payloads that are due.
  expected<unit> disturb(const sim::action& a, step_work& w) {
    const std::string kind{to_string(a.what)};
    inject_request request{.kind = "messages",
                           .rule = {.action = kind,
                                    .number = message_rules_++,
                                    .permille = a.x,
                                    .late_ms = a.z,
                                    .held = a.flag,
                                    .protocol = a.protocol,
                                    .handler = a.handler}};
    if (a.b != sim::any_node) {
      HANSE_TRY(request.target, w.nodes.identity_of({names_[a.b]}, w.scope));
    }
    const auto place = link_in_words(a, names_);
    const auto end = steady_now() + milliseconds{length_of(a)};
    const auto latest = end + milliseconds{a.z} + rule_poll; // payloads that wait then are those of other rules
    std::map<std::pair<std::string, std::uint32_t>, std::uint64_t> hits; // by node and incarnation
    w.nodes.journal.fault_begins(kind, place, place);
    for (bool goes_on = true; goes_on && !w.scope.abort.is_set();) {
      const auto now = steady_now();
      goes_on = now < end;
      for (const auto& node : w.nodes.nodes()) {
        if (!node.running || node.paused || (a.a != sim::any_node && node.name != names_[a.a])) continue;
        const auto left = std::max(milliseconds{0}, std::chrono::ceil<milliseconds>(end - steady_now()));
        request.rule.length_ms = static_cast<std::uint64_t>(left.count());
        step_scope briefly{steady_now() + rule_answer_max, w.scope.abort};
        const auto answer = w.nodes.ask(node.name, request, briefly);
        if (!answer && answer.code() == errc::permission_denied) return answer.error();
        if (!answer) continue;
        hits[{node.name, node.starts}] = answer->hits.value_or(0);
        goes_on = goes_on || (answer->waiting == true && now < latest);
      }
      if (goes_on) w.scope.abort.wait_until(std::min(now < end ? end : latest, steady_now() + rule_poll));
    }
    w.nodes.journal.fault_ends(kind, place);
    for (const auto& [incarnation, count] : hits) w.nodes.journal.count_hits(kind, count);
    return ok();
  }

  /// Restarts a node with a wrong clock, and again with the right one when the faults end.
  expected<unit> jump_clock(const sim::action& a, step_work& w) const {
    const auto& node = names_[a.a];
    const auto set_clock = [&](std::int64_t ahead_ms) {
      w.nodes.platform().set_clock(node, ahead_ms);
      return w.nodes.state_of(node).running ? outage_for(reboot_time, outage_kind::reboot, {node}, w) : ok();
    };
    w.nodes.journal.fault_begins("clock_jump", node);
    HANSE_CHECK(set_clock((a.flag ? -1 : 1) * static_cast<std::int64_t>(a.x)));
    if (w.scope.abort.wait_until(end_of_faults())) return errc::cancelled;
    HANSE_CHECK(set_clock(0));
    w.nodes.journal.fault_ends("clock_jump", node);
    return ok();
  }

  /// Lets the next commit of a node fail. The node ends then, and is started later.
  expected<unit> fail_disk(const sim::action& a, step_work& w) const {
    const auto& node = names_[a.a];
    HANSE_TRY(const auto has_failed, w.nodes.platform().fail_commit(node, end_of_faults(), w.scope));
    if (!has_failed) return ok();
    w.nodes.journal.fault_begins("disk_error", node);
    HANSE_CHECK(outage_for(milliseconds{length_of(a)}, outage_kind::reboot, {node}, w));
    w.nodes.journal.fault_ends("disk_error", node);
    return ok();
  }

  /// Performs one fault, with all its paths.
  void strike(const std::vector<sim::action>& fault) {
    using enum sim::action_kind;
    const auto& a = fault.front();
    const milliseconds length{length_of(a)};
    const milliseconds beyond{a.what == clock_jump || a.what == disk_error ? list_.rules.duration_ms : a.z};
    const auto timeout = length + beyond + scenario_step{}.timeout * patience_for(names_.size());
    attempt(std::string{to_string(a.what)}, timeout, true, [&](step_work& w) {
      if (hits_messages(a.what)) return disturb(a, w);
      if (needs_simulator(a.what)) return ok(); // the report says so
      if (a.what == clock_jump) return jump_clock(a, w);
      if (a.what == disk_error) return fail_disk(a, w);
      if (a.what == crash || a.what == pause)
        return outage_for(length, a.what == crash ? outage_kind::crash : outage_kind::pause, {names_[a.a]}, w);
      if (!w.nodes.platform().controls_network()) return ok(); // the report says why, and counts no such fault
      return partition_for(length, paths_of(fault, names_), w, a.what == clog ? "clog" : "partition");
    });
  }

  void attempt(const std::string& name, milliseconds timeout, bool is_fault,
               const std::function<expected<unit>(step_work&)>& act) {
    const auto at = elapsed_ms();
    step_scope scope{std::min(w_.scope.deadline, steady_now() + timeout), w_.scope.abort};
    step_work alone{w_.nodes, scope};
    const auto done = without_exceptions([&] { return act(alone); });
    if (done || (is_fault && done.code() == errc::not_found)) return; // a node that is down has no more faults
    std::lock_guard lock{mutex_};
    ++failed_;
    const error why{done.code(), name + " after " + std::to_string(at) + " ms: " + done.error().detail};
    if (!first_) first_ = why;
    if (!wrong_ && (done.code() == errc::bad_value || !list_.may_fail || is_fault)) wrong_ = why;
    is_wrong_ = wrong_.has_value();
  }

  const schedule_script& list_;
  step_work& w_;
  const std::vector<std::string> names_ = sim::node_names(list_.rules);
  const steady_time begin_ = steady_now();
  std::vector<std::string> tended_;
  sim::agenda agenda_;
  std::size_t events_heard_ = 0;
  std::atomic<std::uint32_t> message_rules_ = 0;
  std::atomic<bool> is_wrong_ = false;
  std::mutex mutex_; ///< guards the next two lines while tasks run
  std::size_t work_due_ = 0, work_begun_ = 0, workers_ = 0, failed_ = 0;
  std::optional<error> first_, wrong_;
  std::list<task> tasks_;
};

step_result perform_all(const schedule_script& list, step_work& w) {
  if (!w.nodes.simulation()) {
    w.nodes.work = std::make_shared<process_work>(w.nodes.plan());
    return schedule_player{list, w}.play();
  }
  HANSE_CHECK(w.nodes.simulation()->perform_schedule(w.scope));
  return step_outcome{list.actions.size(), ""};
}

/// A run is no evidence if a rule of faults waits for an event that no engine has reported.
judged<unit> check_followed_events(const sim::scenario& s, step_work& w) {
  for (const auto& rule : s.faults)
    for (const auto& name : {rule.on, sim::event_faults{s, rule, 0}.last_event()})
      if (!name.empty() && !w.nodes.journal.last_reporter(name))
        return no_evidence("a fault has waited for an event, but " + w.nodes.journal.missing_text(name));
  return ok();
}

} // namespace

scenario_step schedule_step(const scenario_file& f, std::vector<scenario_step> work) {
  const auto& s = f.scenario;
  auto end = s.duration_ms;
  auto may_fail = has_faults(f);
  for (const auto& a : f.actions) {
    const auto leaves = a.what == sim::action_kind::leave;
    if (a.what == sim::action_kind::disk_error) end = std::max(end, s.duration_ms + length_of(a));
    end = std::max(end, a.at + (leaves ? a.y : is_work(a.what) ? 0 : length_of(a) + a.z));
    may_fail = may_fail || leaves || a.what == sim::action_kind::expel;
  }
  for (const auto& rule : s.faults)
    if (rule.follows_events()) end = std::max(end, s.duration_ms + rule.after_ms.max + rule.length_ms.max);

  schedule_script list{s, f.seed.value_or(1), f.actions, std::move(work), may_fail};
  list.rules.crash_within_ms = 0; // a process is killed at once
  const auto run = [list = std::make_shared<schedule_script>(std::move(list))](step_work& w) -> step_result {
    w.nodes.journal.work_begins();
    const auto begin = steady_now();
    w.nodes.journal.is_in_schedule = true;
    auto outcome = perform_all(*list, w);
    w.nodes.journal.is_in_schedule = false;
    if (!outcome && outcome.code() == errc::timed_out && outcome.error().detail.empty())
      return error{errc::timed_out, "the time is up after " +
                                        std::to_string(std::chrono::ceil<milliseconds>(steady_now() - begin).count()) +
                                        " ms of the schedule; raise \"timeout_s\""};
    if (outcome) HANSE_CHECK(check_followed_events(list->rules, w));
    return outcome;
  };
  return {"work and faults", "schedule", 0, milliseconds{end + s.crash_within_ms} + after_schedule, run};
}

} // namespace hanse::app
