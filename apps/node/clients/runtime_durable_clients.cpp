#include "hanse/node/clients/runtime_durable_clients.hpp"

#include "hanse/actors/base/errors.hpp"
#include "hanse/actors/base/internal/ask.hpp"
#include "hanse/actors/durable/internal/durable_topics.hpp"
#include "hanse/actors/durable/internal/turn_orders.hpp"
#include "hanse/actors/engine/handles/proxy_context.hpp"
#include "hanse/actors/topics/topic_shell.hpp"
#include "hanse/actors/turns/durable_engine.hpp"
#include "hanse/actors/turns/internal/durable_engines.hpp"
#include "hanse/domains/history/event_content.hpp"
#include "hanse/node/clients/client_lines.hpp"
#include "hanse/node/clients/large_messages.hpp"
#include "hanse/node/clients/object_steps.hpp"
#include "hanse/node/commands/json_body.hpp"
#include "hanse/node/commands/names.hpp"
#include "hanse/node/commands/origin_teller.hpp"
#include "hanse/protocols/routing/load_shedder.hpp"
#include "hanse/protocols/routing/open_calls.hpp"
#include "hanse/protocols/turn/internal/failed_turns.hpp"
#include "hanse/protocols/turn/internal/turn_outbox.hpp"
#include "hanse/protocols/turn/internal/value_write.hpp"
#include "hanse/protocols/turn/object_message.hpp"

namespace hanse::app {

using nlohmann::json;

namespace {

constexpr std::size_t program_scan_values = 64;         ///< in one line
constexpr std::size_t program_scan_bytes = 1024 * 1024; ///< a line ends after values of this size
constexpr std::uint32_t program_domain_keys = 1024;     ///< in one line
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
            engine_->push(with_pieces_joined(std::move(messages)));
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
      auto line = program_.input(steady_now() + client_poll_interval);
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
    std::vector<std::string> handlers = {};
  };

  /// What the open turn does to the subscription of one topic, if it commits.
  struct subscription_change {
    bool ends = false;
    std::optional<subscription_terms> begins = {}; ///< after the end
    subscribe_request request = {};                ///< continues where the engine has committed
    bool is_resumed = false;                       ///< the engine has a position in the topic
  };

  /// The engine gets a large message whole, so that it waits and is tried again like any other. If its pieces are gone,
  /// the message stays as it is, and its turn refuses it.
  std::vector<inbound> with_pieces_joined(std::vector<inbound> messages) const {
    auto& context = *host_.core()->proxies;
    std::vector<inbound> whole;
    for (auto& in : messages) {
      const auto call = internal::read_call(in.count == 1 ? in.message.body.view() : byte_view{});
      if (call && call->header.kind == call_kind::piece && !in.delivery) {
        take_piece(context, id_, in);
        continue;
      }
      const bool is_large = call && call->header.kind == call_kind::call && call->header.transfer;
      if (const auto room = is_large ? join_pieces(context, in.message, call->header) : errc::not_found) {
        if (const auto allowed = check_joined(context, access_, in); !allowed) {
          turn_away(context, in, allowed.error());
          continue;
        }
        in.credit = make_credit([credit = in.credit, kept = *room](std::uint32_t) {});
      }
      whole.push_back(std::move(in));
    }
    return whole;
  }

  /// Refuses a message without a turn, as the router does.
  void turn_away(internal::proxy_context& context, const inbound& in, const error& why) const {
    if (in.delivery)
      context.posts->add(handled{*in.delivery, why.code}, nullptr);
    else if (in.message.kind == message_kind::ask)
      context.posts->add(internal::fault_post(id_, in.message, fault_of(why)), nullptr);
    else
      context.warn("message_refused", in.message.source, to_string(why));
  }

  /// Lets the program construct its state: at first, and after a turn was undone.
  expected<unit> begin_start_turn() {
    if (!engine_->begin()) return error{errc::cancelled, "the engine was stopped"};
    turn_ = turn::start;
    program_.progress(message_of(turn_line<start_turn>{{id_, handlers_with_rules(access_.get())}}));
    return ok();
  }

