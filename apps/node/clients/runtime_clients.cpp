#include "hanse/node/clients/runtime_clients.hpp"

#include "hanse/actors/base/internal/ask.hpp"
#include "hanse/actors/base/post_queue.hpp"
#include "hanse/actors/caf_private/held_host.hpp"
#include "hanse/actors/engine/proxies.hpp"
#include "hanse/actors/turns/internal/durable_engines.hpp"
#include "hanse/node/clients/client_lines.hpp"
#include "hanse/node/clients/large_messages.hpp"
#include "hanse/node/clients/program_calls.hpp"
#include "hanse/node/clients/runtime_durable_clients.hpp"
#include "hanse/node/commands/json_body.hpp"
#include "hanse/node/commands/names.hpp"
#include "hanse/node/commands/own_messages.hpp"
#include "hanse/node/config/access_config.hpp"
#include "hanse/protocols/routing/engine_address.hpp"
#include "hanse/protocols/routing/local_messages.hpp"
#include "hanse/text/text_file.hpp"

namespace hanse::app {

using nlohmann::json;

namespace {

constexpr std::size_t engine_secret_size_min = 16;

/// Writes to the program: the answers that the router gives it, and after a tick_atom the calls that wait.
using client_actor = caf::typed_actor<caf::result<void>(tick_atom), caf::result<void>(std::vector<answer>),
                                      caf::result<void>(stop_atom, caf::error)>;

/// Translates between lines of the program and messages of the node. One thread reads the program's lines, and another
/// one runs the engine's actor. Only that actor waits while the program's socket is full.
class client_engine {
public:
  client_engine(const node_core& core, node_topics& topics, const key_pair& key, const control_request& program,
                bool as_msgpack, bool is_lasting, std::shared_ptr<const engine_access> access)
      : core_(core), topics_(topics), id_(key.identity()), program_(program), as_msgpack_(as_msgpack),
        is_lasting_(is_lasting), calls_(std::make_shared<program_calls>(core, key, as_msgpack, std::move(access))) {}

  /// Starts the engine's actor. It must end before this object does.
  client_actor spawn() {
    return actor_ = spawn_for_program(core_.system, [this](client_actor::pointer self) {
             compat::ignore_stray_errors(self);
             return client_actor::behavior_type{
                 [this](tick_atom) { write_calls(); },
                 [this](std::vector<answer>& answers) { write_answers(answers); },
                 [self](stop_atom, const caf::error& reason) { self->quit(reason); },
             };
           });
  }

  /// Returns the receiver of the router's messages, which runs in the router's thread.
  caf::strong_actor_ptr gateway() const {
    return internal::make_sink(core_.system, [calls = calls_, actor = actor_](caf::message& content) {
      if (content.match_elements<stop_atom, caf::error>()) {
        calls->end();
        compat::anon_send(actor, stop_atom_v, internal::closed_reason()); // it may have its next life by then
      } else if (content.match_elements<std::vector<inbound>>() &&
                 calls->add(std::move(content.get_mutable_as<std::vector<inbound>>(0)))) {
        compat::anon_send(actor, tick_atom_v);
      }
    });
  }

  std::optional<engine_context> context; ///< reports its events; set it before `start`

  /// Gives the engine to the router, and tells the program. No call reaches the program before that line.
  expected<unit> start(engine_entry entry, engine_announcement line) {
    line.handler_rules = handlers_with_rules(entry.access.get());
    line.takes_begun = line.takes_idempotency_keys = line.takes_traces = true;
    line.calls_max = client_own_calls_max;
    answers_ = internal::make_sink(
        core_.system, [actor = actor_, memory = program_.memory->shared_from_this()](caf::message& content) {
          if (!content.match_elements<std::vector<answer>>()) return;
          auto& answers = content.get_mutable_as<std::vector<answer>>(0);
          count_answers(answers, *memory);
          compat::anon_send(actor, std::move(answers));
        });
    sender_ = std::make_shared<ordered_sender>(core_, [actor = actor_](std::uint64_t id, const error& why) {
      auto fault = fault_of(why);
      fault.outcome = request_outcome::unhandled; // at most its pieces have left
      compat::anon_send(actor, std::vector<answer>{failed(id, std::move(fault))});
    });
    HANSE_CHECK(internal::ask<unit>(core_, core_.router, add_engine_atom_v, std::move(entry)));
    program_.progress(message_of(line));
    is_announced_ = true;
    compat::anon_send(actor_, tick_atom_v);
    return ok();
  }

