#include "hanse/actors/caf_module.hpp"

#include "hanse/actors/remoting/internal/settings.hpp"

#include <caf/config_option_adder.hpp>

namespace hanse {

using internal::add_unchecked_option;

void caf_module::add_module_options(caf::actor_system_config& config) {
  if (config.custom_options().qualified_name_lookup("hanse", "name")) return; // it was loaded before
  caf::config_option_adder{config.custom_options(), "hanse"}
      .add<std::string>("name", "the node's name, for people")
      .add<std::string>("data-dir", "the directory for the node's durable state")
      .add<std::string>("log", "quiet, error, warning, info, debug or trace")
      .add<std::string>("default-callers",
                        "who may call an engine without a rule: added (the default rule) or anybody");
  add_unchecked_option<std::vector<std::string>>(config, "listen", "addresses such as tls://127.0.0.1:0");
  add_unchecked_option<std::vector<std::string>>(config, "advertise",
                                                 "the addresses that other nodes dial, if they differ");
  add_unchecked_option<bool>(config, "allow-private", "dial private addresses that other nodes advertise");
  add_unchecked_option<std::uint64_t>(config, "memory-bytes", "the node's bound on memory; 0: none");
}

expected<node_options> caf_module::options(const caf::actor_system& system, node_options defaults) {
  internal::given_settings given{system};
  given.take("hanse.name", defaults.name);
  given.take("hanse.data-dir", defaults.data_dir);
  given.take("hanse.listen", defaults.listen);
  given.take("hanse.advertise", defaults.advertise);
  given.take("hanse.memory-bytes", defaults.limits.memory_bytes);
  if (bool allowed = false; given.take("hanse.allow-private", allowed)) defaults.allow_private = allowed;
  if (std::string name; given.take("hanse.log", name)) {
    constexpr std::array<std::string_view, 6> levels{"quiet", "error", "warning", "info", "debug", "trace"};
    const auto level = std::ranges::find(levels, name);
    if (level == levels.end())
      return error{errc::bad_config, "hanse.log is \"" + name + "\"; use quiet, error, warning, info, debug or trace"};
    defaults.log = static_cast<log_level>(level - levels.begin());
  }
  if (std::string callers; given.take("hanse.default-callers", callers)) {
    if (callers != "added" && callers != "known" && callers != "anybody")
      return error{errc::bad_config, "hanse.default-callers is \"" + callers + "\"; use added or anybody"};
    defaults.default_callers = callers == "anybody" ? std::optional{caller_set::anybody()} : std::nullopt;
  }
  HANSE_CHECK(given.check());
  return defaults;
}

} // namespace hanse
