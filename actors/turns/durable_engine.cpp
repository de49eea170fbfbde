// See durable_engine.hpp.
#include "hanse/actors/turns/durable_engine.hpp"

#include "hanse/actors/base/internal/ask.hpp"
#include "hanse/actors/base/internal/pieces.hpp"
#include "hanse/actors/base/post_queue.hpp"
#include "hanse/actors/caf_private/held_host.hpp"
#include "hanse/actors/caf_private/sliced_actor.hpp"
#include "hanse/actors/turns/internal/copies.hpp"
#include "hanse/actors/turns/internal/durable_engines.hpp"
#include "hanse/actors/turns/internal/engine_rows.hpp"
#include "hanse/protocols/turn/internal/dead_letter_rows.hpp"
#include "hanse/protocols/turn/internal/turn_machine.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"

namespace hanse {
namespace {

constexpr time_ms engine_tick_max_ms = 60'000; ///< on an idle node, nothing else notices that the clock has jumped

static_assert(set_aside_max == set_aside_slots);

void tell_outcome(const receiver& handle, answer outcome) {
  if (handle)
    compat::deliver(handle.as<caf::strong_actor_ptr>(), nullptr, caf::make_message_id(),
                    caf::make_message(std::vector<answer>{std::move(outcome)}), nullptr);
}

/// Sends the arguments of a large message ahead, and then the message, which names them.
void post_in_pieces(const std::shared_ptr<node_core>& core, post p, compat::host_type* host) {
  const auto body = std::exchange(p.message.body, {});
  const auto call = internal::read_call(body.view());
  if (!call) return tell_outcome(p.reply_to, failed(p.token, fault_of(call.error())));
  auto proceed = [posts = core->posts, p, h = call->header](expected<reference> transfer,
                                                            compat::host_type* later) mutable {
    if (!transfer) return tell_outcome(p.reply_to, failed(p.token, fault_of(transfer.error())));
    h.transfer = *transfer;
    p.message.body = shared_bytes{encode(h)};
    posts->add(std::move(p), later); // if the node has stopped, its next incarnation sends the message
  };
  internal::send_in_pieces({core->system, core->services, core->posts, true}, p.message, body.slice(call->arguments),
                           std::move(proceed), host);
}

class turn_shell final : public durable_engine, public std::enable_shared_from_this<turn_shell> {
public:
  turn_shell(const std::shared_ptr<node_core>& core, const engine_options& options)
      : core_(core), services_(core->services), backlog_(core->durable->backlog), key_(*options.key),
        id_(key_.identity()), name_(options.name.empty() ? to_short_string(id_) : options.name) {}

  expected<unit> load(const node_core& core, std::uint64_t quota_bytes);

  void describe(engine_entry& entry) override;
  void on_wake(std::function<void()> wake) override;
  receiver gateway() override;
  status state() override;
  bool await_idle() override;
  std::uint64_t next_arrival() override;
  std::shared_ptr<durable_engine> share() override { return shared_from_this(); }

  expected<std::vector<stored_value>> scan(std::string_view prefix, std::string_view from, std::size_t limit) override;
  expected<std::vector<given_up_message>> given_up(std::uint64_t after, std::size_t limit) override;

