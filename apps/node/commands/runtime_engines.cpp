// The control commands that start, stop, show and delete engines.
#include "hanse/actors/base/services.hpp"
#include "hanse/actors/engine_copies.hpp"
#include "hanse/actors/engine_data.hpp"
#include "hanse/actors/name_bindings.hpp"
#include "hanse/actors/operation.hpp"
#include "hanse/node/commands/names.hpp"
#include "hanse/node/commands/runtime_access.hpp"
#include "hanse/node/commands/runtime_commands.hpp"
#include "hanse/node/config/access_config.hpp"
#include "hanse/node/hosting/engine_rekeying.hpp"
#include "hanse/node/migrations/old_moves.hpp"
#include "hanse/node/moves/runtime_moves.hpp"
#include "hanse/node/objects/failed_messages.hpp"
#include "hanse/node/objects/object_reports.hpp"
#include "hanse/text/json/body_text.hpp"

namespace hanse::app {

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
    HANSE_CHECK(operate::end_with_last_answers(h.node(), e.id, signer));
    if (spread_of(h.node(), e.id)) h.deleted_siblings().insert(e.id);
  }
  e.place = engine_place::gone;
  HANSE_CHECK(h.records().save(e));
  const auto children = stored_children(h.node(), e.id); // a damaged list must not keep the engine from going
  for (const auto& child : children ? *children : std::vector<identity>{}) {
    HANSE_TRY(const auto record, record_of(h, to_string(child)));
    if (record.place == engine_place::here && !record.is_configured)
      HANSE_CHECK(delete_for_good(h, record, operate::key_of_child(h.node(), e.id, child)));
  }
  HANSE_CHECK(complete_move(h, e.id));
  forget_replaced_states(h.node(), e.id);
  if (moved_engine_of(e.key_file) == e.id) HANSE_CHECK(h.keys().remove(moved_note_of(e.key_file)));
  HANSE_CHECK(remove_key_left_by_0_3(h, e));
  unbind_names(h.node(), e.id);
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
  if (known || has_new_key) HANSE_CHECK(h.keys().remove(key_file));
  HANSE_CHECK(h.keys().remove(moved_note_of(key_file)));
  HANSE_TRY(const auto key, h.keys().load_or_create(key_file, h.node().services().random()));
  e.id = key.identity();
  e.key_file = key_file;
  if (!e.type.empty()) HANSE_CHECK(h.records().save(e));
  return e;
}