  /// Passes the program's lines on until it disconnects or writes nonsense, or the engine is stopped.
  error pass_lines() {
    while (true) {
      const auto line = program_.input(steady_now() + client_poll_interval);
      if (!line && line.error() != errc::timed_out) return line.error();
      if (calls_->has_ended()) return {errc::cancelled, "the engine was stopped"};
      calls_->tick();
      const auto taken = line ? take(*line) : ok();
      send();
      if (!taken) return taken.error();
    }
  }

  void end() { calls_->end(); }

private:
  // --- in the actor's thread; a write that fails also ends the program's input ---

  /// One line at a time, so that answers need not wait for all calls.
  void write_calls() {
    if (!is_announced_) return;
    const line_for_program line{.calls = calls_->next_line()};
    if (line.calls->empty()) return;
    program_.progress(message_of(line));
    if (calls_->has_waiting()) compat::anon_send(actor_, tick_atom_v);
  }

  void write_answers(std::vector<answer>& answers) {
    std::vector<answer_for_program> items;
    std::size_t size = 0;
    for (auto& a : answers) {
      const auto results = a.fault ? shared_bytes{} : take_results(*core_.proxies, a);
      items.push_back(describe_answer(a, results.view()));
      size += results.size();
      if (size <= client_line_bytes && &a != &answers.back()) continue;
      program_.progress(message_of(line_for_program{.answers = std::exchange(items, {})}));
      size = 0;
    }
  }

  answer_for_program describe_answer(const answer& a, byte_view results) {
    std::unique_lock guard{mutex_};
    const auto asked = asked_.extract(a.token);
    guard.unlock();
    answer_for_program made;
    if (a.token != 0) made.id = a.token;
    if (as_msgpack_ && asked && a.from && a.from != asked.mapped()) made.from = a.from;
    if (a.fault)
      made.error = fault_for_program(*a.fault);
    else if (auto body = body_for_program(results, as_msgpack_))
      made.results = *std::move(body);
    else
      made.error = fault_for_program({body.code(), body.error().detail, 0, {}, request_outcome::in_doubt});
    return made;
  }

  // --- in the thread that reads ---

  void send() {
    held_host host{core_.system, nullptr};
    for (auto& p : std::exchange(posts_, {})) sender_->send(std::move(p), &host);
  }

  void add_answer(answer a) { compat::anon_send(actor_, std::vector<answer>{std::move(a)}); }

  expected<unit> take(const json& message) {
    HANSE_TRY(auto line, read_of_program<line_of_program>(message));
    for (const auto& event : line.events) context->event(event.name, fields_of_event(event));
    for (auto& g : line.grants) HANSE_CHECK(internal::grant(core_, id_, g.party, std::move(g.handlers), false));
    calls_->take(line);
    for (auto& call : line.calls) HANSE_CHECK(take_call(call));
    return ok();
  }

  /// Sends a call of the program. If it is wrong, the program gets the error as its answer, and other calls go on.
  expected<unit> take_call(call_of_program& call) {
    const auto id = call.id;
    auto made = make_post(call);
    std::unique_lock guard{mutex_};
    if (asked_.contains(id)) return error{errc::bad_value, "the call " + std::to_string(id) + " is still open"};
    if (asked_.size() >= client_own_calls_max) made = error{errc::queue_full, "too many calls wait for their answers"};
    const bool is_large = made && is_large_event(made->message);
    if (made && !is_large && id != 0) asked_.emplace(id, made->message.destination);
    guard.unlock();
    if (!made)
      add_answer(failed(id, fault_of(made.error())));
    else if (is_large)
      publish_large(made->message, id);
    else
      posts_.push_back(*std::move(made));
    return ok();
  }

