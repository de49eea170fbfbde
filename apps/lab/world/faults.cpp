#include "hanse/lab/world/faults.hpp"

#include "hanse/lab/plan/event_faults.hpp"
#include "hanse/lab/plan/random_faults.hpp"
#include "hanse/lab/world/fault_driver.hpp"

#include <algorithm>
#include <list>

namespace hanse::test {
namespace {

/// Returns a scenario in which each node of the world is a group.
sim::scenario scenario_of(const world& w, time_ms duration) {
  sim::scenario s;
  for (const auto& name : w.node_names()) s.groups.push_back({name});
  s.duration_ms = duration;
  return s;
}

/// Performs one plan. Its times count from the creation of the object.
class planned_faults {
public:
  planned_faults(world& w, const sim::scenario& s)
      : world_(w), scenario_(s), names_(w.node_names()), begin_ms_(w.now_ms()), driver_(w, names_) {}
  ~planned_faults() { world_.on_event({}); }
  planned_faults(const planned_faults&) = delete;
  planned_faults& operator=(const planned_faults&) = delete;

  void run(const sim::fault_plan& plan) {
    for (const auto& fault : sim::whole_faults(plan.schedule))
      if (is_kept(fault)) later(fault.front().at, [this, fault] { apply(fault); });
    for (const auto& rule : plan.event_rules) {
      auto& faults = followed_.emplace_back(scenario_, rule, world_.random().next_u64());
      for (const auto at : faults.times()) later(at, [this, &faults] { strike(faults, {}); });
    }
    world_.on_event([this](const engine_report& event) {
      for (auto& faults : followed_)
        if (const auto delay = faults.take(event.name, index_of(event.node), elapsed_ms()))
          later(*delay, [this, &faults, node = event.node] { strike(faults, node); });
    });
    world_.run_for(scenario_.duration_ms);
    is_running_.reset();
    driver_.heal();
  }

private:
  time_ms elapsed_ms() const { return world_.now_ms() - begin_ms_; }

  std::uint32_t index_of(const std::string& node) const {
    return static_cast<std::uint32_t>(std::ranges::find(names_, node) - names_.begin());
  }

  void later(time_ms delay, std::function<void()> action) {
    world_.after(delay, [is_running = std::weak_ptr{is_running_}, action = std::move(action)] {
      if (!is_running.expired()) action();
    });
  }

  bool is_kept(std::vector<sim::action> fault) {
    std::string text = fault.front().what == sim::action_kind::block ? "partition" : "";
    for (auto& a : fault) {
      const auto line = sim::describe(a, scenario_);
      text += (text.empty() ? "" : &a == &fault.front() ? " " : "; ") + line.substr(line.find(' ') + 1);
    }
    return world_.number_fault(text + " at " + std::to_string(fault.front().at) + " ms");
  }

  void apply(const std::vector<sim::action>& fault) {
    world_.note("fault " + sim::describe(fault.front(), scenario_));
    for (const auto& a : fault) driver_.apply(a);
  }

  void strike(sim::event_faults& faults, std::string node) {
    if (const auto event = faults.last_event(); !event.empty()) {
      const auto& all = world_.events();
      const auto last = std::find_if(all.rbegin(), all.rend(), [&](const auto& e) { return e.name == event; });
      if (last == all.rend()) return; // there is no leader yet, for example
      node = last->node;
    }
    const auto fault = faults.strike(index_of(node), elapsed_ms());
    if (fault.empty() || !is_kept(fault)) return;
    if (fault.front().what != sim::action_kind::crash) return apply(fault);
    world_.note("fault " + sim::describe(fault.front(), scenario_));
    driver_.reboot(fault.front().a, fault.front().y); // at once: `apply` would wait for a commit
  }

  world& world_;
  const sim::scenario& scenario_;
  const std::vector<std::string> names_;
  const time_ms begin_ms_;
  fault_driver driver_;
  std::list<sim::event_faults> followed_;
  std::shared_ptr<void> is_running_ = std::make_shared<unit>();
};

} // namespace

void run_with_faults(world& w, const std::vector<sim::fault_rule>& rules, time_ms duration) {
  auto s = scenario_of(w, duration);
  s.faults = rules;
  for (const auto& problem : sim::problems_of(s)) w.expect(false, "the faults are valid: " + problem);
  for (const auto& rule : rules) {
    w.expect(rule.what != sim::fault_kind::byzantine, "only a scenario without engines has byzantine nodes");
    const bool has_chance = rule.what <= sim::fault_kind::reorder || !rule.on.empty();
    w.expect(has_chance ? rule.permille > 0 : rule.per_minute > 0 || !rule.at_ms.empty(),
             has_chance ? "a fault has a `permille`" : "a fault has `per_minute` or `at_ms`");
  }
  planned_faults{w, s}.run(sim::plan_faults(s, w.random().below(UINT32_MAX)));
  for (const auto& rule : rules)
    for (const auto& event : {rule.on, sim::event_faults{s, rule, 0}.last_event()})
      w.expect(event.empty() || std::ranges::count(w.events(), event, &engine_report::name) > 0,
               "an engine reports the event \"" + event + "\", which a fault follows");
}

void run_with_random_faults(world& w, time_ms duration) {
  const auto s = scenario_of(w, duration);
  w.expect(duration > 0 && !s.groups.empty(), "faults can happen: they need time and nodes");
  sim::counts events;
  for (const auto& event : w.events()) ++events[event.name];
  planned_faults{w, s}.run(sim::plan_random_faults(s, w.random().below(UINT32_MAX), events));
}

} // namespace hanse::test
