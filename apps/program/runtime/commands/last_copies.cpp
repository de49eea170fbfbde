#include "hanse/program/runtime/commands/last_copies.hpp"

#include "hanse/common/base/text_table.hpp"
#include "hanse/program/runtime/commands/names.hpp"

#include <algorithm>

namespace hanse::app {

namespace {

constexpr std::uint32_t blocks_listed_at_once = 1024;

std::string shown_names_of(const node_parts& n, const std::vector<identity>& nodes) {
  std::string names;
  for (const auto& node : nodes) names += (names.empty() ? "" : ", ") + shown_name_of(n, node);
  return names;
}

} // namespace

std::string shown_name_of(const node_parts& n, const identity& node) {
  if (node == n.node->id()) return "this node";
  const auto name = name_of(n, node);
  return name.empty() ? to_short_string(node) : printable(name);
}

std::string shown_name_of(const topic_report& topic) {
  const auto& advert = topic.info.advert.value;
  return advert.name.empty() ? to_short_string(advert.topic) : advert.name;
}

std::optional<log_risk> risk_of_losing(const topic_report& topic, const topic_keeping& replica, const identity& self,
                                       const std::set<identity>& online) {
  if (is_automatic(replica.retention)) return std::nullopt; // only its own subscribers need its log
  const bool is_whole_here = topic.archive && !topic.is_copying && topic.archive->lost == 0;
  log_risk risk;
  for (const auto& other : topic.keepers) {
    const bool keeps_as_much = !is_automatic(other.retention) && other.retention.age_ms >= replica.retention.age_ms &&
                               other.retention.size_bytes >= replica.retention.size_bytes &&
                               (other.has_disk || !replica.has_disk);
    if (other.by == replica.by || !keeps_as_much || (other.by == self && !is_whole_here)) continue;
    if (other.by == self && online.contains(replica.by)) return std::nullopt;
    risk.others.push_back(other.by);
  }
  if (risk.others.empty()) return risk;
  if (!online.contains(replica.by))
    risk.offline = {replica.by};
  else if (std::ranges::none_of(risk.others, [&online](const identity& other) { return online.contains(other); }))
    risk.offline = risk.others;
  return risk;
}

std::string describe(const node_parts& n, const log_risk& risk, const std::string& topic) {
  if (risk.others.empty()) return "has the only full log of " + topic;
  return "may have the only full log of " + topic + ": it is not known here whether " + shown_names_of(n, risk.others) +
         " has caught up" + (risk.offline.empty() ? "" : " (offline: " + shown_names_of(n, risk.offline) + ")");
}

expected<std::set<identity>> online_members(const node_parts& n, const identity& domain) {
  HANSE_TRY(const auto present, n.domains->present_of(domain));
  HANSE_TRY(const auto members, n.domains->members(present));
  std::set online{n.node->id()};
  for (const auto& m : members)
    if (m.online) online.insert(m.view.member);
  return online;
}

expected<nlohmann::json> topics_with_last_copy_at(const node_parts& n, const identity& domain, const identity& member) {
  HANSE_TRY(const auto of_domain, n.domains->report(domain));
  HANSE_TRY(const auto topics, n.topics->reports());
  HANSE_TRY(const auto online, online_members(n, domain));
  auto list = nlohmann::json::array();
  for (const auto& topic : topics) {
    const auto& advert = topic.info.advert.value;
    if (advert.domain != domain && std::ranges::count(of_domain.predecessors, advert.domain) == 0) continue;
    const auto replica = std::ranges::find(topic.keepers, member, &topic_keeping::by);
    if (replica == topic.keepers.end()) continue;
    if (const auto risk = risk_of_losing(topic, *replica, n.node->id(), online))
      list.push_back({{"topic", to_string(advert.topic)},
                      {"name", shown_name_of(topic)},
                      {"says", describe(n, *risk, "the topic " + shown_name_of(topic))}});
  }
  return list;
}

expected<std::uint64_t> bytes_held_for(const node_parts& n, const identity& domain, const identity& member) {
  HANSE_TRY(const auto of_domain, n.domains->report(domain));
  HANSE_TRY(const auto blocks, n.blocks->report());
  std::uint64_t size = 0;
  for (const auto& d : blocks.domains) {
    if (d.domain != domain && std::ranges::count(of_domain.predecessors, d.domain) == 0) continue;
    if (const auto held = d.replicas.find(member); held != d.replicas.end()) size += held->second.bytes;
  }
  return size;
}

expected<std::set<identity>> former_members_with_replicas(const node_parts& n, const block_domain_report& blocks) {
  std::set<identity> former, found;
  if (blocks.replicas.empty()) return found;
  const auto present = n.domains->present_of(blocks.domain);
  const auto domain = present ? n.domains->report(*present) : present.error();
  if (!domain || (domain->role != domain_role::member && domain->role != domain_role::expelled)) return found;
  HANSE_TRY(const auto members, n.domains->members(*present));
  for (const auto& [member, usage] : blocks.replicas) former.insert(member);
  for (const auto& m : members) former.erase(m.view.member);
  for (const auto& member : domain->erased_members) former.erase(member); // their replicas are about to end
  const auto is_put = [&](const block_lease& lease) {
    return lease.holder.domain == blocks.domain && lease.until == lease_forever &&
           !former.contains(lease.holder.member);
  };
  for (digest after; found.size() < former.size();) {
    HANSE_TRY(const auto page, n.blocks->list(after, blocks_listed_at_once));
    if (page.empty()) break;
    after = page.back().info.name;
    for (const auto& block : page) {
      if (std::ranges::any_of(block.leases, is_put)) continue;
      for (const auto& lease : block.leases)
        if (lease.holder.domain == blocks.domain && former.contains(lease.holder.member))
          found.insert(lease.holder.member);
    }
  }
  return found;
}

std::string part_of_capability(const digest& root) {
  eris_capability any;
  any.root.reference = root;
  return to_urn(any).substr(std::string_view{"urn:eris:"}.size() + 4, 16); // four characters hold block size and level
}

} // namespace hanse::app
