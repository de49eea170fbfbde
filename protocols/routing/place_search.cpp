#include "hanse/protocols/routing/place_search.hpp"

#include "hanse/crypto/internal/assertions.hpp"
#include "hanse/protocols/routing/advert.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"

#include <algorithm>
#include <bit>
#include <utility>

// A *place* is the first 64 bits of the BLAKE2b-256 of `hanse-place-v1` and an identity. An *alias* is the byte `02`
// and the BLAKE2b-256 of `hanse-alias-v1` and the identity. A *proof* is the byte `02` and the BLAKE2b-256 of
// `hanse-seeker-v1`, the identity and the asking node.

namespace hanse {

namespace {

constexpr std::uint64_t search_format = 1;
constexpr std::uint64_t seek_kind = 3;
constexpr std::uint64_t near_kind = 4;
constexpr std::uint64_t refer_kind = 5;
constexpr std::size_t candidates_max = 32; ///< of a path

/// Makes a `near` or a `refer` of things that have a node and an advert.
template <class Nodes>
peer_message naming_nodes(const identity& to, std::uint64_t kind, const identity& name, const Nodes& nodes) {
  const auto list = [&](msgpack_writer& out) {
    out.array(2 * nodes.size());
    for (const auto& n : nodes) internal::write_values(out, n.node, n.advert);
  };
  return {to, internal::encode_array(kind, search_format, name, list)};
}

} // namespace

search_place search_place_of(const identity& id) {
  const auto hash = blake2b_256({as_byte_view("hanse-place-v1"), id.wire()});
  search_place place = 0;
  for (const auto b : hash.view().first(sizeof place)) place = place << 8 | std::to_integer<search_place>(b);
  return place;
}

identity search_alias_of(const identity& id) {
  return identity::trusted(identity_kind::composite, blake2b_256({as_byte_view("hanse-alias-v1"), id.wire()}).bytes);
}

identity search_proof_of(const identity& id, const identity& asker) {
  const auto hash = blake2b_256({as_byte_view("hanse-seeker-v1"), id.wire(), asker.wire()});
  return identity::trusted(identity_kind::composite, hash.bytes);
}

place_search::place_search(const identity& self, random_source& random, const place_search_config& config,
                           internal::standings_ptr nodes)
    : self_(self), place_(search_place_of(self)), random_(random), config_(config), nodes_(std::move(nodes)),
      asked_(config.asked, nodes_) {}

/// When there are enough contacts at a distance, a new one replaces only a silent one, and a proven one also one that
/// is not. Nodes that have been up for long tend to stay up, and a flood of new identities pushes out nobody.
void place_search::add(const identity& node, bytes advert, time_ms now, bool is_proven) {
  if (node == self_) return;
  if (refresh_at_ == 0 && config_.refresh_ms != 0)
    refresh_at_ = now + config_.refresh_ms / 12 + random_.below(config_.refresh_ms / 6);
  if (const auto known = std::ranges::find(contacts_, node, &contact::node); known != contacts_.end()) {
    known->is_silent = false;
    known->is_proven |= is_proven;
    if (!advert.empty()) known->advert = std::move(advert);
    return;
  }
  const auto place = search_place_of(node);
  const auto range = std::countl_zero(place ^ place_); // a node keeps up to `contacts` others for each value
  std::size_t there = 0;
  auto silent = contacts_.end(), unproven = contacts_.end();
  for (auto c = contacts_.begin(); c != contacts_.end(); ++c) {
    if (std::countl_zero(c->place ^ place_) != range) continue;
    ++there;
    if (c->is_silent) silent = c;
    if (is_proven && !c->is_proven) unproven = c;
  }
  if (there >= config_.contacts) {
    const auto replaced = silent != contacts_.end() ? silent : unproven;
    if (replaced == contacts_.end()) return;
    contacts_.erase(replaced);
  }
  contacts_.push_back({node, place, std::move(advert), is_proven});
}

void place_search::note_silence(const identity& node) {
  if (const auto c = std::ranges::find(contacts_, node, &contact::node); c != contacts_.end()) c->is_silent = true;
}

std::vector<place_search::candidate> place_search::nearest(search_place place, std::size_t count) const {
  std::vector<std::pair<search_place, const contact*>> all;
  all.reserve(contacts_.size());
  for (const auto& c : contacts_)
    if (!c.is_silent) all.emplace_back(c.place ^ place, &c);
  count = std::min(count, all.size());
  std::ranges::sort(all);
  const auto proven = std::ranges::count_if(all, [](const auto& c) { return c.second->is_proven; });
  auto unproven_left = count - std::min(static_cast<std::size_t>(proven), (count + 1) / 2);
  std::vector<candidate> found;
  found.reserve(count);
  for (const auto& [distance, c] : all) {
    if (found.size() == count) break;
    if (!c->is_proven && unproven_left == 0) continue;
    unproven_left -= c->is_proven ? 0 : 1;
    found.push_back({distance, c->node, {}, c->advert});
  }
  return found;
}

std::size_t place_search::count_nearer(search_place node_place, search_place place) const {
  return static_cast<std::size_t>(std::ranges::count_if(contacts_, [&](const contact& c) {
    return c.is_proven && !c.is_silent && (c.place ^ place) < (node_place ^ place);
  }));
}

bool place_search::is_near(const identity& domain) const {
  return count_nearer(place_, search_place_of(domain)) < config_.copies;
}

// --- searching ---

expected<unit> place_search::start(const identity& domain, std::optional<std::uint64_t> version, time_ms now,
                                   search_effects& out, search_by by) {
  if (lookups_.size() >= config_.searches_max && !lookups_.contains(domain))
    return error{errc::table_full, "searches under way"};
  const auto at = lookups_.insert_or_assign(domain, lookup{}).first;
  auto& l = at->second;
  l.name = by == search_by::identity ? domain : search_alias_of(domain);
  l.is_secret = by == search_by::secret;
  l.place = search_place_of(l.name);
  l.version = version;
  l.paths.resize(config_.paths);
  auto known = nearest(l.place, config_.paths * config_.asks_max);
  for (std::size_t i = 0; i < known.size(); ++i) l.paths[i % l.paths.size()].candidates.push_back(std::move(known[i]));
  for (auto& p : l.paths) ask_next(l, p, now, out);
  end_if_done(at, out);
  return ok();
}

time_ms place_search::patience_ms() const {
  return std::max<time_ms>(config_.answer_ms, std::min<time_ms>(2 * usual_ms_, config_.late_ms));
}

/// Asks the next node of a path, unless the path waits for an answer that is not late.
void place_search::ask_next(lookup& l, path& p, time_ms now, search_effects& out) {
  if (!std::ranges::all_of(p.open, &question::is_late)) return;
  while (p.asks < config_.asks_max && !p.candidates.empty()) {
    auto next = std::move(p.candidates.front());
    p.candidates.erase(p.candidates.begin());
    if (!l.version && l.answered.size() >= config_.copies &&
        std::next(l.answered.begin(), static_cast<std::ptrdiff_t>(config_.copies) - 1)->first < next.distance)
      return; // the nearest have answered
    if (next.node == self_ || l.asked.contains(next.node)) continue;
    if (next.named_by && l.named[next.named_by]++ >= config_.per_source_max) continue;
    l.asked.insert(next.node);
    if (!next.advert.empty()) out.emplace_back(peer_reach{next.node, next.advert});
    out.emplace_back(peer_message{
        next.node, internal::encode_array(seek_kind, search_format, l.name, l.version.value_or(wire_number_max))});
    ++p.asks;
    p.open.push_back({std::move(next), now, now + patience_ms()});
    internal::assert_that(p.open.size() <= p.asks, "each open query of a search counts for its path");
    return;
  }
}

place_search::lookups::iterator place_search::end_if_done(lookups::iterator l, search_effects& out) {
  if (std::ranges::any_of(l->second.paths, [](const path& p) { return !p.open.empty(); })) return std::next(l);
  auto &record_holders = l->second.answered, &others = l->second.unproven;
  for (auto* nodes : {&record_holders, &others})
    while (nodes->size() > config_.copies) nodes->erase(std::prev(nodes->end()));
  if (!record_holders.empty() && record_holders.size() == config_.copies)
    others.erase(others.upper_bound(record_holders.rbegin()->first), others.end());
  record_holders.merge(others);
  search_ended ended{l->first, {}, l->second.name != l->first};
  for (const auto& [distance, node] : record_holders) ended.nearest.push_back(node);
  out.emplace_back(std::move(ended));
  return lookups_.erase(l);
}

void place_search::unreachable(const identity& node, time_ms now, search_effects& out) {
  note_silence(node);
  for (auto l = lookups_.begin(); l != lookups_.end(); l = end_if_done(l, out))
    for (auto& p : l->second.paths) {
      if (std::erase_if(p.open, [&node](const question& q) { return q.to.node == node; }) == 0) continue;
      --p.asks; // it has cost no message
      ask_next(l->second, p, now, out);
    }
}

// --- the network ---

bool place_search::takes(byte_view body) {
  msgpack_reader in{body};
  in.array(codec_tokens_max);
  const auto kind = in.unsigned_integer();
  return in.good() && kind >= seek_kind && kind <= refer_kind;
}

void place_search::offer_referral(const identity& keeper, const identity& domain, const bytes& advert,
                                  search_effects& out) const {
  const referral own{search_alias_of(domain), self_, advert};
  out.emplace_back(naming_nodes(keeper, refer_kind, own.alias, std::array{own}));
}

void place_search::answer(const identity& to, const identity& domain, search_effects& out) const {
  std::vector<referral> introducers;
  for (const auto& r : referrals_)
    if (r.alias == domain && r.node != to) introducers.push_back(r);
  if (!introducers.empty())
    out.emplace_back(naming_nodes(to, refer_kind, domain, introducers)); // before the search ends
  auto known = nearest(search_place_of(domain), search_nodes_max + 1);
  std::erase_if(known, [&](const candidate& c) {
    return c.node == to || c.advert.empty() || (is_secret && is_secret(c.node, to));
  });
  if (known.size() > search_nodes_max) known.resize(search_nodes_max);
  out.emplace_back(naming_nodes(to, near_kind, domain, known));
}

place_search::lookups::iterator place_search::lookup_named(const identity& name) {
  return std::ranges::find_if(lookups_, [&name](const auto& l) { return l.second.name == name; });
}

/// Keeps an introducer that offers itself, or asks the introducers that a search was referred to. The first offers
/// stay, so a node that learns an alias cannot push them out.
expected<unit> place_search::take_referrals(const identity& from, const identity& alias, std::vector<candidate> named,
                                            time_ms now, search_effects& out) {
  if (named.size() == 1 && named.front().node == from) {
    if (asked_.take(from, now) != 0) return errc::rate_limited;
    std::erase_if(referrals_, [&](const auto& r) { return r.until <= now || (r.alias == alias && r.node == from); });
    const auto count = [this](auto field, const identity& id) {
      return static_cast<std::size_t>(std::ranges::count(referrals_, id, field));
    };
    const bool is_established = !nodes_ || nodes_->is_established(from);
    if (!internal::fits_share(config_.referrals_max, referrals_.size(), count(&referral::node, from), 1,
                              is_established) ||
        count(&referral::alias, alias) >= search_nodes_max)
      return error{errc::table_full, "introducers of domains"};
    referrals_.push_back({alias, from, std::move(named.front().advert), now + config_.referral_ms});
    return ok();
  }
  const auto found = lookup_named(alias);
  if (found == lookups_.end() || !found->second.asked.contains(from) || !found->second.referrers.insert(from).second)
    return error{errc::not_found, "an answer that nobody waits for"};
  const auto& [domain, l] = *found;
  if (!l.version) return ok();
  const auto name = l.is_secret ? search_proof_of(domain, self_) : domain;
  for (auto& introducer : named) {
    out.emplace_back(peer_reach{introducer.node, std::move(introducer.advert)});
    out.emplace_back(peer_message{introducer.node, internal::encode_array(seek_kind, search_format, name, *l.version)});
  }
  return ok();
}

expected<unit> place_search::receive(const identity& from, byte_view body, time_ms now, search_effects& out,
                                     bool is_proven) {
  msgpack_reader in{body};
  in.array_exactly(4);
  const auto kind = in.unsigned_integer();
  if (in.unsigned_integer() != search_format) in.fail(errc::bad_version);
  if (in.good() && (kind < seek_kind || kind > refer_kind)) in.fail(errc::bad_type);
  const auto domain = internal::read_identity(in);
  if (in.good() && kind == seek_kind) {
    const auto version = in.unsigned_integer(wire_number_max);
    HANSE_CHECK(in.finish());
    if (const auto wait = asked_.take(from, now))
      return error{errc::rate_limited, "searches too often; again in " + std::to_string(wait) + " ms"};
    out.emplace_back(search_asked{from, domain, version});
    return ok();
  }
  const auto place = search_place_of(domain);
  std::vector<candidate> named;
  for (auto left = in.array(2 * search_nodes_max); left > 1 && in.good(); left -= 2) {
    const auto node = internal::read_identity(in);
    const auto advert = in.blob(advert_size_max);
    if (in.good()) named.push_back({search_place_of(node) ^ place, node, from, to_bytes(advert)});
  }
  HANSE_CHECK(in.finish());
  if (kind == refer_kind) return take_referrals(from, domain, std::move(named), now, out);
  const auto l = lookup_named(domain);
  const auto is_to_sender = [&](const question& q) { return q.to.node == from; };
  const auto waits = [&](const path& p) { return std::ranges::any_of(p.open, is_to_sender); };
  const auto p = l == lookups_.end() ? std::vector<path>::iterator{} : std::ranges::find_if(l->second.paths, waits);
  if (l == lookups_.end() || p == l->second.paths.end())
    return error{errc::not_found, "an answer that nobody waits for"};
  const auto asked = std::ranges::find_if(p->open, is_to_sender);
  const auto known = std::ranges::find(contacts_, from, &contact::node);
  is_proven |= known != contacts_.end() && known->is_proven;
  (is_proven ? l->second.answered : l->second.unproven).emplace(asked->to.distance, from);
  usual_ms_ = (3 * usual_ms_ + std::max(now, asked->asked_ms) - asked->asked_ms) / 4;
  add(from, std::move(asked->to.advert), now, is_proven);
  p->open.erase(asked);
  auto& candidates = p->candidates;
  for (auto& c : named) {
    const auto at = std::upper_bound(candidates.begin(), candidates.end(), c);
    candidates.insert(at, std::move(c));
  }
  if (candidates.size() > candidates_max) candidates.resize(candidates_max);
  ask_next(l->second, *p, now, out);
  end_if_done(l, out);
  return ok();
}

// --- time ---

/// A search for record holders waits less long for a late answer, because any other node near the place can hold a
/// record, too.
void place_search::take_timeouts(lookup& l, path& p, time_ms now, search_effects& out) {
  if (std::ranges::none_of(p.open, [now](const question& q) { return q.until <= now; })) return;
  const bool is_dispensable = !l.version && !l.answered.empty();
  const auto late_ms = std::min<time_ms>(config_.late_ms, is_dispensable ? 3 * patience_ms() : UINT64_MAX);
  for (auto& q : p.open) {
    if (q.until > now) continue;
    if (!std::exchange(q.is_late, true)) q.until = q.asked_ms + late_ms;
    if (q.until <= now) note_silence(q.to.node);
  }
  std::erase_if(p.open, [now](const question& q) { return q.until <= now; });
  ask_next(l, p, now, out);
}

void place_search::tick(time_ms now, search_effects& out) {
  for (auto l = lookups_.begin(); l != lookups_.end(); l = end_if_done(l, out))
    for (auto& p : l->second.paths) take_timeouts(l->second, p, now, out);
  if (refresh_at_ == 0 || now < refresh_at_) return;
  refresh_at_ = now + config_.refresh_ms / 2 + random_.below(config_.refresh_ms);
  (void)start(self_, std::nullopt, now, out); // who is near this node
}

std::optional<time_ms> place_search::next_timer() const {
  std::optional<time_ms> next;
  if (refresh_at_ != 0) next = refresh_at_;
  for (const auto& [domain, l] : lookups_)
    for (const auto& p : l.paths)
      for (const auto& q : p.open) next = std::min(next.value_or(q.until), q.until);
  return next;
}

} // namespace hanse