  static bool is_large_event(const envelope& m) {
    return m.body.size() > body_size_max && is_event_protocol(m.protocol);
  }

  /// Publishes an event that is too large for the router.
  void publish_large(const envelope& m, std::uint64_t id) {
    send();
    const auto published = topics_.publish(m.destination, m.body, id_);
    if (!published) return add_answer(failed(id, fault_of(published.error())));
    if (id == 0) return;
    msgpack_writer nothing;
    nothing.array(0);
    answer done;
    done.token = id;
    done.body = shared_bytes{std::move(nothing).take()};
    add_answer(done);
  }

  expected<post> make_post(call_of_program& call) {
    const auto id = call.id;
    HANSE_TRY(auto p, maker_.make(id_, call.to, call.protocol, std::move(call.arguments), program_.memory));
    p.message.ttl_ms =
        call.timeout_ms >= 1 ? static_cast<std::uint32_t>(std::min<double>(call.timeout_ms, ttl_max_ms)) : 1;
    p.reliable = call.reliable;
    p.hedged = call.hedged;
    if (call.traceparent) HANSE_CHECK(join_trace(p, *call.traceparent, *core_.services));
    if (id != 0) {
      p.message.kind = message_kind::ask;
      p.token = id;
      p.reply_to = answers_;
    }
    if (const auto& key = call.idempotency_key) {
      if (!key->is_number_unsigned() || *key == 0 || key->get<std::uint64_t>() > wire_number_max)
        return error{errc::bad_value, "an idempotency key is a whole number from 1 to 2^63 - 1"};
      if (id == 0) return error{errc::bad_value, "only a request takes an idempotency key; give the call an id"};
      if (!is_lasting_)
        return error{errc::bad_config, "an idempotency key needs a caller that is the same after a restart; give the "
                                       "engine a \"name\" in host_engine"};
      if (is_large_event(p.message)) // the router, which refuses the others, does not see this event
        return error{errc::constraint, "an idempotency key is for one engine: a topic publishes each repetition"};
      p.message.set_idempotency_key(key->get<std::uint64_t>());
    }
    return p;
  }

