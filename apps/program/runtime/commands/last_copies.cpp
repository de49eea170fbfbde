#include "hanse/program/runtime/commands/last_copies.hpp"

#include <algorithm>

namespace hanse::app {

std::string shown_name_of(const topic_report& topic) {
  const auto& advert = topic.info.advert.value;
  return advert.name.empty() ? to_short_string(advert.topic) : advert.name;
}

bool has_last_copy(const topic_report& topic, const topic_keeping& keeper, const identity& self) {
  const bool is_whole_here = topic.archive && !topic.is_copying && topic.archive->lost == 0;
  return std::ranges::none_of(topic.keepers, [&](const topic_keeping& other) {
    const bool keeps_as_much = other.retention.age_ms >= keeper.retention.age_ms &&
                               other.retention.size_bytes >= keeper.retention.size_bytes &&
                               (other.has_disk || !keeper.has_disk);
    return other.by != keeper.by && keeps_as_much && (other.by != self || is_whole_here);
  });
}

expected<nlohmann::json> topics_with_last_copy_at(const node_parts& n, const identity& domain, const identity& member) {
  HANSE_TRY(const auto of_domain, n.domains->report(domain));
  HANSE_TRY(const auto topics, n.topics->reports());
  auto list = nlohmann::json::array();
  for (const auto& topic : topics) {
    const auto& advert = topic.info.advert.value;
    if (advert.domain != domain && std::ranges::count(of_domain.predecessors, advert.domain) == 0) continue;
    const auto keeper = std::ranges::find(topic.keepers, member, &topic_keeping::by);
    if (keeper != topic.keepers.end() && has_last_copy(topic, *keeper, n.node->id()))
      list.push_back({{"topic", to_string(advert.topic)}, {"name", shown_name_of(topic)}});
  }
  return list;
}

} // namespace hanse::app
