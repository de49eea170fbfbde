// The control commands that start, stop, show and delete engines.
#include "hanse/actors/base/services.hpp"
#include "hanse/actors/durable/internal/last_answers.hpp"
#include "hanse/actors/engine_copies.hpp"
#include "hanse/actors/engine_data.hpp"
#include "hanse/actors/store/internal/disk_reserve.hpp"
#include "hanse/actors/turns/internal/durable_engines.hpp"
#include "hanse/node/commands/names.hpp"
#include "hanse/node/commands/runtime_commands.hpp"
#include "hanse/node/config/access_config.hpp"
#include "hanse/node/hosting/engine_rekeying.hpp"
#include "hanse/node/migrations/old_moves.hpp"
#include "hanse/node/moves/runtime_moves.hpp"
#include "hanse/node/objects/failed_messages.hpp"
#include "hanse/node/objects/object_reports.hpp"
#include "hanse/text/json/body_text.hpp"

namespace hanse::app {

using nlohmann::json;

namespace {

constexpr std::size_t engine_keys_per_page = 128; ///< their list fits a message to an operator's node

/// Returns the record of an engine by its name or identity. Engines that other engines spawned get one that only names
/// them.
expected<engine_record> record_of(engine_host& h, const std::string& text) {
  auto found = h.records().find(text);
  if (found || found.error() != errc::not_found) return found;
  engine_record e;
  if (const auto running = local_engine(h.node(), text)) {
    e.id = running->id;
    e.name = running->name;
    return e;
  }
  const auto id = identity::parse(text);
  if (!id) return found;
  HANSE_TRY(const auto has_data, has_engine_data(h.node(), *id));
  e.id = *id;
  return has_data ? e : found;
}

/// Stops an engine, and deletes its children, data, key and record. After a crash, the engine is gone or complete, and
/// the caller can repeat this. A child has no key file, so its parent gives its `signer`.
expected<unit> delete_for_good(engine_host& h, engine_record e, std::optional<key_pair> signer = {}) {
  if (e.place == engine_place::here) { // otherwise its callers wait for the copy that has left
    if (auto own = h.keys().key_of(e)) signer = *std::move(own);
    HANSE_CHECK(internal::end_with_last_answers(h.node(), e.id, signer));
    if (spread_of(h.node(), e.id)) h.deleted_siblings().insert(e.id);
  }
  e.place = engine_place::gone;
  HANSE_CHECK(h.records().save(e));
  const auto children = stored_children(h.node(), e.id); // a damaged list must not keep the engine from going
  for (const auto& child : children ? *children : std::vector<identity>{}) {
    HANSE_TRY(const auto record, record_of(h, to_string(child)));
    if (record.place == engine_place::here && !record.is_configured)
      HANSE_CHECK(delete_for_good(h, record, internal::key_of_child(h.node(), e.id, child)));
  }
  HANSE_CHECK(complete_move(h, e.id));
  forget_replaced_states(h.node(), e.id);
  if (moved_engine_of(e.key_file) == e.id) HANSE_CHECK(remove_file(moved_note_of(e.key_file)));
  HANSE_CHECK(remove_key_left_by_0_3(h, e));
  return h.records().remove(e.id);
}

/// Returns the engine that `spawn_engine` continues under a name: the one with the key NAME.key, else one that has
/// moved here, else a new one. A new key keeps the settings and the data of the old one.
expected<engine_record> record_for_name(engine_host& h, const std::string& name, bool has_new_key) {
  const auto key_file = h.keys().of_name(name);
  std::optional<engine_record> known;
  if (const auto key = h.keys().load(key_file)) {
    known = h.records().find(key->identity());
  } else if (const auto moved = h.records().find(name); moved && !moved->type.empty()) {
    known = *moved;
  }
  engine_record e;
  if (known && known->place != engine_place::gone) {
    if (known->place != engine_place::here) return cannot_run(*known);
    if (!has_new_key) return *known;
    HANSE_TRY(const auto has_data, has_engine_data(h.node(), known->id));
    if (has_data) return rekey_engine(h, *known);
    HANSE_CHECK(delete_for_good(h, *known));
    static_cast<engine_config&>(e) = *known;
    e.starts = known->starts;
  }
  if (known || has_new_key) HANSE_CHECK(remove_file(key_file));
  HANSE_CHECK(remove_file(moved_note_of(key_file)));
  HANSE_TRY(const auto key, h.keys().load_or_create(key_file, h.node().services().random()));
  e.id = key.identity();
  e.key_file = key_file;
  if (!e.type.empty()) HANSE_CHECK(h.records().save(e));
  return e;
}

control_result spawn_engine(const node_parts& n, guarded_engines& engines, control_request& r) {
  engine_config wanted;
  read_engine_settings(r.in, wanted);
  wanted.access = read_access_rules(r.in, [&n](const std::string& domain) { return resolve_domain(n, domain); });
  const auto domains = r.in.texts("serves");
  const auto has_new_key = r.in.flag("new_key");
  HANSE_CHECK(r.check());
  for (const auto& d : domains) {
    HANSE_TRY(wanted.serves.emplace_back(), resolve_domain(n, d));
  }
  const auto h = engines.lock();
  for (const auto& e : h->records().called(wanted.name))
    if (!e.secret_hash.empty() || (e.type.empty() && !e.key_file.empty() && e.place != engine_place::gone))
      return error{errc::already_exists, "a program has reserved the name " + e.name +
                                             " for its engine; choose another name, or run `hanse engine delete " +
                                             e.name + '`'};
  const auto key_file = h->keys().of_name(wanted.name);
  std::error_code unknown;
  const bool had_key = std::filesystem::exists(key_file, unknown) || unknown;
  HANSE_TRY(const auto before, record_for_name(*h, wanted.name, has_new_key));
  wanted.key_file = before.key_file;
  const auto rules_given = wanted.access.handler_callers.size();
  wanted.access = h->keep_rules(before.id, wanted);
  auto e = before;
  static_cast<engine_config&>(e) = wanted;
  e.starts = !e.is_configured;
  const bool was_running = h->is_running(e.id);
  if (was_running && settings_of(wanted) == settings_of(before)) return h->describe_running(e);
  HANSE_CHECK(h->records().save(e)); // before the engine can store anything
  if (was_running) HANSE_CHECK(h->node().release(e.id, true));
  const auto started = h->run(e);
  if (started) return h->describe_running(e);
  HANSE_CHECK(before.type.empty() ? h->records().remove(e.id) : h->records().save(before));
  if (!had_key && before.type.empty()) HANSE_CHECK(remove_file(key_file));
  if (was_running) HANSE_CHECK(h->run(before));
  if (started.error() == errc::bad_config && wanted.access.handler_callers.size() > rules_given)
    return error{errc::bad_config, started.error().detail +
                                       ". The engine has kept its earlier rules; to end the rule " +
                                       "of a handler, give it {\"anybody\": true}"};
  return started.error();
}

/// Stops an engine, and keeps its key and data. Unless it is configured, it stays stopped when the node starts again.
control_result stop_engine(guarded_engines& engines, control_request& r) {
  const auto name = r.in.required_text("engine");
  HANSE_CHECK(r.check());
  const auto h = engines.lock();
  HANSE_TRY(const auto entry, local_engine(h->node(), name));
  if (auto e = h->records().find(entry.id)) {
    e->starts = false;
    HANSE_CHECK(h->records().save(*e));
  }
  // Senders keep their messages for a durable engine, as during a move.
  HANSE_TRY(const auto released, h->node().release(entry.id, entry.is_durable));
  return json{{"name", released.name}, {"identity", released.id}};
}

control_result rekey(guarded_engines& engines, control_request& r) {
  const auto name = r.in.required_text("engine");
  const auto is_forced = r.in.flag("force");
  HANSE_CHECK(r.check());
  const auto h = engines.lock();
  HANSE_TRY(const auto before, h->records().find(name));
  const bool was_running = h->is_running(before.id);
  // Callers may place objects with `engine_for` without any resharding, and only they know that.
  HANSE_TRY(const auto objects, object_keys(h->node(), before.id, {}, {}, 1));
  HANSE_TRY(const auto e, rekey_engine(*h, before, is_forced));
  if (was_running) HANSE_CHECK(h->run(e));
  json answer{{"name", e.name}, {"identity", e.id}};
  if (!is_forced && !objects.empty()) answer["may_share_keys"] = true;
  return answer;
}

/// Adds an engine and the descendants that `delete_for_good` deletes with it.
void add_family(engine_host& h, const identity& engine, std::set<identity>& family) {
  if (!family.insert(engine).second) return;
  const auto children = stored_children(h.node(), engine);
  for (const auto& child : children ? *children : std::vector<identity>{})
    if (const auto e = record_of(h, to_string(child)); e && e->place == engine_place::here && !e->is_configured)
      add_family(h, child, family);
}

/// Fails if deleting the engine would lose messages that it, or one of its descendants, has confirmed.
expected<unit> check_has_delivered(engine_host& h, const engine_record& e) {
  if (spread_of(h.node(), e.id)) {
    if (h.is_running(e.id)) await_forwarded_messages(h.node(), e.id, h.deleted_siblings());
    if (holds_messages(h.node(), e.id, h.deleted_siblings()))
      return error{errc::permission_denied,
                   e.name + " has the only copy of messages for objects that live on; let it run until its " +
                       "receivers have them, and retry or drop what `hanse engine failed " + e.name +
                       "` lists. `hanse engine delete --force` loses them"};
  }
  std::set<identity> family;
  add_family(h, e.id, family);
  auto ending = h.deleted_siblings();
  ending.insert(family.begin(), family.end());
  for (const auto& sender : family)
    if (const auto receivers = await_own_messages(h.node(), sender, ending); !receivers.empty())
      return error{errc::permission_denied,
                   (sender == e.id ? "the engine" : "its child " + to_string(sender)) +
                       " has the only copy of undelivered messages, for example to " + to_string(*receivers.begin()) +
                       "; let it run until its receivers have them. `hanse engine delete --force` loses them"};
  return ok();
}

/// An engine confirms messages until it pauses, so only a look after that is final.
expected<unit> check_holds_no_messages(engine_host& h, const engine_record& e) {
  if (e.place != engine_place::here) return ok();
  HANSE_CHECK(check_has_delivered(h, e));
  const auto& core = *h.node().core();
  const auto running = h.is_running(e.id) ? core.durable->find(e.id) : nullptr;
  if (!running) return ok();
  (void)internal::drain(core, *running); // a disk that fails confirms nothing more, and deleting may free it
  auto delivered = check_has_delivered(h, e);
  if (delivered) return ok();
  HANSE_CHECK(h.node().release(e.id, true));
  if (!e.type.empty()) HANSE_CHECK(h.run(e));
  return delivered;
}

control_result delete_engine(guarded_engines& engines, control_request& r) {
  const auto name = r.in.required_text("engine");
  const auto is_forced = r.in.flag("force");
  HANSE_CHECK(r.check());
  const auto h = engines.lock();
  HANSE_TRY(const auto e, record_of(*h, name));
  if (e.is_configured)
    return error{errc::bad_value, "the configuration names " + e.name + "; remove it there and restart the node first"};
  internal::disk_reserve{h->node().core()->data_dir}.make_room(internal::room_for_deleting_bytes);
  if (!is_forced) HANSE_CHECK(check_holds_no_messages(*h, e));
  HANSE_CHECK(delete_for_good(*h, e));
  return json{{"name", e.name}, {"identity", e.id}};
}

control_result list_stored_engines(guarded_engines& engines) {
  const auto h = engines.lock();
  auto list = json::array();
  for (const auto& [id, e] : h->records().all()) {
    if (e.place == engine_place::gone && !e.is_configured) continue;
    const auto copy = copy_of(h->node(), id);
    const auto trouble = copy ? copy->stopped : copy.error();
    const auto* state = e.place == engine_place::gone       ? "moved away"
                        : e.place == engine_place::leaving  ? "leaving"
                        : e.place == engine_place::arriving ? "arriving"
                        : h->is_running(id)                 ? "running"
                        : trouble == errc::stale            ? "stale"
                                                            : "stopped";
    list.push_back({{"identity", id}, {"name", e.name}, {"type", e.type}, {"state", state}, {"to", e.to}});
    if (copy) list.back()["generation"] = copy->generation;
    if (trouble != errc::none) list.back()["reason"] = trouble.detail;
  }
  return json{{"engines", list}};
}

control_result engine_keys(guarded_engines& engines, control_request& r) {
  const auto name = r.in.required_text("engine"), prefix = r.in.text("prefix"), after = r.in.text("after");
  HANSE_CHECK(r.check());
  const auto h = engines.lock();
  HANSE_TRY(const auto e, record_of(*h, name));
  HANSE_TRY(const auto values,
            stored_values(h->node(), e.id, prefix, after.empty() ? after : after + '\0', engine_keys_per_page));
  json answer{{"keys", json::array()}};
  for (const auto& [key, value] : values) answer["keys"].push_back({{"key", key}, {"bytes", value.size()}});
  if (values.size() == engine_keys_per_page) answer["continue_after"] = values.back().key;
  return answer;
}

control_result engine_get(guarded_engines& engines, control_request& r) {
  const auto name = r.in.required_text("engine"), key = r.in.text("key");
  HANSE_CHECK(r.check());
  const auto h = engines.lock();
  HANSE_TRY(const auto e, record_of(*h, name));
  HANSE_TRY(const auto values, stored_values(h->node(), e.id, key, "", 1));
  if (values.empty() || values.front().key != key)
    return error{errc::not_found, name + " has no value at " + key + "; see `hanse engine keys " + name + '`'};
  HANSE_TRY(auto value, body_to_json(values.front().value));
  return json{{"key", key}, {"value", std::move(value)}};
}

control_result engine_set_aside(guarded_engines& engines, control_request& r) {
  const auto name = r.in.required_text("engine");
  const auto after = r.in.number("after", 0, wire_number_max, 0);
  HANSE_CHECK(r.check());
  const auto h = engines.lock();
  HANSE_TRY(const auto e, record_of(*h, name));
  return list_failed_messages(h->node(), e.id, after);
}

/// `list` is list_objects or list_object_states.
control_result list_page_of_objects(guarded_engines& engines, control_request& r, const auto& list) {
  const auto name = r.in.required_text("engine"), prefix = r.in.text("prefix");
  const auto after = r.in.has("after") ? std::optional{r.in.text("after")} : std::nullopt;
  HANSE_CHECK(r.check());
  const auto h = engines.lock();
  HANSE_TRY(const auto e, record_of(*h, name));
  return list(h->node(), e.id, prefix, after);
}

control_result engine_objects(guarded_engines& engines, control_request& r) {
  return list_page_of_objects(engines, r, list_objects);
}

control_result engine_states(guarded_engines& engines, control_request& r) {
  const auto with_digests = r.in.flag("digests");
  return list_page_of_objects(engines, r, [&](auto&... page) { return list_object_states(page..., with_digests); });
}

control_result engine_set_states(guarded_engines& engines, control_request& r) {
  const auto name = r.in.required_text("engine");
  const auto has_more = r.in.flag("more"), is_forced = r.in.flag("force");
  const auto number = r.in.number("import", 0, wire_number_max, 0);
  const auto age_ms = r.in.number("age_ms", 0, wire_number_max, 0);
  std::vector<imported_state> part;
  r.in.each("states", [&](object_reader& item) {
    auto key = item.text("key");
    auto state = from_hex(item.required_text("msgpack"));
    if (!state || !check_values(*state)) return item.problem("msgpack", "expected a value in hexadecimal msgpack");
    const auto digest = from_hex(item.text("digest"));
    if (!digest) return item.problem("digest", "expected hexadecimal digits");
    part.push_back({{std::move(key), *std::move(state)}, std::string{as_text(*digest)}});
  });
  HANSE_CHECK(r.check());
  auto h = engines.lock();
  HANSE_TRY(const auto e, record_of(*h, name));
  auto& host = h->node();
  const auto now = host.services().now_ms();
  HANSE_TRY(auto states, h->state_imports().take(e.id, number, now));
  std::ranges::move(part, std::back_inserter(states));
  if (has_more) return json{{"import", h->state_imports().keep(e.id, std::move(states), now)}};
  h.reset(); // a change waits for the end of the engine's open turn
  const auto count = states.size();
  HANSE_TRY(const auto done, import_states(host, e.id, std::move(states), age_ms, is_forced));
  json answer{{"written", count}};
  if (!done.replaced.empty()) answer["replaced"] = done.replaced.string();
  if (!done.misfit.empty()) answer["misfit"] = done.misfit;
  return answer;
}

control_result engine_waiting(guarded_engines& engines, control_request& r) {
  const auto name = r.in.required_text("engine");
  const auto after = r.in.number("after", 0, wire_number_max, 0);
  HANSE_CHECK(r.check());
  const auto h = engines.lock();
  HANSE_TRY(const auto e, record_of(*h, name));
  return list_conversations(h->node(), e.id, after);
}

control_result engine_object(guarded_engines& engines, control_request& r) {
  const auto name = r.in.required_text("engine"), key = r.in.text("key");
  const auto ends_waiting = r.in.flag("end_waiting"), erases = r.in.flag("erase");
  HANSE_CHECK(r.check());
  auto h = engines.lock();
  HANSE_TRY(const auto e, record_of(*h, name));
  auto& host = h->node();
  h.reset(); // a change waits for the end of the engine's open turn
  return show_object(host, e.id, key, ends_waiting, erases);
}

/// `Decide` is send_again or drop_given_up.
template <auto Decide>
control_result decide_on_given_up(guarded_engines& engines, control_request& r) {
  const auto name = r.in.required_text("engine");
  const auto number = r.in.number("number", 0, wire_number_max, 0);
  HANSE_CHECK(r.check());
  auto h = engines.lock();
  HANSE_TRY(const auto e, record_of(*h, name));
  auto& host = h->node();
  h.reset(); // it may wait for the end of the engine's open turn
  HANSE_CHECK(Decide(host, e.id, number));
  return json{{"name", e.name}, {"identity", e.id}};
}

} // namespace

command_table engine_commands(const node_parts& n, guarded_engines& engines) {
  return {{"spawn_engine", command_of(spawn_engine, n, engines)},
          {"stop_engine", command_of(stop_engine, engines)},
          {"rekey_engine", command_of(rekey, engines)},
          {"delete_engine", command_of(delete_engine, engines)},
          {"stored_engines", command_of(list_stored_engines, engines)},
          {"engine_keys", command_of(engine_keys, engines)},
          {"engine_get", command_of(engine_get, engines)},
          {"engine_objects", command_of(engine_objects, engines)},
          {"engine_states", command_of(engine_states, engines)},
          {"engine_set_states", command_of(engine_set_states, engines)},
          {"engine_waiting", command_of(engine_waiting, engines)},
          {"engine_object", command_of(engine_object, engines)},
          {"engine_set_aside", command_of(engine_set_aside, engines)},
          {"engine_retry", command_of(decide_on_given_up<send_again>, engines)},
          {"engine_drop", command_of(decide_on_given_up<drop_given_up>, engines)}};
}

} // namespace hanse::app