  void give_turn(message_turn given) {
    turn_ = turn::message;
    given.origin = origins_.news_of(given.from, given.from == id_ ? host_.id() : message_.peer);
    program_.progress(message_of(turn_line<message_turn>{std::move(given)}));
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
      if (const auto readable = check_body(body, is_event() ? event_content_max : message_size_max); !readable) {
        set_outcome_of_turn(*engine_, request_outcome::unhandled);
        engine_->abort(readable.error(), false);
        continue;
      }
      if (refuse_if_late()) continue;
      message_turn line{.from = m.source, .protocol = m.protocol, .msgpack = to_bytes(body)};
      if (m.destination != id_) line.to = m.destination;
      if (m.kind != message_kind::ask) line.one_way = true;
      if (is_event()) line.is_event = true;
      if (const auto terms = terms_.find(m.destination); is_event() && terms != terms_.end())
        line.handlers = terms->second.handlers;
      if (m.source == host_.id()) line.by_operator = true;
      line.deadline = deadline_of(message_, host_.services());
      if (const auto call = keyed_call_in(body); call && object_handlers_.contains(call->handler))
        bring_object(line, call->key);
      give_turn(std::move(line));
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
    auto line = object_turn_of(message_.message);
    if (!line) return engine_->abort(line.error(), false);
    if (object_handlers_.contains(*line->handler)) bring_object(*line, *line->object);
    give_turn(*std::move(line));
  }

  /// Adds the state of an object and the number of a promise to a turn. Each saves the program a round trip.
  void bring_object(message_turn& line, std::string_view key) {
    line.state = peek_at_object(*engine_, key);
    if (!line.state) return;
    brought_key_ = key;
    line.promise = reserve_promise(*engine_);
  }

  expected<unit> perform(steps::take_object) {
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
    give_turn({.from = m.source,
               .protocol = m.protocol,
               .to = m.destination,
               .one_way = true,
               .handler = terms->second.on_gap,
               .gap = turn_gap{lost.chain.publisher, lost.chain.epoch, lost.first, lost.last,
                               std::string{to_string(gap->reason)}}});
  }

  // --- the steps ---

  template <class... Steps>
  static auto table_of() {
    return std::map<std::string_view, expected<unit> (program_turns::*)(const json&)>{
        {Steps::kind, &program_turns::take_step<Steps>}...};
  }

  expected<unit> take(json& line) {
    static const auto known =
        table_of<steps::get, steps::scan, steps::put, steps::erase, steps::set_timer, steps::cancel_timer, steps::now,
                 steps::random, steps::send, steps::on_given_up, steps::given_up, steps::send_again,
                 steps::drop_given_up, steps::grant, steps::subscribe, steps::unsubscribe, steps::publish,
                 steps::domain_get, steps::domain_keys, steps::domain_set, steps::domain_erase, steps::event,
                 steps::commit, steps::abort, steps::open_object, steps::take_object, steps::close_object,
                 steps::postpone, steps::hold_failed_objects, steps::promise, steps::take_promise, steps::answer,
                 steps::ask, steps::set_object_timer, steps::cancel_object_timer>();
    if (line.size() != 1 || !line.contains("steps") || !line["steps"].is_array())
      return error{errc::bad_value, "expected an object with only a list of \"steps\""};
    for (auto& step : line["steps"]) {
      if (turn_ == turn::none) return error{errc::bad_value, "no turn is open"};
      if (!step.contains("do") || !step["do"].is_string())
        return error{errc::bad_value, "expected a step with its name in \"do\""};
      const auto kind = step["do"].get<std::string>();
      step.erase("do");
      if (const auto found = known.find(kind); found != known.end())
        HANSE_CHECK((this->*found->second)(step));
      else
        spoil(kind, {errc::bad_value, "unknown step \"" + kind + '"'});
    }
    return ok();
  }

  /// An error of this function ends the engine. The failure of a step only spoils its turn, or goes to the program.
  template <class Step>
  expected<unit> take_step(const json& given) {
    auto step = read_of_program<Step>(given);
    if constexpr (std::derived_from<Step, steps::end_of_turn>) {
      if (!step) return step.error();
      return end_turn(std::is_same_v<Step, steps::commit>, *step);
    } else {
      report(Step::kind, step ? perform(*std::move(step)) : step.error());
      return ok();
    }
  }

  /// The program waits for what a step reads.
  template <class Value>
  void report(const char*, expected<std::vector<Value>> values) {
    read_line<Value> line;
    if (values)
      line.read.values = *std::move(values);
    else
      line.read.error = error_for_program(values.error());
    program_.progress(message_of(line));
  }

  void report(const char* kind, const expected<unit>& done) {
    if (!done) spoil(kind, done.error());
  }

  void spoil(const std::string& kind, const error& why) {
    engine_->spoil(why);
    if (host_.services().is_simulated()) // there, a mistake of the program fails the run
      program_.progress(message_of(refusal_line{kind, error_for_program(why)}));
  }

  template <class Step>
  auto perform(Step step) -> decltype(take_object_step(std::declval<durable_engine&>(), std::move(step))) {
    return take_object_step(*engine_, std::move(step));
  }

  expected<std::vector<value_read>> perform(steps::get step) {
    HANSE_TRY(auto value, engine_->get(step.key));
    std::vector<value_read> values;
    if (!value.empty()) values.push_back({std::move(step.key), std::move(value)});
    return values;
  }

