// Lets the nodes of a local network find each other. Each node announces its identity and its port to a multicast
// group. A node that hears this dials the address from which it came, so an announcement leads nowhere else. It grants
// no trust, because the link proves the identity. Layout: docs/reference/offline.md.
#pragma once

#include "hanse/actors/base/node_core.hpp"

namespace hanse::internal {

/// Announces a node and hears others, until the result is destroyed. `place` is node_options::lan, and `listening` are
/// the addresses at which the node listens. Errors: `bad_config`, `io_error`.
expected<std::shared_ptr<void>> start_lan_beacon(const std::shared_ptr<node_core>& core, const std::string& place,
                                                 const std::vector<std::string>& listening);

/// Lets a node listen at the addresses that `place` names, if others could not dial it otherwise.
void add_lan_listeners(const std::string& place, std::vector<std::string>& listen);

} // namespace hanse::internal
