#include "hanse/actors/engine/engine_registry.hpp"

#include "hanse/actors/engine/internal/engine_start.hpp"

namespace hanse {

expected<unit> engine_registry::add(std::string type, factory make) {
  if (factories_.size() >= engine_types_max) return error{errc::table_full, "too many engine types"};
  if (!factories_.emplace(type, std::move(make)).second)
    return error{errc::already_exists, "an engine type called " + type + " is registered already"};
  return ok();
}

expected<unit> engine_registry::check(const std::string& type, const std::string& parameters) const {
  if (factories_.contains(type)) return checks_.contains(type) ? checks_.at(type)(parameters) : ok();
  std::string known;
  for (auto& name : types()) known += (known.empty() ? "" : ", ") + name;
  return error{errc::not_found, "no engine type is called " + type + "; there are: " + known};
}

expected<identity> engine_registry::spawn(node& n, const std::string& type, engine_options options,
                                          const std::string& parameters) const {
  options.type = type;
  // Only a type with a factory of its own lacks an interface. That factory may read or change the peers.
  if (options.shared_peers && !interfaces_.contains(type))
    options.peers = std::exchange(options.shared_peers, nullptr)->by_name;
  const engine_options named{.name = options.name, .key = options.key};
  try {
    HANSE_CHECK(check(type, parameters));
    return factories_.at(type)(n, std::move(options), parameters);
  } catch (...) {
    return internal::report_failed_start(*n.core(), named, "the engine's factory");
  }
}

std::vector<std::string> engine_registry::types() const {
  std::vector<std::string> names;
  for (auto& [name, make] : factories_) names.push_back(name);
  return names;
}

} // namespace hanse
