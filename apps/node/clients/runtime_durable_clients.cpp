#include "hanse/node/clients/runtime_durable_clients.hpp"

#include "hanse/actors/base/errors.hpp"
#include "hanse/actors/base/internal/ask.hpp"
#include "hanse/actors/durable/internal/durable_topics.hpp"
#include "hanse/actors/durable/internal/turn_orders.hpp"
#include "hanse/actors/topics/topic_shell.hpp"
#include "hanse/actors/turns/durable_engine.hpp"
#include "hanse/actors/turns/internal/durable_engines.hpp"
#include "hanse/domains/history/event_content.hpp"
#include "hanse/node/clients/client_lines.hpp"
#include "hanse/node/clients/object_steps.hpp"
#include "hanse/node/commands/json_body.hpp"
#include "hanse/node/commands/names.hpp"
#include "hanse/node/objects/failed_messages.hpp"
#include "hanse/protocols/routing/load_shedder.hpp"
#include "hanse/protocols/routing/open_calls.hpp"
#include "hanse/protocols/turn/internal/failed_turns.hpp"
#include "hanse/protocols/turn/internal/value_write.hpp"
#include "hanse/protocols/turn/object_message.hpp"
#include "hanse/text/json/json_members.hpp"

namespace hanse::app {

using nlohmann::json;

namespace {

constexpr std::size_t program_scan_values = 64;         ///< in one line
constexpr std::size_t program_scan_bytes = 1024 * 1024; ///< a line ends after values of this size
constexpr std::size_t program_random_bytes = 256;       ///< in one line

/// Receives messages from the router, and a tick_atom when a turn may be ready.
using program_turns_actor = caf::typed_actor<caf::result<void>(std::vector<inbound>), caf::result<void>(tick_atom),
                                             caf::result<void>(stop_atom, caf::error)>;

/// As resolve_topic, but also finds a removed topic by its name. No list shows such a topic, but the store has its
/// advert.
expected<identity> resolve_subscribed_topic(const node_parts& n, const std::string& text) {
  auto listed = resolve_topic(n, text);
  if (listed.code() != errc::not_found) return listed;
  const auto& core = *n.node->core();
  HANSE_TRY(const auto stored,
            internal::ask<std::vector<record>>(core, core.store, load_atom_v, std::string{topic_advert_table}));
  for (const auto& r : stored)
    if (const auto advert = decode_topic_advert(r.value);
        advert && advert->value.name == text && n.topics->report(advert->value.topic).code() == errc::not_found)
      return advert->value.topic;
  return listed;
}

/// Thread-safe: one thread reads the program's lines, and another one runs the engine's actor.
class program_turns {
public:
  program_turns(const node_parts& n, engine_options options, std::shared_ptr<const engine_access> access,
                std::shared_ptr<durable_engine> engine, const control_request& program)
      : parts_(n), host_(*n.node), options_(std::move(options)), id_(options_.key->identity()),
        access_(std::move(access)), engine_(std::move(engine)), program_(program) {}

  /// Starts the engine's actor, which has a thread of its own. It must end before this object does.
  program_turns_actor spawn() {
    return spawn_for_program(host_.system(), [this](program_turns_actor::pointer self) {
      return program_turns_actor::behavior_type{
          [this](std::vector<inbound>& messages) {
            engine_->push(std::move(messages));
            const std::lock_guard lock{mutex_};
            begin_turn();
          },
          [this](tick_atom) {
            const std::lock_guard lock{mutex_};
            begin_turn();
          },
          [this, self](stop_atom, const caf::error&) {
            const std::lock_guard lock{mutex_};
            has_ended_ = true;
            self->quit(internal::closed_reason()); // the router has released it, and may have its successor already
          },
      };
    });
  }

  /// Performs the program's steps until it disconnects or writes nonsense, or the engine is stopped.
  expected<unit> run() {
    std::unique_lock lock{mutex_};
    HANSE_CHECK(begin_start_turn());
    while (true) {
      lock.unlock();
      const auto line = program_.input(steady_now() + client_poll_interval);
      lock.lock();
      if (!line && line.error() != errc::timed_out) return line.error();
      if (has_ended_) return error{errc::cancelled, "the engine was stopped"};
      if (line) HANSE_CHECK(take(*line));
    }
  }

