// The topics of a node: which of them a full table of adverts forgets. It forgets only what any member can bring back
// by opening the topic's name.
#include "hanse/protocols/topics/internal/topics_state.hpp"
#include "hanse/protocols/topics/named_topic.hpp"

#include <algorithm>
#include <utility>

namespace hanse {

/// An unused name-only topic of another member displaces none. Otherwise, members with full tables would pass their
/// adverts around for ever. A member displaces the topics of others only up to a quarter of the table.
bool topics::impl::take_place(const topic_advert& advert, const identity& teller, time_ms now) {
  const bool is_named = is_named_topic(advert);
  while (!told_.take(teller)) {
    if (teller && is_named && !is_in_use(advert)) return false;
    if (teller && forget_idlest(teller, now)) continue;
    if ((teller && told_.held(teller) >= config_.adverts_max / 4) || !forget_idlest({}, now)) return false;
  }
  places_[advert.topic] = {teller, is_named, now};
  return true;
}

/// Whether a node takes part in the topic or waits for it, keeps it, or has ever kept it on an operator's word.
bool topics::impl::is_in_use(const topic_advert& advert) const {
  const std::pair key{advert.domain, advert.topic};
  const auto is_over = [](const auto& statement) { return internal::is_ended_automatic(statement.second.value); };
  const bool was_kept = keepings_.contains(key) && !std::ranges::all_of(keepings_.at(key), is_over);
  return instances_.contains(advert.topic) || waiting_.contains(advert.topic) || was_kept || replicas_.contains(key) ||
         !nodes_of(advert.domain, advert.topic).empty();
}

/// Forgetting must neither undo a removal, nor leave the name to another topic that claims it.
bool topics::impl::may_forget(const topic_advert& advert) const {
  const auto ruling = rulings_.find({advert.domain, advert.topic});
  const bool was_removed = ruling != rulings_.end() && ruling->second.ruling.value.verdict == topic_verdict::removed;
  const auto is_rival = [&advert](const auto& entry) {
    const auto& other = entry.second.value;
    return other.name == advert.name && other.domain == advert.domain && other.topic != advert.topic;
  };
  return !was_removed && !is_in_use(advert) && std::ranges::none_of(adverts_, is_rival);
}

/// Forgets a topic of this teller, or of any. One that has a log here goes last. Returns false if all must stay.
bool topics::impl::forget_idlest(const std::optional<identity>& teller, time_ms now) {
  const auto worth = [this](const auto& entry) {
    return std::pair{logged_.contains(entry.first), entry.second.used_ms};
  };
  auto idlest = places_.end();
  for (auto i = places_.begin(); i != places_.end(); ++i) {
    const auto& [topic, place] = *i;
    if (!place.is_named || now < place.used_ms + topic_advert_lease_ms || (teller && place.teller != *teller)) continue;
    if ((idlest == places_.end() || worth(*i) < worth(*idlest)) && may_forget(adverts_.at(topic).value)) idlest = i;
  }
  if (idlest == places_.end()) return false;
  const auto& advert = forgotten_.emplace_back(std::move(adverts_.extract(idlest->first).mapped().value));
  told_.give_back(idlest->second.teller);
  places_.erase(idlest);
  rulings_.erase({advert.domain, advert.topic});
  note_change(internal::statement_kind::rulings, advert.domain);
  if (const auto d = domains_.find(advert.domain); d != domains_.end()) d->second.catalogue.reset();
  return true;
}

std::vector<topic_advert> topics::take_forgotten() {
  return std::exchange(impl_->forgotten_, {});
}

} // namespace hanse
