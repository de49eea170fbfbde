#include "hanse/node/clients/runtime_durable_clients.hpp"

#include "hanse/domains/history/event_content.hpp"
#include "hanse/node/clients/client_lines.hpp"
#include "hanse/node/clients/object_steps.hpp"
#include "hanse/node/commands/json_body.hpp"
#include "hanse/node/commands/names.hpp"
#include "hanse/node/commands/origin_teller.hpp"
#include "hanse/protocols/routing/internal/value_write.hpp"
#include "hanse/protocols/turn/internal/failed_turns.hpp"
#include "hanse/protocols/turn/internal/turn_outbox.hpp"
#include "hanse/protocols/turn/object_message.hpp"

namespace hanse::app {

using nlohmann::json;

namespace {

constexpr std::size_t program_scan_values = 64;         ///< in one line
constexpr std::size_t program_scan_bytes = 1024 * 1024; ///< a line ends after values of this size
constexpr std::uint32_t program_domain_keys = 1024;     ///< in one line
constexpr std::size_t program_random_bytes = 256;       ///< in one line

/// Gets a tick_atom when a turn may be ready.
using program_turns_actor = caf::typed_actor<caf::result<void>(tick_atom), caf::result<void>(stop_atom, caf::error)>;

/// As resolve_topic, but also finds a removed topic by its name. No list shows such a topic, but the store has its
/// advert.
expected<identity> resolve_subscribed_topic(const node_parts& n, const std::string& text) {
  auto listed = resolve_topic(n, text);
  if (listed.code() != errc::not_found) return listed;
  HANSE_TRY(const auto stored, operate::stored_topic_adverts(*n.node));
  for (const auto& advert : stored)
    if (advert.name == text && n.topics->report(advert.topic).code() == errc::not_found) return advert.topic;
  return listed;
}

/// Thread-safe: one thread reads the program's lines, and another one runs the engine's actor.
class program_turns final : public program_engine {
public:
  program_turns(const node_parts& n, std::shared_ptr<program_port> opened)
      : program_engine(std::move(opened), true), parts_(n), host_(*n.node), id_(port->key.identity()),
        engine_(port->turns), actor_(spawn()) {
    engine_->on_wake([weak = caf::actor_cast<caf::weak_actor_ptr>(actor_)] {
      if (const auto alive = weak.lock()) compat::anon_send(caf::actor_cast<program_turns_actor>(alive), tick_atom_v);
    });
  }

  expected<unit> attach(const control_request& program, const host_engine_request& request,
                        engine_entry entry) override {
    std::unique_lock lock{mutex_};
    if (has_ended_) return engine_stopped();
    program_ = &program;
    name_ = entry.name;
    access_ = entry.access;
    origins_ = origin_teller{host_};
    is_started_ = is_held_ = refuses_late_ = false;
    lock.unlock();
    engine_->machine()->replace_host(request.store_quota_bytes.value_or(engine_options{}.store_quota_bytes));
    entry.engine = caf::actor_cast<caf::strong_actor_ptr>(actor_);
    const auto stop = [actor = actor_] { compat::anon_send(actor, stop_atom_v, caf::error{}); };
    HANSE_CHECK(port->advertise(std::move(entry), {.take = {}, .stop = stop}));
    is_advertised_ = true;
    return ok();
  }

  error run() override {
    std::unique_lock lock{mutex_};
    if (const auto begun = begin_start_turn(); !begun) return begun.error();
    auto heard = steady_now();
    while (!is_held_ || (turn_ != turn::none && steady_now() < heard + handover_timeout) || !successor.leave()) {
      lock.unlock();
      auto line = program_->input(steady_now() + client_poll_interval);
      lock.lock();
      if (!line && line.error() != errc::timed_out) return line.error();
      if (has_ended_) return engine_stopped();
      if (line || !is_held_) heard = steady_now();
      if (std::exchange(is_held_, successor.is_asked()) && !is_held_) begin_turn();
      if (const auto taken = line ? take(*line) : ok(); !taken) return taken.error();
    }
    return {};
  }

