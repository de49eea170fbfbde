// Decides when and where a fault rule that follows the events of engines strikes.
#pragma once

#include "hanse/crypto/random.hpp"
#include "hanse/lab/plan/plan.hpp"

namespace hanse::sim {

/// Has its own random numbers, so that a schedule of its faults repeats the run. Not thread-safe.
class event_faults {
public:
  /// Precondition: rule.follows_events(). `s` must outlive the object.
  event_faults(const scenario& s, fault_rule rule, std::uint64_t seed);

  const fault_rule rule;

  /// Returns the event whose last reporter the fault hits. Empty if it hits the node that sets it off.
  std::string last_event() const;

  /// Returns the times of a rule without `on`, ascending.
  std::vector<time_ms> times();

  /// Takes an event that `node` has reported at `now`. Returns the delay of the fault, if the event sets one off.
  std::optional<time_ms> take(const std::string& event, std::uint32_t node, time_ms now);

  /// Returns the actions of one fault at `node`. They all begin `now` and end together.
  std::vector<action> strike(std::uint32_t node, time_ms now);

private:
  time_ms draw(range r) { return r.min + random_.below(r.max - r.min + 1); }

  const scenario& scenario_;
  seeded_random random_;
};

} // namespace hanse::sim
