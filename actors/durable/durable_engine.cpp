// See durable_engine.hpp.
#include "hanse/actors/durable/durable_engine.hpp"

#include "hanse/actors/durable/internal/durable_engines.hpp"
#include "hanse/actors/durable/internal/engine_rows.hpp"
#include "hanse/actors/engine/held_host.hpp"
#include "hanse/actors/router/post_queue.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"
#include "hanse/transport/durable/internal/given_up_rows.hpp"
#include "hanse/transport/durable/internal/turn_machine.hpp"

namespace hanse {
namespace {

constexpr time_ms engine_tick_max_ms = 60'000; ///< the node's clock may jump meanwhile

static_assert(set_aside_max == set_aside_slots);

void tell_outcome(const receiver& handle, answer outcome) {
  if (handle)
    compat::deliver(handle.as<caf::strong_actor_ptr>(), nullptr, caf::make_message_id(),
                    caf::make_message(std::vector<answer>{std::move(outcome)}), nullptr);
}

} // namespace

/// Locks the machine for one input. At its end it performs the machine's effects without the lock. If another thread
/// is performing effects, that thread takes these too, so that their order holds.
class durable_engine::step {
public:
  explicit step(durable_engine& engine) : engine_(engine), guard_(engine.mutex_) {
    engine_.machine_->set_time(engine_.services_->now_us());
  }
  step(const step&) = delete;
  step& operator=(const step&) = delete;

  internal::turn_machine* operator->() const { return engine_.machine_.get(); }

