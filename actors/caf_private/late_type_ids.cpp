// See late_type_ids.hpp.
#include "hanse/actors/caf_private/late_type_ids.hpp"

#include "hanse/actors/caf_private/type_id_range.hpp"

#include <algorithm>
#include <stdexcept>

namespace hanse::internal {
namespace {

/// Late types first take the end of Hanse's own range of ids, which no block of a program may use.
constexpr std::size_t own_range_end = HANSE_TYPE_ID_START + 700;
constexpr std::size_t own_range_late = 500;

/// Returns the highest free id below `end`, among `count` ids. Returns 0 if there is none.
std::size_t free_id_below(std::size_t end, std::size_t count) {
  if (caf::detail::global_meta_objects().size() < end) caf::detail::resize_global_meta_objects(end);
  const auto all = caf::detail::global_meta_objects();
  for (auto id = end - 1; id >= end - count; --id)
    if (all[id].type_name.empty()) return id;
  return 0;
}

} // namespace

caf::type_id_t take_type_id(const caf::detail::meta_object& type) {
  const auto all = caf::detail::global_meta_objects();
  const auto is_same = [&](const auto& other) { return other.type_name == type.type_name && other.save == type.save; };
  if (const auto same = std::ranges::find_if(all, is_same); same != all.end())
    return static_cast<caf::type_id_t>(same - all.begin());
  auto id = free_id_below(own_range_end, own_range_late);
  if (id == 0) id = free_id_below(caf::invalid_type_id, caf::invalid_type_id - own_range_end); // the table takes 5 MiB
  if (id == 0) throw std::length_error{"hanse: the program and its plug-ins have more types than CAF has ids"};
  caf::detail::set_global_meta_objects(static_cast<caf::type_id_t>(id), {&type, std::size_t{1}});
  return static_cast<caf::type_id_t>(id);
}

} // namespace hanse::internal
