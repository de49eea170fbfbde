#include "hanse/actors/engine/plugin_description.hpp"

#include "hanse/actors/engine/bodies/description.hpp"
#include "hanse/actors/engine/plugin_loader.hpp"

#include <caf/actor_system.hpp>
#include <caf/actor_system_config.hpp>
#include <nlohmann/json.hpp>

namespace hanse {

expected<std::string> describe_plugin(const std::filesystem::path& file) {
  init_global_meta_objects();
  HANSE_CHECK(load_plugin(file));
  engine_registry registry;
  HANSE_CHECK(add_plugin_engines(registry));
  caf::actor_system_config config;
  config.set("caf.scheduler.max-threads", 1);
  caf::actor_system system{config};
  auto engines = nlohmann::json::array();
  for (const auto& [type, interface] : registry.interfaces()) {
    engines.push_back(nlohmann::json::parse(internal::describe_for_operator(interface.handlers, &system)));
    engines.back().update({{"type", type}, {"protocol", std::string{interface.protocol}}});
  }
  return engines.dump();
}

} // namespace hanse