  ~step() {
    const internal::turn_scope no_turn{nullptr};
    auto& e = engine_;
    auto ready = e.machine_->take_ready();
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

  durable_engine& engine_;
  std::unique_lock<std::mutex> guard_;
};

durable_engine*& durable_engine::current() noexcept {
  thread_local durable_engine* engine = nullptr;
  return engine;
}

durable_engine::durable_engine(const std::shared_ptr<node_core>& core, const engine_options& options)
    : core_(core), services_(core->services), id_(options.key->identity()),
      name_(options.name.empty() ? to_short_string(id_) : options.name) {}

durable_engine::~durable_engine() = default;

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
  const std::shared_ptr<durable_engine> engine{new durable_engine{core, options}};
  engine->sink_ = internal::make_sink(core->system, [weak = std::weak_ptr{engine}](caf::message& content) {
    const auto self = weak.lock();
    if (!self) return;
    const step machine{*self};
    if (content.match_elements<std::vector<answer>>())
      return machine->settle(std::move(content.get_mutable_as<std::vector<answer>>(0)));
    self->tick_ms_ = UINT64_MAX;
    machine->tick();
  });
  const auto& services = *core->services;
  internal::turn_config config{id, services.self, options.store_quota_bytes, engine->sink_,
                               from_caf(caf::make_error(caf::sec::runtime_error))};
  engine->machine_ = std::make_unique<internal::turn_machine>(std::move(config), internal::rows_of(std::move(disk), id),
                                                              services.random(), services.now_us());
  if (const auto loaded = engine->machine_->load(); !loaded)
    return error{loaded.code(), "the stored data of the engine " + to_short_string(id) +
                                    " cannot be read: " + to_string(loaded.error())};
  core->durable->add(id, engine);
  return engine;
}

// --- effects ---

/// Precondition: the mutex is locked.
void durable_engine::plan_tick() {
  const auto due = machine_->next_timer();
  const bool is_over = machine_->is_closed() && tick_ms_ != UINT64_MAX;
  if (due >= tick_ms_ && !is_over) return;
  effects_.emplace_back([earlier = tick_]() mutable { earlier.dispose(); });
  const auto now = services_->now_ms();
  tick_ms_ = is_over ? UINT64_MAX : std::min(due, now + engine_tick_max_ms);
  if (!is_over) tick_ = services_->tick_later(caf::weak_actor_ptr{sink_.get()}, tick_ms_ > now ? tick_ms_ - now : 0);
}

/// Wakes the router only after the last effect, so that the answers of a commit share a signature.
void durable_engine::perform(std::vector<turn_effect> effects) {
  const auto core = core_.lock();
  held_host host{*sink_->home_system, nullptr};
  std::vector<handled> results;
  const overloaded perform_one{
      [&](turn_commit& commit) { write(std::move(commit)); },
      [&](post& p) {
        const auto handle = p.reply_to;
        const auto token = p.token;
        if (!core || !core->posts->add(std::move(p), &host))
          tell_outcome(handle, failed(token, fault_of({errc::cancelled, "the node has stopped"})));
      },
      [&](handled& result) { results.push_back(result); },
      [&](turn_outcome& told) { tell_outcome(told.handle, std::move(told.outcome)); },
      [&](turn_report& report) {
        log_fields fields{{"engine", name_}, {"reason", to_string(report.why)}};
        if (report.peer) fields.emplace_back("receiver", to_string(report.peer));
        services_->log(report.is_error ? log_level::error : log_level::warning, report.event, fields);
      },
      [&](turn_halt& halted) { leave_router(halted.why); },
      [&](turn_action& action) { action(); },
  };
  for (auto& effect : effects) std::visit(perform_one, effect);
  if (core && !results.empty()) compat::anon_send(core->router, std::move(results));
}

void durable_engine::write(turn_commit commit) {
  const auto done = [self = shared_from_this()](const error& why) {
    step {
      *self
      } -> committed(why.code == errc::none);
  };
  const auto core = core_.lock();
  if (!core) return done({errc::cancelled});
  std::vector<record> records;
  records.reserve(commit.rows.size());
  for (auto& [key, value] : commit.rows) records.push_back(internal::record_of_row(id_, key, std::move(value)));
  core->durable->write(*core, std::move(records), done);
}

/// An `io_error` here is the disk's, so it stops the node as well.
void durable_engine::leave_router(const error& why) const {
  const bool is_fatal = why.code == errc::io_error;
  services_->log(log_level::error, is_fatal ? "store_failed" : "engine_halted",
                 {{"engine", name_}, {"reason", to_string(why)}});
  if (const auto core = core_.lock()) compat::anon_send(core->router, remove_engine_atom_v, id_, error{});
  if (is_fatal && services_->on_fatal) services_->on_fatal(why);
}

// --- what the shell keeps ---

void durable_engine::describe(engine_entry& entry) {
  const step machine{*this};
  gateway_ = caf::weak_actor_ptr{entry.gateway.as<caf::strong_actor_ptr>().get()};
  machine->describe(entry);
}

void durable_engine::on_wake(std::function<void()> wake) {
  const std::lock_guard guard{mutex_};
  wake_ = std::move(wake);
}

receiver durable_engine::gateway() {
  const std::lock_guard guard{mutex_};
  return gateway_.lock();
}

durable_engine::status durable_engine::state() {
  const std::lock_guard guard{mutex_};
  const auto& m = *machine_;
  return {m.may_work(),       m.has_committed() && !is_performing_, m.is_closed(), m.is_hopeless(), m.failure(),
          m.has_lacked_room()};
}

bool durable_engine::await_idle() {
  const std::lock_guard guard{mutex_};
  is_awaited_ = !machine_->has_committed() || is_performing_;
  return !is_awaited_;
}

// --- inputs of the machine ---

std::uint64_t durable_engine::push(const std::vector<topic_delivery>& events) {
  const step machine{*this};
  std::uint64_t missed = 0;
  for (const auto& e : events)
    missed += machine->push({e.topic, e.publisher, e.body, e.is_causal, e.epoch, e.seq, e.published_ms});
  return missed;
}

expected<std::vector<stored_value>> durable_engine::scan(std::string_view prefix, std::string_view from,
                                                         std::size_t limit) {
  const step machine{*this};
  HANSE_TRY(const auto* rows, machine->rows());
  return internal::scan_values(*rows, prefix, from, limit);
}

expected<std::vector<given_up_message>> durable_engine::given_up(std::uint64_t after, std::size_t limit) {
  const step machine{*this};
  HANSE_TRY(const auto* rows, machine->rows());
  return internal::scan_given_up(*rows, after, limit);
}

void durable_engine::start() {
  step {
    *this
    } -> start();
}

void durable_engine::pause() {
  step {
    *this
    } -> pause();
}

void durable_engine::close() {
  step {
    *this
    } -> close();
}

void durable_engine::halt(const error& why) {
  step {
    *this
    } -> halt(why);
}

void durable_engine::push(std::vector<inbound> messages) {
  step {
    *this
    } -> push(std::move(messages));
}

std::optional<inbound> durable_engine::begin_next(std::uint64_t before) {
  return step {
    *this
    } -> begin_next(before);
}

bool durable_engine::begin() {
  return step {
    *this
    } -> begin();
}

expected<unit> durable_engine::commit() {
  return step {
    *this
    } -> commit();
}

void durable_engine::abort(const error& why, bool may_retry) {
  step {
    *this
    } -> abort(why, may_retry);
}

void durable_engine::flush() {
  step {
    *this
    } -> flush();
}

expected<bytes> durable_engine::get(std::string_view key) {
  return step {
    *this
    } -> get(key);
}

expected<unit> durable_engine::put(std::string_view key, bytes value) {
  return step {
    *this
    } -> put(key, std::move(value));
}

expected<unit> durable_engine::set_timer(std::string_view name, time_ms delay_ms, byte_view body) {
  return step {
    *this
    } -> set_timer(name, delay_ms, body);
}

expected<unit> durable_engine::cancel_timer(std::string_view name) {
  return step {
    *this
    } -> cancel_timer(name);
}

void durable_engine::send(post message) {
  step {
    *this
    } -> send(std::move(message));
}

void durable_engine::defer(std::function<void()> effect) {
  step {
    *this
    } -> defer(std::move(effect));
}

void durable_engine::set_result(const stream_ref& message, errc result) {
  step {
    *this
    } -> set_result(message, result);
}

void durable_engine::set_unreadable(const error& why) {
  step {
    *this
    } -> set_unreadable(why);
}

expected<unit> durable_engine::on_given_up(byte_view body) {
  return step {
    *this
    } -> on_given_up(body);
}

expected<unit> durable_engine::take_given_up(std::uint64_t number, bool sends_again) {
  return step {
    *this
    } -> take_given_up(number, sends_again);
}

expected<unit> durable_engine::add_child(const identity& child, std::string_view name) {
  return step {
    *this
    } -> add_child(child, name);
}

void durable_engine::spoil(error why) {
  step {
    *this
    } -> spoil(std::move(why));
}

void durable_engine::send_between_turns(post message) {
  step {
    *this
    } -> send_between_turns(std::move(message));
}

expected<unit> durable_engine::take_given_up_between_turns(std::uint64_t number, bool sends_again) {
  return step {
    *this
    } -> take_given_up_between_turns(number, sends_again);
}

expected<bool> durable_engine::subscribe(const identity& topic, time_ms since_ms) {
  return step {
    *this
    } -> subscribe(topic, since_ms);
}

expected<unit> durable_engine::unsubscribe(const identity& topic) {
  return step {
    *this
    } -> unsubscribe(topic);
}

std::uint64_t durable_engine::next_arrival() {
  const std::lock_guard guard{mutex_};
  return machine_->next_arrival();
}

} // namespace hanse
