#include "hanse/lab/runner/scenario_checks.hpp"

#include "hanse/lab/faults/disk_faults.hpp"
#include "hanse/lab/faults/disk_loss_faults.hpp"
#include "hanse/lab/faults/misdeeds.hpp"
#include "hanse/lab/plan/fault_type.hpp"
#include "hanse/lab/plan/partitions.hpp"
#include "hanse/lab/platforms/judged_log.hpp"
#include "hanse/lab/runner/peer_checks.hpp"
#include "hanse/lab/steps/steps.hpp"

#include <algorithm>

namespace hanse::app {
namespace {

using nlohmann::json;
using sim::fault_kind;
using sim::fault_timing;

std::string item_path(const char* list, std::size_t index) {
  return std::string{list} + "[" + std::to_string(index) + "]";
}

bool hits_messages(const sim::fault_rule& f) {
  return type_of(f.what).timing == fault_timing::share;
}

bool is_rate_of_partitions(const sim::fault_rule& f) {
  return f.what == fault_kind::partition && f.at_ms.empty() && !f.follows_events();
}

/// Returns why a period is empty, or nothing.
std::string why_empty(const sim::period& p, const sim::scenario& s) {
  if (p.from_ms >= s.duration_ms) return "\"from_ms\" is not before \"duration_ms\", " + std::to_string(s.duration_ms);
  return p.to_ms != 0 && p.from_ms == p.to_ms ? "\"from_ms\" equals \"to_ms\"" : "";
}

/// Returns why a fault can never happen, or nothing. `given` is the rule as the file has it.
std::string why_never(const sim::fault_rule& f, const json& given, const sim::scenario& s, bool has_steps) {
  const auto& type = type_of(f.what);
  if (type.name == sim::clock_drift_name && !given.contains("permille"))
    return "expected \"permille\", the greatest error of a clock's rate";
  if (type.name == sim::churn_name && !given.contains("session_ms"))
    return "expected \"session_ms\", the mean time for which a node runs";
  if (type.timing == fault_timing::period) return why_empty(f.when, s);
  if (type.timing == fault_timing::always)
    return f.what == fault_kind::byzantine && s.domain && nodes_of(s, f.from) == std::vector{domain_nodes(s).front()}
               ? "the domain's first introducer never misbehaves; name other nodes in \"from\""
               : "";
  if (hits_messages(f) && !given.contains("permille")) return "expected \"permille\", the share of messages";
  if (!hits_messages(f) && f.on.empty() && !given.contains("per_minute") && !given.contains("at_ms"))
    return "expected \"per_minute\" or \"at_ms\"";
  const auto senders = nodes_of(s, f.from);
  // A scenario with partitions at a rate may be run with any number of nodes. unused_keys says so for one.
  if (is_rate_of_partitions(f) && s.node_count() == 1 && has_steps) return "";
  if ((hits_messages(f) || type.has_receivers) && senders.size() == 1 && senders == nodes_of(s, f.to))
    return "\"from\" and \"to\" are the same single node";
  if (f.what == fault_kind::partition && s.node_count() == 1) return "there is only one node";
  if (f.what == fault_kind::partition && s.node_count() < sim::nodes_needed(f.mode))
    return "this \"mode\" needs at least " + std::to_string(sim::nodes_needed(f.mode)) + " nodes";
  if (f.follows_events() && f.mode == sim::partition_mode::flapping)
    return "a partition that follows events cannot be \"flapping\"";
  if (type.needs_length && f.length_ms.max == 0) return "\"length_ms\" is 0";
  if (hits_messages(f) || !f.on.empty()) return why_empty(f.when, s);
  if (std::ranges::any_of(f.at_ms, [&](time_ms at) { return at < s.duration_ms; })) return "";
  if (f.per_minute > 0) return why_empty(f.when, s);
  return f.at_ms.empty() ? "" : "no time in \"at_ms\" is before \"duration_ms\", " + std::to_string(s.duration_ms);
}

/// Returns the keys with a value that this kind of fault does not use.
std::vector<std::string> keys_beside(const sim::fault_rule& f) {
  const auto& type = type_of(f.what);
  const auto has_times = type.timing == fault_timing::moments && f.on.empty();
  const auto has_period = has_times ? f.per_minute > 0 : type.timing != fault_timing::always;
  std::vector<std::string> keys;
  if (!hits_messages(f) && f.on.empty() && type.name != sim::clock_drift_name && f.permille > 0)
    keys.emplace_back("permille");
  if (f.on.empty() && f.after_ms.max > 0) keys.emplace_back("after_ms");
  if (!hits_messages(f) && !type.has_receivers && f.to != "*") keys.emplace_back("to");
  if (!has_times && f.per_minute > 0) keys.emplace_back("per_minute");
  if (!has_times && !f.at_ms.empty()) keys.emplace_back("at_ms");
  if (!has_period && f.when.from_ms > 0) keys.emplace_back("from_ms");
  if (!has_period && f.when.to_ms > 0) keys.emplace_back("to_ms");
  return keys;
}

/// Returns the key of a step in the path of a value: "body" for "steps[2].steps[0].body[1]".
std::string step_key(std::string path) {
  while (path.starts_with("steps[")) path.erase(0, std::min(path.size() - 1, path.find('.')) + 1);
  return path.substr(0, path.find_first_of(".["));
}

/// Returns "NODE/ENGINE" for each engine of each configuration.
std::set<std::string> configured_engines(const scenario_file& f) {
  std::set<std::string> all;
  for (const auto& node : f.nodes)
    for (const auto& engine : node.config->value("engines", json::array()))
      all.insert(endpoint{node.name, engine.value("name", "")}.text());
  return all;
}

/// Returns the key that a scenario lacks to try an invariant, or nothing.
std::string key_needed_for(sim::invariant what, const scenario_file& f) {
  using enum sim::invariant;
  const auto& s = f.scenario;
  if (what == event_order || what == event_once || what == no_event_lost) return s.topics.empty() ? "topics" : "";
  if (what == members_agree || what == values_kept || what == no_false_proof) return s.domain ? "" : "domain";
  const auto hinders = [](const sim::fault_rule& rule) { return hits_engines(rule.what); };
  return what == idle_answers && !f.schedule && std::ranges::none_of(s.faults, hinders) ? "stuck" : "";
}

/// Returns whether a fault needs engines, and no node that it may hit can get one from the scenario.
bool lacks_engines(const sim::fault_rule& rule, const scenario_file& f) {
  if (rule.what != fault_kind::faulty && !hits_engines(rule.what) && rule.on.empty()) return false;
  if (f.is_plain || f.is_judged || has_step(f.steps, "spawn_engine") || has_step(f.steps, "move_engine")) return false;
  const auto nodes = nodes_of(f.scenario, rule.from);
  return !nodes.empty() && std::ranges::all_of(nodes, [&](std::uint32_t i) {
    return i < f.nodes.size() && f.nodes[i].config->value("engines", json::array()).empty();
  });
}

/// Returns a note for each rule in `links` whose latency is for all nodes, and yields to that of sites or regions.
/// Beside regions, such a rule is the usual way to give the other nodes a latency.
std::vector<std::string> overruled_latencies(const json& root, const sim::scenario& s) {
  const auto has_region = [](const sim::node_group& g) { return g.region != sim::cloud_region{}; };
  const bool has_only_regions = std::ranges::all_of(s.groups, has_region);
  if (!has_only_regions && !s.sites) return {};
  const std::string places = has_only_regions ? "regions" : "sites";
  const auto rules = root.value("links", json::array());
  std::vector<std::string> notes;
  for (std::size_t i = 0; i < rules.size(); ++i)
    if (rules[i].contains("latency_ms") && rules[i].value("from", json("*")) == "*" &&
        rules[i].value("to", json("*")) == "*")
      notes.push_back(item_path("links", i) + ".latency_ms has no effect between nodes in " + places +
                      R"(: a rule for "*" leaves their latencies as they are; name a group in "from" or "to")");
  return notes;
}

std::set<std::string> hiding_log_settings(const scenario_file& f) {
  std::set<std::string> keys;
  for (const auto& node : f.nodes)
    for (auto config = *node.config; auto& key : remove_hiding_log_settings(config)) keys.insert(std::move(key));
  return keys;
}

void check_mirrors(problem_list& problems, const scenario_file& f) {
  const auto& s = f.scenario;
  const auto need_mirrors = [&](const std::string& path, const std::vector<std::uint32_t>& nodes) {
    const auto lacking = std::ranges::find_if(
        nodes, [&](std::uint32_t node) { return node >= f.nodes.size() || !f.nodes[node].config->contains("mirror"); });
    if (lacking != nodes.end())
      problems.add(path, sim::node_name(s, *lacking) +
                             R"( could not be recovered after a "disk_loss"; set "mirror" in its "config")");
  };
  for (std::size_t i = 0; i < s.faults.size(); ++i)
    if (const auto& rule = s.faults[i]; type_of(rule.what).name == sim::disk_loss_fault::name())
      need_mirrors(item_path("faults", i), sim::nodes_of(s, rule.follows_events() ? "*" : rule.from));
  for (std::size_t i = 0; f.schedule && i < f.schedule->size(); ++i)
    if (const auto& a = (*f.schedule)[i]; a.is<sim::disk_loss_fault>())
      need_mirrors(item_path("schedule", i), {a.node()});
}

} // namespace

void check_rules(problem_list& problems, const json& root, const scenario_file& f) {
  const auto& s = f.scenario;
  check_mirrors(problems, f);
  for (std::size_t i = 0; i < s.faults.size(); ++i)
    if (s.faults[i].follows_events() && f.is_plain)
      problems.add(item_path("faults", i), "this fault can never happen: no node has engines that could report events");
  for (std::size_t i = 0; i < s.faults.size(); ++i)
    if (s.faults[i].what == fault_kind::faulty && f.is_plain)
      problems.add(item_path("faults", i), "this fault can never happen: no node has engines; \"byzantine\" makes "
                                           "nodes misbehave in Hanse's own protocols");
  for (std::size_t i = 0; i < s.faults.size(); ++i)
    if (type_of(s.faults[i].what).name == sim::asynchrony_name && (f.is_plain || s.faults[i].from != "*"))
      problems.add(item_path("faults", i), f.is_plain ? "this fault can never happen: no node has engines"
                                                      : "\"from\" must be \"*\", because this fault hits all nodes");
  const std::string why_no_restore = R"(a restore needs a scenario with steps or engines, and without "workload", )"
                                     R"("domain" or "byzantine", whose invariants assume that no node forgets)";
  for (std::size_t i = 0; i < s.faults.size(); ++i)
    if (type_of(s.faults[i].what).name == sim::restore_name && f.is_judged)
      problems.add(item_path("faults", i), why_no_restore);
  if (f.schedule && f.is_judged && std::ranges::any_of(*f.schedule, &sim::action::is<sim::restore_fault>))
    problems.add("schedule", why_no_restore);
  if (f.schedule) return; // it replaces the other rules
  for (std::size_t i = 0; i < s.faults.size(); ++i)
    if (const auto why = why_never(s.faults[i], root["faults"][i], s, root.contains("steps")); !why.empty())
      problems.add(item_path("faults", i), "this fault can never happen: " + why);
  for (std::size_t i = 0; i < s.workload.size(); ++i)
    if (const auto why = why_empty(s.workload[i].when, s); !why.empty())
      problems.add(item_path("workload", i), "this work can never happen: " + why);
}

std::vector<std::string> unused_keys(const json& root, const scenario_file& f, scenario_runner runner) {
  const auto& s = f.scenario;
  auto notes = overruled_latencies(root, s);
  for (auto& text : doubtful_peers(f)) notes.push_back(std::move(text));
  const auto note = [&](bool applies, const std::string& key, const std::string& why) {
    if (applies) notes.push_back(key + " has no effect: " + why);
  };
  for (std::size_t i = 0; i < s.faults.size(); ++i) {
    const auto path = item_path("faults", i);
    for (const auto& key : keys_beside(s.faults[i])) note(true, path + "." + key, "this fault does not use it");
    note(is_rate_of_partitions(s.faults[i]) && s.node_count() == 1, path, "there is only one node");
    note(type_of(s.faults[i].what).name == sim::asynchrony_name && s.faults[i].when.to_ms > s.duration_ms,
         path + ".to_ms", "the asynchrony ends sooner, with \"duration_ms\"; raise that");
    note(type_of(s.faults[i].what).name != sim::asynchrony_name && s.faults[i].when.to_ms > s.duration_ms &&
             !f.schedule,
         path + ".to_ms", "no fault begins after \"duration_ms\", " + std::to_string(s.duration_ms) + "; raise that");
    const auto& ways = s.faults[i].ways;
    const auto ends = [](auto way) { return way == sim::misdeed_kind::twins || way == sim::misdeed_kind::forget; };
    note(s.faults[i].stays && !ways.empty() && std::ranges::all_of(ways, ends), path + ".stays",
         "twins and forget cannot stay");
    note(lacks_engines(s.faults[i], f), path, "no node of \"from\" has engines");
    if (!f.is_plain && (s.faults[i].what == fault_kind::duplicate || s.faults[i].what == fault_kind::replay))
      notes.push_back(path + " tests the nodes, and no engine can see it: a node drops a message that it has had");
    for (const auto at : s.faults[i].at_ms)
      note(at >= s.duration_ms, path + ".at_ms " + std::to_string(at), "it is not before \"duration_ms\"");
  }
  const auto goes_on = [&](const sim::fault_rule& rule) {
    if (rule.when.to_ms != 0 || (!rule.at_ms.empty() && rule.per_minute == 0)) return false;
    return type_of(rule.what).name == sim::churn_name || has_step(f.steps, "start_engines");
  };
  if (!root.contains("duration_ms") && !root.contains("duration_s") && std::ranges::any_of(s.faults, goes_on))
    notes.push_back("the faults end after " + std::to_string(s.duration_ms) +
                    R"( ms, even if the steps go on; say in "duration_ms" how long they last)");
  for (const auto what : s.expect) {
    const auto key = key_needed_for(what, f);
    note(!key.empty(), "expect " + std::string{to_string(what)}, "nothing tries this invariant without \"" + key + '"');
  }
  for (const auto& a : f.actions)
    if (f.is_judged && root.contains("schedule") && !a.is_work() && a.at >= s.duration_ms)
      note(true, "schedule: " + std::string{a.name()} + " at " + std::to_string(a.at),
           "with work or a domain, all faults end with \"duration_ms\"; raise that");
  if (f.nodes.empty()) {
    const std::string why = "a configuration in this file needs a real machine";
    const auto has_config = [](const json& part) { return !part.value("config", json{}).empty(); };
    note(root.contains("defaults") && has_config(root["defaults"]), "defaults.config", why);
    for (std::size_t i = 0; i < s.groups.size(); ++i)
      note(has_config(root["nodes"][i]), item_path("nodes", i) + ".config", why);
    return notes;
  }
  if (runner == scenario_runner::simulator) return notes;
  for (const auto& key : hiding_log_settings(f))
    note(true, key, R"(the checks read each process's own log, which therefore has at least the level "info")");
  const std::string why = "only the simulator uses it";
  note(root.contains("signatures") && s.signatures != sim::signing_share::real, "signatures", "processes always sign");
  note(root.contains("crash_within_ms") && s.crash_within_ms > 0, "crash_within_ms", why);
  note(root.contains("computing") && !root["computing"].empty(), "computing", why);
  note(s.workers > 0, "workers", why);
  note(s.fidelity != sim::fidelity_level::nodes, "fidelity", why);
  note(s.limits == sim::limit_sizes::tiny, "limits", why);
  note(s.domain && root["domain"].contains("enter_ms"), "domain.enter_ms", why);
  note(f.undone_turns == undone_turn_rule::fail, "undone_turns", why);
  for (std::size_t i = 0; i < s.topics.size(); ++i)
    note(s.topics[i].history > 0, item_path("topics", i) + ".history", why);
  for (std::size_t i = 0; i < s.workload.size(); ++i) {
    const auto& w = s.workload[i];
    note(w.what == sim::work_kind::publish && w.reliable_permille < 1000,
         item_path("workload", i) + ".reliable_permille", why);
  }
  for (std::size_t i = 0; i < s.links.size(); ++i)
    note(s.links[i].path.split_permille > 0, item_path("links", i) + ".split_permille", why);
  return notes;
}

bool names_identities(const std::string& name) {
  return name.starts_with("identity:") || name.starts_with("identities:") || name.starts_with("peers:");
}

bool is_filled_later(const std::string& name) {
  return name == "$" || name == "dir" || name == "number" || names_identities(name) || name.starts_with("domain:") ||
         name.starts_with("random:");
}

void check_late_variables(problem_list& problems, json root, const scenario_names& names, scenario_file& f) {
  const std::set<std::string> filled_keys{"body", "bodies",  "jepsen", "command", "differs",    "equals", "expect",
                                          "file", "history", "key",    "value",   "parameters", "judge"};
  const auto unknown = [](const char* what, const std::vector<std::string>& known, const std::string& name) {
    const auto is_known = std::ranges::find(known, name) != known.end();
    return is_known ? "" : std::string{"no "} + what + " is called \"" + name + "\"" + suggestion(name, known);
  };
  const auto configured = configured_engines(f);
  const auto problem_of = [&](const std::string& variable, const std::string& path) -> std::string {
    const auto key = step_key(path), name = variable.substr(variable.find(':') + 1);
    if (key == "name" || key == "description" || (variable == "file" && key == "command")) return "";
    if (!is_filled_later(variable)) return "the values in \"set\" cannot use other variables of \"set\"";
    const auto at_start = path.starts_with("defaults") || path.starts_with("nodes");
    if (!at_start && !(path.starts_with("steps") && filled_keys.contains(key)))
      return "it has a value only when the nodes run, and this key is read before";
    if (variable.starts_with("domain:"))
      return at_start ? "no domain exists when the nodes start; use the step \"spawn_engine\""
                      : unknown("domain", names.domains, name);
    if (variable.starts_with("random:"))
      return name.size() < 19 && name.find_first_not_of("0123456789") == name.npos && std::atoll(name.c_str()) > 0
                 ? ""
                 : "expected the count of possible values, as in ${random:5}";
    if (!names_identities(variable)) return "";
    const auto place = endpoint::parse(name);
    const auto group = nodes_called(f.scenario, place.node);
    if (group.empty() || variable.starts_with("identity:"))
      if (const auto why = unknown("node", names.nodes, place.node); !why.empty()) return why;
    if (!at_start) f.used_engines.insert(place.engine);
    if (!at_start) return place.engine.empty() ? "" : unknown("engine", names.engines, place.engine);
    for (const auto& node : group) {
      f.named_at_start.insert(endpoint{node, place.engine}.text());
      if (!place.engine.empty() && !configured.contains(endpoint{node, place.engine}.text()))
        return node + " starts without an engine \"" + place.engine + "\"";
    }
    return "";
  };
  fill_variables(root, [&](const std::string& variable, const std::string& path) {
    if (const auto why = problem_of(variable, path); !why.empty()) problems.add(path, "${" + variable + "}: " + why);
    return std::optional<json>{};
  });
}

} // namespace hanse::app
