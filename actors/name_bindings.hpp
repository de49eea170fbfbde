// What the bare names of engines mean at a node. Any node can give its engine any name, so the node remembers which
// engine a name has meant. The bindings are stored with the node's data, and so last through restarts. Thread-safe.
#pragma once

#include "hanse/actors/node.hpp"

namespace hanse {

struct name_binding {
  identity node;
  identity engine;
  friend bool operator==(const name_binding&, const name_binding&) = default;
};

std::optional<name_binding> binding_of(node& n, const std::string& name);
void bind_name(node& n, const std::string& name, const name_binding& binding);

/// Ends the bindings to an engine, or to the engines of a node.
void unbind_names(node& n, const identity& engine_or_node);

namespace internal {
/// Reads the bindings when the node starts. Errors: the store's, and those of msgpack_reader.
expected<unit> load_name_bindings(const node_core& core);
} // namespace internal

} // namespace hanse