  /// The subscriptions go on, so that the engine misses no event.
  void detach() override {
    const std::lock_guard lock{mutex_};
    is_held_ = true;
    undo_open_turn();
  }

  /// If the open turn counts as a try, a message that ends the program each time is set aside in the end.
  void end(bool is_node_ending) override {
    std::unique_lock lock{mutex_};
    for (const auto& [topic, subscription] : subscriptions_) parts_.topics->unsubscribe(subscription);
    const bool is_hosted = !std::exchange(has_ended_, true) && is_advertised_;
    engine_->machine()->pause();
    awaits_memory_ = false;
    if (is_hosted && turn_ == turn::message && !is_node_ending) undo_open_turn();
    if (turn_ != turn::none) engine_->machine()->close();
    lock.unlock();
    if (is_hosted) (void)host_.release(id_, true); // as in a move, other nodes keep their messages
    engine_->machine()->close();
    stop_and_await(host_, actor_);
  }

private:
  enum class turn { none, start, message };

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

  /// Starts the engine's actor, which has a thread of its own.
  program_turns_actor spawn() {
    return spawn_for_program(host_.system(), [this](program_turns_actor::pointer self) {
      return program_turns_actor::behavior_type{
          [this](tick_atom) {
            const std::lock_guard lock{mutex_};
            if (!std::exchange(awaits_memory_, false)) return begin_turn();
            const auto turn = program_->await_turn(); // after an error, the message goes anyway
            give_message();
          },
          [this, self](stop_atom, const caf::error&) {
            const std::lock_guard lock{mutex_};
            has_ended_ = true;
            self->quit(internal::closed_reason()); // the router has released it, and may have its successor already
          },
      };
    });
  }

  void undo_open_turn() {
    awaits_memory_ = false;
    if (std::exchange(turn_, turn::none) == turn::none) return;
    port->calls.take(request_, request_outcome::failed);
    undo_subscriptions(false);
    engine_->machine()->abort({errc::engine_error, std::string{internal::program_ended_detail}}, true);
  }

  /// Lets the program construct its state: at first, and after a turn was undone.
  expected<unit> begin_start_turn() {
    if (!engine_->machine()->begin()) return engine_stopped();
    turn_ = turn::start;
    program_->progress(message_of(turn_line<start_turn>{{id_, handlers_with_rules(access_.get())}}));
    return ok();
  }

  void give_turn(message_turn given) {
    turn_ = turn::message;
    given.origin = origins_.news_of(given.from, given.from == id_ ? host_.id() : message_.peer);
    auto line = message_of(turn_line<message_turn>{std::move(given)}); // frees a large body before it is copied again
    program_->progress(std::move(line));
  }

  bool is_event() const { return !message_.peer && message_.message.destination != id_; }

  void begin_turn() {
    while (turn_ == turn::none && is_started_ && !is_held_ && !has_ended_) {
      message_.message.body = {}; // or an idle engine would keep its last message
      auto next = engine_->machine()->begin_next();
      if (!next) return;
      message_ = *std::move(next);
      message_.room.reset();                                               // the machine has it until the turn ends
      engine_->machine()->defer([credit = std::move(message_.credit)] {}); // a stopping node waits for the commit
      const auto& m = message_.message;
      if (auto* watcher = internal::engine_watcher::current) watcher->gives(id_, m);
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
        engine_->machine()->set_outcome(request_outcome::unhandled);
        engine_->machine()->abort(readable.error(), false);
        continue;
      }
      if (!open_request()) continue;
      turn_ = turn::message;
      // The thread that reads must not wait for memory, because its last line may hold it.
      awaits_memory_ = body.size() > body_size_max && program_->memory->is_bounded();
      awaits_memory_ ? compat::anon_send(actor_, tick_atom_v) : give_message();
    }
  }

  void give_message() {
    const auto& m = message_.message;
    const auto body = arguments_for_program(m);
    message_turn line{.from = m.source, .protocol = m.protocol, .msgpack = to_bytes(body)};
    if (m.destination != id_) line.to = m.destination;
    if (m.kind != message_kind::ask) line.one_way = true;
    if (is_event()) line.is_event = true;
    if (const auto terms = terms_.find(m.destination); is_event() && terms != terms_.end())
      line.handlers = terms->second.handlers;
    if (m.source == host_.id()) line.by_operator = true;
    line.deadline = deadline_of(message_, host_.services());
    if (const auto call = keyed_call_in(body); call && object_handlers_.contains(call->handler)) bring(line, call->key);
    give_turn(std::move(line));
  }

