// domain_node: reports, and the search for domains.
#include "hanse/domains/domain_node.hpp"
#include "hanse/domains/membership/internal/domain_entry.hpp"

#include <algorithm>

namespace hanse {

std::string_view to_string(domain_role r) noexcept {
  constexpr std::array<std::string_view, 5> names{"outside", "joining", "member", "leaving", "expelled"};
  const auto at = static_cast<std::size_t>(r);
  return at < names.size() ? names[at] : "unknown";
}

bool domain_report::has_started_late(time_ms now) const noexcept {
  constexpr time_ms hour_ms = 3'600'000;
  constexpr time_ms recent_ms = hour_ms * 24 * 30; // larger: a domain that was only published late warns for longer
  constexpr std::uint64_t dated_version_min = 1'000'000'000'000; // smaller versions are counted by their owners
  const bool is_late = version >= dated_version_min && founded_ms > version && founded_ms - version > hour_ms;
  return role == domain_role::member && is_late && now < founded_ms + recent_ms;
}

/// For the router: the members if this node is one, otherwise the introducers.
domain_members domain_node::own_view(const entry& e) const {
  domain_members m;
  m.domain = e.domain;
  if (const auto* a = adverts_.find(e.domain)) {
    for (const auto& i : introducers_of(a->value)) m.introducers.push_back(i.node);
    m.is_private = a->value.auth != auth_mechanism::none;
  }
  if (e.role == domain_role::member && e.membership && e.membership->is_member(self_)) {
    m.members = e.membership->member_ids();
    if (e.was_restored && e.history.expelled && e.lattice() != nullptr) // until `complete_expulsions`
      std::erase_if(m.members, [&e](const identity& node) {
        return std::ranges::contains(*e.history.expelled, node) && !e.lattice()->map().was_ever_expelled(node);
      });
    if (e.witness && !m.contains(e.witness) && !e.membership->was_member(e.witness))
      m.members.insert(std::ranges::upper_bound(m.members, e.witness), e.witness); // without a level
    if (e.overlay) m.distant = e.overlay->distant();
    std::ranges::copy_if(m.distant, std::back_inserter(m.distant_online),
                         [&](const identity& node) { return e.overlay->is_online(node); });
  } else if (e.role == domain_role::member && e.membership && !e.membership->was_member(self_)) {
    // A node that has just joined may have to fetch an archive from the domain before it finds itself in the
    // history. Until then it uses the introducers, which the owner has signed.
    m.members = m.introducers;
    m.members.push_back(self_);
    std::ranges::sort(m.members);
    m.members.erase(std::unique(m.members.begin(), m.members.end()), m.members.end());
  }
  return m;
}

std::vector<bytes> domain_node::adverts_of(const entry& e) const {
  std::vector<bytes> out;
  for (auto& m : e.membership->members()) {
    if (out.size() >= join_adverts_max) break;
    auto& advert = m.view.value;
    if (m.view.member != self_ && !advert.empty() && advert.size() <= advert_size_max) out.push_back(std::move(advert));
  }
  return out;
}

// --- finding ---

expected<unit> domain_node::find(const identity& domain, time_ms now, domain_effects& out) {
  if (const auto* known = adverts_.find(domain)) out.push_back(domain_found{domain, known->value.version});
  if (is_private(domain) && find_active(domain)) return ok(); // a search would name it; members get its adverts anyway
  if (searches_.size() >= config_.finds_max && !searches_.contains(domain)) return errc::table_full;
  searches_[domain] = {now + config_.find_ms, now};
  search_on(now, out);
  return ok();
}

void domain_node::find_secretly(const identity& destination, time_ms now, domain_effects& out) {
  const auto earlier = searches_.find(destination);
  if (earlier != searches_.end() ? earlier->second.next != search_by::secret : searches_.size() >= config_.finds_max)
    return;
  if (adverts_.find(destination) != nullptr) return; // the router is about to hear of it
  if (search_.is_searching(destination) || secret_searches_.take(destination, now) != 0) return;
  searches_[destination] = {now + config_.find_ms, now, search_by::secret};
  search_on(now, out);
}

/// Returns the advert that a node asks for, by the domain's identity or by its proof of knowing that identity.
const signed_domain_advert* domain_node::sought_advert(const search_asked& asked) const {
  if (const auto* named = adverts_.find(asked.domain)) return named;
  for (const auto& [domain, e] : entries_)
    if (announces(*e) && search_proof_of(domain, asked.from) == asked.domain) return adverts_.find(domain);
  return nullptr;
}

void domain_node::search_on(time_ms now, domain_effects& out) {
  std::erase_if(searches_, [&](const auto& s) { return now >= s.second.until; });
  taking<search_effects> effects{*this, now, out};
  for (auto& [domain, s] : searches_) {
    if (now < s.again_at || search_.is_searching(domain)) continue;
    // A secret search has one round. Its entry stays, so that the advert is taken when it comes.
    s.again_at = s.next == search_by::secret ? s.until : now + config_.find_again_ms;
    // A round has failed. One lost answer marks a contact as silent, and only a new link would take that back.
    if (s.next == search_by::alias)
      for (const auto& node : links_) search_.add(node, {}, now);
    const auto* known = adverts_.find(domain);
    (void)search_.start(domain, known ? known->value.version : 0, now, effects, s.next);
    if (s.next != search_by::secret) s.next = s.next == search_by::identity ? search_by::alias : search_by::identity;
  }
}

bool domain_node::is_private(const identity& domain) const {
  const auto* advert = adverts_.find(domain);
  return advert && advert->value.auth == auth_mechanism::psk;
}

/// Whether this node may begin to talk to `node` about the domain.
bool domain_node::may_hear_of(const entry& e, const identity& node) const {
  return !is_private(e.domain) || e.membership->is_member(node) || e.membership->was_member(node) ||
         is_introducer(adverts_.find(e.domain)->value, node);
}

/// Whether `node` is in some domain with this node, and `asker` may hear of none of these.
bool domain_node::is_secret(const identity& node, const identity& asker) const {
  bool is_member = false;
  for (const auto& [domain, e] : entries_) {
    if (!e->is_active() || !e->membership->is_member(node)) continue;
    if (may_hear_of(*e, asker)) return false;
    is_member = true;
  }
  return is_member;
}

/// Whether this node is an introducer, which stores the advert at the nodes near the domain, so that others find it
/// there.
bool domain_node::announces(const entry& e) const {
  const auto* advert = adverts_.find(e.domain);
  return e.is_active() && advert && is_introducer(advert->value, self_);
}

void domain_node::announce(entry& e, time_ms now, domain_effects& out) {
  e.announces_ms = std::clamp(e.announces_ms * 2, config_.announce_min_ms, config_.announce_max_ms);
  e.announces_at = now + e.announces_ms / 2 + random_.below(e.announces_ms);
  (void)search_.start(e.domain, std::nullopt, now, taking<search_effects>{*this, now, out},
                      is_private(e.domain) ? search_by::alias : search_by::identity);
}

/// Gives the advert of a public domain to the nodes near its identity. The nodes near the alias of any domain get only
/// the address of this introducer.
void domain_node::announce_to(const search_ended& keepers, time_ms now, domain_effects& out) {
  const auto& domain = keepers.domain;
  if (!keepers.is_by_alias) {
    if (!is_private(domain))
      for (const auto& keeper : keepers.nearest)
        adverts_.tell(keeper, domain, taking<domain_store_effects>{*this, now, out});
    (void)search_.start(domain, std::nullopt, now, taking<search_effects>{*this, now, out}, search_by::alias);
    return;
  }
  const auto introducers = introducers_of(adverts_.find(domain)->value);
  const auto own = std::ranges::find(introducers, self_, &introducer::node);
  if (own == introducers.end()) return;
  for (const auto& keeper : keepers.nearest)
    search_.offer_referral(keeper, domain, own->advert, taking<search_effects>{*this, now, out});
}

// --- reports ---

const membership_protocol* domain_node::membership(const identity& domain) const noexcept {
  const auto* e = find_entry(domain);
  return e ? e->membership.get() : nullptr;
}

bool domain_node::is_entering(const identity& domain) const {
  const auto* e = find_entry(domain);
  if (!e) return false;
  if (e->role == domain_role::member)
    return e->started && (!e->membership->is_member(self_) || !e->is_complete || e->awaits_history);
  return e->role == domain_role::joining;
}

std::string domain_node::key_file(const identity& domain) const {
  const auto* e = find_entry(domain);
  return e ? e->key_file : std::string{};
}

psk_list domain_node::keys(const identity& domain) const {
  const auto* e = find_entry(domain);
  return e ? e->keys : psk_list{};
}

std::vector<bytes> domain_node::moved_introducers(const identity& domain, const bytes& own_advert) const {
  std::vector<bytes> moved;
  const auto* advert = adverts_.find(domain);
  for (const auto& i : advert ? introducers_of(advert->value) : std::vector<introducer>{}) {
    const auto linked = node_adverts_.find(i.node);
    if (i.node != self_ && linked == node_adverts_.end()) continue;
    const auto& wire = i.node == self_ ? own_advert : linked->second;
    const auto then = decode_node_advert(i.advert), now = decode_node_advert(wire);
    if (!now || now->value.addresses.empty()) continue;
    const auto remains = [&now](const auto& address) { return std::ranges::contains(now->value.addresses, address); };
    const bool has_stayed =
        then && !then->value.addresses.empty() && std::ranges::all_of(then->value.addresses, remains);
    if (!has_stayed && !std::ranges::contains(moved, wire)) moved.push_back(wire);
  }
  return moved;
}

expected<std::vector<eris_key>> domain_node::secrets(const identity& domain) {
  auto* e = find_active(domain);
  if (!e) return error{errc::not_found, "this node is not in that domain"};
  const auto keyless = convergence_secret(domain, {});
  std::vector<eris_key> all{keyless};
  for (const auto& key : e->keys) all.push_back(convergence_secret(domain, {key}));
  all.push_back(keyless);
  return all;
}

expected<domain_report> domain_node::summary(const identity& domain) const {
  domain_report r;
  r.domain = domain;
  const auto* a = adverts_.find(domain);
  const auto* e = find_entry(domain);
  if (!a && !e) return error{errc::not_found, "that domain is not known here; `hanse domain find` asks other nodes"};
  if (a) {
    r.name = a->value.name;
    r.version = a->value.version;
    r.auth = a->value.auth;
    r.has_key = !keys(domain).empty();
    r.successor = a->value.successor;
    r.allowed = a->value.permissions;
    r.stack = stack_of(a->value, e ? e->instance : std::string{});
    for (const auto& i : introducers_of(a->value)) r.introducers.push_back(i.node);
    r.introduces = std::ranges::find(r.introducers, self_) != r.introducers.end();
  }
  if (!e) return r;
  r.role = e->role;
  r.why = e->why;
  r.instance = e->instance;
  for (auto& j : requester_.reports())
    if (j.domain == domain) r.join = std::move(j);
  if (!e->membership || !e->started) return r;
  r.expelled = e->membership->expelled();
  r.erased_members = e->membership->erased_members();
  r.departed = e->membership->departed();
  r.departed_voluntarily = e->membership->departed_voluntarily();
  if (e->role == domain_role::member) r.lacks = e->membership->lacks();
  if (e->witness) { // it lets this node back in
    r.introducers.push_back(e->witness);
    r.lacks = "the domain's history, which it fetches from " + to_short_string(e->witness);
  }
  if (const auto* lattice = e->lattice(); lattice != nullptr && lattice->advert_version() != 0)
    r.founded_ms = lattice->map().founded_ms();
  r.predecessors = e->predecessors;
  if (const auto* heir = heir_of(domain)) r.heir = heir->domain;
  r.level = e->membership->level_of(self_);
  r.awaits_history = e->awaits_history;
  r.has_ended_key = e->rotates_at && is_private(domain);
  if (e->history.generation != 0 && may_admit(*e, self_))
    std::ranges::copy_if(r.introducers, std::back_inserter(r.introducers_without_key), [&](const identity& node) {
      return node != self_ && may_admit(*e, node) && !e->key_holders.contains(node);
    });
  r.may_write = e->membership->may_write() && !e->awaits_history;
  r.members = e->membership->member_count();
  return r;
}

void domain_node::add_status(domain_report& r) const {
  if (const auto* e = find_entry(r.domain); e && e->membership && e->started)
    static_cast<membership_status&>(r) = e->membership->status();
}

expected<domain_report> domain_node::report(const identity& domain) const {
  HANSE_TRY(auto r, summary(domain));
  add_status(r);
  return r;
}

std::vector<domain_report> domain_node::reports() const {
  auto all = summaries();
  for (auto& r : all) add_status(r);
  return all;
}

std::vector<domain_report> domain_node::summaries() const {
  auto all = adverts_.domains();
  for (const auto& [domain, e] : entries_) all.push_back(domain);
  std::ranges::sort(all);
  all.erase(std::unique(all.begin(), all.end()), all.end());
  std::vector<domain_report> out;
  for (const auto& d : all)
    if (auto r = summary(d)) out.push_back(*std::move(r));
  return out;
}

bool domain_node::is_online(const entry& e, const identity& member) const {
  return e.overlay ? e.overlay->is_online(member) : member == self_ || links_.contains(member);
}

std::vector<domain_member> domain_node::members(const identity& domain) const {
  std::vector<domain_member> out;
  const auto* e = find_entry(domain);
  if (!e || !e->membership) return out;
  for (auto& m : e->membership->members()) {
    domain_member d{std::move(m.view), m.has_forked, false, {}};
    d.online = is_online(*e, d.view.member);
    if (e->overlay) d.overlay = e->overlay->find(d.view.member);
    if (const auto seen = seen_.find(d.view.member); seen != seen_.end()) d.last_seen_ms = seen->second;
    out.push_back(std::move(d));
  }
  return out;
}

} // namespace hanse
