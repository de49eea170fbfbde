// The routing decision. `decider` walks the tree of groups. At each level it asks the protocol of that kind for
// candidates, drops those that trust or preferences exclude, ranks the rest (ranking.hpp), and lets the policy reorder
// them.

#include "hanse/protocols/routing/routing.hpp"

#include "hanse/protocols/routing/internal/builtin_routing.hpp"
#include "hanse/protocols/routing/internal/ranking.hpp"

#include <algorithm>

namespace hanse {

std::string_view to_string(destination_kind k) noexcept {
  constexpr std::array<std::string_view, destination_kinds> names{"unknown", "engine", "node",
                                                                  "group",   "domain", "topic"};
  return names[static_cast<std::size_t>(k)];
}

std::string_view to_string(delivery d) noexcept {
  constexpr std::array<std::string_view, 4> names{"unicast", "anycast", "multicast", "quorumcast"};
  return names[static_cast<std::size_t>(d)];
}

std::string to_string(const way& w) {
  return w.carrier.empty() ? "link" : w.carrier;
}

const domain_members* routing_view::domain(const identity&) const {
  return nullptr;
}

bool routing_view::in_domain(const identity& node, const identity& id) const {
  const auto* known = domain(id);
  return known && known->contains(node);
}

std::uint8_t routing_view::trust_in_member(const identity& node, const protocol_id&) const {
  return adverts().trust(node);
}

member_status routing_view::status_of(const route_candidate&, const route_request&) const {
  return {};
}

namespace {

/// The candidates of one group or domain that may get the message.
struct usable_list {
  std::vector<route> routes;
  std::vector<candidate_report> facts; ///< for each route
  std::vector<std::size_t> reports;    ///< for each route, its index in the explanation
  std::vector<route> unadvertised;     ///< engines whose node is unknown; they are tried last
  error first_exclusion;
  error refusal; ///< names the first candidate that trust or a constraint has excluded
};

using candidate_order = std::vector<std::size_t>; ///< indexes in a usable_list, best first

error excluded(errc code, const char* text) {
  return {code, text};
}

/// A message that must stay in a domain travels between its members only.
expected<unit> check_domain(const identity& domain, const identity& node, const routing_view& view) {
  if (!view.in_domain(view.self(), domain))
    return error{errc::permission_denied, "this node is no member of the domain " + to_short_string(domain)};
  if (!view.in_domain(node, domain))
    return error{errc::constraint,
                 "node " + to_short_string(node) + " is no member of the domain " + to_short_string(domain)};
  return ok();
}

} // namespace

/// One call of `decide`.
class routing::decider {
public:
  decider(const routing& table, const route_request& request, const routing_view& view, route_explanation* why)
      : table_(table), request_(request), view_(view), why_(why) {}

  expected<route> run() {
    const auto& to = request_.destination;
    if (to.is_none()) return error{errc::bad_value, "no destination"};
    if (!request_.topic_nodes.empty()) return spread();
    const auto kind = table_.kind_of(to, view_);
    if (why_) why_->kind = kind;
    is_to_domain_ = kind == destination_kind::domain;
    // The two common cases need no candidate list: the hot path allocates nothing.
    if (!why_ && table_.direct_[static_cast<std::size_t>(kind)] && !table_.policy_of(kind))
      return judge({to, internal::host_of(to, kind, view_), 1}, nullptr);
    has_members_ = is_to_domain_ || kind == destination_kind::group;
    auto found = expand(to, kind, 0);
    if (found && has_members_ && view_.adverts().trust(to) == trust_banned) return excluded(errc::untrusted, "banned");
    return found;
  }

private:
  expected<route> expand(const identity& to, destination_kind kind, std::size_t depth);
  expected<route> spread();
  void show_in_order(const std::vector<route>& members);
  expected<route> route_to(const identity& to, destination_kind kind, const candidate_set& set, std::size_t depth,
                           const routing_policy* policy);
  expected<route> judge(const route_candidate& c, candidate_report* report);
  expected<route> judge_group(const identity& group, std::size_t depth, candidate_report& report);
  expected<way> check(const route_candidate& c, std::uint8_t trust, bool local, candidate_report* report);
  expected<unit> check_group(const identity& to);
  usable_list usable_candidates(const candidate_set& set, std::size_t depth);
  candidate_order rank(const usable_list& list, const route_request& request, destination_kind kind);
  candidate_order rank_for_domain_policy(const usable_list& list);
  expected<unit> apply(const routing_policy& policy, usable_list& list, candidate_order& order);
  expected<route> choose(const identity& to, const candidate_set& set, usable_list list, const candidate_order& order);
  void explain(const usable_list& list, std::size_t index, const error& why);

