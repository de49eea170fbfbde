// Writes to CAF's table of types.
#pragma once

#include <caf/init_global_meta_objects.hpp>

#include <array>
#include <cstdio>
#include <cstdlib>
#include <string>

namespace hanse::internal {

/// Ends the program if another type has this id. CAF would do that, too, but cannot say what to do about it.
inline void check_type_id_is_free(std::size_t id, const caf::detail::meta_object& ours) {
  const auto all = caf::detail::global_meta_objects();
  if (id >= all.size() || all[id].type_name.empty() || all[id].type_name == ours.type_name) return;
  const std::string theirs{all[id].type_name.data(), all[id].type_name.size()};
  (void)std::fprintf(stderr,
                     "hanse: the type id %zu belongs to this program's %s, but Hanse needs it. Move your block of type "
                     "ids, or build Hanse with a first id above yours, such as "
                     "-DHANSE_TYPE_ID_START='caf::first_custom_type_id+5000'. Hanse uses up to 700 ids from there.\n",
                     id, theirs.c_str());
  std::abort();
}

/// caf::init_global_meta_objects finds each name by its id. Without optimisation, the linker merges the names of two
/// types that have one id, and CAF then takes the types for one. This function finds each name by its type.
template <class Block>
void register_types() {
  []<std::uint16_t... Ids>(std::integer_sequence<std::uint16_t, Ids...>) {
    const std::array<caf::detail::meta_object, sizeof...(Ids)> types{
        caf::detail::make_meta_object<caf::type_by_id_t<Ids>>(caf::type_name<caf::type_by_id_t<Ids>>::value)...};
    for (std::size_t i = 0; i < types.size(); ++i) check_type_id_is_free(Block::begin + i, types[i]);
    caf::detail::set_global_meta_objects(Block::begin, {types.data(), types.size()});
  }(caf::detail::make_type_id_sequence<Block>{});
}

/// Registers a type that is in no block. The name must outlive all actor systems.
template <class T>
void register_type(caf::type_id_t id, decltype(caf::detail::meta_object::type_name) name) {
  const auto type = caf::detail::make_meta_object<T>(name);
  caf::detail::set_global_meta_objects(id, {&type, std::size_t{1}});
}

/// CAF aborts if a module has the middleman's place and the first type id of `caf::io` is free. This fills that id.
inline void stand_in_for_io_types() {
  if (!caf::detail::global_meta_objects()[caf::detail::io_module_begin].type_name.empty()) return;
  register_type<caf::unit_t>(caf::detail::io_module_begin, "hanse::remoting");
}

} // namespace hanse::internal
