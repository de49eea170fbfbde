// See durable_engine.hpp. At most one commit of an engine is under way. The turns that end meanwhile share the next
// one, and what they send waits in `effects` until then.
#include "hanse/actors/durable/durable_engine.hpp"

#include "hanse/actors/durable/internal/durable_engines.hpp"
#include "hanse/actors/durable/internal/engine_state.hpp"
#include "hanse/actors/durable/internal/outbox.hpp"
#include "hanse/actors/durable/internal/sender_marks.hpp"
#include "hanse/actors/durable/internal/turn_inputs.hpp"
#include "hanse/actors/engine/held_host.hpp"
#include "hanse/actors/router/post_queue.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"

namespace hanse::internal {
namespace {

constexpr std::size_t uncommitted_bytes_max = 8 * 1024 * 1024; ///< then turns wait for the disk
constexpr std::size_t uncommitted_effects_max = 8192;
constexpr time_us batch_age_max_us = 2000;     ///< finished turns wait this long for queued ones to share a commit
constexpr time_ms lazy_write_ms = 1000;        ///< settled messages are erased by then; a crash before repeats them
constexpr time_ms engine_tick_max_ms = 60'000; ///< the node's clock may jump meanwhile
constexpr time_ms suspect_jitter_ms = 200;     ///< so that one engine's crashes are not counted for the others' inputs

class turn_machine final : public durable_engine, public std::enable_shared_from_this<turn_machine> {
public:
  turn_machine(const std::shared_ptr<node_core>& core, const engine_options& options, std::weak_ptr<record_store> disk)
      : core_(core), services_(core->services), id_(options.key->identity()),
        name_(options.name.empty() ? to_short_string(id_) : options.name), rows_(std::move(disk), id_),
        state_(rows_, header_, options.store_quota_bytes), inputs_(rows_, services_->now_ms()) {}

  expected<unit> load(caf::actor_system& system) {
    HANSE_TRY(const auto header, rows_.get(row_key(row_kind::header)));
    HANSE_TRY(header_, decode_engine_header(header));
    HANSE_CHECK(marks_.load(rows_));
    HANSE_CHECK(outbox_.load());
    sink_ = make_sink(system, [weak = weak_from_this()](caf::message& content) {
      const auto self = weak.lock();
      if (self && content.match_elements<tick_atom>()) self->tick();
      if (self && content.match_elements<std::vector<answer>>())
        self->settle(content.get_mutable_as<std::vector<answer>>(0));
    });
    return inputs_.load();
  }

  // --- its life ---

  void describe(engine_entry& entry) override {
    const step s{*this};
    entry.is_durable = true;
    entry.streams = marks_.streams(id_, services_->now_ms());
    is_actor_ = std::exchange(entry.reads_call_headers, true); // they have the numbers of messages
    gateway_ = caf::weak_actor_ptr{entry.gateway.as<caf::strong_actor_ptr>().get()};
    own_message_.message =
        note_to(id_, id_, entry.protocols.empty() ? actors_protocol() : entry.protocols[0], {}).message;
    own_message_.peer = services_->self;
  }

  void on_wake(std::function<void()> wake) override {
    const step s{*this};
    wake_ = std::move(wake);
  }

  void start() override {
    const step s{*this};
    is_started_ = true;
    send_due();
    wake();
  }

  void pause() override {
    const step s{*this};
    is_paused_ = true;
    for (const auto& input : std::exchange(inputs_.all(), {})) // the senders of reliable messages repeat them
      if (!input.in.delivery) refuse(input.in, {errc::engine_down, "the engine has stopped"});
    submit_if_needed();
  }

  void close() override {
    const step s{*this};
    if (is_closed_) return;
    shut();
    if (must_write_ || !rows_.next.empty()) submit();
  }

  status state() override {
    const std::lock_guard guard{mutex_};
    const bool may_go_on = turn_ && is_started_ && !is_closed_; // the turn of an actor's constructor
    return {may_begin() || may_go_on, has_committed() && !is_releasing_, is_closed_, failures_ >= turn_tries_max};
  }

  bool await_idle() override {
    const std::lock_guard guard{mutex_};
    is_awaited_ = !has_committed() || is_releasing_;
    return !is_awaited_;
  }