  /// Begins no more turns. The open one is undone. If it counts as a try, a message that ends the program each time is
  /// set aside in the end. Returns false if the node has stopped the engine already.
  bool end(bool counts_as_try) {
    const std::lock_guard lock{mutex_};
    for (const auto& [topic, subscription] : subscriptions_) parts_.topics->unsubscribe(subscription);
    if (std::exchange(has_ended_, true)) return false;
    engine_->pause();
    if (turn_ == turn::message && counts_as_try)
      engine_->abort({errc::engine_error, std::string{internal::program_ended_detail}}, true);
    if (turn_ == turn::start || (turn_ == turn::message && !counts_as_try)) engine_->close();
    return true;
  }

  bool has_started() const noexcept { return is_started_; } ///< call it after `run`

private:
  enum class turn { none, start, message };
  using handler_names = std::set<std::string, std::less<>>;

  /// What the program has asked for in its step `subscribe`.
  struct subscription_terms {
    std::uint32_t history = 0;
    std::string on_gap = {}; ///< empty: the program gets no gaps
    bool wait_for_replicas = true;
  };

  /// What the open turn does to the subscription of one topic, if it commits.
  struct subscription_change {
    bool ends = false;
    std::optional<subscription_terms> begins = {}; ///< after the end
    subscribe_request request = {};                ///< continues where the engine has committed
    bool is_resumed = false;                       ///< the engine has a position in the topic
  };

  /// Lets the program construct its state: at first, and after a turn was undone.
  expected<unit> begin_start_turn() {
    if (!engine_->begin()) return error{errc::cancelled, "the engine was stopped"};
    json start{{"start", true}, {"identity", id_}, {"takes_outcomes", true}, {"brings_objects", true}};
    add_handler_rules(start, access_.get());
    give_turn(turn::start, std::move(start));
    return ok();
  }

  void give_turn(turn kind, json line) {
    turn_ = kind;
    json note;
    note["turn"] = std::move(line);
    program_.progress(std::move(note));
  }

  bool is_event() const { return !message_.peer && message_.message.destination != id_; }

  void begin_turn() {
    while (turn_ == turn::none && !has_ended_) {
      auto next = engine_->begin_next();
      if (!next) return;
      message_ = *std::move(next);
      engine_->defer([credit = std::move(message_.credit)] {}); // a stopping node waits for the commit
      const auto& m = message_.message;
      if (internal::is_object_message(m)) {
        begin_object_turn();
        continue;
      }
      if (m.protocol == internal::gap_protocol()) {
        begin_gap_turn();
        continue;
      }
      const auto body = arguments_for_program(m);
      if (const auto readable = check_body(body, is_event() ? event_content_max : body_size_max); !readable) {
        set_outcome_of_turn(*engine_, request_outcome::unhandled);
        engine_->abort(readable.error(), false);
        continue;
      }
      if (refuse_if_late()) continue;
      json line{{"from", m.source}, {"protocol", m.protocol}, {"msgpack", to_hex(body)}};
      if (m.destination != id_) line["to"] = m.destination;
      if (m.kind != message_kind::ask) line["one_way"] = true;
      if (is_event()) line["is_event"] = true;
      if (m.source == host_.id()) line["by_operator"] = true;
      add_deadline(line, message_, host_.services());
      if (const auto call = keyed_call_in(body); call && object_handlers_.contains(call->handler))
        bring_object(line, call->key);
      give_turn(turn::message, std::move(line));
    }
  }

  /// Under overload, most requests are late. A turn through the program for each would take the time of the others.
  bool refuse_if_late() {
    const auto& m = message_.message;
    const auto now = host_.services().now_ms();
    if (!shedder_ || m.kind != message_kind::ask || message_.deadline_ms == 0 || m.idempotency_key()) return false;
    if (!shedder_->is_late(m.ttl_ms, message_.deadline_ms, now)) {
      began_ms_ = now;
      return false;
    }
    engine_->send(internal::fault_post(id_, m, internal::load_shedder::refusal()));
    commit_without_program();
    return true;
  }

  void commit_without_program() {
    if (const auto done = engine_->commit(); !done) engine_->abort(done.error(), false);
  }

  void begin_object_turn() {
    auto line = object_turn_line(message_.message);
    if (!line) return engine_->abort(line.error(), false);
    if (object_handlers_.contains(line->value("handler", ""))) bring_object(*line, line->value("object", ""));
    give_turn(turn::message, *std::move(line));
  }

