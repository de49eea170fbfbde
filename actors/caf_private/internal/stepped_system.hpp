// An actor system without threads, whose owner runs its jobs and advances its clock. CAF 0.18 has a scheduler for
// tests. CAF 1.x accepts the one below through an internal header.
#pragma once

#include <caf/actor_system.hpp>
#include <caf/actor_system_config.hpp>
#include <caf/scheduled_actor.hpp>

#include <chrono>
#include <cstdint>
#include <deque>
#include <map>

#if __has_include(<caf/scheduler/test_coordinator.hpp>)
#include <caf/detail/test_actor_clock.hpp>
#include <caf/scheduler/test_coordinator.hpp>
#else
#include <caf/actor_clock.hpp>
#include <caf/detail/actor_system_access.hpp>
#include <caf/scheduler.hpp>
#endif

namespace hanse::internal {

template <class TimePoint>
std::uint64_t in_us(TimePoint t) {
  return static_cast<std::uint64_t>(std::chrono::ceil<std::chrono::microseconds>(t.time_since_epoch()).count());
}

/// Returns null if the job is not an actor.
inline caf::scheduled_actor* actor_in(caf::resumable* job) {
  const auto kind = job->subtype(); // a dynamic_cast would take 2% of a run
  const auto is_actor = kind == caf::resumable::scheduled_actor || kind == caf::resumable::io_actor;
  return is_actor ? static_cast<caf::scheduled_actor*>(job) : nullptr;
}

/// Whether an actor has quit and yet lives on. In CAF 0.19, its streams keep it alive even after a kill.
inline bool is_lingering([[maybe_unused]] const caf::scheduled_actor& actor) {
#if __has_include(<caf/typed_stream.hpp>) && !__has_include(<caf/anon_mail.hpp>)
  return actor.getf(caf::abstract_actor::is_shutting_down_flag);
#else
  return false;
#endif
}

/// Returns the action in an entry of `timers`.
caf::action& action_of(auto& timer) {
  if constexpr (requires { timer.f; }) // CAF 0.18
    return timer.f;
  else
    return timer;
}

/// Returns the message that the actor of a job handles next, or null.
inline const caf::mailbox_element* next_message_of(caf::resumable* job) {
  auto* actor = actor_in(job);
  return actor != nullptr ? actor->peek_at_next_mailbox_element() : nullptr;
}

#if __has_include(<caf/scheduler/test_coordinator.hpp>)

auto& timers_of(auto& clock) {
  if constexpr (requires { clock.actions; }) // CAF 0.19
    return clock.actions;
  else
    return clock.schedule;
}

class stepped_system {
public:
  struct configuration : caf::actor_system_config {
    configuration() { set("caf.scheduler.policy", "testing"); }
  };

  configuration config;
  caf::actor_system system{config};
  caf::scheduler::test_coordinator& scheduler = dynamic_cast<caf::scheduler::test_coordinator&>(system.scheduler());
  caf::detail::test_actor_clock& clock = scheduler.clock();
  std::deque<caf::resumable*>& jobs = scheduler.jobs;

  void run_front() { scheduler.run_once(); }
  auto& time() { return clock.current_time; }
  auto& timers() { return timers_of(clock); }
  void fire_timers() { clock.advance_time({}); }
};

#else

class seeded_clock final : public caf::actor_clock {
public:
  time_point now() const noexcept override { return current_time; }

  caf::disposable schedule(time_point at, caf::action f) override {
    timers.emplace(at, f);
    return std::move(f).as_disposable();
  }

  void fire_timers() {
    while (!timers.empty() && timers.begin()->first <= current_time) {
      auto f = std::move(timers.begin()->second);
      timers.erase(timers.begin());
      f.run();
    }
  }

  time_point current_time{duration_type{1}};
  std::multimap<time_point, caf::action> timers;
};

class seeded_scheduler final : public caf::scheduler {
public:
  void schedule(caf::resumable* what) override { jobs.push_back(what); }
  void delay(caf::resumable* what) override { jobs.push_back(what); }
  void start() override {}
  void stop() override {
    while (!jobs.empty()) run_front();
  }

  void run_front() {
    auto* job = jobs.front();
    jobs.pop_front();
    const auto result = job->resume(this, 1);
    if (result == caf::resumable::resume_later)
      jobs.push_front(job);
    else if (result != caf::resumable::shutdown_execution_unit)
      caf::intrusive_ptr_release(job);
  }

  std::deque<caf::resumable*> jobs;
};

class stepped_system {
public:
  class seeded_actor_system final : public caf::actor_system {
  public:
    seeded_actor_system(caf::actor_system_config& config, stepped_system& owner)
        : caf::actor_system(config, &seeded_actor_system::set_up, &owner) {}

  private:
    static void set_up(caf::actor_system& system, caf::actor_system_config&, void* owner) {
      auto& me = *static_cast<stepped_system*>(owner);
      auto scheduler = std::make_unique<seeded_scheduler>();
      auto clock = std::make_unique<seeded_clock>();
      me.scheduler = scheduler.get();
      me.clock = clock.get();
      caf::detail::actor_system_access access{system};
      access.scheduler(std::move(scheduler));
      access.clock(std::move(clock));
    }
  };

  seeded_scheduler* scheduler = nullptr;
  seeded_clock* clock = nullptr;
  struct configuration : caf::actor_system_config {
    configuration() { set("caf.scheduler.policy", "testing"); } // as in CAF 0.18, so that a call can tell
  } config;
  seeded_actor_system system{config, *this};
  std::deque<caf::resumable*>& jobs = scheduler->jobs;

  void run_front() { scheduler->run_front(); }
  auto& time() { return clock->current_time; }
  auto& timers() { return clock->timers; }
  void fire_timers() { clock->fire_timers(); }
};

#endif

} // namespace hanse::internal
