// Finds the engines of a node by their names.
#include "hanse/actors/engine/internal/engine_names.hpp"

#include "hanse/actors/base/node_core.hpp"

namespace hanse::internal {

void engine_names::reserve(const std::string& name, const identity& engine) {
  const std::lock_guard guard{mutex_};
  reserved_.insert_or_assign(name, engine);
}

void engine_names::add(const node_core& core, const std::string& name, const identity& engine) {
  if (name.empty()) return;
  const std::lock_guard guard{mutex_};
  hosted_.insert_or_assign(engine, name);
  if (hosted_.size() <= 2 * swept_at_) return;
  std::erase_if(hosted_, [&core](const auto& entry) { return !core.local(entry.first); });
  swept_at_ = hosted_.size();
}

expected<identity> engine_names::find(const node_core& core, const std::string& name) const {
  const std::lock_guard guard{mutex_};
  if (const auto reserved = reserved_.find(name); reserved != reserved_.end()) return reserved->second;
  identity found;
  for (const auto& [engine, its_name] : hosted_)
    if (its_name == name && core.local(engine) && std::exchange(found, engine))
      return error{errc::bad_value, "several engines of this node are called \"" + name + "\"; rename one"};
  if (found) return found;
  return error{errc::not_found,
               "no engine of this node is called \"" + name + "\"; add it to the configuration, or start it first"};
}

} // namespace hanse::internal