  /// Returns false if the request is refused for being late. Under overload, most are, and a turn through the program
  /// for each would take the time of the others.
  bool open_request() {
    const auto& m = message_.message;
    auto r = port->request_of(message_, handler_of(m, handlers_));
    r.delivery.reset(); // the machine reports the result
    r.has_header = has_call_header(*engine_->machine()->message());
    request_ = port->calls.open(std::move(r));
    if (!refuses_late_ || m.kind != message_kind::ask || message_.deadline_ms == 0 || m.idempotency_key()) return true;
    if (const internal::turn_scope scope{engine_.get()}; port->calls.begin(request_, true)) return true;
    commit_without_program();
    return false;
  }

  void commit_without_program() {
    const auto machine = engine_->machine();
    if (const auto done = machine->commit(); !done) machine->abort(done.error(), false);
  }

  void begin_object_turn() {
    auto line = object_turn_of(message_.message);
    if (!line) return engine_->machine()->abort(line.error(), false);
    if (object_handlers_.contains(*line->handler)) bring(*line, *line->object);
    give_turn(*std::move(line));
  }

  void bring(message_turn& line, std::string_view key) {
    bring_object(*engine_->machine(), key, line);
    if (line.state) brought_key_ = key;
  }

  expected<unit> perform(steps::take_object) {
    const auto key = std::exchange(brought_key_, std::nullopt);
    if (!key) return error{errc::bad_value, "the turn has brought no object; use open_object"};
    return open_brought_object(*engine_->machine(), *key);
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
                 steps::random, steps::sign, steps::send, steps::on_given_up, steps::given_up, steps::send_again,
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
    program_->progress(message_of(line));
  }

  void report(const char* kind, const expected<unit>& done) {
    if (!done) spoil(kind, done.error());
  }

  void spoil(const std::string& kind, const error& why) {
    engine_->machine()->spoil(why);
    if (host_.services().is_simulated()) // there, a mistake of the program fails the run
      program_->progress(message_of(refusal_line{kind, error_for_program(why)}));
  }

  template <class Step>
  auto perform(Step step) -> decltype(take_object_step(std::declval<internal::turn_machine&>(), std::move(step))) {
    return take_object_step(*engine_->machine(), std::move(step));
  }

  expected<std::vector<value_read>> perform(steps::get step) {
    HANSE_TRY(auto value, engine_->machine()->get(step.key));
    std::vector<value_read> values;
    if (!value.empty()) values.push_back({std::move(step.key), std::move(value)});
    return values;
  }

