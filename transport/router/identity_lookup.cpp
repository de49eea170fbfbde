// See internal/identity_lookup.hpp. This file has the node's own searches, and identity_records.cpp what it keeps.
#include "hanse/transport/router/internal/identity_lookup.hpp"

#include "hanse/crypto/internal/assertions.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"
#include "hanse/transport/router/internal/advert_flood.hpp"
#include "hanse/transport/router/router.hpp"

#include <algorithm>
#include <cmath>

// A node that takes part lists `hanse.lookup/1.0` in its advert. In a `seek`, the version 2^63 - 1 asks only for the
// nodes. A sender that puts its own identity in place of the alias also asks for the records that it should keep.

namespace hanse::internal {

namespace {

constexpr time_ms flood_head_start_ms = 250; ///< in a small network, the advert is most often on its way
constexpr time_ms usual_dial_ms = 1000;      ///< shorter: more needless searches; longer: moved engines are found later
constexpr time_ms first_round_pause_ms = 500; ///< between two rounds of a search; doubles
constexpr time_ms first_self_lookup_pause_ms = 1000, settled_self_lookup_pause_ms = 120'000;
constexpr unsigned counted_misses_max = 6; ///< larger: new unknown identities delay the old ones for longer
constexpr std::size_t self_lookup_tries_max = 4;
constexpr std::size_t record_adverts_max = 2 + advert_addresses_max;
constexpr std::uint64_t last_search_kind = 4; ///< referrals are for private domains

} // namespace

identity_lookup::identity_lookup(router_scope& scope, directory& known, random_source& random)
    : scope_(scope), directory_(known), store_(known.adverts()), random_(random),
      search_(scope.self, random, identity_search_config, scope.limits.nodes),
      search_quota_(scope.limits.sought_identities), publisher_quota_(scope.limits.kept_adverts) {
  // A member that heard of an outsider would dial it, and so reveal itself. In a large network, it has to dial others.
  search_.is_secret = [&known](const identity& node, const identity& asker) {
    const auto& flood = known.flood();
    return flood.is_secret(node, asker) || (!flood.publishes() && flood.is_secret(asker, node));
  };
}

const bytes* identity_lookup::advert_of(const identity& subject) const {
  if (const auto* engine = store_.engine(subject)) return &engine->wire;
  const auto* node = store_.node(subject);
  return node ? &node->wire : nullptr;
}

std::uint64_t identity_lookup::known_version(const identity& subject) const {
  if (const auto* engine = store_.engine(subject)) return engine->value.version;
  const auto* node = store_.node(subject);
  return node ? node->value.version : 0;
}

/// Whether others can be sent to this node. One that names a relay is behind a NAT.
bool identity_lookup::can_be_replica(const identity& node) const {
  const auto* advert = store_.node(node);
  if (!looks_up(advert) || store_.trust(node) == trust_banned) return false;
  const auto& policy = directory_.options().addresses;
  const auto found = select_addresses(node, advert->value.addresses, address_origin::advertised, {}, policy, {}, 0);
  const auto is_relayed = [](const address_candidate& c) { return c.address.form == address_form::relayed; };
  return !found.candidates.empty() && std::ranges::none_of(found.candidates, is_relayed);
}

// --- searches of this node ---

bool identity_lookup::seek(const search_request& request) {
  std::erase_if(awaited_peers_, [this](const auto& peer) { return peer.second <= now(); });
  const auto& flood = directory_.flood();
  if (!flood.takes_part() || (search_.contacts() == 0 && awaited_peers_.empty() && !flood.publishes()))
    return !awaited_peers_.empty();
  auto found = lookups_.find(request.subject);
  if (found == lookups_.end()) {
    if (!search_quota_.take(request.source, 1, true)) {
      scope_.drop({errc::table_full, "too many identities are being looked up"});
      return false;
    }
    if (misses_.size() >= 2 * scope_.limits.sought_identities.size())
      std::erase_if(misses_, [this](const auto& entry) { return !lookups_.contains(entry.first); });
    misses_.try_emplace(request.subject, misses{0, now()});
    const auto delay_ms = request.host ? usual_dial_ms : flood.publishes() ? 0 : flood_head_start_ms;
    found = lookups_.emplace(request.subject, pending_lookup{request, known_version(request.subject)}).first;
    found->second.due_ms = now() + delay_ms;
    search_ms_ = std::min(search_ms_, found->second.due_ms);
  }
  auto& s = found->second;
  s.request.until_ms = std::max(s.request.until_ms, request.until_ms);
  if (!request.host) s.request.host = {};
  s.request.may_be_domain |= request.may_be_domain;
  if (s.is == pending_lookup::stage::has_failed && flood.publishes() && now() < request.until_ms)
    s.is = pending_lookup::stage::waits;
  return s.is != pending_lookup::stage::has_failed || !awaited_peers_.empty();
}

void identity_lookup::revalidate(const search_request& request) {
  if (directory_.flood().publishes() && request.subject.kind() == identity_kind::individual &&
      !directory_.domain(request.subject))
    (void)seek(request);
}

/// Precondition: the routing has checked the nesting of the group.
bool identity_lookup::seek_members(const envelope& e, time_ms since_ms) {
  const auto until_ms = search_deadline(e, since_ms);
  bool may_come = false;
  std::vector<identity> todo{e.destination};
  for (std::size_t i = 0; i < todo.size() && i < composite_leaves_max && now() < until_ms; ++i) {
    const auto* group = directory_.group(todo[i]);
    if (!group) continue;
    for (const auto& m : group->members) {
      if (m.member.kind() == identity_kind::composite)
        todo.push_back(m.member);
      else if (!advert_of(m.member))
        may_come |= seek({m.member, e.source, std::min(until_ms, since_ms + ttl_default_ms)});
    }
  }
  return may_come;
}

/// Ends the searches that have found something or are forgotten, and begins the rounds that are due.
void identity_lookup::follow_searches() {
  const bool has_changed = std::exchange(changes_, directory_.changes()) != directory_.changes();
  if (lookups_.empty() || (!has_changed && now() < search_ms_)) return;
  std::erase_if(lookups_, [this](const auto& entry) {
    const auto& [subject, s] = entry;
    const bool is_found = known_version(subject) != s.version || directory_.connected(s.request.host);
    if (!is_found && (s.is != pending_lookup::stage::has_failed || now() < s.due_ms)) return false;
    if (is_found) misses_.erase(subject);
    if (s.is == pending_lookup::stage::runs) {
      search_.stop(subject);
      round_quota_.give_back(s.request.source);
    }
    search_quota_.give_back(s.request.source);
    return true;
  });
  search_ms_ = UINT64_MAX;
  std::erase_if(debts_, [this](const auto& debt) { return debt.second <= now(); });
  std::multimap<std::pair<unsigned, time_ms>, pending_lookup*> queue;
  for (auto& [subject, s] : lookups_) {
    if (s.is == pending_lookup::stage::runs) continue;
    if (now() < s.due_ms)
      search_ms_ = std::min(search_ms_, s.due_ms);
    else
      queue.emplace(place_in_queue(subject), &s);
  }
  for (const auto& [place, s] : queue) begin_round(*s);
}

/// The identity with the fewest misses comes first, and of those the latest, so that many unknown identities do not
/// delay a new one. Those with many misses take turns.
std::pair<unsigned, time_ms> identity_lookup::place_in_queue(const identity& subject) const {
  const auto& m = misses_.at(subject);
  return {m.count, m.count < counted_misses_max ? UINT64_MAX - m.last_ms : m.last_ms};
}

/// Returns the earliest time for another round of `source`. It assumes that all rounds under way find nothing.
time_ms identity_lookup::earliest_round_ms(const identity& source) const {
  const auto debt = debts_.find(source);
  const auto source_debt_ms = debt == debts_.end() ? now() : debt->second;
  const auto end_ms = std::max(std::max(debt_ms_, now()) + (round_quota_.used() + 1) * fruitless_round_ms,
                               source_debt_ms + (round_quota_.held(source) + 1) * 2 * fruitless_round_ms);
  return end_ms - std::min(end_ms, fruitless_debt_max_ms);
}

/// Begins a round that is due, unless it has to wait. A search gives up when no message waits for it any more.
void identity_lookup::begin_round(pending_lookup& s) {
  const auto& subject = s.request.subject;
  if (const auto earliest_ms = earliest_round_ms(s.request.source); now() < earliest_ms) {
    search_ms_ = std::min(search_ms_, earliest_ms);
    if (now() < std::max(s.due_ms + route_patience_ms, directory_.flood().publishes() ? s.request.until_ms : 0)) return;
    scope_.drop({errc::rate_limited, "too many lookups have found nothing"});
    s.has_new_contact = false;
    return plan_round(s);
  }
  if (search_.is_searching(subject) || !round_quota_.take(s.request.source)) return; // a search ends first
  s.is = pending_lookup::stage::runs;
  s.has_new_contact = false;
  const auto started = search_.start(subject, s.version, now(), effects_, search_by::alias);
  assert_that(started.has_value(), "the search has room for all rounds of a node");
}

void identity_lookup::end_round(pending_lookup& s) {
  round_quota_.give_back(s.request.source);
  auto& source_debt_ms = debts_[s.request.source];
  source_debt_ms = std::max(source_debt_ms, now()) + 2 * fruitless_round_ms;
  debt_ms_ = std::max(debt_ms_, now()) + fruitless_round_ms;
  if (s.request.may_be_domain && s.pause_ms == 0) scope_.out.unknown.insert(s.request.subject);
  auto& m = misses_.at(s.request.subject);
  m = {std::min(m.count + 1, counted_misses_max), now()};
  plan_round(s);
}

/// In a large network, the engine may just have started, and its node may still be publishing it.
void identity_lookup::plan_round(pending_lookup& s) {
  s.pause_ms = std::clamp<time_ms>(2 * s.pause_ms, first_round_pause_ms, ttl_default_ms);
  const bool goes_on = directory_.flood().publishes() && now() < s.request.until_ms;
  s.is = s.has_new_contact || goes_on ? pending_lookup::stage::waits : pending_lookup::stage::has_failed;
  s.due_ms = s.has_new_contact ? now()
             : goes_on         ? std::min(now() + s.pause_ms, s.request.until_ms)
                               : now() + route_patience_ms;
}

// --- contacts ---

void identity_lookup::expect(const identity& peer, time_ms patience_ms) {
  std::erase_if(awaited_peers_, [this](const auto& other) { return other.second <= now(); });
  awaited_peers_.try_emplace(peer, now() + patience_ms);
}

/// A peer that cannot be a replica is a contact only while there are few, and is never named to others.
void identity_lookup::meet(const identity& peer, bool is_proven) {
  const auto* advert = store_.node(peer);
  const auto awaited = awaited_peers_.find(peer);
  if (!looks_up(advert) || !directory_.flood().takes_part()) { // its adverts of others follow our summary
    if (awaited != awaited_peers_.end()) awaited->second = std::min(awaited->second, now() + route_patience_ms);
    return;
  }
  if (can_be_replica(peer))
    search_.add(peer, advert->wire, now(), is_proven);
  else if (directory_.origin_of(peer) == address_origin::configured ||
           search_.contacts() < identity_search_config.contacts)
    search_.add(peer, {}, now(), false);
  if (awaited == awaited_peers_.end()) return;
  awaited_peers_.erase(awaited);
  if (self_lookup_.nearest.empty()) self_lookup_.due_ms = 0;
  for (auto& [subject, s] : lookups_) {
    s.has_new_contact = true;
    if (s.is != pending_lookup::stage::runs) s = {s.request, s.version, pending_lookup::stage::waits, now()};
  }
  search_ms_ = now();
}

void identity_lookup::unreachable(const identity& peer) {
  awaited_peers_.erase(peer);
  search_.unreachable(peer, now(), effects_);
}

/// Searches for the nodes near this one. That makes this node known to them, and their distance shows how many nodes
/// are alive.
void identity_lookup::look_up_self() {
  const auto& flood = directory_.flood();
  if (flood.publishes() && !self_lookup_.is_for_publishing) { // the network has grown since the last one
    self_lookup_.due_ms = self_lookup_.pause_ms = self_lookup_.tries = 0;
    self_lookup_.is_settled = false;
  }
  self_lookup_.is_for_publishing = flood.publishes();
  if (!flood.is_crowded() || now() < self_lookup_.due_ms || search_.is_searching(self()) || self_lookup_.runs) return;
  if (self_lookup_.nearest.empty()) // its contacts are too few, or have all been silent
    for (const auto& n : store_.nodes(now()))
      if (can_be_replica(n.node)) search_.add(n.node, n.advert->wire, now(), false);
  self_lookup_.runs = true;
  (void)search_.start(self(), std::nullopt, now(), effects_);
}

/// When many nodes begin at once, their tables improve with each self-lookup. So a node publishes after two equal
/// results.
void identity_lookup::self_lookup_ended(std::vector<identity> nearest) {
  self_lookup_.runs = false;
  if (!nearest.empty()) {
    const auto span = std::ldexp(static_cast<double>(search_place_of(nearest.back()) ^ search_place_of(self())), -64);
    const auto count = static_cast<double>(nearest.size());
    directory_.flood().set_estimate(nearest.size() < identity_search_config.copies ? count : count / span);
    self_lookup_.is_settled |= nearest == self_lookup_.nearest || ++self_lookup_.tries >= self_lookup_tries_max;
  }
  if (nearest.empty())
    self_lookup_.pause_ms =
        self_lookup_.nearest.empty()
            ? std::clamp(2 * self_lookup_.pause_ms, first_self_lookup_pause_ms, settled_self_lookup_pause_ms)
            : first_self_lookup_pause_ms;
  else if (self_lookup_.is_settled)
    self_lookup_.pause_ms = std::clamp<time_ms>(8 * self_lookup_.pause_ms, settled_self_lookup_pause_ms, republish_ms);
  else
    self_lookup_.pause_ms = first_self_lookup_pause_ms;
  self_lookup_.due_ms = now() + self_lookup_.pause_ms / 2 + random_.below(self_lookup_.pause_ms);
  self_lookup_.nearest = std::move(nearest);
}

// --- messages ---

expected<unit> identity_lookup::receive(const identity& from, byte_view body, bool is_proven) {
  if (!directory_.flood().takes_part()) return error{errc::unsupported_protocol, "this node looks nothing up"};
  msgpack_reader in{body};
  in.array_exactly(4);
  const auto kind = in.unsigned_integer(last_search_kind);
  if (in.good() && place_search::takes(body)) {
    auto done = search_.receive(from, body, now(), effects_, is_proven);
    // The advert by which it was named may be old or false.
    if (done && kind == last_search_kind && can_be_replica(from)) search_.add(from, *advert_of(from), now(), is_proven);
    return done.code() == errc::not_found ? ok() : done; // a search ends with the first record
  }
  if (in.unsigned_integer() != lookup_format) in.fail(errc::bad_version);
  if (in.good() && kind != keep_kind && kind != tell_kind) in.fail(errc::bad_type);
  const auto life_ms = std::min<time_ms>(in.unsigned_integer(), kept_advert_ms);
  std::vector<bytes> record;
  read_values(in, list_of(record, record_adverts_max, advert_size_max));
  HANSE_CHECK(in.finish());
  if (record.empty() || !std::ranges::all_of(record, [](const bytes& wire) { return read_claim(wire).has_value(); }))
    return error{errc::bad_value, "a record consists of adverts"};
  if (kind == keep_kind) return keep(from, record, life_ms);
  (void)directory_.ingest(record, from);
  return ok();
}

void identity_lookup::send(const identity& to, bytes body, bool dials) {
  auto p = note_to(self(), to, lookup_protocol(), shared_bytes{std::move(body)}, identity_search_config.late_ms);
  p.next_hop = to;
  p.dials = dials;
  posts_.push_back(std::move(p));
}

/// Performs the effects of the search. Returns false if there were none.
bool identity_lookup::perform() {
  if (effects_.empty()) return false;
  const auto ask = [this](peer_message& m) {
    if (directory_.connected(m.to) || (can_be_replica(m.to) && !directory_.undialable(m.to)))
      send(m.to, std::move(m.body), true);
    else
      search_.unreachable(m.to, now(), effects_);
  };
  const auto reach = [this](peer_reach& r) { // it counts as told by that node, because nobody else vouches for it
    const auto claim = read_claim(r.advert);
    if (claim && !claim->is_engine && claim->subject == r.node) (void)directory_.ingest({std::move(r.advert)}, r.node);
  };
  const auto end = [this](search_ended& ended) {
    search_ms_ = now();
    const auto s = lookups_.find(ended.domain);
    if (ended.domain == self() && self_lookup_.runs)
      self_lookup_ended(std::move(ended.nearest));
    else if (announcing_.contains(ended.domain))
      published(ended.domain, ended.nearest);
    else if (s != lookups_.end() && s->second.is == pending_lookup::stage::runs)
      end_round(s->second);
  };
  for (auto& effect : std::exchange(effects_, {}))
    std::visit(overloaded{ask, reach, end, [this](search_asked& asked) { answer(asked); }}, effect);
  return true;
}

/// Each step begins with no effects left, so that a search that has ended is not taken for a new one.
std::vector<post> identity_lookup::flush() {
  search_.tick(now(), effects_);
  if (!kept_.empty() && now() >= expire_ms_) forget_expired();
  do {
    while (perform()) {
    }
    look_up_self();
    if (effects_.empty()) publish();
    if (effects_.empty()) follow_searches();
  } while (!effects_.empty());
  return std::exchange(posts_, {});
}

std::optional<time_ms> identity_lookup::next_timer() const {
  auto next = search_.next_timer().value_or(UINT64_MAX);
  if (!lookups_.empty()) next = std::min(next, search_ms_);
  if (!kept_.empty()) next = std::min(next, expire_ms_);
  if (directory_.flood().is_crowded() && !search_.is_searching(self())) next = std::min(next, self_lookup_.due_ms);
  if (!due_.empty() && announcing_.size() < publications_max) next = std::min(next, due_.begin()->first);
  return next == UINT64_MAX ? std::nullopt : std::optional{next};
}

void identity_lookup::audit() const {
  assert_that(search_quota_.used() == lookups_.size(), "each identity that is looked up is charged");
  assert_that(publisher_quota_.used() == kept_.size(), "each advert that is kept for others is charged");
  assert_that(due_.size() + announcing_.size() == own_.size(), "each publication is planned or under way");
  if (lookups_.empty() || !is_audit_due(lookups_.size())) return;
  std::size_t running = 0;
  for (const auto& [subject, s] : lookups_) {
    if (s.is != pending_lookup::stage::runs) continue;
    assert_that(search_.is_searching(subject), "a round of a lookup has a search");
    ++running;
  }
  assert_that(running == round_quota_.used(), "each round of a lookup is charged");
}

} // namespace hanse::internal