  void start() override { step(*this)->start(); }
  void pause() override { step(*this)->pause(); }
  void close() override { step(*this)->close(); }
  void halt(const error& why) override { step(*this)->halt(why); }
  void warn(std::string_view event, const std::string& reason) override {
    services_->log(log_level::warning, event, {{"engine", name_}, {"reason", reason}});
  }
  void push(std::vector<inbound> messages) override { step(*this)->push(std::move(messages)); }
  void after_queued(turn_action action) override { step(*this)->after_queued(std::move(action)); }
  void after_events(const identity& topic, turn_action action) override {
    step(*this)->after_queued(std::move(action), topic);
  }
  std::optional<inbound> begin_next(std::uint64_t before) override { return step(*this)->begin_next(before); }
  bool begin() override { return step(*this)->begin(); }
  expected<unit> commit() override { return step(*this)->commit(); }
  void abort(const error& why, bool may_retry) override { step(*this)->abort(why, may_retry); }
  void flush() override { step(*this)->flush(); }
  expected<bytes> get(std::string_view key) override { return step(*this)->get(key); }
  expected<unit> put(std::string_view key, bytes value) override { return step(*this)->put(key, std::move(value)); }
  expected<unit> set_timer(std::string_view name, time_ms delay_ms, byte_view body) override {
    return step(*this)->set_timer(name, delay_ms, body);
  }
  expected<unit> cancel_timer(std::string_view name) override { return step(*this)->cancel_timer(name); }
  void send(post message) override { step(*this)->send(std::move(message)); }
  void defer(turn_action effect) override { step(*this)->defer(std::move(effect)); }
  void set_result(const stream_ref& message, errc result) override { step(*this)->set_result(message, result); }
  void set_unreadable(const error& why, bool is_named_event) override {
    step(*this)->set_unreadable(why, is_named_event);
  }
  expected<unit> on_given_up(byte_view body) override { return step(*this)->on_dead_letter(body); }
  expected<unit> take_given_up(std::uint64_t number, bool sends_again) override {
    return step(*this)->take_dead_letter(number, sends_again);
  }
  expected<unit> add_child(const identity& child, std::string_view name) override;
  void spoil(error why) override { step(*this)->spoil(std::move(why)); }
  void send_between_turns(post message) override { step(*this)->send_between_turns(std::move(message)); }
  expected<unit> take_given_up_between_turns(std::uint64_t number, bool sends_again) override {
    return step(*this)->take_dead_letter_between_turns(number, sends_again);
  }
  expected<bool> subscribe(const identity& topic, time_ms since_ms) override {
    return step(*this)->subscribe(topic, since_ms);
  }
  expected<unit> unsubscribe(const identity& topic) override { return step(*this)->unsubscribe(topic); }

  expected<unit> run(const std::function<expected<unit>(internal::turn_machine&)>& work) {
    const step machine{*this};
    return work(*machine_);
  }

  void show_record(const internal::advert_finder& find);

  void set_state_readers(std::vector<internal::new_state_reader> readers) {
    const std::lock_guard guard{mutex_};
    state_readers_ = std::move(readers);
  }
  std::vector<internal::new_state_reader> state_readers() {
    const std::lock_guard guard{mutex_};
    return state_readers_;
  }

private:
  /// Locks the machine for one input. At its end it performs the machine's effects without the lock. If another thread
  /// is performing effects, that thread takes these too, so that their order holds.
  class step {
  public:
    explicit step(turn_shell& engine) : engine_(engine), guard_(engine.mutex_) {
      engine_.machine_->set_time(engine_.services_->now_us());
      engine_.machine_->set_domains_loading(engine_.services_->are_domains_loading);
      engine_.mind_restore();
      engine_.mind_backlog();
    }
    step(const step&) = delete;
    step& operator=(const step&) = delete;

    internal::turn_machine* operator->() const { return engine_.machine_.get(); }

    ~step() {
      const internal::turn_scope no_turn{nullptr};
      auto& e = engine_;
      auto ready = e.machine_->take_ready();
      if (e.effects_.empty())
        e.effects_.swap(ready.effects);
      else
        std::ranges::move(ready.effects, std::back_inserter(e.effects_));
      if (ready.wakes && e.wake_) e.effects_.emplace_back(e.wake_);
      e.plan_tick();
      const auto alive = !e.is_performing_ && has_effects() ? e.shared_from_this() : nullptr;
      if (alive) {
        e.is_performing_ = true;
        do {
          auto effects = std::exchange(e.effects_, {});
          guard_.unlock();
          e.perform(std::move(effects));
          guard_.lock();
        } while (has_effects());
        e.is_performing_ = false;
      }
      guard_.unlock(); // before `ready.discarded` is destroyed
    }

  private:
    bool has_effects() {
      auto& e = engine_;
      if (e.effects_.empty() && e.machine_->has_committed() && std::exchange(e.is_awaited_, false) && e.wake_)
        e.effects_.emplace_back(e.wake_);
      return !e.effects_.empty();
    }

    turn_shell& engine_;
    std::unique_lock<std::mutex> guard_;
  };

