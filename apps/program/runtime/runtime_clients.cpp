#include "hanse/program/runtime/runtime_clients.hpp"

#include "hanse/actors/base/internal/ask.hpp"
#include "hanse/actors/base/post_queue.hpp"
#include "hanse/actors/caf_private/held_host.hpp"
#include "hanse/actors/engine/internal/sender_numbers.hpp"
#include "hanse/actors/engine/proxies.hpp"
#include "hanse/common/base/text_file.hpp"
#include "hanse/common/config/access_config.hpp"
#include "hanse/common/json/json_members.hpp"
#include "hanse/program/runtime/client_lines.hpp"
#include "hanse/program/runtime/json_body.hpp"
#include "hanse/program/runtime/names.hpp"
#include "hanse/program/runtime/own_messages.hpp"
#include "hanse/program/runtime/runtime_durable_clients.hpp"
#include "hanse/protocols/routing/engine_address.hpp"
#include "hanse/protocols/routing/local_messages.hpp"
#include "hanse/protocols/wire/quota.hpp"

#include <caf/sec.hpp>

namespace hanse::app {

using nlohmann::json;
using namespace std::chrono_literals;

namespace {

constexpr std::size_t client_calls_max = 4096;        ///< unanswered calls of the program, and of one node to it
constexpr std::size_t client_line_bytes = 128 * 1024; ///< a line to the program ends after bodies of this size
constexpr std::size_t engine_secret_size_min = 16;

/// Receives calls and answers from the router.
using client_actor = caf::typed_actor<caf::result<void>(std::vector<inbound>), caf::result<void>(std::vector<answer>),
                                      caf::result<void>(stop_atom, caf::error)>;

/// Translates between lines of the program and messages of the node. Thread-safe: one thread reads the program's lines,
/// and another one runs the engine's actor. Any function may block while the program's socket is full.
class client_engine {
public:
  client_engine(const node_core& core, node_topics& topics, const key_pair& key, const control_request& program,
                bool as_msgpack)
      : core_(core), topics_(topics), key_(key), id_(key.identity()), program_(program), as_msgpack_(as_msgpack) {}

  /// Starts the engine's actor. It must end before this object does.
  client_actor spawn() {
    const auto actor = spawn_for_program(core_.system, [this](client_actor::pointer self) {
      compat::ignore_stray_errors(self);
      return client_actor::behavior_type{
          [this](std::vector<inbound>& calls) {
            const std::lock_guard lock{mutex_};
            for (auto& burst : calls)
              for (auto& in : singles_of(std::move(burst))) add_call(std::move(in));
            write_and_send();
          },
          [this](std::vector<answer>& answers) {
            const std::lock_guard lock{mutex_};
            for (auto& a : answers) add_answer(a);
            write_and_send();
          },
          [this, self](stop_atom, const caf::error&) {
            end();
            self->quit();
          },
      };
    });
    actor_ = caf::actor_cast<caf::strong_actor_ptr>(actor);
    return actor;
  }

  std::optional<engine_context> context; ///< reports its events; set it before `start`

  /// Gives the engine to the router, and tells the program. No call reaches the program before that line.
  expected<unit> start(engine_entry entry, json line) {
    const std::lock_guard lock{mutex_};
    add_handler_rules(line, entry.access.get());
    line["takes_begun"] = true;
    HANSE_CHECK(internal::ask<unit>(core_, core_.router, add_engine_atom_v, std::move(entry)));
    program_.progress(std::move(line));
    return ok();
  }

  /// Passes the program's lines on until it disconnects, writes nonsense or reads nothing, or the engine is stopped.
  error pass_lines() {
    while (true) {
      const auto line = program_.input(steady_now() + client_poll_interval);
      if (!line && line.error() != errc::timed_out) return line.error();
      const std::lock_guard lock{mutex_};
      if (has_ended_) return {errc::cancelled, "the engine was stopped"};
      tend_calls();
      const auto taken = line ? take(*line) : ok();
      write_and_send();
      if (!taken) return taken.error();
    }
  }

private:
  /// A call that the program has not answered.
  struct open_call {
    envelope request; ///< without its body, unless the answer is to be signed
    std::optional<stream_ref> delivery;
    credit_ptr credit;
    bool needs_outcome = false;
    bool is_patient = false;              ///< its caller waits while it hears that the program works on it
    time_ms due_ms = 0;                   ///< when it is given up, or its caller must hear that
    bool is_given_up = false;             ///< it keeps its credit, because the program still has it
    std::optional<identity> charged = {}; ///< the node whose share it takes
  };