  /// Adds the state of an object and the number of a promise to a turn. Each saves the program a round trip.
  void bring_object(json& line, std::string_view key) {
    const auto state = peek_at_object(*engine_, key);
    if (!state) return;
    brought_key_ = key;
    line["state"] = to_hex(*state);
    if (const auto number = reserve_promise(*engine_)) line["promise"] = *number;
  }

  expected<unit> take_object() {
    const auto key = std::exchange(brought_key_, std::nullopt);
    if (!key) return error{errc::bad_value, "the turn has brought no object; use open_object"};
    return open_brought_object(*engine_, *key);
  }

  void begin_gap_turn() {
    const auto& m = message_.message;
    const auto gap = internal::read_gap(m);
    const auto terms = terms_.find(m.destination);
    if (!gap || terms == terms_.end() || terms->second.on_gap.empty()) return commit_without_program();
    const auto& lost = gap->lost;
    json range{
        {"publisher", lost.chain.publisher}, {"epoch", lost.chain.epoch}, {"first", lost.first}, {"last", lost.last}};
    range["reason"] = std::string{to_string(gap->reason)};
    json line{{"from", m.source}, {"to", m.destination}, {"protocol", m.protocol}, {"one_way", true}};
    line["handler"] = terms->second.on_gap;
    line["gap"] = std::move(range);
    give_turn(turn::message, std::move(line));
  }

  expected<unit> take(const json& line) try {
    HANSE_CHECK(check_keys(line, {"steps"}));
    for (const auto& step : line.at("steps")) {
      if (turn_ == turn::none) return error{errc::bad_value, "no turn is open"};
      HANSE_CHECK(take_step(step.at("do").get<std::string>(), step));
    }
    return ok();
  } catch (const json::exception& x) { // thrown if a key is missing or has another type
    return error{errc::bad_value, x.what()};
  }

  expected<unit> take_step(const std::string& kind, const json& step) {
    if (const auto found = read(kind, step)) {
      const auto& values = *found;
      program_.progress({{"read", values ? json{{"values", *values}} : json{{"error", to_json(values.error())}}}});
      return ok();
    }
    if (kind == "commit" || kind == "abort") return end_turn(kind == "commit", step);
    const auto done = change(kind, step);
    if (done) return ok();
    engine_->spoil(done.error());
    if (host_.services().is_simulated()) // there, a mistake of the program fails the run
      program_.progress({{"refused", kind}, {"error", to_json(done.error())}});
    return ok();
  }

  /// Returns none if the program does not wait for the result of this kind of step.
  std::optional<expected<json>> read(const std::string& kind, const json& step) {
    if (kind == "get") return get(step);
    if (kind == "scan") return scan(step);
    if (kind == "given_up") return dead_letters(step);
    if (is_object_read(kind)) return take_object_step(*engine_, kind, step);
    if (kind == "now") return expected<json>{json::array({{{"ms", host_.services().now_ms()}}})};
    if (kind != "random") return std::nullopt;
    bytes random(program_random_bytes);
    host_.services().random().fill(random);
    return expected<json>{json::array({{{"bytes", to_hex(random)}}})};
  }

  expected<json> get(const json& step) {
    HANSE_CHECK(check_keys(step, {"do", "key"}));
    HANSE_TRY(const auto value, engine_->get(step.at("key").get<std::string>()));
    auto values = json::array();
    if (!value.empty()) values.push_back({{"key", step["key"]}, {"msgpack", to_hex(value)}});
    return values;
  }

  expected<json> scan(const json& step) {
    HANSE_CHECK(check_keys(step, {"do", "prefix", "from"}));
    HANSE_TRY(const auto page, engine_->scan(step.value("prefix", ""), step.value("from", ""), program_scan_values));
    auto values = json::array();
    std::size_t size = 0;
    for (const auto& [key, value] : page) {
      values.push_back({{"key", key}, {"msgpack", to_hex(value)}});
      if ((size += value.size()) > program_scan_bytes) break;
    }
    if (!page.empty() && page.size() < program_scan_values && values.size() == page.size())
      values.back()["is_last"] = true;
    return values;
  }

  expected<json> dead_letters(const json& step) {
    HANSE_CHECK(check_keys(step, {"do", "after"}));
    HANSE_TRY(const auto page, engine_->given_up(step.value("after", std::uint64_t{0}), program_scan_values));
    auto values = json::array();
    std::size_t size = 0;
    for (const auto& m : page) {
      values.push_back(describe_dead_letter(m));
      values.back()["msgpack"] = to_hex(arguments_of(m.body));
      if ((size += m.body.size()) > program_scan_bytes) break;
    }
    return values;
  }

