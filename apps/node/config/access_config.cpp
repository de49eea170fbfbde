#include "hanse/node/config/access_config.hpp"

#include <nlohmann/json.hpp>

#include <format>

namespace hanse::app {
namespace {

nlohmann::json json_of_callers(const caller_set& set) {
  auto j = nlohmann::json::object();
  if (set.is_anybody) j["anybody"] = true;
  for (const auto& id : set.identities) j["identities"].push_back(to_string(id));
  // An engine may move to a node of 0.10. That would skip "members", and admit all members for "members_of".
  if (set.domain)
    j.update({{set.members ? "some_members_of" : "members_of", to_string(set.domain)}, {"level", set.level_max}});
  for (const auto& id : set.members.value_or(std::vector<identity>{})) j["members"].push_back(to_string(id));
  for (const auto& id : set.more_domains) j["more_domains"].push_back(to_string(id));
  if (set.has_added_peers) j["added_peers"] = true;
  if (set.is_default) j["is_default"] = true;
  return j;
}

expected<caller_set> stored_caller_set(const nlohmann::json& j) {
  caller_set set;
  const bool lists_members = j.contains("some_members_of");
  if (const auto* key = lists_members ? "some_members_of" : "members_of"; j.contains(key)) {
    HANSE_TRY(const auto domain, identity::parse(j.at(key).get<std::string>()));
    set = lists_members ? caller_set::members_among(domain, {}) : caller_set::members_of(domain);
    set.level_max = j.at("level").get<std::uint8_t>();
  }
  if (lists_members) {
    for (const auto& text : j.value("members", std::vector<std::string>{})) {
      HANSE_TRY(set.members->emplace_back(), identity::parse(text));
    }
  }
  set.is_anybody = j.value("anybody", false);
  set.has_added_peers = j.value("added_peers", false);
  set.is_default = j.value("is_default", false);
  for (const auto& text : j.value("more_domains", std::vector<std::string>{})) {
    HANSE_TRY(set.more_domains.emplace_back(), identity::parse(text));
  }
  for (const auto& text : j.value("identities", std::vector<std::string>{})) {
    HANSE_TRY(set.identities.emplace_back(), identity::parse(text));
  }
  return set;
}

std::vector<identity> read_caller_identities(object_reader& in, const char* key, std::string_view of) {
  std::vector<identity> all;
  for (const auto& text : in.texts(key))
    if (const auto id = identity::parse(text))
      all.push_back(*id);
    else
      in.problem(key, std::format("expected the identity of {}, found \"{}\"", of, text));
  return all;
}

} // namespace

caller_set read_caller_set(object_reader& in, const domain_finder& find_domain) {
  caller_set set;
  set.is_anybody = in.flag("anybody");
  set.has_added_peers = in.flag("added_peers");
  set.identities = read_caller_identities(in, "identities", "an engine, node or group");
  const bool lists_members = in.has("members");
  if (auto members = read_caller_identities(in, "members", "a node"); lists_members) set.members = std::move(members);
  const auto domain = in.text("members_of");
  set.level_max = static_cast<std::uint8_t>(in.count("level", 0, set.level_max, set.level_max));
  if (domain.empty()) {
    if (set.level_max != caller_set{}.level_max) in.problem("level", "a level needs a domain in \"members_of\"");
    if (set.members) in.problem("members", "members need a domain in \"members_of\"");
  } else if (const auto id = find_domain(domain)) {
    set.domain = *id;
  } else {
    in.problem("members_of", "expected a domain, found \"" + domain + "\": " + id.error().detail);
  }
  if (set.is_anybody && (set.domain || set.has_added_peers || !set.identities.empty()))
    in.problem("anybody", "anybody may call, or only some; not both");
  return set;
}

access_rules read_access_rules(object_reader& in, const domain_finder& find_domain) {
  access_rules rules;
  in.object("callers", [&](object_reader& set) { rules.callers = read_caller_set(set, find_domain); });
  in.object("handler_callers", [&](object_reader& handlers) {
    for (const auto& name : handlers.keys()) {
      if (name.starts_with('_')) handlers.problem(name, "only a handler with a name can have callers of its own");
      handlers.object(name,
                      [&](object_reader& set) { rules.handler_callers[name] = read_caller_set(set, find_domain); });
    }
  });
  return rules;
}

access_rules with_earlier_rules(access_rules given, const access_rules& earlier) {
  if (!given.callers) given.callers = earlier.callers;
  for (const auto& [name, callers] : earlier.handler_callers) {
    if (callers.is_anybody) continue;
    const auto rule = given.handler_callers.try_emplace(name, callers).first;
    if (rule->second.is_anybody) given.handler_callers.erase(rule); // the engine may have lost that handler
  }
  return given;
}

void write_access_rules(const access_rules& rules, nlohmann::json& settings) {
  if (rules.callers) settings["callers"] = json_of_callers(*rules.callers);
  for (const auto& [name, set] : rules.handler_callers) settings["handler_callers"][name] = json_of_callers(set);
}

expected<access_rules> stored_access_rules(const nlohmann::json& settings) {
  access_rules rules;
  if (settings.contains("callers")) {
    HANSE_TRY(rules.callers, stored_caller_set(settings.at("callers")));
  }
  const auto handlers = settings.value("handler_callers", nlohmann::json::object());
  for (const auto& [name, set] : handlers.items()) {
    HANSE_TRY(rules.handler_callers[name], stored_caller_set(set));
  }
  return rules;
}

} // namespace hanse::app
