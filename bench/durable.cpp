// Measures reliable calls that write one value to a durable engine, between two processes over TLS on loopback. It
// compares them with calls to an engine without state, a small store with a large one, and those with durable objects.
// The rounds are interleaved.
// Usage: durable [KEYS [CALLS [DIRECTORY]]]
#include "bench/node_process.hpp"

#include "hanse/actors/objects.hpp"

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

/// `add` counts in an object. `put` is an order, which adds to two objects and then answers. `join` begins a
/// conversation that waits, because `idle` never answers.
using objects_actor =
    caf::typed_actor<caf::result<std::uint64_t>(caf::add_atom, std::string),
                     caf::result<void>(caf::idle_atom, std::string),
                     caf::result<void>(caf::put_atom, std::string, std::string first, std::string second),
                     caf::result<void>(caf::join_atom, std::string)>;
HANSE_PROTOCOL(objects_actor, "objects/1.0")

namespace {

using namespace bench;
namespace fs = std::filesystem;
using timer = std::chrono::steady_clock;

constexpr std::uint64_t small_keys = 1000, keys_per_fill = 10'000, under_way = 64;
constexpr int rounds = 5;
enum engine_kind : std::uint64_t { stateless, durable, counters, orders };

key_pair key_of_engine(std::uint64_t node, engine_kind kind) {
  return key_of(100 + 4 * node + kind);
}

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

struct tally {
  std::uint64_t count = 0;
  promise<> caller;

  friend bool inspect(auto& f, tally& x) {
    return f.object(x).fields(f.field("count", x.count), f.field("caller", x.caller));
  }
};

struct tallies {
  tallies(objects_actor::pointer, const durable_context&, const identity& asked) : asked(asked) {}

  objects_actor::behavior_type make_behavior() const {
    return object_behavior<objects_actor>(
        [](object<tally>& o, caf::add_atom) { return ++o->count; },
        [](object<tally>& o, caf::idle_atom) { o->caller = o.answer_later(); },
        [this](object<tally>& o, caf::put_atom, const std::string& first, const std::string& second) {
          o->caller = o.answer_later();
          o.all(o.ask<objects_actor>(asked, caf::add_atom_v, first),
                o.ask<objects_actor>(asked, caf::add_atom_v, second))
              .then(caf::ok_atom_v);
        },
        [](object<tally>& o, caf::ok_atom, const expected<std::uint64_t>& first,
           const expected<std::uint64_t>& second) {
          first&& second ? o->caller.send() : o->caller.fail(first ? second.error() : first.error());
          o.done();
        },
        [this](object<tally>& o, caf::join_atom) {
          o.ask<objects_actor>(asked, caf::idle_atom_v, o.key()).then(caf::leave_atom_v);
        },
        [](object<tally>& o, caf::leave_atom, const expected<unit>&) { o.done(); });
  }