/// The settings are read as those of a configured engine are, so that both follow the same rules.
expected<started_engine> spawn_engine(const node_parts& n, guarded_engines& engines, const spawn_engine_request& r,
                                      control_request& context) {
  engine_config wanted;
  read_engine_settings(context.in, wanted);
  wanted.access = read_access_rules(context.in, [&n](const std::string& domain) { return resolve_domain(n, domain); });
  if (const auto& problems = context.in.problems(); !problems.empty())
    return error{errc::bad_value, problems.to_error().detail};
  for (const auto& d : r.serves) {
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
  HANSE_TRY(const auto before, record_for_name(*h, wanted.name, r.new_key));
  wanted.key_file = before.key_file;
  const auto rules_given = wanted.access.handler_callers.size();
  wanted.access = h->keep_rules(before.id, wanted);
  auto e = before;
  static_cast<engine_config&>(e) = wanted;
  e.starts = !e.is_configured;
  const bool was_running = h->is_running(e.id);
  if (was_running && settings_of(wanted) == settings_of(before)) return h->describe_running(e);
  HANSE_CHECK(h->records().save(e)); // before the engine can store anything
  if (was_running) HANSE_CHECK(h->release_when_idle(e.id, true));
  const auto started = h->run(e);
  if (started) return h->describe_running(e);
  HANSE_CHECK(before.type.empty() ? h->records().remove(e.id) : h->records().save(before));
  if (!had_key && before.type.empty()) HANSE_CHECK(h->keys().remove(key_file));
  if (was_running) HANSE_CHECK(h->run(before));
  if (started.error() == errc::bad_config && wanted.access.handler_callers.size() > rules_given)
    return error{errc::bad_config, started.error().detail +
                                       ". The engine has kept its earlier rules; to end the rule " +
                                       "of a handler, give it {\"anybody\": true}"};
  return started.error();
}

/// Stops an engine, and keeps its key and data. Unless it is configured, it stays stopped when the node starts again.
expected<named_engine> stop_engine(guarded_engines& engines, const stop_engine_request& r) {
  const auto h = engines.lock();
  HANSE_TRY(const auto entry, local_engine(h->node(), r.engine));
  if (auto e = h->records().find(entry.id)) {
    e->starts = false;
    HANSE_CHECK(h->records().save(*e));
  }
  // Senders keep their messages for a durable engine, as during a move.
  HANSE_TRY(const auto released, h->release_when_idle(entry.id, entry.is_durable));
  return named_engine{released.id, released.name};
}

expected<rekey_engine_request::reply> rekey(guarded_engines& engines, const rekey_engine_request& r) {
  const auto h = engines.lock();
  HANSE_TRY(const auto before, h->records().find(r.engine));
  const bool was_running = h->is_running(before.id);
  // Callers may place objects with `engine_for` without any resharding, and only they know that.
  HANSE_TRY(const auto objects, object_keys(h->node(), before.id, {}, {}, 1));
  HANSE_TRY(const auto e, rekey_engine(*h, before, r.force));
  if (was_running) HANSE_CHECK(h->run(e));
  rekey_engine_request::reply answer{{e.id, e.name}};
  if (!r.force && !objects.empty()) answer.may_share_keys = true;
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
  for (const auto& sender : family) {
    const auto who = sender == e.id ? "the engine" : "its child " + to_string(sender);
    if (const auto receivers = await_own_messages(h.node(), sender, ending); !receivers.empty())
      return error{errc::permission_denied,
                   who + " has the only copy of undelivered messages, for example to " + to_string(*receivers.begin()) +
                       "; let it run until its receivers have them. `hanse engine delete --force` loses them"};
    if (has_dead_letter_to_others(h.node(), sender, ending))
      return error{errc::permission_denied,
                   who + " has the only copy of messages that it could not deliver; retry or drop what " +
                       "`hanse engine failed " + (sender == e.id ? e.name : to_string(sender)) +
                       "` lists. `hanse engine delete --force` loses them"};
  }
  return ok();
}

/// An engine confirms messages until it pauses, so only a look after that is final.
expected<unit> check_holds_no_messages(engine_host& h, const engine_record& e) {
  if (e.place != engine_place::here) return ok();
  HANSE_CHECK(check_has_delivered(h, e));
  if (!h.is_running(e.id) || !operate::stop_turns(h.node(), e.id)) return ok();
  auto delivered = check_has_delivered(h, e);
  if (delivered) return ok();
  HANSE_CHECK(h.node().release(e.id, true));
  if (!e.type.empty()) HANSE_CHECK(h.run(e));
  return delivered;
}

expected<named_engine> delete_engine(guarded_engines& engines, const delete_engine_request& r) {
  const auto h = engines.lock();
  HANSE_TRY(const auto e, record_of(*h, r.engine));
  if (e.is_configured)
    return error{errc::bad_value, "the configuration names " + e.name + "; remove it there and restart the node first"};
  operate::make_room_for_deleting(h->node());
  if (!r.force) HANSE_CHECK(check_holds_no_messages(*h, e));
  HANSE_CHECK(delete_for_good(*h, e));
  return named_engine{e.id, e.name};
}

expected<stored_engines_request::reply> list_stored_engines(const node_parts& n, guarded_engines& engines,
                                                            const stored_engines_request&) {
  HANSE_TRY(const auto name_of, namer_of(n));
  const auto h = engines.lock();
  std::vector<kept_engine> list;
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
    list.push_back({{id, e.name}, e.type, state, e.to});
    if (copy) list.back().generation = copy->generation;
    if (trouble != errc::none) list.back().reason = trouble.detail;
    if (e.place != engine_place::here) continue;
    if (const auto access = operate::access_of(*n.node, h->rules_of(e), id, e.serves))
      list.back().admits = rule_in_words(access->get(), name_of);
  }
  HANSE_TRY(const auto running, n.node->local_engines());
  for (const auto& e : running)
    if (!e.name.empty() && !std::ranges::contains(list, e.id, &kept_engine::id)) {
      list.push_back({{e.id, e.name}, e.type, "running"});
      list.back().admits = rule_in_words(e.access.get(), name_of);
      list.back().kept = false;
    }
  return stored_engines_request::reply{std::move(list)};
}

expected<engine_keys_request::reply> engine_keys(guarded_engines& engines, const engine_keys_request& r) {
  const auto h = engines.lock();
  HANSE_TRY(const auto e, record_of(*h, r.engine));
  HANSE_TRY(const auto values,
            stored_values(h->node(), e.id, r.prefix, r.after.empty() ? r.after : r.after + '\0', engine_keys_per_page));
  engine_keys_request::reply answer;
  for (const auto& [key, value] : values) answer.keys.push_back({key, value.size()});
  if (values.size() == engine_keys_per_page) answer.continue_after = values.back().key;
  return answer;
}

