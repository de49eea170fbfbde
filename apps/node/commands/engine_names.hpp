// Names engines in sentences for the operator.
#pragma once

#include "hanse/actors/node_parts.hpp"

namespace hanse::app {

/// Returns an engine's name and identity, as far as the node knows them.
class engine_names {
public:
  explicit engine_names(const node_parts& n) {
    if (auto listed = n.node->engines()) known_ = *std::move(listed); // the names are only a help
  }

  std::string brief(const identity& id) const { return name_of(id) + to_short_string(id); }
  std::string with_node(const identity& id) const {
    const auto e = std::ranges::find(known_, id, &engine_info::id);
    return name_of(id) + to_string(id) + (e == known_.end() ? "" : " at the node " + to_short_string(e->node));
  }

private:
  std::string name_of(const identity& id) const {
    const auto e = std::ranges::find(known_, id, &engine_info::id);
    return e == known_.end() || e->name.empty() ? "" : e->name + ' ';
  }

  std::vector<engine_info> known_;
};

} // namespace hanse::app
