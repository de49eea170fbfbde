// See member_load.hpp.
#include "hanse/actors/released/member_load.hpp"

#include "hanse/protocols/routing/internal/ranking.hpp"

namespace hanse {

static_assert(slow_factor == internal::slow_member_factor && slow_margin_us == internal::slow_member_margin_us &&
              slow_probe_calls == internal::slow_member_probe_calls);

bool member_load::order(const envelope& message, std::vector<route>& members) {
  const auto service = service_of(message);
  std::vector<candidate_report> facts;
  for (const auto& member : members) {
    auto& c = facts.emplace_back();
    c.destination = c.node = member.destination;
    c.trust = directory_.trust_in_member(c.node, message.protocol);
    c.reputation = directory_.adverts().reputation(c.node, scope_.now());
    c.local = member.what == route::kind::local;
    c.connected = member.connected;
    c.status = history_.status_of(service, member.next_hop);
    c.status.has_engine = !directory_.servers_at(c.node, message.protocol).empty();
    c.status.is_unreachable = member.by.carrier.empty() && directory_.undialable(c.node);
  }
  const route_request request{message.destination, message.routing, message.transport, history_.next_tie(service)};
  history_.count_message(service);
  std::vector<route> sorted;
  for (const auto& place : internal::rank_candidates(facts, request, destination_kind::domain))
    if (place.hopeless != errc::unreachable) sorted.push_back(std::move(members[place.index]));
  members = std::move(sorted);
  return std::ranges::any_of(facts, [](const candidate_report& c) { return c.status.has_engine; });
}

} // namespace hanse