  const node_core& core_;
  node_topics& topics_;
  const identity id_;
  const control_request& program_;
  const bool as_msgpack_; ///< the form of the bodies that the program gets
  const bool is_lasting_; ///< the program's next run can have the same identity
  const std::shared_ptr<program_calls> calls_;
  client_actor actor_;
  caf::strong_actor_ptr answers_; ///< passes them to `actor_`, whose mailbox has no bound
  std::shared_ptr<ordered_sender> sender_;
  post_maker maker_;
  std::atomic<bool> is_announced_ = false;
  std::vector<post> posts_;                           ///< of the line that is being read
  std::mutex mutex_;                                  ///< guards the member below
  std::unordered_map<std::uint64_t, identity> asked_; ///< the destinations of the program's open calls
};

/// A path could lead to any server on this machine, so only a node that listens at one dials one for a program.
expected<unit> dial_for_program(const node& n, const engine_address& where) {
  if (where.node == n.id()) return ok();
  const auto is_path = [](const std::string& text) {
    const auto address = parse_transport_address(text);
    return address && classify(*address) == address_range::local_machine;
  };
  if (is_path(where.at) && std::ranges::none_of(n.advert().addresses, is_path, &weighted_address::address))
    return error{errc::permission_denied, "a program cannot have a path dialled; add that node by its ticket"};
  const auto& core = *n.core();
  auto kept = internal::ask<unit>(core, core.router, keep_program_link_atom_v, where.node, where.at);
  if (kept || kept.error() != errc::permission_denied) return kept;
  return error{errc::permission_denied, "this node does not dial " + where.at + " for a program (" +
                                            kept.error().detail +
                                            "); add that node by its ticket, or see \"allow_private\""};
}

} // namespace

expected<dial_engine_request::reply> dial_engine(const node_parts& n, const dial_engine_request& request,
                                                 control_request& context) {
  HANSE_TRY(const auto where, parse_engine_address(request.address));
  if (context.is_program)
    HANSE_CHECK(dial_for_program(*n.node, where));
  else
    HANSE_CHECK(internal::dial_engine(*n.node->core(), request.address));
  return dial_engine_request::reply{where.engine};
}

expected<key_pair> program_engines::key_for(const std::string& name, byte_view seed) const {
  if (!seed.empty()) {
    auto key = key_pair::from_seed(seed.first<32>());
    const auto& core = *parts_.node->core();
    if (key.identity() == parts_.node->id() ||
        internal::ask<engine_entry>(core, core.router, get_engine_atom_v, key.identity()))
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
    return error{errc::already_exists, "an engine called " + name + " runs on this node"};
  const auto file = keys_.of_program(name);
  for (const auto& e : engines_.lock()->records().called(name))
    if (!e.type.empty())
      return error{errc::already_exists, "the node has an engine called " + name + ", which does not run; choose " +
                                             "another name, or run `hanse engine delete " + name + '`'};
  HANSE_CHECK(make_private_directory(file.parent_path()));
  return keys_.load_or_create(file, parts_.node->services().random());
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
  HANSE_TRY(e.access, internal::access_of(*parts_.node->core(), record.access, e.id, e.serves));
  if (known || is_durable || !secret.empty() || record.access != access_rules{}) HANSE_CHECK(h.records().save(record));
  return ok();
}

expected<empty_reply> program_engines::host(const host_engine_request& request, control_request& r) {
  engine_entry e;
  e.is_in_program = true;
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
  HANSE_TRY(e.key, key_for(e.name, request.seed));
  e.id = e.key->identity();
  HANSE_CHECK(check(engine_advert{e.id, parts_.node->id(), 1, e.protocols, e.name}));
  auto records = engines_.lock();
  // A durable engine checks its rules in its first turn. If that fails, the rules from before stay.
  engine_config named;
  named.name = e.name;
  const auto on_failed_start = [this, id = e.id,
                                before = records->records().earlier_rules(e.id, named)](const error& why) {
    const auto h = engines_.lock();
    h->note_start(id, why);
    auto record = h->records().find(id);
    if (!record || record->access == before) return;
    record->access = before;
    if (const auto saved = h->records().save(*record); !saved)
      parts_.node->services().log(log_level::error, "operation_failed", {{"reason", to_string(saved.error())}});
  };
  if (e.name.empty()) {
    HANSE_TRY(e.access, internal::access_of(*parts_.node->core(), std::move(rules), e.id, e.serves));
  } else {
    HANSE_CHECK(claim(*records, e, rules, secret, is_durable));
  }
  const auto id = e.id;
  if (is_durable) {
    const auto version = e.advert_version;
    const auto ended =
        host_durable_engine(parts_, life_, std::move(records), r, std::move(e), request.store_quota_bytes.value_or(0),
                            std::move(one_at_a_time), on_failed_start);
    if (ended.code != errc::cancelled || !returns_from_move(engines_, life_, r, id, version)) return ended;
    return error{errc::link_closed, "the engine's move was refused; run it here again"};
  }
  const auto& core = *parts_.node->core();
  client_engine engine{core,    *parts_.topics, *e.key, r, request.msgpack, !e.name.empty() || !request.seed.empty(),
                       e.access};
  engine.context.emplace(parts_.node->core(), engine_options{.name = e.name, .key = e.key});
  const auto actor = engine.spawn();
  e.gateway = engine.gateway();
  e.engine = caf::actor_cast<caf::strong_actor_ptr>(actor);
  const auto done = engine.start(std::move(e), announcement_of(*parts_.node, id));
  records.reset();
  one_at_a_time.unlock();
  const auto why = done ? engine.pass_lines() : done.error();
  engine.end();
  stop_and_await(core, actor);
  return why;
}

} // namespace hanse::app
