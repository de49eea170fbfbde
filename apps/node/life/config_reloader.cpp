#include "hanse/node/life/config_reloader.hpp"

#include "hanse/actors/base/internal/ask.hpp"
#include "hanse/actors/base/node_core.hpp"
#include "hanse/text/json/json_document.hpp"
#include "hanse/text/text_file.hpp"

#include <set>

namespace hanse::app {

using nlohmann::json;

namespace {

/// The top-level keys in which two configurations differ.
std::set<std::string> changed_keys(const std::string& before, const std::string& after) {
  std::set<std::string> keys;
  for (const auto& change : json::diff(json::parse(plain_json(before)), json::parse(plain_json(after)))) {
    const auto path = change.at("path").get<std::string>().substr(1);
    keys.insert(path.substr(0, path.find('/')));
  }
  return keys;
}

expected<unit> change_listed_peers(const node_core& core, const std::vector<std::string>& before,
                                   const std::vector<std::string>& now) {
  std::set<identity> gone;
  for (const auto& ticket : before)
    if (const auto advert = parse_ticket(ticket)) gone.insert(advert->value.node);
  for (const auto& ticket : now) {
    HANSE_TRY(const auto peer, hanse::internal::add_peer(core, ticket, true));
    gone.erase(peer);
  }
  for (const auto& peer : gone) HANSE_CHECK(hanse::internal::ask<unit>(core, core.router, remove_atom_v, peer, true));
  return ok();
}

} // namespace

expected<unit> config_reloader::start(const node_config& config) {
  file_ = config.file;
  trust_ = config.trust;
  peers_ = config.peers;
  HANSE_TRY(text_, read_text_file(file_, json_file_size_max));
  started_text_ = text_;
  return ok();
}

expected<reload_request::reply> config_reloader::reload(node& n) {
  HANSE_TRY(auto text, read_text_file(file_, json_file_size_max));
  HANSE_TRY(const auto next, parse_node_config(text, file_));
  const std::lock_guard lock{mutex_};
  const auto needs_no_restart = [](const std::string& key) { return key == "trust" || key == "peers"; };
  auto applied = changed_keys(text_, text), restart = changed_keys(started_text_, text);
  std::erase_if(applied, std::not_fn(needs_no_restart));
  std::erase_if(restart, needs_no_restart);
  for (const auto& [who, trust] : trust_)
    if (!next.trust.contains(who)) HANSE_CHECK(n.set_trust(who, trust_default));
  for (const auto& [who, trust] : next.trust) HANSE_CHECK(n.set_trust(who, trust));
  HANSE_CHECK(change_listed_peers(*n.core(), peers_, next.peers));
  peers_ = next.peers;
  trust_ = next.trust;
  text_ = std::move(text);
  if (restart.empty()) return reload_request::reply{.applied = {applied.begin(), applied.end()}};
  const auto done = applied.empty() ? "" : "in effect now: " + json(applied).dump() + ", but ";
  return error{errc::constraint,
               done + "in effect only after a restart: " + json(restart).dump() + "; restart the node"};
}

} // namespace hanse::app
