// See internal/last_copies.hpp.
#include "hanse/actors/parts/internal/last_copies.hpp"

#include "hanse/actors/blocks/block_shell.hpp"
#include "hanse/domains/content/capability_text.hpp"

#include <algorithm>
#include <format>

namespace hanse::internal {

std::string shown_names_of(const std::vector<identity>& nodes, const std::vector<peer_info>& peers) {
  std::string names;
  for (const auto& node : nodes) {
    const auto peer = std::ranges::find(peers, node, &peer_info::id);
    names +=
        (names.empty() ? "" : ", ") + (peer == peers.end() || peer->name.empty() ? to_short_string(node) : peer->name);
  }
  return names;
}

bool is_carried_by(const domain_report& domain, const identity& of) {
  return of == domain.domain || std::ranges::count(domain.predecessors, of) != 0;
}

std::string shown_name_of(const topic_report& topic) {
  const auto& advert = topic.info.advert.value;
  return advert.name.empty() ? to_short_string(advert.topic) : advert.name;
}

std::vector<peer_info> custodians_among(std::vector<domain_member> members, const std::vector<peer_info>& peers) {
  std::ranges::stable_partition(members, &domain_member::online);
  std::vector<peer_info> custodians;
  for (const auto& m : members)
    if (const auto peer = std::ranges::find(peers, m.view.member, &peer_info::id);
        peer != peers.end() && has_lasting_disk(*peer))
      custodians.push_back(*peer);
  return custodians;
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

std::string describe_risk(const log_risk& risk, const std::string& topic, const std::vector<peer_info>& peers) {
  if (risk.others.empty()) return "has the only full log of " + topic;
  return std::format("may have the only full log of {}: it is not known here whether {} has caught up{}", topic,
                     shown_names_of(risk.others, peers),
                     risk.offline.empty() ? "" : " (offline: " + shown_names_of(risk.offline, peers) + ")");
}

std::string unreplicated_puts(const block_domain_report& blocks, const domain_report& domain) {
  std::string named;
  for (const auto& root : blocks.unreplicated) // every member keeps the archive of a checkpoint as its own put
    if (root != domain.checkpoint.archive_root) named += (named.empty() ? "" : ", ") + part_of_capability(root);
  return named;
}

} // namespace hanse::internal
