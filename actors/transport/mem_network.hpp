// Connects nodes of one process without sockets.
#pragma once

#include "hanse/actors/base/interfaces.hpp"

#include <functional>
#include <map>
#include <mutex>

namespace hanse {

/// The network behind mem://, within one process: names and their transports. Thread-safe. Shared by its nodes.
class mem_network {
public:
  /// Errors: `already_exists`.
  expected<unit> listen(const std::string& name, transport_actor transport);
  void forget(const std::string& name);
  /// Null if no node listens there.
  transport_actor find(const std::string& name) const;

  /// For tests: returns the link_actor to which a link at `from` writes instead of the link `target` at `to`. It must
  /// pass on bytes and the end. Set it before the first node starts. By default, it returns the target itself.
  using wire = std::function<caf::strong_actor_ptr(const std::string& from, const std::string& to,
                                                   const caf::strong_actor_ptr& target)>;
  wire between = [](auto&, auto&, auto& target) { return target; };

private:
  mutable std::mutex mutex_;
  std::map<std::string, transport_actor> names_;
};

} // namespace hanse
