// plugin_entry::register_engines, for programs that link the source of a plug-in and call it. The loader calls
// `register_parts` instead.
#include "hanse/actors/plugin.hpp"

#include "hanse/actors/node_parts.hpp"

namespace hanse {

expected<unit> internal::register_engines_of(const plugin_entry& entry, engine_registry& registry) {
  std::vector<std::shared_ptr<basic_transport>> transports;
  std::vector<routing_policy> policies;
  part_options parts;
  plugin_registry all{registry, transports, policies, parts.topics.dissemination, parts.blocks.storage};
  HANSE_CHECK(entry.register_parts(all));
  registry = all;
  return ok();
}

} // namespace hanse
