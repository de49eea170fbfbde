#include "hanse/node/commands/last_copies.hpp"

#include "hanse/node/commands/names.hpp"
#include "hanse/text/text_table.hpp"

#include <algorithm>

namespace hanse::app {

using internal::is_carried_by;

std::string shown_name_of(const node_parts& n, const identity& node) {
  if (node == n.node->id()) return "this node";
  const auto name = name_of(n, node);
  return name.empty() ? to_short_string(node) : printable(name);
}

expected<std::set<identity>> online_members(const node_parts& n, const identity& domain) {
  HANSE_TRY(const auto present, n.domains->present_of(domain));
  HANSE_TRY(const auto members, n.domains->members(present));
  std::set online{n.node->id()};
  for (const auto& m : members)
    if (m.online) online.insert(m.view.member);
  return online;
}

expected<std::vector<last_copy>> topics_with_last_copy_at(const node_parts& n, const identity& domain,
                                                          const identity& member) {
  HANSE_TRY(const auto of_domain, n.domains->report(domain));
  HANSE_TRY(const auto topics, n.topics->reports());
  HANSE_TRY(const auto online, online_members(n, domain));
  HANSE_TRY(const auto peers, n.node->peers());
  std::vector<last_copy> list;
  for (const auto& topic : topics) {
    const auto& advert = topic.info.advert.value;
    if (!is_carried_by(of_domain, advert.domain)) continue;
    const auto replica = std::ranges::find(topic.keepers, member, &topic_keeping::by);
    if (replica == topic.keepers.end()) continue;
    if (const auto risk = internal::risk_of_losing(topic, *replica, n.node->id(), online))
      list.push_back(
          {advert.topic, shown_name_of(topic), describe_risk(*risk, "the topic " + shown_name_of(topic), peers)});
  }
  return list;
}

expected<std::uint64_t> bytes_held_for(const node_parts& n, const identity& domain, const identity& member) {
  HANSE_TRY(const auto of_domain, n.domains->report(domain));
  HANSE_TRY(const auto blocks, n.blocks->report());
  std::uint64_t size = 0;
  for (const auto& d : blocks.domains) {
    if (!is_carried_by(of_domain, d.domain)) continue;
    if (const auto held = d.replicas.find(member); held != d.replicas.end()) size += held->second.bytes;
  }
  return size;
}

} // namespace hanse::app