  std::shared_ptr<durable_engine> share() override { return shared_from_this(); }

  receiver gateway() override {
    const std::lock_guard guard{mutex_};
    return gateway_.lock();
  }

  // --- inputs ---

  void push(std::vector<inbound> messages) override {
    const step s{*this};
    if (is_closed_) return;
    for (auto& in : messages) {
      if (is_paused_ && !in.delivery)
        refuse(in, {errc::engine_down, "the engine has stopped"});
      else if (in.count == 1)
        inputs_.add(std::move(in));
      else
        for (auto& one : singles_of(std::move(in))) inputs_.add(std::move(one));
    }
    wake();
  }

  std::uint64_t push(const std::vector<topic_delivery>& events) override {
    const step s{*this};
    std::uint64_t missed = 0;
    for (const auto& event : events) {
      const auto added = is_closed_ ? std::uint64_t{0} : inputs_.add(event, own_message_);
      if (added)
        missed += *added;
      else
        break_down(added.error());
    }
    wake();
    return missed;
  }

  expected<bool> subscribe(const identity& topic, time_ms since_ms) override {
    const std::lock_guard guard{mutex_};
    HANSE_CHECK(check_turn());
    return inputs_.subscribe(topic, since_ms);
  }

  expected<unit> unsubscribe(const identity& topic) override {
    const std::lock_guard guard{mutex_};
    HANSE_CHECK(check_turn());
    return inputs_.unsubscribe(topic);
  }

  std::uint64_t next_arrival() override {
    const std::lock_guard guard{mutex_};
    return inputs_.next_arrival();
  }

  // --- turns ---

  std::optional<inbound> begin_next(std::uint64_t before) override {
    const step s{*this};
    while (!turn_ && may_begin()) {
      if (const auto added = inputs_.add_due_timers(own_message_, services_->now_ms()); !added)
        break_down(added.error());
      auto* input = inputs_.front();
      if (!input || input->arrival >= before || !is_cleared(*input)) break;
      if (auto in = begin_with(inputs_.pop())) return in;
    }
    if (before == UINT64_MAX) submit_if_needed();
    return std::nullopt;
  }

  bool begin() override {
    const std::lock_guard guard{mutex_};
    if (turn_ || is_closed_ || is_paused_) return false;
    turn_ = open_turn{};
    return true;
  }

  expected<unit> commit() override {
    const step s{*this};
    HANSE_CHECK(check_turn());
    if (turn_->spoiled.code != errc::none) return turn_->spoiled;
    std::vector<const post*> stored;
    for (const auto& output : turn_->outputs)
      if (const auto* p = std::get_if<post>(&output); p && p->reliable) stored.push_back(p);
    post doubt; // stands for the answer that `end_turn` stores if the turn has given none
    if (stored.empty() && turn_->input && turn_->input->in.delivery &&
        turn_->input->in.message.kind == message_kind::ask) {
      doubt.message.destination = turn_->input->in.message.source;
      stored.push_back(&doubt);
    }
    HANSE_CHECK(outbox_.check_room(stored));
    if (turn_->input) failures_ = 0;
    end_turn();
    return ok();
  }

  void abort(const error& why, bool may_retry) override {
    const step s{*this};
    if (!turn_) return;
    auto undone = *std::exchange(turn_, std::nullopt);
    rows_.turn.clear();
    state_.end_turn(false);
    for (auto& output : undone.outputs)
      if (const auto* p = std::get_if<post>(&output)) forget(*p);
    drop(std::move(undone.outputs));
    if (why.code == errc::io_error) break_down(why);
    if (is_closed_) return;
    if (is_actor_) is_started_ = false; // until its next actor is hosted
    log(log_level::warning, "turn_undone", why);
    outbox_.give_up_requests();
    if (undone.input)
      fail(std::move(*undone.input), why, may_retry);
    else
      ++failures_;
    submit_if_needed();
    wake();
  }

  void flush() override {
    const step s{*this};
    submit_if_needed();
  }

  // --- in a turn ---

  expected<bytes> get(std::string_view key) override {
    const std::lock_guard guard{mutex_};
    HANSE_CHECK(check_turn());
    return state_.get(key);
  }

