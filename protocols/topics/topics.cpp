// The topics of a node: the public functions. Rosters and adverts are in topics_membership.cpp.
#include "hanse/protocols/topics/topics.hpp"

#include "hanse/protocols/dissemination/plumtree.hpp"
#include "hanse/protocols/topics/internal/topics_state.hpp"
#include "hanse/protocols/topics/named_topic.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"

#include <algorithm>

namespace hanse {

namespace {

/// How long a new topic waits for members that have a link but do not answer. Shorter: such a member may send its first
/// unreliable events before it knows that this node takes part.
constexpr time_ms roster_ack_wait_ms = 500;

} // namespace

using internal::topics_channel;
using internal::topics_kind;

bool topics::impl::may_publish(const identity& topic, const identity& publisher) const {
  const auto advert = adverts_.find(topic);
  if (advert == adverts_.end()) return false;
  const auto domain = domains_.find(advert->second.value.domain);
  if (domain == domains_.end() || is_removed(advert->second.value)) return false;
  const auto& by_domain = domain->second.view.may_publish;
  return hanse::may_publish(advert->second.value, publisher, !by_domain || by_domain(publisher));
}

// Returns the instance of a topic, and creates it if necessary.
expected<topics::impl::instance*> topics::impl::open(const identity& topic, time_ms now, topics_effects& out) {
  if (const auto it = instances_.find(topic); it != instances_.end()) return it->second.get();
  const auto advert = adverts_.find(topic);
  if (advert == adverts_.end()) return error{errc::not_found, "no advert of the topic"};
  const auto& domain = advert->second.value.domain;
  const auto d = domains_.find(domain);
  if (d == domains_.end()) return error{errc::not_found, "not in the topic's domain"};
  if (instances_.size() >= config_.instances_max)
    return error{errc::table_full,
                 "this node takes part in " + std::to_string(config_.instances_max) +
                     " topics, and none of them is idle; end some subscriptions, or use fewer topics"};
  const auto is_publisher = [this, topic](const identity& publisher) { return may_publish(topic, publisher); };
  auto made = std::make_unique<instance>(topic, domain, live_events{topic, verifier_, is_publisher});
  HANSE_TRY(made->spread, registry_.make(d->second.view.dissemination, {self_, *made, random_}, d->second.view.params));
  made->opened_ms = now;
  auto* i = made.get();
  instances_.emplace(topic, std::move(made));
  roster_changed(domain, now);
  i->listed_in = d->second.version;
  refresh_members(*i, now, out);
  return i;
}

void topics::impl::close_if_unused(const identity& topic, time_ms now, topics_effects& out) {
  const auto it = instances_.find(topic);
  if (it == instances_.end() || !it->second->subscribers->empty()) return;
  if (!it->second->publishers.empty() && !is_removed(adverts_.at(topic).value)) return;
  const auto domain = it->second->domain;
  places_.at(topic).used_ms = now;
  out.emplace_back(topic_review{topic});
  remove(topic);
  roster_changed(domain, now);
}

void topics::impl::remove(const identity& topic) {
  const auto gone = instances_.extract(topic);
  if (!gone) return;
  touched_.erase(gone.key());
  cached_bytes_ -= gone.mapped()->cached_bytes;
  timers_.erase({gone.mapped()->due, gone.key()});
}

std::optional<time_ms> topics::impl::next_timer(const instance& i) {
  const auto next = i.spread->next_timer();
  return i.knows_members ? next : std::min(i.join_ms, next.value_or(i.join_ms));
}

void topics::impl::refresh_members(instance& i, time_ms now, topics_effects& out) {
  const auto nodes = nodes_of(i.domain, i.topic);
  const auto& overlay = domains_.at(i.domain).view.overlay;
  std::optional<std::vector<identity>> reachable;
  if (!overlay.empty() && std::ranges::all_of(nodes, [&](const auto& n) { return overlay.contains(n); }))
    std::ranges::copy_if(nodes, std::back_inserter(reachable.emplace()),
                         [&](const identity& n) { return overlay.at(n).is_reachable; });
  i.spread->set_reachable(std::move(reachable));
  i.spread->members_changed(nodes, now, i.spread_effects);
  follow_neighbours(i, out);
  join_if_ready(i, now, out);
  perform(i, now, out);
  out.emplace_back(topic_review{i.topic});
}

void topics::impl::follow_neighbours(instance& i, topics_effects& out) {
  const auto before = std::exchange(i.near, i.spread->neighbours());
  if (i.near == before) return;
  for (const auto& node : i.near)
    if (!i.live.forks().empty() && !std::ranges::contains(before, node)) send_forks(i, node, out);
  out.emplace_back(topic_review{i.topic});
}

// A member that has acknowledged a roster with the topic sends us its events from then on, and has told us before if it
// takes part. Nobody waits for a member that is known to be away, because the logs bring its events later.
void topics::impl::join_if_ready(instance& i, time_ms now, topics_effects& out) {
  if (i.knows_members) return;
  touched_.insert(i.topic);
  const auto& d = domains_.at(i.domain);
  bool lacks_roster = false, lacks_ack = false;
  for (const auto& [node, m] : d.members) {
    if (m.is_away || m.down_ms) continue;
    lacks_roster |= !m.version;
    lacks_ack |= !m.version || (!m.is_distant && m.received < i.listed_in);
  }
  auto joined_ms = lacks_ack ? i.opened_ms + roster_ack_wait_ms : 0;
  if (!knows_keepers(d, now)) joined_ms = std::min(now + roster_ack_wait_ms / 8, i.opened_ms + config_.roster_wait_ms);
  const auto known_ms = std::max(joined_ms, lacks_roster ? d.began_ms + config_.roster_wait_ms : 0);
  if (now >= joined_ms && !std::exchange(i.is_joined, true)) out.emplace_back(topic_joined{i.topic});
  i.join_ms = now < joined_ms ? joined_ms : known_ms;
  i.knows_members = now >= known_ms;
  if (i.knows_members) out.emplace_back(topic_review{i.topic});
}

bool is_dissemination(byte_view body) noexcept {
  msgpack_reader in{body};
  in.array_exactly(5);
  if (in.unsigned_integer() != static_cast<std::uint8_t>(topics_kind::inner)) return false;
  in.unsigned_integer();
  in.blob(identity::size_bytes);
  return in.unsigned_integer() == static_cast<std::uint8_t>(topics_channel::dissemination) && in.good();
}

void topics::impl::wrap(const identity& to, const identity& topic, topics_channel channel, byte_view body,
                        topics_effects& out) {
  auto message = msgpack_writer::with_capacity(body.size() + 64);
  internal::write_array(message, topics_kind::inner, internal::topics_version, topic, channel, body);
  out.emplace_back(peer_message{to, std::move(message).take()});
}

// The key of a topic can list any publisher in a later advert. That must not reach those whom a name has led here.
bool topics::impl::is_uninvited(const instance& i, const identity& publisher) const {
  const auto& view = domains_.at(i.domain).view;
  if (view.publish_level_max >= topic_level_lowest || !view.level_of) return false;
  const auto& advert = adverts_.at(i.topic).value;
  return view.level_of(publisher) > view.publish_level_max && ruling_of(advert) == nullptr && !is_named_topic(advert);
}

void topics::impl::deliver(const instance& i, topic_event event, topics_effects& out) const {
  auto to = i.subscribers;
  if (!i.led_by_name.empty() && is_uninvited(i, event.chain.publisher)) {
    auto invited = *to;
    std::erase_if(invited, [&i](auto token) { return i.led_by_name.contains(token); });
    to = std::make_shared<const std::vector<subscriber_token>>(std::move(invited));
  }
  if (!to->empty()) out.emplace_back(topic_deliver{std::move(event), std::move(to)});
}

// Performs the effects of the two machines of a topic.
void topics::impl::perform(instance& i, time_ms now, topics_effects& out) {
  touched_.insert(i.topic);
  for (auto& effect : std::exchange(i.effects, {})) {
    if (auto* parcel = std::get_if<topic_parcel>(&effect)) {
      const auto& members = domains_.at(i.domain).members;
      const auto sender = members.find(parcel->from);
      const bool is_of_0_10 = sender != members.end() && sender->second.topics.contains(internal::log_mark()) &&
                              !sender->second.topics.contains(internal::every_log_mark());
      if (is_of_0_10 && !keepings_.contains({i.domain, i.topic})) parcel->from = {}; // it has no log to ask
      out.emplace_back(std::move(*parcel));
    } else if (auto* event = std::get_if<topic_event>(&effect)) {
      deliver(i, std::move(*event), out);
    } else {
      i.spread->broadcast(std::get<live_broadcast>(effect).parcel, now, i.spread_effects);
    }
  }
  for (auto& effect : i.spread_effects) {
    if (const auto* message = std::get_if<peer_message>(&effect)) {
      introduce(i, message->to, now, out);
      wrap(message->to, i.topic, topics_channel::dissemination, message->body, out);
    } else {
      out.emplace_back(std::get<peer_faulted>(effect));
    }
  }
  i.spread_effects.clear();
}

/// A tree caches its latest parcels. While all caches together are too large, a busy one keeps only its share.
void topics::impl::count_cache(instance& i) {
  auto* tree = dynamic_cast<plumtree*>(i.spread.get());
  if (tree == nullptr) return;
  cached_bytes_ -= i.cached_bytes;
  const auto free_bytes = config_.cache_bytes_max - std::min(config_.cache_bytes_max, cached_bytes_);
  tree->trim_cache(std::max(free_bytes, config_.cache_bytes_max / instances_.size()));
  i.cached_bytes = tree->cached_bytes();
  cached_bytes_ += i.cached_bytes;
}

expected<unit> topics::impl::subscribe(const identity& topic, subscriber_token token, time_ms now,
                                       topics_effects& out) {
  const auto advert = adverts_.find(topic);
  if (advert == adverts_.end() || !domains_.contains(advert->second.value.domain)) {
    if (waiting_.size() >= config_.instances_max || waiting_[topic].size() >= config_.subscribers_max)
      return error{errc::table_full, "subscriptions"};
    if (!waiting_[topic].insert(token).second) return errc::already_exists;
    return ok();
  }
  HANSE_TRY(auto* i, open(topic, now, out));
  if (std::ranges::binary_search(*i->subscribers, token)) return errc::already_exists;
  if (i->subscribers->size() >= config_.subscribers_max) return error{errc::table_full, "subscribers"};
  auto list = *i->subscribers;
  list.insert(std::ranges::lower_bound(list, token), token);
  i->subscribers = std::make_shared<const std::vector<subscriber_token>>(std::move(list));
  if (standing_of(advert->second.value).is_listed) i->led_by_name.insert(token);
  out.emplace_back(topic_review{topic});
  return ok();
}

void topics::impl::subscribe_waiting(const identity& topic, time_ms now, topics_effects& out) {
  if (const auto tokens = waiting_.extract(topic))
    for (const auto token : tokens.mapped()) static_cast<void>(subscribe(topic, token, now, out));
}

topics::topics(const identity& self, event_verifier& verifier, random_source& random, dissemination_registry registry,
               const topics_config& config)
    : impl_(std::make_unique<impl>(self, verifier, random, std::move(registry), config)) {}
topics::~topics() = default;
topics::topics(topics&&) noexcept = default;
topics& topics::operator=(topics&&) noexcept = default;

expected<unit> topics::domain_changed(const identity& domain, topic_domain view, time_ms now, topics_effects& out) {
  std::ranges::sort(view.members);
  view.members.erase(std::unique(view.members.begin(), view.members.end()), view.members.end());
  std::erase(view.members, impl_->self_);
  HANSE_CHECK(impl_->registry_.check(view.dissemination, view.params)); // before anything changes
  auto& d = impl_->domains_[domain];
  const bool other = d.view.dissemination != view.dissemination || d.view.params != view.params;
  std::erase_if(d.members, [&](const auto& m) { return !std::ranges::binary_search(view.members, m.first); });
  for (const auto& id : view.members) // those that are there already know our roster
    if (const auto [m, is_new] = d.members.try_emplace(id); is_new) impl_->tell_roster(d, m->second, now);
  const auto rulings_before = impl_->digest_of(internal::statement_kind::rulings, domain);
  d.view = std::move(view);
  for (const auto kind : internal::statement_kinds) impl_->note_change(kind, domain); // they count by levels
  if (d.version == 0) d.began_ms = now;
  if (impl_->digest_of(internal::statement_kind::rulings, domain) != rulings_before) impl_->tell_digests(d, false, now);
  if (d.version == 0) impl_->roster_changed(domain, now);
  impl_->follow_overlay(d, now);
  for (auto& [topic, i] : impl_->instances_) {
    if (i->domain != domain) continue;
    if (other) {
      auto made = impl_->registry_.make(d.view.dissemination, {impl_->self_, *i, impl_->random_}, d.view.params);
      if (made) i->spread = *std::move(made);
    }
    impl_->refresh_members(*i, now, out);
  }
  // Subscribe to topics that were requested by identity or tag before the domain was known.
  if (impl_->waiting_.empty() && impl_->tags_.empty()) return ok();
  std::vector<signed_topic_advert> adverts;
  for (const auto& [topic, a] : impl_->adverts_)
    if (a.value.domain == domain) adverts.push_back(a);
  for (const auto& a : adverts) impl_->subscribe_waiting(a.value.topic, now, out);
  for (const auto& a : adverts) impl_->follow_tags(a.value, now, out);
  return ok();
}

// Keeps subscribers in case the node comes back.
void topics::domain_left(const identity& domain) {
  for (const auto& [topic, i] : impl_->instances_)
    if (i->domain == domain && !i->subscribers->empty()) impl_->waiting_[topic].insert_range(*i->subscribers);
  for (const auto& topic : topics_of(domain)) impl_->remove(topic);
  impl_->domains_.erase(domain);
}

expected<identity> topics::impl::add_advert(byte_view wire, time_ms now, topics_effects& out) {
  HANSE_TRY(auto advert, decode_topic_advert(wire));
  const auto topic = advert.value.topic;
  if (const auto known = adverts_.find(topic);
      known != adverts_.end() && !replaces(advert.value, known->second.value)) {
    if (known->second.wire != advert.wire) return errc::stale;
    places_.at(topic).used_ms = now;
    return topic;
  }
  if (!take_advert(std::move(advert), {}, now, out))
    return error{errc::table_full,
                 "this node knows " + std::to_string(config_.adverts_max) +
                     " topics, and can forget none of them now; try again later, or use fewer topics"};
  return topic;
}

expected<unit> topics::add_advert(byte_view wire, time_ms now, topics_effects& out) {
  HANSE_CHECK(impl_->add_advert(wire, now, out));
  return ok();
}

const signed_topic_advert* topics::find(const identity& topic) const {
  const auto it = impl_->adverts_.find(topic);
  return it == impl_->adverts_.end() ? nullptr : &it->second;
}

std::vector<identity> topics::all_topics() const {
  std::vector<identity> ids;
  for (const auto& [topic, a] : impl_->adverts_) ids.push_back(topic);
  return ids;
}

std::vector<identity> topics::topics_of(const identity& domain) const {
  std::vector<identity> ids;
  for (const auto& [topic, a] : impl_->adverts_)
    if (a.value.domain == domain) ids.push_back(topic);
  return ids;
}

std::vector<identity> topics::tagged(const identity& domain, std::string_view tag) const {
  std::vector<identity> ids;
  for (const auto& [topic, a] : impl_->adverts_)
    if (a.value.domain == domain && std::ranges::binary_search(a.value.tags, tag) &&
        impl_->standing_of(a.value).is_listed)
      ids.push_back(topic);
  return ids;
}

std::optional<topic_info> topics::info(const identity& topic) const {
  const auto* advert = find(topic);
  if (!advert) return {};
  topic_info info{*advert, impl_->nodes_of(advert->value.domain, topic), false, false, {}, {}};
  info.standing = impl_->standing_of(advert->value);
  if (const auto it = impl_->instances_.find(topic); it != impl_->instances_.end()) {
    info.here = true;
    info.joined = it->second->is_joined;
    info.multicast = it->second->live.stats();
    info.dissemination = it->second->spread->stats();
    info.neighbours = it->second->spread->neighbours();
    info.eager = it->second->spread->eager();
  }
  return info;
}

bool topics::may_publish(const identity& topic, const identity& publisher) const {
  return impl_->may_publish(topic, publisher);
}

std::vector<chain_mark> topics::marks(const identity& topic) const {
  const auto it = impl_->instances_.find(topic);
  return it == impl_->instances_.end() ? std::vector<chain_mark>{} : it->second->live.marks();
}

expected<unit> topics::subscribe(const identity& topic, subscriber_token token, time_ms now, topics_effects& out) {
  return impl_->subscribe(topic, token, now, out);
}

expected<unit> topics::subscribe_tag(const identity& domain, const std::string& tag, subscriber_token token,
                                     time_ms now, topics_effects& out) {
  if (!is_topic_tag(tag)) return error{errc::bad_value, "tag"};
  if (impl_->tags_.size() >= impl_->config_.subscribers_max) return error{errc::table_full, "subscriptions by tag"};
  impl_->tags_.push_back({domain, tag, token});
  for (const auto& topic : tagged(domain, tag)) impl_->follow_tags(find(topic)->value, now, out);
  return ok();
}

void topics::unsubscribe(const identity& topic, subscriber_token token, time_ms now, topics_effects& out) {
  impl_->unsubscribe(topic, token, now, out);
}

void topics::impl::unsubscribe(const identity& topic, subscriber_token token, time_ms now, topics_effects& out) {
  if (const auto wish = waiting_.find(topic); wish != waiting_.end()) {
    wish->second.erase(token);
    if (wish->second.empty()) waiting_.erase(wish);
  }
  const auto it = instances_.find(topic);
  if (it == instances_.end()) return;
  auto list = *it->second->subscribers;
  if (std::erase(list, token) == 0) return;
  it->second->led_by_name.erase(token);
  it->second->subscribers = std::make_shared<const std::vector<subscriber_token>>(std::move(list));
  out.emplace_back(topic_review{topic});
  close_if_unused(topic, now, out);
}

void topics::unsubscribe(subscriber_token token, time_ms now, topics_effects& out) {
  std::erase_if(impl_->tags_, [&](const auto& t) { return t.token == token; });
  std::vector<identity> all;
  for (const auto& [topic, i] : impl_->instances_) all.push_back(topic);
  for (const auto& [topic, w] : impl_->waiting_) all.push_back(topic);
  for (const auto& topic : all) unsubscribe(topic, token, now, out);
}

expected<unit> topics::add_publisher(const identity& topic, std::shared_ptr<event_signer> signer, std::uint64_t epoch,
                                     time_ms now, topics_effects& out) {
  if (!find(topic)) return error{errc::not_found, "no advert of the topic"};
  if (!impl_->may_publish(topic, signer->publisher()))
    return error{errc::permission_denied,
                 "the topic does not list this publisher, or it lacks the domain's permission \"publish\""};
  HANSE_TRY(auto* i, impl_->open(topic, now, out));
  const auto publisher = signer->publisher();
  HANSE_CHECK(i->live.add_publisher(std::move(signer), epoch));
  if (i->publishers.insert(publisher).second && publisher != impl_->self_) impl_->roster_changed(i->domain, now);
  impl_->send_rosters(now, out); // others refuse its first event without the roster, and get it only by repair
  impl_->touched_.insert(topic);
  return ok();
}

bool topics::has_publisher(const identity& topic, const identity& publisher) const {
  const auto it = impl_->instances_.find(topic);
  return it != impl_->instances_.end() && it->second->publishers.contains(publisher);
}

void topics::remove_publishers(const identity& topic, time_ms now, topics_effects& out) {
  const auto it = impl_->instances_.find(topic);
  if (it == impl_->instances_.end()) return;
  it->second->publishers.clear();
  impl_->roster_changed(it->second->domain, now);
  impl_->close_if_unused(topic, now, out);
}

bool topics::has_room_for(const identity& topic) const {
  return impl_->instances_.size() < impl_->config_.instances_max || impl_->instances_.contains(topic);
}

bool topics::is_crowded() const {
  const auto places = impl_->config_.instances_max;
  return impl_->instances_.size() >= places - places / 64;
}

expected<unit> topics::publish_unreliable(const identity& topic, const identity& publisher, shared_bytes body) {
  const auto it = impl_->instances_.find(topic);
  if (it == impl_->instances_.end()) return error{errc::not_found, "no publisher of the topic here"};
  impl_->touched_.insert(topic);
  return it->second->live.publish(publisher, std::move(body));
}

expected<unit> topics::impl::receive_inner(const identity& from, msgpack_reader& in, time_ms now, topics_effects& out) {
  const auto topic = internal::read_identity(in);
  const auto channel = internal::read_number<topics_channel>(in, topics_channel::log);
  const auto body = in.blob(codec_size_max);
  HANSE_CHECK(in.finish());
  const auto it = instances_.find(topic);
  const bool is_known =
      it != instances_.end() || channel == topics_channel::log; // any member may take custody of a log
  if (!is_known || !adverts_.contains(topic)) return error{errc::not_found, "not in this topic"};
  if (channel == topics_channel::retired)
    return error{errc::unsupported_version, "the sender asks for an archive, so it is too old; upgrade it"};
  if (channel != topics_channel::dissemination && !domain_with(adverts_.at(topic).value.domain, from))
    return error{errc::permission_denied, "not a member of the domain"};
  if (channel == topics_channel::log) {
    out.emplace_back(topic_log_body{topic, from, to_bytes(body)});
    return ok();
  }
  auto& i = *it->second;
  if (channel == topics_channel::forks) return receive_fork(i, from, body, out);
  const auto result = i.spread->receive(from, body, now, i.spread_effects);
  if (!domains_.at(i.domain).view.overlay.empty() && i.spread->neighbours() != i.near)
    refresh_members(i, now, out); // a guest has come or gone
  perform(i, now, out);
  return result;
}

void topics::peer_up(const identity& peer, time_ms now, topics_effects& out) {
  for (auto& [domain, d] : impl_->domains_) {
    const auto m = d.members.find(peer);
    if (m == d.members.end()) continue;
    m->second.down_ms.reset();
    if (impl_->digest_of(internal::statement_kind::keepings, domain)) m->second.acked = 0; // it may lack a statement
    if (m->second.acked != d.version && !m->second.is_distant) impl_->tell_roster(d, m->second, now);
    impl_->review_logs(m->second.topics, out);
  }
  for (auto& [topic, i] : impl_->instances_) {
    if (!impl_->domain_with(i->domain, peer)) continue;
    i->spread->peer_up(peer, now, i->spread_effects);
    impl::send_forks(*i, peer, out);
    impl_->perform(*i, now, out);
    out.emplace_back(topic_review{topic});
  }
}

void topics::peer_down(const identity& peer, time_ms now, topics_effects& out) {
  for (auto& [domain, d] : impl_->domains_)
    if (const auto m = d.members.find(peer); m != d.members.end()) m->second.down_ms = now;
  for (auto& [topic, i] : impl_->instances_) {
    i->spread->peer_down(peer, now, i->spread_effects);
    impl_->join_if_ready(*i, now, out);
    impl_->perform(*i, now, out);
    out.emplace_back(topic_review{topic});
  }
}

// Only topics with input or a due timer cost time, however many there are.
void topics::flush(time_ms now, topics_effects& out) {
  for (const auto& topic : impl_->touched_) {
    const auto& i = impl_->instances_.at(topic);
    i->live.flush(now, i->effects);
    impl_->perform(*i, now, out);
    i->spread->flush(now, i->spread_effects);
    impl_->perform(*i, now, out);
    impl_->timers_.erase({i->due, topic});
    if (const auto due = impl::next_timer(*i)) impl_->timers_.emplace(i->due = *due, topic);
    impl_->count_cache(*i);
  }
  impl_->touched_.clear();
}

void topics::tick(time_ms now, topics_effects& out) {
  impl_->send_rosters(now, out);
  for (auto t = impl_->timers_.begin(); t != impl_->timers_.end() && t->first <= now; ++t)
    impl_->touched_.insert(t->second);
  for (const auto& topic : impl_->touched_) {
    const auto& i = impl_->instances_.at(topic);
    impl_->join_if_ready(*i, now, out);
    i->spread->tick(now, i->spread_effects);
    impl::follow_neighbours(*i, out);
    impl_->perform(*i, now, out);
  }
  flush(now, out);
}

std::optional<time_ms> topics::next_timer() const {
  std::optional<time_ms> next;
  const auto sooner = [&](std::optional<time_ms> when) {
    if (when) next = next ? std::min(*next, *when) : *when;
  };
  for (const auto& [domain, d] : impl_->domains_)
    if (!d.members.empty()) sooner(d.due);
  for (const auto& topic : impl_->touched_) sooner(impl::next_timer(*impl_->instances_.at(topic)));
  const auto is_current = [&](const auto& timer) { return !impl_->touched_.contains(timer.second); };
  if (const auto first = std::ranges::find_if(impl_->timers_, is_current); first != impl_->timers_.end())
    sooner(first->first);
  return next;
}

} // namespace hanse
