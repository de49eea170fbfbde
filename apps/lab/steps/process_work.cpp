#include "hanse/lab/steps/process_work.hpp"

#include "hanse/control/requests/lab.hpp"
#include "hanse/control/requests/values.hpp"
#include "hanse/lab/cluster/agents.hpp"

namespace hanse::app {
namespace {

constexpr milliseconds links_return{
    2000};                             // after the last fault; shorter: a last message may go to an earlier incarnation
constexpr time_ms ample_ttl_ms = 1000; // a message with less may expire on a busy machine

/// Returns the number of the write that a node shows in a register, if the register has a value.
expected<std::optional<std::uint64_t>> write_shown_at(const std::string& node, std::uint64_t key, step_work& w) {
  HANSE_TRY(const auto domain, w.nodes.domains.get(w.nodes.plan().scenario.domain->name));
  const auto answer = w.nodes.ask(node, domain_get_request{domain.identity, sim::register_name(key)}, w.scope);
  if (!answer && answer.code() != errc::not_found) return answer.error();
  std::optional<std::uint64_t> number;
  if (answer) number = std::strtoull(answer->entry.value.value_or("").c_str(), nullptr, 10);
  return number;
}

/// Lets each honest node send a last message, and waits until all its messages have outcomes.
expected<unit> settle_messages(step_work& w) {
  const auto& journal = w.nodes.journal;
  if (!journal.faults().empty())
    HANSE_CHECK(
        wait_for(links_return - milliseconds{(journal.now_us() - journal.calm_since_us().value_or(0)) / 1000}, w));
  return wait_until(w, [&]() -> expected<std::string> {
    std::string left;
    for (const auto& node : w.nodes.nodes()) {
      HANSE_TRY(const auto answer, w.nodes.ask(node.name, agent_request{.settle = true}, w.scope));
      if (answer.open != 0)
        left = "converges: " + node.name + ": " + std::to_string(answer.open) + " messages have no outcome";
    }
    return left;
  });
}

/// Returns how many planned messages have to arrive. With faults, none has to.
std::uint64_t deliveries_owed(step_work& w) {
  const auto& plan = w.nodes.plan();
  if (has_faults(plan) || !w.nodes.journal.faults().empty()) return 0;
  return static_cast<std::uint64_t>(std::ranges::count_if(plan.actions, [](const sim::action& a) {
    const auto* send = a.as<sim::send_work>();
    return send && send->ttl_ms >= ample_ttl_ms;
  }));
}

} // namespace

process_work::process_work(cluster& nodes, local_processes& processes)
    : nodes_(nodes), processes_(processes), judge_(checker_for(nodes.plan())),
      members_(judge_, nodes.plan().scenario.node_count()) {
  for (const auto node : domain_nodes(nodes.plan().scenario)) members_.entering(node);
  for (const auto& a : nodes.plan().actions) {
    if (a.is<sim::leave_work>()) members_.leaving(a.node());
    if (const auto* expulsion = a.as<sim::expel_work>()) members_.expelling(expulsion->member);
  }
}

step_result process_work::put(const sim::put_work& work, step_scope& scope) {
  const auto [node, key] = work;
  step_work w{nodes_, scope};
  const auto name = node_name(w.nodes.plan().scenario, node);
  HANSE_TRY(const auto domain, w.nodes.domains.get(w.nodes.plan().scenario.domain->name));
  HANSE_CHECK(wait_until(w, [&]() -> expected<std::string> {
    const auto incarnation = w.nodes.state_of(name).starts;
    HANSE_TRY(const auto seen, write_shown_at(name, key, w));
    std::unique_lock lock{mutex_};
    if (seen >= members_.next())
      return error{errc::bad_value, "values_kept: " + name + " sees a value that nobody wrote"};
    const auto number = members_.put(node, key, seen.value_or(0));
    lock.unlock();
    const domain_set_request request{domain.identity, {sim::register_name(key), std::to_string(number)}};
    const auto done = w.nodes.ask(name, request, w.scope);
    if (!done && done.code() != errc::in_doubt) return done.error();
    if (!done) return to_string(done.error()); // others have not confirmed its newest block yet
    lock.lock();
    // A node that has restarted may have lost what it had seen.
    if (w.nodes.state_of(name).starts == incarnation) members_.durable(number);
    ++writes_;
    return std::string{};
  }));
  return step_outcome{1, name};
}

expected<unit> process_work::check_values(step_work& w) {
  for (const auto node : domain_nodes(w.nodes.plan().scenario)) {
    if (!members_.should_be_in(node) || members_.is_expelled(node) || judge_.is_exempt(node)) continue;
    sim::domain_view_at view;
    view.node = node;
    for (std::uint64_t key = 0; key < sim::registers_max; ++key) {
      HANSE_TRY(const auto number, write_shown_at(judge_.name(node), key, w));
      if (number) view.put[key] = *number;
    }
    members_.check_values(view);
  }
  return verdict_of(judge_);
}

expected<sim::counts> process_work::conclude_work(step_scope& scope) {
  step_work w{nodes_, scope};
  const std::lock_guard lock{mutex_};
  if (writes_ > 0) HANSE_CHECK(check_values(w));
  const auto must_converge = judge_.checks(sim::invariant::converges);
  const auto must_settle = must_converge || judge_.checks(sim::invariant::one_outcome);
  if (must_settle && needs_work_engine(w.nodes.plan())) HANSE_CHECK(settle_messages(w));
  const auto owed = must_converge ? deliveries_owed(w) : 0;
  sim::counts checked;
  HANSE_CHECK(wait_until(w, [&]() -> expected<std::string> {
    HANSE_TRY(auto heard, check_testimony(w.nodes, w.scope));
    heard.judge.finish();
    HANSE_CHECK(verdict_of(heard.judge));
    checked = {{"messages", heard.delivered}, {"calls", heard.planned_deliveries}, {"writes", writes_}};
    if (heard.planned_deliveries >= owed) return std::string{};
    return "converges: without any fault, only " + std::to_string(heard.planned_deliveries) + " of " +
           std::to_string(owed) + " messages have arrived";
  }));
  if (w.nodes.plan().has_own_echo) checked.erase("calls"); // its answers have been counted
  std::erase_if(checked, [](const auto& entry) { return entry.second == 0; });
  return checked;
}

} // namespace hanse::app
