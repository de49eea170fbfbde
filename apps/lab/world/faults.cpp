#include "hanse/lab/world/faults.hpp"

#include "hanse/lab/faults/asynchrony_faults.hpp"
#include "hanse/lab/faults/crash_faults.hpp"
#include "hanse/lab/faults/path_faults.hpp"
#include "hanse/lab/replicas/faulty_replicas.hpp"
#include "hanse/lab/world/internal/planned_faults.hpp"
#include "hanse/lab/world/recorder/picture_recorder.hpp"
#include "hanse/lab/world/world_stage.hpp"

#include <algorithm>

namespace hanse::test {
namespace {

/// Returns a scenario in which each node of the world is a group.
sim::scenario scenario_of(const world& w, time_ms duration) {
  sim::scenario s;
  for (const auto& name : w.node_names()) s.groups.push_back({name});
  s.duration_ms = duration;
  return s;
}

/// Gives a fault its number, and returns whether the search keeps it in this run.
bool is_kept(world& w, const sim::scenario& s, const sim::action& fault) {
  const auto line = describe(fault, s);
  return w.number_fault(line.substr(line.find(' ') + 1) + " at " + std::to_string(fault.at) + " ms");
}

/// Lets the picture of a failure show the faults of a stage.
void draw_faults(world& w, const sim::scenario& s, world_stage& stage) {
  const auto draw = [&w](std::string_view kind, std::string place, const std::string& text, bool begins) {
    if (auto* recorder = w.recorder())
      recorder->picture.add({.kind = begins ? sim::moment_kind::fault : sim::moment_kind::recovery,
                             .node = std::move(place),
                             .text = begins ? text : "end of " + std::string{kind},
                             .label = std::string{kind}});
  };
  stage.on_node_fault = [draw, &s](std::string_view kind, std::uint32_t node, bool begins) {
    draw(kind, sim::node_name(s, node), std::string{kind}, begins);
  };
  stage.on_fault = [draw, &s](const sim::action& fault, bool begins) {
    const auto line = describe(fault, s);
    draw(fault.name(), '#' + line, line.substr(line.find(' ') + 1), begins);
  };
}

/// `deeds` gets single faults that repeat what an adversary has done, also if the test fails meanwhile.
/// `caused` gets the faults that events set off.
void run_plan(world& w, sim::scenario s, const sim::fault_plan& plan, std::vector<sim::action>* deeds = nullptr,
              std::vector<sim::action>* caused = nullptr) {
  s.faults = plan.event_rules;
  std::vector<sim::action> kept;
  for (const auto& fault : plan.schedule)
    if (is_kept(w, s, fault)) kept.push_back(fault);
  w.faulty().prepare(w.node_names(), kept);
  for (const auto& name : w.node_names()) w.start_twin(name);
  world_stage stage{w, w.node_names()};
  draw_faults(w, s, stage);
  stage.run(s, w.random().below(UINT32_MAX), std::move(kept), [&](const sim::action& fault, bool is_caused) {
    if (is_caused && !is_kept(w, s, fault)) return;
    if (is_caused && caused) caused->push_back(fault);
    w.note("fault " + describe(fault, s));
    if (is_caused && fault.is<sim::crash_fault>()) // before a commit
      return stage.runner.reboot(fault.node(), fault.length());
    stage.runner.strike(fault);
  });
  const auto keep_deeds = [&](void*) {
    if (deeds) *deeds = stage.adversary_deeds();
  };
  const std::unique_ptr<void, decltype(keep_deeds)> at_end{&stage, keep_deeds};
  w.run_for(s.duration_ms);
  stage.runner.heal();
}

} // namespace

void world::run_with(const faults& f, time_ms duration) {
  auto s = scenario_of(*this, duration);
  s.crash_within_ms = 0;
  const auto nodes = s.node_count();
  if (f.partitions + f.crashes > 0)
    expect(duration > 0 && f.length_min <= f.length_max && nodes > (f.partitions > 0 ? 1U : 0U),
           "faults can happen: they need time, a range of lengths, and nodes (two for a partition)");
  // Separate random numbers, so that a fault can be left out without changing the rest of the run.
  seeded_random random{seed_ + faults_.size()};
  std::vector<sim::action> schedule;
  for (std::uint32_t i = 0; i < f.partitions + f.crashes; ++i) {
    const auto node = static_cast<std::uint32_t>(random.below(nodes));
    const auto at = random.below(duration);
    const auto length = std::min(f.length_min + random.below(f.length_max - f.length_min + 1), duration - at);
    const bool is_crash = i >= f.partitions;
    if (!number_fault((is_crash ? "crash " : "partition ") + sim::node_name(s, node) + " at " +
                      std::to_string(now_ms() + at) + " ms for " + std::to_string(length) + " ms"))
      continue;
    schedule.push_back(is_crash
                           ? sim::action{at, sim::crash_fault{node, length}}
                           : sim::action{at, sim::partition_fault{sim::apart_from_rest({node}, nodes), at + length}});
  }
  std::ranges::stable_sort(schedule, {}, &sim::action::at);
  world_stage stage{*this, node_names()};
  draw_faults(*this, s, stage);
  stage.loses_messages = false; // tests rely on that
  stage.run(s, 0, std::move(schedule), [&](const sim::action& fault, bool) {
    const auto* partition = fault.as<sim::partition_fault>();
    note(std::string{fault.name()} + ' ' + sim::node_name(s, partition ? partition->sides.groups[0][0] : fault.node()));
    stage.runner.strike(fault);
  });
  run_for(duration + 1);
  heal();
  for (const auto& name : node_names()) restart(name);
}

void run_with_faults(world& w, const std::vector<sim::fault_rule>& rules, time_ms duration) {
  auto s = scenario_of(w, duration);
  s.faults = rules;
  for (const auto& problem : sim::problems_of(s)) w.expect(false, "the faults are valid: " + problem);
  for (const auto& rule : rules) {
    w.expect(rule.what != sim::fault_kind::byzantine, "only a scenario without engines has byzantine nodes");
    const auto timing = type_of(rule.what).timing;
    if (timing >= sim::fault_timing::period) continue;
    const bool has_chance = timing == sim::fault_timing::share || !rule.on.empty();
    w.expect(has_chance ? rule.permille > 0 : rule.per_minute > 0 || !rule.at_ms.empty(),
             has_chance ? "a fault has a `permille`" : "a fault has `per_minute` or `at_ms`");
  }
  run_plan(w, s, sim::plan_faults(s, w.random().below(UINT32_MAX)));
  for (const auto& [field, was_seen] : w.faulty().round_fields())
    w.sometimes(was_seen > 0, "a message has the field \"" + field + '"');
  for (const auto& rule : rules)
    for (const auto& event : {rule.on, sim::event_faults{s, rule, 0}.last_event()})
      w.sometimes(event.empty() || std::ranges::count(w.events(), event, &engine_report::name) > 0,
                  "an engine reports the event \"" + event + "\", which a fault follows");
}

/// Draws the faults of a run as the search does, and replaces their adversary if the search asks for that.
void planned_faults::run(world& w, sim::scenario s) {
  planned_faults alone;
  auto& planned = w.planned_ ? *w.planned_ : alone;
  s.crash_within_ms = 0; // as in a scenario with engines, so that a crash can aim at one step
  sim::search_setup known{.has_engine_messages = true};
  for (const auto& event : w.events()) ++known.events[event.name];
  const auto seed = 1 + w.random().below(UINT32_MAX);
  const auto call = planned.deeds.size();
  auto plan = call == 0 && planned.varied ? *planned.varied : sim::explorer{s, seed - 1, known}.fresh_faults(seed);
  if (call < planned.scripts.size()) {
    std::erase_if(plan.schedule, std::mem_fn(&sim::action::is<sim::adversary_fault>));
    plan.schedule.append_range(planned.scripts[call]);
    std::ranges::stable_sort(plan.schedule, {}, &sim::action::at);
  }
  if (call == 0) planned.first = first_call{s, std::move(known), w.now_ms(), plan.schedule};
  run_plan(w, std::move(s), plan, &planned.deeds.emplace_back(), call == 0 ? &planned.first->performed : nullptr);
}

void run_with_random_faults(world& w, time_ms duration) {
  w.expect(duration > 0 && !w.node_names().empty(), "faults can happen: they need time and nodes");
  planned_faults::run(w, scenario_of(w, duration));
}

} // namespace hanse::test
