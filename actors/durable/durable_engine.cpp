// See internal/durable_engine.hpp.
#include "hanse/actors/durable/internal/durable_engine.hpp"

#include "hanse/actors/base/internal/sinks.hpp"
#include "hanse/actors/base/post_queue.hpp"
#include "hanse/actors/caf_private/held_host.hpp"
#include "hanse/actors/caf_private/internal/engine_watcher.hpp"
#include "hanse/actors/caf_private/sliced_actor.hpp"
#include "hanse/actors/durable/internal/copies.hpp"
#include "hanse/actors/durable/internal/durable_engines.hpp"
#include "hanse/actors/durable/internal/engine_rows.hpp"
#include "hanse/actors/engine_data.hpp"
#include "hanse/actors/port/pieces.hpp"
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

/// If the node stops meanwhile, its next incarnation sends the message.
void post_large(const node_core& core, post p, compat::host_type* host) {
  auto done = [handle = p.reply_to, token = p.token](const error& why, compat::host_type*) {
    if (why != errc::none) tell_outcome(handle, failed(token, fault_of(why)));
  };
  internal::post_in_pieces({core.system, core.services, core.posts, true}, std::move(p), std::move(done), host);
}

} // namespace

durable_engine::durable_engine(const std::shared_ptr<node_core>& core, const engine_options& options)
    : system(core->system), services(core->services), key(*options.key), core_(core), backlog_(core->durable->backlog),
      id_(key.identity()), name_(options.name.empty() ? to_short_string(id_) : options.name) {}

expected<std::shared_ptr<durable_engine>> durable_engine::open(const std::shared_ptr<node_core>& core,
                                                               const engine_options& options) {
  if (!options.key) return error{errc::bad_config, "a durable engine needs a key"};
  const auto id = options.key->identity();
  if (const auto earlier = core->durable->find(id)) {
    if (earlier->machine()->revive(options.store_quota_bytes)) return earlier;
    if (earlier->state().is_closed && !earlier->state().is_idle) HANSE_CHECK(core->durable->write_and_wait(*core, {}));
    if (!earlier->state().is_closed)
      return error{errc::already_exists, "the durable engine " +
                                             (options.name.empty() ? to_short_string(id) : options.name) +
                                             " runs on this node already; give each one a name or a key of its own"};
  }
  auto engine = std::make_shared<durable_engine>(core, options);
  HANSE_CHECK(engine->load(*core, options.store_quota_bytes));
  core->durable->add(id, engine);
  return engine;
}

expected<unit> durable_engine::load(const node_core& core, std::uint64_t quota_bytes) {
  HANSE_TRY(auto disk, core.durable->disk());
  sink_ = internal::make_sink(core.system, [weak = weak_from_this()](caf::message& content) {
    const auto self = weak.lock();
    if (!self) return;
    const input machine{*self};
    if (content.match_elements<std::vector<answer>>())
      return machine->settle(std::move(content.get_mutable_as<std::vector<answer>>(0)));
    machine.assume(self->mutex_);
    self->tick_ms_ = UINT64_MAX;
    machine->tick();
  });
  at_jumps_ = services->tick_at_jumps(caf::weak_actor_ptr{sink_.get()});
  internal::turn_config config{id_,
                               services->self,
                               quota_bytes,
                               sink_,
                               from_caf(caf::make_error(caf::sec::runtime_error)),
                               services->capacity(),
                               [weak = core_](const identity& publisher) {
                                 const auto alive = weak.lock();
                                 return alive ? alive->hosts_of(publisher) : std::vector<identity>{};
                               }};
  config.has_gone_back = internal::count_restore(core, id_);
  config.publish = [this](const internal::resharding_record& record) { publish(record); };
  config.follow = [this](const internal::trace_place& place) { return services->follow(place); };
  config.clock_lead_ms = [this] { return services->clock_lead_ms(); };
  config.is_banned = [this](const identity& sender, std::span<const identity> hosts) {
    return services->bans.covers(sender, hosts);
  };
  const internal::mutex_lock guard{mutex_};
  machine_ = std::make_unique<internal::turn_machine>(std::move(config), internal::rows_of(std::move(disk), id_),
                                                      services->random(), services->now_us());
  const auto loaded = machine_->load();
  if (loaded) return ok();
  return error{loaded.code(), "the stored data of the engine " + to_short_string(id_) +
                                  " cannot be read: " + to_string(loaded.error())};
}

// --- inputs ---

