// The topics of a node: the records of log replicas, and which events are erased by them.
#include "hanse/protocols/topics/internal/topics_state.hpp"

#include <algorithm>

namespace hanse {

using internal::statement_fate;
using internal::statement_kind;

// --- what the records mean ---

// The record of a former member counts, because a departure must not undo an erasure.
bool topics::impl::is_valid(const replica_record& r) const {
  const auto d = domains_.find(r.domain);
  if (d == domains_.end()) return false;
  const auto& level_of = d->second.view.level_of;
  return r.by == self_ || d->second.members.contains(r.by) || (level_of && level_of(r.by) != topic_level_none);
}

std::map<identity, replica_record> topics::replica_records(const identity& topic) const {
  std::map<identity, replica_record> valid;
  const auto* advert = find(topic);
  const auto all = advert != nullptr ? impl_->replicas_.find({advert->value.domain, topic}) : impl_->replicas_.end();
  if (all == impl_->replicas_.end()) return valid;
  for (const auto& [member, r] : all->second)
    if (impl_->is_valid(r.value)) valid.emplace(member, r.value);
  return valid;
}

// The statement of a keeper that has gone still says that it has not ended its keeping.
time_ms topics::ended_ms(const identity& topic) const {
  const auto valid = keepings(topic);
  if (valid.empty() || std::ranges::any_of(valid, &topic_keeping::keeps)) return 0;
  time_ms last_end = 0, last_keeping = 0, erased = 0;
  for (const auto& [member, k] : impl_->keepings_.at({valid.front().domain, topic})) {
    auto& last = k.value.keeps ? last_keeping : last_end;
    last = std::max(last, k.value.at_ms);
  }
  for (const auto& [member, r] : replica_records(topic)) erased = std::max(erased, r.erased_ms);
  return last_keeping == 0 ? last_end : erased > last_keeping ? erased : 0;
}

/// Returns the latest end of the topic's keeping that no keeper contradicts. A keeper whose record does not answer that
/// end yet contradicts it if it was keeping at that time, or with `needs_records`.
time_ms topics::erased_by_ending(const identity& topic, bool needs_records) const {
  const auto records = replica_records(topic);
  auto latest = ended_ms(topic);
  for (const auto& [member, r] : records) latest = std::max(latest, r.erased_ms);
  auto agreed = latest;
  for (const auto& k : keepings(topic)) {
    if (!k.keeps) continue;
    if (const auto r = records.find(k.by); r != records.end() && (needs_records || r->second.at_ms > latest))
      agreed = std::min(agreed, r->second.erased_ms);
    else if (needs_records || k.at_ms <= latest)
      agreed = 0;
  }
  return agreed;
}

time_ms topics::erased_ms(const identity& topic) const {
  const auto* advert = find(topic);
  const auto d = advert != nullptr ? impl_->domains_.find(advert->value.domain) : impl_->domains_.end();
  if (d == impl_->domains_.end()) return 0;
  const auto& view = d->second.view;
  auto until = erased_by_ending(topic, true);
  for (const auto& [member, r] : replica_records(topic))
    if (view.level_of && view.level_of(member) <= view.remove_level_max) until = std::max(until, r.removed_ms);
  return until;
}

// --- the record of this node ---

bool topics::impl::store_replica_record(signed_replica_record record) {
  const std::pair key{record.value.domain, record.value.topic};
  const auto by = record.value.by;
  const auto of_topic = replicas_.find(key);
  const bool is_new = of_topic == replicas_.end() || !of_topic->second.contains(by);
  if (is_new && !replica_shares_.take(by == self_ ? identity{} : by)) return false;
  replicas_[key].insert_or_assign(by, std::move(record));
  note_change(statement_kind::replicas, key.first);
  return true;
}

expected<unit> topics::update_replica_record(const identity& topic, const std::function<void(replica_record&)>& change,
                                             const key_pair& key, time_ms now, topics_effects& out) {
  const auto* advert = find(topic);
  const auto d = advert != nullptr ? impl_->domains_.find(advert->value.domain) : impl_->domains_.end();
  if (d == impl_->domains_.end()) return ok();
  const auto records = replica_records(topic);
  const auto own = records.find(impl_->self_);
  const auto before = own != records.end() ? own->second : replica_record{impl_->self_, 0, d->first, topic};
  auto after = before;
  if (after.erased_ms != 0) after.erased_ms = std::min(after.erased_ms, erased_by_ending(topic, false));
  change(after);
  after.holes.resize(std::min(after.holes.size(), replica_holes_max));
  if (after.linked) after.linked->resize(std::min(after.linked->size(), replica_links_max));
  const auto keeps = [this](const topic_keeping& k) { return k.keeps && k.by == impl_->self_; };
  time_ms claimed_ms = 0; // a keeper that does not follow an erasure has to say so afterwards
  if (std::ranges::any_of(keepings(topic), keeps))
    for (const auto& [member, r] : records) claimed_ms = std::max(claimed_ms, r.erased_ms);
  if (after == before && (claimed_ms <= after.erased_ms || claimed_ms < before.at_ms)) return ok();
  after.at_ms = std::max({now, before.at_ms + 1, claimed_ms + 1, after.erased_ms, after.removed_ms});
  const auto record = sign(after, key);
  if (!impl_->store_replica_record(record)) return error{errc::table_full, "the keepers of topics"};
  out.emplace_back(topic_review{topic, record});
  impl_->tell_digests(d->second, false, now);
  return ok();
}

expected<unit> topics::restore_replica_record(byte_view wire, time_ms now) {
  HANSE_TRY(auto record, decode_replica_record(wire));
  if (record.value.at_ms > now + clock_skew_max_ms)
    return error{errc::clock_skew, "a record about a topic's log is dated in the future"};
  if (!impl_->store_replica_record(std::move(record))) return error{errc::table_full, "the keepers of topics"};
  return ok();
}

// --- the records of other nodes ---

std::vector<byte_view> topics::impl::valid_replica_records(const identity& domain) const {
  std::vector<byte_view> wires;
  for (auto i = replicas_.lower_bound({domain, identity{}}); i != replicas_.end() && i->first.first == domain; ++i)
    for (const auto& [member, r] : i->second)
      if (is_valid(r.value)) wires.emplace_back(r.wire);
  return wires;
}

expected<statement_fate> topics::impl::take_replica_record(const identity& domain, byte_view wire, time_ms now,
                                                           topics_effects& out) {
  HANSE_TRY(const auto claim, read_unverified_replica_record(wire));
  if (claim.domain != domain) return statement_fate::ignored;
  if (!is_valid(claim) || claim.at_ms > now + clock_skew_max_ms) return statement_fate::too_early;
  if (const auto all = replicas_.find({domain, claim.topic}); all != replicas_.end())
    if (const auto known = all->second.find(claim.by); known != all->second.end())
      if (known->second.value.at_ms >= claim.at_ms) return statement_fate::ignored;
  HANSE_TRY(const auto record, decode_replica_record(wire));
  if (!store_replica_record(record)) return statement_fate::ignored;
  out.emplace_back(topic_review{claim.topic, record});
  return statement_fate::taken;
}

} // namespace hanse
