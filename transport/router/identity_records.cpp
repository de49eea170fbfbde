// See internal/identity_lookup.hpp. This file publishes the node's adverts, keeps those of others, and answers
// searches.
#include "hanse/protocols/wire/internal/wire_fields.hpp"
#include "hanse/transport/router/internal/advert_flood.hpp"
#include "hanse/transport/router/internal/advertised.hpp"
#include "hanse/transport/router/internal/identity_lookup.hpp"

#include <algorithm>

namespace hanse::internal {

namespace {

constexpr time_ms publish_after_ms = 500;       ///< an engine that ends sooner is never published
constexpr time_ms publish_retry_ms = 15'000;    ///< if there were too few replicas; doubles
constexpr time_ms expire_kept_ms = 600'000;     ///< how often old records are removed
constexpr std::size_t handed_records_max = 512; ///< for one new neighbour
constexpr std::size_t handing_replicas = 2;     ///< so many of a record's replicas hand it over

search_place alias_place(const identity& subject) {
  return search_place_of(search_alias_of(subject));
}

bytes record_body(std::uint64_t kind, time_ms life_ms, const std::vector<bytes>& record) {
  return encode_array(kind, lookup_format, life_ms, record);
}

} // namespace

std::vector<bytes> identity_lookup::record_of(const bytes& wire) const {
  const auto claim = read_claim(wire).value_or(advert_claim{});
  std::vector<bytes> record;
  if (const auto* node = store_.node(claim.is_engine ? claim.node : claim.subject)) {
    for (const auto& a : node->value.addresses) { // an address that says where its relay listens needs no advert
      const auto at = a.address.find("://");
      const auto relay = identity::parse(std::string_view{a.address}.substr(at == std::string::npos ? 0 : at + 3));
      const auto* advert = relay ? store_.node(*relay) : nullptr;
      if (advert && std::ranges::count(record, advert->wire) == 0) record.push_back(advert->wire);
    }
    if (claim.is_engine) record.push_back(node->wire);
  }
  record.push_back(wire);
  return record;
}

void identity_lookup::tell(const identity& to, const identity& subject, bool dials) {
  if (const auto* wire = advert_of(subject)) send(to, record_body(tell_kind, 0, record_of(*wire)), dials);
}

// --- this node's adverts ---

void identity_lookup::plan(const identity& subject, publication& p, time_ms due_ms) {
  due_.erase({p.due_ms, subject});
  p.due_ms = due_ms;
  due_.emplace(due_ms, subject);
}

void identity_lookup::advertised(const bytes& wire) {
  const auto claim = is_publishing_ ? read_claim(wire) : std::nullopt;
  if (!claim) return;
  const auto& subject = claim->subject;
  auto& p = own_[subject];
  p.wire = wire;
  if (announcing_.contains(subject)) return; // the replicas get this version
  const auto* engine = store_.engine(subject);
  if (!engine || !engine->value.protocols.empty() || p.has_replicas) return plan(subject, p, now() + publish_after_ms);
  due_.erase({p.due_ms, subject}); // it has ended before anybody could find it
  own_.erase(subject);
}

/// A node without addresses publishes nothing, because nobody could dial it.
void identity_lookup::publish() {
  const auto* own = directory_.flood().publishes() && self_lookup_.is_settled ? store_.node(self()) : nullptr;
  const bool should = own != nullptr && !own->value.addresses.empty();
  if (std::exchange(is_publishing_, should) != should) {
    for (const auto& subject : std::exchange(announcing_, {})) search_.stop(subject);
    own_.clear();
    due_.clear();
    search_ms_ = now();
    if (!should) return;
    advertised(own->wire);
    for (const auto& engine : directory_.own_engines())
      if (const auto* wire = advert_of(engine)) advertised(*wire);
  }
  while (!due_.empty() && due_.begin()->first <= now() && announcing_.size() < publications_max) {
    const auto subject = due_.begin()->second;
    if (search_.is_searching(subject)) {
      plan(subject, own_.at(subject), now() + publish_after_ms);
      continue;
    }
    due_.erase(due_.begin());
    if (subject != self() && !directory_.own_engines().contains(subject) &&
        own_.at(subject).wire.empty()) { // it has moved away
      own_.erase(subject);
      continue;
    }
    announcing_.insert(subject);
    (void)search_.start(subject, std::nullopt, now(), effects_, search_by::alias);
  }
}

/// Sends a record to its replicas. `wire` is only kept until they have it; after that, the directory has the advert.
void identity_lookup::published(const identity& subject, const std::vector<identity>& replicas) {
  announcing_.erase(subject);
  auto& p = own_.at(subject);
  const bool is_here = subject == self() || directory_.own_engines().contains(subject);
  if (const auto* wire = p.wire.empty() ? advert_of(subject) : &p.wire) {
    const auto body = record_body(keep_kind, kept_advert_ms, record_of(*wire));
    for (const auto& replica : replicas) send(replica, body, true);
  }
  if (!is_here) {
    own_.erase(subject);
    return;
  }
  p.wire = {};
  p.has_replicas |= !replicas.empty();
  const bool has_enough = replicas.size() >= identity_search_config.copies;
  p.pause_ms = has_enough ? republish_ms : std::clamp<time_ms>(2 * p.pause_ms, publish_retry_ms, republish_ms);
  plan(subject, p, now() + p.pause_ms / 2 + random_.below(p.pause_ms));
  if (has_enough) p.pause_ms = 0;
}

void identity_lookup::redirect(const identity& peer, const identity& engine) {
  if (!directory_.flood().publishes() || redirects_.take_for(directory_.account_of(peer), now()) != 0) return;
  if (const auto host = directory_.host_of(engine); host && (host != self() || is_deleted(store_, engine)))
    tell(peer, engine, false);
  else
    revalidate({engine, self()});
}

// --- the adverts of others ---

/// When an engine is at another node than before, both nodes hear of the advert that wins. So the old node can redirect
/// its callers, and two copies of a durable engine learn of each other.
expected<unit> identity_lookup::keep(const identity& from, const std::vector<bytes>& record, time_ms life_ms) {
  const auto offered = read_claim(record.back()).value_or(advert_claim{});
  const auto host_before = directory_.host_of(offered.subject);
  (void)directory_.ingest(record, from);
  if (const auto host = directory_.host_of(offered.subject); host_before && host_before != offered.node) {
    const auto loser = host == offered.node ? host_before : offered.node;
    if (loser != self() && looks_up(store_.node(loser)) && redirects_.take_for(directory_.account_of(from), now()) == 0)
      tell(loser, offered.subject, true);
  }
  if (kept_.empty()) expire_ms_ = now() + expire_kept_ms;
  for (const auto& wire : record) {
    const auto subject = read_claim(wire).value_or(advert_claim{}).subject;
    auto kept = kept_.find(subject);
    if (kept == kept_.end()) {
      if (!publisher_quota_.take(from)) return error{errc::table_full, "adverts that are kept for one node"};
      kept = kept_.emplace(subject, kept_advert{from, alias_place(subject)}).first;
    }
    kept->second.until_ms = std::max(kept->second.until_ms, now() + life_ms);
    kept->second.is_subject |= subject == offered.subject;
    directory_.note_use(subject);
  }
  return ok();
}

void identity_lookup::forget_expired() {
  expire_ms_ = now() + expire_kept_ms;
  std::erase_if(kept_, [this](const auto& entry) {
    const bool is_over = entry.second.until_ms <= now() || !advert_of(entry.first);
    if (is_over) publisher_quota_.give_back(entry.second.publisher);
    return is_over;
  });
}

void identity_lookup::stored(const identity& subject) {
  if (by_alias_.empty()) return;
  by_alias_[alias_place(subject)] = subject;
  if (by_alias_.size() > 2 * (store_.node_count() + store_.engine_count())) by_alias_ = {}; // most of them are gone
}

/// Returns the identity whose alias has this place; none if it has never had an advert here.
identity identity_lookup::subject_at(search_place place) {
  if (by_alias_.empty()) {
    for (const auto& n : store_.nodes(now())) by_alias_[alias_place(n.node)] = n.node;
    for (const auto& e : store_.engines()) by_alias_[alias_place(e.advert->value.engine)] = e.advert->value.engine;
  }
  const auto found = by_alias_.find(place);
  return found == by_alias_.end() ? identity{} : found->second;
}

/// In a large network, an advert that this node has merely heard of may be out of date, and would end the search.
void identity_lookup::answer(const search_asked& asked) {
  const auto subject = asked.version < wire_number_max ? subject_at(search_place_of(asked.domain)) : identity{};
  if (subject && known_version(subject) > asked.version && store_.trust(subject) != trust_banned) {
    const auto host = directory_.host_of(subject);
    const auto kept = kept_.find(subject);
    const bool has_left = host == self() && !directory_.own_engines().contains(subject);
    if ((kept != kept_.end() && kept->second.is_subject) ||
        (!has_left && directory_.flood().is_current(host ? host : subject)))
      tell(asked.from, subject, false);
  }
  search_effects near;
  search_.answer(asked.from, asked.domain, near);
  for (auto& effect : near) send(asked.from, std::move(std::get<peer_message>(effect).body), false);
  if (asked.domain == asked.from) hand_over(asked.from);
}

/// A node that searches for its own place may be new. It gets the records for which it is now one of the nearest nodes.
void identity_lookup::hand_over(const identity& node) {
  if (kept_.empty() || !can_be_replica(node) || hand_overs_.take_for(directory_.account_of(node), now()) != 0) return;
  const auto theirs = search_place_of(node), ours = search_place_of(self());
  std::size_t count = 0;
  for (const auto& [subject, kept] : kept_) {
    const auto* wire = kept.is_subject && kept.until_ms > now() ? advert_of(subject) : nullptr;
    if (!wire || search_.count_nearer(theirs, kept.place) >= identity_search_config.copies ||
        search_.count_nearer(ours, kept.place) >= handing_replicas)
      continue;
    send(node, record_body(keep_kind, kept.until_ms - now(), record_of(*wire)), false);
    if (++count == handed_records_max) return;
  }
}

} // namespace hanse::internal
