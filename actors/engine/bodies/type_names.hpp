// Types by their names. CAF's type ids differ between programs, so only names travel.
#pragma once

#include "hanse/actors/caf_private/internal/message_layout.hpp"
#include "hanse/crypto/error.hpp"

#include <caf/error.hpp>
#include <caf/type_id_list.hpp>

#include <cstddef>
#include <span>
#include <vector>

namespace hanse::internal {

/// Lists of types that other nodes have named. CAF never frees such a list, so they are charged to those nodes,
/// except to own peers.
inline constexpr std::size_t named_type_lists_max = 1 << 20; ///< types in all lists of a process

/// The name of a type without its namespaces and a trailing "_atom".
std::string_view short_name(std::string_view name);

/// The names of these types, with `separator` between them.
std::string names_of(caf::type_id_list types, std::string_view separator);

/// Errors: `schema_mismatch` if this program has not registered the type.
expected<caf::type_id_t> type_named(std::string_view name);

/// Returns a list that lives as long as the process. Errors: `table_full`.
expected<caf::type_id_list> keep_types(std::span<const caf::type_id_t> types);

/// Reads the `types` of a call_header. Errors: those above.
expected<caf::type_id_list> types_named(std::string_view names);

/// Registers CAF's own types unless the program has done that. A program without an actor system need not, but CAF
/// crashes without them when an `inspect` reports an error.
void ensure_caf_types();

/// Returns the text of an error that an `inspect` has reported, also if its category is not registered.
std::string text_of_refusal(const caf::error& why);

/// Returns the name of a variant's alternative. Errors: `schema_mismatch` if this program has not registered the type.
expected<std::string_view> name_of_alternative(caf::type_id_t type);

/// A default-constructed value of a registered type.
class any_value {
public:
  explicit any_value(const type_functions& type)
      : type_(type), memory_(type.padded_size / sizeof(std::max_align_t) + 1) {
    type_.default_construct(get());
  }
  ~any_value() { type_.destroy(get()); }
  any_value(const any_value&) = delete;
  any_value& operator=(const any_value&) = delete;

  void* get() noexcept { return memory_.data(); }

private:
  const type_functions& type_;
  std::vector<std::max_align_t> memory_;
};

} // namespace hanse::internal
