// The stacks that end_to_end.cpp compares, and the workloads that each of them runs.
#pragma once

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <cstdio>
#include <functional>
#include <string>
#include <thread>
#include <vector>

namespace bench {

using clock_type = std::chrono::steady_clock;

inline double seconds_since(clock_type::time_point began) {
  return std::chrono::duration<double>(clock_type::now() - began).count();
}

/// Sends `total` messages of `size` bytes, `burst` at a time, with at most `bursts_under_way` bursts unanswered.
struct flood {
  std::uint64_t total, burst, bursts_under_way;
  std::size_t size;
};

inline void print(const char* name, double value) {
  std::printf("%s %f\n", name, value);
  std::fflush(stdout);
}

inline void print_times(std::vector<double> times) {
  std::ranges::sort(times);
  print("p50_us", times[times.size() / 2]);
  print("p99_us", times[times.size() * 99 / 100]);
}

/// Runs a workload by its name, and prints its figures. `run_flood` returns the seconds that it took. `round_trip_us`
/// sends a request to another receiver and waits for the answer.
inline void run_workload(const std::string& name, const std::function<double(const flood&)>& run_flood,
                         const std::function<double()>& round_trip_us) {
  (void)run_flood({2000, 500, 2, 128}); // warm up
  if (name == "small") {
    const flood f{400'000, 500, 8, 128};
    const auto seconds = run_flood(f);
    print("messages", static_cast<double>(f.total));
    print("messages_per_s", static_cast<double>(f.total) / seconds);
  } else if (name == "large") {
    const flood f{8'000, 8, 8, 64 * 1024};
    print("mb_per_s", static_cast<double>(f.total * f.size) / run_flood(f) / 1e6);
  } else if (name == "round_trip") {
    std::vector<double> times(3000);
    std::ranges::generate(times, round_trip_us);
    print_times(std::move(times));
  } else if (name == "beside_bulk") { // round trips while large messages fill the connection
    std::atomic<bool> over = false;
    double seconds = 0, megabytes = 0;
    std::thread bulk{[&] {
      for (const flood f{800, 8, 8, 64 * 1024}; !over; megabytes += static_cast<double>(f.total * f.size) / 1e6)
        seconds += run_flood(f);
    }};
    std::vector<double> times(1000);
    std::ranges::generate(times, round_trip_us);
    over = true;
    bulk.join();
    print("mb_per_s", megabytes / seconds);
    print_times(std::move(times));
  } else {
    const flood f{1'000'000, 500, 8, 128};
    print("messages_per_s", static_cast<double>(f.total) / run_flood(f));
  }
}

/// Blocks until this process gets SIGTERM.
void wait_for_sigterm();

/// Returns whether CAF was built with its middleman: `scripts/bootstrap --caf-io`.
bool has_caf_io();

/// Returns whether this program was built with the client of NATS and finds the server.
bool has_nats();

/// Runs one process of a pair. The server prints its address and waits for SIGTERM. The client runs the workload in
/// `argument` ("small ADDRESS", …) and prints its figures, one "name value" per line.
int run_role(const std::string& role, const std::string& stack, const std::string& argument);

/// Does the same for NATS over TLS: a server, a subscriber that counts, and a publisher.
int run_nats(const std::string& role, const std::string& workload, const std::string& address);

/// Does the same for round trips over a bare socket, with nothing but their signatures.
int run_bare(const std::string& role, const std::string& address);

} // namespace bench
