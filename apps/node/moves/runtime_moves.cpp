#include "hanse/node/moves/runtime_moves.hpp"

#include "hanse/actors/base/internal/ask.hpp"
#include "hanse/actors/durable/internal/copies.hpp"
#include "hanse/actors/durable/internal/durable_engines.hpp"
#include "hanse/actors/engine/proxies.hpp"
#include "hanse/actors/engine_copies.hpp"
#include "hanse/actors/engine_data.hpp"
#include "hanse/actors/operation.hpp"
#include "hanse/control/engine_file.hpp"
#include "hanse/control/tasks/tasks.hpp"
#include "hanse/node/commands/names.hpp"
#include "hanse/node/commands/runtime_commands.hpp"
#include "hanse/node/config/access_config.hpp"
#include "hanse/node/migrations/old_default_rule.hpp"
#include "hanse/node/migrations/old_moves.hpp"
#include "hanse/node/moves/staged_restore.hpp"
#include "hanse/node/objects/remembered_exports.hpp"
#include "hanse/protocols/routing/peer_book.hpp"
#include "hanse/protocols/turn/internal/turn_machine.hpp"
#include "hanse/text/text_file.hpp"

namespace hanse::app {

using nlohmann::json;
namespace fs = std::filesystem;

namespace {

constexpr time_ms move_timeout_ms = 30'000; ///< for the handlers of an engine that is about to leave

/// An engine on its way, without its data.
struct exported_engine {
  engine_record engine;
  key_pair key;
  bool has_data = false;
  bool has_only_keys = false; ///< it has no data, and its idempotency keys travel in the data's place
  peer_book::grant_list grants = {};

