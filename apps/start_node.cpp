// Puts the node of the program together: the daemon, with the laboratory's probe for test clusters.
#include "hanse/lab/agent/lab_probe.hpp"

namespace hanse::app {

expected<std::unique_ptr<control_backend>> start_node(const node_config& config, node_secrets secrets,
                                                      end_handler on_end) {
  end_when_memory_runs_out(config.log_file);
  HANSE_CHECK(register_types(config));
  auto backend = std::make_unique<runtime_backend>(config, std::move(secrets), std::move(on_end));
  HANSE_CHECK(backend->start(make_lab_probe(*backend, probe_place::process)));
  return std::unique_ptr<control_backend>{std::move(backend)};
}

} // namespace hanse::app
