// What members of a domain exchange after joining: bodies of "hanse.domain/1.0". They carry the messages of the
// blocklace (protocols/blocklace/lace_sync.hpp). Layout: `[1, 1, domain, bin]`. This file also maps the channels of
// domain_node to their protocols.
#pragma once

#include "hanse/domains/domain_effects.hpp"

namespace hanse {

/// The protocol of the bodies below.
inline const protocol_id& domain_protocol() {
  static const protocol_id p{"hanse.domain", 1, 0};
  return p;
}

/// What a node's advert lists. Nodes of 0.10 send values with shared signatures only to a node that lists the minor
/// version 1. The bodies are those of 1.0.
inline protocol_id advertised_domain_protocol() {
  return {domain_protocol().name, 1, 1};
}

/// [1, 1, domain, body]: a message of the domain's blocklace.
struct lattice_body {
  identity domain;
  bytes body;
  friend bool operator==(const lattice_body&, const lattice_body&) = default;
};

bytes encode(const lattice_body& body);

/// Errors: those of msgpack_reader, `bad_type` (kind), `bad_version`.
expected<lattice_body> decode_lattice_body(byte_view wire);

/// [2, 1, domain, generation, [identity, …], bin, bool]: the pre-shared keys of a member that may admit, for another
/// one. Nodes of 0.10 refuse it. See domain_node_keys.cpp.
struct keys_body {
  identity domain;
  std::uint64_t generation = 0;
  std::vector<identity> expelled = {}; ///< before the newest key was made
  bytes sealed_keys = {};              ///< the text of a key file, which only the receiver can open
  bool wants_answer = false;
};

bytes encode(const keys_body& body);

/// Errors: those of decode_lattice_body.
expected<keys_body> decode_keys_body(byte_view wire);

/// The protocol that carries the bodies of a channel of domain_node between nodes.
const protocol_id& protocol_of_channel(domain_channel which);

/// Compares name and major version. Returns nothing for any other protocol.
std::optional<domain_channel> channel_of(const protocol_id& protocol);

} // namespace hanse
