// Measures how soon a service recovers from a pause of all its members, with hedging and without. Usage: recovery
//
// Five simulated members serve a domain at 60% of their capacity of 50 calls a second, and pause for 4 s. The time is
// virtual, so the figures do not depend on the machine. Exit status 1 if a call still fails 10 s after the pause.
#include "generated/routing/service.hpp"

#include <cstdio>

namespace {

using hanse::time_ms;

constexpr time_ms pause_ms = 4000, recovery_max_ms = 10'000;

/// Prints one row, and returns whether the service has recovered in time.
bool measure(time_ms timeout_ms, bool hedged) {
  hanse::test::world w{1, {.latency_min = 1, .latency_max = 3}};
  routes::service service{w, 5, 100};
  const auto call = [&] { service.call(service.domain, {.hedged = hedged}, timeout_ms); };
  service.offer(60, 3000, call);
  const auto resumed_ms = service.pause_all(pause_ms);
  service.offer(60, pause_ms + 2 * recovery_max_ms, call);
  service.await_outcomes();
  std::size_t failed = 0, runs = 0;
  time_ms last_failure_ms = resumed_ms;
  for (const auto& c : service.calls) {
    runs += c.runs;
    if (c.is_answered) continue;
    ++failed;
    last_failure_ms = std::max(last_failure_ms, c.ended_ms.value_or(0));
  }
  std::printf("| %.0f s | %s | %zu of %zu | %.1f s | %zu |\n", static_cast<double>(timeout_ms) / 1000,
              hedged ? "yes" : "no", failed, service.calls.size(),
              static_cast<double>(last_failure_ms - resumed_ms) / 1000, runs);
  return last_failure_ms <= resumed_ms + recovery_max_ms;
}

} // namespace

int main() {
  hanse::init_global_meta_objects();
  std::printf("| timeout | hedged | failed calls | last failure after the pause | handlers run |\n");
  bool has_recovered = true;
  for (const time_ms timeout_ms : {4000U, 2000U})
    for (const bool hedged : {false, true}) has_recovered &= measure(timeout_ms, hedged);
  return has_recovered ? 0 : 1;
}
