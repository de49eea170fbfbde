// The event loop for tests that own their machines and call them between runs. It uses the simulator's network.
#pragma once

#include "hanse/lab/network/agenda.hpp"
#include "hanse/lab/network/sim_network.hpp"

#include <doctest/doctest.h>

namespace hanse::test {

/// A fixture derives from this class, sends through `net`, and passes arrivals and ticks on to its machines.
class network_fixture {
public:
  network_fixture(std::uint64_t seed, const sim_path& path, time_ms start_ms) : net(seed, path), now(start_ms) {}
  virtual ~network_fixture() = default;

  /// Runs the next arrivals, planned actions and timers. Returns false if there are none up to `until`.
  bool step(time_ms until) {
    // As on a node, a timer that is due already fires a millisecond later.
    const auto next = std::min({net.next_event_time(), agenda.next(), std::max(next_timer(), now + 1)});
    if (next > until) return false;
    if (next > now) arrivals_ = 0;
    now = std::max(now, next);
    for (const auto& e : net.advance(now)) {
      if (++arrivals_ == 200'000) FAIL("the machines exchange messages without end");
      on_event(e);
    }
    while (agenda.next() <= now) agenda.take()();
    tick();
    return true;
  }

  void run_until(time_ms until) {
    while (step(until)) {
    }
    now = until;
  }
  void run(time_ms duration_ms) { run_until(now + duration_ms); }

  sim_network net;
  sim::agenda agenda;
  time_ms now;

private:
  virtual void on_event(const sim_event& e) = 0;
  /// Returns the first timer of all machines, or UINT64_MAX if there is none.
  virtual time_ms next_timer() const { return UINT64_MAX; }
  /// Ends every step, even if no timer is due.
  virtual void tick() {}

  std::size_t arrivals_ = 0; ///< in this millisecond
};

} // namespace hanse::test
