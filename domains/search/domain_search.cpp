#include "hanse/domains/search/domain_search.hpp"

#include "hanse/protocols/routing/advert.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"

#include <algorithm>
#include <bit>

namespace hanse {

namespace {

constexpr std::uint64_t search_format = 1;
constexpr std::uint64_t seek_kind = 3;
constexpr std::uint64_t near_kind = 4;
constexpr std::uint64_t refer_kind = 5;
constexpr std::size_t candidates_max = 32; ///< of a path

search_place place_of(const identity& id) {
  const auto hash = blake2b_256({as_byte_view("hanse-place-v1"), id.wire()});
  search_place place = 0;
  for (const auto b : hash.view().first(sizeof place)) place = place << 8 | std::to_integer<search_place>(b);
  return place;
}

identity alias_of(const identity& domain) {
  return identity::trusted(identity_kind::composite,
                           blake2b_256({as_byte_view("hanse-alias-v1"), domain.wire()}).bytes);
}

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

domain_search::domain_search(const identity& self, random_source& random, const domain_search_config& config)
    : self_(self), place_(place_of(self)), random_(random), config_(config), asked_(config.asked) {}

/// When there are enough contacts at a distance, a new one replaces only a silent one. Nodes that have been up for long
/// tend to stay up, and a flood of new identities pushes out nobody.
void domain_search::add(const identity& node, bytes advert, time_ms now) {
  if (node == self_) return;
  if (refresh_at_ == 0) refresh_at_ = now + config_.refresh_ms / 12 + random_.below(config_.refresh_ms / 6);
  if (const auto known = std::ranges::find(contacts_, node, &contact::node); known != contacts_.end()) {
    known->is_silent = false;
    if (!advert.empty()) known->advert = std::move(advert);
    return;
  }
  const auto place = place_of(node);
  const auto range = std::countl_zero(place ^ place_); // a node keeps up to `contacts` others for each value
  std::size_t there = 0;
  auto silent = contacts_.end();
  for (auto c = contacts_.begin(); c != contacts_.end(); ++c) {
    if (std::countl_zero(c->place ^ place_) != range) continue;
    ++there;
    if (c->is_silent) silent = c;
  }
  if (there >= config_.contacts) {
    if (silent == contacts_.end()) return;
    contacts_.erase(silent);
  }
  contacts_.push_back({node, place, std::move(advert)});
}

std::vector<domain_search::candidate> domain_search::nearest(search_place place, std::size_t count) const {
  std::vector<std::pair<search_place, const contact*>> all;
  all.reserve(contacts_.size());
  for (const auto& c : contacts_)
    if (!c.is_silent) all.emplace_back(c.place ^ place, &c);
  count = std::min(count, all.size());
  std::partial_sort(all.begin(), all.begin() + static_cast<std::ptrdiff_t>(count), all.end());
  std::vector<candidate> found;
  found.reserve(count);
  for (std::size_t i = 0; i < count; ++i)
    found.push_back({all[i].first, all[i].second->node, {}, all[i].second->advert});
  return found;
}

bool domain_search::is_near(const identity& domain) const {
  const auto place = place_of(domain);
  const auto own = place_ ^ place;
  const auto nearer =
      std::ranges::count_if(contacts_, [&](const contact& c) { return !c.is_silent && (c.place ^ place) < own; });
  return static_cast<std::size_t>(nearer) < config_.copies;
}

// --- searching ---

expected<unit> domain_search::start(const identity& domain, std::optional<std::uint64_t> version, time_ms now,
                                    search_effects& out, search_by by) {
  if (lookups_.size() >= config_.searches_max && !lookups_.contains(domain))
    return error{errc::table_full, "searches under way"};
  const auto at = lookups_.insert_or_assign(domain, lookup{}).first;
  auto& l = at->second;
  l.name = by == search_by::alias ? alias_of(domain) : domain;
  l.place = place_of(l.name);
  l.version = version;
  l.paths.resize(config_.paths);
  auto known = nearest(l.place, config_.paths * config_.asks_max);
  for (std::size_t i = 0; i < known.size(); ++i) l.paths[i % l.paths.size()].candidates.push_back(std::move(known[i]));
  for (auto& p : l.paths) ask_next(l, p, now, out);
  end_if_done(at, out);
  return ok();
}

void domain_search::ask_next(lookup& l, path& p, time_ms now, search_effects& out) {
  p.waits_for.reset();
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
    p.until = now + config_.answer_ms;
    p.waits_for = std::move(next);
    return;
  }
}

domain_search::lookups::iterator domain_search::end_if_done(lookups::iterator l, search_effects& out) {
  if (std::ranges::any_of(l->second.paths, [](const path& p) { return p.waits_for.has_value(); })) return std::next(l);
  search_ended ended{l->first, {}};
  for (const auto& [distance, node] : l->second.answered)
    if (ended.nearest.size() < config_.copies) ended.nearest.push_back(node);
  out.emplace_back(std::move(ended));
  return lookups_.erase(l);
}

// --- the network ---

bool domain_search::takes(byte_view body) {
  msgpack_reader in{body};
  in.array(codec_tokens_max);
  const auto kind = in.unsigned_integer();
  return in.good() && kind >= seek_kind && kind <= refer_kind;
}

void domain_search::offer_referral(const identity& keeper, const identity& domain, const bytes& advert,
                                   search_effects& out) const {
  const referral own{alias_of(domain), self_, advert};
  out.emplace_back(naming_nodes(keeper, refer_kind, own.alias, std::array{own}));
}

void domain_search::answer(const identity& to, const identity& domain, search_effects& out) const {
  std::vector<referral> introducers;
  for (const auto& r : referrals_)
    if (r.alias == domain && r.node != to) introducers.push_back(r);
  if (!introducers.empty())
    out.emplace_back(naming_nodes(to, refer_kind, domain, introducers)); // before the search ends
  auto known = nearest(place_of(domain), search_nodes_max + 1);
  std::erase_if(known, [&](const candidate& c) { return c.node == to || c.advert.empty(); });
  if (known.size() > search_nodes_max) known.resize(search_nodes_max);
  out.emplace_back(naming_nodes(to, near_kind, domain, known));
}

domain_search::lookups::iterator domain_search::lookup_named(const identity& name) {
  return std::ranges::find_if(lookups_, [&name](const auto& l) { return l.second.name == name; });
}

/// Keeps an introducer that offers itself, or asks the introducers that a search was referred to. The first offers
/// stay, so a node that learns an alias cannot push them out.
expected<unit> domain_search::take_referrals(const identity& from, const identity& alias, std::vector<candidate> named,
                                             time_ms now, search_effects& out) {
  if (named.size() == 1 && named.front().node == from) {
    if (asked_.take(from, now) != 0) return errc::rate_limited;
    std::erase_if(referrals_, [&](const auto& r) { return r.until <= now || (r.alias == alias && r.node == from); });
    const auto count = [this](auto field, const identity& id) {
      return static_cast<std::size_t>(std::ranges::count(referrals_, id, field));
    };
    if (referrals_.size() + count(&referral::node, from) >= config_.referrals_max || // a node gets at most half
        count(&referral::alias, alias) >= search_nodes_max)
      return error{errc::table_full, "introducers of private domains"};
    referrals_.push_back({alias, from, std::move(named.front().advert), now + config_.referral_ms});
    return ok();
  }
  const auto found = lookup_named(alias);
  if (found == lookups_.end() || !found->second.asked.contains(from) || !found->second.referrers.insert(from).second)
    return error{errc::not_found, "an answer that nobody waits for"};
  const auto& [domain, l] = *found;
  if (!l.version) return ok();
  for (auto& introducer : named) {
    out.emplace_back(peer_reach{introducer.node, std::move(introducer.advert)});
    out.emplace_back(
        peer_message{introducer.node, internal::encode_array(seek_kind, search_format, domain, *l.version)});
  }
  return ok();
}

expected<unit> domain_search::receive(const identity& from, byte_view body, time_ms now, search_effects& out) {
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
  const auto place = place_of(domain);
  std::vector<candidate> named;
  for (auto left = in.array(2 * search_nodes_max); left > 1 && in.good(); left -= 2) {
    const auto node = internal::read_identity(in);
    const auto advert = in.blob(advert_size_max);
    if (in.good()) named.push_back({place_of(node) ^ place, node, from, to_bytes(advert)});
  }
  HANSE_CHECK(in.finish());
  if (kind == refer_kind) return take_referrals(from, domain, std::move(named), now, out);
  const auto l = lookup_named(domain);
  const auto waits = [&](const path& p) { return p.waits_for && p.waits_for->node == from; };
  const auto p = l == lookups_.end() ? std::vector<path>::iterator{} : std::ranges::find_if(l->second.paths, waits);
  if (l == lookups_.end() || p == l->second.paths.end())
    return error{errc::not_found, "an answer that nobody waits for"};
  l->second.answered.emplace(p->waits_for->distance, from);
  add(from, std::move(p->waits_for->advert), now);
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

void domain_search::tick(time_ms now, search_effects& out) {
  for (auto l = lookups_.begin(); l != lookups_.end();) {
    for (auto& p : l->second.paths) {
      if (!p.waits_for || now < p.until) continue;
      const auto c = std::ranges::find(contacts_, p.waits_for->node, &contact::node);
      if (c != contacts_.end()) c->is_silent = true;
      ask_next(l->second, p, now, out);
    }
    l = end_if_done(l, out);
  }
  if (refresh_at_ == 0 || now < refresh_at_) return;
  refresh_at_ = now + config_.refresh_ms / 2 + random_.below(config_.refresh_ms);
  (void)start(self_, std::nullopt, now, out); // who is near this node
}

std::optional<time_ms> domain_search::next_timer() const {
  std::optional<time_ms> next;
  if (refresh_at_ != 0) next = refresh_at_;
  for (const auto& [domain, l] : lookups_)
    for (const auto& p : l.paths)
      if (p.waits_for) next = std::min(next.value_or(p.until), p.until);
  return next;
}

} // namespace hanse