  identity asked;
};

double seconds_since(timer::time_point start) {
  return std::chrono::duration<double>(timer::now() - start).count();
}

double median(std::vector<double> values) {
  std::ranges::sort(values);
  return values[values.size() / 2];
}

/// Makes `calls` calls, `at_once` of them under way. `arguments` returns a tuple for each number. Returns the seconds.
template <class Result, class Handle, class Arguments>
double time_calls(caf::actor_system& system, const Handle& to, std::uint64_t calls, std::uint64_t at_once,
                  const Arguments& arguments) {
  caf::scoped_actor waiter{system};
  std::atomic<std::uint64_t> next = 0;
  std::function<void(caf::event_based_actor*)> call = [&](caf::event_based_actor* self) {
    const auto number = next++;
    if (number >= calls) return;
    auto sent = std::apply([&](auto... xs) { return compat::request(self, to, std::chrono::minutes{1}, xs...); },
                           arguments(number));
    const auto fail = [](const caf::error& why) { must<unit>(error{errc::engine_error, to_string(why)}, "call"); };
    if constexpr (std::is_void_v<Result>)
      std::move(sent).then([&call, self] { call(self); }, fail);
    else
      std::move(sent).then([&call, self](Result) { call(self); }, fail);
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
  must(host.spawn_engine<writer_actor, stateless_writer>({.key = key_of_engine(number, stateless)}), "spawn");
  must(host.spawn_engine<writer_actor, durable_writer>({.key = key_of_engine(number, durable)}), "spawn");
  for (const auto kind : {counters, orders})
    must(host.spawn_engine<objects_actor, tallies>({.key = key_of_engine(number, kind)},
                                                   key_of_engine(number, counters).identity()),
         "spawn");
  say(std::to_string(seconds_since(start)) + '\n' + host.ticket());
  while (std::cin >> word) {
    rusage used{};
    getrusage(RUSAGE_SELF, &used);
    say(std::to_string(syncs) + '\n' + std::to_string(used.ru_maxrss / 1024));
  }
  return 0;
}

/// A process with an engine of each kind.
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

  template <class Interface>
  Interface engine(node& caller, engine_kind kind) const {
    return caller.remote<Interface>(key_of_engine(number_, kind).identity(), {.reliable = true});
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
    time_calls<void>(n.system, process.engine<writer_actor>(caller, durable),
                     (count + keys_per_fill - 1) / keys_per_fill, 1, [&](std::uint64_t i) {
                       return std::pair{i * keys_per_fill, std::min(keys_per_fill, count - i * keys_per_fill)};
                     });
  };
  fill(small, small_keys);
  fill(*filler, keys);
  time_calls<void>(n.system, filler->engine<objects_actor>(caller, orders), keys, 4 * under_way, [](std::uint64_t i) {
    return std::pair{caf::join_atom_v, numbered_key("", i)}; // this makes the counter with that key, too
  });
  filler.reset();
  const auto start_seconds = large.start(caller);

  seeded_random random{1};
  std::uint64_t last_order = 0;
  const auto writes = [&](receiver_process& process, engine_kind kind, std::uint64_t among) {
    return [&, to = process.engine<writer_actor>(caller, kind), among](std::uint64_t count, std::uint64_t at_once) {
      const auto any_key = [&](std::uint64_t) { return std::pair{random.below(among), std::uint64_t{1}}; };
      return time_calls<void>(n.system, to, count, at_once, any_key);
    };
  };
  const auto any_counter = [&] { return numbered_key("", random.below(keys)); };
  const auto additions = [&](std::uint64_t count, std::uint64_t at_once) {
    return time_calls<std::uint64_t>(n.system, large.engine<objects_actor>(caller, counters), count, at_once,
                                     [&](std::uint64_t) { return std::pair{caf::add_atom_v, any_counter()}; });
  };
  const auto placings = [&](std::uint64_t count, std::uint64_t at_once) {
    return time_calls<void>(n.system, large.engine<objects_actor>(caller, orders), count, at_once, [&](std::uint64_t) {
      return std::tuple{caf::put_atom_v, numbered_key("order ", ++last_order), any_counter(), any_counter()};
    });
  };
  struct column {
    std::string name;
    receiver_process& process;
    std::function<double(std::uint64_t count, std::uint64_t at_once)> seconds_for;
    std::uint64_t calls;
    std::vector<double> rates = {}, call_us = {}, syncs = {};
  };
  const auto many = std::to_string(keys) + " keys";
  std::vector<column> columns{
      {"without state", small, writes(small, stateless, 1), calls},
      {"durable, " + std::to_string(small_keys) + " keys", small, writes(small, durable, small_keys), calls},
      {"durable, " + many, large, writes(large, durable, keys), calls},
      {"objects, " + many, large, additions, calls},
      {"orders that ask two objects", large, placings, (calls + 4) / 5}};
  for (int round = 0; round < rounds; ++round)
    for (auto& c : columns) {
      const auto singles = std::max<std::uint64_t>(c.calls / 20, 1);
      c.rates.push_back(static_cast<double>(c.calls) / c.seconds_for(c.calls, under_way));
      const auto before = c.process.costs_so_far().syncs;
      c.call_us.push_back(1e6 * c.seconds_for(singles, 1) / static_cast<double>(singles));
      c.syncs.push_back(static_cast<double>(c.process.costs_so_far().syncs - before) / static_cast<double>(singles));
    }

  std::printf("%-28s %22s %14s %22s\n", "", "calls/s, 64 under way", "one call, us", "receiver's syncs/call");
  for (const auto& c : columns)
    std::printf("%-28s %22.0f %14.0f %22.2f\n", c.name.c_str(), median(c.rates), median(c.call_us), median(c.syncs));
  std::printf("rate, durable to without state: %.2f\n", median(columns[1].rates) / median(columns[0].rates));
  std::printf("one call, large store to small: %.2f\n", median(columns[2].call_us) / median(columns[1].call_us));
  std::printf("large store, with a conversation that waits for each key: start %.2f s, peak memory "
              "%s MiB\n",
              start_seconds, std::to_string(large.costs_so_far().memory_mib).c_str());
}

} // namespace

int main(int argc, char** argv) {
  const auto directory =
      (argc > 3 ? fs::path{argv[3]} : fs::temp_directory_path()) / ("hanse-bench-durable-" + std::to_string(getpid()));
  fs::create_directories(directory);
  run(argc > 1 ? std::stoull(argv[1]) : 1'000'000, argc > 2 ? std::stoull(argv[2]) : 20'000, directory);
  fs::remove_all(directory);
}
