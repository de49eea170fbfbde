// Gives a scenario of an earlier release today's keys. common/json/old_keys.cpp lists the keys that were only renamed.
#include "hanse/common/json/old_keys.hpp"

#include "hanse/lab/files/scenario_file.hpp"

#include <algorithm>
#include <cmath>
#include <map>

namespace hanse::app {
namespace {

using nlohmann::json;

/// Clusters of 0.1 described a link by jitter, percent and megabits.
void upgrade_link_shape(json& link) {
  const auto scale = [&](const char* old, const char* today, double factor) {
    const auto value = link.value(old, json{});
    if (value.is_number() && value >= 0 && value <= 1'000'000)
      replace_key(link, old, today, static_cast<std::uint64_t>(std::ceil(value.get<double>() * factor - 1e-6)));
  };
  scale("loss_percent", "loss_permille", 10);
  scale("rate_mbit", "bytes_per_second", 125'000);
  const auto middle = whole_number_of(link.value("latency_ms", json(0U)));
  const auto spread = whole_number_of(link.value("jitter_ms", json{}));
  if (!middle || !spread || *spread > *middle) return;
  link["latency_ms"] = json::array({*middle - *spread, *middle + *spread});
  link.erase("jitter_ms");
}

void upgrade_steps(json& parent) {
  for_objects_at(parent, "steps", [](json& step) {
    if (step.value("do", json{}) == "shape_link") upgrade_link_shape(step);
    upgrade_steps(step);
  });
}

/// The simulator of 0.1 counted the nodes of a group from 0. Returns today's name for each of its names.
std::map<json, std::string> names_of_0_1(json& scenario) {
  std::map<json, std::string> names;
  for_objects_at(scenario, "nodes", [&](const json& group) {
    const auto name = group.value("name", json{}), count = group.value("count", json(1U));
    if (!name.is_string() || !count.is_number_unsigned() || count > sim::nodes_max) return;
    const auto text = name.get<std::string>();
    for (auto i = 0U; i < count.get<unsigned>(); ++i)
      names[text + std::to_string(i)] = count == 1 ? text : text + std::to_string(i + 1);
  });
  return names;
}

/// An action of 0.1 had the values x, y, z and flag, and left out those that were 0.
void upgrade_action(json& action, const json& topics) {
  const auto& kinds = sim::words<sim::action_kind>;
  const auto found = std::ranges::find_if(kinds, [&](auto word) { return action.value("do", json{}) == word; });
  const auto number = action.value("x", json(0U));
  if (found == kinds.end() || !number.is_number_unsigned()) return;
  const auto kind = static_cast<sim::action_kind>(found - kinds.begin());
  const auto x = number.get<std::uint64_t>();
  const auto& behaviours = sim::words<sim::byzantine_behaviour>;
  if (kind == sim::action_kind::clock_jump) {
    action["flag"] = x < sim::clock_jump_max_ms;
    action["x"] = std::max(x, sim::clock_jump_max_ms) - std::min(x, sim::clock_jump_max_ms);
  } else if (kind == sim::action_kind::byzantine && x < behaviours.size()) {
    action["x"] = behaviours[x];
  } else if (kind == sim::action_kind::publish && topics.is_array() && x < topics.size() && topics[x].is_object()) {
    action["x"] = topics[x].value("name", json{});
  }
  const auto& form = sim::form_of(kind);
  for (const auto& [old, today] : {std::pair{"x", form.x}, {"y", form.y}, {"z", form.z}, {"flag", form.flag}}) {
    if (today.empty())
      action.erase(old); // it had no effect
    else if (action.contains(old))
      replace_key(action, old, std::string{today}, action[old]);
  }
}

void upgrade_schedule(json& scenario) {
  const auto names = names_of_0_1(scenario);
  const auto topics = scenario.value("topics", json{});
  for_objects_at(scenario, "schedule", [&](json& action) {
    for (const auto* key : {"node", "to"})
      if (const auto name = names.find(action.value(key, json{})); name != names.end()) action[key] = name->second;
    upgrade_action(action, topics);
  });
}

} // namespace

json upgrade_scenario_keys(json scenario) {
  if (!scenario.is_object()) return scenario;
  const bool counts_nodes = scenario.contains("nodes") && scenario["nodes"].is_number();
  const bool has_old_names = counts_nodes || scenario.contains("groups");
  if (counts_nodes) scenario["nodes"] = json::array({json{{"name", "node"}, {"count", scenario["nodes"]}}});
  rename_old_keys("scenario", scenario);
  for_objects_at(scenario, "workload", [](json& work) {
    if (work.value("do", json{}) == "unicast") work["do"] = "send";
  });
  for_objects_at(scenario, "domain", [](json& domain) {
    const auto auth = domain.value("auth", json{});
    if (auth == "psk" || auth == "none") replace_key(domain, "auth", "psk", auth == "psk");
  });
  if (scenario.contains("link") && scenario["link"].is_object()) {
    upgrade_link_shape(scenario["link"]);
    replace_key(scenario, "link", "links", json::array({scenario["link"]}));
  }
  upgrade_steps(scenario);
  if (has_old_names) upgrade_schedule(scenario);
  return scenario;
}

} // namespace hanse::app
