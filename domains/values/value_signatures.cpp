// Lets the writes of shared_values share signatures, unless a member of release 0.9 could not read them.
#include "hanse/domains/values/internal/shared_values.hpp"

#include <algorithm>

// A member of 0.9 may join a domain that has entries with shared signatures. No node sends it these. Each author signs
// its entries again one by one, and an introducer does so for all authors, because these may be away. The new entries
// name their originals, as those do that keep the values of an expelled member.

namespace hanse::internal {

namespace {

constexpr std::size_t value_batch_min = 4; // smaller: proofs take space although they save little time

bool has_shared_signature(const value_ptr& entry) {
  return entry->signature == entry_signature::shared;
}

} // namespace

member_release shared_values::release_of(const identity& member) const {
  if (member == own_.identity()) return member_release::later;
  return release_of_ ? release_of_(member) : member_release::perhaps_0_9;
}

bool shared_values::may_share_signatures() const {
  return std::ranges::all_of(map_.member_ids(),
                             [this](const identity& member) { return release_of(member) == member_release::later; });
}

void shared_values::sign_drafts() {
  const bool shares = drafts_.size() >= value_batch_min && may_share_signatures();
  for (std::span rest{drafts_}; !rest.empty();) {
    const auto count = shares && rest.size() >= value_batch_min ? std::min(rest.size(), value_batch_max) : 1;
    internal::sign_drafts(own_, rest.first(count), random_);
    rest = rest.subspan(count);
  }
  drafts_.clear();
  may_have_shared_ |= shares;
}

void shared_values::note_member(const identity& member, time_ms now) {
  if (is_started_ && !table_.authors().empty() && map_.is_member(member) && release_of(member) != member_release::later)
    stop_sharing_signatures(now);
}

/// Precondition: `may_share_signatures` is false.
void shared_values::stop_sharing_signatures(time_ms now) {
  const auto& self = own_.identity();
  if (!std::exchange(may_have_shared_, false) || !map_.accepts_entries_of(self)) return;
  const bool signs_for_all = map_.level_of(self) <= level_introducer;
  std::vector<value_list> affected;
  table_.for_each([&](const value_list& entries) {
    const auto matters = [&](const value_ptr& e) { return has_shared_signature(e) && !is_replaced(*e, entries); };
    const auto own = std::ranges::find(entries, self, [](const value_ptr& e) { return e->author; });
    if (signs_for_all && std::ranges::any_of(entries, matters))
      affected.push_back(entries);
    else if (own != entries.end() && has_shared_signature(*own))
      affected.push_back({*own});
  });
  for (const auto& entries : affected) sign_again(entries, winner_of(entries), now);
  if (!affected.empty()) sync_.changed(now);
}

} // namespace hanse::internal