  /// What waits until the program has begun so many calls without an id: the credit of the last one, or a barrier.
  struct awaited_beginning {
    std::uint64_t count = 0;
    credit_ptr credit;
    std::optional<post> answer = {};
  };

  void add_call(inbound in) {
    auto& m = in.message;
    if (m.protocol.name == actors_protocol().name) { // a barrier: the sender waits for what it has sent before
      auto answer = reply_to(id_, m, shared_bytes{*encode_body()});
      if (unbegun_.empty())
        posts_.push_back(std::move(answer));
      else
        unbegun_.push_back({one_way_calls_, {}, std::move(answer)});
      if (in.delivery) handled_.push_back({*in.delivery, errc::none});
      return;
    }
    if (const auto result = numbers_.screen(in, in.position)) return handled_.push_back({*in.delivery, *result});
    const auto now = core_.services->now_ms();
    json call{{"from", to_string(m.source)}, {"protocol", to_string(m.protocol)}};
    add_deadline(call, in, *core_.services);
    const auto body = add_checked_body(call, arguments_for_program(m));
    written_ += m.body.size();
    if (!question_to_sign(m)) m.body = {};
    const auto wants_answer = m.kind == message_kind::ask || in.delivery;
    const bool is_patient = m.kind == message_kind::ask && in.deadline_ms == 0;
    const auto due_ms = is_patient ? now + m.ttl_ms / 2 : std::max(m.expires_ms(), in.deadline_ms);
    open_call c{std::move(m), std::move(in.delivery), std::move(in.credit), in.needs_outcome, is_patient, due_ms};
    if (!body) return settle(c, fault_of(body.error()));
    if (wants_answer && !c.delivery) { // streams limit the reliable messages
      if (!open_shares_.take(in.peer, 1, core_.services->capacity().nodes->is_established(in.peer))) {
        if (c.credit) c.credit->add_cost(1); // the engine is behind; see backlog_table::charge
        return settle(c, fault_of({errc::queue_full, "the engine has too many calls of this node to answer"}));
      }
      c.charged = in.peer;
    }
    if (wants_answer) {
      call["id"] = ++last_id_;
      open_.emplace(last_id_, std::move(c));
    } else if (++one_way_calls_; reports_begun_) {
      unbegun_.push_back({one_way_calls_, std::move(c.credit)});
    }
    add("calls", std::move(call));
  }

  void add_answer(const answer& a) {
    auto asked = asked_.extract(a.token);
    if (asked && a.fault) {
      auto& body = asked.mapped().message.body;
      if (auto older = body_for_older_engine(body.view(), error_of(*a.fault))) {
        body = shared_bytes{*std::move(older)};
        posts_.push_back(asked.mapped());
        asked_.insert(std::move(asked));
        return;
      }
    }
    json result = json::object();
    if (a.token != 0) result["id"] = a.token;
    if (as_msgpack_ && asked && a.from && a.from != asked.mapped().message.destination) result["from"] = a.from;
    written_ += a.body.size();
    const auto body = a.fault ? expected<unit>{error_of(*a.fault)} : add_checked_body(result, a.body.view());
    if (!body) result["error"] = to_json(body.error());
    add("answers", std::move(result));
  }

  /// Programs need not expect anything but a list in canonical msgpack from other nodes.
  expected<unit> add_checked_body(json& item, byte_view body) const {
    if (as_msgpack_) HANSE_CHECK(check_body(body, body_size_max));
    return add_body(item, "body", body, as_msgpack_);
  }

  void add(const char* key, json item) {
    line_[key].push_back(std::move(item));
    if (written_ > client_line_bytes) write_and_send();
  }

  void write_and_send() {
    if (!line_.empty()) program_.progress(std::exchange(line_, json::object())); // a failure also ends the input
    written_ = 0;
    send();
  }