  expected<unit> put(std::string_view key, bytes value) override {
    const std::lock_guard guard{mutex_};
    HANSE_CHECK(check_turn());
    return state_.put(key, std::move(value));
  }

  expected<std::vector<stored_value>> scan(std::string_view prefix, std::string_view from, std::size_t limit) override {
    const std::lock_guard guard{mutex_};
    HANSE_CHECK(check_turn());
    return scan_values(rows_, prefix, from, limit);
  }

  expected<unit> set_timer(std::string_view name, time_ms delay_ms, byte_view body) override {
    const step s{*this};
    HANSE_CHECK(check_turn());
    const auto now = services_->now_ms();
    const auto due_ms = now + std::min(delay_ms, wire_number_max - now);
    HANSE_CHECK(state_.set_timer(name, due_ms, body));
    inputs_.timer_was_set(due_ms);
    return ok();
  }

  expected<unit> cancel_timer(std::string_view name) override {
    const std::lock_guard guard{mutex_};
    HANSE_CHECK(check_turn());
    return state_.cancel_timer(name);
  }

  void send(post message) override {
    const step s{*this};
    if (!turn_) return forget(message);
    if (const auto fine = prepare(message); !fine) turn_->spoiled = fine.error();
    turn_->outputs.emplace_back(std::move(message));
  }

  void send_between_turns(post message) override {
    const step s{*this};
    if (is_closed_ || !prepare(message)) return;
    send_after_commit(std::move(message));
    submit_if_needed();
  }

  void defer(std::function<void()> later) override {
    const std::lock_guard guard{mutex_};
    if (turn_) turn_->outputs.emplace_back(std::move(later));
  }

  void set_result(const stream_ref& message, errc result) override {
    const std::lock_guard guard{mutex_};
    if (turn_ && turn_->input && turn_->input->in.delivery == message) turn_->result = result;
  }

  void spoil(error why) override {
    const std::lock_guard guard{mutex_};
    if (turn_) turn_->spoiled = std::move(why);
  }

private:
  using effect = std::function<void()>;

  struct open_turn {
    std::optional<turn_input> input;
    std::vector<std::variant<post, effect>> outputs;
    errc result = errc::none;
    error spoiled;
  };

  /// Locks the machine. At its end it sets the timer, and performs the effects that are ready, without the lock.
  class step {
  public:
    explicit step(turn_machine& machine) : machine_(machine), guard_(machine.mutex_) {}
    ~step() {
      machine_.plan_tick();
      if (machine_.is_releasing_ || !machine_.has_effects()) return; // one thread performs them, in their order
      machine_.is_releasing_ = true;
      const turn_scope no_turn{nullptr};
      const auto alive = machine_.shared_from_this();
      while (machine_.has_effects()) {
        auto effects = std::exchange(machine_.ready_, {});
        guard_.unlock();
        machine_.perform(std::move(effects));
        guard_.lock();
      }
      machine_.is_releasing_ = false;
      guard_.unlock();
    }
    step(const step&) = delete;
    step& operator=(const step&) = delete;

  private:
    turn_machine& machine_;
    std::unique_lock<std::mutex> guard_;
  };

  /// Wakes the router only after the last effect, so that the answers of a commit share a signature. Needs no lock.
  void perform(std::vector<effect> effects) {
    held_host host{*sink_->home_system, nullptr};
    effects_host_ = &host;
    for (const auto& one : effects) one();
    effects_host_ = nullptr;
    if (const auto core = handled_.empty() ? nullptr : core_.lock()) compat::anon_send(core->router, handled_);
    handled_.clear();
  }

  // The functions below need the lock, unless they take a step.

  bool may_begin() const {
    return is_started_ && !is_paused_ && !is_closed_ && next_bytes_ < uncommitted_bytes_max &&
           next_effects_.size() < uncommitted_effects_max;
  }

  bool has_committed() const { return (!turn_ || is_closed_) && !must_write_ && commits_ == 0 && ready_.empty(); }

  bool has_effects() {
    if (has_committed() && std::exchange(is_awaited_, false)) wake();
    return !ready_.empty();
  }

