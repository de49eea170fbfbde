// CAF 1.0 checks the handlers of a typed actor in a time that doubles with each handler, so our router would never
// compile. This replaces the template at fault for long lists. CAF 1.1 has mended it.
#pragma once

#include <caf/config.hpp>

#if defined(CAF_VERSION_MAJOR) && CAF_VERSION_MAJOR == 1 && CAF_VERSION_MINOR == 0
#include <caf/detail/type_list.hpp>

#include <type_traits>

namespace hanse::internal {

template <class Rest, class Removed, class Kept = caf::type_list<>>
struct list_without {
  using type = Kept;
};

template <class T, class... Ts, class Removed, class... Kept>
struct list_without<caf::type_list<T, Ts...>, Removed, caf::type_list<Kept...>>
    : list_without<
          caf::type_list<Ts...>, Removed,
          std::conditional_t<std::is_same_v<T, Removed>, caf::type_list<Kept...>, caf::type_list<Kept..., T>>> {};

} // namespace hanse::internal

namespace caf::detail {

template <class... Ts, class T>
  requires(sizeof...(Ts) > 8)
struct tl_remove<type_list<Ts...>, T> : hanse::internal::list_without<type_list<Ts...>, T> {};

} // namespace caf::detail
#endif
