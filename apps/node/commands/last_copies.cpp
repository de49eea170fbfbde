#include "hanse/node/commands/last_copies.hpp"

#include "hanse/node/commands/names.hpp"
#include "hanse/text/text_table.hpp"

#include <algorithm>
#include <thread>
#include <utility>

namespace hanse::app {

namespace {

constexpr std::uint32_t blocks_listed_at_once = 1024;
constexpr std::chrono::seconds confirmation_silence_max{5}; ///< less: a log replica that is only slow counts as absent
constexpr std::chrono::milliseconds confirmation_poll_pause{50};

/// Whether a topic or a file of the domain `of` goes with `domain`, because that is the same one or its heir.
bool is_carried_by(const domain_report& domain, const identity& of) {
  return of == domain.domain || std::ranges::count(domain.predecessors, of) != 0;
}

/// Whether other members would miss this node. What an inherited domain has goes on in its heir.
bool is_shared(const domain_report& domain) {
  return domain.role == domain_role::member && !domain.heir && domain.members > 1;
}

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

expected<std::vector<last_copy>> topics_with_last_copy_at(const node_parts& n, const identity& domain,
                                                          const identity& member) {
  HANSE_TRY(const auto of_domain, n.domains->report(domain));
  HANSE_TRY(const auto topics, n.topics->reports());
  HANSE_TRY(const auto online, online_members(n, domain));
  std::vector<last_copy> list;
  for (const auto& topic : topics) {
    const auto& advert = topic.info.advert.value;
    if (!is_carried_by(of_domain, advert.domain)) continue;
    const auto replica = std::ranges::find(topic.keepers, member, &topic_keeping::by);
    if (replica == topic.keepers.end()) continue;
    if (const auto risk = risk_of_losing(topic, *replica, n.node->id(), online))
      list.push_back({advert.topic, shown_name_of(topic), describe(n, *risk, "the topic " + shown_name_of(topic))});
  }
  return list;
}

expected<std::vector<std::string>> events_only_here(const node_parts& n, const domain_report& domain,
                                                    std::chrono::steady_clock::time_point end) {
  if (!is_shared(domain)) return std::vector<std::string>{};
  const auto& self = n.node->id();
  HANSE_TRY(const auto online, online_members(n, domain.domain));
  std::uint64_t awaited_before = 0;
  for (auto until = end;; std::this_thread::sleep_for(confirmation_poll_pause)) {
    HANSE_TRY(const auto topics, n.topics->reports());
    std::vector<std::string> found;
    std::uint64_t awaited = 0;
    for (const auto& topic : topics) {
      if (!is_carried_by(domain, topic.info.advert.value.domain)) continue;
      const auto name = "the topic " + shown_name_of(topic);
      std::vector<identity> others;
      for (const auto& replica : topic.keepers) {
        if (replica.by != self) others.push_back(replica.by);
        if (replica.by != self || !topic.archive || topic.archive->events == 0) continue;
        // Replicas that are online catch up, as `doctor` assumes.
        const auto risk = risk_of_losing(topic, replica, self, online);
        if (risk && (risk->others.empty() || !risk->offline.empty()))
          found.push_back("this node " + describe(n, *risk, name));
      }
      if (topic.unconfirmed_events == 0 || others.empty()) continue;
      found.push_back("this node has published " + std::to_string(topic.unconfirmed_events) + " events in " + name +
                      " that wait for its log replicas or durable subscribers at " + shown_names_of(n, others));
      if (std::ranges::any_of(others, [&online](const identity& other) { return online.contains(other); }))
        awaited += topic.unconfirmed_events;
    }
    const auto now = std::chrono::steady_clock::now();
    if (std::exchange(awaited_before, awaited) != awaited) until = std::min(end, now + confirmation_silence_max);
    if (awaited == 0 || now >= until) return found;
  }
}

expected<std::vector<std::string>> files_only_here(const node_parts& n, const domain_report& domain) {
  std::vector<std::string> found;
  if (!is_shared(domain)) return found;
  HANSE_TRY(const auto blocks, n.blocks->report());
  for (const auto& d : blocks.domains) {
    if (!is_carried_by(domain, d.domain)) continue;
    const auto of_puts = n.domains->report(d.domain);
    if (const auto puts = unreplicated_puts(d, of_puts ? *of_puts : domain); !puts.empty())
      found.push_back("this node has the only copy of files, among them those whose capabilities contain " + puts);
    HANSE_TRY(const auto former, former_members_with_replicas(n, d));
    for (const auto& member : former)
      found.push_back("this node may have the last copy of files of the former member " + shown_name_of(n, member));
  }
  return found;
}

std::string unreplicated_puts(const block_domain_report& blocks, const domain_report& domain) {
  std::string named;
  for (const auto& root : blocks.unreplicated) // every member keeps the archive of a checkpoint as its own put
    if (root != domain.checkpoint.archive_root) named += (named.empty() ? "" : ", ") + part_of_capability(root);
  return named;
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

} // namespace hanse::app