  /// Destroys something without the lock, because it may hold the last handle of an actor.
  template <class T>
  void drop(T things) {
    ready_.push_back([things = std::move(things)] {});
  }

  void wake() {
    if (wake_) ready_.push_back(wake_);
  }

  void log(log_level level, std::string_view event, const error& why) {
    ready_.push_back([this, level, event, why] {
      services_->log(level, event, {{"engine", name_}, {"reason", to_string(why)}});
    });
  }

  void shut() {
    is_closed_ = true;
    inputs_.all().clear();
    for (const auto& p : outbox_.clear()) forget(p);
    drop(std::exchange(commit_effects_, {}));
    drop(std::exchange(next_effects_, {}));
    ready_.push_back([timer = tick_]() mutable { timer.dispose(); });
    wake();
  }

  /// The disk has failed, so the node stops.
  void break_down(const error& why) {
    if (is_closed_) return;
    shut();
    must_write_ = false;
    if (why.code != errc::io_error) return;
    log(log_level::error, "store_failed", why);
    if (services_->on_fatal) ready_.push_back([this, why] { services_->on_fatal(why); });
  }

  expected<unit> check_turn() const {
    if (is_closed_) return error{errc::cancelled, "the engine has stopped"};
    if (!turn_) return error{errc::permission_denied, "only the engine's constructor and handlers may use its store"};
    return ok();
  }

  // --- beginning and ending turns ---

  /// Returns false while the try of a suspect input is on its way to the disk.
  bool is_cleared(turn_input& input) {
    if (is_counting_) return false;
    if (!inputs_.is_suspect(input) || inputs_.tries(input) >= turn_tries_max) return true;
    if (input.in.delivery && marks_.screen(input.in, input.position)) return true;
    const auto now = services_->now_ms();
    if (inputs_.tries(input) > 0 && !has_waited_) {
      has_waited_ = true;
      suspect_ms_ = now + services_->random().below(suspect_jitter_ms);
    }
    if (now < suspect_ms_) return false;
    inputs_.count_try(input, now);
    is_counting_ = must_write_ = true;
    after_commit([this] {
      const step s{*this};
      is_counting_ = false;
      wake();
    });
    submit_if_needed();
    return false;
  }

  /// Opens a turn that consumes the input. Returns false if it is a timer that was cancelled or replaced meanwhile.
  bool open_with(turn_input input) {
    turn_ = open_turn{};
    auto& opened = turn_->input.emplace(std::move(input));
    if (!opened.cursor.empty()) rows_.turn[opened.cursor] = encode_array(opened.seq);
    if (opened.timer.empty()) return true;
    const auto name = engine_state::timer_name(opened.timer);
    const auto timer = state_.read_timer(name);
    const bool is_due = timer && timer->due_ms == opened.made_ms;
    const auto erased = is_due ? state_.cancel_timer(name) : ok();
    if (!timer || !erased) break_down(timer ? erased.error() : timer.error());
    if (is_due && erased) {
      opened.in.message.body = timer->body;
      return true;
    }
    inputs_.forget_tries(opened.name);
    turn_.reset();
    return false;
  }

  std::optional<inbound> begin_with(turn_input input) {
    if (const auto result = input.in.delivery ? marks_.screen(input.in, input.position) : std::nullopt) {
      report_handled(*input.in.delivery, *result);
      return std::nullopt;
    }
    if (!input.is_counted && inputs_.tries(input) >= turn_tries_max) {
      set_aside(std::move(input), {errc::engine_error, "its process ended each time that the engine handled it"});
      return std::nullopt;
    }
    auto in = input.in;
    auto readable = is_actor_ ? ok() : remove_call_header(in.message);
    if (!is_actor_ && in.message.protocol.name == actors_protocol().name)
      readable = error{errc::unsupported_protocol, "only a C++ engine takes this message"};
    if (!readable) {
      fail(std::move(input), readable.error(), false);
      return std::nullopt;
    }
    if (!open_with(std::move(input))) return std::nullopt;
    if (!turn_->input->timer.empty()) in.message.body = turn_->input->in.message.body;
    return in;
  }