  expected<unit> change(const std::string& kind, const json& step) {
    const auto text = [&step](const char* key) { return step.at(key).get<std::string>(); };
    if (kind == "put") {
      HANSE_CHECK(check_keys(step, {"do", "key", "msgpack"}));
      HANSE_TRY(auto value, from_hex(text("msgpack")));
      msgpack_reader in{value, store_value_size_max};
      in.raw();
      HANSE_CHECK(in.finish());
      return engine_->put(text("key"), std::move(value));
    }
    if (kind == "erase") return engine_->put(text("key"), {});
    if (kind == "set_timer") {
      HANSE_CHECK(check_keys(step, {"do", "name", "delay_ms", "msgpack"}));
      if (!step.at("delay_ms").is_number_unsigned()) return error{errc::bad_value, "delay_ms is a whole number from 0"};
      HANSE_TRY(const auto body, body_in(step));
      return engine_->set_timer(text("name"), step["delay_ms"].get<time_ms>(), body);
    }
    if (kind == "cancel_timer") return engine_->cancel_timer(text("name"));
    if (kind == "send") {
      HANSE_CHECK(check_keys(step, {"do", "to", "protocol", "msgpack", "reliable"}));
      HANSE_TRY(auto message, post_of_program(id_, step));
      HANSE_CHECK(check_body(message.message.body.view(), body_size_max));
      engine_->send(std::move(message));
      return ok();
    }
    if (kind == "on_given_up") {
      HANSE_CHECK(check_keys(step, {"do", "msgpack"}));
      HANSE_TRY(const auto body, body_in(step));
      return engine_->on_given_up(body);
    }
    if (kind == "send_again" || kind == "drop_given_up") {
      HANSE_CHECK(check_keys(step, {"do", "number"}));
      return engine_->take_given_up(step.at("number").get<std::uint64_t>(), kind == "send_again");
    }
    if (kind == "subscribe") return subscribe(step);
    if (kind == "unsubscribe") {
      HANSE_CHECK(check_keys(step, {"do", "topic"}));
      HANSE_TRY(const auto topic, resolve_subscribed_topic(parts_, text("topic")));
      changes_[topic] = {.ends = true};
      return ok();
    }
    if (kind == "event") return report_event(step);
    if (kind == "publish") {
      HANSE_CHECK(check_keys(step, {"do", "topic", "msgpack"}));
      HANSE_TRY(const auto topic, resolve_topic(parts_, text("topic")));
      HANSE_TRY(auto body, body_in(step));
      internal::order_in_turn(*engine_, *host_.core(), nullptr, topic, actors_protocol(),
                              shared_bytes{std::move(body)});
      return ok();
    }
    if (kind == "domain_set" || kind == "domain_erase") return write_value(step, kind == "domain_set");
    if (kind == "take_object") {
      HANSE_CHECK(check_keys(step, {"do"}));
      return take_object();
    }
    if (!is_object_step(kind)) return error{errc::bad_value, "unknown step \"" + kind + '"'};
    HANSE_CHECK(take_object_step(*engine_, kind, step));
    return ok();
  }

  /// Needs the same rights as the command domain_set. A simulated program has no socket with these rights.
  expected<unit> write_value(const json& step, bool sets) {
    HANSE_CHECK(sets ? check_keys(step, {"do", "domain", "key", "hex"}) : check_keys(step, {"do", "domain", "key"}));
    if (program_.is_program && !host_.services().is_simulated())
      return error{errc::permission_denied, "a program at the client socket may not write the values of a domain; "
                                            "the node's owner can run the engine at control.sock"};
    internal::value_write wanted;
    HANSE_TRY(wanted.domain, resolve_domain(parts_, step.at("domain").get<std::string>()));
    wanted.key = step.at("key").get<std::string>();
    if (sets) {
      HANSE_TRY(const auto value, from_hex(step.at("hex").get<std::string>()));
      wanted.value = std::string{as_text(value)};
    }
    internal::order_in_turn(*engine_, *host_.core(), nullptr, wanted.domain, internal::value_write_protocol(),
                            shared_bytes{encode_value_write(wanted)});
    return ok();
  }

