// A routing policy: calls go to a node in the caller's region if there is one. A node's region is its name up to the
// first hyphen, so "eu-1" and "eu-2" are neighbours. Choose it with "routing": {"domain": "nearest-region"}.
#include <hanse/actors/plugin.hpp>
#include <hanse/protocols/routing/routing.hpp>

#include <algorithm>

namespace {

// [policy]
/// Returns "" for a node without an advert.
std::string region_of(const hanse::identity& node, const hanse::routing_view& view) {
  const auto* advert = view.adverts().node(node);
  return advert ? advert->value.name.substr(0, advert->value.name.find('-')) : "";
}

/// Other regions stay in the list, so that they take over when this one fails.
void nearest_region_first(std::vector<hanse::candidate_report>& candidates, const hanse::route_request&,
                          const hanse::routing_view& view) {
  const auto here = region_of(view.self(), view);
  const auto is_near = [&](const auto& c) { return c.status.is_ready() && region_of(c.node, view) == here; };
  std::stable_partition(candidates.begin(), candidates.end(), is_near);
}
// [policy]

} // namespace

// [plugin]
HANSE_PLUGIN(hanse::no_type_ids, [](hanse::plugin_registry& registry) {
  registry.policies.push_back({"nearest-region", nearest_region_first});
  return hanse::ok();
})
// [plugin]
