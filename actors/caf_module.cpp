#include "hanse/actors/caf_module.hpp"

#include <caf/config_option_adder.hpp>

namespace hanse {

void caf_module::add_module_options(caf::actor_system_config& config) {
  if (config.custom_options().qualified_name_lookup("hanse", "name")) return; // it was loaded before
  caf::config_option_adder{config.custom_options(), "hanse"}
      .add<std::string>("name", "the node's name, for people")
      .add<std::string>("data-dir", "the folder for the node's durable state")
      .add<std::vector<std::string>>("listen", "addresses such as tls://127.0.0.1:0")
      .add<std::vector<std::string>>("advertise", "the addresses that other nodes dial, if they differ")
      .add<bool>("allow-private", "dial private addresses that other nodes advertise")
      .add<std::string>("log", "quiet, error, warning, info, debug or trace");
}

expected<node_options> caf_module::options(const caf::actor_system& system, node_options defaults) {
  const auto& given = caf::content(system.config());
  const auto take = [&given]<class T>(const std::string& key, T& into) {
    auto value = caf::get_as<T>(given, key);
    if (value) into = std::move(*value);
    return static_cast<bool>(value);
  };
  take("hanse.name", defaults.name);
  take("hanse.data-dir", defaults.data_dir);
  take("hanse.listen", defaults.listen);
  take("hanse.advertise", defaults.advertise);
  if (bool allowed = false; take("hanse.allow-private", allowed)) defaults.allow_private = allowed;
  if (std::string name; take("hanse.log", name)) {
    constexpr std::array<std::string_view, 6> levels{"quiet", "error", "warning", "info", "debug", "trace"};
    const auto level = std::ranges::find(levels, name);
    if (level == levels.end())
      return error{errc::bad_config, "hanse.log is \"" + name + "\"; use quiet, error, warning, info, debug or trace"};
    defaults.log = static_cast<log_level>(level - levels.begin());
  }
  return defaults;
}

} // namespace hanse