  expected<unit> subscribe(const json& step) {
    HANSE_CHECK(check_keys(step, {"do", "topic", "history", "checks_callers", "on_gap", "wait_for_replicas"}));
    HANSE_TRY(const auto topic, resolve_subscribed_topic(parts_, step.at("topic").get<std::string>()));
    const auto history = step.value("history", std::int64_t{0});
    if (history < 0 || history > std::int64_t{topic_history_max})
      return error{errc::bad_value, "history is a whole number from 0 to " + std::to_string(topic_history_max)};
    if (!step.value("checks_callers", true)) return internal::refusal_of_unchecked_events();
    changes_[topic].begins = subscription_terms{static_cast<std::uint32_t>(history), step.value("on_gap", ""),
                                                step.value("wait_for_replicas", true)};
    return ok();
  }

  /// Writes the changes of subscriptions into the turn.
  expected<unit> store_subscriptions() {
    for (auto& [topic, change] : changes_) {
      if (change.ends) HANSE_CHECK(engine_->unsubscribe(topic));
      if (!change.begins) continue;
      change.request = {
          .topic = topic, .history = change.begins->history, .wait_for_replicas = change.begins->wait_for_replicas};
      HANSE_TRY(change.is_resumed, internal::subscribe_engine(*engine_, *host_.core(), change.request));
    }
    return ok();
  }

  /// Lets the changes of a turn that has committed take effect.
  expected<unit> follow_subscriptions() {
    interrupted_.clear();
    for (auto& [topic, change] : std::exchange(changes_, {})) {
      terms_.erase(topic);
      if (change.begins) terms_.emplace(topic, *change.begins);
      if (change.is_resumed && subscriptions_.contains(topic)) continue; // the state is constructed again
      stop_listening(topic);
      if (!change.begins) continue;
      HANSE_CHECK(start_listening(std::move(change.request)));
    }
    return ok();
  }

  /// A removed topic is no error, because the engine could never start again otherwise.
  expected<unit> start_listening(subscribe_request request) {
    const auto topic = request.topic;
    request.listener = internal::make_event_sink(*host_.core(), engine_, options_.name);
    const auto opened = parts_.topics->open(std::move(request));
    if (opened)
      subscriptions_.emplace(topic, *opened);
    else if (opened.code() == errc::not_found)
      engine_->warn("operation_failed",
                    "cannot subscribe to " + to_short_string(topic) + ": " + to_string(opened.error()));
    else
      return opened.error();
    return ok();
  }

  /// Forgets the changes of a turn that is undone. A commit that failed may have dropped the waiting events of a
  /// subscription that it ended, so the next turn that commits resumes that subscription.
  void undo_subscriptions(bool has_tried_commit) {
    for (const auto& [topic, change] : std::exchange(changes_, {})) {
      if (!has_tried_commit || !change.ends || !subscriptions_.contains(topic)) continue;
      stop_listening(topic);
      interrupted_.insert(topic);
    }
    for (const auto& topic : interrupted_) changes_[topic] = {.begins = terms_[topic]};
  }

  void stop_listening(const identity& topic) {
    if (const auto ended = subscriptions_.extract(topic)) parts_.topics->unsubscribe(ended.mapped());
  }

  expected<unit> report_event(const json& step) {
    HANSE_CHECK(check_keys(step, {"do", "name", "fields"}));
    std::vector<event_field> fields;
    for (const auto& [key, value] : step.value("fields", std::map<std::string, std::string>{}))
      fields.emplace_back(key, value);
    engine_->defer([context = engine_context{host_.core(), options_}, name = step.at("name").get<std::string>(),
                    fields] { context.event(name, fields); });
    return ok();
  }

  expected<post> answer_in(const json& step) const {
    if (step.contains("code")) return internal::fault_post(id_, message_.message, fault_of_program(step));
    HANSE_TRY(auto results, body_in(step));
    HANSE_TRY(auto body, answer_of_program(*options_.key, message_.message, std::move(results)));
    return internal::answer_post(id_, message_.message, shared_bytes{std::move(body)});
  }

  expected<unit> commit(const json& step) {
    if (turn_ == turn::message && message_.message.kind == message_kind::ask &&
        !object_state_of_turn(*engine_).keeps_message) {
      HANSE_TRY(auto answer, answer_in(step));
      engine_->send(std::move(answer));
    }
    HANSE_CHECK(store_subscriptions());
    return engine_->commit();
  }

