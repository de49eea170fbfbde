// Delays waking an actor until a whole burst of messages is in its mailbox. Otherwise, another thread would take the
// messages one by one, and sleep and wake up in between.
#pragma once

#include "hanse/actors/caf_private/actor_access.hpp"

#ifdef HANSE_HAS_ANON_MAIL
#include <caf/scheduler.hpp> // the host type of CAF 1.x
#else
#include <caf/scheduler/abstract_coordinator.hpp>
#endif

#include <utility>
#include <vector>

namespace hanse {

/// Holds the actors that messages wake, until it is destroyed. Then they start on `next`, or else on the scheduler.
class held_host final : public compat::host_type {
public:
#ifdef HANSE_HAS_ANON_MAIL
  held_host(caf::actor_system& system, compat::host_type* next) : actors_(system), next_(next) {}
  ~held_host() override {
    release([this](auto* job) { next_ ? next_->delay(job) : actors_.scheduler().schedule(job); });
  }
  void schedule(caf::resumable* job) override { wake(job); }
  void delay(caf::resumable* job) override { wake(job); }
  void start() override {}
  void stop() override {}
#else
  held_host(caf::actor_system& system, compat::host_type* next)
      : compat::host_type(&system), actors_(system), next_(next) {}
  ~held_host() override {
    release([this](auto* job) { next_ ? next_->exec_later(job) : actors_.scheduler().enqueue(job); });
  }
  void exec_later(caf::resumable* job) override { wake(job); }
#endif
  void wake(caf::resumable* job) {
    if (first_)
      others_.push_back(job);
    else
      first_ = job;
  }

  /// Lets each actor that is held handle one message on this thread. Those that it wakes are not held.
  void step_woken() {
    release([this](auto* job) {
      if (job->resume(next_ ? next_ : scheduler(), 1) == caf::resumable::resume_later)
        wake(job);
      else
        intrusive_ptr_release(job);
    });
  }

  held_host(const held_host&) = delete;
  held_host& operator=(const held_host&) = delete;

private:
  /// Passes on the actors that are held now, in the order in which they were woken.
  template <class F>
  void release(F take) {
    const auto others = std::exchange(others_, {});
    if (auto* first = std::exchange(first_, nullptr)) take(first);
    for (auto* job : others) take(job);
  }

  compat::host_type* scheduler() const {
#ifdef HANSE_HAS_ANON_MAIL
    return &actors_.scheduler();
#else
    return actors_.dummy_execution_unit();
#endif
  }

  caf::actor_system& actors_;
  compat::host_type* next_;
  caf::resumable* first_ = nullptr; ///< mostly the only one, which then needs no allocation
  std::vector<caf::resumable*> others_;
};

} // namespace hanse