  void end_turn() {
    auto ended = *std::exchange(turn_, std::nullopt);
    const auto now = services_->now_us();
    must_write_ |= !rows_.turn.empty();
    next_bytes_ += rows_.end_turn();
    state_.end_turn(true);
    if (ended.input) inputs_.forget_tries(ended.input->name);
    const auto* marked = ended.input && ended.input->in.delivery ? &ended.input->in : nullptr;
    bool is_answered = false;
    must_write_ |= marked != nullptr;
    for (const auto& output : ended.outputs) // all of them wait if one is stored
      if (const auto* p = std::get_if<post>(&output); p && p->reliable) {
        must_write_ = true;
        is_answered |= marked && p->message.kind != message_kind::ask && p->message.in_reply_to == marked->message.id &&
                       p->message.destination == marked->message.source;
      }
    if (marked) {
      marks_.advance(*marked, ended.input->position, ended.result, now / 1000);
      if (marked->message.kind == message_kind::ask && !is_answered) outbox_.expect_answer(marked->message, now);
    }
    for (auto& output : ended.outputs) {
      if (auto* p = std::get_if<post>(&output))
        send_after_commit(std::move(*p));
      else
        after_commit(std::get<effect>(std::move(output)));
    }
    if (marked) report_handled(*marked->delivery, ended.result);
    if (must_write_ && batch_began_us_ == 0) batch_began_us_ = now;
    if (is_paused_ || (!is_actor_ && !inputs_.front()) || now >= batch_began_us_ + batch_age_max_us) submit_if_needed();
  }

  void fail(turn_input input, const error& why, bool may_retry) {
    if (input.name.empty()) return refuse(input.in, why);
    if (input.position.number != 0 && why.code == errc::table_full) { // its sender keeps it until there is room
      inputs_.forget_tries(input.name);
      return report_handled(*input.in.delivery, why.code);
    }
    if (!std::exchange(input.is_counted, false)) inputs_.count_try(input, services_->now_ms());
    input.is_counted = false;
    if (may_retry && inputs_.tries(input) < turn_tries_max)
      inputs_.put_back(std::move(input));
    else
      set_aside(std::move(input), why);
  }

  /// Consumes an input without its handler, and keeps it for the operator.
  void set_aside(turn_input input, const error& why) {
    const error told{why.code, "the message was set aside: " + why.detail};
    if (!open_with(std::move(input))) return;
    const auto& in = turn_->input->in;
    const auto slot = header_.set_aside++ % set_aside_max;
    rows_.turn[row_key(row_kind::set_aside, sortable(slot))] =
        encode_array(header_.set_aside, services_->now_ms(), in.message.source, to_bytes(to_string(why)),
                     split_call(in.message.body.view()).arguments);
    log(log_level::error, "message_set_aside", why);
    if (in.message.kind == message_kind::ask) {
      auto refusal = refusal_for(in, told);
      refusal.reliable = outbox_.check_room({&refusal}).has_value();
      turn_->outputs.emplace_back(std::move(refusal));
    } else {
      turn_->result = why.code;
    }
    end_turn();
  }

  // --- outputs ---

  /// Checks that a reliable message can be stored.
  expected<unit> prepare(post& p) const {
    if (!p.reliable) return ok();
    auto& e = p.message;
    e.source = id_;
    e.id = 1;
    if (!e.destination || !is_protocol_name(e.protocol.name))
      return error{errc::bad_value, "a reliable message needs a destination and a protocol"};
    const bool is_numbered = e.kind == message_kind::tell || e.kind == message_kind::ask;
    if (is_numbered && e.body.size() + outbox_position_size_max > body_size_max)
      return error{errc::too_long, "a reliable message of a durable engine has at most " +
                                       std::to_string(body_size_max) + " bytes; send larger data as content"};
    return check(e);
  }

  void after_commit(effect later) {
    (must_write_ ? next_effects_ : commit_is_awaited_ ? commit_effects_ : ready_).push_back(std::move(later));
  }

  void post_now(post p) {
    const auto core = core_.lock();
    const auto reply_to = p.reply_to;
    const auto token = p.token;
    if (!core || !core->posts->add(std::move(p), effects_host_))
      tell(reply_to, failed(token, fault_of({errc::cancelled, "the node has stopped"})));
  }

