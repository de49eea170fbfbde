// The configuration of a node, for node::start. The program `hanse` reads its config.json into the same type, where
// the keys have the same names (docs/reference/configuration.md). It does not need CAF.
#pragma once

#include "hanse/actors/base/log.hpp"
#include "hanse/crypto/keys.hpp"
#include "hanse/crypto/signatures/composite.hpp"
#include "hanse/protocols/routing/caller_set.hpp"
#include "hanse/protocols/routing/routing_policy.hpp"
#include "hanse/protocols/wire/protocol_id.hpp"

#include <map>
#include <optional>

namespace hanse {

class basic_transport;
class mem_network;
class node;
struct node_tuning;
struct part_options;

/// What a node relays for others, and which nodes relay for it.
struct relay_settings {
  bool forwards = false;                 ///< whether it is a relay for others
  std::vector<identity> through = {};    ///< like `tickets`, for relays whose addresses the node learns otherwise
  std::vector<std::string> tickets = {}; ///< of the relays of this node, if others cannot dial it; at most three
  std::size_t bytes_per_second = 16 * 1024 * 1024;        ///< the rate of the circuits from one neighbour
  std::size_t bytes_per_second_in_all = 32 * 1024 * 1024; ///< likewise, for all neighbours together
  /// Whether a relay also forwards between two strangers. Otherwise, one end must be established: a node that the relay
  /// has added or trusts, or a member of one of its domains.
  bool serves_strangers = false;
};

/// For the directory "spool:///…" in `listen`, whose bundles of messages somebody carries from and to other nodes.
struct spool_settings {
  std::uint32_t life_s = 604'800; ///< of bundles with one-way messages
  std::uint32_t scan_ms = 2'000;  ///< between two scans of the directory
};

/// How much content a node stores for its domains.
struct content_settings {
  std::uint64_t quota_bytes = 16ull << 30;       ///< for each domain that is not in `quotas`
  std::map<identity, std::uint64_t> quotas = {}; ///< by domain, in bytes; 0: store nothing
};

/// The limits of a node's links and queues.
struct limit_settings {
  std::uint64_t handshakes = 64; ///< under way at once
  std::uint64_t handshake_timeout_ms = 10'000;
  std::uint64_t links = 4096;            ///< handshakes included
  std::uint64_t idle_close_ms = 300'000; ///< a link that is not permanent is closed after this time without messages
  std::uint64_t heartbeat_ms = 5'000;    ///< silence before a ping; a link ends after three times as long
  std::uint64_t queue_messages = 4096;   ///< that wait for one peer
  std::uint64_t queue_bytes = 16 << 20;  ///< that wait for one peer
  std::uint64_t flooded_nodes = 256;     ///< up to so many nodes pass on all adverts; a larger network looks them up
  std::uint64_t memory_bytes = 0;        ///< the node sizes its tables and queues for so much memory; 0: no bound
  bool is_memory_inferred = false;       ///< nobody has chosen that bound, so it shrinks queues, and not messages
};

struct node_options {
  std::optional<key_pair> key = {}; ///< the node's identity; none: a new one, which is kept in `data_dir`
  std::string name = {};            ///< for people, at most 64 bytes
  std::string data_dir = {};        ///< for durable state, created if necessary; empty: state ends with the node
  /// "tls://127.0.0.1:0", "unix:///path", "dtls://127.0.0.1:0", one "spool:///directory", "mem://name"
  std::vector<std::string> listen = {};
  std::vector<std::string> advertise = {};     ///< empty: the addresses in `listen`
  std::vector<std::string> advertise_too = {}; ///< more ways to this node
  std::optional<bool> allow_private = {}; ///< dial private and loopback addresses that others advertised; none: only if
                                          ///< this node has no other addresses
  std::map<identity, std::uint8_t> trust = {}; ///< from 0 (banned) to 255; others have 128
  composite_table groups = {};
  std::vector<protocol_id> speaks = {};     ///< protocols of services that will be registered, for the node's advert
  std::shared_ptr<mem_network> memory = {}; ///< for mem://
  log_level log = log_level::warning;
  log_sink sink = {}; ///< empty: logfmt to standard error
  /// The store or one of the node's actors has failed, so stop the node. Called from any thread; it must not wait.
  std::function<void(const error&)> on_fatal = {};
  std::shared_ptr<const node_tuning> tuning = {}; ///< rarely needed settings: see base/node_core.hpp
  std::vector<std::string> peers = {};            ///< tickets of nodes to add
  std::vector<identity> permanent_links = {};     ///< nodes to which a link is always kept
  relay_settings relay = {};
  spool_settings spool = {};
  /// The ways that the node may use. With "dtls", it sends datagrams even if `listen` has no such address.
  std::vector<std::string> schemes = {"tls", "unix", "spool", "circuit", "punch"};
  limit_settings limits = {};
  content_settings blocks = {};
  /// Your own protocols for domains, topics and content (node_parts.hpp). If set, these parts start with the node.
  /// Otherwise they start with its first domain.
  std::shared_ptr<const part_options> parts = {};
  /// Called as soon as the node listens, before it reads its spool or continues in its domains. Spawn the engines here
  /// that others call at once. Its error is that of node::start.
  std::function<expected<unit>(node&)> on_start = {};
  /// Transports of your own (transport/transport.hpp). If you set `schemes`, add their schemes there.
  std::vector<std::shared_ptr<basic_transport>> transports = {};
  routing_policies routing = {}; ///< a policy that has only a name comes from a plug-in
  /// Whether the reliable messages of this node's engines keep their order behind those that other nodes have named.
  /// Turn it off among replicas that may lie, because a named message that never comes holds up the later ones.
  bool order_through_others = true;
  /// Lets the nodes of a local network find each other: "auto" for all interfaces, or the IPv4 address of one, each
  /// with or without ":PORT". Without `listen`, the node then listens at all its addresses. Empty: off.
  std::string lan = {};
  /// Who may call an engine that has no `callers`. None: the members of the domains that the engine serves, or the
  /// added peers if it serves none.
  std::optional<caller_set> default_callers = {};

  /// Returns the addresses in `listen` that have this scheme, such as "spool".
  std::vector<std::string> listen_at(std::string_view scheme) const {
    std::vector<std::string> found;
    for (const auto& address : listen)
      if (address.starts_with(scheme) && address.compare(scheme.size(), 3, "://") == 0) found.push_back(address);
    return found;
  }
};

} // namespace hanse
