#include "hanse/lab/platforms/unsupported_parts.hpp"

#include "hanse/lab/plan/fault_type.hpp"

namespace hanse::app {
namespace {

bool is_turned_on(const sim::fault_rule& rule, const scenario_file& plan) {
  if (plan.schedule && !rule.follows_events()) return false; // the schedule has replaced it
  return type_of(rule.what).timing != sim::fault_timing::moments || rule.per_minute > 0 || !rule.at_ms.empty() ||
         !rule.on.empty();
}

std::string simulated_fault(std::string_view name) {
  return "the fault \"" + std::string{name} + '"';
}

} // namespace

std::vector<std::string> left_out_by_processes(const scenario_file& plan, link_capabilities powers) {
  std::set<std::string> parts;
  const auto add_if = [&](bool applies, std::string part) {
    if (applies) parts.insert(std::move(part));
  };
  add_if(!powers.shapes && plan.shapes_links, "the latency, loss and rate of links");
  add_if(!powers.cuts && has_step(plan.steps, "partition"), "partitions");
  add_if(!powers.spikes && plan.has_spikes, "spikes of latency");
  for (const auto& rule : plan.scenario.faults) {
    if (!is_turned_on(rule, plan)) continue;
    const auto name = type_of(rule.what).name;
    add_if(!powers.cuts && rule.what == sim::fault_kind::partition, "partitions");
    add_if(!powers.cuts && rule.what == sim::fault_kind::clog, "clogs");
    add_if(rule.what == sim::fault_kind::sleep || hits_engines(rule.what) || name == sim::asynchrony_name ||
               name == sim::crash_in_handler_name || name == sim::restore_name ||
               (name == sim::clock_drift_name && rule.permille > 0),
           simulated_fault(name));
  }
  using kind = sim::action_kind;
  for (const auto& a : plan.actions) {
    add_if(!powers.cuts && a.what == kind::block, "partitions");
    add_if(!powers.cuts && a.what == kind::clog, "clogs");
    add_if(plan.schedule && needs_simulator(a.what), simulated_fault(to_string(a.what)));
    add_if(a.what == kind::crash && a.z > 0, simulated_fault(sim::crash_in_handler_name));
  }
  return {parts.begin(), parts.end()};
}

} // namespace hanse::app
