#include "hanse/node/commands/rule_entries.hpp"

#include "hanse/actors/operation.hpp"

namespace hanse::app {

expected<std::set<std::pair<identity, std::string>>> rules_that_list(const node_parts& n, const node_config& config,
                                                                     const std::set<identity>& nodes) {
  std::set<std::pair<identity, std::string>> found;
  if (nodes.empty()) return found;
  const auto look_into = [&](const std::vector<identity>& listed, const std::string& rule, bool is_default) {
    for (const auto& id : listed) {
      const auto node = operate::host_of(*n.node, id);
      if (nodes.contains(node) && !(is_default && operate::has_forgotten(*n.node, node))) found.emplace(node, rule);
    }
  };
  HANSE_TRY(const auto engines, n.node->local_engines());
  for (const auto& e : engines)
    if (e.access)
      look_into(e.access->individuals(), "the rule of " + (e.name.empty() ? to_string(e.id) : e.name),
                !e.access->has_callers());
  if (config.default_callers) look_into(config.default_callers->identities, "the setting default_callers", true);
  return found;
}

} // namespace hanse::app
