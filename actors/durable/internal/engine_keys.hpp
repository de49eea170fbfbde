// The private key of a durable engine, by which the node finds the engine's data.
#pragma once

#include "hanse/actors/node.hpp"

namespace hanse::internal {

/// Has the engines with a name and a key of their own. A value is the identity that the name would give.
inline constexpr std::string_view own_key_table = "own-keys";

/// Returns the key in `options`, or else the key that belongs to the engine's name. Errors: `bad_config` (the engine
/// would lose its data), `already_exists` (a parent has several children of that name).
expected<key_pair> key_of_durable(const node_core& core, const engine_options& options);

} // namespace hanse::internal
