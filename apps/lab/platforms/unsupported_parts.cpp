#include "hanse/lab/platforms/unsupported_parts.hpp"

#include "hanse/lab/faults/crash_faults.hpp"

namespace hanse::app {
namespace {

bool is_turned_on(const sim::fault_rule& rule, const scenario_file& plan) {
  if (plan.schedule && !rule.follows_events()) return false; // the schedule has replaced it
  if (type_of(rule.what).name == sim::clock_drift_name) return rule.permille > 0;
  return type_of(rule.what).timing != sim::fault_timing::moments || rule.per_minute > 0 || !rule.at_ms.empty() ||
         !rule.on.empty();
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
  const auto add_fault = [&](std::string_view name, const sim::fault_needs& needs) {
    add_if(needs.network && !powers.cuts, std::string{name} + 's');
    add_if(needs.simulator, "the fault \"" + std::string{name} + '"');
  };
  for (const auto& rule : plan.scenario.faults)
    if (is_turned_on(rule, plan)) add_fault(type_of(rule.what).name, type_of(rule.what).needs);
  for (const auto& a : plan.schedule ? *plan.schedule : std::vector<sim::action>{})
    add_fault(a.is<sim::crash_fault>() ? sim::crash_in_handler_name : a.name(), a.needs()); // no other crash needs more
  return {parts.begin(), parts.end()};
}

} // namespace hanse::app
