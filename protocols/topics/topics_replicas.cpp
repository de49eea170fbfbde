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

/// Returns the date of the latest removal after which the topic was created again, by the word of a member that may
/// remove topics. All such members repeat it, so that it outlasts the creator's permission.
time_ms topics::impl::ended_removal_ms(const identity& topic) const {
  const auto advert = adverts_.find(topic);
  const auto all = advert != adverts_.end() ? replicas_.find({advert->second.value.domain, topic}) : replicas_.end();
  if (all == replicas_.end() || !domains_.contains(all->first.first)) return 0;
  const auto& view = domains_.at(all->first.first).view;
  time_ms latest = 0;
  for (const auto& [member, r] : all->second)
    if (view.level_of && view.level_of(member) <= view.remove_level_max) latest = std::max(latest, r.value.removed_ms);
  return latest;
}

/// Replicas repeat that date, too. It erases events if all of them do, but it ends no removal.
time_ms topics::impl::erased_by_removal(const identity& topic, const std::vector<topic_keeping>& keepings) const {
  const auto advert = adverts_.find(topic);
  const auto all = advert != adverts_.end() ? replicas_.find({advert->second.value.domain, topic}) : replicas_.end();
  if (all == replicas_.end() || !domains_.contains(all->first.first)) return 0;
  const auto date_of = [&records = all->second](const identity& member) {
    const auto r = records.find(member);
    return r != records.end() ? r->second.value.removed_ms : 0;
  };
  time_ms agreed = 0; // the records of expelled members count, too
  for (const auto& [member, r] : all->second) agreed = std::max(agreed, r.value.removed_ms);
  for (const auto& k : keepings)
    if (k.keeps) agreed = std::min(agreed, date_of(k.by));
  return std::max({agreed, date_of(self_), ended_removal_ms(topic)});
}

time_ms topics::erased_ms(const identity& topic) const {
  return impl_->erased_by_removal(topic, keepings(topic));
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
  note_change(statement_kind::rulings, key.first); // the record may end a removal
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
  const auto statements = keepings(topic);
  const bool keeps = std::ranges::any_of(statements, [this](const auto& k) { return k.keeps && k.by == impl_->self_; });
  if (keeps) after.erased_ms = 0;
  const auto& view = d->second.view;
  if (keeps)
    after.removed_ms = impl_->erased_by_removal(topic, statements);
  else if (view.level_of && view.level_of(impl_->self_) <= view.remove_level_max)
    after.removed_ms = impl_->ended_removal_ms(topic);
  change(after);
  after.holes.resize(std::min(after.holes.size(), replica_holes_max));
  if (after.linked) after.linked->resize(std::min(after.linked->size(), replica_links_max));
  const bool lacks_date = own != records.end() && before.at_ms == 0; // see restore_replica_record
  if (after == before && !lacks_date) return ok();
  after.at_ms = std::max({now, before.at_ms + 1, after.erased_ms, after.removed_ms});
  const auto record = sign(after, key);
  if (!impl_->store_replica_record(record)) return error{errc::table_full, "the log replicas of topics"};
  out.emplace_back(topic_review{topic, record});
  impl_->tell_digests(d->second, false, now);
  return ok();
}

// No other node has taken a record that this one has signed while its clock was ahead, so it is signed again.
expected<unit> topics::restore_replica_record(byte_view wire, time_ms now) {
  HANSE_TRY(auto record, decode_replica_record(wire));
  if (auto& r = record.value; r.at_ms > now + clock_skew_max_ms) {
    if (r.by != impl_->self_) return error{errc::clock_skew, "a record about a topic's log is dated in the future"};
    for (auto* date : {&r.at_ms, &r.erased_ms, &r.removed_ms})
      if (*date > now + clock_skew_max_ms) *date = 0;
  }
  if (!impl_->store_replica_record(std::move(record))) return error{errc::table_full, "the log replicas of topics"};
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
  const auto advert = adverts_.find(claim.topic);
  const bool was_removed = advert != adverts_.end() && is_removed(advert->second.value);
  if (!store_replica_record(record)) return statement_fate::ignored;
  if (was_removed) follow_tags(advert->second.value, now, out);
  out.emplace_back(topic_review{claim.topic, record});
  return statement_fate::taken;
}

} // namespace hanse
