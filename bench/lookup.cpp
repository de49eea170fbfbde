// Measures in the simulator how well nodes find engines by their identities, and what that costs each node.
// Usage: lookup [NODES[:FLOODED_NODES]…]. bench/lookup.md has the method and the figures.
#include "actors/scale/open_network.hpp"

#include <cstdio>
#include <malloc.h>

using namespace hanse;

namespace {

constexpr std::size_t engines_each = 10, contacts_each = 3, calls_each = 2;
constexpr time_ms calling_ms = 60'000, idle_ms = 720'000;

double heap_bytes() {
  const auto heap = mallinfo2();
  return static_cast<double>(heap.uordblks + heap.hblkhd);
}

void measure(std::size_t nodes, std::uint64_t flooded_nodes) {
  test::open_network net{1, engines_each, flooded_nodes, {.latency_min = 10, .latency_max = 50}};
  auto& w = net.w;
  const auto heap_before = heap_bytes();
  const auto kb_each = [nodes](double size_bytes) { return size_bytes / 1000 / static_cast<double>(nodes); };
  auto phase = [&, before = std::uint64_t{0}]() mutable {
    const auto all = w.wires().counts().bytes;
    return kb_each(static_cast<double>(all - std::exchange(before, all)));
  };

  net.grow(nodes, contacts_each);
  const auto joining_kb = phase();

  for (std::size_t i = 0; i < nodes / 10; ++i) net.vanish(net.any_node());
  for (std::size_t i = 0; i < nodes / 10; ++i) net.join(1);
  std::vector<std::pair<time_ms, test::reply<std::int32_t>>> open;
  std::vector<time_ms> times;
  const auto calls = calls_each * nodes;
  const auto began_ms = w.now_ms();
  for (std::size_t made = 0; made < calls || !open.empty(); w.run_for(10)) {
    for (; made < calls && began_ms + made * calling_ms / calls <= w.now_ms(); ++made) {
      const auto from = net.any_node();
      open.emplace_back(w.now_ms(), net.call(from, net.any_engine()));
    }
    std::erase_if(open, [&](const auto& call) {
      if (*call.second && **call.second == 42) times.push_back(w.now_ms() - call.first);
      return call.second->has_value();
    });
  }
  const auto calling_kb = phase();

  w.run_for(idle_ms);
  const auto idle_kb = phase();
  net.forget_verified();
  const auto memory_kb = kb_each(heap_bytes() - heap_before);
  std::size_t adverts = 0, most_adverts = 0, links = 0;
  for (const auto& name : net.names) {
    const auto count = net.adverts_at(name);
    adverts += count;
    most_adverts = std::max(most_adverts, count);
    links += static_cast<std::size_t>(std::ranges::count_if(net.at(name).peers().value(), &peer_info::connected));
  }
  std::ranges::sort(times);
  const auto time_at = [&times](std::size_t percent) {
    return times.empty() ? 0 : times[times.size() * percent / 100];
  };
  std::printf("%6zu %8zu %5zu/%-5zu %7zu %7zu %10.0f %10.0f %8.0f %10.0f %8zu %6zu %6.1f\n", nodes,
              static_cast<std::size_t>(flooded_nodes), times.size(), calls, static_cast<std::size_t>(time_at(50)),
              static_cast<std::size_t>(time_at(99)), joining_kb, calling_kb, idle_kb, memory_kb, adverts / nodes,
              most_adverts, static_cast<double>(links) / static_cast<double>(nodes));
  std::fflush(stdout);
}

} // namespace

int main(int argc, char** argv) {
  init_global_meta_objects();
  std::vector<std::string> runs{argv + 1, argv + argc};
  if (runs.empty()) runs = {"100", "1000", "100:16"};
  std::printf("%6s %8s %11s %7s %7s %10s %10s %8s %10s %8s %6s %6s\n", "nodes", "flooded", "answered", "p50 ms",
              "p99 ms", "joining kB", "calling kB", "idle kB", "memory kB", "adverts", "most", "links");
  for (const auto& run : runs) {
    const auto colon = run.find(':');
    measure(std::stoul(run),
            colon == std::string::npos ? limit_settings{}.flooded_nodes : std::stoul(run.substr(colon + 1)));
  }
}