  expected<unit> end_turn(bool commits, const json& step) {
    HANSE_CHECK(check_keys(
        step, {"do", "msgpack", "code", "detail", "outcome", "refuses_late", "object_handlers", "names_handler"}));
    if (turn_ == turn::start) object_handlers_ = step.value("object_handlers", handler_names{});
    brought_key_.reset();
    if (const auto began_ms = std::exchange(began_ms_, 0);
        began_ms != 0 && shedder_ && step.value("outcome", "") != "unhandled")
      shedder_->note_handler(host_.services().now_ms() - began_ms);
    if (step.value("refuses_late", false) && !shedder_) shedder_.emplace();
    // Without an outcome, the turn has failed rather than declined its event, which thus becomes a dead letter.
    const bool is_named_event = turn_ == turn::message && is_event() && step.value("names_handler", false);
    if (!commits && !is_named_event) set_outcome_of_turn(*engine_, fault_of_program(step).outcome);
    const auto done =
        commits ? commit(step) : error{errc_of(step.at("code").get<std::string>()), step.value("detail", "")};
    const auto ended = std::exchange(turn_, turn::none);
    if (done) HANSE_CHECK(follow_subscriptions());
    if (!done) {
      undo_subscriptions(commits);
      const bool is_of_object = object_state_of_turn(*engine_).is_of_object;
      // Only an exception that the program has not foreseen may be gone at the next try.
      engine_->abort(done.error(), done.error() == errc::engine_error);
      if (ended == turn::start) return done;
      if (!is_of_object) return begin_start_turn();
    }
    if (!std::exchange(is_started_, true)) {
      engine_->start();
      program_.progress(announcement_of(host_, id_));
    }
    begin_turn();
    return ok();
  }

  const node_parts& parts_;
  node& host_;
  const engine_options options_;
  const identity id_;
  const std::shared_ptr<const engine_access> access_; ///< null without rules
  const std::shared_ptr<durable_engine> engine_;
  const control_request& program_;
  program_mutex mutex_; ///< for what follows, and for writing to the program
  turn turn_ = turn::none;
  inbound message_;                        ///< of the open turn
  std::optional<std::string> brought_key_; ///< of the object that the open turn has brought, until the program takes it
  handler_names object_handlers_;          ///< their turns bring their objects; one line of the program names them
  std::map<identity, topic_subscription> subscriptions_;
  std::map<identity, subscription_terms> terms_;    ///< by topic
  std::set<identity> interrupted_;                  ///< topics whose subscriptions the next commit resumes
  std::map<identity, subscription_change> changes_; ///< by topic
  std::optional<internal::load_shedder> shedder_;   ///< if the program refuses late requests
  time_ms began_ms_ = 0;                            ///< of the open turn, if `shedder_` has admitted it
  bool is_started_ = false, has_ended_ = false;
};

} // namespace

control_result host_durable_engine(const node_parts& n, const node_life& life, guarded_engines::locked records,
                                   control_request& program, engine_entry entry, std::uint64_t quota_bytes,
                                   std::unique_lock<task_mutex> name_lock,
                                   const std::function<void(const error&)>& on_failed_start) {
  auto& host = *n.node;
  const auto& core = *host.core();
  const auto id = entry.id;
  engine_options options{.name = entry.name, .key = entry.key};
  if (quota_bytes != 0) options.store_quota_bytes = quota_bytes;
  const auto opened = durable_engine::open(host.core(), options);
  records->note_start(id, opened ? ok() : opened.error());
  HANSE_TRY(const auto engine, opened);
  program_turns turns{n, options, entry.access, engine, program};
  const auto actor = turns.spawn();
  entry.gateway = entry.engine = caf::actor_cast<caf::strong_actor_ptr>(actor);
  engine->describe(entry);
  engine->on_wake([weak = caf::actor_cast<caf::weak_actor_ptr>(actor)] {
    if (const auto alive = weak.lock()) compat::anon_send(caf::actor_cast<program_turns_actor>(alive), tick_atom_v);
  });
  const auto added = internal::ask<unit>(core, core.router, add_engine_atom_v, std::move(entry));
  records.reset();
  name_lock.unlock();
  const auto why = added ? turns.run().error() : added.error();
  name_lock.lock(); // the program may return at once
  // As in a move, other nodes keep their messages until the engine is back.
  if (turns.end(!life.is_ending()) && added) (void)host.release(id, true);
  engine->close();
  if (!turns.has_started()) on_failed_start(why);
  stop_and_await(core, actor);
  return why;
}

} // namespace hanse::app
