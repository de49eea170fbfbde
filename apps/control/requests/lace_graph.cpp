#include "hanse/control/requests/lace_graph.hpp"

#include "hanse/text/json/json_members.hpp"

namespace hanse::app {

using nlohmann::json;

json json_of(const lace_drawing& drawing, const std::function<std::string(const identity&)>& name_of) {
  auto creators = json::array();
  for (const auto& c : drawing.creators)
    creators.push_back({{"identity", c.id},
                        {"name", name_of(c.id)},
                        {"level", c.level == level_none ? json(nullptr) : json(c.level)},
                        {"forked", c.has_forked}});
  auto blocks = json::array();
  for (const auto& b : drawing.blocks) {
    blocks.push_back(HANSE_MEMBERS(b, creator, seq, height, preds, text));
    blocks.back().update(
        {{"id", to_hex(b.id.view()).substr(0, 16)}, {"is_fork", b.is_fork_block}, {"kind", to_string(b.kind)}});
  }
  return {{"creators", creators}, {"blocks", blocks}, {"left_out", drawing.left_out}};
}

} // namespace hanse::app