  expected<std::vector<value_read>> perform(steps::scan step) {
    const auto machine = engine_->machine();
    HANSE_TRY(const auto* rows, machine->rows());
    HANSE_TRY(auto page, internal::scan_values(*rows, step.prefix, step.from, program_scan_values));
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
    const auto machine = engine_->machine();
    HANSE_TRY(const auto* rows, machine->rows());
    HANSE_TRY(const auto page, internal::scan_dead_letters(*rows, step.after, program_scan_values));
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

  expected<std::vector<value_read>> perform(steps::sign step) {
    HANSE_TRY(auto body, sign_for_program(port->key, step, {.msgpack = std::move(step.msgpack)}));
    return std::vector<value_read>{{.msgpack = std::move(body)}};
  }

  expected<unit> perform(steps::put step) {
    msgpack_reader in{step.msgpack, store_value_size_max};
    in.raw();
    HANSE_CHECK(in.finish());
    return engine_->machine()->put(step.key, std::move(step.msgpack));
  }

  expected<unit> perform(steps::erase step) { return engine_->machine()->put(step.key, {}); }

  expected<unit> perform(steps::set_timer step) {
    HANSE_CHECK(check_body(step.msgpack, body_size_max));
    if (auto* watcher = internal::engine_watcher::current) watcher->sets_timer(id_, step.msgpack);
    return engine_->machine()->set_timer(step.name, step.delay_ms, step.msgpack);
  }

  expected<unit> perform(steps::cancel_timer step) { return engine_->machine()->cancel_timer(step.name); }

  expected<unit> perform(steps::send step) {
    HANSE_TRY(auto p, maker_.make(id_, step.to, step.protocol, {.msgpack = std::move(step.msgpack)}));
    p.reliable = step.reliable;
    p.is_broadcast = step.broadcast;
    auto& body = p.message.body;
    const bool may_go_in_pieces = p.reliable && !is_event_protocol(p.message.protocol);
    if (!may_go_in_pieces && body.size() > body_size_max) return check_body(body.view(), body_size_max);
    if (may_go_in_pieces && body.size() + internal::outbox_position_size_max > body_size_max) {
      auto with_header = encode(call_header{}); // only then does the outbox send it in pieces
      append(with_header, body.view());
      body = shared_bytes{std::move(with_header)};
    }
    internal::note_sending(p.message);
    engine_->machine()->send(std::move(p));
    return ok();
  }

  expected<unit> perform(steps::on_given_up step) {
    HANSE_CHECK(check_body(step.msgpack, body_size_max));
    return engine_->machine()->on_dead_letter(step.msgpack);
  }

  expected<unit> perform(steps::send_again step) { return engine_->machine()->take_dead_letter(step.number, true); }
  expected<unit> perform(steps::drop_given_up step) { return engine_->machine()->take_dead_letter(step.number, false); }

  expected<unit> perform(steps::grant step) { return port->grant(step.party, std::move(step.handlers)); }

  expected<unit> perform(steps::publish step) {
    HANSE_TRY(const auto topic, resolve_topic(parts_, step.topic));
    HANSE_CHECK(check_body(step.msgpack, body_size_max));
    internal::order_in_turn(*engine_, nullptr, topic, actors_protocol(), shared_bytes{std::move(step.msgpack)});
    return ok();
  }

  expected<std::vector<domain_value_read>> perform(steps::domain_get step) {
    HANSE_TRY(const auto domain, resolve_domain(parts_, step.domain));
    const auto value = parts_.domains->get(domain, step.key);
    if (value) return std::vector<domain_value_read>{{std::move(step.key), to_bytes(as_byte_view(*value))}};
    if (value.code() != errc::not_found || operate::level_of(host_, domain, host_.id()) == level_none)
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
    if (program_->is_program && !host_.services().is_simulated())
      return error{errc::permission_denied, "a program at the client socket may not write the values of a domain; "
                                            "the node's owner can run the engine at control.sock"};
    internal::value_write wanted;
    HANSE_TRY(wanted.domain, resolve_domain(parts_, where.domain));
    wanted.key = where.key;
    wanted.value = std::move(value);
    internal::order_in_turn(*engine_, nullptr, wanted.domain, internal::value_write_protocol(),
                            shared_bytes{encode_value_write(wanted)});
    return ok();
  }

  expected<unit> perform(steps::event step) {
    engine_->machine()->defer(internal::with_present_cause(
        [context = port->context, name = step.name, fields = fields_of_event(step)] { context.event(name, fields); }));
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
      if (change.ends) HANSE_CHECK(engine_->machine()->unsubscribe(topic));
      if (!change.begins) continue;
      change.request = {
          .topic = topic, .history = change.begins->history, .wait_for_replicas = change.begins->wait_for_replicas};
      HANSE_TRY(change.is_resumed, internal::subscribe_engine(*engine_, change.request));
    }
    return ok();
  }

