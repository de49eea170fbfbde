// Reads a scenario: first the variables, then the rules, then the nodes' configurations and the steps. Also
// writes scenarios, to replay failures. keys/ has the keys of the rules, and steps/ the steps.
#include "hanse/lab/files/scenario_file.hpp"

#include "hanse/lab/faults/replica_faults.hpp"
#include "hanse/lab/files/engine_program.hpp"
#include "hanse/lab/files/formula.hpp"
#include "hanse/lab/files/site_file.hpp"
#include "hanse/lab/plan/links.hpp"
#include "hanse/lab/plan/scenario_keys.hpp"
#include "hanse/lab/runner/fidelity_checks.hpp"
#include "hanse/lab/runner/scenario_checks.hpp"
#include "hanse/lab/runner/schedule_file.hpp"
#include "hanse/lab/steps/steps.hpp"
#include "hanse/node/config/node_config.hpp"
#include "hanse/node/config/stack_entry.hpp"
#include "hanse/text/text_file.hpp"
#include "hanse/text/text_table.hpp"

#include <algorithm>
#include <cmath>

namespace hanse::app {

using nlohmann::json;
using nlohmann::ordered_json;

namespace {

template <class E>
std::vector<std::string> all_words() {
  return {sim::words<E>.begin(), sim::words<E>.end()};
}

template <>
std::vector<std::string> all_words<sim::fault_kind>() {
  std::vector<std::string> names;
  for (const auto& type : sim::all_fault_types()) names.emplace_back(type.name);
  return names;
}

template <class E>
E value_of(const std::string& word) {
  if constexpr (std::same_as<E, sim::fault_kind>) return sim::fault_called(word).value_or(E{});
  return static_cast<E>(std::ranges::find(sim::words<E>, word) - sim::words<E>.begin());
}

json read_engines(object_reader& in) {
  const auto* value = in.find("engines");
  in.note_schema("engines", {{"type", "array"}});
  if (value && !value->is_array()) in.problem("engines", "expected a list of objects, found " + describe(*value));
  return value && value->is_array() ? *value : json::array();
}

/// Returns the configuration and the engines.
std::pair<json, json> read_node_settings(object_reader& in) {
  return {read_object(in, "config"), read_engines(in)};
}

/// Adds the engines of a group's "stack" to its settings. The peers of each are its namesakes in the group.
void add_stack(object_reader& in, const std::string& group, json& config, json& engines) {
  in.object("stack", [&](object_reader& entry) {
    const auto peers_of = [&group](const std::string& engine) { return json("${peers:" + group + '/' + engine + '}'); };
    const auto stack = read_stack_entry(entry, {{}, in.problems().document().file().parent_path()}, peers_of);
    engines.insert(engines.end(), stack["engines"].begin(), stack["engines"].end());
    if (!stack["programs"].empty()) config["programs"] = stack["programs"];
  });
}

/// Returns the numbers in a list whose items may have the unit that `key` implies, or nothing for any other value.
std::optional<std::vector<std::uint64_t>> quantities_in(const json& list, std::string_view key) {
  if (!list.is_array()) return std::nullopt;
  std::vector<std::uint64_t> numbers;
  for (const auto& item : list) {
    const auto number =
        item.is_string() ? parse_quantity(item.get<std::string>(), unit_of_key(key)) : whole_number_of(item);
    if (!number) return std::nullopt;
    numbers.push_back(*number);
  }
  return numbers;
}

/// Returns a latency in microseconds, or nothing if the value is none.
std::optional<std::uint64_t> latency_us_of(const json& ms) {
  auto us = ms.is_string() ? parse_quantity(ms.get<std::string>(), number_unit::microseconds) : std::nullopt;
  if (ms.is_number() && ms >= 0 && ms <= sim::latency_max_ms) us = std::llround(1000 * ms.get<double>());
  return us && *us <= 1000 * sim::latency_max_ms ? us : std::nullopt;
}

/// Reads the keys of one part of a scenario. See scenario_keys.hpp.
struct key_reader {
  object_reader& in;

