// See internal/engine_keys.hpp.
#include "hanse/actors/durable/internal/engine_keys.hpp"

#include "hanse/actors/base/node_core.hpp"
#include "hanse/actors/durable/internal/children.hpp"
#include "hanse/actors/durable/internal/copies.hpp"
#include "hanse/actors/durable/internal/durable_engines.hpp"

#include <format>

namespace hanse::internal {

/// Stored data depends on this derivation, so it must never change.
static key_pair key_of_name(const node_core& core, const engine_options& options) {
  return core.derive_key("hanse-engine-name-v1",
                         std::format("{}:{}{}", options.parent_name.size(), options.parent_name, options.name));
}

/// Refuses to start `engine` empty if `other`, which has had its name, has left data. The advice is for that case.
static expected<unit> check_leaves_no_data(const node_core& core, const engine_options& options, const identity& engine,
                                           const identity& other, std::string_view advice) {
  if (other == engine || core.durable->is_open(other)) return ok();
  HANSE_TRY(const auto is_left, has_stored_data(core, other));
  HANSE_TRY(const auto has_own, is_left ? has_stored_data(core, engine) : true);
  if (has_own) return ok();
  return error{errc::bad_config, std::format("the durable engine {} would start empty, because it has stored its data "
                                             "as {}; {}, or erase that data with erase_engine_data",
                                             options.name, to_string(other), advice)};
}

/// Notes the name of an engine that has a key of its own, so that a later start without that key finds the data. The
/// program `hanse` keeps such notes itself, for the engines of its registry.
static expected<unit> note_own_key(const node_core& core, const engine_options& options) {
  const auto engine = options.key->identity(), of_name = key_of_name(core, options).identity();
  HANSE_CHECK(check_leaves_no_data(core, options, engine, of_name, "spawn it without a key again"));
  core.durable->write(core, {{std::string{own_key_table}, to_bytes(engine.wire()), to_bytes(of_name.wire())}},
                      [](const error&) {});
  return ok();
}

static expected<unit> check_had_no_own_key(const node_core& core, const engine_options& options,
                                           const identity& engine) {
  HANSE_TRY(const auto weak, core.durable->disk());
  const auto disk = weak.lock();
  HANSE_TRY(const auto notes, disk ? disk->load(own_key_table) : errc::cancelled);
  for (const auto& note : notes)
    if (const auto other = identity::decode_unchecked(note.key); other && equal(note.value, engine.wire()))
      HANSE_CHECK(check_leaves_no_data(core, options, engine, *other, "give it its earlier key again"));
  return ok();
}

expected<key_pair> key_of_durable(const node_core& core, const engine_options& options) {
  auto* const parent = current_turn();
  const bool has_disk = core.durable->has_disk();
  const bool may_lose_data = options.may_lose_data || core.services->is_simulated();
  if (!has_disk && !may_lose_data && !parent) // a durable parent has allowed it
    return error{errc::bad_config, "a durable engine would lose its data, because its node has no disk; give the node "
                                   "a data_dir, or set may_lose_data in the engine's options"};
  if (options.key && !may_lose_data && !parent && !options.name.empty() && options.type.empty())
    HANSE_CHECK(note_own_key(core, options));
  if (options.key) return *options.key;
  if (options.name.empty() && !may_lose_data)
    return error{errc::bad_config, "a durable engine finds its data by its name or its key, and this one has neither; "
                                   "give it a name, or set may_lose_data in its options"};
  if (options.name.empty()) return new_key(core);
  if (parent) return key_of_child_called(*parent, core, options.name);
  if (!has_disk) return new_key(core); // under its last identity, it could handle a message for the second time
  auto key = key_of_name(core, options);
  HANSE_CHECK(check_node_kept_its_key(core, key.identity()));
  if (!may_lose_data) HANSE_CHECK(check_had_no_own_key(core, options, key.identity()));
  return key;
}

} // namespace hanse::internal