  void send() {
    held_host host{core_.system, nullptr};
    for (auto& p : std::exchange(posts_, {})) core_.posts->add(std::move(p), &host);
    for (const auto& result : std::exchange(handled_, {})) core_.posts->add(result, &host);
    credits_.clear(); // only now, because a stopping node waits for them
  }

  void end() {
    const std::lock_guard lock{mutex_};
    has_ended_ = true;
    const error down{errc::engine_down, "the engine's program has disconnected"};
    const error doubt{errc::in_doubt, down.detail + "; it may have handled the request"};
    for (const auto& [id, c] : open_)
      if (!c.is_given_up) settle(c, fault_of(c.needs_outcome ? doubt : down));
    open_.clear();
    take_begun(one_way_calls_);
    send();
  }

  expected<unit> take(const json& message) {
    if (!message.is_object()) return error{errc::bad_value, "expected an object with \"calls\" and \"answers\""};
    try {
      HANSE_CHECK(check_keys(message, {"calls", "answers", "events", "begun"}));
      if (message.contains("begun")) take_begun(message["begun"].get<std::uint64_t>());
      if (message.contains("events"))
        for (const auto& item : message["events"]) HANSE_CHECK(take_event(item));
      if (message.contains("answers"))
        for (const auto& item : message["answers"]) HANSE_CHECK(take_answer(item));
      if (message.contains("calls"))
        for (const auto& item : message["calls"]) HANSE_CHECK(take_call(item));
    } catch (const json::exception& x) { // thrown if a key is missing or has another type
      return error{errc::bad_value, x.what()};
    }
    return ok();
  }

  void take_begun(std::uint64_t count) {
    reports_begun_ = true;
    for (; !unbegun_.empty() && unbegun_.front().count <= count; unbegun_.pop_front())
      if (auto& answer = unbegun_.front().answer) posts_.push_back(*std::move(answer));
  }

  expected<unit> take_event(const json& item) const {
    HANSE_CHECK(check_keys(item, {"name", "fields"}));
    const auto given = item.value("fields", std::map<std::string, std::string>{});
    std::vector<event_field> fields;
    for (const auto& [key, value] : given) fields.emplace_back(key, value);
    context->event(item.at("name").get<std::string>(), std::move(fields));
    return ok();
  }

  expected<unit> take_answer(const json& item) {
    HANSE_CHECK(check_keys(item, {"id", "body", "msgpack", "error"}));
    auto found = open_.extract(item.at("id").get<std::uint64_t>());
    if (found && found.mapped().charged) open_shares_.give_back(*found.mapped().charged);
    if (!found || found.mapped().is_given_up) return ok(); // it came too late
    const auto& c = found.mapped();
    if (const auto why = item.find("error"); why != item.end()) {
      const bool is_in_doubt = c.needs_outcome && why->value("is_handled", false);
      auto code = is_in_doubt ? errc::in_doubt : errc_of(why->at("code").get<std::string>());
      if (c.request.kind != message_kind::ask) code = internal::result_of_handler(code);
      if (c.credit && code == errc::expired) c.credit->add_cost(1); // it came late; see backlog_table::charge
      settle(c, fault_from(code, why->at("detail").get<std::string>()));
      return ok();
    }
    auto body = body_in(item);
    if (body) body = answer_of_program(key_, c.request, *std::move(body));
    if (body)
      settle(c, {errc::none, {}, 0, {}}, shared_bytes{*std::move(body)});
    else if (c.needs_outcome)
      settle(c, fault_of({errc::in_doubt,
                          "the request was handled, but its answer cannot be sent: " + to_string(body.error())}));
    else
      settle(c, fault_of(body.error()));
    return ok();
  }

  /// Converts an error of the program. An exception in its handler becomes what CAF reports for a handler in C++.
  static fault_body fault_from(errc code, const std::string& detail) {
    if (code == errc::engine_error) return from_caf(caf::make_error(caf::sec::runtime_error, detail));
    return fault_of({code, detail});
  }

