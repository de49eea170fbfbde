#include "hanse/control/requests/lace_graph.hpp"

namespace hanse::app {

domain_graph_request::reply graph_of(const lace_drawing& drawing,
                                     const std::function<std::string(const identity&)>& name_of) {
  domain_graph_request::reply graph{.left_out = drawing.left_out};
  for (const auto& c : drawing.creators) {
    auto& creator =
        graph.creators.emplace_back(lace_creator{.id = c.id, .name = name_of(c.id), .forked = c.has_forked});
    if (c.level != level_none) creator.level = c.level;
  }
  for (const auto& b : drawing.blocks)
    graph.blocks.push_back({.id = to_hex(b.id.view()).substr(0, 16),
                            .kind = std::string{to_string(b.kind)},
                            .text = b.text,
                            .creator = b.creator,
                            .height = b.height,
                            .seq = b.seq,
                            .preds = b.preds,
                            .is_fork = b.is_fork_block});
  return graph;
}

} // namespace hanse::app
