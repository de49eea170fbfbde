// The engines of one node by their names, for engine_context::local.
#pragma once

#include "hanse/crypto/identity.hpp"

#include <map>
#include <mutex>

namespace hanse {
struct node_core;
} // namespace hanse

namespace hanse::internal {

/// Thread-safe.
class engine_names {
public:
  /// Gives the name to an engine of the configuration, which may start later. No other engine can take it away.
  void reserve(const std::string& name, const identity& engine);

  /// Notes the name of an engine that `core` has begun to host.
  void add(const node_core& core, const std::string& name, const identity& engine);

  /// Errors: `not_found`, `bad_value` (several running engines have this name).
  expected<identity> find(const node_core& core, const std::string& name) const;

private:
  mutable std::mutex mutex_;
  std::map<std::string, identity> reserved_;
  std::map<identity, std::string> hosted_; ///< also some that have ended
  std::size_t swept_at_ = 0;               ///< the size of `hosted_` after the last sweep
};

} // namespace hanse::internal
