#include "hanse/node/hosting/engine_folder.hpp"

#include "hanse/control/engine_file.hpp"
#include "hanse/crypto/keys/private_file.hpp"
#include "hanse/node/config/access_config.hpp"
#include "hanse/text/json/json_document.hpp"
#include "hanse/text/json/json_members.hpp"
#include "hanse/text/text_file.hpp"

#include <unistd.h>

namespace hanse::app {

using nlohmann::json;
namespace fs = std::filesystem;

namespace {

constexpr std::size_t engine_record_size_max = 64 << 20; ///< bytes; more than the parameters of any request
constexpr std::array<std::string_view, 4> place_names{"here", "leaving", "arriving", "gone"};

expected<engine_record> parse_engine_record(const std::string& text) try {
  HANSE_TRY(const auto j, parse_json(text));
  engine_record e;
  HANSE_TRY(e.id, identity::parse(j.at("id").get<std::string>()));
  const auto place = std::ranges::find(place_names, j.at("place").get<std::string>());
  if (place == place_names.end()) return error{errc::bad_value, "unknown place"};
  e.place = static_cast<engine_place>(place - place_names.begin());
  HANSE_CHECK(read_settings(j, e));
  j.at("starts").get_to(e.starts);
  j.at("version").get_to(e.version);
  j.at("imported").get_to(e.imported);
  j.at("refused").get_to(e.refused);
  j.at("to").get_to(e.to);
  e.secret_hash = j.value("secret_hash", "");
  e.has_old_default = !j.contains("has_one_rule");
  e.key_file = j.at("key_file").get<std::string>();
  e.file = j.at("file").get<std::string>();
  e.temporary = j.at("temporary").get<std::string>();
  return e;
} catch (const json::exception& x) { // thrown if a key is missing or has another type
  return error{errc::bad_value, x.what()};
}

} // namespace

expected<unit> engine_folder::open() {
  std::error_code failed;
  fs::create_directories(directory_, failed);
  fs::permissions(directory_, fs::perms::owner_all, failed);
  if (failed) return io_failure(directory_, failed.value());
  for (const auto& entry : fs::directory_iterator{directory_}) {
    const auto& file = entry.path();
    if (file.extension() != ".json" || !identity::parse(file.stem().string())) continue;
    HANSE_TRY(const auto text, read_text_file(file, engine_record_size_max));
    auto e = parse_engine_record(text);
    if (!e) return error{e.code(), file.string() + " is damaged: " + e.error().detail + "; take it from a backup"};
    if (!e->key_file.empty()) e->key_file = directory_ / e->key_file;
    keep(*e);
  }
  return ok();
}

std::optional<engine_record> engine_folder::find(const identity& engine) const {
  const auto found = records_.find(engine);
  if (found == records_.end()) return std::nullopt;
  return found->second;
}

expected<engine_record> engine_folder::find(const std::string& text) const {
  std::set<identity> found;
  if (const auto id = identity::parse(text); id && records_.contains(*id)) found.insert(*id);
  for (auto i = names_.lower_bound({text, {}}); i != names_.end() && i->first == text; ++i) found.insert(i->second);
  if (found.empty()) return error{errc::not_found, "no engine " + text + " is on this node; see `hanse engine list`"};
  if (found.size() > 1)
    return error{errc::bad_value, "several engines are called " + text + "; take an identity from `hanse engine list`"};
  return records_.at(*found.begin());
}

std::vector<engine_record> engine_folder::called(const std::string& name) const {
  std::vector<engine_record> found;
  for (auto i = names_.lower_bound({name, {}}); i != names_.end() && i->first == name; ++i)
    found.push_back(records_.at(i->second));
  return found;
}

access_rules engine_folder::earlier_rules(const identity& engine, const engine_config& config) const {
  if (const auto own = records_.find(engine); own != records_.end()) return own->second.access;
  access_rules rules;
  for (const auto& e : called(config.name)) {
    if (e.type.empty() != config.type.empty()) continue;
    const bool is_closed = rules.callers && !rules.callers->is_anybody; // it counts before an open one
    rules = is_closed ? with_earlier_rules(rules, e.access) : with_earlier_rules(e.access, rules);
  }
  return rules;
}

bool engine_folder::contains(const fs::path& file) const {
  const auto inside = file.lexically_normal().lexically_relative(directory_.lexically_normal());
  return !inside.empty() && *inside.begin() != "..";
}

void engine_folder::keep(const engine_record& engine) {
  if (const auto old = records_.find(engine.id); old != records_.end()) names_.erase({old->second.name, engine.id});
  if (engine.place != engine_place::gone) names_.emplace(engine.name, engine.id);
  records_.insert_or_assign(engine.id, engine);
}

std::string engine_folder::text_of(const engine_record& e) const {
  auto j = settings_of(e);
  j["id"] = e.id;
  j["place"] = place_names.at(static_cast<std::size_t>(e.place));
  j["starts"] = e.starts;
  j["version"] = e.version;
  j["imported"] = e.imported;
  j["refused"] = e.refused;
  j["to"] = e.to;
  if (!e.has_old_default) j["has_one_rule"] = true;
  if (!e.secret_hash.empty()) j["secret_hash"] = e.secret_hash;
  // The folder may be restored elsewhere. A key outside of it is found by the configuration.
  j["key_file"] = contains(e.key_file) ? e.key_file.lexically_relative(directory_).string() : "";
  j["file"] = e.file.string();
  j["temporary"] = e.temporary.string();
  return to_line(j, 2) + '\n';
}

/// Returns whether saving the record would leave its file as it is. Records may differ in what their text leaves out.
bool engine_folder::is_stored(const engine_record& engine) const {
  auto before = find(engine.id);
  if (!before) return false;
  before->is_configured = engine.is_configured;
  return *before == engine || text_of(*before) == text_of(engine);
}

expected<unit> engine_folder::save(const engine_record& engine) {
  if (!is_stored(engine)) {
    const auto file = directory_ / (to_string(engine.id) + ".json");
    HANSE_CHECK(replace_file(file, text_of(engine), 0600));
    HANSE_CHECK(copies_.update({file}));
  }
  keep(engine);
  return ok();
}

expected<unit> engine_folder::remove(const identity& engine) {
  const auto file = directory_ / (to_string(engine) + ".json");
  HANSE_CHECK(remove_file(file));
  HANSE_CHECK(copies_.update({file}));
  if (const auto old = records_.extract(engine)) names_.erase({old.mapped().name, old.key()});
  return ok();
}

error cannot_run(const engine_record& e) {
  if (e.place != engine_place::leaving) return {errc::not_found, e.name + " is on another node; see `hanse engines`"};
  const auto to = e.to.empty() ? "another node" : (e.to == leaving_for_file ? "a " : "the node ") + e.to;
  return {errc::in_doubt, e.name + " is on its way to " + to +
                              "; repeat that move. If the engine can never run there, use `hanse engine resume " +
                              to_string(e.id) + " --force`"};
}

json settings_of(const engine_config& engine) {
  auto settings = HANSE_MEMBERS(engine, name, type, parameters, serves, peers, store_quota_bytes);
  write_access_rules(engine.access, settings);
  return settings;
}

expected<unit> read_settings(const json& settings, engine_config& engine) {
  settings.at("name").get_to(engine.name);
  HANSE_TRY(engine.access, stored_access_rules(settings));
  settings.at("type").get_to(engine.type);
  settings.at("parameters").get_to(engine.parameters);
  engine.store_quota_bytes = settings.value("store_quota_bytes", std::uint64_t{0});
  for (const auto& domain : settings.value("serves", std::vector<std::string>{})) {
    HANSE_TRY(engine.serves.emplace_back(), identity::parse(domain));
  }
  for (const auto& [name, peer] : settings.value("peers", std::map<std::string, std::string>{})) {
    HANSE_TRY(engine.peers[name], identity::parse(peer));
  }
  return ok();
}

expected<unit> remove_file(const fs::path& file) {
  if (::unlink(file.c_str()) == 0) return sync_folder(file);
  if (errno != ENOENT) return io_failure(file, errno);
  return ok();
}

expected<unit> rename_file(const fs::path& from, const fs::path& to) {
  if (::rename(from.c_str(), to.c_str()) != 0) return io_failure(from, errno);
  return sync_folder(to);
}

} // namespace hanse::app
