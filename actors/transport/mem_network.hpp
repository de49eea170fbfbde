// Connects nodes of one process without sockets.
#pragma once

#include "hanse/actors/base/interfaces.hpp"

#include <functional>
#include <map>
#include <mutex>

namespace hanse {

/// Carries the bytes of mem:// links through a simulated network. A wire is an actor that stands in for the peer's
/// link.
class mem_wires {
public:
  virtual ~mem_wires() = default;

  /// Connects a link that dials. The link later gets its wire, or is stopped.
  virtual void dial(const std::string& from, const std::string& to, const link_actor& link) = 0;

  /// Returns where the connection of a wire comes from.
  virtual std::string source_of(const caf::strong_actor_ptr& wire) const = 0;
};

/// The network behind mem://, within one process: names and their transports. Thread-safe. Shared by its nodes.
class mem_network {
public:
  /// Errors: `already_exists`.
  expected<unit> listen(const std::string& name, transport_actor transport);
  void forget(const std::string& name);
  /// Null if no node listens there.
  transport_actor find(const std::string& name) const;

  mem_wires* wires = nullptr; ///< set it before the first node starts; null: links write to each other directly

private:
  mutable std::mutex mutex_;
  std::map<std::string, transport_actor> names_;
};

} // namespace hanse
