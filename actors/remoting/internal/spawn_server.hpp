// What a node offers to the peers of its own system: the actors at its ports, those in its registry, and new ones. Only
// those peers get the reference of its *spawn server*, an actor with these handlers:
//
//   (connect_atom, port that accepted the client)   -> the actor that is published there, or null, and its signatures
//   (registry_lookup_atom, name)                    -> the actor, or null
//   (spawn_atom, type, arguments, signatures)       -> the new actor
#pragma once

#include "hanse/actors/base/locks.hpp"
#include "hanse/actors/base/node_core.hpp"

namespace hanse::internal {

struct open_port {
  caf::strong_actor_ptr actor; ///< null if none is published
  std::set<std::string> signatures;
  std::vector<std::string> addresses; ///< of its listeners
};

/// Thread-safe.
class port_table {
public:
  /// Listens at `host`, or at all addresses if that is empty. Returns the port. As in CAF, a number that is open at
  /// several single addresses has one actor, the one that was published last. Errors: those of listen_tcp.
  expected<std::uint16_t> open(const node_core& core, const std::string& host, std::uint16_t port, open_port what);

  /// Closes the ports that `is_meant` chooses. Returns whether there was one.
  bool close(const node_core& core, const std::function<bool(std::uint16_t, const open_port&)>& is_meant);

  open_port at(std::uint16_t port);

  void clear();

private:
  bool collides(const std::string& address, std::uint16_t port);

  checked_mutex change_mutex_; ///< lets one `open` or `close` run at a time; the node's threads never take it
  checked_mutex mutex_;
  std::map<std::uint16_t, open_port> ports_ HANSE_GUARDED_BY(mutex_);
};

/// The spawn server ends with its node, which must have threads of its own.
caf::actor start_spawn_server(const node_core& core, std::shared_ptr<port_table> ports);

std::string tls_address_of(const std::string& host, std::uint16_t port);

} // namespace hanse::internal
