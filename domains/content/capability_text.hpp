// Names stored content to an operator, by its root block.
#pragma once

#include "hanse/domains/content/eris.hpp"

namespace hanse {

/// Returns a text that every capability with this root block contains. A node does not know the whole capability.
inline std::string part_of_capability(const digest& root) {
  eris_capability any;
  any.root.reference = root;
  return to_urn(any).substr(std::string_view{"urn:eris:"}.size() + 4, 16); // four characters hold block size and level
}

} // namespace hanse