  streamed_rows rows() const { return has_only_keys ? streamed_rows::idempotency_keys : streamed_rows::data; }
};

/// Format 2 says that a stream of rows follows.
json describe_export(const exported_engine& x) {
  auto j = settings_of(x.engine);
  j.update({{"hanse-engine", x.has_data || x.has_only_keys ? 2 : 1},
            {"identity", x.engine.id},
            {"advert_version", x.engine.version},
            {"seed", x.key.with_seed([](auto view) { return to_hex(view); })}});
  if (!x.engine.secret_hash.empty()) j["secret_hash"] = x.engine.secret_hash;
  for (const auto& [party, handlers] : x.grants) j["grants"][to_string(party)] = handlers;
  if (x.has_only_keys) j["only_idempotency_keys"] = true;
  return j;
}

expected<exported_engine> parse_export(const json& j) try {
  const auto format = j.is_object() ? j.value("hanse-engine", 0) : 0;
  if (format < 1) return error{errc::bad_value, "this is not an exported engine"};
  if (format > 2) return error{errc::bad_version, "a later release has exported this engine; upgrade this node"};
  HANSE_TRY(const auto seed, from_hex(j.at("seed").get<std::string>()));
  if (seed.size() != 32) return error{errc::bad_value, "the seed has 32 bytes"};
  const bool has_only_keys = j.value("only_idempotency_keys", false);
  exported_engine x{
      {}, key_pair::from_seed(std::span<const std::byte, 32>{seed}), format == 2 && !has_only_keys, has_only_keys};
  auto& e = x.engine;
  e.id = x.key.identity();
  if (to_string(e.id) != j.at("identity").get<std::string>())
    return error{errc::bad_checksum, "the key does not belong to the identity"};
  j.at("advert_version").get_to(e.version);
  HANSE_CHECK(read_settings(j, e));
  e.secret_hash = j.value("secret_hash", "");
  for (const auto& [text, handlers] : j.value("grants", std::map<std::string, std::vector<std::string>>{})) {
    HANSE_TRY(const auto party, identity::parse(text));
    x.grants[party] = handlers;
  }
  if (e.name.find('/') != e.name.npos) return error{errc::bad_value, "an engine's name has no \"/\""};
  return x;
} catch (const json::exception& x) { // thrown if a key is missing or has another type
  return error{errc::bad_value, x.what()};
}

/// Lets the node be its own client, for requests that name a file.
node_asker own_asker(control_backend& own, const node_life& life) {
  return [&own, &life](const json& request) -> control_result {
    if (life.is_ending() && request.contains("part")) return error{errc::cancelled, "the node is stopping"};
    return own.answer(to_line(request));
  };
}

/// Reads the passphrase of a `file` that the node opens itself.
expected<std::optional<secret_bytes>> passphrase_of_file(const std::optional<bytes>& given, const fs::path& file) {
  if (!given) return std::optional<secret_bytes>{};
  if (given->empty()) return error{errc::bad_value, "passphrase: it must not be empty"};
  if (file.empty()) return error{errc::bad_value, "passphrase: only a file has one"};
  return std::optional{to_secret(as_text(*given))};
}

// --- from this node ---

expected<exported_engine> prepare_export(engine_host& h, const engine_record& e) {
  HANSE_TRY(auto key, h.keys().key_of(e));
  HANSE_TRY(const auto has_data, has_engine_data(h.node(), e.id));
  if (has_data) return exported_engine{e, std::move(key), true};
  HANSE_TRY(const auto keys, read_idempotency_keys(h.node(), e.id));
  return exported_engine{e, std::move(key), false, !keys.empty()};
}

/// Returns the record of an engine that can leave, by its name or identity.
expected<engine_record> record_for_export(engine_host& h, const std::string& name) {
  const auto running = local_engine(h.node(), name);
  HANSE_TRY(const auto e, running ? h.records().find(running->id).value_or(engine_record{}) : h.records().find(name));
  if (e.place != engine_place::here) return cannot_run(e);
  if (e.key_file.empty() && e.type.empty())
    return error{errc::bad_value, "only engines of a registered type and durable engines of programs can be exported"};
  HANSE_TRY(const auto children, stored_children(h.node(), e.id));
  if (children.empty()) return e;
  return error{errc::bad_value, e.name + " has spawned the durable engine " + to_string(children.front()) +
                                    ", whose data would stay behind; delete that engine first"};
}

error still_busy() {
  return {errc::queue_full, "the engine's handlers still run, so it stays here; try again when it is less busy"};
}

/// Waits until the actor of a plain engine has handled the messages that it has now, or has ended.
expected<unit> await_mailbox(node& host, const caf::actor& actor) {
  caf::scoped_actor self{host.core()->system};
  const auto timeout = std::chrono::milliseconds{move_timeout_ms};
  auto probe = compat::request(self.ptr(), actor, timeout, caf::sys_atom_v, caf::get_atom_v, std::string{"info"});
  return internal::receive<unit>(*host.core(), self, std::move(probe)).code() == errc::timed_out ? still_busy() : ok();
}

/// Returns the actor of a running engine, unless it is durable or runs in a program.
caf::actor plain_actor_of(node& host, const identity& engine) {
  const auto e = local_engine(host, to_string(engine));
  if (!e || e->is_durable || e->is_in_program) return nullptr;
  return caf::actor_cast<caf::actor>(e->engine.as<caf::strong_actor_ptr>());
}

/// Stops an engine and calls `hand_over`. If that fails while the engine is still `here`, it runs again.
expected<left_engine> stop_for_export(engine_host& h, const std::string& name,
                                      const std::function<expected<left_engine>(exported_engine&)>& hand_over) {
  HANSE_TRY(auto e, record_for_export(h, name));
  auto& host = h.node();
  await_fencing(host);
  const bool was_running = h.is_running(e.id);
  auto stopped = ok();
  if (was_running) {
    // Otherwise the handler would still run here when the next node gives it the same message.
    if (const auto paused = internal::pause_between_turns(*host.core(), e.id, move_timeout_ms);
        paused.code() == errc::timed_out)
      return still_busy();
    const auto plain = plain_actor_of(host, e.id);
    if (plain) HANSE_CHECK(await_mailbox(host, plain)); // while its answers can still leave
    HANSE_TRY(const auto released, host.release(e.id, true));
    e.version = released.advert_version;
    if (plain) {
      caf::anon_send_exit(plain, caf::exit_reason::kill);
      stopped = await_mailbox(host, plain);
    }
  } else {
    HANSE_TRY(const auto copy, copy_of(host, e.id));
    if (copy.stopped.code != errc::none) return copy.stopped;
    e.version = next_advert_version(e.version, host.services().now_ms());
  }
  auto exported = stopped ? prepare_export(h, e) : stopped.error();
  auto answer = exported ? hand_over(*exported) : exported.error();
  if (!answer && was_running && !e.type.empty() && h.records().find(e.id)->place == engine_place::here)
    HANSE_CHECK(h.run(e));
  return answer;
}

/// Spells out what the engine's rule takes from this node, so that the engine admits the same parties at its next one.
expected<unit> detach_rule(node& host, exported_engine& x) {
  const auto& core = *host.core();
  auto& rules = x.engine.access;
  if (!rules.callers && x.engine.type != "echo") rules.callers = default_rule(core.default_callers, x.engine.serves);
  auto added = core.peers->added();
  HANSE_TRY(const auto peers, host.peers());
  for (const auto& p : peers)
    if (p.kind == peer_kind::added && !p.is_added) added.push_back(p.id); // a node of an experiment
  added.push_back(host.id());
  const auto detach = [&](caller_set& set) {
    std::erase_if(set.identities, [&](const identity& id) {
      const auto node = operate::host_of(host, id);
      return core.services->expelled->covers(node, {}) || (set.is_default && core.peers->is_forgotten(node));
    });
    if (std::exchange(set.has_added_peers, false)) set.identities.append_range(added);
  };
  if (rules.callers) detach(*rules.callers);
  for (auto& [handler, set] : rules.handler_callers) detach(set);
  x.grants = core.peers->grants_of(x.engine.id);
  return ok();
}

expected<left_engine> answer_with_engine(engine_host& h, exported_engine x, bool is_repeated) {
  HANSE_CHECK(detach_rule(h.node(), x));
  const auto& passphrase = h.keys().passphrase();
  left_engine answer{{x.engine.id, x.engine.name}};
  answer.engine = describe_export(x);
  answer.kept = x.engine.place == engine_place::leaving;
  answer.has_passphrase = passphrase.has_value();
  answer.repeated = is_repeated;
  if (passphrase && x.engine.to == leaving_for_file) {
    HANSE_TRY(answer.encrypted, with_encrypted_key(*answer.engine, *passphrase));
  }
  return answer;
}

/// Stops an engine, and writes it to a file of mode 0600 or into the answer. In the second case, the node keeps it
/// until `finish_export`.
expected<left_engine> export_engine(guarded_engines& engines, control_backend& own, const node_life& life,
                                    const export_engine_request& r) {
  if (!r.temporary.empty() && !r.temporary.filename().string().starts_with(".hanse-"))
    return error{errc::bad_value, "temporary: the node may remove this file, so its name must begin with .hanse-"};
  if (r.file.empty() && r.to.empty()) return error{errc::bad_value, R"(expected either "to" or "file")"};
  HANSE_TRY(const auto passphrase, passphrase_of_file(r.passphrase, r.file));
  if (!r.file.empty()) return export_engine_to(own_asker(own, life), r.engine, r.file, passphrase);
  const auto h = engines.lock();
  if (auto e = h->records().find(r.engine); e && e->place == engine_place::leaving) {
    if (e->to != r.to) return cannot_run(*e);
    e->file = e->temporary = fs::path{}; // the earlier attempt may have left a file, so a restart must undo neither
    HANSE_CHECK(h->records().save(*e));
    HANSE_TRY(const auto x, prepare_export(*h, *e));
    return answer_with_engine(*h, x, true);
  }
  return stop_for_export(*h, r.engine, [&](exported_engine& x) -> expected<left_engine> {
    x.engine.place = engine_place::leaving;
    x.engine.to = r.to;
    if (r.to == leaving_for_file) x.engine.temporary = r.temporary;
    HANSE_CHECK(h->records().save(x.engine));
    return answer_with_engine(*h, x, false);
  });
}

/// Returns the record of an engine that is leaving by the move `x`.
std::optional<engine_record> leaving_by(engine_host& h, const exported_engine& x) {
  auto e = h.records().find(x.engine.id);
  if (!e || e->place != engine_place::leaving || e->version != x.engine.version) return std::nullopt;
  return e;
}

error not_leaving(const exported_engine& x) {
  return {errc::stale, x.engine.name + " is not leaving this node; see `hanse engine list`"};
}

expected<export_data_request::reply> export_data(guarded_engines& engines, const export_data_request& r) {
  HANSE_TRY(const auto x, parse_export(r.engine));
  const auto h = engines.lock();
  if (!leaving_by(*h, x)) return not_leaving(x);
  HANSE_TRY(auto* stream, h->exports().stream_for_part(h->node(), x.engine, x.rows(), r.part));
  HANSE_TRY(auto data, stream->next(move_part_bytes));
  return export_data_request::reply{std::move(data)};
}

/// Notes that the client is about to rename the temporary file of an export.
expected<empty_reply> name_export(guarded_engines& engines, const name_export_request& r) {
  HANSE_TRY(const auto x, parse_export(r.engine));
  const auto h = engines.lock();
  auto e = leaving_by(*h, x);
  if (!e) return not_leaving(x);
  if (!e->temporary.empty()) e->file = r.file;
  HANSE_CHECK(h->records().save(*e));
  return empty_reply{};
}

/// Forgets an engine that another node has imported.
expected<named_engine> finish_export(guarded_engines& engines, const finish_export_request& r) {
  HANSE_TRY(const auto x, parse_export(r.engine));
  const auto h = engines.lock();
  if (auto e = leaving_by(*h, x)) {
    e->place = engine_place::gone;
    e->file = e->temporary = fs::path{};
    HANSE_CHECK(h->records().save(*e));
    HANSE_CHECK(complete_move(*h, e->id));
  }
  return named_engine{x.engine.id, x.engine.name};
}

/// Starts an engine whose record says `here`, unless a program of its own runs it.
expected<started_engine> run_here(engine_host& h, const engine_record& e) {
  if (!e.type.empty() && !h.is_running(e.id)) HANSE_CHECK(h.run(e));
  auto answer = h.describe_running(e);
  if (e.type.empty()) answer.state = "stopped";
  return answer;
}

/// Runs an engine whose data is here, from now on.
expected<started_engine> take_back(engine_host& h, engine_record e) {
  e.place = engine_place::here;
  e.starts = !e.is_configured && !e.type.empty();
  e.to.clear();
  e.file = e.temporary = fs::path{};
  HANSE_CHECK(h.records().save(e));
  h.exports().erase(e.id);
  return run_here(h, e);
}

/// A plain engine of a program or of the configuration has no record.
expected<started_engine> end_waiting_of(engine_host& h, const std::string& name) {
  const auto& core = *h.node().core();
  const auto recorded = h.records().find(name);
  HANSE_TRY(const auto running, h.node().local_engines());
  const auto e = std::ranges::find_if(running, [&](const engine_entry& one) {
    return recorded ? one.id == recorded->id : one.name == name || to_string(one.id) == name;
  });
  if (e == running.end()) return recorded ? error{errc::engine_down, name + " does not run"} : recorded.error();
  if (e->is_durable) {
    HANSE_TRY(const auto retired, internal::retired_receivers_of(core, e->id));
    HANSE_TRY(auto held,
              internal::ask<std::vector<internal::missing_cause>>(core, core.router, list_missing_causes_atom_v));
    std::erase_if(held, [&e](const auto& missing) { return missing.engine != e->id || missing.is_seen_by_waiter; });
    HANSE_CHECK(internal::run_maintenance(
        core, e->id, [retired, held](auto& machine) { return machine.end_waiting(retired, held); }));
  }
  HANSE_CHECK(internal::ask<unit>(core, core.router, end_waiting_atom_v, e->id)); // last, or the engine would wait anew
  return started_engine{{e->id, e->name}};
}

/// Starts an engine that was stopped. With `force` or `take_over`, this copy wins against all others.
expected<started_engine> resume_engine(guarded_engines& engines, const resume_engine_request& r) {
  const auto h = engines.lock();
  if (r.end_waiting && (r.force || r.take_over))
    return error{errc::bad_value, "--end-waiting is for an engine that runs, so resume it first"};
  if (r.end_waiting) return end_waiting_of(*h, r.engine);
  HANSE_TRY(const auto e, h->records().find(r.engine));
  const bool is_leaving = e.place == engine_place::leaving;
  const bool takes_over = r.take_over || (is_leaving && r.force);
  if (e.place != engine_place::here && !(is_leaving && takes_over)) return cannot_run(e);
  if (!takes_over && e.type.empty())
    return error{errc::bad_value, e.name + " runs in a program of its own; start that"};
  if (!takes_over) return take_back(*h, e);
  HANSE_TRY(const auto generation, take_over(h->node(), e.id));
  HANSE_TRY(auto answer, take_back(*h, e));
  answer.generation = generation;
  return answer;
}

/// Replaces the data of an engine with rows from a backup. The engine runs until the last part has come.
expected<started_engine> restore_engine(guarded_engines& engines, restore_engine_request r) {
  const auto h = engines.lock();
  HANSE_TRY(const auto id, identity::parse(r.engine));
  auto& host = h->node();
  const auto e = h->records().find(id); // an engine that another one has spawned has no record
  if (e && e->place != engine_place::here) return cannot_run(*e);
  if (!e) {
    HANSE_TRY(const auto has_data, h->is_running(id) ? expected<bool>{true} : has_engine_data(host, id));
    if (!has_data) return h->records().find(r.engine).error();
  }
  std::vector<key_value_write> rows;
  for (auto& row : r.rows) rows.push_back({std::move(row.key), std::move(row.value)});
  HANSE_CHECK(stage_rows(host, id, r.part, std::move(rows)));
  if (!r.last) return started_engine{{id}};
  if (h->is_running(id)) HANSE_CHECK(host.release(id, true));
  HANSE_TRY(const auto generation, restore_staged_rows(host, id));
  started_engine answer{{id}, {}, "stopped"};
  if (e) {
    HANSE_TRY(answer, take_back(*h, *e));
  }
  answer.generation = generation;
  return answer;
}

// --- to this node ---

/// Returns the record with which `x` arrives. Refuses a copy from before the engine's last move that this node knows.
/// A file without data can be used again, because it has nothing that could be out of date. A copy that takes over is
/// refused only if its data would replace that of an engine which is leaving.
expected<engine_record> record_for_arrival(engine_host& h, const exported_engine& x, bool is_file,
                                           bool takes_over = false) {
  auto e = h.records().find(x.engine.id).value_or(engine_record{});
  const auto version = x.engine.version;
  if (e.id && e.place == engine_place::here)
    return error{errc::already_exists, e.name + " is on this node already; see `hanse engine list`"};
  const bool is_leaving = e.place == engine_place::leaving;
  const bool is_old = e.id && (version < e.version + is_leaving || version <= std::max(e.imported, e.refused));
  if (is_old && (is_leaving || !(takes_over || (is_file && !x.has_data))))
    return error{errc::stale,
                 "this copy of " + e.name + " is out of date; import the latest one, or see docs/guide/backups.md"};
  if (e.is_configured) {
    e.access = with_earlier_rules(e.access, x.engine.access);
  } else {
    const auto earlier = e.access; // a file may be older than the rules that the engine had here
    static_cast<engine_config&>(e) = x.engine;
    e.access = with_earlier_rules(x.engine.access, is_old ? earlier : access_rules{});
    e.secret_hash = x.engine.secret_hash;
    // A program finds its engine's key by the name.
    e.key_file = e.type.empty() ? h.keys().of_program(e.name) : h.keys().of_moved(x.engine.id);
  }
  HANSE_CHECK(keep_old_default_rule(h.node(), e)); // since 0.11, each export has a rule
  e.id = x.engine.id;
  e.place = engine_place::arriving;
  e.starts = !e.is_configured && !e.type.empty();
  e.version = version;
  e.to.clear();
  if (std::error_code ignored; e.type.empty() && fs::exists(e.key_file, ignored) && !h.keys().key_of(e))
    return error{errc::already_exists, "another engine of a program is called " + e.name + " on this node"};
  return e;
}

expected<unit> begin_arrival(engine_host& h, const engine_record& e, const key_pair& key) {
  HANSE_CHECK(h.records().save(e));
  h.exports().erase(e.id);
  HANSE_CHECK(erase_engine_data(h.node(), e.id));
  if (h.keys().key_of(e)) return ok();
  HANSE_CHECK(make_private_directory(e.key_file.parent_path()));
  HANSE_CHECK(h.keys().remove(e.key_file));
  HANSE_CHECK(h.keys().save(e.key_file, key, h.node().services().random()));
  return h.keys().remove(moved_note_of(e.key_file));
}

/// Records that an engine is here, and starts it. If it does not start, it is `arriving` again.
expected<started_engine> end_arrival(engine_host& h, const engine_record& arriving, bool takes_over) {
  HANSE_TRY(const auto generation, takes_over ? take_over(h.node(), arriving.id) : std::uint32_t{0});
  auto e = arriving;
  e.place = engine_place::here;
  e.imported = std::max(e.imported, e.version);
  HANSE_CHECK(h.records().save(e));
  auto started = run_here(h, e);
  if (!started) HANSE_CHECK(h.records().save(arriving));
  if (!started && started.error() == errc::stale) { // the data goes again, so there is nothing to resume
    const auto why = started.error().detail;
    return error{errc::stale,
                 why.substr(0, why.find(". ")) + ". If that one is lost, import this one with --take-over"};
  }
  if (const auto& callers = e.access.callers; started && callers && !callers->is_default && callers->domain &&
                                              h.node().core()->level_of(callers->domain, h.node().id()) == level_none)
    h.node().services().log(log_level::warning, "rule_names_foreign_domain",
                            {{"engine", e.name},
                             {"reason", "it takes calls from the members of " + to_string(callers->domain) +
                                            ", and refuses them all until this node joins that domain"}});
  if (started && takes_over) started->generation = generation;
  if (started) HANSE_CHECK(remove_export_note(h, e));
  return started;
}

expected<empty_reply> import_data(guarded_engines& engines, const import_data_request& r) {
  HANSE_TRY(const auto x, parse_export(r.engine));
  const auto h = engines.lock();
  if (leaving_by(*h, x)) return empty_reply{}; // its data is still here, and `import_engine` takes it back
  if (x.has_only_keys) {                       // they do no harm if the engine never arrives, so they need no record
    HANSE_TRY(auto* keys, h->imports().stream_for_part(h->node(), x.engine, x.rows(), r.part));
    HANSE_CHECK(keys->add(r.data));
    return empty_reply{};
  }
  HANSE_TRY(const auto e, record_for_arrival(*h, x, false, r.take_over));
  if (r.part == 0) HANSE_CHECK(begin_arrival(*h, e, x.key));
  HANSE_TRY(auto* stream, h->imports().stream_for_part(h->node(), e, x.rows(), r.part));
  const auto added = stream->add(r.data);
  if (!added) HANSE_CHECK(complete_move(*h, e.id));
  HANSE_CHECK(added);
  return empty_reply{};
}

/// Starts the engine in the answer to `export_engine`, whose data has come before.
expected<started_engine> start_imported(guarded_engines& engines, const import_engine_request& r) {
  const auto h = engines.lock();
  HANSE_TRY(const auto x, parse_export(r.engine.value_or(json{})));
  if (const auto e = leaving_by(*h, x)) return take_back(*h, *e);
  if (const auto e = h->records().find(x.engine.id); e && e->place == engine_place::here && !x.has_data)
    return take_back(*h, *e);
  const bool is_file =
      r.from_file || (x.has_only_keys && !r.source.empty()); // clients take such a file for one with data
  HANSE_TRY(auto e, record_for_arrival(*h, x, is_file, r.take_over));
  e.file = r.source;
  const auto* stream = h->imports().find(e);
  if (x.has_data && stream == nullptr)
    return error{errc::truncated, "the data of " + e.name + " is incomplete; move it, or import a whole file"};
  if (x.has_only_keys && stream != nullptr) HANSE_CHECK(stream->finish());
  for (const auto& [party, handlers] : x.grants)
    HANSE_CHECK(internal::grant(*h->node().core(), e.id, party, handlers, true));
  const auto stored = x.has_data ? stream->finish() : begin_arrival(*h, e, x.key);
  auto answer = stored ? end_arrival(*h, e, r.take_over) : stored.error();
  HANSE_CHECK(complete_move(*h, e.id));
  return answer;
}

/// Starts an exported engine, from a file or from the answer to `export_engine`. The file is removed.
expected<arrived_engine> import_engine(guarded_engines& engines, control_backend& own, const node_life& life,
                                       const import_engine_request& r) {
  HANSE_TRY(const auto passphrase, passphrase_of_file(r.passphrase, r.file));
  const auto source_of_passphrase = [&passphrase]() -> expected<secret_bytes> {
    if (passphrase) return *passphrase;
    return error{errc::wrong_passphrase, "the engine was exported with a passphrase"};
  };
  if (!r.file.empty()) return import_engine_from(own_asker(own, life), r.file, r.take_over, source_of_passphrase);
  HANSE_TRY(auto started, start_imported(engines, r));
  return arrived_engine{std::move(started)};
}

/// Says whether a move has ended here. If not, it never will, so its source may take the engine back.
expected<cancel_import_request::reply> cancel_import(guarded_engines& engines, const cancel_import_request& r) {
  HANSE_TRY(const auto x, parse_export(r.engine));
  const auto h = engines.lock();
  auto unknown = x.engine;
  unknown.place = engine_place::gone;
  auto e = h->records().find(x.engine.id).value_or(unknown);
  if (e.imported >= x.engine.version) return cancel_import_request::reply{true};
  e.refused = std::max(e.refused, x.engine.version);
  HANSE_CHECK(h->records().save(e));
  if (e.version == x.engine.version) HANSE_CHECK(complete_move(*h, e.id));
  return cancel_import_request::reply{false};
}

/// Removes the key of an engine that has left. A note takes its place if the name must not start a new engine.
expected<unit> remove_key_of(engine_host& h, const engine_record& e) {
  const auto moved = h.keys().of_moved(e.id);
  const auto has_taken_file = [&](const auto& other) { return other.first != e.id && other.second.key_file == moved; };
  if (std::ranges::any_of(h.records().all(), has_taken_file)) return ok(); // a crash has interrupted its rekey
  HANSE_CHECK(h.keys().remove(moved));
  if (!h.records().contains(e.key_file) || !h.keys().key_of(e)) return ok();
  if (e.is_configured || e.type.empty()) HANSE_CHECK(h.keys().note_moved(e.key_file, e.id));
  return h.keys().remove(e.key_file);
}

/// Decides an export to a file that a crash has interrupted. The client renames its temporary file only after
/// `name_export`, and cannot once that is removed. If the node sees neither file, the engine stays `leaving`.
engine_place place_after_export(const engine_record& e) {
  std::error_code ignored;
  if (fs::remove(e.temporary, ignored) || e.file.empty()) return engine_place::here;
  return is_export_of(e.file, e.id, e.version) && sync_tree(e.file) ? engine_place::gone : engine_place::leaving;
}

} // namespace

command_table move_commands(guarded_engines& engines, control_backend& own, const node_life& life) {
  return {serve<export_engine_request>(export_engine, engines, own, life),
          serve<import_engine_request>(import_engine, engines, own, life),
          serve<export_data_request>(export_data, engines),
          serve<name_export_request>(name_export, engines),
          serve<finish_export_request>(finish_export, engines),
          serve<import_data_request>(import_data, engines),
          serve<cancel_import_request>(cancel_import, engines),
          serve<resume_engine_request>(resume_engine, engines),
          serve<restore_engine_request>(restore_engine, engines)};
}

void await_fencing(node& host) {
  const auto deadline = steady_now() + std::chrono::milliseconds{move_timeout_ms};
  const auto is_over = [&] { return !host.services().is_unheard || steady_now() >= deadline; };
  if (auto* time = virtual_time::current(); time && !is_over()) time->wait(is_over, deadline);
  while (!is_over()) std::this_thread::sleep_for(std::chrono::milliseconds{10});
}

expected<unit> complete_move(engine_host& h, const identity& engine) {
  auto found = h.records().find(engine);
  if (!found) return ok();
  auto& e = *found;
  h.imports().erase(engine);
  if (e.place == engine_place::here && e.file.empty() && e.temporary.empty()) return ok(); // no move has begun
  if (e.place == engine_place::leaving && !e.temporary.empty()) {
    e.place = place_after_export(e);
    if (e.place != engine_place::leaving) e.to.clear();
  } else if (e.place == engine_place::here && e.temporary.empty() && is_export_of(e.file, e.id, e.version)) {
    // The client removes it if the node may not.
    (void)remove_file(e.file);
  } else if (!e.temporary.empty()) {
    HANSE_CHECK(complete_move_of_0_3(h, e));
  }
  e.file = e.temporary = fs::path{};
  if (e.place == engine_place::arriving) e.place = engine_place::gone;
  HANSE_CHECK(h.records().save(e));
  if (e.place != engine_place::gone) return ok();
  h.exports().erase(engine);
  HANSE_CHECK(remove_key_of(h, e));
  forget_exports(h.node(), engine);
  return erase_engine_data(h.node(), engine);
}

expected<unit> store_exported_engine(engine_host& h, const std::string& text) {
  HANSE_TRY(const auto x, parse_export(json::parse(text, nullptr, false)));
  auto e = record_for_arrival(h, x, true);
  if (!e) return ok(); // the engine is here already
  HANSE_CHECK(begin_arrival(h, *e, x.key));
  e->place = engine_place::here;
  return h.records().save(*e);
}

} // namespace hanse::app
