// Saves an optional field that also has a fallback. Before 0.19.3, CAF recurses without end on such a field. Later
// releases read the value of an empty optional if the fallback is not empty.
#pragma once

#include <caf/inspector_access.hpp>

#include <optional>
#include <string>

namespace hanse::internal {

template <class Optional>
struct optional_field_access : caf::optional_inspector_access<Optional> {
  template <class Inspector, class Name>
  static bool save_field(Inspector& f, Name name, Optional& x) {
    return caf::optional_inspector_access<Optional>::save_field(f, name, x);
  }

  /// A field that has its fallback is saved as absent. So an absent field cannot also mean an empty optional.
  template <class Inspector, class Name, class DiffersFromFallback, class Get>
  static bool save_field(Inspector& f, Name name, DiffersFromFallback& differs_from_fallback, Get& get) {
    if (!differs_from_fallback()) {
      Optional absent;
      return save_field(f, name, absent);
    }
    auto&& x = get();
    if (x) return save_field(f, name, caf::detail::as_mutable_ref(x));
    f.emplace_error(caf::sec::field_invariant_check_failed,
                    "the field \"" + std::string{name.data(), name.size()} +
                        "\" is empty, and would arrive as its fallback; give it a value, or remove the fallback");
    return false;
  }
};

} // namespace hanse::internal

// The constraint makes these more specialised than CAF's own.
template <class T>
  requires(true)
struct caf::inspector_access<std::optional<T>> : hanse::internal::optional_field_access<std::optional<T>> {};

#if __has_include(<caf/sum_type_access.hpp>) // CAF 0.18
template <class T>
  requires(true)
struct caf::inspector_access<caf::optional<T>> : hanse::internal::optional_field_access<caf::optional<T>> {};
#endif
