// Connects nodes of one process without sockets.
#pragma once

#include "hanse/actors/base/interfaces.hpp"
#include "hanse/protocols/wire/path.hpp"

#include <functional>
#include <map>
#include <mutex>
#include <set>

namespace hanse {

namespace internal {

/// A wire that has a buffer, as a socket does.
class buffered_wire {
public:
  virtual ~buffered_wire() = default;

  /// If this returns true, the wire's link gets a resume_atom when there is room again.
  virtual bool is_full() = 0;

  virtual peer_machine ask_peer_machine() = 0;
};

} // namespace internal

/// Carries links and sealed messages through a simulated network, in place of the transports that need a machine. A
/// wire is an actor that stands in for the peer's link.
class mem_wires {
public:
  virtual ~mem_wires() = default;

  /// Connects a link that dials. The link later gets its wire, or is stopped.
  virtual void dial(const std::string& from, const std::string& to, const link_actor& link) = 0;

  /// Returns where the connection of a wire comes from.
  virtual std::string source_of(const caf::strong_actor_ptr& wire) const = 0;

  /// Carries a message of a message_transport, which may take `delay_ms`, to mem_network::deliver. It may get lost.
  virtual void post(const std::string& /*from*/, const std::string& /*to*/, bytes /*sealed*/, time_ms /*delay_ms*/) {}

  /// Simulated nodes run circuits only from the start of the first node with relay settings on. That saves each node an
  /// actor in all other simulations. Set it if a node that starts earlier needs circuits.
  bool has_relays = false;
};

/// The network behind mem://, within one process: names and their transports. Thread-safe. Shared by its nodes.
class mem_network {
public:
  /// Errors: `already_exists`.
  expected<unit> listen(const std::string& name, transport_actor transport);
  void forget(const std::string& name);
  /// Null if no node listens there.
  transport_actor find(const std::string& name) const;

  /// Records the name of a node, and its actor for sealed messages or null. With `wires`, the addresses of other
  /// transports lead to that name.
  void place(const identity& node, const std::string& name, caf::strong_actor_ptr carrier);
  std::string name_of(const identity& node) const;           ///< empty if the node has never listened
  void deliver(const std::string& name, bytes sealed) const; ///< loses it if the node is down

  /// The schemes whose traffic the wires have carried, because their transports need a machine.
  std::set<std::string> stand_ins() const;
  void note_stand_in(std::string_view scheme);

  /// For tests: returns the link_actor to which a link at `from` writes instead of the link `target` at `to`. It must
  /// pass on bytes and the end. Set it before the first node starts. By default, it returns the target itself.
  using wire = std::function<caf::strong_actor_ptr(const std::string& from, const std::string& to,
                                                   const caf::strong_actor_ptr& target)>;
  wire between = [](auto&, auto&, auto& target) { return target; };

  mem_wires* wires = nullptr; ///< if set before the first node starts, it carries all links, and `between` is not used

private:
  mutable std::mutex mutex_;
  std::map<std::string, transport_actor> names_;
  std::map<identity, std::string> places_;
  std::map<std::string, caf::strong_actor_ptr> carriers_;
  std::set<std::string> stand_ins_;
};

} // namespace hanse
