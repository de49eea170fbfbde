#include "hanse/node/clients/runtime_clients.hpp"

#include "hanse/actors/operation.hpp"
#include "hanse/node/clients/client_lines.hpp"
#include "hanse/node/clients/plain_programs.hpp"
#include "hanse/node/clients/runtime_durable_clients.hpp"
#include "hanse/node/commands/names.hpp"
#include "hanse/node/config/access_config.hpp"
#include "hanse/text/text_file.hpp"

namespace hanse::app {

namespace {

constexpr std::size_t engine_secret_size_min = 16;

} // namespace

expected<dial_engine_request::reply> dial_engine(const node_parts& n, const dial_engine_request& request,
                                                 control_request& context) {
  HANSE_TRY(const auto where, parse_engine_address(request.address));
  if (context.is_program)
    HANSE_CHECK(operate::dial_for_program(*n.node, where));
  else
    HANSE_CHECK(operate::dial_engine(*n.node, request.address));
  return dial_engine_request::reply{where.engine};
}

expected<declared_engines_request::reply> declared_engines(const node_parts& n, const declared_engines_request&,
                                                           control_request&) {
  declared_engines_request::reply listed;
  for (const auto& e : operate::declared_engines(*n.node))
    listed.engines.push_back({e.name, e.protocol, e.id, e.peers ? e.peers->identities : std::vector<identity>{}});
  return listed;
}

expected<key_pair> program_engines::key_for(const std::string& name, byte_view seed) const {
  if (!seed.empty()) {
    auto key = key_pair::from_seed(seed.first<32>());
    if (key.identity() == parts_.node->id() || operate::hosted_engine(*parts_.node, key.identity()))
      return error{errc::already_exists, "an engine with this seed runs on this node"};
    if (const auto e = engines_.lock()->records().find(key.identity()))
      return error{errc::already_exists, "this seed is the key of the node's engine " + e->name};
    if (parts_.topics->report(key.identity())) return error{errc::already_exists, "this seed is the key of a topic"};
    return key;
  }
  if (name.empty()) {
    system_random random;
    return key_pair::generate(random);
  }
  if (local_engine(*parts_.node, name))
    return error{errc::already_exists,
                 "an engine called " + name + " runs on this node; to replace its program, ask to take it over"};
  const auto file = keys_.of_program(name);
  for (const auto& e : engines_.lock()->records().called(name))
    if (!e.type.empty())
      return error{errc::already_exists, "the node has an engine called " + name + ", which does not run; choose " +
                                             "another name, or run `hanse engine delete " + name + '`'};
  HANSE_CHECK(make_private_directory(file.parent_path()));
  const auto declared = operate::declared_engines(*parts_.node);
  const auto wanted = std::ranges::find_if(declared, [&name](const auto& e) { return e.name == name && e.id; });
  const auto is_not_its_key = [&] {
    return error{errc::bad_config, "the node's stack says that the engine " + name + " is " + to_string(wanted->id) +
                                       "; put the key of that identity into " + file.string()};
  };
  std::error_code unknown;
  if (wanted != declared.end() && !std::filesystem::exists(file, unknown)) return is_not_its_key();
  HANSE_TRY(auto key, keys_.load_or_create(file, parts_.node->services().random()));
  if (wanted != declared.end() && key.identity() != wanted->id) return is_not_its_key();
  return key;
}

namespace {

/// Waits while a move has taken an engine from its program. Returns whether the engine has stayed at this node.
bool returns_from_move(guarded_engines& engines, const node_life& life, const control_request& program,
                       const identity& engine, std::uint64_t version) {
  for (const auto end = steady_now() + std::chrono::minutes{1}; !life.is_ending() && steady_now() < end;) {
    const auto record = engines.lock()->records().find(engine);
    if (!record || record->version == version) return false;
    if (record->place != engine_place::leaving) return record->place == engine_place::here;
    if (const auto line = program.input(steady_now() + std::chrono::milliseconds{50});
        !line && line.error() != errc::timed_out)
      break;
  }
  return false;
}

/// Waits until `is_done`. Returns false if the program disconnects first.
bool stays_until(control_request& program, const std::function<bool()>& is_done) {
  while (!is_done())
    if (const auto line = program.input(steady_now() + std::chrono::milliseconds{2});
        !line && line.error() != errc::timed_out)
      return false;
  return true;
}

/// Returns false if the program disconnects while its predecessor can still go on.
bool take_over(program_engine& engine, control_request& program) {
  if (stays_until(program, [&engine] { return engine.successor.take(); })) return true;
  if (engine.successor.withdraw()) return false;
  while (!engine.successor.take()) sleep_for(std::chrono::milliseconds{2});
  return true;
}

/// Returns the error that ends the program. If its successor does not start, that error lets it run the engine again.
error hand_over(program_engine& engine, control_request& program) {
  engine.detach();
  engine.has_started = false;
  engine.successor.give();
  stays_until(program, [&engine] { return engine.has_started || engine.successor.has_ended(); });
  if (engine.has_started) return {errc::cancelled, "another program has taken the engine over"};
  return {errc::link_closed, "a program that was to take the engine over has failed; run the engine again"};
}

} // namespace

// The record lets the operator find the engine by its name while its program does not run.
expected<unit> program_engines::claim(engine_host& h, engine_entry& e, const access_rules& given,
                                      const std::string& secret, bool is_durable) const {
  const auto known = h.records().find(e.id);
  auto record = known.value_or(engine_record{});
  if (record.place != engine_place::here) return cannot_run(record);
  const auto hash =
      to_hex(blake2b_256({as_byte_view("hanse-engine-secret-v1"), e.id.wire(), as_byte_view(secret)}).view());
  if (!record.secret_hash.empty() && record.secret_hash != hash)
    return error{errc::permission_denied, "the engine " + e.name +
                                              " belongs to a program with another secret; choose " +
                                              "another name, or run `hanse engine delete " + e.name + '`'};
  if (!secret.empty()) record.secret_hash = hash;
  record.id = e.id;
  record.name = e.name;
  record.key_file = keys_.of_program(e.name);
  record.serves = e.serves;
  record.access = given;
  record.access = h.keep_rules(e.id, record);
  e.advert_version = record.version;
  HANSE_TRY(e.access, operate::access_of(*parts_.node, record.access, e.id, e.serves));
  if (known || is_durable || !secret.empty() || record.access != access_rules{}) HANSE_CHECK(h.records().save(record));
  return ok();
}

expected<std::shared_ptr<program_engine>> program_engines::find_running(const host_engine_request& request,
                                                                        const control_request& program) {
  std::erase_if(running_, [](const auto& named) { return named.second.expired(); });
  const auto found = running_.find(request.name);
  auto engine = request.take_over && found != running_.end() ? found->second.lock() : nullptr;
  if (!engine || engine->successor.has_ended()) return std::shared_ptr<program_engine>{};
  const auto record = engines_.lock()->records().find(engine->port->key.identity());
  if (program.is_program && (!record || record->secret_hash.empty()))
    return error{errc::permission_denied, "the engine " + request.name +
                                              " runs without a secret, so only a program at "
                                              "control.sock may take it over; stop its program, and give it a secret"};
  if (request.durable != (engine->port->turns != nullptr) || request.msgpack != engine->as_msgpack)
    return error{errc::bad_config, "a program takes an engine over only with the same \"durable\" and \"msgpack\"; "
                                   "stop the program of " +
                                       request.name + " first"};
  return engine;
}

expected<std::shared_ptr<program_engine>> program_engines::open(const host_engine_request& request,
                                                                const engine_entry& e) {
  engine_options options{.name = e.name, .key = e.key};
  if (request.store_quota_bytes) options.store_quota_bytes = *request.store_quota_bytes;
  HANSE_TRY(auto port, program_port::open(*parts_.node, options, request.durable));
  const bool lasts = !e.name.empty() || (!request.seed.empty() && !request.is_temporary);
  auto engine = request.durable ? make_durable_engine(parts_, std::move(port))
                                : make_plain_engine(parts_, std::move(port), request.msgpack, lasts);
  if (!e.name.empty()) running_[e.name] = engine;
  return engine;
}

expected<empty_reply> program_engines::host(const host_engine_request& request, control_request& r) {
  engine_entry e;
  e.takes_pieces = request.msgpack;
  // A name and the rules have the grammar of a configuration, so its reader checks them.
  if (!request.name.empty()) e.name = r.in.name("name");
  auto rules = read_access_rules(r.in, [this](const std::string& domain) { return resolve_domain(parts_, domain); });
  for (const auto& key : r.in.keys()) r.in.find(key); // the request has been read, so none of its keys is unknown
  for (const auto& text : request.protocols) {
    auto p = parse_protocol_id(text);
    if (!p)
      r.in.problem("protocols", "expected NAME/VERSION like \"echo/1.0\", found \"" + text + "\"");
    else if (is_node_protocol(*p))
      r.in.problem("protocols", p->name + " is spoken between nodes only");
    else
      e.protocols.push_back(*std::move(p));
  }
  const bool is_durable = request.durable;
  if (is_durable && (e.name.empty() || !request.msgpack))
    r.in.problem("durable", "a durable engine needs a name, by which it finds its data, and \"msgpack\": true");
  if (request.store_quota_bytes && !is_durable) r.in.problem("store_quota_bytes", "only a durable engine has a store");
  if (!request.seed.empty() && (request.seed.size() != 32 || !e.name.empty()))
    r.in.problem("seed", "expected 64 hexadecimal digits, for an engine without a name");
  if (request.take_over && e.name.empty()) r.in.problem("take_over", "only an engine with a name can be taken over");
  const auto secret = request.secret.value_or("");
  if (request.secret && (e.name.empty() || secret.size() < engine_secret_size_min))
    r.in.problem("secret", "expected at least " + std::to_string(engine_secret_size_min) +
                               " random characters, for an engine with a name");
  if (requires_secrets_ && !e.name.empty() && !request.secret)
    r.in.problem("secret", "this node requires one for an engine with a name; give the program a secret of its own, "
                           "in Python as secret=… or HANSE_ENGINE_SECRET");
  if (!r.input) r.in.problem("command", "an engine needs a connection that lasts; use the client socket, client.sock");
  HANSE_CHECK(r.check());
  for (const auto& domain : request.serves) {
    HANSE_TRY(e.serves.emplace_back(), resolve_domain(parts_, domain));
  }
  std::unique_lock one_at_a_time{names_mutex_};
  HANSE_TRY(auto engine, find_running(request, r));
  HANSE_TRY(e.key, engine ? engine->port->key : key_for(e.name, request.seed));
  e.id = e.key->identity();
  HANSE_CHECK(check(engine_advert{e.id, parts_.node->id(), 1, e.protocols, e.name}));
  auto records = engines_.lock();
  // A durable engine checks its rules in its first turn. If that fails, the rules from before stay.
  engine_config named;
  named.name = e.name;
  const auto restore_record = [this, id = e.id, rules = records->records().earlier_rules(e.id, named),
                               before = engine ? records->records().find(e.id) : std::nullopt, takes_over = !!engine] {
    const auto h = engines_.lock();
    auto record = h->records().find(id);
    if (!record || (record->access == rules && !takes_over)) return;
    record->access = rules;
    if (takes_over) record->secret_hash = before ? before->secret_hash : "";
    if (const auto saved = h->records().save(*record); !saved)
      parts_.node->services().log(log_level::error, "operation_failed", {{"reason", to_string(saved.error())}});
  };
  if (e.name.empty()) {
    HANSE_TRY(e.access, operate::access_of(*parts_.node, std::move(rules), e.id, e.serves));
  } else {
    HANSE_CHECK(claim(*records, e, rules, secret, is_durable));
  }
  const auto id = e.id;
  const auto version = e.advert_version;
  if (engine) {
    if (!engine->successor.ask())
      return error{errc::already_exists, "the engine " + e.name + " is ending or being taken over; try again"};
    records.reset(); // the last calls of the old program may need both locks
    one_at_a_time.unlock();
    if (!take_over(*engine, r)) {
      restore_record();
      return error{errc::cancelled, "the program has left before it could take the engine over"};
    }
    one_at_a_time.lock();
    records = engines_.lock();
  } else {
    auto opened = open(request, e);
    if (is_durable) records->note_start(id, opened ? ok() : opened.error());
    HANSE_TRY(engine, std::move(opened));
  }
  const auto attached = engine->attach(r, request, std::move(e));
  records.reset();
  one_at_a_time.unlock();
  const auto why = attached ? engine->run() : attached.error();
  if (!engine->has_started) restore_record();
  if (!engine->successor.end()) return hand_over(*engine, r);
  if (is_durable) one_at_a_time.lock(); // the program may return at once
  engine->end(life_.is_ending());
  if (!is_durable) return why;
  if (!engine->has_started) engines_.lock()->note_start(id, why);
  one_at_a_time.unlock();
  if (why.code != errc::cancelled || !returns_from_move(engines_, life_, r, id, version)) return why;
  return error{errc::link_closed, "the engine's move was refused; run it here again"};
}

} // namespace hanse::app
