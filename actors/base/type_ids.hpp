// The CAF type ids of identities, digests, error codes and capabilities, which programs share with Hanse. The ids of
// the node's own messages follow the first three (interfaces.hpp).
#pragma once

#include "hanse/actors/caf_private/type_id_range.hpp"
#include "hanse/crypto/hash.hpp"
#include "hanse/crypto/identity.hpp"

#include <caf/is_error_code_enum.hpp>
#include <caf/type_id.hpp>

#include <concepts>

CAF_BEGIN_TYPE_ID_BLOCK(hanse_types, HANSE_TYPE_ID_START)

// A compiler that finds a clash of type ids shows the next line, with its comment.
CAF_ADD_TYPE_ID(hanse_types, (hanse::errc)) // A clash? Move your ids, or build Hanse with -DHANSE_TYPE_ID_START=ID.
CAF_ADD_TYPE_ID(hanse_types, (hanse::identity))
CAF_ADD_TYPE_ID(hanse_types, (hanse::digest))

CAF_END_TYPE_ID_BLOCK(hanse_types)

CAF_ERROR_CODE_ENUM(hanse::errc)

namespace hanse {
struct eris_capability;
} // namespace hanse

// Programs may use any id after Hanse's blocks, so these cannot grow. A capability has the last of the ids that CAF
// reserves, of which CAF uses two thirds. A program may register the type itself. Its explicit specialisations then win
// over these partial ones, and its name for the type differs from this one, so that looking up that name finds the
// program's id.
template <std::same_as<hanse::eris_capability> T>
struct caf::type_id<T> {
  static constexpr type_id_t value = first_custom_type_id - 1;
  static_assert(value >= id_block::core_module::end + 40, "CAF's other modules need the ids after those of its core");
};
template <std::same_as<hanse::eris_capability> T>
struct caf::type_name<T> {
  static constexpr auto value = decltype(type_name<void>::value){"hanse::capability"};
};