  expected<std::vector<value_read>> perform(steps::scan step) {
    HANSE_TRY(auto page, engine_->scan(step.prefix, step.from, program_scan_values));
    std::vector<value_read> values;
    std::size_t size = 0;
    for (auto& [key, value] : page) {
      size += value.size();
      values.push_back({std::move(key), std::move(value)});
      if (size > program_scan_bytes) break;
    }
    if (!page.empty() && page.size() < program_scan_values && values.size() == page.size())
      values.back().is_last = true;
    return values;
  }

  expected<std::vector<dead_letter_read>> perform(steps::given_up step) {
    HANSE_TRY(const auto page, engine_->given_up(step.after, program_scan_values));
    std::vector<dead_letter_read> values;
    std::size_t size = 0;
    for (const auto& m : page) {
      values.push_back({m.number, m.at_ms, m.receiver, m.protocol, to_string(m.why), m.why.code == errc::in_doubt,
                        to_bytes(arguments_of(m.body))});
      if ((size += m.body.size()) > program_scan_bytes) break;
    }
    return values;
  }

  expected<std::vector<time_read>> perform(steps::now) { return std::vector<time_read>{{host_.services().now_ms()}}; }

  expected<std::vector<random_read>> perform(steps::random) {
    std::vector<random_read> values{{bytes(program_random_bytes)}};
    host_.services().random().fill(values.front().random);
    return values;
  }

  expected<unit> perform(steps::put step) {
    msgpack_reader in{step.msgpack, store_value_size_max};
    in.raw();
    HANSE_CHECK(in.finish());
    return engine_->put(step.key, std::move(step.msgpack));
  }

  expected<unit> perform(steps::erase step) { return engine_->put(step.key, {}); }

  expected<unit> perform(steps::set_timer step) {
    HANSE_CHECK(check_body(step.msgpack, body_size_max));
    return engine_->set_timer(step.name, step.delay_ms, step.msgpack);
  }

  expected<unit> perform(steps::cancel_timer step) { return engine_->cancel_timer(step.name); }

  expected<unit> perform(steps::send step) {
    HANSE_TRY(auto p, maker_.make(id_, step.to, step.protocol, {.msgpack = std::move(step.msgpack)}));
    p.reliable = step.reliable;
    auto& body = p.message.body;
    const bool may_go_in_pieces = p.reliable && !is_event_protocol(p.message.protocol);
    if (!may_go_in_pieces && body.size() > body_size_max) return check_body(body.view(), body_size_max);
    if (may_go_in_pieces && body.size() + internal::outbox_position_size_max > body_size_max) {
      auto with_header = encode(call_header{}); // only then does the outbox send it in pieces
      append(with_header, body.view());
      body = shared_bytes{std::move(with_header)};
    }
    engine_->send(std::move(p));
    return ok();
  }

  expected<unit> perform(steps::on_given_up step) {
    HANSE_CHECK(check_body(step.msgpack, body_size_max));
    return engine_->on_given_up(step.msgpack);
  }

  expected<unit> perform(steps::send_again step) { return engine_->take_given_up(step.number, true); }
  expected<unit> perform(steps::drop_given_up step) { return engine_->take_given_up(step.number, false); }

  expected<unit> perform(steps::grant step) {
    return internal::grant(*host_.core(), id_, step.party, std::move(step.handlers), true);
  }

  expected<unit> perform(steps::publish step) {
    HANSE_TRY(const auto topic, resolve_topic(parts_, step.topic));
    HANSE_CHECK(check_body(step.msgpack, body_size_max));
    internal::order_in_turn(*engine_, *host_.core(), nullptr, topic, actors_protocol(),
                            shared_bytes{std::move(step.msgpack)});
    return ok();
  }

  expected<std::vector<domain_value_read>> perform(steps::domain_get step) {
    HANSE_TRY(const auto domain, resolve_domain(parts_, step.domain));
    const auto value = parts_.domains->get(domain, step.key);
    if (value) return std::vector<domain_value_read>{{std::move(step.key), to_bytes(as_byte_view(*value))}};
    if (value.code() != errc::not_found || host_.core()->level_of(domain, host_.id()) == level_none)
      return value.error();
    return std::vector<domain_value_read>{};
  }

  expected<std::vector<domain_value_read>> perform(steps::domain_keys step) {
    HANSE_TRY(const auto domain, resolve_domain(parts_, step.domain));
    HANSE_TRY(auto page, parts_.domains->keys({domain, step.prefix, step.after, program_domain_keys}));
    std::vector<domain_value_read> keys;
    for (auto& key : page.keys) keys.push_back({std::move(key)});
    return keys;
  }

