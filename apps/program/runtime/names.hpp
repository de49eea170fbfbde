// What a name in a command means. Anybody can take any name, so a name decides only if the choice is clear.
#pragma once

#include "hanse/program/runtime/runtime_backend.hpp"

namespace hanse::app {

/// How near a thing is to this node. An engine has the standing of its node. Programs get the numbers.
enum class standing : std::uint8_t {
  own = 0,
  member = 1, ///< of a domain that this node is in
  added = 2,  ///< by its ticket
  stranger = 3,
};

/// Returns the standing of this node and of all that it knows.
expected<std::map<identity, standing>> standings_of(runtime_backend& n, const std::vector<peer_info>& peers);
standing standing_of(const engine_info& engine, const std::map<identity, standing>& nodes);

/// Like runtime_backend::resolve, but a node and its engine of the same name mean the node.
expected<identity> resolve_node(runtime_backend& n, const std::string& text);

} // namespace hanse::app
