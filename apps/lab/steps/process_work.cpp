#include "hanse/lab/steps/process_work.hpp"

#include "hanse/control/requests/lab.hpp"
#include "hanse/control/requests/topics.hpp"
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

/// A process in one attempt of a job.
class process_work::member final : public sim::worker {
public:
  member(process_work& work, std::uint32_t node, cluster_domain domain, step_work& w)
      : work_(work), node_(node), domain_(std::move(domain)), w_(w) {}

private:
  expected<unit> enter() override {
    return work_.departing_.gone.contains(node_) ? ok() : rejoin_domain(rules_.domain->name, name_, w_);
  }
  expected<unit> leave() override { return leave_domain(domain_, name_, w_); }
  expected<unit> expel(const sim::expel_work& work) override {
    return expel_member(domain_, name_, node_name(rules_, work.member), w_);
  }
  expected<unit> promote(const sim::promote_work& work) override {
    return promote_member(domain_, name_, node_name(rules_, work.member), static_cast<std::uint32_t>(work.level), w_);
  }

  expected<unit> publish(const sim::publish_work& work) override {
    const auto& topic = rules_.topics[std::to_underlying(work.topic)].name;
    if (!work_.departing_.unsteady.contains(node_)) return publish_checked(topic, name_, work.size, w_);
    topic_publish_request request{.topic = topic}; // no subscriber has to get this
    request.body.emplace(nlohmann::json::array({std::string(work.size, 'x')}));
    HANSE_CHECK(w_.nodes.ask(name_, request, w_.scope));
    return ok();
  }

  expected<std::uint64_t> read(std::uint64_t key) override {
    HANSE_TRY(const auto number, write_shown_at(name_, key, w_));
    return number.value_or(0);
  }

  expected<unit> write(std::uint64_t key, std::uint64_t number, std::function<void()> on_durable) override {
    const domain_set_request request{domain_.identity, {sim::register_name(key), std::to_string(number)}};
    HANSE_CHECK(w_.nodes.ask(name_, request, w_.scope));
    // A node that has restarted may have lost what it had seen.
    if (w_.nodes.state_of(name_).starts == incarnation_) on_durable();
    ++work_.writes_;
    return ok();
  }

  process_work& work_;
  const std::uint32_t node_;
  const cluster_domain domain_;
  step_work& w_;
  const sim::scenario& rules_ = w_.nodes.plan().scenario;
  const std::string name_ = node_name(rules_, node_);
  const std::uint32_t incarnation_ = w_.nodes.state_of(name_).starts;
};

process_work::process_work(cluster& nodes, local_processes& processes)
    : nodes_(nodes), stage_(nodes, processes), judge_(checker_for(nodes.plan())),
      members_(judge_, nodes.plan().scenario.node_count()) {
  for (const auto node : domain_nodes(nodes.plan().scenario)) members_.entering(node);
  for (const auto node : departing_.gone) members_.expelling(node); // a request that fails may still take effect
}

/// Repeats a job while others have not confirmed the node's newest block, and the node therefore cannot write.
expected<unit> process_work::run_job(std::uint32_t node, const sim::crew::job& job, step_scope& scope) {
  step_work w{nodes_, scope};
  HANSE_TRY(const auto domain, nodes_.domains.get(nodes_.plan().scenario.domain->name));
  return wait_until(w, [&]() -> expected<std::string> {
    member doer{*this, node, domain, w};
    const auto done = job(doer);
    if (!done && done.code() != errc::in_doubt) return done.error();
    return done ? "" : to_string(done.error());
  });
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
    checked = {{"messages", heard.delivered}, {"calls", heard.planned_deliveries}, {"writes", writes_.load()}};
    if (heard.planned_deliveries >= owed) return std::string{};
    return "converges: without any fault, only " + std::to_string(heard.planned_deliveries) + " of " +
           std::to_string(owed) + " messages have arrived";
  }));
  std::erase_if(checked, [](const auto& entry) { return entry.second == 0; });
  return checked;
}

} // namespace hanse::app
