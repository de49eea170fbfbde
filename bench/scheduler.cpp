// What CAF's scheduler costs where messages between nodes do not show it: long handlers, uneven work and idle time.
// Prints a row for CAF's defaults, for hanse::system_config, and for work stealing without polling.
#include "bench/stealing.hpp"

#include "hanse/actors/system_config.hpp"

#include <caf/event_based_actor.hpp>

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <ctime>
#include <future>
#include <thread>
#include <vector>

namespace {

using namespace std::chrono_literals;
using milliseconds = std::chrono::duration<double, std::milli>;
using steady = std::chrono::steady_clock;

/// Computes for as many microseconds as it is asked to.
caf::behavior busy_worker() {
  return {[](std::int32_t work_us) {
    for (const auto end = steady::now() + std::chrono::microseconds{work_us}; steady::now() < end;) {
    }
    return work_us;
  }};
}

/// Returns the sorted times of short calls, while another actor computes for 20 ms in each handler.
std::vector<double> calls_beside_long_handlers(caf::actor_system& system) {
  const caf::scoped_actor self{system};
  const auto slow = system.spawn(busy_worker);
  const auto quick = system.spawn(busy_worker);
  for (int i = 0; i < 50; ++i) hanse::compat::anon_send(slow, 20'000);
  std::vector<double> times;
  for (const auto end = steady::now() + 900ms; steady::now() < end; std::this_thread::sleep_for(500us)) {
    const auto start = steady::now();
    hanse::compat::request(self.ptr(), quick, caf::infinite, 0).receive([](std::int32_t) {}, [](const caf::error&) {});
    times.push_back(milliseconds{steady::now() - start}.count());
  }
  std::sort(times.begin(), times.end());
  return times;
}

/// Returns the time for 16 jobs of 1 ms that one actor hands out. They all begin in the queue of its worker.
double uneven_work(caf::actor_system& system) {
  constexpr int jobs = 16;
  std::promise<void> done;
  int answers = 0;
  const auto start = steady::now();
  system.spawn([&](caf::event_based_actor* self) {
    for (int i = 0; i < jobs; ++i)
      hanse::compat::request(self, self->spawn(busy_worker), caf::infinite, 1'000).then([&](std::int32_t) {
        if (++answers == jobs) done.set_value();
      });
  });
  done.get_future().wait();
  const milliseconds taken = steady::now() - start;
  system.await_all_actors_done();
  return taken.count();
}

double idle_percent_of_a_core() {
  std::this_thread::sleep_for(200ms);
  const auto before = std::clock();
  std::this_thread::sleep_for(2s);
  return 100.0 * static_cast<double>(std::clock() - before) / CLOCKS_PER_SEC / 2;
}

void measure(const char* name, caf::actor_system_config& config) {
  caf::actor_system system{config};
  const auto calls = calls_beside_long_handlers(system);
  system.await_all_actors_done();
  constexpr int rounds = 30;
  double uneven_ms = 0;
  for (int round = 0; round < rounds; ++round) {
    std::this_thread::sleep_for(23ms);
    uneven_ms += uneven_work(system) / rounds;
  }
  std::printf("%-14s %12.2f %12.2f %12.1f %12.3f\n", name, calls[calls.size() / 2], calls[calls.size() * 9 / 10],
              uneven_ms, idle_percent_of_a_core());
}

} // namespace

int main() {
  hanse::system_config<> chosen;
  hanse::system_config<> stealing;
  bench::steal_without_polling(stealing);
  caf::actor_system_config defaults;
  std::printf("%-14s %12s %12s %12s %12s\n", "", "call p50 ms", "call p90 ms", "uneven ms", "idle % core");
  measure("plain", defaults);
  measure("hanse", chosen);
  measure("stealing", stealing);
}
