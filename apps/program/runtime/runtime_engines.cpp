// The engines of the program's node, and the control commands that start, stop, show and delete them.
#include "hanse/program/runtime/runtime_backend.hpp"

#include "hanse/actors/base/internal/ask.hpp"
#include "hanse/actors/engine_copies.hpp"
#include "hanse/actors/engine_data.hpp"
#include "hanse/crypto/keys/key_file.hpp"
#include "hanse/program/config/access_config.hpp"
#include "hanse/program/control/body_text.hpp"
#include "hanse/program/runtime/failed_messages.hpp"

namespace hanse::app {

using nlohmann::json;
namespace fs = std::filesystem;

namespace {

constexpr std::size_t engine_keys_per_page = 128; ///< their list fits a message to an operator's node

expected<key_pair> load_engine_key(const runtime_backend& n, const fs::path& file) {
  return load_key_file(file, [&n]() -> expected<secret_bytes> {
    if (n.secrets.passphrase) return *n.secrets.passphrase;
    return error{errc::wrong_passphrase, "the engine's key is encrypted, the node's is not"};
  });
}

/// Returns the record of an engine by its name or identity. Engines that other engines spawned get one that only names
/// them.
expected<engine_record> record_of(runtime_backend& n, const std::string& text) {
  auto found = n.engines.find(text);
  if (found || found.error() != errc::not_found) return found;
  engine_record e;
  if (const auto running = n.local_engine(text)) {
    e.id = running->id;
    e.name = running->name;
    return e;
  }
  const auto id = identity::parse(text);
  if (!id) return found;
  HANSE_TRY(const auto has_data, has_engine_data(*n.parts.node, *id));
  e.id = *id;
  return has_data ? e : found;
}

/// Stops an engine, and deletes its children, data, key and record. After a crash, the engine is gone or complete, and
/// the caller can repeat this.
expected<unit> delete_for_good(runtime_backend& n, engine_record e) {
  if (n.is_running(e.id)) HANSE_CHECK(n.parts.node->release(e.id, false));
  e.place = engine_place::gone;
  HANSE_CHECK(n.engines.save(e));
  const auto children = stored_children(*n.parts.node, e.id); // a damaged list must not keep the engine from going
  for (const auto& child : children ? *children : std::vector<identity>{}) {
    HANSE_TRY(const auto record, record_of(n, to_string(child)));
    if (record.place == engine_place::here && !record.is_configured) HANSE_CHECK(delete_for_good(n, record));
  }
  HANSE_CHECK(complete_move(n, *n.parts.node, e.id));
  if (moved_engine_of(e.key_file) == e.id) HANSE_CHECK(remove_file(moved_note_of(e.key_file)));
  const auto first_key = n.engines_dir() / (e.name + ".key"); // release 0.3 has left it when the engine moved away
  if (const auto key = load_engine_key(n, first_key); key && key->identity() == e.id)
    HANSE_CHECK(remove_file(first_key));
  return n.engines.remove(e.id);
}

/// Returns the engine that `spawn_engine` continues under a name: the one with the key NAME.key, else one that has
/// moved here, else a new one.
expected<engine_record> record_for_name(runtime_backend& n, const std::string& name, bool has_new_key) {
  const auto key_file = n.engines_dir() / (name + ".key");
  std::optional<engine_record> known;
  if (const auto key = load_engine_key(n, key_file)) {
    known = n.engines.find(key->identity());
  } else if (const auto moved = n.engines.find(name); moved && !moved->type.empty()) {
    known = *moved;
  }
  if (known && known->place != engine_place::gone) {
    if (known->place != engine_place::here) return cannot_run(*known);
    if (!has_new_key) return *known;
    HANSE_TRY(const auto has_data, has_engine_data(*n.parts.node, known->id));
    if (has_data)
      return error{errc::already_exists,
                   name + " has stored data, which belongs to its key; to lose both, run `hanse engine delete " + name +
                       '`'};
    HANSE_CHECK(delete_for_good(n, *known));
  }
  if (known || has_new_key) HANSE_CHECK(remove_file(key_file));
  HANSE_CHECK(remove_file(moved_note_of(key_file)));
  HANSE_TRY(const auto key, n.engine_key(*n.parts.node, key_file));
  engine_record e;
  e.id = key.identity();
  e.key_file = key_file;
  return e;
}

control_result spawn_engine(runtime_backend& n, control_request& r) {
  engine_config wanted;
  read_engine_settings(r.in, wanted);
  wanted.access = read_access_rules(r.in, [&n](const std::string& domain) { return n.resolve_domain(domain); });
  const auto domains = r.in.texts("serves");
  const auto has_new_key = r.in.flag("new_key");
  HANSE_CHECK(r.check());
  for (const auto& d : domains) {
    HANSE_TRY(wanted.serves.emplace_back(), n.resolve_domain(d));
  }
  const std::lock_guard lock{n.engines.mutex};
  HANSE_TRY(const auto before, record_for_name(n, wanted.name, has_new_key));
  wanted.key_file = before.key_file;
  auto e = before;
  static_cast<engine_config&>(e) = wanted;
  e.starts = !e.is_configured;
  const bool was_running = n.is_running(e.id);
  if (was_running && settings_of(wanted) == settings_of(before)) return describe_running(n, e);
  HANSE_CHECK(n.engines.save(e)); // before the engine can store anything
  if (was_running) HANSE_CHECK(n.parts.node->release(e.id, true));
  const auto started = n.run_engine(*n.parts.node, e);
  if (started) return describe_running(n, e);
  HANSE_CHECK(before.type.empty() ? n.engines.remove(e.id) : n.engines.save(before));
  if (was_running) HANSE_CHECK(n.run_engine(*n.parts.node, before));
  return started.error();
}

/// Stops an engine, and keeps its key and data. Unless it is configured, it stays stopped when the node starts again.
control_result stop_engine(runtime_backend& n, control_request& r) {
  const auto name = r.in.required_text("engine");
  HANSE_CHECK(r.check());
  const std::lock_guard lock{n.engines.mutex};
  HANSE_TRY(const auto entry, n.local_engine(name));
  if (auto e = n.engines.find(entry.id)) {
    e->starts = false;
    HANSE_CHECK(n.engines.save(*e));
  }
  // Senders keep their messages for a durable engine, as during a move.
  HANSE_TRY(const auto released, n.parts.node->release(entry.id, entry.is_durable));
  return json{{"name", released.name}, {"identity", released.id}};
}

control_result delete_engine(runtime_backend& n, control_request& r) {
  const auto name = r.in.required_text("engine");
  HANSE_CHECK(r.check());
  const std::lock_guard lock{n.engines.mutex};
  HANSE_TRY(const auto e, record_of(n, name));
  if (e.is_configured)
    return error{errc::bad_value, "the configuration names " + e.name + "; remove it there and restart the node first"};
  HANSE_CHECK(delete_for_good(n, e));
  return json{{"name", e.name}, {"identity", e.id}};
}

control_result list_stored_engines(runtime_backend& n) {
  const std::lock_guard lock{n.engines.mutex};
  auto list = json::array();
  for (const auto& [id, e] : n.engines.all()) {
    if (e.place == engine_place::gone && !e.is_configured) continue;
    const auto copy = copy_of(*n.parts.node, id);
    const auto trouble = copy ? copy->stopped : copy.error();
    const auto* state = e.place == engine_place::gone       ? "moved away"
                        : e.place == engine_place::leaving  ? "leaving"
                        : e.place == engine_place::arriving ? "arriving"
                        : n.is_running(id)                  ? "running"
                        : trouble == errc::stale            ? "stale"
                                                            : "stopped";
    list.push_back({{"identity", id}, {"name", e.name}, {"type", e.type}, {"state", state}, {"to", e.to}});
    if (copy) list.back()["generation"] = copy->generation;
    if (trouble != errc::none) list.back()["reason"] = trouble.detail;
  }
  return json{{"engines", list}};
}

control_result engine_keys(runtime_backend& n, control_request& r) {
  const auto name = r.in.required_text("engine"), prefix = r.in.text("prefix"), after = r.in.text("after");
  HANSE_CHECK(r.check());
  const std::lock_guard lock{n.engines.mutex};
  HANSE_TRY(const auto e, record_of(n, name));
  HANSE_TRY(const auto values,
            stored_values(*n.parts.node, e.id, prefix, after.empty() ? after : after + '\0', engine_keys_per_page));
  json answer{{"keys", json::array()}};
  for (const auto& [key, value] : values) answer["keys"].push_back({{"key", key}, {"bytes", value.size()}});
  if (values.size() == engine_keys_per_page) answer["continue_after"] = values.back().key;
  return answer;
}

control_result engine_get(runtime_backend& n, control_request& r) {
  const auto name = r.in.required_text("engine"), key = r.in.text("key");
  HANSE_CHECK(r.check());
  const std::lock_guard lock{n.engines.mutex};
  HANSE_TRY(const auto e, record_of(n, name));
  HANSE_TRY(const auto values, stored_values(*n.parts.node, e.id, key, "", 1));
  if (values.empty() || values.front().key != key)
    return error{errc::not_found, name + " has no value at " + key + "; see `hanse engine keys " + name + '`'};
  HANSE_TRY(auto value, body_to_json(values.front().value));
  return json{{"key", key}, {"value", std::move(value)}};
}

control_result engine_set_aside(runtime_backend& n, control_request& r) {
  const auto name = r.in.required_text("engine");
  const auto after = r.in.number("after", 0, wire_number_max, 0);
  HANSE_CHECK(r.check());
  const std::lock_guard lock{n.engines.mutex};
  HANSE_TRY(const auto e, record_of(n, name));
  return list_failed_messages(*n.parts.node, e.id, after);
}

/// `Decide` is send_again or drop_given_up.
template <auto Decide>
control_result decide_on_given_up(runtime_backend& n, control_request& r) {
  const auto name = r.in.required_text("engine");
  const auto number = r.in.number("number", 0, wire_number_max, 0);
  HANSE_CHECK(r.check());
  const std::lock_guard lock{n.engines.mutex};
  HANSE_TRY(const auto e, record_of(n, name));
  HANSE_CHECK(Decide(*n.parts.node, e.id, number));
  return json{{"name", e.name}, {"identity", e.id}};
}

/// Gives each engine of the configuration a record that says what the configuration says.
expected<unit> record_configured_engines(runtime_backend& n, node& host, std::map<identity, key_pair>& keys) {
  for (auto configured : n.config.engines) {
    if (configured.key_file.empty()) configured.key_file = n.engines_dir() / (configured.name + ".key");
    const auto key = n.engine_key(host, configured.key_file);
    const auto id = key ? key->identity() : moved_engine_of(configured.key_file);
    if (!key && !id) return key.error();
    auto e = n.engines.find(id).value_or(engine_record{});
    static_cast<engine_config&>(e) = configured;
    e.id = id;
    if (key)
      keys.emplace(id, *key);
    else if (e.place == engine_place::here)
      e.place = engine_place::gone;
    e.is_configured = true;
    e.starts = false;
    HANSE_CHECK(n.engines.save(e));
  }
  return ok();
}

expected<unit> run_with_key(runtime_backend& n, node& host, const engine_record& e, key_pair key) {
  engine_options options;
  options.name = e.name;
  options.key = std::move(key);
  options.advert_version = e.version;
  options.serves = e.serves;
  options.peers = e.peers;
  options.callers = e.access.callers;
  options.handler_callers = e.access.handler_callers;
  if (e.store_quota_bytes != 0) options.store_quota_bytes = e.store_quota_bytes;
  HANSE_CHECK(n.registry.spawn(host, e.type, std::move(options), e.parameters));
  return ok();
}

} // namespace

runtime_commands engine_commands() {
  return {{"spawn_engine", spawn_engine},
          {"stop_engine", stop_engine},
          {"delete_engine", delete_engine},
          {"stored_engines", plain<list_stored_engines>},
          {"engine_keys", engine_keys},
          {"engine_get", engine_get},
          {"engine_set_aside", engine_set_aside},
          {"engine_retry", decide_on_given_up<send_again>},
          {"engine_drop", decide_on_given_up<drop_given_up>}};
}

json describe_running(const runtime_backend& n, const engine_record& e) {
  auto j = HANSE_MEMBERS(e, name, type);
  j.update({{"identity", e.id}, {"node", n.parts.node->id()}, {"local", true}, {"state", "running"}});
  return j;
}

expected<unit> runtime_backend::run_engine(node& n, const engine_record& e) {
  HANSE_TRY(auto key, key_of(e));
  return run_with_key(*this, n, e, std::move(key));
}

bool runtime_backend::is_running(const identity& engine) const {
  const auto& core = *parts.node->core();
  return internal::ask<engine_entry>(core, core.router, get_engine_atom_v, engine).has_value();
}

expected<key_pair> runtime_backend::key_of(const engine_record& e) const {
  if (e.key_file.empty())
    return error{errc::not_found, "only the configuration knew the key of " + e.name + "; name the engine there again"};
  auto key = load_engine_key(*this, e.key_file);
  if (key && key->identity() != e.id)
    return error{errc::wrong_signer,
                 e.key_file.string() + " is no longer the key of " + to_string(e.id) + "; put the old one back"};
  return key;
}

expected<unit> runtime_backend::save_key(node& n, const fs::path& file, const key_pair& key) {
  const auto passphrase = secrets.passphrase ? std::optional<byte_view>{*secrets.passphrase} : std::nullopt;
  return write_key_file(file, key, passphrase, n.services().random());
}

expected<key_pair> runtime_backend::engine_key(node& n, const fs::path& file) {
  auto key = load_engine_key(*this, file);
  if (key || key.code() != errc::not_found) return key;
  if (const auto moved = moved_engine_of(file))
    return error{errc::not_found, file.stem().string() + " is on another node; see `hanse engines`. To use the name " +
                                      "for a new engine, run `hanse engine delete " + to_string(moved) + '`'};
  auto fresh = key_pair::generate(n.services().random());
  HANSE_CHECK(save_key(n, file, fresh));
  return fresh;
}

/// Starts the engines that are here. Only a mistake in the configuration keeps the node from starting, because the
/// operator needs a running node to repair or delete an engine.
expected<unit> runtime_backend::start_engines(node& n) {
  HANSE_CHECK(engines.open(engines_dir()));
  std::map<identity, key_pair> keys;
  HANSE_CHECK(record_configured_engines(*this, n, keys));
  HANSE_CHECK(adopt_earlier_moves(*this, n));
  for (const auto& [id, before] : std::map{engines.all()}) {
    auto done = complete_move(*this, n, id);
    const auto e = *engines.find(id);
    if (e.place == engine_place::leaving) {
      done = cannot_run(e);
    } else if (e.place == engine_place::here && e.is_configured) {
      const auto started = keys.contains(id) ? run_with_key(*this, n, e, keys.at(id)) : run_engine(n, e);
      if (!started && started.error() != errc::stale && started.error() != errc::bad_checksum)
        return error{started.code(), "engine " + e.name + ": " + started.error().detail};
      if (!started) done = started;
    } else if (e.place == engine_place::here && e.starts) {
      if (const auto started = run_engine(n, e); !started) done = started;
    }
    if (!done)
      n.services().log(log_level::error, "engine_needs_help",
                       {{"engine", e.name}, {"reason", to_string(done.error())}});
  }
  return ok();
}

} // namespace hanse::app