expected<engine_get_request::reply> engine_get(guarded_engines& engines, const engine_get_request& r) {
  const auto h = engines.lock();
  HANSE_TRY(const auto e, record_of(*h, r.engine));
  HANSE_TRY(const auto values, stored_values(h->node(), e.id, r.key, "", 1));
  if (values.empty() || values.front().key != r.key)
    return error{errc::not_found,
                 r.engine + " has no value at " + r.key + "; see `hanse engine keys " + r.engine + '`'};
  HANSE_TRY(auto value, body_to_json(values.front().value));
  return engine_get_request::reply{r.key, std::move(value)};
}

expected<engine_set_aside_request::reply> engine_set_aside(guarded_engines& engines,
                                                           const engine_set_aside_request& r) {
  const auto h = engines.lock();
  HANSE_TRY(const auto e, record_of(*h, r.engine));
  return list_failed_messages(h->node(), e.id, r.after);
}

expected<engine_objects_request::reply> engine_objects(guarded_engines& engines, const engine_objects_request& r) {
  const auto h = engines.lock();
  HANSE_TRY(const auto e, record_of(*h, r.engine));
  return list_objects(h->node(), e.id, r);
}

expected<engine_states_request::reply> engine_states(guarded_engines& engines, const engine_states_request& r) {
  const auto h = engines.lock();
  HANSE_TRY(const auto e, record_of(*h, r.engine));
  return list_object_states(h->node(), e.id, r);
}

expected<engine_set_states_request::reply> engine_set_states(guarded_engines& engines, engine_set_states_request r) {
  std::vector<imported_state> part;
  for (auto& given : r.states) {
    if (!check_values(given.msgpack))
      return error{errc::bad_value,
                   "states[" + std::to_string(part.size()) + "].msgpack: expected a value in MessagePack"};
    part.push_back(
        {{std::move(given.key), std::move(given.msgpack)}, given.digest ? std::string{as_text(*given.digest)} : ""});
  }
  auto h = engines.lock();
  HANSE_TRY(const auto e, record_of(*h, r.engine));
  auto& host = h->node();
  const auto now = host.services().now_ms();
  HANSE_TRY(auto states, h->state_imports().take(e.id, r.import_number, now));
  std::ranges::move(part, std::back_inserter(states));
  if (r.more) return engine_set_states_request::reply{h->state_imports().keep(e.id, std::move(states), now)};
  h.reset(); // a change waits for the end of the engine's open turn
  const auto count = states.size();
  HANSE_TRY(const auto done, import_states(host, e.id, std::move(states), r.age_ms, r.force));
  engine_set_states_request::reply answer{.written = count};
  if (!done.replaced.empty()) answer.replaced = done.replaced;
  if (!done.misfit.empty()) answer.misfit = done.misfit;
  return answer;
}

expected<engine_waiting_request::reply> engine_waiting(guarded_engines& engines, const engine_waiting_request& r) {
  const auto h = engines.lock();
  HANSE_TRY(const auto e, record_of(*h, r.engine));
  return list_conversations(h->node(), e.id, r.after);
}

expected<engine_object_request::reply> engine_object(guarded_engines& engines, const engine_object_request& r) {
  auto h = engines.lock();
  HANSE_TRY(const auto e, record_of(*h, r.engine));
  auto& host = h->node();
  h.reset(); // a change waits for the end of the engine's open turn
  return show_object(host, e.id, r);
}

/// Retries or drops a dead letter, or a record of events.
template <auto Decide>
expected<named_engine> decide_on_given_up(const node_parts& n, guarded_engines& engines,
                                          const numbered_dead_letter& r) {
  auto h = engines.lock();
  HANSE_TRY(const auto e, record_of(*h, r.engine));
  h.reset(); // it may wait for the end of the engine's open turn
  HANSE_CHECK(Decide(*n.node, e.id, r.number));
  return named_engine{e.id, e.name};
}

} // namespace

command_table engine_commands(const node_parts& n, guarded_engines& engines) {
  return {serve<spawn_engine_request>(spawn_engine, n, engines),
          serve<stop_engine_request>(stop_engine, engines),
          serve<rekey_engine_request>(rekey, engines),
          serve<delete_engine_request>(delete_engine, engines),
          serve<stored_engines_request>(list_stored_engines, n, engines),
          serve<engine_admits_request>(engine_admits, n),
          serve<engine_keys_request>(engine_keys, engines),
          serve<engine_get_request>(engine_get, engines),
          serve<engine_objects_request>(engine_objects, engines),
          serve<engine_states_request>(engine_states, engines),
          serve<engine_set_states_request>(engine_set_states, engines),
          serve<engine_waiting_request>(engine_waiting, engines),
          serve<engine_object_request>(engine_object, engines),
          serve<engine_set_aside_request>(engine_set_aside, engines),
          serve<engine_retry_request>(decide_on_given_up<send_again>, n, engines),
          serve<engine_drop_request>(decide_on_given_up<drop_given_up>, n, engines)};
}

} // namespace hanse::app
