// The topics of a node: what the host of a topic's log tells the machine, and needs to know from it.
#include "hanse/protocols/topics/internal/topics_state.hpp"

#include <algorithm>

namespace hanse {

namespace {

/// So many nodes beyond the overlay's neighbours are offered to a log. More: a newcomer opens more links.
constexpr std::size_t distant_partners_max = 3;

identity feature_flag(std::string_view name) {
  return identity::trusted(identity_kind::composite, blake2b_256(as_byte_view(name)).bytes);
}

} // namespace

const identity& internal::log_mark() {
  static const auto flag = feature_flag("hanse-log-v1");
  return flag;
}

const identity& internal::every_log_mark() {
  static const auto flag = feature_flag("hanse-log-v2");
  return flag;
}

identity internal::holder_mark(const identity& topic) {
  return identity::trusted(identity_kind::composite,
                           blake2b_256({as_byte_view("hanse-holder-v1"), topic.wire()}).bytes);
}

bool topics::is_in(const identity& domain) const {
  return impl_->domains_.contains(domain);
}

void topics::set_logged(const identity& topic, bool has_log, time_ms now) {
  if (impl_->logged_.contains(topic) == has_log) return;
  if (has_log)
    impl_->logged_.emplace(topic, internal::holder_mark(topic));
  else
    impl_->logged_.erase(topic);
  if (const auto* advert = find(topic); advert != nullptr && !impl_->instances_.contains(topic))
    impl_->roster_changed(advert->value.domain, now);
}

/// Lets the logs of topics in which this node takes no part hear that a member has come or gone.
void topics::impl::review_logs(const std::set<identity>& listed, topics_effects& out) const {
  for (const auto& topic : listed)
    if (logged_.contains(topic) && !instances_.contains(topic)) out.emplace_back(topic_review{topic});
}

topic_company topics::company_of(const identity& topic) const {
  const auto* advert = find(topic);
  const auto d = advert != nullptr ? impl_->domains_.find(advert->value.domain) : impl_->domains_.end();
  if (d == impl_->domains_.end()) return {};
  const auto found = impl_->instances_.find(topic);
  const auto* i = found == impl_->instances_.end() ? nullptr : found->second.get();
  topic_company company{.has_joined = i == nullptr || i->knows_members};
  if (i != nullptr) company.subscribers = *i->subscribers;
  company.has_publishers = i != nullptr && !i->publishers.empty();
  const auto neighbours = i != nullptr ? i->spread->neighbours() : std::vector<identity>{};
  const bool has_replica = std::ranges::any_of(keepings(topic), &topic_keeping::keeps);
  const auto holds = internal::holder_mark(topic);
  std::vector<identity> distant;
  for (const auto& [node, m] : d->second.members) {
    const bool takes_part = m.topics.contains(topic);
    if (!takes_part && !m.topics.contains(holds)) continue;
    if (!m.topics.contains(has_replica ? internal::log_mark() : internal::every_log_mark())) continue;
    const bool is_neighbour = i != nullptr ? std::ranges::contains(neighbours, node) : takes_part && !m.is_distant;
    if (is_neighbour && !m.down_ms)
      company.near.push_back(node);
    else if (m.is_distant && !m.is_away)
      distant.push_back(node);
    else if (!takes_part && !m.down_ms && !m.is_away)
      company.holders.push_back(node);
    else if (d->second.view.overlay.empty())
      company.further.push_back(node);
  }
  distant.resize(company.near.empty() ? std::min(distant.size(), distant_partners_max) : 0);
  company.holders.append_range(distant);
  return company;
}

// A node that may publish gains nothing by lying about who else could.
bool topics::may_vouch(const identity& topic, const identity& node) const {
  const auto* advert = find(topic);
  const auto* d = advert != nullptr ? impl_->domain_with(advert->value.domain, node) : nullptr;
  return d != nullptr &&
         (may_publish(topic, node) || (d->view.level_of && d->view.level_of(node) <= d->view.remove_level_max));
}

bool topics::has_departed(const identity& topic, const identity& publisher) const {
  const auto* advert = find(topic);
  return advert != nullptr && publisher != impl_->self_ &&
         impl_->domain_with(advert->value.domain, publisher) == nullptr &&
         !std::ranges::binary_search(advert->value.publishers, publisher);
}

bool topics::is_uninvited(const identity& topic, subscriber_token token, const identity& publisher) const {
  const auto it = impl_->instances_.find(topic);
  return it != impl_->instances_.end() && it->second->led_by_name.contains(token) && may_publish(topic, publisher) &&
         impl_->is_uninvited(*it->second, publisher);
}

void topics::note_logged(const identity& topic, const chain_mark& top) {
  if (const auto i = impl_->instances_.find(topic); i != impl_->instances_.end()) i->second->live.note_logged(top);
}

void topics::broadcast(const identity& topic, const shared_bytes& parcel, time_ms now, topics_effects& out) {
  const auto i = impl_->instances_.find(topic);
  if (i == impl_->instances_.end()) return;
  i->second->spread->broadcast(parcel, now, i->second->spread_effects);
  impl_->perform(*i->second, now, out);
}

void topics::tell_log(const identity& to, const identity& topic, byte_view body, topics_effects& out) {
  impl::wrap(to, topic, internal::topics_channel::log, body, out);
}

} // namespace hanse
