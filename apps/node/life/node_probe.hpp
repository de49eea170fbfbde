// Lets the laboratory watch and disturb a node, which knows nothing else of it.
#pragma once

#include "hanse/actors/node_parts.hpp"

namespace hanse::app {

/// It outlives the actors of its node.
class node_probe {
public:
  virtual ~node_probe() = default;

  /// May change the options, and add commands. `parts` is filled before the first request.
  virtual expected<unit> before_start(node_options& options, const node_parts& parts) = 0;
  virtual expected<unit> after_start(node& n) = 0;
  virtual void before_stop() = 0;
};

} // namespace hanse::app
