// The topics of a node: which members keep them.
#include "hanse/protocols/topics/internal/topics_state.hpp"

#include <algorithm>

namespace hanse {

using internal::statement_kind;

namespace {

constexpr std::uint32_t keepings_awaited_tries = 4; ///< a first event waits for so many requests

} // namespace

// --- what the statements mean ---

// A replica with a disk still counts after it was removed for its silence, because it may return with its log.
// A replica that has left counts again only when it is back.
bool topics::impl::is_valid(const topic_keeping& k) const {
  const auto d = domains_.find(k.domain);
  if (d == domains_.end()) return false;
  if (k.by == self_ || d->second.members.contains(k.by)) return true;
  const auto& view = d->second.view;
  return k.has_disk && view.level_of && view.level_of(k.by) != topic_level_none &&
         std::ranges::count(view.departed_voluntarily, k.by) == 0;
}

std::vector<topic_keeping> topics::keepings(const identity& topic) const {
  std::vector<topic_keeping> valid;
  const auto* advert = find(topic);
  const auto all = advert ? impl_->keepings_.find({advert->value.domain, topic}) : impl_->keepings_.end();
  if (all == impl_->keepings_.end()) return valid;
  for (const auto& [member, k] : all->second)
    if (impl_->is_valid(k.value)) valid.push_back(k.value);
  return valid;
}

bool topics::impl::knows_keepers(const domain_state& d, time_ms now) const {
  const auto is_asked = [](const auto& m) {
    const auto& theirs = m.second.statements[statement_kind::keepings];
    return theirs.digest && theirs.tries <= keepings_awaited_tries;
  };
  const auto is_heard = [](const auto& m) { return m.second.roster_ms.has_value(); };
  if (d.statements[statement_kind::keepings].differs && std::ranges::any_of(d.members, is_asked)) return false;
  return now >= d.began_ms + config_.roster_wait_ms || d.members.empty() || std::ranges::any_of(d.members, is_heard);
}

bool topics::knows_keepers(const identity& domain, time_ms now) const {
  const auto d = impl_->domains_.find(domain);
  return d == impl_->domains_.end() || impl_->knows_keepers(d->second, now);
}

keeper_agreement topics::agreement_on_keepers(const identity& domain, time_ms since_ms) const {
  const auto d = impl_->domains_.find(domain);
  if (d == impl_->domains_.end()) return keeper_agreement::none;
  const auto agrees = [since_ms](const auto& member) {
    const auto& theirs = member.second.statements[statement_kind::keepings];
    return member.second.roster_ms >= since_ms && !theirs.digest && !theirs.is_unanswered;
  };
  if (std::ranges::all_of(d->second.members, agrees)) return keeper_agreement::all;
  return std::ranges::any_of(d->second.members, agrees) ? keeper_agreement::some : keeper_agreement::none;
}

// --- statements of this node ---

bool topics::impl::store_keeping(signed_topic_keeping keeping) {
  const auto k = keeping.value;
  const auto of_topic = keepings_.find({k.domain, k.topic});
  const bool is_new = of_topic == keepings_.end() || !of_topic->second.contains(k.by);
  if (is_new && !keeping_shares_.take(k.by == self_ ? identity{} : k.by)) return false;
  keepings_[{k.domain, k.topic}].insert_or_assign(k.by, std::move(keeping));
  note_change(statement_kind::keepings, k.domain);
  return true;
}

expected<unit> topics::keep(const identity& topic, const std::optional<topic_retention>& retention, bool has_disk,
                            const key_pair& key, time_ms now, topics_effects& out) {
  const auto* advert = find(topic);
  const auto d = advert ? impl_->domains_.find(advert->value.domain) : impl_->domains_.end();
  if (d == impl_->domains_.end()) return error{errc::not_found, "this node is not in the topic's domain"};
  topic_keeping k{
      impl_->self_, now, d->first, topic, retention.has_value(), has_disk, retention.value_or(topic_retention{})};
  for (const auto& earlier : keepings(topic)) {
    if (earlier.by != k.by) continue;
    k.at_ms = internal::rising_number::after(earlier.at_ms, now);
    k.gets_files = k.keeps && earlier.gets_files;
    if (!k.keeps && is_automatic(earlier.retention)) k.retention = earlier.retention; // so that it can be forgotten
  }
  const auto removed_ms = impl_->erased_by_removal(topic, keepings(topic)); // as the earlier replicas say
  const auto follow_keeping = [&](replica_record& r) {
    if (k.keeps) r.removed_ms = std::max(r.removed_ms, removed_ms);
    if (k.keeps) return;
    r.holes.clear();
    r.linked.reset();
  };
  const auto statement = sign(k, key);
  if (!impl_->store_keeping(statement)) return error{errc::table_full, "the log replicas of topics"};
  HANSE_CHECK(update_replica_record(topic, follow_keeping, key, now, out));
  out.emplace_back(topic_kept{statement});
  for (const auto& [id, m] : d->second.members)
    if (!m.is_distant && m.topics.contains(internal::log_mark()))
      impl_->send_statements(statement_kind::keepings, id, d->first, internal::statements_purpose::news,
                             {statement.wire}, out);
  return ok();
}

expected<unit> topics::restore_keeping(byte_view wire) {
  HANSE_TRY(auto keeping, decode_topic_keeping(wire));
  if (!impl_->store_keeping(std::move(keeping))) return error{errc::table_full, "the log replicas of topics"};
  return ok();
}

forgotten_keepings topics::forget_ended_keepings(time_ms now) {
  forgotten_keepings result;
  for (auto entry = impl_->keepings_.begin(); entry != impl_->keepings_.end();) {
    auto& statements = entry->second;
    const auto records = impl_->replicas_.find(entry->first);
    for (auto i = statements.begin(); i != statements.end();) {
      const auto k = i++->second.value;
      // A record means nothing without the statement of its member.
      if (!internal::is_ended_automatic(k) || (records != impl_->replicas_.end() && records->second.contains(k.by)))
        continue;
      const bool is_known = agreement_on_keepers(k.domain, k.at_ms + clock_skew_max_ms) == keeper_agreement::all;
      if (now < k.at_ms + (is_known ? ended_keeping_min_ms : ended_keeping_max_ms)) {
        result.has_more = true;
        continue;
      }
      statements.erase(k.by);
      impl_->keeping_shares_.give_back(k.by == impl_->self_ ? identity{} : k.by);
      impl_->note_change(statement_kind::keepings, k.domain);
      result.statements.push_back(k);
    }
    entry = statements.empty() ? impl_->keepings_.erase(entry) : std::next(entry);
  }
  return result;
}

// --- statements of other nodes ---

std::vector<byte_view> topics::impl::valid_keepings(const identity& domain) const {
  std::vector<byte_view> wires;
  for (auto i = keepings_.lower_bound({domain, identity{}}); i != keepings_.end() && i->first.first == domain; ++i)
    for (const auto& [member, k] : i->second)
      if (is_valid(k.value)) wires.emplace_back(k.wire);
  return wires;
}

expected<internal::statement_fate> topics::impl::take_keeping(const identity& domain, byte_view wire, time_ms now,
                                                              topics_effects& out) {
  using enum internal::statement_fate;
  HANSE_TRY(const auto claim, read_unverified_keeping(wire));
  if (claim.domain != domain) return ignored;
  if (!is_valid(claim)) return too_early; // the admission of its signer may be on its way
  const auto all = keepings_.find({domain, claim.topic});
  const bool has_earlier = all != keepings_.end() && all->second.contains(claim.by);
  if (has_earlier && all->second.at(claim.by).value.at_ms >= claim.at_ms) return ignored;
  // Otherwise, members that forget a statement at different times would pass it around for ever.
  if (!has_earlier && internal::is_ended_automatic(claim) && now >= claim.at_ms + ended_keeping_min_ms) return ignored;
  HANSE_TRY(const auto keeping, decode_topic_keeping(wire));
  if (!store_keeping(keeping)) return ignored;
  out.emplace_back(topic_kept{keeping});
  return taken;
}

} // namespace hanse
