// The store of adverts. In its table, a key is one letter for the kind and the identity. The value of an advert is its
// origin and its signed bytes, so that a restart can verify it again.

#include "hanse/protocols/routing/advert_store.hpp"

#include "hanse/protocols/routing/internal/advert_keys.hpp"
#include "hanse/protocols/routing/internal/fenced_copies.hpp"

#include <algorithm>
#include <utility>

namespace hanse {

namespace {

constexpr std::byte node_key{'n'};
constexpr std::byte engine_key{'e'};
constexpr std::byte former_key{'d'}; // sorts before engine_key, so a restart reads the two adverts as they came
constexpr std::byte trust_key{'t'};

bytes prefixed(std::byte first, byte_view rest) {
  bytes all(1 + rest.size(), first);
  std::ranges::copy(rest, all.begin() + 1);
  return all;
}

bytes key_of(std::byte kind, const identity& id) {
  return prefixed(kind, id.wire());
}

bytes value_of(advert_origin origin, byte_view wire) {
  return prefixed(static_cast<std::byte>(origin), wire);
}

void erase_key(std::byte kind, const identity& id, advert_effects* out) {
  if (out) out->push_back(advert_persist{{key_of(kind, id), std::nullopt}});
}

/// Whether `advert` has a higher version than `known`.
template <class Advert>
expected<unit> check_version(const signed_advert<Advert>& advert, const signed_advert<Advert>& known) {
  if (advert.value.version < known.value.version) return errc::stale;
  if (advert.value.version > known.value.version) return ok();
  return error{errc::already_exists, equal(advert.wire, known.wire) ? "" : "differs"};
}

/// Halves the value once per half-life that has passed. `since` moves by whole half-lives, so that no time is lost.
void decay(std::int32_t& value, time_ms& since, time_ms now) noexcept {
  if (now < since) return;
  const auto steps = (now - since) / reputation_half_life_ms;
  value = steps > 30 ? 0 : value / (std::int32_t{1} << steps);
  since += steps * reputation_half_life_ms;
}

/// Gives a new observation the weight 1/8 (RFC 6298 section 2.3, alpha).
template <class T>
void smooth(std::optional<T>& value, const std::optional<T>& sample) noexcept {
  if (!sample) return;
  if (!value) {
    value = sample;
    return;
  }
  const auto old = *value;
  *value = *sample >= old ? old + (*sample - old) / 8 : old - (old - *sample) / 8;
}

template <class Map>
std::vector<identity> sorted_keys(const Map& map) {
  std::vector<identity> keys;
  keys.reserve(map.size());
  for (const auto& [id, entry] : map) keys.push_back(id);
  std::sort(keys.begin(), keys.end());
  return keys;
}

} // namespace

std::array<bytes, 2> internal::engine_advert_keys(const identity& engine) {
  return {key_of(former_key, engine), key_of(engine_key, engine)};
}

/// The tellers share one and a half times the size of a table, so that one of them can hold half of a full table.
advert_store::advert_store(const internal::capacity& limits)
    : nodes_max_(limits.known_nodes), engines_max_(limits.known_engines),
      node_tellers_(nodes_max_.resized(nodes_max_.size() * 3 / 2)),
      engine_tellers_(engines_max_.resized(engines_max_.size() * 3 / 2)) {}

/// Moves an entry to the end of the eviction order. Entries that are never evicted are not in it.
template <class Entry>
void advert_store::rank(eviction_order& order, const identity& id, Entry& e, bool used) {
  unrank(order, e.last);
  e.last.used = e.last.used || used;
  auto& list = order[e.last.used];
  if (e.origin == advert_origin::learned) e.last.place = list.insert(list.end(), id);
}

void advert_store::unrank(eviction_order& order, usage& last) {
  if (last.place) order[last.used].erase(*std::exchange(last.place, std::nullopt));
}

void advert_store::evict(const identity& subject, bool is_node, advert_effects* out) {
  const auto claim_of = [](const auto* advert) { return advert ? read_claim(advert->wire) : std::nullopt; };
  const advert_evicted evicted{subject, is_node ? claim_of(node(subject)) : claim_of(engine(subject))};
  if (is_node)
    erase_node(evicted.subject, out);
  else
    erase_engine(evicted.subject, out);
  if (out) out->push_back(evicted);
}

bool advert_store::make_room(bool nodes, advert_effects* out) {
  const auto& [unused, used] = nodes ? node_order_ : engine_order_;
  if (unused.empty() && used.empty()) return false;
  evict(unused.empty() ? used.front() : unused.front(), nodes, out);
  return true;
}

advert_store::node_entry* advert_store::touch_node(const identity& id, advert_effects* out, const identity& teller) {
  if (const auto it = nodes_.find(id); it != nodes_.end()) return &it->second;
  if (!node_tellers_.has_room(teller)) return nullptr;
  if (nodes_max_.is_reached_by(nodes_.size()) && !make_room(true, out)) return nullptr;
  node_tellers_.restore(teller);
  auto& e = nodes_[id];
  e.teller = teller;
  rank(node_order_, id, e, false);
  return &e;
}

expected<unit> advert_store::put(signed_node_advert advert, advert_origin origin, advert_effects& out,
                                 const identity& teller) {
  const auto id = advert.value.node;
  if (const auto* known = node(id)) {
    auto& e = nodes_[id];
    const bool promoted = origin > e.origin;
    e.origin = std::max(e.origin, origin);
    if (promoted) {
      rank(node_order_, id, e, false);
      out.push_back(advert_persist{{key_of(node_key, id), value_of(e.origin, known->wire)}});
    }
    HANSE_CHECK(check_version(advert, *known));
  }
  auto* e = touch_node(id, &out, teller);
  if (!e) return errc::table_full;
  const bool changed = !e->advert || e->advert->value.addresses != advert.value.addresses;
  if (e->advert) summary_.toggle(id, e->advert->value.version);
  summary_.toggle(id, advert.value.version);
  e->origin = std::max(e->origin, origin);
  e->advert = std::move(advert);
  rank(node_order_, id, *e, false);
  out.push_back(advert_persist{{key_of(node_key, id), value_of(e->origin, e->advert->wire)}});
  if (changed) out.push_back(node_changed{id});
  return ok();
}

expected<unit> advert_store::put(signed_engine_advert advert, advert_origin origin, advert_effects& out,
                                 const identity& teller) {
  const auto id = advert.value.engine;
  auto it = engines_.find(id);
  identity from;
  if (it != engines_.end()) {
    auto& e = it->second;
    if (origin > e.origin) {
      e.origin = origin;
      rank(engine_order_, id, e, false);
      out.push_back(advert_persist{{key_of(engine_key, id), value_of(origin, e.advert.wire)}});
    }
    if (winner_against(advert.value)) return errc::stale;
    if (std::is_eq(compare_copies(advert.value, e.advert.value))) HANSE_CHECK(check_version(advert, e.advert));
    keep_generation(e, advert.value, out);
    from = e.advert.value.node;
    if (e.origin == advert_origin::own && from != advert.value.node) e.origin = origin; // the engine has left this node
    unhost(id, from);
    ended_.erase({e.teller, e.advert.value.version, id});
    summary_.toggle(id, e.advert.value.version);
  } else {
    if (!make_room_for(teller, out)) return errc::table_full;
    if (engines_max_.is_reached_by(engines_.size()) && !make_room(false, &out)) return errc::table_full;
    engine_tellers_.restore(teller);
    it = engines_.try_emplace(id).first;
    it->second.teller = teller;
  }
  auto& e = it->second;
  e.origin = std::max(e.origin, origin);
  e.advert = std::move(advert);
  rank(engine_order_, id, e, false);
  const auto to = e.advert.value.node;
  hosted_[to].insert(id);
  if (e.advert.value.protocols.empty()) ended_.emplace(e.teller, e.advert.value.version, id);
  summary_.toggle(id, e.advert.value.version);
  out.push_back(advert_persist{{key_of(engine_key, id), value_of(e.origin, e.advert.wire)}});
  if (from != to) out.push_back(engine_moved{id, from, to});
  return ok();
}

/// If `next` has no generation, keeps the advert that it replaces. The first generation has no older copies to stop.
void advert_store::keep_generation(engine_entry& e, const engine_advert& next, advert_effects& out) {
  if (generation_of(next) != 0) {
    if (e.former) erase_key(former_key, next.engine, &out);
    e.former.reset();
  } else if (generation_of(e.advert.value) > first_generation) {
    e.former = std::make_unique<const signed_engine_advert>(e.advert);
    out.push_back(advert_persist{{key_of(former_key, next.engine), value_of(advert_origin::learned, e.advert.wire)}});
  }
}

/// The adverts of engines that have ended give way to their teller's new ones, oldest first.
bool advert_store::make_room_for(const identity& teller, advert_effects& out) {
  while (!engine_tellers_.has_room(teller)) {
    const auto oldest = ended_.lower_bound({teller, 0, {}});
    if (oldest == ended_.end() || std::get<0>(*oldest) != teller) return false;
    evict(std::get<2>(*oldest), false, &out);
  }
  return true;
}

void advert_store::unhost(const identity& engine, const identity& node) {
  const auto it = hosted_.find(node);
  if (it == hosted_.end()) return;
  it->second.erase(engine);
  if (it->second.empty()) hosted_.erase(it);
}

void advert_store::erase_node(const identity& id, advert_effects* out) {
  const auto it = nodes_.find(id);
  if (it == nodes_.end()) return;
  unrank(node_order_, it->second.last);
  if (it->second.advert) {
    summary_.toggle(id, it->second.advert->value.version);
    erase_key(node_key, id, out);
  }
  node_tellers_.give_back(it->second.teller);
  nodes_.erase(it);
}

void advert_store::erase_engine(const identity& id, advert_effects* out) {
  const auto it = engines_.find(id);
  if (it == engines_.end()) return;
  unrank(engine_order_, it->second.last);
  unhost(id, it->second.advert.value.node);
  ended_.erase({it->second.teller, it->second.advert.value.version, id});
  summary_.toggle(id, it->second.advert.value.version);
  erase_key(engine_key, id, out);
  if (it->second.former) erase_key(former_key, id, out);
  engine_tellers_.give_back(it->second.teller);
  engines_.erase(it);
}

bool advert_store::remove(const identity& subject, advert_effects& out) {
  const bool known = node(subject) || engine(subject);
  if (node(subject)) erase_node(subject, &out);
  erase_engine(subject, &out);
  return known;
}

void advert_store::unpin(const identity& id, advert_effects& out) {
  const auto it = nodes_.find(id);
  if (it == nodes_.end() || !it->second.advert || it->second.origin != advert_origin::pinned) return;
  auto& e = it->second;
  e.origin = advert_origin::learned;
  rank(node_order_, id, e, true);
  out.push_back(advert_persist{{key_of(node_key, id), value_of(e.origin, e.advert->wire)}});
}

void advert_store::disown(const identity& id, advert_effects& out) {
  const auto it = engines_.find(id);
  // Peers that are away must still learn of a newer generation, and of a deletion.
  if (it == engines_.end() || (!it->second.former && !internal::is_deleted(it->second.advert.value)))
    return erase_engine(id, &out);
  auto& e = it->second;
  e.origin = advert_origin::learned;
  rank(engine_order_, id, e, true);
  out.push_back(advert_persist{{key_of(engine_key, id), value_of(e.origin, e.advert.wire)}});
}

const signed_node_advert* advert_store::node(const identity& id) const noexcept {
  const auto it = nodes_.find(id);
  return it != nodes_.end() && it->second.advert ? &*it->second.advert : nullptr;
}

const signed_engine_advert* advert_store::engine(const identity& id) const noexcept {
  const auto it = engines_.find(id);
  return it != engines_.end() ? &it->second.advert : nullptr;
}

const signed_engine_advert* advert_store::newest_copy(const identity& id) const noexcept {
  const auto it = engines_.find(id);
  if (it == engines_.end()) return nullptr;
  return it->second.former ? it->second.former.get() : &it->second.advert;
}

/// A copy that has ended is no twin any more, so it wins only by its generation.
const signed_engine_advert* advert_store::winner_against(const engine_advert& advert) const {
  const auto* newest = newest_copy(advert.engine);
  if (!newest) return nullptr;
  const auto order = newest == engine(advert.engine)
                         ? compare_copies(advert, newest->value)
                         : compare_generations(generation_of(advert), generation_of(newest->value));
  return std::is_lt(order) ? newest : nullptr;
}

identity advert_store::node_of(const identity& engine_id) const noexcept {
  const auto* e = engine(engine_id);
  return e ? e->value.node : identity{};
}

std::vector<weighted_address> advert_store::addresses_of(const identity& id) const {
  const auto* advert = node(id);
  if (!advert) return {};
  std::vector<weighted_address> list; // at most advert_addresses_max
  for (const auto& a : advert->value.addresses) {
    const auto lighter = std::find_if(list.begin(), list.end(), [&](const auto& b) { return b.weight < a.weight; });
    list.insert(lighter, a);
  }
  return list;
}

std::vector<identity> advert_store::engines_of(const identity& node_id) const {
  const auto it = hosted_.find(node_id);
  if (it == hosted_.end()) return {};
  return {it->second.begin(), it->second.end()};
}

std::uint8_t advert_store::trust(const identity& id) const noexcept {
  const auto it = trust_.find(id);
  return it != trust_.end() ? it->second : trust_default;
}

std::uint8_t advert_store::trust_in_engine(const identity& engine, const identity& node) const noexcept {
  const auto own = trust(engine), of_node = trust(node);
  return own == trust_default || of_node == trust_banned ? of_node : own;
}

std::vector<identity> advert_store::banned() const {
  std::vector<identity> all;
  for (const auto& [id, level] : trust_)
    if (level == trust_banned) all.push_back(id);
  return all;
}

expected<unit> advert_store::set_trust(const identity& id, std::uint8_t value, advert_effects& out) {
  const auto it = trust_.find(id);
  if (value == trust_default) {
    if (it == trust_.end()) return ok();
    trust_.erase(it);
    erase_key(trust_key, id, &out);
  } else {
    if (it == trust_.end() && trust_.size() >= trust_entries_max) return errc::table_full;
    trust_[id] = value;
    out.push_back(advert_persist{{key_of(trust_key, id), bytes{std::byte{value}}}});
  }
  return ok();
}

void advert_store::note(const identity& id, reputation_event event, time_ms now, advert_effects& out) {
  auto* e = touch_node(id, &out);
  if (!e) return;
  if (e->reputation == 0) e->reputation_ms = now;
  decay(e->reputation, e->reputation_ms, now);
  e->reputation = std::clamp(e->reputation + static_cast<std::int32_t>(event), -reputation_max, reputation_max);
}

std::int32_t advert_store::reputation(const identity& id, time_ms now) const noexcept {
  const auto it = nodes_.find(id);
  if (it == nodes_.end()) return 0;
  auto value = it->second.reputation;
  auto since = it->second.reputation_ms;
  decay(value, since, now);
  return value;
}

void advert_store::measure(const identity& id, const link_sample& sample, time_ms now, advert_effects& out) {
  auto* e = touch_node(id, &out);
  if (!e) return;
  smooth(e->measured.rtt_us, sample.rtt_us);
  smooth(e->measured.loss_ppm, sample.loss_ppm);
  smooth(e->measured.bytes_per_second, sample.bytes_per_second);
  e->measured.updated_ms = now;
}

const measurements& advert_store::measured(const identity& id) const noexcept {
  static const measurements none;
  const auto it = nodes_.find(id);
  return it != nodes_.end() ? it->second.measured : none;
}

void advert_store::note_use(const identity& subject) {
  if (const auto it = nodes_.find(subject); it != nodes_.end()) rank(node_order_, subject, it->second, true);
  if (const auto it = engines_.find(subject); it != engines_.end()) rank(engine_order_, subject, it->second, true);
}

std::vector<node_listing> advert_store::nodes(time_ms now) const {
  std::vector<node_listing> list;
  list.reserve(nodes_.size());
  for (const auto& id : sorted_keys(nodes_)) {
    const auto& e = nodes_.at(id);
    list.push_back({id, e.advert ? &*e.advert : nullptr, e.origin, trust(id), reputation(id, now), e.measured});
  }
  return list;
}

std::vector<engine_listing> advert_store::engines() const {
  std::vector<engine_listing> list;
  list.reserve(engines_.size());
  for (const auto& id : sorted_keys(engines_)) {
    const auto& e = engines_.at(id);
    list.push_back({&e.advert, e.origin, trust(id)});
  }
  return list;
}

std::vector<bytes> advert_store::own(const identity& self) const {
  std::vector<bytes> wires;
  if (const auto* advert = node(self)) wires.push_back(advert->wire);
  for (const auto& id : engines_of(self)) // others may claim to be here
    if (const auto& e = engines_.at(id); e.origin == advert_origin::own) wires.push_back(e.advert.wire);
  return wires;
}

std::vector<bytes> advert_store::missing_in(const advert_summary& theirs) const {
  if (theirs == summary_) return {};
  const auto wanted = [&](const identity& id, advert_origin origin) {
    return origin != advert_origin::own && summary_.differs(theirs, id) && trust(id) != trust_banned;
  };
  std::vector<std::tuple<bool, identity, const bytes*>> nodes, engines;
  for (const auto& [id, e] : nodes_)
    if (e.advert && wanted(id, e.origin)) nodes.emplace_back(!e.last.used, id, &e.advert->wire);
  for (const auto& [id, e] : engines_)
    if (wanted(id, e.origin)) engines.emplace_back(!e.last.used, id, &e.advert.wire);
  std::vector<bytes> wires;
  for (auto* list : {&nodes, &engines}) {
    std::ranges::sort(*list);
    for (const auto& [unused, id, wire] : *list) {
      const auto* former = list == &engines ? engines_.at(id).former.get() : nullptr;
      if (former && internal::is_retired(former->value)) wires.push_back(former->wire);
      wires.push_back(*wire);
    }
  }
  return wires;
}

expected<unit> advert_store::restore(byte_view key, byte_view value) {
  if (key.size() != 1 + identity::size_bytes || value.empty()) return errc::bad_value;
  HANSE_TRY(const auto id, identity::decode(key.subspan(1)));
  advert_effects ignored; // what is restored is durable already
  if (key[0] == trust_key) {
    if (value.size() != 1) return errc::bad_value;
    return set_trust(id, std::to_integer<std::uint8_t>(value[0]), ignored);
  }
  if (value[0] > std::byte{static_cast<std::uint8_t>(advert_origin::own)}) return errc::bad_value;
  const auto origin = static_cast<advert_origin>(value[0]);
  if (key[0] == node_key) {
    HANSE_TRY(auto advert, decode_node_advert(value.subspan(1)));
    if (advert.value.node != id) return errc::bad_value;
    return put(std::move(advert), origin, ignored);
  }
  if (key[0] != engine_key && key[0] != former_key) return errc::bad_value;
  HANSE_TRY(auto advert, decode_engine_advert(value.subspan(1)));
  if (advert.value.engine != id) return errc::bad_value;
  return put(std::move(advert), origin, ignored);
}

} // namespace hanse
