// See type_names.hpp.
#include "hanse/actors/engine/bodies/type_names.hpp"

#include "hanse/actors/base/locks.hpp"
#include "hanse/actors/engine/bodies/handle_scope.hpp"
#include "hanse/protocols/wire/quota.hpp"

#include <caf/init_global_meta_objects.hpp>

#include <set>
#include <unordered_map>

namespace hanse::internal {

std::string_view short_name(std::string_view name) {
  if (name.ends_with("_atom")) name.remove_suffix(5);
  if (const auto colon = name.rfind(':'); colon != name.npos) name.remove_prefix(colon + 1);
  return name;
}

std::string names_of(caf::type_id_list types, std::string_view separator) {
  std::string names;
  for (const auto type : types) {
    if (!names.empty()) names += separator;
    names += compat::type_name(type);
  }
  return names;
}

void ensure_caf_types() {
  [[maybe_unused]] static const bool once = [] {
    if (!functions_of(caf::type_id_v<caf::sec>)) caf::core::init_global_meta_objects();
    return true;
  }();
}

std::string text_of_refusal(const caf::error& why) {
  if (!why || functions_of(why.category())) return to_string(why);
  const auto code = "error " + std::to_string(why.code());
  return why.context().empty() ? code : code + ", " + to_string(why.context());
}

expected<std::string_view> name_of_alternative(caf::type_id_t type) {
  if (functions_of(type)) return compat::type_name(type);
  return error{errc::schema_mismatch, "a variant has the type id " + std::to_string(type) +
                                          ", which is not registered; call init_global_meta_objects for its block"};
}

expected<caf::type_id_t> type_named(std::string_view name) {
  thread_local std::unordered_map<std::string_view, caf::type_id_t> found; // CAF would compare all names
  if (const auto known = found.find(name); known != found.end()) return known->second;
  const auto type = caf::query_type_id({name.data(), name.size()});
  if (name.empty() || !functions_of(type))
    return error{errc::schema_mismatch, "this program has no type \"" + std::string{name.substr(0, 100)} + '"'};
  found.emplace(compat::type_name(type), type);
  return type;
}

expected<caf::type_id_list> keep_types(std::span<const caf::type_id_t> types) {
  struct kept_lists {
    checked_mutex mutex;
    /// Each begins with its length, as CAF wants it.
    std::set<std::vector<caf::type_id_t>> lists HANSE_GUARDED_BY(mutex);
    quota<> shares HANSE_GUARDED_BY(mutex){named_type_lists_max};
  };
  static auto& kept = *new kept_lists; // messages may outlive static objects
  std::vector list{static_cast<caf::type_id_t>(types.size())};
  list.insert(list.end(), types.begin(), types.end());
  const mutex_lock guard{kept.mutex};
  auto known = kept.lists.find(list);
  if (known == kept.lists.end()) {
    const auto* scope = handle_scope::now;
    const bool is_established = !scope || scope->is_peer_established();
    if (!is_scope_of_own_peer() && !kept.shares.take(scope ? scope->peer : identity{}, list.size(), is_established))
      return error{errc::table_full, "its node has sent too many different lists of types"};
    known = kept.lists.insert(std::move(list)).first;
  }
  return caf::type_id_list{known->data()};
}

expected<caf::type_id_list> types_named(std::string_view names) {
  std::vector<caf::type_id_t> types;
  while (!names.empty()) {
    const auto name = names.substr(0, names.find(';'));
    HANSE_TRY(const auto type, type_named(name));
    types.push_back(type);
    names.remove_prefix(std::min(names.size(), name.size() + 1));
  }
  return keep_types(types);
}

} // namespace hanse::internal