  static void tell(const receiver& to, answer outcome) {
    if (to)
      compat::deliver(to.as<caf::strong_actor_ptr>(), nullptr, caf::make_message_id(),
                      caf::make_message(std::vector<answer>{std::move(outcome)}), nullptr);
  }

  void send_after_commit(post p) {
    if (!p.reliable) return after_commit([this, p = std::move(p)]() mutable { post_now(std::move(p)); });
    must_write_ = true;
    next_bytes_ += p.message.body.size();
    after_commit([this, number = outbox_.add(std::move(p), services_->now_us())] {
      std::unique_lock guard{mutex_};
      auto released = is_closed_ ? std::nullopt : outbox_.release(number);
      guard.unlock();
      if (!released) return;
      released->reply_to = sink_;
      post_now(std::move(*released));
    });
  }

  void send_due() {
    if (!is_started_ || is_closed_) return;
    for (auto& p : outbox_.take_due(services_->now_ms())) {
      p.reply_to = sink_;
      ready_.push_back([this, p = std::move(p)]() mutable { post_now(std::move(p)); });
    }
  }

  /// Lets the handle that sent a message forget it, because its actor has ended.
  void forget(const post& p) {
    answer outcome;
    outcome.token = p.token;
    if (p.message.kind == message_kind::ask)
      outcome.fault = fault_of({errc::cancelled, "its engine has restarted or stopped"});
    ready_.push_back([to = p.reply_to, outcome] { tell(to, outcome); });
  }

  /// An exception reaches the caller as it does from any other engine.
  post refusal_for(const inbound& in, const error& why) const {
    auto p = refusal_of(id_, in.message, why);
    if (why.code == errc::engine_error)
      p.message.body = shared_bytes{hanse::encode(from_caf(caf::make_error(caf::sec::runtime_error, why.detail)))};
    return p;
  }

  void refuse(const inbound& in, const error& why) {
    if (in.message.kind == message_kind::ask) send_after_commit(refusal_for(in, why));
  }

  void report_handled(const stream_ref& message, errc result) {
    after_commit([this, message, result] { handled_.push_back({message, result}); });
  }

  void settle(std::vector<answer>& outcomes) {
    const step s{*this};
    const auto now = services_->now_ms();
    for (auto& outcome : outcomes) {
      const auto ended = is_closed_ ? std::nullopt : outbox_.settle(outcome, now);
      if (!ended) continue;
      if (lazy_ms_ == UINT64_MAX) lazy_ms_ = now + lazy_write_ms;
      outcome.token = ended->token;
      if (ended->reply_to)
        ready_.push_back([to = ended->reply_to, outcome = std::move(outcome)] { tell(to, outcome); });
      else if (outcome.fault && ended->message.kind == message_kind::tell)
        log(log_level::warning, "message_lost", {outcome.fault->code, outcome.fault->detail});
    }
  }

  // --- commits and time ---

  void submit_if_needed() {
    if (commits_ == 0 && !is_closed_ && (must_write_ || (lazy_ms_ != UINT64_MAX && lazy_ms_ <= services_->now_ms())))
      submit();
  }

  void submit() {
    marks_.write(rows_.next, services_->now_ms());
    rows_.next[row_key(row_kind::header)] = encode(header_);
    std::vector<record> records;
    records.reserve(rows_.next.size());
    for (const auto& [key, value] : rows_.next) records.push_back(rows_.record_of(key, value));
    rows_.committing = std::exchange(rows_.next, {});
    commit_effects_ = std::exchange(next_effects_, {});
    commit_is_awaited_ = std::exchange(must_write_, false);
    next_bytes_ = batch_began_us_ = 0;
    lazy_ms_ = UINT64_MAX;
    ++commits_;
    ready_.push_back([self = shared_from_this(), records = std::move(records)]() mutable {
      const auto done = [self](const error& why) { self->committed(why); };
      if (const auto core = self->core_.lock())
        core->durable->write(*core, std::move(records), done);
      else
        done({errc::cancelled});
    });
  }