  void publish(const internal::resharding_record& record) const;
  void mind_restore();
  void mind_backlog();
  void plan_tick();
  void perform(std::vector<turn_effect> effects);
  void write(turn_commit commit);
  void leave_router(const error& why) const;

  const std::weak_ptr<node_core> core_;
  const services_ptr services_;
  const std::shared_ptr<internal::disk_backlog> backlog_;
  const key_pair key_;
  const identity id_;
  const std::string name_;
  caf::strong_actor_ptr sink_; ///< takes ticks, and the outcomes of stored messages

  std::mutex mutex_; ///< guards the members below, which the router, the store and the engine reach from their threads
  std::unique_ptr<internal::turn_machine> machine_;
  std::vector<turn_effect> effects_; ///< wait for the thread that performs earlier ones
  bool is_performing_ = false, is_awaited_ = false, awaits_backlog_ = false, is_node_unheard_ = true;
  std::atomic<time_us> last_commit_us_{0};
  std::vector<internal::new_state_reader> state_readers_;
  caf::weak_actor_ptr gateway_;
  std::function<void()> wake_;
  caf::disposable tick_;
  std::shared_ptr<void> at_jumps_;
  time_ms tick_ms_ = UINT64_MAX;
};

expected<unit> turn_shell::load(const node_core& core, std::uint64_t quota_bytes) {
  HANSE_TRY(auto disk, core.durable->disk());
  sink_ = internal::make_sink(core.system, [weak = weak_from_this()](caf::message& content) {
    const auto self = weak.lock();
    if (!self) return;
    const step machine{*self};
    if (content.match_elements<std::vector<answer>>())
      return machine->settle(std::move(content.get_mutable_as<std::vector<answer>>(0)));
    self->tick_ms_ = UINT64_MAX;
    machine->tick();
  });
  at_jumps_ = services_->tick_at_jumps(caf::weak_actor_ptr{sink_.get()});
  internal::turn_config config{id_,
                               services_->self,
                               quota_bytes,
                               sink_,
                               from_caf(caf::make_error(caf::sec::runtime_error)),
                               services_->capacity(),
                               [weak = core_](const identity& publisher) {
                                 const auto alive = weak.lock();
                                 return alive ? alive->hosts_of(publisher) : std::vector<identity>{};
                               }};
  config.has_gone_back = internal::count_restore(core, id_);
  config.publish = [this](const internal::resharding_record& record) { publish(record); };
  config.follow = [this](const internal::trace_place& place) { return services_->follow(place); };
  config.clock_lead_ms = [this] { return services_->clock_lead_ms(); };
  config.is_banned = [this](const identity& sender, std::span<const identity> hosts) {
    return services_->bans.covers(sender, hosts);
  };
  machine_ = std::make_unique<internal::turn_machine>(std::move(config), internal::rows_of(std::move(disk), id_),
                                                      services_->random(), services_->now_us());
  const auto loaded = machine_->load();
  if (loaded) return ok();
  return error{loaded.code(), "the stored data of the engine " + to_short_string(id_) +
                                  " cannot be read: " + to_string(loaded.error())};
}

// --- effects ---

void turn_shell::show_record(const internal::advert_finder& find) {
  const step machine{*this};
  if (!machine->minds_resharding_record()) return;
  std::optional<internal::resharding_record> known;
  if (const auto* advert = find(internal::key_of_resharding_record(key_).identity()))
    if (auto record = internal::read_resharding_record(advert->value)) known = *std::move(record);
  // This fails only if the engine has stopped, and then its next start compares them.
  static_cast<void>(machine->run_between_turns([known](internal::turn_machine& m) {
    m.moves().compare_with(known);
    return ok();
  }));
}

void turn_shell::publish(const internal::resharding_record& record) const {
  if (const auto core = core_.lock())
    compat::anon_send(core->router, advertise_atom_v,
                      std::vector<bytes>{internal::sign_resharding_record(record, key_).wire});
}

/// Keeps turns from beginning until a restored node has heard from a peer. Precondition: the mutex is locked.
void turn_shell::mind_restore() {
  const bool is_unheard = services_->is_unheard;
  machine_->set_node_unheard(is_unheard);
  if (std::exchange(is_node_unheard_, is_unheard) && !is_unheard)
    machine_->count_restores_of_node(services_->incarnation().restores);
}

/// Keeps turns from beginning until the node's disk has caught up. Precondition: the mutex is locked.
void turn_shell::mind_backlog() {
  if (awaits_backlog_ || !backlog_->is_full()) return;
  awaits_backlog_ = true;
  machine_->set_disk_behind(true);
  effects_.emplace_back([this] {
    backlog_->await_capacity(last_commit_us_, [weak = weak_from_this()] {
      if (const auto self = weak.lock()) {
        const step machine{*self};
        self->awaits_backlog_ = false;
        machine->set_disk_behind(false);
        machine->tick();
      }
    });
  });
}

/// Precondition: the mutex is locked.
void turn_shell::plan_tick() {
  const auto due = machine_->next_timer();
  const bool is_over = machine_->is_closed() && tick_ms_ != UINT64_MAX;
  if (due >= tick_ms_ && !is_over) return;
  effects_.emplace_back([earlier = tick_]() mutable { earlier.dispose(); });
  const auto now = services_->now_ms();
  tick_ms_ = is_over ? UINT64_MAX : std::min(due, now + engine_tick_max_ms);
  if (!is_over) tick_ = services_->tick_later(caf::weak_actor_ptr{sink_.get()}, tick_ms_ > now ? tick_ms_ - now : 0);
}

/// Wakes the router only after the last effect, so that the answers of a commit share a signature.
void turn_shell::perform(std::vector<turn_effect> effects) {
  const auto core = core_.lock();
  const internal::trace_scope untraced{nullptr, nullptr}; // these may be the effects of other turns
  held_host host{*sink_->home_system, nullptr};
  std::vector<handled> results;
  const overloaded perform_one{
      [&](turn_commit& commit) { write(std::move(commit)); },
      [&](post& p) {
        if (core && p.reliable && p.message.body.size() > body_size_max)
          return post_in_pieces(core, std::move(p), &host);
        const auto handle = p.reply_to;
        const auto token = p.token;
        if (!core || !core->posts->add(std::move(p), &host))
          tell_outcome(handle,
                       failed(token, {errc::cancelled, "the node has stopped", 0, {}, request_outcome::in_doubt}));
      },
      [&](handled& result) { results.push_back(result); },
      [&](turn_outcome& told) { tell_outcome(told.handle, std::move(told.outcome)); },
      [&](turn_report& report) {
        if (report.event == "order_given_up")
          return services_->note_order_given_up(internal::order_loss::by_operator, report.peer);
        if (report.event == "cause_is_late")
          return services_->note_order_given_up(internal::order_loss::plain_engine, report.peer);
        log_fields fields{{"engine", name_}, {"reason", to_string(report.why)}};
        if (report.event == "event_refused") {
          services_->counters.drop(report.why.code);
          fields.emplace_back("peer", to_short_string(report.peer));
        } else if (report.peer) {
          fields.emplace_back("receiver", to_string(report.peer));
        }
        // The laboratory judges each undone turn of the nodes that it observes, so no limit may leave one out.
        if (report.event == "turn_undone" && !services_->observers().empty())
          return services_->log_always(log_level::warning, report.event, fields);
        services_->log(report.is_error ? log_level::error : log_level::warning, report.event, fields);
      },
      [&](turn_halt& halted) { leave_router(halted.why); },
      [&](turn_action& action) { action(); },
  };
  for (auto& effect : effects) std::visit(perform_one, effect);
  if (!core) return;
  for (const auto& result : results) core->posts->add(result, &host);
}

void turn_shell::write(turn_commit commit) {
  std::size_t size = 0;
  for (const auto& [key, value] : commit.rows) size += key.size() + value.size();
  backlog_->add(size);
  last_commit_us_ = services_->now_us();
  auto done = [self = shared_from_this(), size](const error& why) {
    self->backlog_->remove(size);
    step(*self)->committed(why.code == errc::none);
  };
  const auto core = core_.lock();
  if (!core) return done({errc::cancelled});
  std::vector<record> records;
  records.reserve(commit.rows.size());
  for (auto& [key, value] : commit.rows) records.push_back(internal::record_of_row(id_, key, std::move(value)));
  core->durable->write(*core, std::move(records), std::move(done));
}

/// An `io_error` here is the disk's, so it stops the node as well.
void turn_shell::leave_router(const error& why) const {
  const bool is_fatal = why.code == errc::io_error;
  services_->log(log_level::error, is_fatal ? "store_failed" : "engine_halted",
                 {{"engine", name_}, {"reason", to_string(why)}});
  if (const auto core = core_.lock()) compat::anon_send(core->router, remove_engine_atom_v, id_, error{});
  if (is_fatal && services_->on_fatal) services_->on_fatal(why);
}

// --- what the shell keeps ---

void turn_shell::describe(engine_entry& entry) {
  const step machine{*this};
  gateway_ = caf::weak_actor_ptr{entry.gateway.as<caf::strong_actor_ptr>().get()};
  machine->describe(entry);
  entry.has_cause = [weak = weak_from_this()](const internal::lasting_cause& cause) {
    const auto self = weak.lock();
    if (!self) return true;
    const std::lock_guard guard{self->mutex_};
    return self->machine_->causes().has_come(cause, self->services_->now_ms());
  };
  entry.on_unnamed_causes = [weak = weak_from_this()](const std::vector<internal::lasting_cause>& unnamed) {
    if (const auto self = weak.lock()) step(*self)->watch_unnamed(unnamed);
  };
}

void turn_shell::on_wake(std::function<void()> wake) {
  const std::lock_guard guard{mutex_};
  wake_ = std::move(wake);
}

receiver turn_shell::gateway() {
  const std::lock_guard guard{mutex_};
  return gateway_.lock();
}

durable_engine::status turn_shell::state() {
  const std::lock_guard guard{mutex_};
  const auto& m = *machine_;
  return {m.may_work(),  m.has_committed() && !is_performing_,
          m.is_closed(), m.is_hopeless(),
          m.failure(),   m.has_lacked_quota(),
          m.is_ending(), m.has_delivered()};
}

bool turn_shell::await_idle() {
  const std::lock_guard guard{mutex_};
  is_awaited_ = !machine_->has_committed() || is_performing_;
  return !is_awaited_;
}

std::uint64_t turn_shell::next_arrival() {
  const std::lock_guard guard{mutex_};
  return machine_->next_arrival();
}

// --- inputs of the machine ---

expected<unit> turn_shell::add_child(const identity& child, std::string_view name) {
  const auto core = core_.lock();
  const auto spawned = core ? std::dynamic_pointer_cast<turn_shell>(core->durable->find(child)) : nullptr;
  return step(*this)->put_child(child, {std::string{name}, spawned ? std::optional{spawned->key_} : std::nullopt});
}

expected<std::vector<stored_value>> turn_shell::scan(std::string_view prefix, std::string_view from,
                                                     std::size_t limit) {
  const step machine{*this};
  HANSE_TRY(const auto* rows, machine->rows());
  return internal::scan_values(*rows, prefix, from, limit);
}

expected<std::vector<given_up_message>> turn_shell::given_up(std::uint64_t after, std::size_t limit) {
  const step machine{*this};
  HANSE_TRY(const auto* rows, machine->rows());
  return internal::scan_dead_letters(*rows, after, limit);
}

} // namespace

expected<unit> internal::with_machine(durable_engine& engine,
                                      const std::function<expected<unit>(turn_machine&)>& work) {
  if (typeid(engine) == typeid(turn_shell)) return static_cast<turn_shell&>(engine).run(work);
  return error{errc::unsupported_protocol, "this needs a durable engine that a node has opened"};
}

expected<unit> internal::run_maintenance(const node_core& core, const identity& id,
                                         std::function<expected<unit>(turn_machine&)> task, time_ms timeout_ms) {
  HANSE_CHECK(check_may_wait());
  const auto engine = core.durable->find(id);
  if (!engine || engine->state().is_closed)
    return error{errc::engine_down, "the engine " + to_short_string(id) + " does not run here; start it first"};
  struct outcome {
    expected<unit> done = ok();
    std::atomic<bool> is_taken = false; ///< by its turn, or by the caller that gives up
    std::atomic<bool> is_final = false;
  };
  const auto shared = std::make_shared<outcome>();
  const auto reporting = [shared, task = std::move(task)](turn_machine& machine) {
    if (shared->is_taken.exchange(true)) return ok();
    shared->done = task(machine);
    if (shared->done)
      machine.defer([shared] { shared->is_final = true; });
    else
      shared->is_final = true;
    return shared->done;
  };
  HANSE_CHECK(with_machine(*engine, [&](turn_machine& machine) { return machine.run_between_turns(reporting); }));
  for (const auto give_up_ms = core.services->now_ms() + timeout_ms;;) {
    if (core.services->now_ms() >= give_up_ms && !shared->is_taken.exchange(true))
      return error{errc::timed_out, "a handler of the engine has not returned for " +
                                        std::to_string(timeout_ms / 1000) +
                                        " s, so nothing was changed; try again, or restart its program"};
    const auto before = engine->state();
    HANSE_CHECK(core.durable->write_and_wait(core, {}));
    if (shared->is_final) return shared->done;
    if (before.is_closed && before.is_idle) return error{errc::engine_down, "the engine has stopped"};
  }
}

expected<unit> internal::pause_between_turns(const node_core& core, const identity& id, time_ms timeout_ms) {
  const auto pause = [](turn_machine& machine) {
    machine.pause();
    return ok();
  };
  return run_maintenance(core, id, pause, timeout_ms);
}

expected<unit> internal::change_objects(const node_core& core, const identity& id,
                                        std::function<expected<unit>(turn_objects&)> change) {
  const auto done = std::make_shared<expected<unit>>(ok());
  HANSE_CHECK(run_maintenance(core, id, [done, change = std::move(change)](turn_machine& machine) -> expected<unit> {
    HANSE_TRY(auto* objects, machine.objects());
    *done = change(*objects);
    return done->code() == errc::not_found ? ok() : *done;
  }));
  return *done;
}

void internal::set_state_readers(durable_engine& engine, std::vector<new_state_reader> readers) {
  if (auto* shell = dynamic_cast<turn_shell*>(&engine)) shell->set_state_readers(std::move(readers));
}

std::vector<internal::new_state_reader> internal::state_readers_of(durable_engine& engine) {
  auto* shell = dynamic_cast<turn_shell*>(&engine);
  return shell ? shell->state_readers() : std::vector<new_state_reader>{};
}

void internal::show_resharding_record(durable_engine& engine, const advert_finder& find) {
  if (auto* shell = dynamic_cast<turn_shell*>(&engine)) shell->show_record(find);
}

void internal::refuse_stored_message(durable_engine& engine, const envelope& stored, const error& why) {
  static_cast<void>(with_machine(engine, [&](turn_machine& machine) {
    machine.set_refused(stored, why);
    return ok();
  }));
}

void internal::finish_engine(durable_engine& engine, std::function<void()> done) {
  static_cast<void>(with_machine(engine, [&done](turn_machine& machine) { // a node lists only its own engines
    machine.finish(std::move(done));
    return ok();
  }));
}

durable_engine*& durable_engine::current() noexcept {
  thread_local durable_engine* engine = nullptr;
  return engine;
}

expected<std::shared_ptr<durable_engine>> durable_engine::open(const std::shared_ptr<node_core>& core,
                                                               const engine_options& options) {
  if (!options.key) return error{errc::bad_config, "a durable engine needs a key"};
  const auto id = options.key->identity();
  if (const auto earlier = core->durable->find(id)) {
    const auto revive = [&options](internal::turn_machine& machine) {
      return machine.revive(options.store_quota_bytes) ? ok() : expected<unit>{errc::already_exists};
    };
    if (internal::with_machine(*earlier, revive)) return earlier;
    if (earlier->state().is_closed && !earlier->state().is_idle) HANSE_CHECK(core->durable->write_and_wait(*core, {}));
    if (!earlier->state().is_closed)
      return error{errc::already_exists, "the durable engine " +
                                             (options.name.empty() ? to_short_string(id) : options.name) +
                                             " runs on this node already; give each one a name or a key of its own"};
  }
  const auto engine = std::make_shared<turn_shell>(core, options);
  HANSE_CHECK(engine->load(*core, options.store_quota_bytes));
  core->durable->add(id, engine);
  return engine->share();
}

} // namespace hanse
