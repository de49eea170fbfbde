// The topics of a node: which of them a member has vouched for or removed. A node keeps the best ruling for each topic.
#include "hanse/protocols/topics/internal/topics_state.hpp"
#include "hanse/protocols/topics/named_topic.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"

#include <algorithm>
#include <cassert>

// A member with the permission `expel` can remove a topic, but the other members keep their logs. Only a removal that
// the owner or the topic's own key has signed erases them.
//
// When an erased topic is created again, all members with the permission `expel` record that. So the topic stays even
// if its new creator later loses the permission. If none of those members is left, the old removal takes effect again,
// but erases no further events.

namespace hanse {

namespace {

std::uint8_t level_in(const topic_domain& view, const identity& node) {
  return view.level_of ? view.level_of(node) : topic_level_lowest;
}

bool may_remove_in(const topic_domain& view, const identity& node) {
  return level_in(view, node) <= view.remove_level_max;
}

} // namespace

// --- what the rulings mean ---

/// Every member can derive the key of a name-only topic, so that key proves nothing.
bool topics::impl::is_signed_by_topic(const topic_ruling& r) const {
  const auto advert = r.by == r.topic ? adverts_.find(r.topic) : adverts_.end();
  return advert != adverts_.end() && r.verdict == topic_verdict::removed && !is_named_topic(advert->second.value);
}

bool topics::impl::is_final(const topic_domain& view, const topic_ruling& r) const {
  return may_remove_in(view, r.by) || is_signed_by_topic(r);
}

/// A ruling counts as long as its member has the permission, so an expulsion ends it.
bool topics::impl::is_valid_in(const topic_domain& view, const topic_ruling& r) const {
  return is_final(view, r) || (r.verdict != topic_verdict::removed && level_in(view, r.by) <= view.publish_level_max);
}

/// Orders the valid rulings of a topic. The latest of those who may remove topics wins, or else that of the best level.
bool topics::impl::prevails_in(const topic_domain& view, const topic_ruling& a, const topic_ruling& b) const {
  if (is_final(view, a) != is_final(view, b)) return is_final(view, a);
  if (is_final(view, a)) return std::tie(a.at_ms, a.by, a.verdict) > std::tie(b.at_ms, b.by, b.verdict);
  return std::tuple{level_in(view, a.by), a.at_ms, a.by, a.verdict} <
         std::tuple{level_in(view, b.by), b.at_ms, b.by, b.verdict};
}

bool topics::impl::erases(const topic_ruling& r) const {
  const auto d = domains_.find(r.domain);
  const bool is_of_owner = d != domains_.end() && level_in(d->second.view, r.by) == topic_level_owner;
  return r.verdict == topic_verdict::removed && (is_of_owner || is_signed_by_topic(r));
}

// A node that was away still has the removal, and the ruling that has replaced it may have lost its validity.
bool topics::impl::is_in_force(const topic_domain& view, const topic_ruling& r) const {
  return is_valid_in(view, r) && (r.verdict != topic_verdict::removed || r.at_ms > ended_removal_ms(r.topic));
}

// Until the domain is known, a stored ruling counts.
const internal::kept_ruling* topics::impl::ruling_of(const topic_advert& advert) const {
  const auto kept = rulings_.find({advert.domain, advert.topic});
  if (kept == rulings_.end()) return nullptr;
  const auto d = domains_.find(advert.domain);
  return d == domains_.end() || is_in_force(d->second.view, kept->second.ruling.value) ? &kept->second : nullptr;
}

bool topics::impl::is_removed(const topic_advert& advert) const {
  const auto* kept = ruling_of(advert);
  return kept != nullptr && kept->ruling.value.verdict == topic_verdict::removed;
}

topic_standing topics::impl::standing_of(const topic_advert& advert) const {
  topic_standing s;
  s.is_removed = is_removed(advert);
  if (s.is_removed) return s;
  s.is_listed = true;
  const auto d = domains_.find(advert.domain);
  if (d == domains_.end()) return s;
  const auto& view = d->second.view;
  if (const auto* kept = ruling_of(advert)) {
    s.creator = kept->ruling.value.by;
    s.level = level_in(view, s.creator);
    s.created_ms = kept->ruling.value.at_ms;
    s.seen_ms = kept->seen_ms;
  } else if (view.publish_level_max < topic_level_lowest) {
    const auto has_permission = [&](const identity& id) { return level_in(view, id) <= view.publish_level_max; };
    s.is_listed = std::ranges::all_of(advert.publishers, has_permission);
  }
  return s;
}

// Topics that nobody vouches for take only half of the places, because they cost a member nothing.
void topics::impl::follow_tags(const topic_advert& advert, time_ms now, topics_effects& out) {
  if (tags_.empty() || !domains_.contains(advert.domain)) return;
  const auto standing = standing_of(advert);
  const bool has_capacity =
      standing.creator || instances_.contains(advert.topic) || instances_.size() < config_.instances_max / 2;
  for (const auto& t : tags_) {
    if (t.domain != advert.domain) continue;
    if (!standing.is_listed) {
      unsubscribe(advert.topic, t.token, now, out);
    } else if (has_capacity && std::ranges::binary_search(advert.tags, t.tag)) {
      static_cast<void>(subscribe(advert.topic, t.token, now, out)); // it may be subscribed already
    }
  }
}

// An earlier removal counts again if the topic's new creator is expelled, but the log has the later topic's events.
bool topics::is_erased(const identity& topic) const {
  if (!is_removed(topic)) return false;
  const auto& removal = impl_->ruling_of(find(topic)->value)->ruling.value;
  return (impl_->erases(removal) || removal.by == impl_->self_) && removal.at_ms > erased_ms(topic);
}

bool topics::is_removed(const identity& topic) const {
  const auto* advert = find(topic);
  return advert != nullptr && impl_->is_removed(advert->value);
}

// --- rulings of this node ---

void topics::impl::keep_ruling(signed_topic_ruling ruling, time_ms now, topics_effects& out) {
  const auto& advert = adverts_.at(ruling.value.topic).value;
  assert(advert.domain == ruling.value.domain);
  const auto* before = ruling_of(advert);
  const auto seen_ms = before != nullptr && !is_removed(advert) ? before->seen_ms : now;
  out.emplace_back(topic_ruled{ruling.value, internal::encode_array(seen_ms, ruling.wire)});
  rulings_[{advert.domain, advert.topic}] = {std::move(ruling), seen_ms};
  note_change(internal::statement_kind::rulings, advert.domain);
  follow_tags(advert, now, out);
  if (is_removed(advert)) close_if_unused(advert.topic, now, out);
}

void topics::impl::rule(const topic_advert& advert, topic_verdict verdict, const key_pair& key, time_ms now,
                        topics_effects& out) {
  assert(key.identity() == self_);
  const auto before = rulings_.find({advert.domain, advert.topic});
  const auto d = domains_.find(advert.domain);
  auto latest_ms = ended_removal_ms(advert.topic);
  if (before != rulings_.end() && d != domains_.end() && is_final(d->second.view, before->second.ruling.value))
    latest_ms = std::max(latest_ms, before->second.ruling.value.at_ms);
  const auto at_ms = internal::rising_number::after(latest_ms, now);
  keep_ruling(sign(topic_ruling{self_, at_ms, advert.domain, advert.topic, verdict}, key), now, out);
  if (d != domains_.end()) tell_digests(d->second, false, now);
}

// A ruling keeps its time when its topic is renamed, so an old topic would win the name of every later one.
expected<unit> topics::impl::check_renaming(byte_view wire) const {
  HANSE_TRY(const auto next, decode_topic_advert(wire));
  const auto known = adverts_.find(next.value.topic);
  if (known == adverts_.end() || next.value.name.empty() || known->second.value.name == next.value.name) return ok();
  const auto level = standing_of(known->second.value).level;
  for (const auto& [topic, other] : adverts_) {
    if (other.value.domain != next.value.domain || other.value.name != next.value.name) continue;
    if (const auto rival = standing_of(other.value); rival.creator && rival.level == level)
      return error{errc::already_exists, "another topic of the domain is called " + next.value.name +
                                             "; choose another name, or have that topic removed"};
  }
  return ok();
}

expected<unit> topics::impl::check_removal(byte_view wire) const {
  HANSE_TRY(const auto next, decode_topic_advert(wire));
  const auto d = domains_.find(next.value.domain);
  if (!is_removed(next.value) || (d != domains_.end() && may_remove_in(d->second.view, self_))) return ok();
  return error{errc::permission_denied,
               "the topic was removed; only a member with the permission \"expel\" can create it again"};
}

expected<unit> topics::create(byte_view wire, const key_pair& key, time_ms now, topics_effects& out) {
  HANSE_CHECK(impl_->check_renaming(wire));
  HANSE_CHECK(impl_->check_removal(wire));
  HANSE_TRY(const auto topic, impl_->add_advert(wire, now, out));
  const auto& advert = find(topic)->value;
  const auto d = impl_->domains_.find(advert.domain);
  const auto* view = d == impl_->domains_.end() ? nullptr : &d->second.view;
  if (const auto* kept = impl_->ruling_of(advert)) {
    const auto& known = kept->ruling.value;
    if (impl_->erases(known)) {
      const auto note_removal = [at_ms = std::min(known.at_ms, now)](replica_record& r) { r.removed_ms = at_ms; };
      HANSE_CHECK(update_replica_record(topic, note_removal, key, now, out)); // the new ruling replaces the removal
    } else if (known.verdict != topic_verdict::removed &&
               (view == nullptr || level_in(*view, impl_->self_) >= level_in(*view, known.by))) {
      return ok();
    }
  }
  impl_->rule(advert, is_named_topic(advert) ? topic_verdict::created_by_name : topic_verdict::created, key, now, out);
  return ok();
}

void topics::adopt(const identity& topic, const key_pair& key, time_ms now, topics_effects& out) {
  const auto* found = find(topic);
  if (found == nullptr || impl_->ruling_of(found->value) != nullptr) return;
  const auto& advert = found->value;
  const auto d = impl_->domains_.find(advert.domain);
  if (d == impl_->domains_.end() || level_in(d->second.view, impl_->self_) > d->second.view.publish_level_max) return;
  const auto has_the_name = [&](const auto& entry) {
    const auto& other = entry.second.value;
    return other.domain == advert.domain && other.name == advert.name && !impl_->standing_of(other).creator.is_none();
  };
  if (is_named_topic(advert) && std::ranges::none_of(impl_->adverts_, has_the_name))
    impl_->rule(advert, topic_verdict::created_by_name, key, now, out);
}

expected<unit> topics::remove(const identity& topic, const key_pair& key, time_ms now, topics_effects& out) {
  const auto* found = find(topic);
  if (found == nullptr) return error{errc::not_found, "no topic of that identity is known here"};
  const auto d = impl_->domains_.find(found->value.domain);
  if (d == impl_->domains_.end() || !may_remove_in(d->second.view, impl_->self_))
    return error{errc::permission_denied,
                 "only a member with the permission \"expel\" in the topic's domain can remove it; ask an introducer"};
  if (!impl_->is_removed(found->value)) impl_->rule(found->value, topic_verdict::removed, key, now, out);
  return ok();
}

expected<unit> topics::erase(byte_view ruling, time_ms now, topics_effects& out) {
  HANSE_TRY(const auto removal, decode_topic_ruling(ruling));
  const auto& r = removal.value;
  if (find(r.topic) == nullptr || !impl_->domains_.contains(r.domain))
    return error{errc::not_found, "no topic of that identity is known here"};
  if (!impl_->erases(r))
    return error{errc::permission_denied, "only the key of the domain's owner can erase a topic, or the topic's key if "
                                          "it has its own; leave the key out to remove the topic without erasing it"};
  HANSE_TRY(const auto fate, impl_->take_ruling(r.domain, ruling, now, out));
  if (fate != internal::statement_fate::taken)
    return error{errc::stale, "the removal is dated before the topic's creation, or in the future; correct the clock"};
  impl_->tell_digests(impl_->domains_.at(r.domain), false, now);
  return ok();
}

expected<unit> topics::restore_ruling(byte_view stored) {
  msgpack_reader in{stored};
  time_ms seen_ms = 0;
  byte_view wire;
  internal::read_array(in, seen_ms, internal::field(wire, advert_size_max));
  HANSE_CHECK(in.finish());
  HANSE_TRY(auto ruling, decode_topic_ruling(wire));
  const std::pair key{ruling.value.domain, ruling.value.topic};
  impl_->rulings_[key] = {std::move(ruling), seen_ms};
  impl_->note_change(internal::statement_kind::rulings, key.first);
  return ok();
}

// --- rulings of other nodes ---

std::vector<byte_view> topics::impl::valid_rulings(const identity& domain) const {
  const auto& view = domains_.at(domain).view;
  std::vector<byte_view> wires;
  for (auto i = rulings_.lower_bound({domain, identity{}}); i != rulings_.end() && i->first.first == domain; ++i)
    if (is_in_force(view, i->second.ruling.value)) wires.emplace_back(i->second.ruling.wire);
  return wires;
}

expected<internal::statement_fate> topics::impl::take_ruling(const identity& domain, byte_view wire, time_ms now,
                                                             topics_effects& out) {
  using enum internal::statement_fate;
  HANSE_TRY(const auto claim, read_unverified_ruling(wire));
  if (claim.domain != domain) return ignored;
  const auto known = adverts_.find(claim.topic);
  if (known == adverts_.end() || known->second.value.domain != domain) return too_early;
  const auto& view = domains_.at(domain).view;
  if (claim.at_ms > now + clock_skew_max_ms || !is_valid_in(view, claim)) return too_early;
  if (!is_in_force(view, claim)) return ignored;
  const auto* kept = ruling_of(known->second.value);
  if (kept != nullptr && !prevails_in(view, claim, kept->ruling.value)) return ignored;
  if (claim.verdict == topic_verdict::created_by_name && !is_named_topic(known->second.value)) return too_early;
  HANSE_TRY(auto ruling, decode_topic_ruling(wire));
  keep_ruling(std::move(ruling), now, out);
  return taken;
}

} // namespace hanse
