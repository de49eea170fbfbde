// Measures reliable calls that write one value to a durable engine, between two processes over TLS on loopback. It
// compares them with calls to an engine without state, and a small store with a large one. The rounds are interleaved.
// Usage: durable [KEYS [CALLS [DIRECTORY]]]
#include "bench/node_process.hpp"

#include "hanse/actors/durable.hpp"

#include <algorithm>
#include <atomic>

#include <sys/syscall.h>

namespace {

std::atomic<std::uint64_t> syncs = 0;

} // namespace

// SQLite ends each commit with one of these.
extern "C" int fsync(int file) {
  ++syncs;
  return static_cast<int>(syscall(SYS_fsync, file));
}

extern "C" int fdatasync(int file) {
  ++syncs;
  return static_cast<int>(syscall(SYS_fdatasync, file));
}

/// Writes `count` keys, beginning with the number `first`.
using writer_actor = caf::typed_actor<caf::result<void>(std::uint64_t first, std::uint64_t count)>;
HANSE_PROTOCOL(writer_actor, "writer/1.0")

namespace {

using namespace bench;
namespace fs = std::filesystem;
using timer = std::chrono::steady_clock;

constexpr std::uint64_t small_keys = 1000, keys_per_fill = 10'000, under_way = 64;
constexpr int rounds = 5;
constexpr std::uint64_t stateless_key = 100, durable_key = 101; ///< plus twice the node's number

struct stateless_writer {
  explicit stateless_writer(writer_actor::pointer) {}
  writer_actor::behavior_type make_behavior() {
    return {[](std::uint64_t, std::uint64_t) {}};
  }
};

struct durable_writer {
  durable_writer(writer_actor::pointer, const durable_context& context) : store(context.store()) {}
  writer_actor::behavior_type make_behavior() {
    return {[this](std::uint64_t first, std::uint64_t count) {
      for (auto i = first; i < first + count; ++i) store.put(numbered_key("key/", i), ++writes);
    }};
  }
  engine_store store;
  std::uint64_t writes = 0;
};

double seconds_since(timer::time_point start) {
  return std::chrono::duration<double>(timer::now() - start).count();
}

double median(std::vector<double> values) {
  std::ranges::sort(values);
  return values[values.size() / 2];
}

/// Makes `calls` calls, `at_once` of them under way. `range` gives the arguments of each. Returns the seconds.
double time_calls(caf::actor_system& system, const writer_actor& to, std::uint64_t calls, std::uint64_t at_once,
                  const std::function<std::pair<std::uint64_t, std::uint64_t>(std::uint64_t)>& range) {
  caf::scoped_actor waiter{system};
  std::atomic<std::uint64_t> next = 0;
  std::function<void(caf::event_based_actor*)> call = [&](caf::event_based_actor* self) {
    const auto number = next++;
    if (number >= calls) return;
    const auto [first, count] = range(number);
    compat::request(self, to, std::chrono::minutes{1}, first, count)
        .then([&call, self] { call(self); },
              [](const caf::error& why) {
                must<unit>(error{errc::engine_error, to_string(why)}, "call");
              });
  };
  const auto start = timer::now();
  waiter->wait_for(system.spawn([&](caf::event_based_actor* self) {
    for (std::uint64_t i = 0; i < at_once; ++i) call(self);
  }));
  return seconds_since(start);
}

/// Starts a node at the parent's first line, and says how long that took and its ticket. For each further line, it says
/// its syncs and its peak memory.
int run_receiver(std::uint64_t number, const fs::path& directory) {
  std::string word;
  std::cin >> word;
  const auto start = timer::now();
  bench_node n{number, directory};
  auto& host = *n.parts.node;
  must(host.spawn_engine<writer_actor, stateless_writer>({.key = key_of(stateless_key + 2 * number)}), "spawn");
  must(host.spawn_engine<writer_actor, durable_writer>({.key = key_of(durable_key + 2 * number)}), "spawn");
  say(std::to_string(seconds_since(start)) + '\n' + host.ticket());
  while (std::cin >> word) {
    rusage used{};
    getrusage(RUSAGE_SELF, &used);
    say(std::to_string(syncs) + '\n' + std::to_string(used.ru_maxrss / 1024));
  }
  return 0;
}

/// A process with both engines.
class receiver_process {
public:
  receiver_process(std::uint64_t number, const fs::path& directory)
      : number_(number), process_([&] { return run_receiver(number, directory / std::to_string(number)); }) {}