  const routing& table_;
  const route_request& request_;
  const routing_view& view_;
  route_explanation* why_;
  bool is_to_domain_ = false, has_members_ = false;
  candidate_report last_chosen_; ///< the lowest-ranked member that `choose` has needed for its threshold
};

/// Returns the way to a candidate if trust and preferences allow it. Fills in `report`, which may be null.
expected<way> routing::decider::check(const route_candidate& c, std::uint8_t trust, bool local,
                                      candidate_report* report) {
  const auto& store = view_.adverts();
  if (report) {
    report->trust = trust;
    report->reputation = store.reputation(c.node, request_.now);
    report->measured = store.measured(c.node);
    report->local = local;
    report->connected = !local && c.node && view_.connected(c.node);
  }
  const auto& wanted = request_.routing;
  if (trust == trust_banned) return excluded(errc::untrusted, "banned");
  if (local) return way{};
  if (wanted.scope == scope_kind::local) return excluded(errc::constraint, "scope is local, the engine is not");
  if (c.node.is_none()) return excluded(errc::no_route, "no advert says which node hosts it");
  if (trust < wanted.trust_min)
    return error{errc::untrusted, "trust " + std::to_string(trust) + " is below " + std::to_string(wanted.trust_min)};
  if (wanted.scope == scope_kind::domain) HANSE_CHECK(check_domain(wanted.domain, c.node, view_));
  const auto rtt = store.measured(c.node).rtt_us;
  if (wanted.rtt_max_ms != 0 && rtt && *rtt > std::uint64_t{wanted.rtt_max_ms} * 1000)
    return excluded(errc::constraint, "measured RTT is above rtt_max");
  return view_.way_to(c.node, request_);
}

/// Returns the route to an individual candidate, or why it is excluded. Fills in `report`, which may be null.
expected<route> routing::decider::judge(const route_candidate& c, candidate_report* report) {
  const bool local = c.node == view_.self();
  const auto& store = view_.adverts();
  const auto trust = is_to_domain_ && c.destination == c.node ? view_.trust_in_member(c.node, request_.protocol)
                                                              : store.trust_in_engine(c.destination, c.node);
  HANSE_TRY(auto by, check(c, trust, local, report));
  if (report && !local) report->by = to_string(by);
  if (report && has_members_) report->status = view_.status_of(c, request_);
  if (report && !by.carrier.empty()) report->status.is_unreachable = false; // it needs no link
  route r;
  r.what = local ? route::kind::local : route::kind::remote;
  r.destination = c.destination;
  r.weight = c.weight;
  if (!local) {
    r.next_hop = c.node;
    r.connected = view_.connected(c.node);
    r.by = std::move(by);
  }
  return r;
}

/// A nested group ranks like the last member that it needs. It has no measurements, so it comes after individuals
/// that are otherwise equal.
expected<route> routing::decider::judge_group(const identity& group, std::size_t depth, candidate_report& report) {
  report.trust = view_.adverts().trust(group);
  HANSE_TRY(auto r, expand(group, destination_kind::group, depth));
  if (report.trust == trust_banned) return excluded(errc::untrusted, "banned");
  report.status = last_chosen_.status;
  report.local = last_chosen_.local;
  report.connected = last_chosen_.connected;
  return r;
}

/// Checks the whole nesting once, at the root, which bounds the walk below it.
expected<unit> routing::decider::check_group(const identity& to) {
  composite_table reached;
  std::vector<identity> todo{to};
  while (!todo.empty()) {
    const auto id = todo.back();
    todo.pop_back();
    if (reached.contains(id)) continue;
    const auto* group = view_.group(id);
    if (!group) return error{errc::not_found, "the descriptor of " + to_short_string(id) + " is not known"};
    if (reached.size() >= composite_leaves_max) return errc::too_long;
    for (const auto& m : reached.emplace(id, *group).first->second.members)
      if (m.member.kind() == identity_kind::composite) todo.push_back(m.member);
  }
  return check_nesting(to, reached);
}

expected<route> routing::decider::expand(const identity& to, destination_kind kind, std::size_t depth) {
  const auto& protocol = table_.protocols_[static_cast<std::size_t>(kind)];
  if (depth >= composite_depth_max) return errc::too_deep; // only a registered protocol could nest beyond the check
  if (depth == 0 && kind == destination_kind::group) HANSE_CHECK(check_group(to));
  HANSE_TRY(const auto set, protocol.find(to, request_, view_));
  if (set.candidates.size() > composite_leaves_max) return errc::too_long;
  if (why_ && depth == 0) {
    why_->protocol = protocol.name;
    why_->pattern = set.pattern;
    why_->threshold = set.threshold;
  }
  return route_to(to, kind, set, depth, table_.policy_of(kind));
}

expected<route> routing::decider::spread() {
  candidate_set set{delivery::multicast, 1, {}};
  for (const auto& node : request_.topic_nodes) set.candidates.push_back({node, node});
  const auto& policy = table_.policies_.topic;
  auto found = route_to(request_.destination, destination_kind::topic, set, 0, policy.order ? &policy : nullptr);
  if (why_) {
    why_->kind = destination_kind::topic;
    why_->protocol = table_.protocols_[static_cast<std::size_t>(why_->kind)].name;
    why_->pattern = set.pattern;
    show_in_order(found ? found->members : std::vector<route>{});
  }
  return found;
}

/// Puts the nodes that get a topic's messages first in the explanation, in the order in which they get them.
void routing::decider::show_in_order(const std::vector<route>& members) {
  auto& reports = why_->candidates;
  auto rest = reports.begin();
  for (const auto& member : members) {
    const auto report = std::ranges::find(rest, reports.end(), member.destination, &candidate_report::destination);
    report->chosen = true;
    std::iter_swap(rest++, report);
  }
}

/// `policy` may be null.
expected<route> routing::decider::route_to(const identity& to, destination_kind kind, const candidate_set& set,
                                           std::size_t depth, const routing_policy* policy) {
  auto list = usable_candidates(set, depth);
  if (list.routes.empty())
    return list.first_exclusion.code == errc::none ? error{errc::no_route, "no candidate"} : list.first_exclusion;
  auto order = policy && kind == destination_kind::domain ? rank_for_domain_policy(list) : rank(list, request_, kind);
  // The router hands such a message over without a decision, so only `why` comes here, and must say the same.
  const bool stays_here = list.facts[order.front()].status.is_served_here && request_.routing.key == 0;
  if (policy && !stays_here) {
    if (why_ && depth == 0) why_->policy = policy->name;
    HANSE_CHECK(apply(*policy, list, order));
  }
  return choose(to, set, std::move(list), order);
}

usable_list routing::decider::usable_candidates(const candidate_set& set, std::size_t depth) {
  usable_list list;
  list.routes.reserve(set.candidates.size());
  list.facts.reserve(set.candidates.size());
  for (const auto& c : set.candidates) {
    const auto index = why_ ? why_->candidates.size() : 0;
    if (why_) why_->candidates.emplace_back(); // a group stands before its members
    candidate_report report;
    report.destination = c.destination;
    report.node = c.node;
    report.depth = depth;
    report.weight = c.weight;
    const bool nested = c.node.is_none() && table_.kind_of(c.destination, view_) == destination_kind::group;
    auto r = nested ? judge_group(c.destination, depth + 1, report) : judge(c, &report);
    if (!r) {
      report.verdict = r.error().code;
      report.reason = r.error().detail;
      if (list.first_exclusion.code == errc::none) list.first_exclusion = r.error();
      if (list.refusal.code == errc::none && is_refusal_by_sender(report.verdict))
        list.refusal = {report.verdict, to_short_string(c.destination) + " is excluded: " + report.reason};
    }
    if (why_) {
      why_->candidates[index] = report;
      if (r) list.reports.push_back(index);
    }
    if (r) {
      r->weight = c.weight;
      list.routes.push_back(std::move(*r));
      list.facts.push_back(std::move(report));
    } else if (r.code() == errc::no_route && !nested) {
      auto& later = list.unadvertised.emplace_back();
      later.what = route::kind::remote;
      later.destination = c.destination;
      later.weight = c.weight;
    }
  }
  return list;
}

/// Notes in the explanation why a usable candidate is set back, or excluded after all.
void routing::decider::explain(const usable_list& list, std::size_t index, const error& why) {
  if (!why_) return;
  auto& report = why_->candidates[list.reports[index]];
  report.verdict = why.code;
  report.reason = why.detail;
}

/// The result is never empty, because the best candidate is not hopeless.
candidate_order routing::decider::rank(const usable_list& list, const route_request& request, destination_kind kind) {
  candidate_order order;
  order.reserve(list.facts.size());
  for (const auto& [index, setback, hopeless] : internal::rank_candidates(list.facts, request, kind)) {
    if (why_) explain(list, index, {hopeless, std::string{setback}});
    if (hopeless == errc::none) order.push_back(index);
  }
  return order;
}

/// A domain's policy takes the place of load balancing and of routing by key. Policies rely on getting all members in
/// the order of a group, with the nearest member first.
candidate_order routing::decider::rank_for_domain_policy(const usable_list& list) {
  auto without_key = request_;
  without_key.routing.key = 0;
  return rank(list, without_key, destination_kind::group);
}

/// Lets a policy reorder and shorten the list. It does not get engines without an advert, because it has nothing to
/// judge them by.
expected<unit> routing::decider::apply(const routing_policy& policy, usable_list& list, candidate_order& order) {
  std::vector<candidate_report> wanted;
  for (const auto index : order) {
    wanted.push_back(list.facts[index]);
    wanted.back().rank = wanted.size();
  }
  try {
    policy.order(wanted, request_, view_);
  } catch (...) { // the text of the exception is for the node's log, and not for the sender
    return error{errc::constraint, "the routing policy " + policy.name + " threw an exception"};
  }
  auto rest = order.begin(); // the candidates that the policy has not named yet
  for (const auto& c : wanted) {
    const auto is_named = [&](std::size_t index) { return list.routes[index].destination == c.destination; };
    if (const auto named = std::find_if(rest, order.end(), is_named); named != order.end())
      std::iter_swap(rest++, named);
  }
  const error why{errc::constraint, "excluded by the routing policy " + policy.name};
  for (auto index = rest; index != order.end(); ++index) explain(list, *index, why);
  if (rest == order.begin()) return why;
  if (rest != order.end() && list.refusal.code == errc::none)
    list.refusal = {why.code, to_short_string(list.routes[*rest].destination) + " is " + why.detail};
  order.erase(rest, order.end());
  return ok();
}

expected<route> routing::decider::choose(const identity& to, const candidate_set& set, usable_list list,
                                         const candidate_order& order) {
  const bool alone = set.candidates.size() == 1 && set.candidates[0].destination == to;
  std::uint64_t weight = 0;
  std::size_t initial = 0;
  while (initial < order.size() && weight < set.threshold) weight += list.routes[order[initial++]].weight;
  if (weight < set.threshold)
    return error{errc::threshold_not_met, "usable members weigh " + std::to_string(weight) + " of " +
                                              std::to_string(set.threshold) +
                                              (list.refusal.detail.empty() ? "" : "; " + list.refusal.detail)};
  if (initial > 0) last_chosen_ = std::move(list.facts[order[initial - 1]]);
  if (why_)
    for (std::size_t place = 0; place < order.size(); ++place) {
      auto& report = why_->candidates[list.reports[order[place]]];
      report.rank = place + 1;
      report.chosen = place < initial;
    }
  if (alone) return std::move(list.routes.front());
  route r;
  r.what = route::kind::group;
  r.destination = to;
  r.pattern = set.pattern;
  r.threshold = set.threshold;
  r.initial = initial;
  r.members.reserve(order.size() + list.unadvertised.size());
  for (const auto index : order) r.members.push_back(std::move(list.routes[index]));
  std::ranges::move(list.unadvertised, std::back_inserter(r.members));
  return r;
}

routing::routing() {
  for (const auto kind : {destination_kind::unknown, destination_kind::engine, destination_kind::node,
                          destination_kind::group, destination_kind::domain, destination_kind::topic}) {
    set_protocol(kind, internal::builtin_routing(kind)); // an unknown destination is an engine without advert
    direct_[static_cast<std::size_t>(kind)] = kind <= destination_kind::node;
  }
}

void routing::set_protocol(destination_kind kind, routing_protocol protocol) {
  protocols_[static_cast<std::size_t>(kind)] = std::move(protocol);
  direct_[static_cast<std::size_t>(kind)] = false;
}

void routing::set_policies(routing_policies policies) {
  policies_ = std::move(policies);
}

const routing_policy* routing::policy_of(destination_kind kind) const noexcept {
  const auto* policy = kind == destination_kind::engine   ? &policies_.engine
                       : kind == destination_kind::group  ? &policies_.group
                       : kind == destination_kind::domain ? &policies_.domain
                                                          : nullptr;
  return policy && policy->order ? policy : nullptr;
}

expected<unit> routing::set_kind(const identity& destination, destination_kind kind) {
  if (kind == destination_kind::unknown) {
    kinds_.erase(destination);
    return ok();
  }
  if (kinds_.size() >= destination_types_max && !kinds_.contains(destination)) return errc::table_full;
  kinds_[destination] = kind;
  return ok();
}

destination_kind routing::kind_of(const identity& destination, const routing_view& view) const {
  if (!kinds_.empty())
    if (const auto it = kinds_.find(destination); it != kinds_.end()) return it->second;
  if (destination == view.self()) return destination_kind::node;
  if (destination.kind() == identity_kind::composite) return destination_kind::group;
  if (view.is_local_engine(destination) || view.adverts().engine(destination)) return destination_kind::engine;
  if (view.adverts().node(destination)) return destination_kind::node;
  return destination_kind::unknown;
}

expected<route> routing::decide(const route_request& request, const routing_view& view, route_explanation* why) const {
  if (why) *why = route_explanation{};
  auto r = decider{*this, request, view, why}.run();
  if (why && !r) why->outcome = r.error();
  return r;
}

} // namespace hanse