  expected<unit> perform(steps::domain_set step) { return write_value(step, std::string{as_text(step.value)}); }
  expected<unit> perform(steps::domain_erase step) { return write_value(step, std::nullopt); }

  /// Needs the same rights as the command domain_set. A simulated program has no socket with these rights.
  expected<unit> write_value(const steps::domain_key& where, std::optional<std::string> value) {
    if (program_.is_program && !host_.services().is_simulated())
      return error{errc::permission_denied, "a program at the client socket may not write the values of a domain; "
                                            "the node's owner can run the engine at control.sock"};
    internal::value_write wanted;
    HANSE_TRY(wanted.domain, resolve_domain(parts_, where.domain));
    wanted.key = where.key;
    wanted.value = std::move(value);
    internal::order_in_turn(*engine_, *host_.core(), nullptr, wanted.domain, internal::value_write_protocol(),
                            shared_bytes{encode_value_write(wanted)});
    return ok();
  }

  expected<unit> perform(steps::event step) {
    engine_->defer([context = engine_context{host_.core(), options_}, name = step.name,
                    fields = fields_of_event(step)] { context.event(name, fields); });
    return ok();
  }

  // --- subscriptions ---

  expected<unit> perform(steps::subscribe step) {
    HANSE_TRY(const auto topic, resolve_subscribed_topic(parts_, step.topic));
    if (step.history < 0 || step.history > std::int64_t{topic_history_max})
      return error{errc::bad_value, "history is a whole number from 0 to " + std::to_string(topic_history_max)};
    changes_[topic].begins = subscription_terms{static_cast<std::uint32_t>(step.history), step.on_gap,
                                                step.wait_for_replicas, std::move(step.handlers)};
    return ok();
  }

  expected<unit> perform(steps::unsubscribe step) {
    HANSE_TRY(const auto topic, resolve_subscribed_topic(parts_, step.topic));
    changes_[topic] = {.ends = true};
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

  // --- the end of a turn ---

  expected<unit> answer_caller(steps::end_of_turn& step) {
    const auto& request = message_.message;
    if (step.code) {
      engine_->send(internal::fault_post(id_, request, fault_in(step)));
      return ok();
    }
    HANSE_TRY(auto body, answer_body(*options_.key, request, {.msgpack = std::move(step.msgpack)}));
    if (body.size() <= body_size_max) {
      engine_->send(internal::answer_post(id_, request, shared_bytes{std::move(body)}));
      return ok();
    }
    auto head = request;
    head.body = {};
    engine_->defer([context = host_.core()->proxies, weak = std::weak_ptr{engine_}, id = id_, head,
                    header = turn_has_header(*engine_) ? std::optional{call_header{}} : std::nullopt,
                    results = std::move(body)]() mutable {
      internal::answer_in_pieces(context->outlet(), id, head, std::move(header), std::move(results),
                                 [weak](post p, compat::host_type*) {
                                   if (const auto engine = weak.lock()) engine->send_between_turns(std::move(p));
                                 });
    });
    return ok();
  }

  expected<unit> commit(steps::end_of_turn& step) {
    if (turn_ == turn::message && message_.message.kind == message_kind::ask &&
        !object_state_of_turn(*engine_).keeps_message)
      HANSE_CHECK(answer_caller(step));
    HANSE_CHECK(store_subscriptions());
    return engine_->commit();
  }

  expected<unit> end_turn(bool commits, steps::end_of_turn& step) {
    if (!commits && !step.code) return error{errc::bad_value, "the step abort needs the \"code\" of an error"};
    if (turn_ == turn::start)
      object_handlers_ = handler_names(step.object_handlers.begin(), step.object_handlers.end());
    brought_key_.reset();
    if (const auto began_ms = std::exchange(began_ms_, 0); began_ms != 0 && shedder_ && step.outcome != "unhandled")
      shedder_->note_handler(host_.services().now_ms() - began_ms);
    if (step.refuses_late && !shedder_) shedder_.emplace();
    // Without an outcome, the turn has failed rather than declined its event, which thus becomes a dead letter.
    const bool is_named_event = turn_ == turn::message && is_event() && step.names_handler;
    if (!commits && !is_named_event) set_outcome_of_turn(*engine_, fault_in(step).outcome);
    const auto done = commits ? commit(step) : error{errc_of(*step.code), step.detail};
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
      program_.progress(message_of(announcement_of(host_, id_)));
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
  post_maker maker_;
  origin_teller origins_{*host_.core()};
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

error host_durable_engine(const node_parts& n, const node_life& life, guarded_engines::locked records,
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
  if (!opened) return opened.error();
  const auto& engine = *opened;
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
