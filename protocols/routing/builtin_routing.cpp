// The built-in routing protocols. They go directly to the destination, by adverts and descriptors, without hops in
// between. routing.cpp applies preferences and ranks the candidates of all protocols.
#include "hanse/protocols/routing/internal/builtin_routing.hpp"

#include "hanse/protocols/routing/key_rank.hpp"

namespace hanse::internal {

namespace {

/// Groups: the candidates are the members, with the delivery that the descriptor implies.
expected<candidate_set> group_members(const identity& destination, const route_request&, const routing_view& view) {
  const auto* group = view.group(destination);
  if (!group) return error{errc::not_found, "the group's descriptor is not known"};
  candidate_set set;
  set.pattern = delivery_of(*group);
  set.threshold = group->threshold;
  for (const auto& m : group->members) {
    const bool nested = m.member.kind() == identity_kind::composite;
    const bool is_node = !nested && (m.member == view.self() || view.adverts().node(m.member));
    const auto kind = is_node ? destination_kind::node : destination_kind::engine;
    set.candidates.push_back({m.member, nested ? identity{} : host_of(m.member, kind, view), m.weight});
  }
  return set;
}

/// How many members are searched for links; bounds the cost of a decision in a huge domain.
constexpr std::size_t domain_walk_max = 4096;

/// Domains: anycast to a member or, from outside, to an introducer. If there are more than composite_leaves_max nodes,
/// those with a link come first, and `tie` says where the search begins. With a key, they are the first by its rank.
expected<candidate_set> domain_nodes(const identity& destination, const route_request& request,
                                     const routing_view& view) {
  const auto* d = view.domain(destination);
  if (!d) return error{errc::no_route, "nothing is known of the domain"};
  const auto& nodes = d->contains(view.self()) ? d->members : d->introducers;
  if (nodes.empty()) return error{errc::no_route, "no node of the domain is known"};
  candidate_set set;
  set.pattern = delivery::anycast;
  if (nodes.size() <= composite_leaves_max) {
    for (const auto& n : nodes) set.candidates.push_back({n, n, 1});
    return set;
  }
  if (const auto key = request.routing.key; key != 0) {
    std::vector<std::pair<std::uint64_t, const identity*>> ranked;
    for (const auto& n : nodes) ranked.emplace_back(key_rank(key, n), &n);
    std::partial_sort(ranked.begin(), ranked.begin() + composite_leaves_max, ranked.end());
    for (const auto& [rank, n] : std::span{ranked}.first(composite_leaves_max)) set.candidates.push_back({*n, *n, 1});
    return set;
  }
  const auto first = static_cast<std::size_t>((request.tie * 0x9e3779b97f4a7c15u >> 16) % nodes.size());
  const auto walked = std::min(nodes.size(), domain_walk_max);
  for (const bool connected : {true, false})
    for (std::size_t i = 0; i < walked && set.candidates.size() < composite_leaves_max; ++i)
      if (const auto& n = nodes[(first + i) % nodes.size()]; (n == view.self() || view.connected(n)) == connected)
        set.candidates.push_back({n, n, 1});
  return set;
}

} // namespace

identity host_of(const identity& destination, destination_kind kind, const routing_view& view) {
  if (kind == destination_kind::node) return destination;
  if (view.is_local_engine(destination)) return view.self();
  return view.adverts().node_of(destination);
}

routing_protocol builtin_routing(destination_kind kind) {
  if (kind == destination_kind::group) return {"group", group_members};
  if (kind == destination_kind::domain) return {"domain", domain_nodes};
  const auto only = [kind](const identity& destination, const route_request&, const routing_view& view) {
    candidate_set set;
    // a service of this node has claimed the topic, and gets what is sent to it
    const auto node = kind == destination_kind::topic ? view.self() : host_of(destination, kind, view);
    set.candidates.push_back({destination, node, 1});
    return set;
  };
  return {kind == destination_kind::topic  ? "claimed"
          : kind == destination_kind::node ? "direct-node"
                                           : "direct-engine",
          only};
}

} // namespace hanse::internal
