#include "hanse/lab/cluster/process_stage.hpp"

#include "hanse/control/requests/lab.hpp"
#include "hanse/lab/faults/message_faults.hpp"
#include "hanse/lab/record/run_record.hpp"

#include <future>

namespace hanse::app {
namespace {

constexpr milliseconds renew_rule_every{100};         // longer: faults of messages begin later, and delay more
constexpr milliseconds message_rule_answer_max{2000}; // longer: a node that is being paused delays the others

} // namespace

// --- time and jobs ---

time_ms process_stage::now() const {
  return static_cast<time_ms>(std::chrono::duration_cast<milliseconds>(steady_now() - begin_).count());
}

void process_stage::after(time_ms delay, callback action) {
  const std::lock_guard lock{agenda_mutex_};
  agenda_.at(now() + delay, std::move(action));
}

steady_time process_stage::next_due() {
  const std::lock_guard lock{agenda_mutex_};
  return agenda_.next() == UINT64_MAX ? steady_time::max() : begin_ + milliseconds{agenda_.next()};
}

void process_stage::begin_schedule(job_runner attempt) {
  const std::lock_guard lock{mutex_};
  attempt_ = std::move(attempt);
  schedule_began_ms_ = now();
}

void process_stage::advance(const fault_order& order) {
  const std::lock_guard running{mutex_};
  for (std::unique_lock lock{agenda_mutex_}; agenda_.next() <= now(); lock.lock()) {
    const auto action = agenda_.take();
    lock.unlock();
    action();
  }
  order(runner_);
}

/// The jobs of the order get the time of the step, and the step gets their first error.
expected<unit> process_stage::direct(std::uint32_t node, const fault_order& order, step_scope& scope) {
  auto first = ok();
  std::promise<void> is_done;
  const auto done = is_done.get_future();
  {
    const std::lock_guard lock{mutex_};
    auto of_schedule = std::exchange(attempt_, [&](const std::string&, milliseconds, const job& work) {
      if (first) first = without_exceptions([&] { return work(scope); });
    });
    is_directed_ = true;
    order(runner_);
    is_directed_ = false;
    attempt_ = std::move(of_schedule);
    enqueue(node, [signal = std::make_shared<std::promise<void>>(std::move(is_done))] { signal->set_value(); });
  }
  done.wait();
  return first;
}

void process_stage::enqueue(std::uint32_t lane, callback action) {
  ++jobs_;
  auto& last = lanes_[lane];
  last = std::make_shared<task>([this, before = std::move(last), action = std::move(action)]() mutable {
    before.reset(); // waits for its end
    action();
    --jobs_;
  });
}

void process_stage::in_lane(std::uint32_t lane, std::string name, job work) {
  enqueue(lane, [attempt = attempt_, name = std::move(name), work = std::move(work)] { attempt(name, {}, work); });
}

void process_stage::beside(std::string name, milliseconds length, job work) {
  ++jobs_;
  others_.remove_if([](const task& t) { return t.has_ended(); });
  others_.emplace_back([this, attempt = attempt_, length, name = std::move(name), work = std::move(work)] {
    attempt(name, length, work);
    --jobs_;
  });
}

void process_stage::await_jobs() const {
  while (jobs_ > 0) sleep_for(milliseconds{1});
}

bool process_stage::offers(const sim::fault_needs& needs) const {
  return !needs.simulator && (!needs.network || processes_.controls_network()); // the report names what is left out
}

// --- nodes ---

bool process_stage::is_up(std::uint32_t node) const {
  return !nodes_[node].is_down && cluster_.state_of(names_[node]).starts > 0;
}

void process_stage::crash(std::uint32_t node) {
  nodes_[node].is_down = true;
  in_lane(node, "crash", [=, this](step_scope& s) { return processes_.end(names_[node], SIGKILL, s); });
}

void process_stage::shut_down(std::uint32_t node) {
  nodes_[node].is_down = true;
  in_lane(node, "stop", [=, this](step_scope& s) { return processes_.end(names_[node], SIGTERM, s); });
}

/// A step decides itself whether the nodes get new tickets, because it may test that they find each other.
void process_stage::start(std::uint32_t node) {
  if (!std::exchange(nodes_[node].is_down, false)) return; // it joins late, and waits for its step
  in_lane(node, "restart", [=, this, renews = !is_directed_](step_scope& s) -> expected<unit> {
    HANSE_CHECK(cluster_.start(names_[node], s));
    if (renews) cluster_.renew_tickets(names_[node], s);
    return ok();
  });
}

void process_stage::pause(std::uint32_t node, time_ms) {
  if (std::exchange(nodes_[node].is_paused, true)) return;
  in_lane(node, "pause", [=, this](step_scope&) {
    processes_.pause(names_[node], true);
    return ok();
  });
}

bool process_stage::resume(std::uint32_t node) {
  if (!std::exchange(nodes_[node].is_paused, false)) return false;
  in_lane(node, "resume", [=, this, renews = !is_directed_](step_scope& s) {
    if (const std::lock_guard lock{mutex_}; nodes_[node].is_down) return ok(); // it must not run before its crash
    processes_.pause(names_[node], false);
    if (renews) cluster_.renew_tickets(names_[node], s);
    return ok();
  });
  return true;
}

void process_stage::set_clock(std::uint32_t node, std::int64_t ahead_ms) {
  in_lane(node, "clock_jump", [=, this](step_scope&) {
    processes_.set_clock(names_[node], ahead_ms);
    return ok();
  });
}

/// A process ends by itself when its commit has failed.
void process_stage::fail_commit(std::uint32_t node, callback on_failure) {
  const milliseconds duration{cluster_.plan().scenario.duration_ms};
  const auto end = begin_ + milliseconds{schedule_began_ms_.load()} + duration;
  beside("disk_error", duration, [=, this](step_scope& scope) -> expected<unit> {
    HANSE_TRY(const auto has_failed, processes_.fail_commit(names_[node], end, scope));
    if (!has_failed) return ok();
    after(0, [=, this] {
      if (!nodes_[node].is_down) on_failure(); // or another fault has been quicker
    });
    return ok();
  });
}

// --- the network ---

void process_stage::block(const sim::node_sides& sides, time_ms until, bool loses_messages) {
  const auto paths = std::make_shared<const sim::blocked_paths>(with_names(sides, names_));
  in_lane(sim::any_node, "partition", [=, this](step_scope&) {
    blocked_.push_back({paths, loses_messages});
    return update_paths();
  });
  after(until - std::min(until, now()), [this, paths] {
    in_lane(sim::any_node, "partition", [=, this](step_scope&) {
      std::erase_if(blocked_, [&](const sim::blockage& b) { return b.paths == paths; });
      return update_paths();
    });
  });
}

void process_stage::hold_paths(std::vector<sim::blockage> partitions) {
  in_lane(sim::any_node, "partition", [this, partitions = std::move(partitions)](step_scope&) {
    held_ = partitions;
    return update_paths();
  });
}

expected<unit> process_stage::update_paths() {
  auto all = held_;
  all.append_range(blocked_);
  return processes_.block(all);
}

void process_stage::disturb(const sim::message_fault& fault, time_ms until) {
  beside(std::string{fault.name()}, milliseconds{until - std::min(until, now()) + fault.late_ms},
         [=, this](step_scope& scope) { return keep_disturbing(fault, begin_ + milliseconds{until}, scope); });
}

/// Makes the senders lose, repeat or delay messages. It repeats the request, because a node forgets the rule when it
/// restarts. Each request also makes the node send the delayed payloads that are due.
expected<unit> process_stage::keep_disturbing(const sim::message_fault& fault, steady_time end, step_scope& scope) {
  inject_request request{.kind = "messages",
                         .rule = {.action = std::string{fault.name()},
                                  .number = message_rules_++,
                                  .permille = fault.permille,
                                  .late_ms = fault.late_ms,
                                  .held = fault.is_held,
                                  .protocol = fault.protocol,
                                  .handler = fault.handler}};
  if (fault.to != sim::any_node) {
    HANSE_TRY(request.target, cluster_.identity_of({names_[fault.to]}, scope));
  }
  const auto latest = end + milliseconds{fault.late_ms} + renew_rule_every; // what waits then is of other rules
  std::map<std::pair<std::string, std::uint32_t>, std::uint64_t> hits;      // by node and incarnation
  for (bool goes_on = true; goes_on && !scope.abort.is_set();) {
    const auto round = steady_now();
    goes_on = round < end;
    for (const auto& node : cluster_.nodes()) {
      if (!node.running || node.paused || (fault.node != sim::any_node && node.name != names_[fault.node])) continue;
      const auto left = std::max(milliseconds{0}, std::chrono::ceil<milliseconds>(end - steady_now()));
      request.rule.length_ms = static_cast<std::uint64_t>(left.count());
      step_scope briefly{steady_now() + message_rule_answer_max, scope.abort};
      const auto answer = cluster_.ask(node.name, request, briefly);
      if (!answer && answer.code() == errc::permission_denied) return answer.error();
      if (!answer) continue;
      hits[{node.name, node.starts}] = answer->hits.value_or(0);
      goes_on = goes_on || (answer->waiting == true && round < latest);
    }
    if (goes_on) scope.abort.wait_until(std::min(round < end ? end : latest, steady_now() + renew_rule_every));
  }
  for (const auto& [incarnation, count] : hits) cluster_.journal.count_hits(request.rule.action, count);
  return ok();
}

// --- the record ---

/// A node that has ended by itself does not crash.
void process_stage::note(std::string_view kind, std::uint32_t node, bool begins) {
  in_lane(node, std::string{kind}, [=, this](step_scope&) {
    if (!begins)
      cluster_.journal.fault_ends(std::string{kind}, names_[node]);
    else if (kind != "crash" || cluster_.state_of(names_[node]).running)
      cluster_.journal.fault_begins(std::string{kind}, names_[node]);
    return ok();
  });
}

void process_stage::note(const sim::action& fault, bool begins) {
  in_lane(sim::any_node, std::string{fault.name()}, [=, this](step_scope&) {
    note_fault(cluster_.journal, cluster_.plan().scenario, fault, begins);
    return ok();
  });
}

} // namespace hanse::app
