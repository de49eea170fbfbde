// Causal multicast: the public functions, and publishing.
#include "hanse/protocols/topics/causal_multicast.hpp"

#include "hanse/protocols/topics/internal/causal_state.hpp"

#include <algorithm>

namespace hanse {

expected<unit> causal_multicast::publish(const identity& publisher, shared_bytes body, event_mode mode, time_ms) {
  const auto it = impl_->publishers_.find(publisher);
  if (it == impl_->publishers_.end()) return error{errc::not_found, "no such publisher here"};
  if (!impl_->may_publish(publisher) || impl_->forked_.contains(publisher)) return errc::permission_denied;
  if (body.size() > event_body_max) return error{errc::too_long, "body of an event"};
  if (it->second.queue.size() >= impl_->config_.publish_queue_max) return errc::queue_full;
  it->second.queue.emplace_back(std::move(body), mode == event_mode::join ? event_mode::causal : mode);
  return ok();
}

// The heads of all other chains become dependencies. Other chains that were delivered since the last own event go into
// `seen`.
void causal_multicast::impl::take_past(topic_event& e) {
  std::vector<chain*> taken;
  for (const auto& [key, c] : heads_) {
    if (key == e.chain || !c->tip) continue;
    if (e.deps.size() == event_deps_max) break;
    e.deps.push_back({key, c->delivered, *c->tip});
    taken.push_back(c);
  }
  for (auto* c : taken) set_head(*c, false);
  for (auto* c : touched_) {
    c->is_touched = false;
    const auto is_dep = std::ranges::find(taken, c) != taken.end();
    if (!is_dep && c->key != e.chain && e.seen.size() < event_seen_max && c->delivered > 0)
      e.seen.push_back({c->key, c->delivered});
  }
  touched_.clear();
  std::ranges::sort(e.seen);
}

topic_event causal_multicast::impl::next_event(local_publisher& p, std::uint64_t seq,
                                               const std::optional<digest>& previous, event_mode mode, time_ms now) {
  topic_event e;
  e.topic = topic_;
  e.chain = p.key;
  e.mode = mode;
  e.published_ms = std::min(now, wire_number_max);
  if (mode == event_mode::unreliable) {
    e.seq = ++p.loose_seq;
  } else {
    e.seq = seq;
    e.previous = previous;
    take_past(e);
  }
  return e;
}

// Signs events, delivers them here, and broadcasts them.
void causal_multicast::impl::seal(local_publisher& p, std::vector<bytes>& wires, std::vector<topic_event>& events,
                                  std::vector<digest>& ids, time_ms now, multicast_effects& out) {
  const std::vector<byte_view> views{wires.begin(), wires.end()};
  auto parcel = std::make_shared<const event_parcel>(seal_parcel(*p.signer, views, ids));
  auto& c = *find_or_make(p.key, true);
  for (std::size_t i = 0; i < events.size(); ++i) {
    ++stats_.published;
    if (events[i].mode == event_mode::unreliable) {
      accept_loose(c, std::move(events[i]), ids[i], out);
    } else {
      deliver(c, std::move(events[i]), slot{parcel, static_cast<std::uint32_t>(i)}, now, out);
    }
  }
  out.emplace_back(multicast_broadcast{parcel->wire});
}

// Publishes as many events as fit into one parcel, and advances `from`.
void causal_multicast::impl::publish_parcel(local_publisher& p, std::size_t& from, time_ms now,
                                            multicast_effects& out) {
  const auto left = std::min(p.queue.size() - from, parcel_events_max);
  std::vector<bytes> wires;
  std::vector<topic_event> events;
  std::vector<digest> ids;
  wires.reserve(left);
  events.reserve(left);
  ids.reserve(left);
  auto& c = *find_or_make(p.key, true);
  auto seq = c.delivered;
  auto previous = c.tip;
  std::size_t bytes = parcel_overhead_max + 1024; // 1 KiB: a single signature
  for (; from < p.queue.size() && events.size() < parcel_events_max; ++from) {
    auto& [body, mode] = p.queue[from];
    constexpr std::size_t around_body = 4096; // an event with all its deps and seen marks, without its body
    if (!events.empty() && bytes + body.size() + around_body > parcel_size_max) break;
    auto e = next_event(p, seq + 1, previous, mode, now);
    e.body = std::move(body);
    wires.push_back(encode(e));
    ids.push_back(event_id(wires.back()));
    bytes += wires.back().size() + parcel_overhead_per_event_max;
    if (mode != event_mode::unreliable) {
      ++seq;
      previous = ids.back();
    }
    events.push_back(std::move(e));
  }
  seal(p, wires, events, ids, now, out);
}

// If there are more heads than one event can depend on, join events take them in first, so that the past is always
// complete.
void causal_multicast::impl::fold_heads(local_publisher& p, time_ms now, multicast_effects& out) {
  while (heads_.size() - heads_.count(p.key) > event_deps_max) {
    auto& c = *find_or_make(p.key, true);
    std::vector<topic_event> events{next_event(p, c.delivered + 1, c.tip, event_mode::join, now)};
    if (events[0].deps.empty()) return; // the remaining heads have no known tip
    std::vector<bytes> wires{encode(events[0])};
    std::vector<digest> ids{event_id(wires[0])};
    seal(p, wires, events, ids, now, out);
  }
}

void causal_multicast::flush(time_ms now, multicast_effects& out) {
  for (auto& [publisher, p] : impl_->publishers_) {
    if (p.queue.empty()) continue;
    impl_->fold_heads(p, now, out);
    for (std::size_t from = 0; from < p.queue.size();) impl_->publish_parcel(p, from, now, out);
    p.queue.clear();
  }
  impl_->forget_former_publishers();
}

void causal_multicast::impl::note_confirmed(const std::vector<chain_mark>& marks) {
  for (const auto& mark : marks)
    if (const auto p = publishers_.find(mark.chain.publisher); p != publishers_.end() && p->second.key == mark.chain)
      p->second.confirmed = std::max(p->second.confirmed, mark.seq);
}

publisher_progress causal_multicast::progress_of(const identity& publisher) const {
  const auto p = impl_->publishers_.find(publisher);
  const auto* c = p == impl_->publishers_.end() ? nullptr : impl_->find(p->second.key);
  return c ? publisher_progress{c->delivered, p->second.confirmed, c->key.epoch} : publisher_progress{};
}

// A digest makes a node fetch what it lacks. Only a join makes it say how far it is.
std::uint64_t causal_multicast::hand_over(multicast_effects& out) {
  auto& m = *impl_;
  std::uint64_t events = 0;
  multicast_digest own;
  for (const auto& [publisher, p] : m.publishers_) {
    const auto* c = m.find(p.key);
    if (!c || c->delivered <= p.confirmed) continue;
    events += c->delivered - p.confirmed;
    if (own.marks.size() < digest_marks_max) own.marks.push_back({p.key, c->delivered});
  }
  const auto& asked = m.near_.empty() ? m.members_ : m.near_;
  for (std::size_t i = 0; events > 0 && i < std::min(m.config_.digest_fanout, asked.size()); ++i) {
    const auto& node = asked[m.digests_.turn++ % asked.size()];
    m.send(node, own, out);
    m.send(node, multicast_join{0}, out);
  }
  return events;
}

bool causal_multicast::impl::is_member(const identity& node) const {
  return std::ranges::binary_search(members_, node);
}

std::optional<time_ms> causal_multicast::next_timer() const {
  const auto& m = *impl_;
  auto next = m.digests_.at;
  const auto sooner = [&](time_ms when) { next = next ? std::min(*next, when) : when; };
  for (const auto& key : m.needy_) sooner(m.chains_.at(key).want_at);
  if (m.joining_.started && !m.joined_) sooner(m.joining_.at);
  if (m.strangers_.check_at) sooner(*m.strangers_.check_at);
  return next;
}

causal_multicast::causal_multicast(const identity& topic, const identity& self, event_verifier& verifier,
                                   random_source& random, const multicast_config& config)
    : impl_(std::make_unique<impl>(topic, self, verifier, random, config)) {}
causal_multicast::~causal_multicast() = default;
causal_multicast::causal_multicast(causal_multicast&&) noexcept = default;
causal_multicast& causal_multicast::operator=(causal_multicast&&) noexcept = default;

void causal_multicast::authorise(std::function<bool(const identity&)> may_publish) {
  impl_->authorised_ = std::move(may_publish);
}

void causal_multicast::peers_changed(std::vector<identity> members, std::vector<identity> near, time_ms now) {
  std::ranges::sort(members);
  std::erase(members, impl_->self_);
  std::erase_if(near, [&](const identity& n) { return !std::ranges::binary_search(members, n); });
  const bool grew =
      impl_->keeps_near_ ? !std::ranges::includes(impl_->near_, near) : members.size() > impl_->members_.size();
  if (auto& joining = impl_->joining_; joining.tries == 0 && !members.empty())
    joining.at = std::min(joining.at, now); // at last there is somebody to ask
  impl_->members_ = std::move(members);
  impl_->near_ = std::move(near);
  if (grew && impl_->joined_) impl_->news(now); // a new or returning member may lack something
}

void causal_multicast::keep_near(bool wanted) {
  impl_->keeps_near_ = wanted;
}

void causal_multicast::peer_up(const identity& peer, time_ms now, multicast_effects& out) {
  if (!impl_->keeps_near_ || !impl_->joined_ || !impl_->is_member(peer)) return;
  auto marks = impl_->digest_marks(true, now);
  if (marks.empty()) return;
  ++impl_->stats_.digests_sent;
  impl_->send(peer, multicast_digest{std::move(marks)}, out);
}

std::vector<chain_mark> causal_multicast::marks() const {
  std::vector<chain_mark> marks;
  for (const auto& [key, c] : impl_->chains_)
    if (c.verified || c.delivered > 0) marks.push_back({key, c.delivered});
  return marks;
}

std::uint64_t causal_multicast::mark_of(const chain_key& chain) const {
  const auto* c = impl_->find(chain);
  return c ? c->delivered : 0;
}

void causal_multicast::rely_on_log(std::function<std::uint64_t(const chain_key&)> top_of) {
  impl_->log_top_ = std::move(top_of);
}

void causal_multicast::follow_log(const logged_events& events, time_ms now, multicast_effects& out) {
  auto& m = *impl_;
  const auto& [key, first, last] = events.range;
  if (events.is_own) {
    m.stats_.published += events.places.size();
    out.emplace_back(multicast_broadcast{events.parcel->wire});
  }
  auto* c = m.forked_.contains(key.publisher) ? nullptr : m.find_or_make(key, true);
  if (c && c->delivered < last) {
    if (const auto before = events.parcel ? first - 1 : last; c->delivered < before) m.skip_to(*c, before);
    m.stats_.delivered += last - c->delivered;
    while (c->delivered < last) m.advance(*c, {events.parcel, events.places[c->delivered + 1 - first]}, now, now);
    m.forget_pending(*c, last);
  }
  if (!m.waiting_.empty()) m.drain_all(now, out);
}

expected<unit> causal_multicast::add_publisher(std::shared_ptr<event_signer> signer, std::uint64_t epoch) {
  const auto publisher = signer->publisher();
  const chain_key key{publisher, std::min(epoch, wire_number_max)};
  const auto old = impl_->publishers_.find(publisher);
  if (old != impl_->publishers_.end() && old->second.key.epoch >= key.epoch) return errc::already_exists;
  impl_->drop_false_marks({key, 1}, UINT64_MAX);
  if (!impl_->find_or_make(key, true)) return errc::table_full;
  impl_->publishers_[publisher] = {std::move(signer), key, 0, {}};
  return ok();
}

payload_verdict causal_multicast::offer(const identity& from, const shared_bytes& parcel, time_ms now,
                                        multicast_effects& out) {
  return impl_->offer(from, parcel, false, now, out);
}

expected<unit> causal_multicast::receive(const identity& from, byte_view body, time_ms now, multicast_effects& out) {
  if (!impl_->is_member(from)) return error{errc::permission_denied, "not a node of this topic"};
  HANSE_TRY(const auto control, decode_multicast_control(body));
  std::visit([&](const auto& c) { impl_->on(from, c, now, out); }, control);
  return ok();
}

void causal_multicast::tick(time_ms now, multicast_effects& out) {
  impl_->tick_joining(now, out);
  if (impl_->strangers_.check_at && *impl_->strangers_.check_at <= now) {
    impl_->strangers_.check_at.reset();
    impl_->drain_all(now, out);
  }
  impl_->send_wants(now, out);
  if (impl_->digests_.at && *impl_->digests_.at <= now) impl_->send_digests(now, out);
}

std::vector<multicast_deliver> causal_multicast::history(std::size_t count) const {
  return impl_->latest(count, false);
}

std::vector<multicast_deliver> causal_multicast::stored_events(std::size_t count) const {
  return impl_->latest(count, true);
}

std::vector<multicast_deliver> causal_multicast::impl::latest(std::size_t count, bool with_joins) const {
  std::vector<multicast_deliver> events;
  std::map<const chain*, std::size_t> taken; // from the end of each chain's store
  const auto& order = store_.order;
  for (auto it = order.rbegin(); it != order.rend() && events.size() < count; ++it) {
    const auto& stored = (*it)->stored;
    const auto& where = stored[stored.size() - ++taken[*it]];
    auto event = decode_event(where.parcel->wire.slice(where.parcel->events[where.index]));
    if (event && (with_joins || event->mode != event_mode::join))
      events.push_back({*std::move(event), where.id(), {where.parcel, where.index}});
  }
  std::ranges::reverse(events);
  return events;
}

bool causal_multicast::joined() const noexcept {
  return impl_->joined_;
}

multicast_stats causal_multicast::stats() const {
  auto stats = impl_->stats_;
  stats.stored = impl_->store_.order.size();
  stats.chains = impl_->chains_.size();
  return stats;
}

} // namespace hanse
