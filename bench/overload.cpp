// An engine gets ten times the requests that it can handle, and an idle engine of its node is called meanwhile. Both
// nodes are in this process, with workers of their own. The busy engine sleeps, so that a core stays free.
// Usage: overload [SECONDS]
#include "hanse/actors/system_config.hpp"

#include <caf/event_based_actor.hpp>
#include <caf/scoped_actor.hpp>

#include <algorithm>
#include <cstdio>
#include <thread>

#include <malloc.h>

using mill_actor = caf::typed_actor<caf::result<void>(std::int32_t)>;
HANSE_PROTOCOL(mill_actor, "mill/1.0")

namespace {

using namespace std::chrono_literals;
using bench_clock = std::chrono::steady_clock;

constexpr std::int32_t work_ms = 20;
constexpr auto deadline = 500ms;

struct mill {
  static constexpr bool refuses_late_requests = true;

  explicit mill(mill_actor::pointer) {}

  static mill_actor::behavior_type make_behavior() {
    return {[](std::int32_t ms) { std::this_thread::sleep_for(std::chrono::milliseconds{ms}); }};
  }
};

template <class Expected>
auto value_or_exit(Expected result) {
  if (result) return std::move(*result);
  std::fprintf(stderr, "overload: %s\n", to_string(result.error()).c_str());
  std::_Exit(1);
}

double heap_mib() {
  const auto heap = mallinfo2();
  return static_cast<double>(heap.uordblks + heap.hblkhd) / (1 << 20);
}

/// Makes one call after the other for a while. Returns their times in ms, ascending.
std::vector<double> time_calls(caf::actor_system& system, const mill_actor& to, bench_clock::duration length) {
  const caf::scoped_actor self{system};
  std::vector<double> times;
  for (const auto end = bench_clock::now() + length; bench_clock::now() < end;) {
    const auto began = bench_clock::now();
    hanse::compat::request(self.ptr(), to, 20s, 0)
        .receive([] {}, [](const caf::error& why) { value_or_exit(caf::expected<bool>{why}); });
    times.push_back(std::chrono::duration<double, std::milli>(bench_clock::now() - began).count());
    std::this_thread::sleep_for(2ms);
  }
  std::ranges::sort(times);
  return times;
}

double p99_of(const std::vector<double>& times) {
  return times[times.size() * 99 / 100];
}

} // namespace

int main(int argc, char** argv) {
  const std::chrono::seconds length{argc > 1 ? std::strtol(argv[1], nullptr, 10) : 20};
  hanse::system_config<> config, server_config;
  caf::actor_system system{config}, server_system{server_config};
  const auto server = value_or_exit(hanse::node::start(
      server_system, {.listen = {"tls://127.0.0.1:0"}, .default_callers = hanse::caller_set::anybody()}));
  const auto client = value_or_exit(hanse::node::start(system, {.listen = {"tls://127.0.0.1:0"}}));
  const auto start_mill = [&] {
    const auto id = value_or_exit(server->spawn_engine<mill_actor, mill>({})).id;
    return value_or_exit(client->connect<mill_actor>(value_or_exit(server->address_of(id))));
  };
  const auto busy = start_mill(), idle = start_mill();
  const auto quiet_ms = p99_of(time_calls(system, idle, 3s));

  std::atomic<std::uint64_t> in_time = 0;
  const auto caller = system.spawn([&](caf::event_based_actor* self) -> caf::behavior {
    return {[&, self](std::int32_t ms) {
      hanse::request_within(self, busy, deadline, ms).then([&] { ++in_time; }, [](const caf::error&) {});
    }};
  });
  double early_mib = 0;
  std::thread load{[&] {
    const auto began = bench_clock::now();
    for (auto next = began; next < began + length; next += std::chrono::microseconds{100 * work_ms}) {
      std::this_thread::sleep_until(next);
      if (early_mib == 0 && next >= began + length / 4) early_mib = heap_mib();
      hanse::compat::anon_send(caller, work_ms);
    }
  }};
  const auto beside_ms = p99_of(time_calls(system, idle, length));
  load.join();
  const auto rate = static_cast<double>(in_time) / static_cast<double>(length.count()), capacity = 1000.0 / work_ms;
  std::printf("answers within the deadline: %.1f a second, %.2f of the engine's capacity\n", rate, rate / capacity);
  std::printf("heap in MiB: %.1f after a quarter of the time, %.1f at the end\n", early_mib, heap_mib());
  std::printf("p99 of calls to an idle engine: %.2f ms, and %.2f ms beside the busy one (%.2f times)\n", quiet_ms,
              beside_ms, beside_ms / quiet_ms);
  std::fflush(stdout);
  std::_Exit(0); // nothing needs to shut down
}
