#include "hanse/actors/caf_module.hpp"

#include <caf/config_option_adder.hpp>

namespace hanse {

namespace {

using address_texts = std::vector<std::string>;

/// Adds an option whose value reaches `caf_module::options` even if it has another type. CAF would drop such a value
/// from a configuration file without a word.
template <class T>
void add_unchecked_option(caf::actor_system_config& config, const std::string& name, const std::string& help) {
  const auto convert = [](void*, caf::config_value& given) {
    if (auto value = caf::get_as<T>(given)) return given.assign(*value);
    return caf::error{};
  };
  static const caf::config_option::meta_state meta{convert, [](const void*) { return caf::config_value{}; },
                                                   caf::config_value::mapped_type_name<T>()};
  config.custom_options().add(caf::config_option{"hanse", name, help, &meta});
}

} // namespace

void caf_module::add_module_options(caf::actor_system_config& config) {
  if (config.custom_options().qualified_name_lookup("hanse", "name")) return; // it was loaded before
  caf::config_option_adder{config.custom_options(), "hanse"}
      .add<std::string>("name", "the node's name, for people")
      .add<std::string>("data-dir", "the folder for the node's durable state")
      .add<std::string>("log", "quiet, error, warning, info, debug or trace");
  add_unchecked_option<address_texts>(config, "listen", "addresses such as tls://127.0.0.1:0");
  add_unchecked_option<address_texts>(config, "advertise", "the addresses that other nodes dial, if they differ");
  add_unchecked_option<bool>(config, "allow-private", "dial private addresses that other nodes advertise");
}

expected<node_options> caf_module::options(const caf::actor_system& system, node_options defaults) {
  const auto& given = caf::content(system.config());
  error problem;
  const auto take = [&]<class T>(const std::string& key, T& into) {
    const auto* written = caf::get_if(&given, key);
    if (!written) return false;
    auto value = caf::get_as<T>(*written);
    if constexpr (std::is_same_v<T, address_texts>)
      if (const auto* one = caf::get_if<std::string>(written); one && !value) value = T{*one};
    if (value)
      into = std::move(*value);
    else
      problem = {errc::bad_config, key + " cannot be " + to_string(*written) + "; --help shows its type"};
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
  if (problem != errc::none) return problem;
  return defaults;
}

} // namespace hanse
