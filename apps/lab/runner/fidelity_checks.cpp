// See fidelity_checks.hpp. The lists name what bare nodes can do, so that a new step or setting is refused until
// somebody has thought about it.
#include "hanse/lab/runner/fidelity_checks.hpp"

#include "hanse/lab/plan/fault_type.hpp"

namespace hanse::app {
namespace {

using nlohmann::json;
using word_set = std::set<std::string, std::less<>>;

const word_set steps_of_bare_nodes{
    "add",   "background", "call",   "heal",       "join", "kill", "load",           "parallel",      "partition",
    "pause", "restart",    "resume", "shape_link", "stop", "wait", "wait_for_event", "start_engines", "start_nodes"};
const word_set settings_of_bare_nodes{"engines", "plugins", "log"};
const word_set settings_of_bare_engines{"name", "type", "parameters", "peers", "callers", "handler_callers"};

/// `rules` is one rule of access control, or has one for each handler.
bool names_domain(const json& rules) {
  return rules.is_object() && (rules.contains("members_of") || std::ranges::any_of(rules, names_domain));
}

class fidelity_inspector {
public:
  explicit fidelity_inspector(problem_list& problems) : problems_(problems) {}

  void refuse(const std::string& path, const std::string& what) {
    problems_.add(path, what + R"( needs whole nodes; leave it out, or use "fidelity": "nodes")");
  }

  /// Calls `visit` with the path and the value of each object in a list.
  static void each(const json& parent, const std::string& prefix, const char* key, const auto& visit) {
    const auto list = parent.find(key);
    for (std::size_t i = 0; list != parent.end() && list->is_array() && i < list->size(); ++i)
      if ((*list)[i].is_object()) visit(prefix + key + '[' + std::to_string(i) + ']', (*list)[i]);
  }

  void check_faults(const json& root) {
    each(root, "", "faults", [&](const std::string& path, const json& fault) {
      const auto name = fault.value("do", "");
      if (type_of(*sim::fault_called(name)).needs.whole_nodes) refuse(path + ".do", "the fault \"" + name + '"');
    });
    each(root, "", "schedule", [&](const std::string& path, const json& fault) {
      const auto name = fault.value("do", "");
      if (const auto* type = sim::action_called(name); type && type->needs().whole_nodes)
        refuse(path + ".do", "the fault \"" + name + '"');
    });
  }

  void check_steps(const json& parent, const std::string& prefix) {
    each(parent, prefix, "steps", [&](const std::string& path, const json& step) {
      if (const auto kind = step.value("do", ""); !steps_of_bare_nodes.contains(kind) && !kind.starts_with("check_"))
        refuse(path + ".do", "the step \"" + kind + '"');
      check_steps(step, path + '.');
    });
  }

  /// `part` is a group of nodes, or the defaults.
  void check_nodes(const std::string& path, const json& part) {
    const auto config = part.value("config", json::object());
    for (const auto& [key, value] : config.items())
      if (!settings_of_bare_nodes.contains(key)) refuse(path + ".config." + key, "the setting \"" + key + '"');
    check_engines(path + '.', part);
    check_engines(path + ".config.", config);
  }

private:
  void check_engines(const std::string& prefix, const json& parent) {
    each(parent, prefix, "engines", [&](const std::string& path, const json& engine) {
      for (const auto& [key, value] : engine.items()) {
        if (!settings_of_bare_engines.contains(key)) refuse(path + '.' + key, "an engine with \"" + key + '"');
        if (key.ends_with("callers") && names_domain(value)) refuse(path + '.' + key, R"(a rule with "members_of")");
      }
    });
  }

  problem_list& problems_;
};

} // namespace

void refuse_what_needs_nodes(problem_list& problems, const json& root, const scenario_file& f) {
  const auto& s = f.scenario;
  fidelity_inspector inspector{problems};
  const auto refuse_if = [&](bool applies, const std::string& key) {
    if (applies) inspector.refuse(key, "the setting \"" + key + '"');
  };
  if (f.is_plain) inspector.refuse("fidelity", "a scenario without steps and engines");
  refuse_if(s.domain.has_value(), "domain");
  refuse_if(!s.workload.empty(), "workload");
  refuse_if(!s.expect.empty(), "expect");
  refuse_if(!s.gossip, "gossip");
  refuse_if(s.strangers, "strangers");
  refuse_if(s.computing.has_value(), "computing");
  refuse_if(s.workers > 0, "workers");
  refuse_if(s.limits != sim::limit_sizes::usual, "limits");
  inspector.check_faults(root);
  inspector.check_steps(root, "");
  if (root.contains("defaults")) inspector.check_nodes("defaults", root["defaults"]);
  fidelity_inspector::each(root, "", "nodes", std::bind_front(&fidelity_inspector::check_nodes, &inspector));
}

} // namespace hanse::app
