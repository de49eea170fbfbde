#include "hanse/transport/pool/ways.hpp"

#include "hanse/transport/carriers/relay.hpp"

#include <algorithm>

namespace hanse {

namespace {

constexpr transport_preferences by_relay{false, false, security_kind::any};
constexpr transport_preferences by_link{}; // for the relay messages themselves

address_selection addresses(const identity& node, const transport_preferences& wanted, const way_view& view,
                            const address_policy& policy) {
  return select_addresses(node, with_detours(view.addresses_of(node), policy), view.origin_of(node), wanted, policy,
                          failure_book{}, 0);
}

/// Precondition: `candidate` comes from `addresses`, which only returns known schemes.
const transport_traits& traits_of(const address_candidate& candidate, const address_policy& policy) {
  return *find_transport(candidate.address.scheme, policy.transports);
}

bool has_link_address(const address_selection& found, const address_policy& policy) {
  return std::ranges::any_of(found.candidates, [&](const auto& c) { return traits_of(c, policy).is_stream; });
}

bool can_dial(const identity& node, const way_view& view, const address_policy& policy) {
  return !view.undialable(node) && has_link_address(addresses(node, by_link, view, policy), policy);
}

/// The carriers that reach a node.
struct carrier_selection {
  std::vector<const transport_traits*> usable; ///< by delay; with the same delay, direct ones come first
  std::vector<excluded_address> excluded;      ///< by scheme
};

carrier_selection select_carriers(const identity& node, const address_selection& found,
                                  const transport_preferences& wanted, std::uint32_t ttl_ms, std::size_t size_bytes,
                                  const way_view& view, const address_policy& policy) {
  const auto reaches = [&](const transport_traits& t) {
    if (t.reach == transport_reach::courier) return view.takes_bundles(node);
    if (t.reach == transport_reach::session && view.has_datagram_link(node) && check_demands(t, wanted)) return true;
    return std::ranges::any_of(found.candidates, [&t](const auto& c) { return c.address.scheme == t.scheme; });
  };
  const auto check = [&](const transport_traits& t) -> expected<unit> {
    HANSE_CHECK(check_demands(t, wanted));
    if (ttl_ms < t.delay_ms)
      return error{errc::constraint, "the message lives less than the " + std::to_string((t.delay_ms + 999) / 1000) +
                                         " s that this way may take"};
    if (size_bytes > t.payload_max)
      return error{errc::too_long, "at most " + std::to_string(t.payload_max / 1024) + " KiB go this way"};
    return ok();
  };
  carrier_selection result;
  for (const auto& t : policy.transports) {
    if (t.is_stream || !policy.schemes.contains(t.scheme) || !reaches(t)) continue;
    if (const auto fits = check(t))
      result.usable.push_back(&t);
    else
      result.excluded.push_back({std::string{t.scheme}, fits.error()});
  }
  std::ranges::stable_sort(result.usable, {}, [](const transport_traits* t) {
    return std::pair{t->delay_ms, t->reach == transport_reach::relay};
  });
  return result;
}

/// Prefers a reason that the message's sender can change.
error why_no_way(const address_selection& found, const carrier_selection& carriers) {
  if (!carriers.excluded.empty()) {
    const auto& [scheme, why] = carriers.excluded.front();
    return {why.code, scheme + ": " + why.detail};
  }
  if (found.excluded.empty()) return {errc::no_address, "no address of it is known"};
  const auto demand = std::ranges::find_if(found.excluded, [](const auto& e) { return e.reason == errc::constraint; });
  return demand != found.excluded.end() ? demand->reason : found.excluded.front().reason;
}

/// A node on the path back from the recipient, and the index of the step whose advert names it as a relay.
struct step {
  identity node;
  std::size_t named_by = 0;
};

/// The relays from index `found` to the recipient, which has index 0.
std::vector<identity> path_from(std::size_t found, const std::vector<step>& steps) {
  std::vector<identity> path;
  for (auto i = found; i != 0; i = steps[i].named_by) path.push_back(steps[i].node);
  return path;
}

} // namespace

expected<std::vector<identity>> find_relays(const identity& node, const way_view& view, const address_policy& policy,
                                            const relay_predicate& may_relay) {
  std::vector<step> steps{{node, 0}};
  std::set<identity> seen{node, view.self()};
  std::string refused;
  for (std::size_t hop = 0, first = 0; hop < relay_hops_max && first < steps.size(); ++hop) {
    const auto last = steps.size();
    for (auto i = first; i < last; ++i)
      for (const auto& c : addresses(steps[i].node, by_relay, view, policy).candidates) {
        if (traits_of(c, policy).reach != transport_reach::relay || seen.size() >= relay_search_max) continue;
        const auto relay = identity::parse(c.address.host);
        if (!relay || relay->kind() != identity_kind::individual || !seen.insert(*relay).second) continue;
        if (may_relay(*relay))
          steps.push_back({*relay, i});
        else if (refused.empty())
          refused = "; " + to_short_string(*relay) + " is not trusted, or outside of the domain";
      }
    first = last;
    for (auto i = first; i < steps.size(); ++i)
      if (view.connected(steps[i].node)) return path_from(i, steps);
    for (auto i = first; i < steps.size(); ++i)
      if (can_dial(steps[i].node, view, policy)) return path_from(i, steps);
    if (hop + 1 == relay_hops_max) break;
    for (auto i = first; i < steps.size(); ++i)
      for (const auto& neighbour : view.neighbours_through(steps[i].node)) {
        if (seen.contains(neighbour) || !may_relay(neighbour)) continue;
        auto path = path_from(i, steps);
        path.insert(path.begin(), neighbour);
        return path;
      }
  }
  return error{errc::no_address, "no way to the relays that it names" + refused};
}

expected<way> choose_way(const identity& node, const transport_preferences& wanted, std::uint32_t ttl_ms,
                         const way_view& view, const address_policy& policy, const relay_predicate& may_relay,
                         std::size_t size_bytes) {
  const bool connected = view.connected(node);
  if (connected && !wanted.datagrams) return way{};
  const auto found = addresses(node, wanted, view, policy);
  const auto carriers = select_carriers(node, found, wanted, ttl_ms, size_bytes, view, policy);
  const auto has_failed = [&](const transport_traits* t) {
    return t->reach == transport_reach::session && view.datagrams_failed(node);
  };
  for (const auto* t : carriers.usable)
    if (wanted.datagrams && t->delay_ms == 0 && t->reach != transport_reach::relay && !has_failed(t))
      return way{std::string{t->scheme}, {}};
  const bool dialable = has_link_address(found, policy);
  if (connected || (dialable && !view.undialable(node))) return way{};
  std::optional<error> no_relays;
  for (const auto* t : carriers.usable) {
    if (has_failed(t)) continue;
    if (dialable && t->delay_ms > 0 && !view.is_away(node)) return way{};
    if (t->reach != transport_reach::relay) return way{std::string{t->scheme}, {}};
    auto relays = find_relays(node, view, policy, may_relay);
    if (relays) return way{std::string{t->scheme}, std::move(*relays)};
    no_relays = relays.error();
  }
  if (const auto failed = std::ranges::find_if(carriers.usable, has_failed); failed != carriers.usable.end())
    return way{std::string{(*failed)->scheme}, {}};
  if (dialable) return way{};
  return no_relays ? *no_relays : why_no_way(found, carriers);
}

bool has_slow_carrier(const identity& node, const transport_preferences& wanted, std::uint32_t ttl_ms,
                      std::size_t size_bytes, const way_view& view, const address_policy& policy) {
  const auto found = addresses(node, wanted, view, policy);
  const auto carriers = select_carriers(node, found, wanted, ttl_ms, size_bytes, view, policy);
  return !carriers.usable.empty() && carriers.usable.back()->delay_ms > 0;
}

std::string excluded_ways(const identity& node, const transport_preferences& wanted, std::uint32_t ttl_ms,
                          const way_view& view, const address_policy& policy) {
  const auto found = addresses(node, wanted, view, policy);
  const auto carriers = select_carriers(node, found, wanted, ttl_ms, 0, view, policy);
  std::string text;
  for (const auto* excluded : {&found.excluded, &carriers.excluded})
    for (const auto& [what, why] : *excluded)
      text += (text.empty() ? "not by " : "; not by ") + what.substr(0, what.find(':')) + ": " + why.detail;
  return text;
}

} // namespace hanse
