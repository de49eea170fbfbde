// A record is [node, engine], and its key is the name. Writes leave under the lock, so that they keep their order.
#include "hanse/actors/name_bindings.hpp"

#include "hanse/actors/base/internal/ask.hpp"
#include "hanse/actors/engine/internal/engine_catalog.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"

namespace hanse {

namespace {

const std::string name_binding_table = "names";

void write_name_binding(const node_core& core, const std::string& name, bytes value) {
  compat::anon_send(core.store, write_atom_v,
                    std::vector<record>{{name_binding_table, to_bytes(as_byte_view(name)), std::move(value)}});
}

} // namespace

expected<unit> internal::load_name_bindings(const node_core& core) {
  HANSE_TRY(const auto records, ask<std::vector<record>>(core, core.store, load_atom_v, name_binding_table));
  const internal::mutex_lock guard{core.catalog->bindings_mutex};
  for (const auto& r : records) {
    auto& binding = core.catalog->bindings[std::string{as_text(r.key)}];
    msgpack_reader in{r.value};
    read_array(in, binding.node, binding.engine);
    HANSE_CHECK(in.finish());
  }
  return ok();
}

std::optional<name_binding> binding_of(node& n, const std::string& name) {
  auto& catalog = *n.core()->catalog;
  const internal::mutex_lock guard{catalog.bindings_mutex};
  const auto found = catalog.bindings.find(name);
  return found == catalog.bindings.end() ? std::nullopt : std::optional{found->second};
}

void bind_name(node& n, const std::string& name, const name_binding& binding) {
  if (name.empty()) return;
  auto& catalog = *n.core()->catalog;
  const internal::mutex_lock guard{catalog.bindings_mutex};
  if (std::exchange(catalog.bindings[name], binding) != binding)
    write_name_binding(*n.core(), name, internal::encode_array(binding.node, binding.engine));
}

void unbind_names(node& n, const identity& engine_or_node) {
  auto& catalog = *n.core()->catalog;
  const internal::mutex_lock guard{catalog.bindings_mutex};
  std::erase_if(catalog.bindings, [&](const auto& bound) {
    const bool ends = bound.second.node == engine_or_node || bound.second.engine == engine_or_node;
    if (ends) write_name_binding(*n.core(), bound.first, {});
    return ends;
  });
}

} // namespace hanse
