#include "hanse/transport/pool/ways.hpp"

#include <algorithm>

namespace hanse {

namespace {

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

/// The carriers that reach a node.
struct carrier_selection {
  std::vector<const transport_traits*> usable; ///< by delay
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
  std::ranges::stable_sort(result.usable, {}, &transport_traits::delay_ms);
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

} // namespace

expected<way> choose_way(const identity& node, const transport_preferences& wanted, std::uint32_t ttl_ms,
                         const way_view& view, const address_policy& policy, std::size_t size_bytes) {
  const bool connected = view.connected(node);
  if (connected && !wanted.datagrams) return way{};
  const auto found = addresses(node, wanted, view, policy);
  const auto carriers = select_carriers(node, found, wanted, ttl_ms, size_bytes, view, policy);
  const auto has_failed = [&](const transport_traits* t) {
    return t->reach == transport_reach::session && view.datagrams_failed(node);
  };
  for (const auto* t : carriers.usable)
    if (wanted.datagrams && t->delay_ms == 0 && !has_failed(t)) return way{std::string{t->scheme}};
  const bool dialable = has_link_address(found, policy);
  if (connected || (dialable && !view.undialable(node))) return way{};
  for (const auto* t : carriers.usable) {
    if (has_failed(t)) continue;
    if (dialable && t->delay_ms > 0 && !view.is_away(node)) return way{};
    return way{std::string{t->scheme}};
  }
  if (const auto failed = std::ranges::find_if(carriers.usable, has_failed); failed != carriers.usable.end())
    return way{std::string{(*failed)->scheme}};
  if (dialable) return way{};
  return why_no_way(found, carriers);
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
