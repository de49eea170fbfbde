#include "hanse/node/commands/names.hpp"

#include "hanse/actors/name_bindings.hpp"
#include "hanse/actors/operation.hpp"
#include "hanse/protocols/topics/named_topic.hpp"

#include <algorithm>
#include <format>
#include <set>

namespace hanse::app {
namespace {

/// Something that has the wanted name.
struct name_match {
  std::string_view kind;
  identity id;
  standing rank = standing::stranger;
  identity node = {};        ///< that hosts an engine, or the node itself
  std::uint64_t version = 0; ///< of an engine's advert
  bool has_ended = false;
};
using namesakes = std::vector<name_match>;

name_match match_of(const engine_info& e, standing rank) {
  return {"engine", e.id, rank, e.node, e.version, e.protocols.empty() || !e.is_present};
}

/// Whether `winner` is clearly meant rather than `other`. `preferred` is "node" or "engine".
bool outranks(const name_match& winner, const name_match& other, std::string_view preferred) {
  if (winner.rank < other.rank && (winner.kind == other.kind || other.rank == standing::stranger)) return true;
  if (winner.rank <= other.rank && winner.has_ended != other.has_ended) return other.has_ended;
  if (winner.rank != other.rank || !winner.node || winner.node != other.node) return false;
  // One node chose both names. It has started the engine again with a new key, or named it after itself.
  return winner.kind == other.kind ? winner.version > other.version : winner.kind == preferred;
}

/// Errors: `bad_value` with the candidates, and `not_found` with `kinds` and `see` in its text.
expected<identity> choose_namesake(const namesakes& all, const std::string& name, const std::string& kinds,
                                   const std::string& see, std::string_view preferred = "engine") {
  std::map<identity, std::string> left;
  for (const auto& one : all)
    if (std::ranges::none_of(all, [&](const name_match& other) { return outranks(other, one, preferred); }))
      left[one.id] = std::string{one.kind} + (one.kind == "engine" ? " on " + to_short_string(one.node) : "");
  if (left.size() == 1) return left.begin()->first;
  if (all.empty()) return error{errc::not_found, "no " + kinds + " called " + name + " is known here; see " + see};
  const bool is_one_kind = std::ranges::all_of(all, [&all](const auto& one) { return one.kind == all.front().kind; });
  auto text = "several " + std::string{is_one_kind ? all.front().kind : "thing"} + "s are called " + name +
              "; name one by its identity:";
  for (const auto& [id, what] : left) text += "\n  " + to_string(id) + "  " + what;
  return error{errc::bad_value, std::move(text)};
}

expected<unit> add_domains_called(const node_parts& n, const std::string& name, namesakes& found) {
  HANSE_TRY(const auto all, n.domains->summaries());
  std::set<identity> hidden; // the name passes to a successor when this node has all that it has inherited
  for (const auto& r : all) {
    const auto next = std::ranges::find(all, r.heir ? r.heir : r.successor, &domain_report::domain);
    if (next == all.end() || next->name != name || r.name != name) continue;
    if (r.heir && (next->lacks.empty() || r.role != domain_role::member))
      hidden.insert(r.domain);
    else if (r.role == domain_role::member)
      hidden.insert(next->domain);
  }
  for (const auto& r : all) {
    if (r.name == name && !hidden.contains(r.domain))
      found.push_back({"domain", r.domain, r.role == domain_role::outside ? standing::stranger : standing::own});
  }
  return ok();
}

/// Removes the topics that lose against another one. All are listed, and have the same name and domain.
void keep_best_claims(std::vector<const topic_info*>& rivals) {
  const auto level_of = [](const topic_info* t) { return t->standing.level; };
  const auto level = level_of(std::ranges::min(rivals, {}, level_of));
  std::erase_if(rivals, [&](const topic_info* t) { return level_of(t) != level; });
  if (rivals.size() == 1) return;
  if (level == topic_level_none) {
    const auto named =
        std::ranges::find_if(rivals, [](const topic_info* t) { return is_named_topic(t->advert.value); });
    if (named != rivals.end()) rivals = {*named};
    return;
  }
  // A creator can lie about its clock, so the first one wins only against topics that this node has not known earlier.
  const auto first = std::ranges::min(rivals, {}, [](const topic_info* t) { return t->standing.created_ms; })->standing;
  std::erase_if(rivals, [&](const topic_info* t) {
    return first.created_ms < t->standing.created_ms && first.seen_ms <= t->standing.seen_ms;
  });
}

expected<unit> add_topics_called(const node_parts& n, const std::string& name, namesakes& found) {
  HANSE_TRY(auto all, n.topics->reports());
  std::erase_if(all, [&](const topic_report& r) { return r.info.advert.value.name != name; });
  const auto holders = holders_of_names(all);
  for (const auto& r : all)
    if (const auto& topic = r.info.advert.value.topic; holders.contains(topic))
      found.push_back({"topic", topic, r.in_domain ? standing::member : standing::stranger});
  return ok();
}

/// Adds the engines that a bare name means. If the name is bound, only the engines of one node count, and nothing else
/// does while these are down. An engine of this node always counts, because its operator has started it.
expected<unit> add_engines_called(const node_parts& n, const std::string& name, const std::vector<engine_info>& engines,
                                  const std::map<identity, standing>& ranks, bool follows_binding, namesakes& found) {
  const auto is_own = [&name](const engine_info& e) { return e.local && e.name == name; };
  auto bound = follows_binding && std::ranges::none_of(engines, is_own) ? binding_of(*n.node, name) : std::nullopt;
  if (const auto moved = bound ? std::ranges::find(engines, bound->engine, &engine_info::id) : engines.end();
      moved != engines.end())
    bound->node = moved->node;
  namesakes called;
  std::string of_strangers;
  for (const auto& e : engines) {
    if (e.name != name || (bound && e.node != bound->node)) continue;
    if (const auto rank = standing_of(e, ranks); rank != standing::stranger)
      called.push_back(match_of(e, rank));
    else if (!e.protocols.empty())
      of_strangers = to_string(e.id) + " on the node " + to_short_string(e.node);
  }
  if (bound && called.empty())
    return error{
        errc::not_found,
        std::format(
            "{0} means an engine on {1}, which does not run or is no longer known here; see "
            "`hanse node doctor` there, write NODE/{0} for another one, or free the name with `hanse forget {0}`",
            name, bound->node == n.node->id() ? "this node" : "the node " + to_short_string(bound->node))};
  if (bound && std::ranges::all_of(called, &name_match::has_ended)) found.clear();
  found.append_range(called);
  if (found.empty() && !of_strangers.empty())
    return error{errc::not_found, "only a stranger has an engine called " + name + ": " + of_strangers +
                                      "; add that node with `hanse add`, or name the engine by its identity"};
  return ok();
}

enum class wanted_kind : std::uint8_t { rather_node, rather_engine, only_engine };

expected<identity> resolve_any(const node_parts& n, const std::string& text, wanted_kind wanted) {
  const auto slash = text.find('/');
  if (slash == text.npos && is_identity_text(text)) return identity::parse(text);
  const auto& self = n.node->id();
  HANSE_TRY(const auto peers, n.node->peers());
  HANSE_TRY(const auto ranks, standings_of(n, peers));
  HANSE_TRY(const auto engines, n.node->engines());
  const auto nodes_called = [&](const std::string& name) {
    namesakes nodes;
    if (name == n.node->advert().name) nodes.push_back({"node", self, standing::own, self});
    for (const auto& p : peers)
      if (p.name == name) nodes.push_back({"node", p.id, ranks.at(p.id), p.id});
    return nodes;
  };

  namesakes found;
  if (wanted != wanted_kind::only_engine) {
    found = nodes_called(text);
    HANSE_CHECK(add_domains_called(n, text, found));
    HANSE_CHECK(add_topics_called(n, text, found));
  }
  const auto first = text.substr(0, slash);
  const auto host = slash == text.npos        ? errc::not_found
                    : is_identity_text(first) ? identity::parse(first)
                                              : choose_namesake(nodes_called(first), first, "node", "`hanse peers`");
  if (!host && host.code() != errc::not_found) return host.error();
  const bool binds = !host && wanted != wanted_kind::rather_node;
  if (!host) HANSE_CHECK(add_engines_called(n, text, engines, ranks, binds, found));
  for (const auto& e : engines)
    if (host && e.node == *host && e.name == text.substr(slash + 1))
      found.push_back(match_of(e, standing_of(e, ranks)));
  HANSE_TRY(
      const auto id,
      choose_namesake(found, text, wanted == wanted_kind::only_engine ? "engine" : "engine, node, domain or topic",
                      "`hanse engines` and `hanse peers`", wanted == wanted_kind::rather_node ? "node" : "engine"));
  if (const auto e = std::ranges::find(engines, id, &engine_info::id);
      binds && e != engines.end() && !e->protocols.empty())
    bind_name(*n.node, text, {e->node, id});
  return id;
}

} // namespace

expected<std::map<identity, standing>> standings_of(const node_parts& n, const std::vector<peer_info>& peers) {
  HANSE_TRY(const auto domains, n.domains->summaries());
  std::map<identity, standing> ranks{{n.node->id(), standing::own}};
  for (const auto& p : peers) {
    const auto has_peer = [&](const domain_report& r) {
      return r.role == domain_role::member && operate::level_of(*n.node, r.domain, p.id) != level_none;
    };
    // Anybody can join an open domain, so membership alone must not win a name.
    const auto if_known = std::ranges::any_of(domains, has_peer) ? standing::member : standing::added;
    ranks.emplace(p.id, p.is_known ? if_known : standing::stranger);
  }
  return ranks;
}

standing standing_of(const engine_info& engine, const std::map<identity, standing>& nodes) {
  const auto node = nodes.find(engine.node);
  if (node == nodes.end()) return standing::stranger;
  return node->second == standing::own && !engine.local ? standing::stranger
                                                        : node->second; // it only claims to be here
}

expected<identity> resolve_node(const node_parts& n, const std::string& text) {
  return resolve_any(n, text, wanted_kind::rather_node);
}

expected<identity> resolve(const node_parts& n, const std::string& text) {
  return resolve_any(n, text, wanted_kind::rather_engine);
}

expected<identity> resolve_engine(const node_parts& n, const std::string& text) {
  return resolve_any(n, text, wanted_kind::only_engine);
}

expected<identity> resolve_domain(const node_parts& n, const std::string& text) {
  if (is_identity_text(text)) return identity::parse(text);
  namesakes found;
  HANSE_CHECK(add_domains_called(n, text, found));
  return choose_namesake(found, text, "domain", "`hanse domain status`");
}

expected<identity> resolve_member(const node_parts& n, const identity& domain, const std::string& text) {
  if (is_identity_text(text)) return identity::parse(text);
  HANSE_TRY(const auto members, n.domains->members(domain));
  std::vector<std::pair<std::string, identity>> known;
  for (const auto& m : members) {
    known.emplace_back(name_of(n, m.view.member), m.view.member);
    if (const auto joined = decode_node_advert(m.view.value)) known.emplace_back(joined->value.name, m.view.member);
  }
  auto found = find_by_name(text, known, "member", "hanse domain members");
  if (!found && found.code() == errc::not_found)
    return error{errc::not_found, found.error().detail + "; name a node that is no member by its identity"};
  return found;
}

expected<identity> resolve_topic(const node_parts& n, const std::string& text) {
  if (is_identity_text(text)) return identity::parse(text);
  namesakes found;
  HANSE_CHECK(add_topics_called(n, text, found));
  return choose_namesake(found, text, "topic", "`hanse topic list`");
}

std::set<identity> holders_of_names(const std::vector<topic_report>& topics) {
  std::map<std::pair<identity, std::string>, std::vector<const topic_info*>> claims;
  for (const auto& r : topics)
    if (const auto& advert = r.info.advert.value; r.info.standing.is_listed)
      claims[{advert.domain, advert.name}].push_back(&r.info);
  std::set<identity> holders;
  for (auto& [name, rivals] : claims) {
    keep_best_claims(rivals);
    for (const auto* t : rivals) holders.insert(t->advert.value.topic);
  }
  return holders;
}

expected<engine_entry> local_engine(node& n, const std::string& text) {
  HANSE_TRY(auto all, n.local_engines());
  for (auto& e : all)
    if (e.name == text || to_string(e.id) == text) return std::move(e);
  return error{errc::not_found, "no engine " + text + " runs on this node; see `hanse engines`"};
}

std::string name_of(const node_parts& n, const identity& id) {
  if (id == n.node->id()) return n.node->advert().name;
  if (auto peers = n.node->peers())
    for (auto& p : *peers)
      if (p.id == id) return p.name;
  return {};
}

expected<std::map<identity, std::string>> names_by_identity(const node_parts& n) {
  std::map<identity, std::string> names{{n.node->id(), n.node->advert().name}};
  HANSE_TRY(const auto peers, n.node->peers());
  for (const auto& p : peers) names.emplace(p.id, p.name);
  HANSE_TRY(const auto engines, n.node->engines());
  for (const auto& e : engines) names.emplace(e.id, e.name);
  HANSE_TRY(const auto domains, n.domains->summaries());
  for (const auto& d : domains) names.emplace(d.domain, d.name);
  HANSE_TRY(const auto topics, n.topics->reports());
  for (const auto& t : topics) names.emplace(t.info.advert.value.topic, t.info.advert.value.name);
  return names;
}

bool is_identity_text(std::string_view text) {
  return text.starts_with("hk1") || text.starts_with("hg1") || identity::parse(text).has_value();
}

expected<identity> find_by_name(const std::string& name, const std::vector<std::pair<std::string, identity>>& known,
                                const std::string& kind, const std::string& see) {
  std::set<identity> found;
  for (const auto& [called, id] : known)
    if (called == name) found.insert(id);
  if (found.size() == 1) return *found.begin();
  if (!found.empty()) {
    std::string all;
    for (const auto& id : found) all += "\n  " + to_string(id);
    return error{errc::bad_value, "several " + kind + "s are called " + name + "; name one by its identity:" + all};
  }
  return error{errc::not_found, "no " + kind + " called " + name + " is known here; see `" + see + "`"};
}

} // namespace hanse::app
