// The fields of a stored value that its type does not know. engine/internal/body_loader.hpp finds and keeps them.
#pragma once

#include "hanse/crypto/bytes.hpp"

#include <vector>

namespace hanse::internal {

/// The structs of a stored value in which a later version has added fields.
struct unknown_fields {
  std::vector<std::vector<std::size_t>> paths; ///< the places of the fields that lead to each struct
  bool can_be_kept = true; ///< false if a struct is in a list or a variant, where its place says nothing about it
};

} // namespace hanse::internal
