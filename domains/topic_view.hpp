// What topics need to know about their domain. The node's actors and the simulator both build it here.
#pragma once

#include "hanse/domains/domain_effects.hpp"
#include "hanse/protocols/topics/topics.hpp"

namespace hanse {

/// The members, who may publish at present, and the dissemination protocol. A member that has left counts as one of the
/// lowest rank, so that its events stay in the history.
inline topic_domain topic_view(const domain_report& report, const std::vector<domain_member>& members) {
  topic_domain d;
  auto levels = std::make_shared<std::map<identity, member_level>>();
  levels->emplace(report.domain, level_owner);
  for (const auto& former : report.departed) levels->emplace(former, level_lowest);
  for (const auto& m : members) {
    d.members.push_back(m.view.member);
    levels->insert_or_assign(m.view.member, m.view.level);
    if (m.overlay) d.overlay.emplace(m.view.member, *m.overlay);
  }
  const auto& p = report.stack.dissemination;
  d.dissemination = p.id.name + "/" + std::to_string(p.id.major);
  d.params = p.parameters;
  d.may_publish = [levels, allowed = report.allowed](const identity& publisher) {
    const auto i = levels->find(publisher);
    return i != levels->end() && allowed.allows(domain_action::publish, i->second);
  };
  d.level_of = [levels](const identity& node) {
    const auto i = levels->find(node);
    return i == levels->end() ? level_none : i->second;
  };
  d.publish_level_max = report.allowed.level_max[static_cast<std::size_t>(domain_action::publish)];
  d.remove_level_max = report.allowed.level_max[static_cast<std::size_t>(domain_action::expel)];
  d.departed_voluntarily = report.departed_voluntarily;
  return d;
}

} // namespace hanse
