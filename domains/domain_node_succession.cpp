// domain_node: follows a domain to its successor, and lets the successor inherit.
//
// Both owners must agree: the old advert names the successor, and the new one names the predecessor. An introducer of
// the successor then copies the state, and records the old advert, which proves the succession to newcomers.
#include "hanse/domains/domain_node.hpp"
#include "hanse/domains/membership/internal/domain_entry.hpp"

#include <algorithm>

namespace hanse {

namespace {

constexpr time_ms first_word_ms = 10'000; ///< shorter: members that are only slow get adverts that they have

bool is_among(const std::vector<identity>& domains, const identity& domain) {
  return std::find(domains.begin(), domains.end(), domain) != domains.end();
}

/// A member enters a private successor with the keys of the predecessor.
enrolment with_keys_of(const auto& predecessor, const signed_domain_advert& successor) {
  if (successor.value.auth != auth_mechanism::psk) return {successor};
  return {successor, predecessor.keys, predecessor.key_file};
}

} // namespace

/// Joins the domain that the owner names as the successor of `e`, as soon as its advert is found. After an inheritance,
/// the old owner's key leads the members nowhere else. A node that is leaving stays behind.
void domain_node::follow(entry& e, time_ms now, domain_effects& out) {
  const auto successor_of = [this](const identity& domain) {
    const auto* advert = adverts_.find(domain);
    return advert != nullptr ? advert->value.successor : identity{};
  };
  auto next = successor_of(e.domain);
  // A successor that has been succeeded in turn may have no members left to admit this node.
  for (std::size_t steps = 0; steps < entries_.size() && is_entering(next); ++steps) next = successor_of(next);
  if (!next || find_entry(next) != nullptr) return;
  if (e.role != domain_role::member || heir_of(e.domain) != nullptr) return;
  if (const auto* known = adverts_.find(next)) {
    if (auto entered = enter(with_keys_of(e, *known), now, out); !entered)
      out.push_back(domain_event{"successor_refused", next, self_, entered.error()});
  } else if (now >= e.follows_at) {
    e.follows_at = now + config_.follow_ms;
    (void)find(next, now, out);
  }
}

/// Sends the predecessors' adverts to each inherited member that has a link, but says nothing in the successor. It may
/// have been away during the succession. If it has never known this node, it would not mention the old domain here.
void domain_node::remind_of_succession(entry& e, time_ms now, domain_effects& out) {
  if (e.predecessors.empty()) return;
  for (const auto& node : links_) {
    auto& due = e.reminds_at.try_emplace(node, now + first_word_ms).first->second;
    if (!due || now < *due || !e.membership->is_member(node)) continue;
    due.reset();
    if (!e.lattice()->map().was_admitted_before_inheritance(node)) continue;
    for (const auto& advert : e.inherited_adverts)
      domain_advert_store::tell(node, advert, taking<domain_store_effects>{*this, now, out});
  }
}

std::vector<bytes> domain_node::lineage(const identity& domain) const {
  const auto* e = find_active(domain);
  if (e == nullptr || e->predecessors.empty()) return {};
  auto adverts = e->inherited_adverts;
  adverts.insert(adverts.begin(), adverts_.find(domain)->wire);
  return adverts;
}

expected<unit> domain_node::follow_by_file(const std::vector<bytes>& adverts, time_ms now, domain_effects& out) {
  if (adverts.empty()) return errc::not_found;
  HANSE_TRY(const auto next, decode_domain_advert(adverts.front()));
  const auto& domain = next.value.domain;
  auto* e = find_entry(domain);
  const bool is_on_its_way = e == nullptr || (e->membership ? e->role == domain_role::member && !e->is_complete
                                                            : e->role == domain_role::joining);
  if (!is_on_its_way) return errc::not_found;

  std::map<identity, signed_domain_advert> by_successor;
  for (const auto& wire : std::span{adverts}.subspan(1)) {
    HANSE_TRY(const auto advert, decode_domain_advert(wire));
    by_successor.insert_or_assign(advert.value.successor, advert);
  }
  auto link = by_successor.extract(domain);
  while (link && find_active(link.mapped().value.domain) == nullptr)
    link = by_successor.extract(link.mapped().value.domain);
  if (!link) return errc::not_found;
  const auto& old = *find_active(link.mapped().value.domain);
  const auto* heir = heir_of(old.domain);
  if (old.role != domain_role::member || (heir != nullptr && heir != e)) return errc::not_found;
  (void)publish(link.mapped(), now, out); // fails if this version or a newer one is known, which then decides
  if (adverts_.find(old.domain)->value.successor != link.key()) return errc::not_found;

  if (e == nullptr) HANSE_CHECK(enter(with_keys_of(old, next), now, out));
  e = find_entry(domain);
  if (e->role == domain_role::member) return ok();
  HANSE_CHECK(open_membership(*e, true));
  requester_.cancel(domain);
  set_role(*e, domain_role::member, {}, out);
  activate(*e, now, out);
  return ok();
}

/// Verifies the recorded adverts of predecessors. Returns whether they have changed.
bool domain_node::trace_lineage(entry& e) const {
  auto adverts = e.lattice() != nullptr ? e.lattice()->map().inherited_adverts() : std::vector<bytes>{};
  if (adverts == e.inherited_adverts) return false;
  e.inherited_adverts = std::move(adverts);
  std::map<identity, identity> predecessors;
  for (const auto& wire : e.inherited_adverts)
    if (const auto advert = decode_domain_advert(wire)) predecessors[advert->value.successor] = advert->value.domain;
  e.predecessors.clear();
  for (auto link = predecessors.extract(e.domain); link && link.mapped() != e.domain;
       link = predecessors.extract(e.predecessors.back()))
    e.predecessors.push_back(link.mapped());
  return true;
}

const domain_node::entry* domain_node::heir_of(const identity& domain) const {
  const entry* latest = nullptr;
  for (const auto& [id, e] : entries_)
    if (e->role == domain_role::member && is_among(e->predecessors, domain) &&
        (latest == nullptr || e->predecessors.size() > latest->predecessors.size()))
      latest = e.get();
  return latest;
}

identity domain_node::present_of(const identity& domain) const {
  const auto* heir = heir_of(domain);
  return heir != nullptr && heir->is_complete ? heir->domain : domain;
}

/// Calls to a domain that has an heir go to the heir's members only, because the heir decides who is trusted. They
/// include the members that it has inherited and that have not followed yet.
domain_members domain_node::with_heir(domain_members own) const {
  const auto present = present_of(own.domain);
  if (present == own.domain) return own;
  const auto heir = own_view(*find_entry(present));
  const auto add = [&heir, known = own.members](std::vector<identity>& to, const std::vector<identity>& more) {
    std::erase_if(to, [&heir](const identity& node) { return !heir.contains(node); });
    std::ranges::set_difference(more, known, std::back_inserter(to));
    std::ranges::sort(to);
  };
  add(own.members, heir.members);
  add(own.distant, heir.distant);
  add(own.distant_online, heir.distant_online);
  own.heir = present;
  return own;
}

/// Tells the router of a domain, and of its predecessors, whose views depend on it.
void domain_node::view(const entry& e, domain_effects& out) const {
  out.push_back(domain_view{with_heir(own_view(e))});
  for (const auto& domain : e.predecessors) {
    const auto* old = find_entry(domain);
    out.push_back(domain_view{with_heir(old != nullptr ? own_view(*old) : domain_members{domain, {}, {}})});
  }
}

void domain_node::inherit(entry& e, time_ms now, domain_effects& out) {
  auto* lattice = e.lattice();
  if (lattice == nullptr || !lattice->map().has_entries() || !e.is_complete || !lattice->may_write()) return;
  for (const auto& domain : e.predecessors) {
    auto* old = find_entry(domain);
    const bool is_due = old != nullptr && old->started && old->carries_at && now >= *old->carries_at;
    if (!is_due || heir_of(domain) != &e || !lattice->has_current_values()) continue;
    old->carries_at.reset();
    lattice->carry_over(*old->membership, now, taking<membership_effects>{*this, now, out, &e});
  }
  if (!e.inherited_adverts.empty() || lattice->level_of(self_) > level_introducer) return;
  const auto* old = find_active(predecessor_of(adverts_.find(e.domain)->value));
  if (old == nullptr || !old->is_complete || !old->membership->may_write()) return;
  const auto& last = *adverts_.find(old->domain);
  if (last.value.successor != e.domain) return;
  auto adverts = old->inherited_adverts;
  adverts.push_back(last.wire);
  const auto done = lattice->inherit(*old->membership, last.value.join_level, adverts, now,
                                     taking<membership_effects>{*this, now, out, &e});
  if (done || std::exchange(e.inheritance_refusal, done.code()) != done.code())
    out.push_back(
        domain_event{done ? "inherited" : "inheritance_refused", e.domain, self_, done ? error{} : done.error()});
}

} // namespace hanse
