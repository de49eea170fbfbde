// The transports of one node, built-in or not, and their actors. Not installed.
#pragma once

#include "hanse/actors/transport/transport_host.hpp"

namespace hanse::internal {

using transport_list = std::vector<std::shared_ptr<basic_transport>>;

/// Ids up to this one are refused as replays, because they may have been seen before this node started. It is up to
/// replay_mark_step_us ahead of the clock at the start. Waits for the store. Errors: the store's.
expected<message_id> floor_since_start(const node_core& core);

struct node_transports {
  struct entry {
    std::shared_ptr<basic_transport> transport;
    transport_traits traits;
    caf::actor host = {}; ///< its transport_host
  };

  std::vector<entry> all;
  std::vector<transport_traits> known; ///< also of the transports that are not in use

  /// Takes `built_in`, and those transports of `options` whose schemes may be used. Lets them configure the node. In
  /// the simulator, replaces those that need a machine. Errors: those of `configure_node`; `bad_config` for a bad
  /// declaration, and for a scheme or an address that no transport serves.
  static expected<node_transports> make(const transport_list& built_in, node_options& options, node_tuning& tuning);

  void spawn_hosts(const std::shared_ptr<node_core>& core, message_id id_floor);

  /// Returns the address as others reach it. Errors: `bad_config`, and those of the transport.
  expected<std::string> listen(const node_core& core, const std::string& address) const;

  /// Starts the couriers, or the other transports. Couriers deliver at once what has waited for the node, so they start
  /// after its engines. Errors: those of the transports, node::register_service and node::register_carrier.
  expected<unit> start(node& n, bool couriers) const;

  /// Returns null if no transport in use has the scheme of this address.
  const entry* find(std::string_view address) const;

  /// Whether others can dial a link to an address.
  bool takes_links(std::string_view address) const;

  /// Whether others can use an address. The directory of a courier is only this node's business.
  bool is_public(std::string_view address) const;
};

} // namespace hanse::internal
