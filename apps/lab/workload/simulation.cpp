// See hanse/lab/simulation.hpp. The run performs the schedule, then ends all faults and waits until the nodes have
// converged.
#include "hanse/lab/simulation.hpp"

#include "hanse/actors/engine/bodies/type_names.hpp"
#include "hanse/lab/workload/internal/simulated_run.hpp"

namespace hanse::sim {

run_result run(const scenario& s, std::uint64_t seed, const run_options& options) {
  return run(s, seed, plan(s, seed), options);
}

run_result run(const scenario& s, std::uint64_t seed, const std::vector<action>& schedule, const run_options& options) {
  if (!hanse::internal::functions_of(caf::type_id_v<tick_atom>)) init_global_meta_objects();
  constexpr std::uint64_t stop_every = 4096; // steps between calls of run_options::stop
  simulated_run simulation{s, seed, schedule, {}};
  simulation.state().log = options.log;
  simulation.start_own_nodes();
  simulation.begin();
  bool is_interrupted = false;
  std::uint64_t looks = 0;
  const auto is_over = [&] {
    if (options.stop && ++looks % stop_every == 0) is_interrupted = options.stop();
    return is_interrupted || simulation.is_over();
  };
  simulation.state().world.run_until(is_over, s.duration_ms + simulation.settling_max_ms());
  if (!is_interrupted && !simulation.verdict()) simulation.conclude();
  auto result = simulation.result();
  result.interrupted = is_interrupted;
  return result;
}

} // namespace hanse::sim
