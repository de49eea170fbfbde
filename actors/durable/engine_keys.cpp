// See internal/engine_keys.hpp.
#include "hanse/actors/durable/internal/engine_keys.hpp"

#include "hanse/actors/base/node_core.hpp"
#include "hanse/actors/durable/internal/children.hpp"
#include "hanse/actors/turns/internal/copies.hpp"
#include "hanse/actors/turns/internal/durable_engines.hpp"

#include <format>

namespace hanse::internal {

/// Stored data depends on this derivation, so it must never change.
static key_pair key_of_name(const node_core& core, const engine_options& options) {
  return core.derive_key("hanse-engine-name-v1",
                         std::format("{}:{}{}", options.parent_name.size(), options.parent_name, options.name));
}

expected<key_pair> key_of_durable(const node_core& core, const engine_options& options) {
  auto* const parent = durable_engine::current();
  const bool has_disk = core.durable->has_disk();
  const bool may_lose_data = options.may_lose_data || core.services->is_simulated();
  if (!has_disk && !may_lose_data && !parent) // a durable parent has allowed it
    return error{errc::bad_config, "a durable engine would lose its data, because its node has no disk; give the node "
                                   "a data_dir, or set may_lose_data in the engine's options"};
  if (options.key) return *options.key;
  if (options.name.empty() && !may_lose_data)
    return error{errc::bad_config, "a durable engine finds its data by its name or its key, and this one has neither; "
                                   "give it a name, or set may_lose_data in its options"};
  if (options.name.empty()) return new_key(core);
  if (parent) return key_of_child_called(*parent, core, options.name);
  if (!has_disk) return new_key(core); // under its last identity, it could handle a message for the second time
  auto key = key_of_name(core, options);
  HANSE_CHECK(check_node_kept_its_key(core, key.identity()));
  return key;
}

} // namespace hanse::internal