  void committed(const error& why) {
    const step s{*this};
    --commits_;
    rows_.end_commit();
    commit_is_awaited_ = false;
    if (why.code != errc::none) break_down({errc::cancelled}); // the store has reported it
    auto effects = std::exchange(commit_effects_, {});
    if (is_closed_) return drop(std::move(effects));
    const bool was_held_up = !may_begin();
    submit_if_needed();
    std::ranges::move(effects, std::back_inserter(ready_));
    if (was_held_up) wake();
  }

  void plan_tick() {
    if (is_closed_ || !is_started_) return;
    auto due = std::min(commits_ == 0 ? lazy_ms_ : UINT64_MAX, outbox_.next_timer().value_or(UINT64_MAX));
    for (const auto at : {inputs_.next_due_ms(), suspect_ms_})
      if (at > woken_ms_) due = std::min(due, at);
    if (due >= tick_ms_) return;
    const auto now = services_->now_ms();
    tick_ms_ = std::min(due, now + engine_tick_max_ms);
    ready_.push_back([earlier = tick_]() mutable { earlier.dispose(); });
    tick_ = services_->tick_later(caf::weak_actor_ptr{sink_.get()}, tick_ms_ > now ? tick_ms_ - now : 0);
  }

  void tick() {
    const step s{*this};
    const auto now = services_->now_ms();
    tick_ms_ = UINT64_MAX;
    send_due();
    submit_if_needed();
    woken_ms_ = now;
    wake();
  }

  const std::weak_ptr<node_core> core_;
  const services_ptr services_;
  const identity id_;
  const std::string name_;
  caf::strong_actor_ptr sink_; ///< takes ticks, and the outcomes of the outbox

  // Only the thread that performs the effects uses these two.
  compat::host_type* effects_host_ = nullptr;
  std::vector<handled> handled_;

  std::mutex mutex_; ///< guards the members below
  engine_rows rows_;
  engine_header header_;
  engine_state state_;
  sender_marks marks_;
  outbox outbox_{rows_, header_};
  turn_inputs inputs_;
  std::optional<open_turn> turn_;
  inbound own_message_; ///< from the engine to itself, for timers and events
  caf::weak_actor_ptr gateway_;
  std::function<void()> wake_;
  bool is_actor_ = true;
  bool is_started_ = false, is_paused_ = false, is_closed_ = false;
  std::uint32_t failures_ = 0; ///< of turns without an input, since the last input that was handled

  std::vector<effect> next_effects_, commit_effects_, ready_;
  std::size_t next_bytes_ = 0, commits_ = 0;
  bool must_write_ = false;        ///< a finished turn needs the next commit
  bool commit_is_awaited_ = false; ///< one needs the commit that is under way
  bool is_releasing_ = false, is_awaited_ = false;
  caf::disposable tick_;
  bool is_counting_ = false, has_waited_ = false;
  time_us batch_began_us_ = 0;
  time_ms lazy_ms_ = UINT64_MAX, tick_ms_ = UINT64_MAX, suspect_ms_ = 0, woken_ms_ = 0;
};

} // namespace
} // namespace hanse::internal

namespace hanse {

durable_engine*& durable_engine::current() noexcept {
  thread_local durable_engine* engine = nullptr;
  return engine;
}

expected<std::shared_ptr<durable_engine>> durable_engine::open(const std::shared_ptr<node_core>& core,
                                                               const engine_options& options) {
  if (!options.key) return error{errc::bad_config, "a durable engine needs a key"};
  const auto id = options.key->identity();
  if (const auto earlier = core->durable->find(id)) {
    if (earlier->state().is_closed && !earlier->state().is_idle) HANSE_CHECK(core->durable->write_and_wait(*core, {}));
    if (!earlier->state().is_closed)
      return error{errc::already_exists, "the durable engine " + to_short_string(id) + " runs on this node already"};
  }
  HANSE_TRY(auto disk, core->durable->disk());
  const auto engine = std::make_shared<internal::turn_machine>(core, options, std::move(disk));
  if (const auto loaded = engine->load(core->system); !loaded)
    return error{loaded.code(), "the stored data of the engine " + to_short_string(id) +
                                    " cannot be read: " + to_string(loaded.error())};
  core->durable->add(id, engine);
  return std::shared_ptr<durable_engine>{engine};
}

} // namespace hanse
