#include "hanse/lab/world/seeded_system.hpp"

#include "hanse/actors/base/caf_compat.hpp"
#include "hanse/actors/caf_private/internal/engine_watcher.hpp"
#include "hanse/actors/caf_private/internal/stepped_system.hpp"
#include "hanse/actors/node.hpp"

#include <caf/system_messages.hpp>

#include <algorithm>
#include <deque>
#include <set>
#include <vector>

namespace hanse::test {

/// It outlives the actor system, whose last actors may read the time.
struct machine_times {
  std::uint64_t now_us = 0;
  std::deque<machine_clock> clocks = std::deque<machine_clock>(1);
};

/// CAF has one clock, which holds the time and the timers of the machine in use.
class seeded_system::impl : public machine_times, public internal::stepped_system {
public:
  struct machine {
    std::remove_reference_t<decltype(std::declval<stepped_system>().timers())> timers = {}; ///< unless it is in use
    std::uint64_t due_us = UINT64_MAX;                                                      ///< its entry in `due`
  };

  impl() { now_us = internal::in_us(start); }

  void use(std::size_t number) {
    if (number != in_use) {
      note_first_timer();
      timers().swap(machines[in_use].timers);
      timers().swap(machines[number].timers);
      in_use = number;
    }
    time() = start + std::chrono::microseconds{clocks[number].reading(now_us) - internal::in_us(start)};
  }

  void note_first_timer() {
    auto& m = machines[in_use];
    const auto due_us =
        timers().empty() ? UINT64_MAX : clocks[in_use].time_of(internal::in_us(timers().begin()->first));
    if (due_us == m.due_us) return;
    due.erase({std::exchange(m.due_us, due_us), in_use});
    if (due_us != UINT64_MAX) due.emplace(due_us, in_use);
  }

  /// Runs the first job, and puts each timer that it sets between two marks. These make the job the cause of what the
  /// timer sends.
  void run_and_mark_timers(internal::engine_watcher& watcher) {
    std::vector<const void*> before;
    for (const auto& timer : timers()) before.push_back(&timer);
    run_front();
    const auto mark = [this](auto place, auto time, internal::engine_watcher::cause_number cause, bool is_firing) {
      typename std::remove_reference_t<decltype(timers())>::mapped_type action{};
      internal::action_of(action) = caf::make_action([cause, is_firing] {
        if (auto* present = internal::engine_watcher::current) {
          present->present_cause = cause;
          present->is_timer_firing = is_firing;
        }
      });
      return timers().emplace_hint(place, time, std::move(action));
    };
    auto known = before.begin();
    for (auto timer = timers().begin(); timer != timers().end(); ++timer) {
      if (known != before.end() && *known == &*timer) {
        ++known;
        continue;
      }
      mark(timer, timer->first, watcher.present_cause, true);
      timer = mark(std::next(timer), timer->first, 0, false);
    }
  }

  const caf::actor_clock::time_point start = time();
  std::deque<machine> machines = std::deque<machine>(1, machine{{}, UINT64_MAX}); ///< one for each clock
  std::size_t in_use = 0;
  std::set<std::pair<std::uint64_t, std::size_t>> due; ///< the first timer of each machine
};

bool seeded_system::provide_types() {
  static const bool were_missing = [] {
    if (!compat::type_name(caf::type_id_v<identity>).empty()) return false;
    init_global_meta_objects();
    return true;
  }();
  return were_missing;
}

seeded_system::seeded_system() {
  provide_types();
  impl_ = std::make_unique<impl>();
  impl_->system.await_actors_before_shutdown(false); // no thread would run them
}
seeded_system::~seeded_system() = default;

caf::actor_system& seeded_system::actors() noexcept {
  return impl_->system;
}

std::size_t seeded_system::jobs() const noexcept {
  return impl_->jobs.size();
}

caf::actor_id seeded_system::actor_of(std::size_t job) const {
  const auto* actor = internal::actor_in(impl_->jobs[job]);
  return actor ? actor->id() : 0;
}

bool seeded_system::is_action(std::size_t job) const {
  const auto* next = internal::next_message_of(impl_->jobs[job]);
  return next && next->payload.match_elements<caf::action>();
}

void seeded_system::run(std::size_t job) {
  std::swap(impl_->jobs.front(), impl_->jobs[job]);
  auto* const watcher = internal::engine_watcher::current;
  auto* const actor = watcher ? internal::actor_in(impl_->jobs.front()) : nullptr;
  if (!actor) return impl_->run_front();
  watcher->present_cause = 0;
  const bool minds_timers = watcher->runs(*actor);
  if (const auto* next = actor->peek_at_next_mailbox_element()) // a durable engine tells the watcher itself
    watcher->handles(*actor, *next);
  minds_timers ? impl_->run_and_mark_timers(*watcher) : impl_->run_front();
  watcher->present_cause = 0;
}

void seeded_system::kill(std::size_t job) {
  auto* actor = internal::actor_in(impl_->jobs[job]);
  if (actor != nullptr && !internal::is_lingering(*actor)) { // urgent messages come first
    const bool is_open =
        actor->enqueue(compat::make_element(nullptr, caf::make_message_id(caf::message_priority::high),
                                            caf::make_message(caf::exit_msg{actor->address(), caf::exit_reason::kill})),
                       nullptr);
    if (is_open) (void)compat::mailbox_is_empty(actor); // or CAF 1.x would first handle what it has fetched
  }
  run(job);
}

void seeded_system::set_aside(std::size_t job, std::uint64_t group) {
  aside_[group].push_back(std::exchange(impl_->jobs[job], impl_->jobs.back()));
  impl_->jobs.pop_back();
}

void seeded_system::put_back(std::uint64_t group) {
  if (const auto held = aside_.extract(group))
    for (auto* job : held.mapped()) impl_->jobs.push_back(job);
}

std::uint64_t seeded_system::now_us() const noexcept {
  return impl_->now_us;
}

std::uint64_t seeded_system::next_timer_us() const noexcept {
  impl_->note_first_timer();
  return impl_->due.empty() ? UINT64_MAX : impl_->due.begin()->first;
}

void seeded_system::advance_us(std::uint64_t by) {
  time_advances.fetch_add(1, std::memory_order_relaxed);
  if (auto* watcher = internal::engine_watcher::current) watcher->present_cause = 0;
  const auto before = impl_->in_use;
  impl_->note_first_timer();
  impl_->now_us += by;
  const std::vector due_now(impl_->due.begin(), impl_->due.upper_bound({now_us(), SIZE_MAX}));
  for (const auto& [due_us, number] : due_now) {
    impl_->use(number);
    impl_->fire_timers();
  }
  impl_->use(before);
}

std::size_t seeded_system::add_clock(std::uint64_t origin_us) {
  impl_->clocks.emplace_back(origin_us);
  impl_->machines.emplace_back();
  return impl_->machines.size() - 1;
}

void seeded_system::use_clock(std::size_t number) {
  if (number != impl_->in_use) impl_->use(number);
}

const machine_clock& seeded_system::clock(std::size_t number) const {
  return impl_->clocks[number];
}

void seeded_system::set_drift(std::size_t number, std::int64_t permille) {
  const auto before = impl_->in_use;
  impl_->use(number);
  impl_->clocks[number].set_drift(permille, now_us());
  impl_->use(before);
}

} // namespace hanse::test