  template <class Number>
  void number(const char* key, Number& value, std::uint64_t least, std::uint64_t most) {
    value = static_cast<Number>(in.number(key, least, most, value));
  }
  const json* find_range(const char* key, const char* type, const sim::range& fallback, const sim::range& allowed) {
    const auto* found = in.find(key);
    json form{{"type", json::array({type, "string"})}, {"minimum", allowed.min}, {"maximum", allowed.max}};
    form.update({{"items", form}, {"maxItems", 2}, {"default", json::array({fallback.min, fallback.max})}});
    form["type"] = json::array({type, "array", "string"});
    in.note_schema(key, form);
    return found;
  }
  void latency(const char* key, sim_path& path) {
    const auto* found = find_range(key, "number", {path.latency_min, path.latency_max}, {0, sim::latency_max_ms});
    if (!found) return;
    const auto both = found->is_array() ? *found : json::array({*found, *found});
    const auto least = both.size() == 2 ? latency_us_of(both[0]) : std::nullopt;
    const auto most = both.size() == 2 ? latency_us_of(both[1]) : std::nullopt;
    if (least && most) return path.set_latency_us(*least, *most);
    in.problem(key, "expected a number from 0 to " + std::to_string(sim::latency_max_ms) +
                        ", or two of them, [least, most]; found " + describe(*found) +
                        std::string{unit_example(unit_of_key(key))});
  }
  void range(const char* key, std::uint64_t& from, std::uint64_t& to, std::uint64_t least, std::uint64_t most) {
    const auto* found = find_range(key, "integer", {from, to}, {least, most});
    if (!found) return;
    const auto both = quantities_in(found->is_array() ? *found : json::array({*found, *found}), key);
    if (!both || both->size() != 2)
      return in.problem(key, "expected a whole number, or two of them, [least, most]; found " + describe(*found) +
                                 std::string{unit_example(unit_of_key(key))});
    from = both->front();
    to = both->back();
  }
  void name(const char* key, std::string& value) { value = in.name(key); }
  void group(const char* key, std::string& value) { value = in.text(key, value); }
  void key(const char* key, std::string& value) { value = in.text(key, value); }
  void key(const char* key, bool& value) { value = in.flag(key, value); }

  template <class E>
    requires std::is_enum_v<E>
  void key(const char* key, E& value) {
    in.note_schema(key, {{"default", std::string{sim::to_string(value)}}});
    if (in.has(key)) value = value_of<E>(in.choice(key, all_words<E>()));
    (void)in.find(key);
  }

  void key(const char* key, std::vector<sim::invariant>& values) { some_of(key, "invariants", values); }
  void key(const char* key, std::vector<sim::misdeed_kind>& values) { some_of(key, "ways", values); }

  template <class E>
  void some_of(const char* key, const std::string& what, std::vector<E>& values) {
    for (const auto& word : in.texts(key)) {
      values.push_back(value_of<E>(word));
      if (std::ranges::find(sim::words<E>, word) == sim::words<E>.end())
        in.problem(key, "expected names of " + what + " (" + joined(all_words<E>()) + "), found \"" + word + "\"");
    }
  }

  void key(const char* key, std::vector<time_ms>& times) {
    const auto* found = in.find(key);
    in.note_schema(key, {{"type", "array"}, {"items", {{"type", json::array({"integer", "string"})}}}});
    if (!found) return;
    const auto numbers = quantities_in(*found, key);
    if (!numbers)
      return in.problem(key, "expected a list of times in milliseconds; found " + describe(*found) +
                                 std::string{unit_example(unit_of_key(key))});
    times.assign(numbers->begin(), numbers->end());
  }

  void key(const char* key, std::map<std::string, std::string>& values) { in.texts_by_key(key, values); }

  template <class T>
  void key(const char* key, std::vector<T>& parts) {
    in.each(key, [&](object_reader& o) { read(o, parts.emplace_back()); });
  }
  template <class T>
  void key(const char* key, std::optional<T>& part) {
    in.object(key, [&](object_reader& o) { read(o, part.emplace()); });
  }

  template <class T>
  static void read(object_reader& in, T& part) {
    key_reader keys{in};
    if constexpr (std::same_as<T, sim::workload_rule>) { // membership changes less often than messages are sent
      using kind = sim::work_kind;
      keys.key("do", part.what);
      if (part.what != kind::send && part.what != kind::publish) part.per_minute = part.what == kind::put ? 20 : 2;
    }
    if constexpr (std::same_as<T, sim::fault_rule>) in.require("do", joined(all_words<sim::fault_kind>()));
    if constexpr (std::same_as<T, sim::node_group>) { // read_nodes uses these
      read_node_settings(in);
      (void)in.object_text("stack");
    }
    sim::visit_keys(keys, part);
    if constexpr (std::same_as<T, sim::link_rule>)
      for (auto& key : in.keys()) part.given.insert(std::move(key));
    if constexpr (std::same_as<T, sim::fault_rule>)
      if (!part.on.empty() && !in.has("permille")) part.permille = 1000;
  }
};

/// Writes what key_reader reads.
struct key_writer {
  ordered_json out = ordered_json::object();

