// Reads Hanse's options, and those of the middleman, from CAF's configuration.
#pragma once

#include "hanse/actors/base/node_core.hpp"

#include <caf/actor_system_config.hpp>

namespace hanse::internal {

/// Adds an option `hanse.NAME` whose value reaches given_settings even if it has another type. CAF would drop such a
/// value from a configuration file without a word.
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

class given_settings {
public:
  explicit given_settings(const caf::actor_system& system) : given_(caf::content(system.config())) {}

  /// Returns whether the setting is given, and has this type. One text counts as a list of texts.
  template <class T>
  bool take(const std::string& key, T& into) {
    const auto* written = caf::get_if(&given_, key);
    if (!written) return false;
    auto value = caf::get_as<T>(*written);
    if constexpr (std::is_same_v<T, std::vector<std::string>>)
      if (const auto* one = caf::get_if<std::string>(written); one && !value) value = T{*one};
    if (value)
      into = std::move(*value);
    else
      problem_ = {errc::bad_config, key + " cannot be " + to_string(*written) + "; --help shows its type"};
    return static_cast<bool>(value);
  }

  /// The same for a value that no error may repeat.
  template <class T>
  bool take_secret(const std::string& key, T& into) {
    const bool is_taken = take(key, into);
    if (!is_taken && caf::get_if(&given_, key)) problem_.detail = key + " has the wrong type; --help shows its type";
    return is_taken;
  }

  /// Error: `bad_config` if a setting had another type.
  expected<unit> check() const { return problem_.code == errc::none ? ok() : problem_; }

private:
  const caf::settings& given_;
  error problem_;
};

/// Adds `hanse.own-peers`, and the options of the middleman, so that a program's command lines stay valid.
void add_remoting_options(caf::actor_system_config& config);

/// Applies `hanse.own-peers` and `caf.middleman.connection-timeout`. Errors: `bad_config`.
expected<unit> apply_remoting_settings(const caf::actor_system& system, node_tuning& tuning);

/// Returns the given settings of the middleman that have no effect.
std::vector<std::string> ignored_settings(const caf::actor_system& system);

} // namespace hanse::internal
