// What all nodes of a run share: the world, its faults, the judges and the trace.
#pragma once

#include "hanse/lab/simulation.hpp"
#include "hanse/lab/work/work_runner.hpp"
#include "hanse/lab/workload/internal/domain_setup.hpp"
#include "hanse/lab/workload/internal/workload_host.hpp"
#include "hanse/lab/world/world.hpp"
#include "hanse/lab/world/world_stage.hpp"

#include <unordered_map>

namespace hanse::sim {

class workload_node;

/// Returns the seed of one of the random streams of a run.
inline std::uint64_t run_stream(std::uint64_t seed, std::uint64_t purpose) {
  return (seed << 20) ^ (purpose + 0x5349'4d00'0000'0000); // "SIM" keeps them apart from those of plan.cpp
}

/// Where a run happens. The world and its stage must outlive it.
struct run_place {
  test::world& world;
  test::world_stage& stage;
  std::vector<std::string> hosts; ///< the world's name of each node
  bool is_guest = false;          ///< the caller starts the nodes, and they have other engines, too
  bool has_work = true;           ///< false: the judges only watch what the nodes do for others
};

struct run_state final : run_place, crew {
  run_state(const scenario& s, std::uint64_t seed, const run_place& place);
  ~run_state() override;

  time_ms now() const noexcept { return world.now_ms(); }
  void after(time_ms delay, std::function<void()> action) override { world.after(delay, std::move(action)); }
  void give(std::uint32_t node, std::string_view name, job piece) override;
  void send(const send_work& message) override;
  void count(std::string_view counter) override { ++counters.at(counter); }
  void record(trace_kind kind, std::uint32_t node, std::uint64_t x = 0, std::uint64_t y = 0, std::string text = {});

  /// Returns whether the domain's members have engines that its first member calls; see idle_engines.hpp.
  bool calls_domain() const;

  /// Returns whether each node has a worker to spare, and neither faults nor links have held up anything but engines.
  bool has_only_hindered_engines() const;

  /// Adds a message and returns its number.
  std::uint64_t number(const message_info& m);

  /// Returns the node with this node or engine identity, or any_node if there is none.
  std::uint32_t owner(const identity& id) const;

  /// Verifies and decodes each advert once for all nodes.
  expected<any_signed_advert> read_advert(const bytes& wire);

  const scenario& what;
  const std::uint64_t seed;
  bool has_idle_engines = false; ///< see idle_engines.hpp
  bool healed = false;
  time_ms healed_ms = 0;
  checker judge;
  std::unique_ptr<domain_setup> domain; ///< null if the scenario has no domain
  work_runner work;
  trace_hash hash;
  trace_log* log = nullptr;                                     ///< may be set before the nodes start
  std::unordered_map<std::string_view, std::uint64_t> counters; ///< all counters of a run, including those that are 0
  counts dropped;                                               ///< by reason, in incarnations that have ended
  std::unordered_map<identity, std::uint32_t> owners;
  std::unordered_map<std::string_view, any_signed_advert> adverts; ///< by their encoded bytes
  std::vector<identity> strangers;                                 ///< nodes of another operator
  std::vector<message_info> messages{1};                           ///< by number; the first is 1
  std::uint64_t probes_open = 0, planned_deliveries = 0;
  /// By the number of a large message: the link that got its last copy, and how many links had been lost by then.
  std::map<std::uint64_t, std::pair<std::uint64_t, std::uint64_t>> large_messages;
  std::uint64_t copies = 0;                          ///< of large messages
  std::uint64_t large_bytes = 0, copied_bytes = 0;   ///< of their first copies, and of all others
  std::vector<time_ms> published_ms;                 ///< by event number
  std::vector<time_ms> message_delays, event_delays; ///< one for each delivery
  std::vector<std::unique_ptr<workload_node>> nodes; ///< empty with "fidelity": "engines"
};

} // namespace hanse::sim
