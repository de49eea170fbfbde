// See internal/advert_flood.hpp.
#include "hanse/transport/router/internal/advert_flood.hpp"

#include "hanse/crypto/internal/assertions.hpp"
#include "hanse/protocols/routing/peer_book.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"
#include "hanse/transport/router/internal/identity_lookup.hpp"
#include "hanse/transport/router/router.hpp"

#include <algorithm>

namespace hanse::internal {

namespace {

constexpr std::string_view flood_note_kind = "advert-flood";
constexpr std::uint64_t flood_note_format = 1;
constexpr time_ms flood_upkeep_ms = 60'000; ///< how often a crowded node renews its note and forgets adverts

bool lists_protocol(const signed_node_advert* advert, const protocol_id& protocol) {
  return advert != nullptr && std::ranges::any_of(advert->value.protocols, [&](const protocol_id& p) {
           return p.name == protocol.name && p.major == protocol.major;
         });
}

} // namespace

bool looks_up(const signed_node_advert* advert) {
  return lists_protocol(advert, lookup_protocol());
}

identity advert_flood::node_of(const identity& subject) const {
  const auto host = directory_.host_of(subject);
  return host ? host : subject;
}

/// Returns whether `node` is this node, was added or trusted by the operator, or shares a domain with this node.
bool advert_flood::is_close(const identity& node) const {
  const auto has_it = [&node](const auto& d) { return d.second.contains(node); };
  return node == scope_.self || peers_.pinned.contains(node) || store_.trust(node) > trust_default ||
         std::ranges::any_of(peers_.domains, has_it);
}

bool advert_flood::is_current(const identity& host) const {
  return !publishes_ || directory_.connected(host) || is_close(host);
}

bool advert_flood::knows_too_many() const {
  const auto known = store_.node_count(), most = directory_.options().flooded_nodes;
  if (known <= most) return false;
  std::size_t members = 0;
  for (const auto& [id, domain] : peers_.domains) members = std::max(members, domain.members.size());
  return known > most + members + peers_.pinned.size();
}

void advert_flood::set_crowded(bool is_crowded) {
  if (std::exchange(is_crowded_, is_crowded) == is_crowded) return;
  early_hosts_.clear();
  if (!is_crowded) return transient_.clear();
  for (const auto& engine : store_.engines()) early_hosts_.insert(engine.advert->value.node);
}

/// A large node stays so down to half of the limit, because estimates and links vary.
void advert_flood::set_estimate(double live_nodes) {
  const auto most = static_cast<double>(directory_.options().flooded_nodes);
  has_many_nodes_ = live_nodes > (has_many_nodes_ ? most / 2 : most);
  update();
}

void advert_flood::update() {
  if (!takes_part_) return;
  const auto most = directory_.options().flooded_nodes;
  has_many_links_ = peers_.connected.size() > (has_many_links_ ? most / 2 : most);
  const bool is_large = has_many_nodes_ || has_many_links_;
  if (is_large && publish_until_ms_ < now() + flood_note_ms / 2) publish_until_ms_ = now() + flood_note_ms;
  publishes_ = now() < publish_until_ms_;
  set_crowded(publishes_ || knows_too_many());

  const bool was_on = std::exchange(is_on_, !is_large);
  const bool resumes = is_on_ && !was_on;
  // Each node that hears a later time passes it on. Small steps would keep the whole network sending notes.
  const bool is_news = publish_until_ms_ > std::max(now(), announced_until_ms_ + flood_note_ms / 4);
  if (is_news) announced_until_ms_ = publish_until_ms_;
  if (is_news || resumes || (!is_on_ && !peers_.domains.empty()))
    for (auto& [peer, is_asked] : greeted_) {
      // Without a flood, the adverts of a domain's members come only from its neighbours in the overlay.
      const bool asks = !is_on_ && !is_asked && directory_.is_overlay_neighbour(peer);
      is_asked |= asks;
      if (is_news || resumes || asks) send_to(peer, resumes || asks);
    }

  if (now() >= forget_ms_) {
    forget_ms_ = now() + flood_upkeep_ms;
    if (!is_on_) forget_unused();
  }
  due_ms_ = publishes_ ? forget_ms_ : UINT64_MAX;
}

// --- links ---

std::optional<bytes> advert_flood::note_for(const identity& peer) const {
  if (!publishes_ || !looks_up(store_.node(peer))) return std::nullopt;
  return encode_array(flood_note_kind, flood_note_format, publish_until_ms_, 0U);
}

void advert_flood::send_to(const identity& peer, bool with_summary) {
  std::vector<bytes> wires;
  if (auto encoded = note_for(peer)) wires.push_back(*std::move(encoded));
  if (with_summary) wires.push_back(store_.summary().encode());
  if (!wires.empty()) scope_.out.adverts.push_back({std::move(wires), {}, peer});
}

/// Without a flood, the note takes the place of the summary, because this node wants no adverts of others.
std::vector<bytes> advert_flood::greet(const identity& peer) {
  greeted_[peer] = false;
  auto wires = directory_.greeting();
  auto encoded = note_for(peer);
  if (!encoded) return wires;
  wires.insert(wires.end() - 1, *std::move(encoded));
  if (!is_on_) wires.pop_back();
  return wires;
}

void advert_flood::ask_again(const identity& peer) {
  if (is_greeted(peer)) scope_.out.adverts.push_back({greet(peer), {}, peer});
}

void advert_flood::link_down(const identity& peer) {
  greeted_.erase(peer);
  withheld_.erase(peer);
}

/// A peer that cannot look up is always greeted, because it can call only what it is told of.
void advert_flood::adverts_received(const identity& peer, bool has_own, bool is_brief) {
  const auto* advert = store_.node(peer);
  if (!is_greeted(peer) && !(is_brief && (!advert || looks_up(advert)))) to_greet.push_back(peer);
  if (has_own) to_meet.push_back(peer);
}

bool advert_flood::take_note(byte_view wire, const identity& from) {
  msgpack_reader in{wire};
  in.array_exactly(4);
  if (in.text(flood_note_kind.size()) != flood_note_kind || in.unsigned_integer() != flood_note_format) return false;
  const auto publish_until_ms = in.unsigned_integer();
  (void)in.unsigned_integer();
  if (!in.finish()) return false;
  if (!directory_.connected(from)) return true;
  const auto latest_ms = now() + flood_note_ms;
  publish_until_ms_ = std::max(publish_until_ms_, std::min(publish_until_ms, latest_ms));
  update();
  return true;
}

/// Without a flood, a peer gets only the adverts of the members of its domains.
std::vector<bytes> advert_flood::adverts_missing_in(const advert_summary& theirs, const identity& peer) {
  std::vector<const domain_members*> common;
  for (const auto& [id, domain] : peers_.domains)
    if (domain.contains(peer)) common.push_back(&domain);
  auto wires = is_on_ || !common.empty() ? store_.missing_in(theirs) : std::vector<bytes>{};
  if (!is_on_)
    std::erase_if(wires, [&](const bytes& wire) {
      const auto node = node_of(read_claim(wire).value_or(advert_claim{}).subject);
      return std::ranges::none_of(common, [&node](const auto* domain) { return domain->contains(node); });
    });
  wires = without_secrets(std::move(wires), peer);
  if (auto encoded = note_for(peer)) wires.insert(wires.begin(), *std::move(encoded));
  return wires;
}

// --- secrets ---

bool advert_flood::hears_all(const identity& peer) const {
  const auto keeps_it_out = [&](const auto& d) {
    return d.second.is_private && d.second.contains(scope_.self) && !d.second.contains(peer);
  };
  if (!are_domains_loading && std::ranges::none_of(peers_.domains, keeps_it_out)) return true;
  const auto& book = directory_.options().peers;
  return book && (book->is_added(peer) || book->is_own(peer));
}

bool advert_flood::share_domain(const identity& one, const identity& other) const {
  return std::ranges::any_of(peers_.domains,
                             [&](const auto& d) { return d.second.contains(one) && d.second.contains(other); });
}

bool advert_flood::is_secret(const identity& node, const identity& peer) const {
  const auto has_it = [&node](const auto& d) { return d.second.is_private && d.second.contains(node); };
  return (are_domains_loading || std::ranges::any_of(peers_.domains, has_it)) && !hears_all(peer) &&
         !share_domain(node, peer);
}

/// Any node may be about to join, so not only the present members are left out.
std::vector<bytes> advert_flood::without_secrets(std::vector<bytes> wires, const identity& peer) {
  const auto is_withheld = [&](const bytes& wire) {
    const auto node = node_of(read_claim(wire).value_or(advert_claim{}).subject);
    return node != peer && node != scope_.self && !share_domain(node, peer);
  };
  if (!hears_all(peer) && std::erase_if(wires, is_withheld) > 0) withheld_.insert(peer);
  return wires;
}

void advert_flood::introduce(const std::vector<identity>& nodes, const domain_members& domain) {
  for (const auto& peer : withheld_) {
    if (!domain.contains(peer)) continue;
    for (const auto& node : nodes) {
      if (node == peer || !domain.contains(node) || !store_.node(node)) continue;
      std::vector<bytes> wires{store_.node(node)->wire};
      for (const auto& engine : store_.engines_of(node)) wires.push_back(store_.engine(engine)->wire);
      scope_.out.adverts.push_back({std::move(wires), {}, peer});
    }
  }
}

// --- adverts ---

void advert_flood::stored(const identity& subject, advert_origin origin, bool was_known, advert_effects& effects) {
  if (origin == advert_origin::own && subject == scope_.self)
    takes_part_ = directory_.options().share_adverts && looks_up(store_.node(subject));
  if (!is_crowded_) return set_crowded(takes_part_ && knows_too_many());
  const auto node = node_of(subject);
  if (origin != advert_origin::learned || early_hosts_.contains(node) || is_close(node)) return removed(subject);
  if (was_known && !transient_.contains(subject)) return; // a new version does not demote an advert
  transient_[subject] = now();
  if (!is_on_)
    std::erase_if(effects, [](const advert_effect& effect) {
      const auto* write = std::get_if<advert_persist>(&effect);
      return write && write->write.value;
    });
}

bool advert_flood::passes_on(byte_view wire) const {
  return is_on_ || !transient_.contains(read_claim(wire).value_or(advert_claim{}).subject);
}

void advert_flood::note_use(const identity& subject) {
  if (transient_.empty()) return;
  for (const auto& id : {subject, node_of(subject)})
    if (const auto used = transient_.find(id); used != transient_.end()) used->second = now();
}

/// The adverts of a new member may have come before the news that it is one.
std::vector<advert_news> advert_flood::members_changed(const domain_members& domain) {
  std::vector<advert_news> held_back;
  if (transient_.empty()) return held_back;
  for (const auto& member : domain.members) {
    std::vector<bytes> wires;
    if (store_.node(member) && transient_.erase(member) > 0 && !is_on_) wires.push_back(store_.node(member)->wire);
    for (const auto& engine : store_.engines_of(member))
      if (transient_.erase(engine) > 0 && !is_on_) wires.push_back(store_.engine(engine)->wire);
    if (!wires.empty()) held_back.push_back({std::move(wires), member});
  }
  return held_back;
}

void advert_flood::forget_unused() {
  const auto* lookup = scope_.lookup;
  std::vector<identity> unused;
  for (auto& [subject, used_ms] : transient_) {
    const auto node = node_of(subject);
    if (now() >= used_ms + transient_advert_ms && !directory_.connected(node) && !is_close(node) &&
        !(lookup && lookup->keeps(subject)))
      unused.push_back(subject);
  }
  if (unused.empty()) return;
  std::ranges::sort(unused); // the order of the table must not be seen
  forget_(unused);
}

void advert_flood::audit() const {
  assert_that(is_on_ || publishes_, "a node whose flood is off publishes its adverts");
  assert_that(is_crowded_ || transient_.empty(), "only a crowded node has transient adverts");
  if (!is_audit_due(transient_.size() + greeted_.size())) return;
  for (const auto& [peer, is_asked] : greeted_) assert_that(directory_.connected(peer), "a greeted peer has a link");
  for (const auto& [subject, used_ms] : transient_)
    assert_that(store_.node(subject) || store_.engine(subject), "a transient advert is stored");
}

} // namespace hanse::internal
