#include "hanse/lab/runner/peer_checks.hpp"

#include "hanse/domains/config/private_text.hpp"
#include "hanse/lab/cluster/cluster.hpp"
#include "hanse/text/json/json_field.hpp"
#include "hanse/text/text_table.hpp"

namespace hanse::app {
namespace {

using nlohmann::json;

constexpr std::size_t peer_notes_max = 5;

/// A group's engine, as the configuration of the group's first node has it.
struct group_engine {
  std::string group;
  json settings;
};

/// One name in the `peers` of an engine, or a variable that stands for all of them.
struct peer_entry {
  const group_engine* owner = nullptr;
  std::string name; ///< empty for ${peers:…}
  std::string text;

  /// Returns what the variable in `text` names, or nothing if `text` is no such variable.
  std::optional<endpoint> place() const {
    const std::string_view start = name.empty() ? "${peers:" : "${identity:";
    if (!text.starts_with(start) || text.find('}') != text.size() - 1) return std::nullopt;
    return endpoint::parse(text.substr(start.size(), text.size() - start.size() - 1));
  }

  std::string in_words() const {
    return printable((name.empty() ? "\"peers\"" : "the peer \"" + name + '"') + " of " + owner->group + '/' +
                     field(owner->settings, "name") + " is " + text);
  }
};

std::vector<group_engine> engines_of_groups(const scenario_file& f) {
  std::vector<group_engine> engines;
  std::size_t first = 0;
  for (const auto& group : f.scenario.groups) {
    if (first >= f.nodes.size()) break;
    for (const auto& engine : f.nodes[first].config->value("engines", json::array()))
      engines.push_back({group.name, engine});
    first += group.count;
  }
  return engines;
}

std::vector<peer_entry> peer_entries_of(const std::vector<group_engine>& engines) {
  std::vector<peer_entry> entries;
  for (const auto& engine : engines) {
    const auto peers = engine.settings.value("peers", json{});
    if (peers.is_string()) entries.push_back({&engine, "", peers.get<std::string>()});
    if (!peers.is_object()) continue;
    for (const auto& [name, text] : peers.items())
      if (text.is_string()) entries.push_back({&engine, name, text.get<std::string>()});
  }
  return entries;
}

/// Returns whether an engine may have this identity although the runner has not made its key: the scenario gives it a
/// key file, or links its nodes with others.
bool may_be_given(const identity& id, const std::vector<group_engine>& engines, const scenario_file& f) {
  const auto has_key = [&](const group_engine& engine) {
    const auto file = field(engine.settings, "key_file");
    if (!file.starts_with('/')) return false; // it lies in the node's new directory
    const auto key = load_edited_key_file(file);
    return !key || key->identity() == id;
  };
  const auto has_tickets = [](const scenario_node& n) { return n.config->contains("peers"); };
  return std::ranges::any_of(engines, has_key) || std::ranges::any_of(f.nodes, has_tickets);
}

} // namespace

std::vector<std::string> doubtful_peers(const scenario_file& f) {
  const auto engines = engines_of_groups(f);
  std::vector<std::string> notes;
  for (const auto& entry : peer_entries_of(engines)) {
    if (notes.size() == peer_notes_max) break;
    const auto place = entry.place();
    if (place && place->engine.empty()) {
      notes.push_back(entry.in_words() + ", which names no engine, so no engine gets its messages; write " +
                      printable(entry.text.substr(0, entry.text.size() - 1)) + "/ENGINE}");
    } else if (place && entry.name != place->node && nodes_called(f.scenario, entry.name) == std::vector{entry.name}) {
      notes.push_back(entry.in_words() + ", so messages for " + entry.name + " go to " + place->node +
                      "; correct the name or the variable");
    } else if (const auto id = identity::parse(entry.text); id && !may_be_given(*id, engines, f)) {
      notes.push_back(entry.in_words() + ", but no engine has a key file for this identity, and the runner makes new "
                                         "keys; write ${identity:NODE/ENGINE}");
    }
  }
  return notes;
}

std::vector<std::string> peers_of_other_types(const scenario_file& f) {
  const auto engines = engines_of_groups(f);
  std::vector<std::string> notes;
  for (const auto& entry : peer_entries_of(engines)) {
    const auto place = entry.place();
    if (!place || notes.size() == peer_notes_max) continue;
    const auto named = sim::nodes_of(f.scenario, place->node);
    const auto is_named = [&](const group_engine& engine) {
      return field(engine.settings, "name") == place->engine &&
             field(engine.settings, "type") != field(entry.owner->settings, "type") &&
             std::ranges::any_of(sim::nodes_of(f.scenario, engine.group),
                                 [&](std::uint32_t node) { return std::ranges::binary_search(named, node); });
    };
    if (const auto other = std::ranges::find_if(engines, is_named); other != engines.end())
      notes.push_back("engines have got messages of a protocol that they do not speak; " + entry.in_words() +
                      ", of the type \"" + printable(field(other->settings, "type")) + "\"; is that the right engine?");
  }
  return notes;
}

} // namespace hanse::app
