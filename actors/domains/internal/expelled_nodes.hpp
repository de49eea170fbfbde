// The nodes that this node has expelled from a domain. The rules of its engines no longer admit them by their
// identities, although a configuration or a program may go on listing them. Not installed.
#pragma once

#include "hanse/actors/base/internal/ask.hpp"

namespace hanse::internal {

/// Reads them when the node starts, before any engine takes calls. Errors: the store's, and those of identity::decode.
inline expected<unit> load_expelled_nodes(const node_core& core) {
  HANSE_TRY(const auto rows, ask<std::vector<record>>(core, core.store, load_atom_v, std::string{expelled_table}));
  for (const auto& row : rows) {
    HANSE_TRY(const auto node, identity::decode_unchecked(row.key));
    core.services->expelled->set(node, true);
  }
  return ok();
}

/// Returns when the change is durable. Errors: the store's.
inline expected<unit> set_expelled(const node_core& core, const identity& node, bool is_expelled) {
  if (!is_expelled && !core.services->expelled->covers(node, {})) return ok();
  core.services->expelled->set(node, is_expelled);
  const record row{std::string{expelled_table}, to_bytes(node.wire()), is_expelled ? bytes{std::byte{1}} : bytes{}};
  return ask<unit>(core, core.store, write_atom_v, std::vector<record>{row});
}

} // namespace hanse::internal