  /// Sends a call of the program. If it is wrong, the program gets the error as its answer, and other calls go on.
  expected<unit> take_call(const json& item) {
    HANSE_CHECK(check_keys(item, {"id", "to", "protocol", "body", "msgpack", "timeout_ms", "reliable"}));
    const auto id = item.value("id", std::uint64_t{0});
    if (asked_.contains(id)) return error{errc::bad_value, "the call " + std::to_string(id) + " is still open"};
    auto made = make_post(item, id);
    if (!made) {
      add_answer(failed(id, fault_of(made.error())));
    } else if (made->message.body.size() > body_size_max) {
      publish_large(made->message, id);
    } else {
      if (id != 0) asked_.emplace(id, *made);
      posts_.push_back(*std::move(made));
    }
    return ok();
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

  expected<post> make_post(const json& item, std::uint64_t id) {
    if (asked_.size() >= client_calls_max) return error{errc::queue_full, "too many calls wait for their answers"};
    HANSE_TRY(auto p, post_of_program(id_, item));
    if (id == 0) return p;
    p.message.kind = message_kind::ask;
    p.token = id;
    p.reply_to = actor_;
    return p;
  }

  /// Ends a call to the engine, with `body` if there is no fault.
  void settle(const open_call& c, const fault_body& fault, shared_bytes body = {}) {
    const auto failed = fault.code != errc::none;
    if (c.request.kind == message_kind::ask) {
      auto p = reply_to(id_, c.request, failed ? shared_bytes{encode(fault)} : std::move(body));
      if (failed) p.message.kind = message_kind::fault;
      p.reliable = c.request.stream.has_value();
      posts_.push_back(std::move(p));
    }
    // The caller of a request gets the error in the answer.
    if (c.delivery) handled_.push_back({*c.delivery, c.request.kind == message_kind::ask ? errc::none : fault.code});
    credits_.push_back(c.credit);
  }

  void tend_calls() {
    const auto now = core_.services->now_ms();
    if (now < next_sweep_ms_) return;
    next_sweep_ms_ = now + static_cast<time_ms>(client_poll_interval / 1ms);
    for (auto& [id, c] : open_) {
      if (c.is_given_up || now < c.due_ms) continue;
      c.is_given_up = !c.is_patient;
      c.due_ms = now + c.request.ttl_ms / 2;
      if (c.is_patient)
        posts_.emplace_back(reply_to(id_, c.request, {})).message.kind = message_kind::fault;
      else if (c.delivery)
        handled_.push_back({*c.delivery, errc::timed_out});
    }
  }

  const node_core& core_;
  node_topics& topics_;
  const key_pair key_;
  const identity id_;
  const control_request& program_;
  const bool as_msgpack_; ///< the form of the bodies that the program gets
  caf::strong_actor_ptr actor_;
  program_mutex mutex_; ///< for what follows, and for writing to the program
  bool has_ended_ = false;
  std::uint64_t last_id_ = 0;
  std::map<std::uint64_t, open_call> open_;
  quota<> open_shares_{2 * client_calls_max}; ///< of the unreliable calls in open_
  std::uint64_t one_way_calls_ = 0;           ///< those without an id
  bool reports_begun_ = false;
  std::deque<awaited_beginning> unbegun_;
  internal::sender_numbers numbers_;
  time_ms next_sweep_ms_ = 0;
  std::unordered_map<std::uint64_t, post> asked_; ///< calls of the program without an answer
  json line_ = json::object();
  std::size_t written_ = 0; ///< bytes of the bodies in line_
  std::vector<post> posts_;
  std::vector<handled> handled_;
  std::vector<credit_ptr> credits_; ///< of the calls that `posts_` answers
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
  auto kept = internal::ask<unit>(core, core.router, dial_atom_v, where.node, where.at);
  if (kept || kept.error() != errc::permission_denied) return kept;
  return error{errc::permission_denied, "this node does not dial " + where.at + " for a program (" +
                                            kept.error().detail +
                                            "); add that node by its ticket, or see \"allow_private\""};
}

} // namespace

control_result dial_engine(const node_parts& n, control_request& r) {
  const auto address = r.in.required_text("address");
  HANSE_CHECK(r.check());
  HANSE_TRY(const auto where, parse_engine_address(address));
  if (r.is_program)
    HANSE_CHECK(dial_for_program(*n.node, where));
  else
    HANSE_CHECK(internal::dial_engine(*n.node->core(), address));
  return json{{"identity", to_string(where.engine)}};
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
  record.access = given;
  record.access = h.keep_rules(e.id, record);
  e.advert_version = record.version;
  HANSE_TRY(e.access, internal::access_of(*parts_.node->core(), record.access));
  if (known || is_durable || !secret.empty() || record.access != access_rules{}) HANSE_CHECK(h.records().save(record));
  return ok();
}

control_result program_engines::host(control_request& r) {
  engine_entry e;
  e.is_in_program = true;
  if (r.in.text("name") != "") e.name = r.in.name("name");
  auto rules = read_access_rules(r.in, [this](const std::string& domain) { return resolve_domain(parts_, domain); });
  for (const auto& text : r.in.texts("protocols")) {
    auto p = parse_protocol_id(text);
    if (!p)
      r.in.problem("protocols", "expected NAME/VERSION like \"echo/1.0\", found \"" + text + "\"");
    else if (is_node_protocol(*p))
      r.in.problem("protocols", p->name + " is spoken between nodes only");
    else
      e.protocols.push_back(*std::move(p));
  }
  const auto domains = r.in.texts("serves");
  const auto as_msgpack = r.in.flag("msgpack");
  const auto is_durable = r.in.flag("durable");
  if (is_durable && (e.name.empty() || !as_msgpack))
    r.in.problem("durable", "a durable engine needs a name, by which it finds its data, and \"msgpack\": true");
  const auto seed = from_hex(r.in.text("seed"));
  if (!seed || (!seed->empty() && (seed->size() != 32 || !e.name.empty())))
    r.in.problem("seed", "expected 64 hexadecimal digits, for an engine without a name");
  const auto secret = r.in.text("secret");
  if (r.in.has("secret") && (e.name.empty() || secret.size() < engine_secret_size_min))
    r.in.problem("secret", "expected at least " + std::to_string(engine_secret_size_min) +
                               " random characters, for an engine with a name");
  if (requires_secrets_ && !e.name.empty() && !r.in.has("secret"))
    r.in.problem("secret", "this node requires one for an engine with a name; give the program a secret of its own, "
                           "in Python as secret=… or HANSE_ENGINE_SECRET");
  if (!r.input) r.in.problem("command", "an engine needs a connection that lasts; use the client socket, client.sock");
  HANSE_CHECK(r.check());
  for (const auto& domain : domains) {
    HANSE_TRY(e.serves.emplace_back(), resolve_domain(parts_, domain));
  }
  std::unique_lock one_at_a_time{names_mutex_};
  HANSE_TRY(e.key, key_for(e.name, *seed));
  e.id = e.key->identity();
  HANSE_CHECK(check(engine_advert{e.id, parts_.node->id(), 1, e.protocols, e.name}));
  auto records = engines_.lock();
  // A durable engine checks its rules in its first turn. If that fails, the rules from before stay.
  engine_config named;
  named.name = e.name;
  const auto restore_rules = [this, id = e.id, before = records->records().earlier_rules(e.id, named)] {
    const auto h = engines_.lock();
    auto record = h->records().find(id);
    if (!record || record->access == before) return;
    record->access = before;
    if (const auto saved = h->records().save(*record); !saved)
      parts_.node->services().log(log_level::error, "operation_failed", {{"reason", to_string(saved.error())}});
  };
  if (e.name.empty()) {
    HANSE_TRY(e.access, internal::access_of(*parts_.node->core(), std::move(rules)));
  } else {
    HANSE_CHECK(claim(*records, e, rules, secret, is_durable));
  }
  if (is_durable)
    return host_durable_engine(parts_, life_, std::move(records), r, std::move(e), std::move(one_at_a_time),
                               restore_rules);
  const auto& core = *parts_.node->core();
  const auto id = e.id;
  client_engine engine{core, *parts_.topics, *e.key, r, as_msgpack};
  engine.context.emplace(parts_.node->core(), engine_options{.name = e.name, .key = e.key});
  const auto actor = engine.spawn();
  e.gateway = e.engine = caf::actor_cast<caf::strong_actor_ptr>(actor);
  const auto done = engine.start(std::move(e), announcement_of(*parts_.node, id));
  records.reset();
  one_at_a_time.unlock();
  const auto why = done ? engine.pass_lines() : done.error();
  stop_and_await(core, actor);
  return why;
}

} // namespace hanse::app