  /// Lets the changes of a turn that has committed take effect.
  expected<unit> follow_subscriptions() {
    interrupted_.clear();
    if (!is_started_) // the last program may have had others
      for (const auto& [topic, terms] : terms_) changes_.try_emplace(topic);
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
    request.listener = internal::make_event_sink(engine_, name_);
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
    const bool is_kept = engine_->machine()->keeps_message(),
               is_awaited = request.kind == message_kind::ask && !is_kept;
    HANSE_TRY(auto body, is_awaited && !step.code
                             ? answer_body(port->key, request, {.msgpack = std::move(step.msgpack)})
                             : bytes{});
    const auto outcome = step.code ? outcome_of(fault_in(step)) : request_outcome::answered;
    const internal::turn_scope scope{engine_.get()};
    const auto r = port->calls.take(request_, is_kept ? std::nullopt : std::optional{outcome});
    if (r && is_awaited && step.code) port->calls.fail(*r, fault_in(step), nullptr);
    if (r && is_awaited && !step.code) port->calls.answer(*r, {}, std::move(body), nullptr);
    return ok();
  }

  expected<unit> commit(steps::end_of_turn& step) {
    if (turn_ == turn::message) HANSE_CHECK(answer_caller(step));
    HANSE_CHECK(store_subscriptions());
    if (auto* watcher = internal::engine_watcher::current)
      if (const auto rows = engine_->machine()->rows()) watcher->commits(**rows);
    return engine_->machine()->commit();
  }

  expected<unit> end_turn(bool commits, steps::end_of_turn& step) {
    if (!commits && !step.code) return error{errc::bad_value, "the step abort needs the \"code\" of an error"};
    if (turn_ == turn::start) {
      handlers_ = {std::from_range, step.handlers};
      object_handlers_ = {std::from_range, step.object_handlers};
    }
    brought_key_.reset();
    refuses_late_ |= step.refuses_late;
    // Without an outcome, the turn has failed rather than declined its event.
    const bool is_named_event = turn_ == turn::message && is_event() && step.names_handler;
    if (!commits && !is_named_event) engine_->machine()->set_outcome(fault_in(step).outcome);
    const auto done = commits ? commit(step) : error{errc_of(*step.code), step.detail};
    const auto ended = std::exchange(turn_, turn::none);
    if (done) HANSE_CHECK(follow_subscriptions());
    if (!done) {
      undo_subscriptions(commits);
      port->calls.take(request_, commits ? request_outcome::failed : outcome_of(fault_in(step)));
      const bool is_of_object = engine_->machine()->is_turn_of_object();
      // Only an exception that the program has not foreseen may be gone at the next try.
      engine_->machine()->abort(done.error(), done.error() == errc::engine_error);
      if (ended == turn::start) return done;
      if (!is_of_object) return begin_start_turn();
    }
    if (!std::exchange(is_started_, true)) {
      engine_->machine()->start();
      has_started = program_->progress(message_of(announcement_of(host_, id_)));
    }
    begin_turn();
    return ok();
  }

  const node_parts& parts_;
  node& host_;
  const identity id_;
  const std::shared_ptr<durable_engine> engine_;
  bool is_advertised_ = false;
  program_mutex mutex_; ///< for what follows, and for writing to the program
  const control_request* program_ = nullptr;
  std::string name_;
  std::shared_ptr<const engine_access> access_; ///< null without rules
  turn turn_ = turn::none;
  post_maker maker_;
  origin_teller origins_{host_};
  inbound message_;                        ///< of the open turn
  std::uint64_t request_ = 0;              ///< the number of the last message at the port
  std::optional<std::string> brought_key_; ///< of the object that the open turn has brought, until the program takes it
  handler_names handlers_;
  handler_names object_handlers_; ///< their turns bring their objects; one line of the program names them
  std::map<identity, topic_subscription> subscriptions_;
  std::map<identity, subscription_terms> terms_;    ///< by topic
  std::set<identity> interrupted_;                  ///< topics whose subscriptions the next commit resumes
  std::map<identity, subscription_change> changes_; ///< by topic
  bool awaits_memory_ = false;                      ///< the program has not got the large message of the open turn yet
  bool is_started_ = false, is_held_ = false, has_ended_ = false, refuses_late_ = false;
  const program_turns_actor actor_; ///< last, because it uses the others
};

} // namespace

std::shared_ptr<program_engine> make_durable_engine(const node_parts& n, std::shared_ptr<program_port> port) {
  return std::make_shared<program_turns>(n, std::move(port));
}

} // namespace hanse::app