  /// Returns the seconds that the node took to start.
  double start(node& caller) {
    process_.tell("start");
    const auto seconds = std::stod(process_.line());
    must(caller.add(process_.line()), "add");
    return seconds;
  }

  writer_actor engine(node& caller, std::uint64_t kind) const {
    return caller.remote<writer_actor>(key_of(kind + 2 * number_).identity(), {.reliable = true});
  }

  struct costs {
    std::uint64_t syncs, memory_mib;
  };
  costs costs_so_far() {
    process_.tell("costs");
    return {std::stoull(process_.line()), std::stoull(process_.line())};
  }

private:
  std::uint64_t number_;
  node_process process_;
};

void run(std::uint64_t keys, std::uint64_t calls, const fs::path& directory) {
  receiver_process small{2, directory}, large{3, directory};
  auto filler = std::make_optional<receiver_process>(3, directory); // the first life of `large`
  bench_node n{1, directory / "1"};
  auto& caller = *n.parts.node;
  const auto fill = [&](receiver_process& process, std::uint64_t count) {
    process.start(caller);
    time_calls(n.system, process.engine(caller, durable_key), (count + keys_per_fill - 1) / keys_per_fill, 1,
               [&](std::uint64_t i) {
                 return std::pair{i * keys_per_fill, std::min(keys_per_fill, count - i * keys_per_fill)};
               });
  };
  fill(small, small_keys);
  fill(*filler, keys);
  filler.reset();
  const auto start_seconds = large.start(caller);

  struct column {
    receiver_process& process;
    std::uint64_t kind, keys;
    std::vector<double> rates = {}, call_us = {}, syncs = {};
  };
  std::vector<column> columns{{small, stateless_key, 1}, {small, durable_key, small_keys}, {large, durable_key, keys}};
  seeded_random random{1};
  const auto singles = std::max<std::uint64_t>(calls / 20, 1);
  for (int round = 0; round < rounds; ++round)
    for (auto& c : columns) {
      const auto to = c.process.engine(caller, c.kind);
      const auto any_key = [&](std::uint64_t) { return std::pair{random.below(c.keys), std::uint64_t{1}}; };
      c.rates.push_back(static_cast<double>(calls) / time_calls(n.system, to, calls, under_way, any_key));
      const auto before = c.process.costs_so_far().syncs;
      c.call_us.push_back(1e6 * time_calls(n.system, to, singles, 1, any_key) / static_cast<double>(singles));
      c.syncs.push_back(static_cast<double>(c.process.costs_so_far().syncs - before) / static_cast<double>(singles));
    }

  std::printf("%-28s %22s %14s %22s\n", "", "calls/s, 64 under way", "one call, us", "receiver's syncs/call");
  for (const auto& c : columns) {
    const auto name = c.kind == stateless_key ? "without state" : "durable, " + std::to_string(c.keys) + " keys";
    std::printf("%-28s %22.0f %14.0f %22.2f\n", name.c_str(), median(c.rates), median(c.call_us), median(c.syncs));
  }
  std::printf("rate, durable to without state: %.2f (goal: at least 0.8)\n",
              median(columns[1].rates) / median(columns[0].rates));
  std::printf("one call, large store to small: %.2f (goal: at most 2)\n",
              median(columns[2].call_us) / median(columns[1].call_us));
  std::printf("large store: start %.2f s (goal: at most 1), peak memory %s MiB (goal: below 100)\n", start_seconds,
              std::to_string(large.costs_so_far().memory_mib).c_str());
}

} // namespace

int main(int argc, char** argv) {
  const auto directory =
      (argc > 3 ? fs::path{argv[3]} : fs::temp_directory_path()) / ("hanse-bench-durable-" + std::to_string(getpid()));
  fs::create_directories(directory);
  run(argc > 1 ? std::stoull(argv[1]) : 1'000'000, argc > 2 ? std::stoull(argv[2]) : 20'000, directory);
  fs::remove_all(directory);
}