durable_engine::input::input(durable_engine& engine) : engine_(engine), guard_(engine.mutex_) {
  engine_.machine_->set_time(engine_.services->now_us());
  engine_.machine_->set_domains_loading(engine_.services->are_domains_loading);
  engine_.mind_restore();
  engine_.mind_backlog();
}

durable_engine::input::~input() {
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

bool durable_engine::input::has_effects() {
  auto& e = engine_;
  assume(e.mutex_);
  if (e.effects_.empty() && e.machine_->has_committed() && std::exchange(e.is_awaited_, false) && e.wake_)
    e.effects_.emplace_back(e.wake_);
  return !e.effects_.empty();
}

// --- effects ---

void durable_engine::show_record(const advert_finder& find) {
  const input machine{*this};
  if (!machine->minds_resharding_record()) return;
  std::optional<internal::resharding_record> known;
  if (const auto* advert = find(internal::key_of_resharding_record(key).identity()))
    if (auto record = internal::read_resharding_record(advert->value)) known = *std::move(record);
  // This fails only if the engine has stopped, and then its next start compares them.
  static_cast<void>(machine->run_between_turns([known](internal::turn_machine& m) {
    m.moves().compare_with(known);
    return ok();
  }));
}

void durable_engine::publish(const internal::resharding_record& record) const {
  if (const auto core = core_.lock())
    compat::anon_send(core->router, advertise_atom_v,
                      std::vector<bytes>{internal::sign_resharding_record(record, key).wire});
}

/// Keeps turns from beginning until a restored node has heard from a peer.
void durable_engine::mind_restore() {
  const bool is_unheard = services->is_unheard;
  machine_->set_node_unheard(is_unheard);
  if (std::exchange(is_node_unheard_, is_unheard) && !is_unheard)
    machine_->count_restores_of_node(services->incarnation().restores);
}

/// Keeps turns from beginning until the node's disk has caught up.
void durable_engine::mind_backlog() {
  if (awaits_backlog_ || !backlog_->is_full()) return;
  awaits_backlog_ = true;
  machine_->set_disk_behind(true);
  effects_.emplace_back([this] {
    backlog_->await_capacity(last_commit_us_, [weak = weak_from_this()] {
      if (const auto self = weak.lock()) {
        const input machine{*self};
        machine.assume(self->mutex_);
        self->awaits_backlog_ = false;
        machine->set_disk_behind(false);
        machine->tick();
      }
    });
  });
}

void durable_engine::plan_tick() {
  const auto due = machine_->next_timer();
  const bool is_over = machine_->is_closed() && tick_ms_ != UINT64_MAX;
  if (due >= tick_ms_ && !is_over) return;
  effects_.emplace_back([earlier = tick_]() mutable { earlier.dispose(); });
  const auto now = services->now_ms();
  tick_ms_ = is_over ? UINT64_MAX : std::min(due, now + engine_tick_max_ms);
  if (!is_over) tick_ = services->tick_later(caf::weak_actor_ptr{sink_.get()}, tick_ms_ > now ? tick_ms_ - now : 0);
}

/// Wakes the router only after the last effect, so that the answers of a commit share a signature.
void durable_engine::perform(std::vector<turn_effect> effects) {
  const auto core = core_.lock();
  const internal::trace_scope untraced{nullptr, nullptr}; // these may be the effects of other turns
  const internal::cause_scope uncaused{0};
  held_host host{*sink_->home_system, nullptr};
  std::vector<handled> results;
  const overloaded perform_one{
      [&](turn_commit& commit) { write(std::move(commit)); },
      [&](post& p) {
        if (core && p.reliable && p.message.body.size() > body_size_max) return post_large(*core, std::move(p), &host);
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
          return services->note_order_given_up(internal::order_loss::by_operator, report.peer);
        if (report.event == "cause_is_late")
          return services->note_order_given_up(internal::order_loss::plain_engine, report.peer);
        log_fields fields{{"engine", name_}, {"reason", to_string(report.why)}};
        if (report.event == "event_refused") {
          services->counters.drop(report.why.code);
          if (report.why.code == errc::permission_denied)
            services->note_refusal({services->self, report.peer, id_, report.why.detail});
          fields.emplace_back("peer", to_short_string(report.peer));
        } else if (report.peer) {
          fields.emplace_back("receiver", to_string(report.peer));
        }
        // The laboratory judges each undone turn of the nodes that it observes, so no limit may leave one out.
        if (report.event == "turn_undone" && !services->observers().empty())
          return services->log_always(log_level::warning, report.event, fields);
        services->log(report.is_error ? log_level::error : log_level::warning, report.event, fields);
      },
      [&](turn_halt& halted) { leave_router(halted.why); },
      [&](turn_action& action) { action(); },
  };
  for (auto& effect : effects) std::visit(perform_one, effect);
  if (!core) return;
  for (const auto& result : results) core->posts->add(result, &host);
}

void durable_engine::write(turn_commit commit) {
  std::size_t size = 0;
  for (const auto& [row, value] : commit.rows) size += row.size() + value.size();
  backlog_->add(size);
  last_commit_us_ = services->now_us();
  auto done = [self = shared_from_this(), size](const error& why) {
    self->backlog_->remove(size);
    self->machine()->committed(why.code == errc::none);
  };
  const auto core = core_.lock();
  if (!core) return done({errc::cancelled});
  std::vector<record> records;
  records.reserve(commit.rows.size());
  for (auto& [row, value] : commit.rows) records.push_back(internal::record_of_row(id_, row, std::move(value)));
  core->durable->write(*core, std::move(records), std::move(done));
}

/// An `io_error` here is the disk's, so it stops the node as well.
void durable_engine::leave_router(const error& why) const {
  const bool is_fatal = why.code == errc::io_error;
  services->log(log_level::error, is_fatal ? "store_failed" : "engine_halted",
                {{"engine", name_}, {"reason", to_string(why)}});
  if (const auto core = core_.lock()) compat::anon_send(core->router, remove_engine_atom_v, id_, error{});
  if (is_fatal && services->on_fatal) services->on_fatal(why);
}

// --- what the shell keeps ---

void durable_engine::describe(engine_entry& entry) {
  if (const auto core = core_.lock()) internal::describe_copy(*core, entry);
  const input machine{*this};
  machine.assume(mutex_);
  gateway_ = caf::weak_actor_ptr{entry.gateway.as<caf::strong_actor_ptr>().get()};
  machine->describe(entry);
  entry.has_cause = [weak = weak_from_this()](const internal::lasting_cause& cause) {
    const auto self = weak.lock();
    if (!self) return true;
    const internal::mutex_lock guard{self->mutex_};
    return self->machine_->causes().has_come(cause, self->services->now_ms());
  };
  entry.on_unnamed_causes = [weak = weak_from_this()](const std::vector<internal::lasting_cause>& unnamed) {
    if (const auto self = weak.lock()) self->machine()->watch_unnamed(unnamed);
  };
  entry.show_record = [weak = weak_from_this()](const advert_finder& find) {
    if (const auto self = weak.lock()) self->show_record(find);
  };
  entry.finish = [weak = weak_from_this()](std::function<void()> done) {
    const auto self = weak.lock();
    self ? self->machine()->finish(std::move(done)) : done();
  };
}

void durable_engine::on_wake(std::function<void()> wake) {
  const internal::mutex_lock guard{mutex_};
  wake_ = std::move(wake);
}

caf::strong_actor_ptr durable_engine::gateway() {
  const internal::mutex_lock guard{mutex_};
  return gateway_.lock();
}

durable_engine::status durable_engine::state() {
  const internal::mutex_lock guard{mutex_};
  const auto& m = *machine_;
  return {m.may_work(),  m.has_committed() && !is_performing_,
          m.is_closed(), m.is_hopeless(),
          m.failure(),   m.has_lacked_quota(),
          m.is_ending(), m.has_delivered()};
}

bool durable_engine::await_idle() {
  const internal::mutex_lock guard{mutex_};
  is_awaited_ = !machine_->has_committed() || is_performing_;
  return !is_awaited_;
}

std::uint64_t durable_engine::next_arrival() {
  const internal::mutex_lock guard{mutex_};
  return machine_->next_arrival();
}

void durable_engine::set_state_readers(std::vector<state_reader> readers) {
  const internal::mutex_lock guard{mutex_};
  state_readers_ = std::move(readers);
}

std::vector<durable_engine::state_reader> durable_engine::state_readers() {
  const internal::mutex_lock guard{mutex_};
  return state_readers_;
}

void durable_engine::warn(std::string_view event, const std::string& reason) const {
  services->log(log_level::warning, event, {{"engine", name_}, {"reason", reason}});
}

// --- the turn of this thread ---

durable_engine*& internal::current_turn() noexcept {
  thread_local durable_engine* engine = nullptr;
  return engine;
}

void internal::run_when_committed(std::function<void()> effect) {
  if (auto* turn = current_turn()) return turn->machine()->defer(with_present_cause(std::move(effect)));
  effect();
}

void internal::note_task_of_turn() {
  if (auto* turn = current_turn()) turn->notes.has_started_task = true;
}

} // namespace hanse
