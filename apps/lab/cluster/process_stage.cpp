#include "hanse/lab/cluster/process_stage.hpp"

#include "hanse/control/requests/lab.hpp"
#include "hanse/lab/faults/message_faults.hpp"
#include "hanse/lab/record/run_record.hpp"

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

void process_stage::run_due() {
  for (std::unique_lock lock{agenda_mutex_}; agenda_.next() <= now(); lock.lock()) {
    const auto action = agenda_.take();
    lock.unlock();
    action();
  }
}

void process_stage::in_lane(std::uint32_t lane, std::string name, job work) {
  ++jobs_;
  auto& last = lanes_[lane];
  last = std::make_shared<task>(
      [this, before = std::move(last), name = std::move(name), work = std::move(work)]() mutable {
        before.reset(); // waits for its end
        attempt_(name, {}, work);
        --jobs_;
      });
}

void process_stage::beside(std::string name, milliseconds length, job work) {
  ++jobs_;
  others_.remove_if([](const task& t) { return t.has_ended(); });
  others_.emplace_back([this, length, name = std::move(name), work = std::move(work)] {
    attempt_(name, length, work);
    --jobs_;
  });
}

void process_stage::await_jobs() {
  lanes_.clear();
  others_.clear();
}

bool process_stage::offers(const sim::fault_needs& needs) const {
  return !needs.simulator && (!needs.network || processes_.controls_network()); // the report names what is left out
}

// --- nodes ---

void process_stage::crash(std::uint32_t node) {
  const auto kind = std::exchange(nodes_[node].has_failed, false) ? outage_kind::failure : outage_kind::unnoted_crash;
  nodes_[node].is_down = true;
  in_lane(node, "crash", [=, this](step_scope& s) { return cluster_.faults.begin_outage(kind, names_[node], s); });
}

void process_stage::start(std::uint32_t node) {
  nodes_[node].is_down = false;
  in_lane(node, "restart",
          [=, this](step_scope& s) { return cluster_.faults.end_outage(outage_kind::unnoted_crash, names_[node], s); });
}

void process_stage::pause(std::uint32_t node, time_ms) {
  if (std::exchange(nodes_[node].is_paused, true)) return;
  in_lane(node, "pause", [=, this](step_scope& s) {
    return cluster_.faults.begin_outage(outage_kind::unnoted_pause, names_[node], s);
  });
}

bool process_stage::resume(std::uint32_t node) {
  if (!std::exchange(nodes_[node].is_paused, false)) return false;
  in_lane(node, "resume",
          [=, this](step_scope& s) { return cluster_.faults.end_outage(outage_kind::unnoted_pause, names_[node], s); });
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
  beside("disk_error", duration, [=, this](step_scope& scope) -> expected<unit> {
    HANSE_TRY(const auto has_failed, processes_.fail_commit(names_[node], begin_ + duration, scope));
    if (!has_failed) return ok();
    after(0, [=, this] {
      if (nodes_[node].is_down) return; // another fault has been quicker
      nodes_[node].has_failed = true;
      on_failure();
    });
    return ok();
  });
}

// --- the network ---

void process_stage::block(const sim::node_sides& sides, time_ms until, bool loses_messages) {
  const auto name = cluster_.faults.new_name();
  const auto set = [=, this](sim::named_sides to) {
    in_lane(sim::any_node, "partition",
            [=, this, to = std::move(to)](step_scope&) { return cluster_.faults.block(name, to, loses_messages); });
  };
  set(with_names(sides, names_));
  after(until - std::min(until, now()), [set] { set({}); });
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

/// A step may hold the node down or paused, too. So a crash or a pause counts only if it finds the node running, and
/// the cluster ends it when the node really runs again.
void process_stage::note(std::string_view kind, std::uint32_t node, bool begins) {
  const bool is_shared_with_steps = kind == "crash" || kind == "pause";
  in_lane(node, std::string{kind}, [=, this](step_scope&) {
    const auto state = cluster_.state_of(names_[node]);
    const bool is_void = !state.running || (kind == "pause" && state.paused);
    if (begins && !(is_shared_with_steps && is_void)) cluster_.journal.fault_begins(std::string{kind}, names_[node]);
    if (!begins && !is_shared_with_steps) cluster_.journal.fault_ends(std::string{kind}, names_[node]);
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
