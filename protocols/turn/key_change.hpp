// A change of the engines over which `engine_for` spreads a set of keys.
#pragma once

#include "hanse/crypto/identity.hpp"

#include <vector>

namespace hanse {

/// A resharding.
struct key_change {
  std::vector<identity> from; ///< the engines that have the keys
  std::vector<identity> to;   ///< the engines that shall have them

  /// Engines of `from`, and not of `to`, that are gone for good. Nobody waits for them, and their keys begin again.
  std::vector<identity> lost = {};
};

} // namespace hanse