  void number(const char* key, std::uint64_t value, std::uint64_t, std::uint64_t) { out[key] = value; }
  void range(const char* key, std::uint64_t from, std::uint64_t to, std::uint64_t, std::uint64_t) {
    out[key] = ordered_json::array({from, to});
  }
  void latency(const char* key, const sim_path& p) {
    if (!p.has_fraction()) return range(key, p.latency_min, p.latency_max, 0, 0);
    out[key] = ordered_json::array({static_cast<double>(p.least_us()) / 1000, static_cast<double>(p.most_us()) / 1000});
  }
  void name(const char* key, const std::string& value) { out[key] = value; }
  void group(const char* key, const std::string& value) { out[key] = value; }
  void key(const char* key, const auto& value) { out[key] = json_of(value); }
  template <class T>
  void key(const char* key, const std::optional<T>& part) {
    if (part) out[key] = json_of(*part);
  }
  template <class T>
  void key(const char* key, const std::vector<T>& parts) {
    out[key] = ordered_json::array();
    for (const auto& p : parts) out[key].push_back(json_of(p));
  }

  template <class T>
  static ordered_json json_of(const T& value) {
    if constexpr (std::is_enum_v<T>) {
      return std::string{sim::to_string(value)};
    } else if constexpr (requires(key_writer& keys) { sim::visit_keys(keys, value); }) {
      key_writer keys;
      sim::visit_keys(keys, value);
      if constexpr (std::same_as<T, sim::link_rule>)
        for (const auto all = keys.out; const auto& [key, unused] : all.items())
          if (value.keeps && !value.given.contains(key) && key != "from" && key != "to" && key != "keep")
            keys.out.erase(key);
      return std::move(keys.out);
    } else {
      return value;
    }
  }
};

std::vector<std::string> keys_of(const json& object) {
  std::vector<std::string> keys;
  for (const auto& [key, value] : object.items()) keys.push_back(key);
  return keys;
}

constexpr std::size_t filled_bytes_max = 16 << 20; ///< of all uses of variables; a small file could fill any memory
constexpr std::size_t suggestions_max = 10;        ///< for unknown variables; each compares all that are known

/// Returns the variables in "set", with the values from the command line.
json read_variables(problem_list& problems, const json& root, const scenario_variables& given) {
  auto values = json::object();
  if (root.is_object() && root.contains("set")) values = root["set"];
  if (!values.is_object()) {
    problems.add("set", "expected an object with the variables and their values");
    return json::object();
  }
  for (const auto& [name, text] : given) {
    if (!values.contains(name)) {
      problems.add("set",
                   "the command line sets \"" + name + "\", which is not there" + suggestion(name, keys_of(values)));
      continue;
    }
    set_variable(values, name, text);
  }
  return values;
}

/// Returns the configuration that all node processes share. It lets them use a free port on loopback.
json base_config(const std::string& name) {
  return {{"name", name},          {"key_file", "node.key"},
          {"data_dir", "data"},    {"listen", json::array({loopback_listen})},
          {"allow_private", true}, {"testing", true}};
}

/// A node runs in a new directory. So a plug-in with a relative path is looked for in the current one. A plug-in or a
/// Python program that is not there may lie beside the scenario.
void find_files(json& config, const std::filesystem::path& scenario) {
  const auto find = [](json& name, const std::filesystem::path& folder) {
    if (!name.is_string() || name.get<std::string>().starts_with('/')) return;
    std::error_code missing; // the node says so
    const auto found = std::filesystem::canonical(folder / name.get<std::string>(), missing);
    if (!missing) name = without_variables(found.string());
  };
  if (config.contains("plugins") && config["plugins"].is_array())
    for (auto& plugin : config["plugins"])
      for (const auto& folder : {std::filesystem::path{}, scenario.parent_path()}) find(plugin, folder);
  if (!config.contains("engines") || !config["engines"].is_array()) return;
  for (auto& engine : config["engines"]) {
    if (!engine.contains("command") || !engine["command"].is_array()) continue;
    for (auto& word : engine["command"]) {
      const auto name = word.is_string() ? word.get<std::string>() : "";
      if (std::error_code ignored; name.ends_with(".py") && !std::filesystem::exists(name, ignored))
        find(word, scenario.parent_path());
    }
  }
}

/// Reads the configuration of each node. The node's own parser checks it, to find mistakes before anything starts.
void read_nodes(object_reader& in, scenario_file& f, scenario_names& names) {
  std::pair defaults{json::object(), json::array()};
  in.object("defaults", [&](object_reader& d) {
    defaults = read_node_settings(d);
    check_programs(d, names.is_simulated);
  });
  const auto sends = f.schedule || std::ranges::any_of(f.scenario.workload,
                                                       [](const auto& w) { return w.what == sim::work_kind::send; });
  names.scenario = &f.scenario;
  names.nodes = sim::node_names(f.scenario);
  auto name = names.nodes.begin();
  auto group = f.scenario.groups.begin();
  in.each("nodes", [&](object_reader& n) {
    for (const auto* key : {"name", "count", "region", "site"}) (void)n.find(key); // read already
    auto [overrides, engines] = read_node_settings(n);
    check_programs(n, names.is_simulated);
    const auto own_engines = engines.size();
    add_stack(n, group->name, overrides, engines);
    for (auto i = own_engines; i < engines.size(); ++i)
      for (const auto& node : std::span{name, group->count})
        f.named_at_start.insert(node + '/' + engines[i].value("name", ""));
    engines.insert(engines.end(), defaults.second.begin(), defaults.second.end());
    const auto is_echo = [](const json& e) { return e.is_object() && e.value("name", json()) == "echo"; };
    if (sends && std::ranges::none_of(engines, is_echo)) engines.push_back({{"name", "echo"}, {"type", "echo"}});
    // The nodes of a group differ only in their names, so the one with the longest name stands for all.
    const auto end = name + (group++)->count;
    const auto& longest = *(end - 1);
    auto config = base_config(longest);
    config.merge_patch(defaults.first);
    config.merge_patch(overrides);
    if (!engines.empty()) config["engines"] = engines;
    find_files(config, in.problems().document().file());
    if (auto checked = parse_node_config(provisional_config(config, "/cluster"), "config"); !checked)
      n.problem("config", "this makes no configuration for " + longest + ": " + checked.error().detail);
    for (const auto& e : config.value("engines", json::array()))
      if (e.is_object() && e.contains("name") && e["name"].is_string()) names.engines.push_back(e["name"]);
    if (f.has_bare_nodes) // it reads no other setting, and not even its name
      for (const auto* key : {"listen", "allow_private", "testing"}) config.erase(key);
    const bool is_shared = f.has_bare_nodes || defaults.first.contains("name") || overrides.contains("name");
    const auto shared = std::make_shared<const json>(config);
    for (; name != end; ++name) {
      if (!is_shared) config["name"] = *name;
      f.nodes.push_back({*name, is_shared ? shared : std::make_shared<const json>(config)});
    }
  });
}

/// Reads the file of `sites`, from the current directory or else from that of the scenario.
void read_sites(object_reader& in, scenario_file& f) {
  auto& sites = *f.scenario.sites;
  if (sites.round_trip_ms.empty() == sites.one_way_ms.empty())
    return in.problem("sites", R"(expected a CSV file in either "round_trip_ms" or "one_way_ms")");
  f.site_file = sites.round_trip_ms + sites.one_way_ms;
  if (std::error_code ignored; !std::filesystem::exists(f.site_file, ignored))
    f.site_file = in.problems().document().file().parent_path() / f.site_file;
  if (const auto read = read_site_file(f.site_file, f.scenario); !read) in.problem("sites", read.error().detail);
  spell_sites_as_in_file(f.scenario);
}

/// Notes the first rules of `links` that lose a latency. Released files rely on that, so it is no problem.
void note_reset_latencies(scenario_file& f) {
  constexpr std::size_t notes_max = 3;
  const sim::link_table table{f.scenario};
  std::size_t notes = 0;
  for (const auto rule : table.resetting_rules())
    if (++notes <= notes_max)
      f.notes.push_back("links[" + std::to_string(rule) + R"(] has no "latency_ms", and so resets the latency to )" +
                        R"(1 to 10 ms; with "keep": true, it changes only what it names)");
}

/// Reads the part that the simulator and processes share, without the schedule.
void read_common(object_reader& in, scenario_file& f) {
  for (const auto* key : {"$schema", "description"}) (void)in.text(key); // for editors and people
  f.scenario.duration_ms = 1000 * in.number("duration_s", 1, 86'400, f.scenario.duration_ms / 1000);
  key_reader::read(in, f.scenario);
  f.sometimes = in.texts("sometimes");
  if (const auto rule = in.choice("undone_turns", {"noted", "fail", "expected"}); rule != "noted")
    f.undone_turns = rule == "fail" ? undone_turn_rule::fail : undone_turn_rule::expected;
  f.engines_may_fail = in.flag("engines_may_fail");
  f.attacks_may_miss = in.flag("attacks_may_miss");
  if (in.has("seed")) f.seed = in.number("seed", 0, wire_number_max, 1);
  const auto network = in.choice("network", {"loopback", "namespaces", "auto"});
  if (network != "loopback") f.network = network == "auto" ? network_kind::automatic : network_kind::namespaces;
  f.timeout = milliseconds{1000 * in.number("timeout_s", 1, 86'400, 300 * patience_for(f.scenario.node_count()))};
  (void)in.choice("steps_begin", {"after_faults", "with_faults"}); // which add_rule_steps uses
  f.ready_timeout =
      milliseconds{1000 * in.number("ready_timeout_s", 1, 3'600, 30 * patience_for(f.scenario.node_count()))};
}

/// Returns whether a scenario has steps, engines or plug-ins, which need the program around each node.
bool uses_program(const json& root) {
  const auto has = [](const json& object, const char* key) { return object.contains(key) && !object[key].empty(); };
  const auto has_engines = [&](const json& node) {
    return has(node, "engines") || has(node, "stack") ||
           (has(node, "config") && (has(node["config"], "engines") || has(node["config"], "plugins")));
  };
  return has(root, "steps") || (has(root, "defaults") && has_engines(root["defaults"])) ||
         std::ranges::any_of(root["nodes"], has_engines);
}

/// Returns whether a scenario configures its nodes, and only in ways that a simulation can follow.
bool has_simulable_config(const json& root) {
  auto parts = root["nodes"];
  if (root.contains("defaults")) parts.push_back(root["defaults"]);
  bool has_any = false;
  for (const auto& part : parts) {
    if (!part.contains("config") || part["config"].empty()) continue;
    auto config = base_config("node");
    config.merge_patch(part["config"]);
    const auto parsed = parse_node_config(provisional_config(config, "/cluster"), "config");
    if (parsed && setting_for_machines(*parsed)) return false;
    has_any = true;
  }
  return has_any;
}

/// Gives a simulation the defaults that processes have: a crash comes at once, and a link is as quick as loopback.
/// Released files with steps or engines rely on these, and the others on those of sim::scenario.
void resemble_processes(const json& root, sim::scenario& s) {
  if (!root.contains("crash_within_ms")) s.crash_within_ms = 0;
  const auto replaces_all = [](const sim::link_rule& l) { return l.from == "*" && l.to == "*" && !l.keeps; };
  if (std::ranges::none_of(s.links, replaces_all))
    s.links.insert(s.links.begin(), {.path = {.latency_min = 0, .latency_max = 1}});
}

/// Reads the configurations and the steps.
void read_cluster(object_reader& in, scenario_file& f, scenario_names& names, bool has_programs) {
  if (names.is_simulated) f.network = network_kind::automatic;
  if (!names.is_simulated && f.scenario.node_count() > processes_max)
    return in.problem("nodes", "expected at most " + std::to_string(processes_max) + " processes");
  if (has_programs) read_nodes(in, f, names);
  if (!has_programs) in.object("defaults", read_node_settings);
  names.network = f.network;
  names.shapes_links = !f.scenario.links.empty() || sim::has_directed_links(f.scenario);
  if (f.network == network_kind::loopback && names.shapes_links)
    in.problem(f.scenario.links.empty() ? "nodes" : "links",
               R"(for links and regions, processes need "network": "namespaces" (or "auto"))");
  const auto read_own_steps = [&] {
    std::vector<scenario_step> steps;
    in.each("steps", [&](object_reader& step) { steps.push_back(read_step(step, names)); });
    return steps;
  };
  const auto gives_latency = [](const sim::link_rule& rule) { return rule.given.contains("latency_ms"); };
  const auto has_region = [](const sim::node_group& group) { return group.region != sim::cloud_region{}; };
  names.has_latencies = f.scenario.sites || std::ranges::any_of(f.scenario.links, gives_latency) ||
                        std::ranges::any_of(f.scenario.groups, has_region);
  if (has_rules(f) || in.has("schedule")) { // another seed drops the schedule, but keeps the links
    add_rule_steps(in, f, names, read_own_steps);
  } else {
    in.require("steps", "a list of objects, or a \"workload\"");
    f.steps = read_own_steps();
    link_peers(in, f, names);
  }
  start_programs_after_set_up(f);
  f.used_engines = names.used_engines;
  f.late_nodes = names.late_nodes;
  f.shapes_links = names.shapes_links;
  f.has_spikes = names.has_spikes;
  for (const auto& link : f.scenario.links) f.has_spikes |= link.path.spike_permille > 0;
  f.runs_commands = names.runs_commands;
  f.stores_content = !names.contents.empty();
}

} // namespace

std::string without_variables(std::string text) {
  for (std::size_t at = 0; (at = text.find("${", at)) != text.npos; at += 4) text.replace(at, 1, "${$}");
  return text;
}

void set_variable(json& variables, const std::string& name, const std::string& text) {
  const auto parsed = parse_json(text);
  variables[name] =
      variables[name].is_string() || !parsed ? json(name == "file" ? without_variables(text) : text) : *parsed;
}

void fill_variables(json& value, const variable_lookup& look_up, const std::string& path) {
  const auto may_have_variables = [](const json& v) {
    return v.is_structured() || (v.is_string() && v.get_ref<const std::string&>().find("${") != std::string::npos);
  };
  if (!may_have_variables(value)) return;
  if (value.is_array())
    for (std::size_t i = 0; i < value.size(); ++i)
      if (may_have_variables(value[i])) fill_variables(value[i], look_up, path + "[" + std::to_string(i) + "]");
  if (value.is_object())
    for (auto& [key, inner] : value.get_ref<json::object_t&>())
      if (may_have_variables(inner)) // a long key is cut, because every value below it repeats the path
        fill_variables(inner, look_up, (path.empty() ? "" : path + ".") + key.substr(0, 200));
  if (!value.is_string()) return;
  const auto text = value.get<std::string>();
  std::string out;
  std::size_t at = 0;
  while (true) {
    const auto begin = text.find("${", at);
    const auto end = begin == text.npos ? begin : text.find('}', begin);
    if (end == text.npos) break;
    const auto found = look_up(text.substr(begin + 2, end - begin - 2), path);
    if (found && begin == 0 && end + 1 == text.size()) {
      value = *found;
      return;
    }
    out += text.substr(at, begin - at);
    out += !found               ? text.substr(begin, end + 1 - begin)
           : found->is_string() ? found->get<std::string>()
                                : found->dump();
    at = end + 1;
  }
  value = out + text.substr(at);
}

std::string provisional_config(json config, const std::filesystem::path& directory) {
  take_programs(config);
  std::map<std::string, json> stand_ins{{"$", "$"}, {"dir", directory.string()}};
  seeded_random random{1};
  fill_variables(config, [&](const std::string& name, const std::string&) -> std::optional<json> {
    if (names_identities(name) && !stand_ins.contains(name)) {
      const json identity = to_string(key_pair::generate(random).identity());
      stand_ins[name] = name.starts_with("identity:") ? identity
                        : name.starts_with("peers:")  ? json{{"peer", identity}}
                                                      : json::array({identity});
    }
    return stand_ins.contains(name) ? std::optional<json>{stand_ins[name]} : std::nullopt;
  });
  return to_line(config);
}

const char* setting_for_machines(const node_config& config) {
  return config.metrics.port != 0             ? "metrics"
         : !config.listen_at("spool").empty() ? "spool://"
         : !config.listen_at("dtls").empty()  ? "dtls://"
                                              : nullptr;
}

json read_object(object_reader& in, const std::string& key) {
  const auto object = parse_json(in.object_text(key));
  if (!object) in.problem(key, object.error().detail);
  return object ? *object : json::object();
}

void read_range(object_reader& in, const char* key, sim::range& value) {
  key_reader{in}.range(key, value.min, value.max, 0, 0);
}

sim_path read_path(object_reader& in) {
  sim_path path{0, 0};
  key_reader keys{in};
  sim::visit_keys(keys, path);
  if (path.least_us() > path.most_us()) in.problem("latency_ms", "expected [least, most]");
  return path;
}

expected<json> computed_variable(const std::string& formula, const json& variables) {
  const auto number_called = [&](const std::string& name, std::optional<double> argument) -> expected<double> {
    if (argument || !variables.contains(name))
      return error{errc::bad_value, "no variable \"" + name + R"(" in "set")" + suggestion(name, keys_of(variables))};
    if (!variables[name].is_number()) return error{errc::bad_value, "the variable \"" + name + "\" is no number"};
    return variables[name].get<double>();
  };
  HANSE_TRY(const auto value, value_of_formula(formula, std::nullopt, number_called));
  if (std::isnan(value)) return error{errc::bad_value, "it is undefined, as after a division by 0"};
  if (value != std::floor(value) || std::abs(value) > 1e15) return json(value);
  return value < 0 ? json(static_cast<std::int64_t>(value)) : json(static_cast<std::uint64_t>(value));
}

expected<scenario_file> parse_scenario(std::string_view text, const std::filesystem::path& file, scenario_runner runner,
                                       const scenario_variables& variables, std::optional<std::uint64_t> seed,
                                       std::uint32_t nodes, const std::string& fidelity) {
  HANSE_TRY(auto original, json_document::parse(text, file, scenario_size_max));
  problem_list problems{original};
  auto root = original.root();
  const auto values = read_variables(problems, root, variables);
  if (root.is_object()) root.erase("set");
  if (root.is_object() && !fidelity.empty()) root["fidelity"] = fidelity;
  scenario_names names;
  names.is_simulated = runner == scenario_runner::simulator;
  if (variables.contains("file")) names.given_file = variables.at("file");
  std::size_t filled_bytes = 0, unknown = 0;
  std::map<std::string, std::size_t> size_of;
  for (const auto& [name, value] : values.items()) size_of[name] = to_line(value).size();
  fill_variables(root, [&](const std::string& name, const std::string& path) -> std::optional<json> {
    if (is_filled_later(name) || filled_bytes > filled_bytes_max) return {};
    if (name == "file" && names.given_file && path.ends_with(".command")) return {}; // the step keeps it from the shell
    if (values.contains(name)) {
      if ((filled_bytes += size_of[name]) <= filled_bytes_max) return values[name];
      problems.add(path, "the variables add more than " + std::to_string(filled_bytes_max >> 20) + " MiB to the file");
      return {};
    }
    if (name.find_first_of("+-*/^(") != name.npos) {
      auto computed = computed_variable(name, values);
      if (computed) return std::make_optional(*std::move(computed));
      problems.add(path, "${" + name + "}: " + computed.error().detail);
      return {};
    }
    const auto close = ++unknown <= suggestions_max ? suggestion(name, keys_of(values)) : "";
    problems.add(path, "no variable \"" + name + "\" in \"set\"" + close);
    return {};
  });
  if (!problems.empty()) return problems.to_error();

  const auto document = original.with_root(std::move(root));
  object_reader in{problems, document.root(), ""};
  scenario_file f;
  f.scenario.name = file.stem().string();
  read_common(in, f);
  if (problems.empty() && f.scenario.sites) read_sites(in, f);
  const auto check_ranges = [&] {
    for (const auto& problem : sim::problems_of(f.scenario)) { // "faults[2].permille: expected …"
      const auto colon = problem.find(": ");
      problems.add(problem.substr(0, colon), problem.substr(colon + 2));
    }
  };
  if (problems.empty()) check_ranges();
  if (problems.empty() && in.has("schedule")) f.schedule = read_schedule(in, f.scenario);
  if (seed == f.seed) seed.reset(); // the file of a failure stays as it is
  if (seed) f.seed = seed;
  const bool is_script = f.schedule && !f.schedule->empty() && std::ranges::all_of(*f.schedule, sim::is_attack);
  if (f.schedule && ((seed && !is_script) || nodes != 0)) { // it belongs to the seed and the nodes of the file
    if (!f.schedule->empty())
      f.notes.emplace_back("schedule has no effect: the command line gives a seed or the nodes");
    f.schedule.reset();
  }
  if (problems.empty()) {
    if (nodes != 0 && nodes < f.scenario.groups.size())
      return error{errc::bad_value,
                   "--nodes: the scenario has " + std::to_string(f.scenario.groups.size()) + " groups"};
    f.has_bare_nodes = names.is_simulated && f.scenario.fidelity == sim::fidelity_level::engines;
    if (nodes > sim::nodes_max && !f.has_bare_nodes)
      return error{errc::bad_value,
                   "--nodes: more than " + std::to_string(sim::nodes_max) + " need --fidelity engines"};
    if (nodes != 0) f.scenario = with_nodes(std::move(f.scenario), nodes);
    if (nodes != 0 && f.has_bare_nodes) check_ranges(); // with more nodes, a fault may have become too large
    f.is_plain = names.is_simulated && !uses_program(document.root());
    f.figures = read_figures(in, f.scenario.node_count());
    f.plot = read_plot_style(in);
    if (f.is_plain && !f.figures.empty())
      in.problem("figures", "declared figures need a scenario with steps or engines");
    note_reset_latencies(f);
    const auto has_programs = !f.is_plain || has_simulable_config(document.root());
    if (names.is_simulated && !f.is_plain) resemble_processes(document.root(), f.scenario);
    read_cluster(in, f, names, has_programs);
    if (has_programs && problems.empty()) check_late_variables(problems, document.root(), names, f);
    check_rules(problems, document.root(), f);
    if (f.has_bare_nodes && problems.empty()) refuse_what_needs_nodes(problems, document.root(), f);
  }
  for (const auto* key : {"steps", "schedule", "defaults", "figures"}) (void)in.find(key);
  in.finish();
  if (!problems.empty()) return problems.to_error();
  f.notes.insert(f.notes.end(), names.notes.begin(), names.notes.end());
  for (auto& note : unused_keys(document.root(), f, runner)) f.notes.push_back(std::move(note));
  return f;
}

expected<scenario_file> load_scenario(const std::filesystem::path& file, scenario_runner runner,
                                      const scenario_variables& variables, std::optional<std::uint64_t> seed,
                                      std::uint32_t nodes, const std::string& fidelity) {
  HANSE_TRY(const auto text, read_text_file(file, scenario_size_max));
  return parse_scenario(text, file, runner, variables, seed, nodes, fidelity);
}

std::string failed_engine_in_words(const std::string& node, const std::string& engine, const std::string& reason) {
  return "the engine " + node + '/' + engine + " has ended with an error: " + reason +
         R"(; if that is intended, write "engines_may_fail": true)";
}

bool has_rules(const scenario_file& f) {
  return f.is_plain || !f.scenario.workload.empty() || !f.scenario.faults.empty() || f.schedule || f.scenario.domain;
}

bool runs_programs(const scenario_file& f) {
  return std::ranges::any_of(f.nodes, [](const scenario_node& node) {
    const auto engines = node.config->find("engines");
    return engines != node.config->end() &&
           std::ranges::any_of(*engines, [](const json& engine) { return engine.contains("command"); });
  });
}

bool has_faults(const scenario_file& f) {
  return std::ranges::any_of(f.actions, [](const sim::action& a) { return !a.is_work(); }) ||
         std::ranges::any_of(f.scenario.faults, &sim::fault_rule::follows_events);
}

void read_every_key(object_reader& in) {
  scenario_file f;
  scenario_names names;
  read_common(in, f);
  in.object("defaults", read_node_settings);
  (void)read_figures(in, 1);
  (void)read_plot_style(in);
  in.each("steps", [&](object_reader& step) { (void)read_step(step, names); });
  in.note_schema("set", {{"type", "object"}});
  in.note_schema("schedule", {{"type", "array"}});
}

ordered_json to_json(const scenario_file& file) {
  auto out = key_writer::json_of(file.scenario);
  if (file.seed) out["seed"] = *file.seed;
  if (!file.schedule) return out;
  out["schedule"] = json_of_schedule(*file.schedule, file.scenario);
  return out;
}

sim::scenario with_nodes(sim::scenario s, std::uint32_t nodes) {
  std::uint64_t before = s.node_count(), left = nodes, groups = s.groups.size();
  for (auto& g : s.groups) {
    const auto share = std::clamp<std::uint64_t>(left * g.count / before, 1, left - --groups);
    before -= g.count;
    left -= share;
    g.count = static_cast<std::uint32_t>(share);
  }
  if (s.contacts >= nodes) s.contacts = 0; // all
  if (s.domain) {
    const auto inside = static_cast<std::uint32_t>(domain_nodes(s).size());
    s.domain->introducers = std::clamp(inside, 1U, s.domain->introducers);
  }
  return s;
}

} // namespace hanse::app
