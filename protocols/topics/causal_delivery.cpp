// Causal multicast: reads parcels, delivers events in order, detects forks, and stores events for others. Checks of a
// parcel are ordered by cost: structure and hashes, whether its publisher may publish, whether everything in it is
// known, and only then the signature.
#include "hanse/protocols/topics/internal/causal_state.hpp"

#include <algorithm>

namespace hanse {

using impl = causal_multicast::impl;

impl::chain* impl::find(const chain_key& key) {
  if (last_found_ && last_found_->key == key) return last_found_;
  const auto it = chains_.find(key);
  return it == chains_.end() ? nullptr : last_found_ = &it->second;
}

// Whether the chain is over, because enough later epochs of its publisher are known.
bool impl::is_over(const chain_key& key) const {
  std::size_t later = 0;
  for (auto it = chains_.upper_bound(key); it != chains_.end() && it->first.publisher == key.publisher; ++it)
    if (it->second.verified) ++later;
  return later >= config_.chains_per_publisher_max;
}

impl::chain* impl::find_or_make(const chain_key& key, bool verified) {
  if (auto* c = find(key)) {
    if (verified && !std::exchange(c->verified, true)) --rumours_;
    return c;
  }
  if (is_over(key) || (!verified && rumours_ >= config_.rumours_max)) return nullptr;
  has_new_chains_ = true;
  auto& c = chains_[key];
  c.key = key;
  c.verified = verified;
  if (!verified) ++rumours_;
  if (!verified) return &c;
  std::size_t lives = 0;
  chain* oldest = nullptr;
  for (auto it = chains_.lower_bound({key.publisher, 0}); it != chains_.end() && it->first.publisher == key.publisher;
       ++it) {
    if (!it->second.verified) continue;
    ++lives;
    const auto own = publishers_.find(key.publisher);
    if (!oldest && (own == publishers_.end() || own->second.key != it->first)) oldest = &it->second;
  }
  if (lives > config_.chains_per_publisher_max && oldest && oldest != &c) evict(*oldest);
  return &c;
}

void impl::evict(chain& c) {
  forget_pending(c);
  needy_.erase(c.key);
  set_head(c, false);
  std::erase(touched_, &c);
  if (!c.stored.empty()) std::erase(store_.order, &c);
  for (const auto& s : c.stored) store_.bytes -= s.size();
  if (!c.verified) --rumours_;
  last_found_ = nullptr;
  chains_.erase(chain_key{c.key});
}

// Frees an eighth of the table at once, because it has to look at all chains. The chains of authorised publishers stay,
// however many they are: without its chain, a publisher would be silenced, and with it all that depend on its events.
void impl::forget_former_publishers() {
  if (!std::exchange(has_new_chains_, false) || chains_.size() <= config_.chains_max) return;
  std::vector<chain*> former;
  for (auto& [key, c] : chains_)
    if (!first_waiting(c) && !publishers_.contains(key.publisher) && !may_publish(key.publisher)) former.push_back(&c);
  std::ranges::stable_sort(former, {}, &chain::changed_ms);
  for (auto* c : former)
    if (chains_.size() > config_.chains_max - config_.chains_max / 8) evict(*c);
}

void impl::set_head(chain& c, bool is_head) {
  if (std::exchange(c.is_head, is_head) == is_head) return;
  if (is_head) {
    heads_[c.key] = &c;
  } else {
    heads_.erase(c.key);
  }
}

const impl::slot* impl::stored(const chain& c, std::uint64_t seq) const {
  if (seq > c.delivered || seq < c.stored_first()) return nullptr;
  return &c.stored[seq - c.stored_first()];
}

// Whether the event adds nothing, neither to the order nor as proof of a fork.
bool impl::is_known(const topic_event& e, const digest& id, time_ms now) {
  const auto* c = find(e.chain);
  if ((!c || !c->tip) && e.mode != event_mode::unreliable &&
      refuted_by({e.chain, e.seq}, std::min(e.published_ms, now)))
    return false;
  if (!c) return is_over(e.chain);
  if (e.mode == event_mode::unreliable) {
    if (e.seq > c->loose_top) return false;
    const auto age = c->loose_top - e.seq;
    return age >= 64 || (c->loose_window >> age & 1) != 0;
  }
  if (e.seq <= c->delivered) {
    const auto* s = stored(*c, e.seq);
    return !s || s->id() == id;
  }
  const auto it = c->pending.find(e.seq);
  return it != c->pending.end() && it->second.where.id() == id;
}

// Judges a parcel without its signature. Returns nothing if it has to be verified.
std::optional<payload_verdict> impl::screen(const event_parcel& parcel, time_ms now) {
  scratch_.clear();
  if (!may_publish(parcel.publisher)) {
    ++stats_.unauthorised;
    return payload_verdict::unwanted;
  }
  if (forked_.contains(parcel.publisher)) {
    ++stats_.forked;
    return payload_verdict::unwanted;
  }
  bool is_new = false;
  for (std::size_t i = 0; i < parcel.events.size(); ++i) {
    auto event = decode_event(parcel.wire.slice(parcel.events[i]));
    if (!event || event->topic != topic_ || event->chain.publisher != parcel.publisher) {
      ++stats_.invalid;
      return payload_verdict::invalid;
    }
    is_new = is_new || !is_known(*event, parcel.ids[i], now);
    scratch_.push_back(*std::move(event));
  }
  if (is_new) return {};
  ++stats_.duplicates;
  return payload_verdict::duplicate;
}

payload_verdict impl::offer(const identity& from, const shared_bytes& wire, bool is_repair, time_ms now,
                            multicast_effects& out) {
  auto read = read_parcel(wire);
  if (!read) {
    ++stats_.invalid;
    return payload_verdict::invalid;
  }
  if (const auto known = screen(*read, now)) return *known;
  if (!verify_parcel(*read, verifier_)) {
    ++stats_.invalid;
    return payload_verdict::invalid;
  }
  const auto parcel = std::make_shared<const event_parcel>(std::move(*read));
  for (std::size_t i = 0; i < parcel->events.size(); ++i)
    accept(std::move(scratch_[i]), {parcel, static_cast<std::uint32_t>(i)}, from, is_repair, now, out);
  scratch_.clear();
  if (!forked_.contains(parcel->publisher)) return payload_verdict::fresh;
  drain_all(now, out); // events that waited for this publisher go on
  return payload_verdict::unwanted;
}

// Takes one verified event.
void impl::accept(topic_event&& e, slot&& where, const identity& from, bool is_repair, time_ms now,
                  multicast_effects& out) {
  if (const auto* known = find(e.chain); (!known || !known->tip) && e.mode != event_mode::unreliable)
    drop_false_marks({e.chain, e.seq}, std::min(e.published_ms, now));
  auto* c = find_or_make(e.chain, true);
  if (!c || forked_.contains(e.chain.publisher)) return;
  if (e.mode == event_mode::unreliable) return accept_loose(*c, std::move(e), where.id(), out);
  if (e.seq > c->delivered + 1 && logged(e.chain) >= e.seq - 1) skip_to(*c, e.seq - 1);
  if (e.seq <= c->delivered) {
    if (const auto* s = stored(*c, e.seq); s && s->id() != where.id()) fork(*s, where, e.chain.publisher, out);
    return;
  }
  if (const auto it = c->pending.find(e.seq); it != c->pending.end()) {
    if (it->second.where.id() != where.id()) fork(it->second.where, where, e.chain.publisher, out);
    return;
  }
  if (is_repair) ++stats_.repaired;
  if (c->outline && c->outline->event.seq == e.seq) {
    if (c->outline->id == where.id()) { // dependencies may have been given up since it came last
      e.deps = std::move(c->outline->event.deps);
      e.seen = std::move(c->outline->event.seen);
    }
    c->outline.reset();
  }
  if (joined_ && e.seq == c->delivered + 1) {
    if (!follows(*c, e)) return refuse_event(*c, where, out);
    if (deps_satisfied(e, from, now, now)) {
      deliver(*c, std::move(e), std::move(where), now, out);
      if (!waiting_.empty()) drain_all(now, out);
      return;
    }
  }
  hold(*c, std::move(e), std::move(where), from, now);
}

void impl::accept_loose(chain& c, topic_event&& e, const digest& id, multicast_effects& out) {
  if (e.seq > c.loose_top) {
    const auto by = e.seq - c.loose_top;
    c.loose_window = by >= 64 ? 1 : c.loose_window << by | 1;
    c.loose_top = e.seq;
  } else {
    const auto age = c.loose_top - e.seq;
    if (age >= 64 || (c.loose_window >> age & 1) != 0) return;
    c.loose_window |= std::uint64_t{1} << age;
  }
  ++stats_.delivered;
  out.emplace_back(multicast_deliver{std::move(e), id});
}

// Small events count for more than their size, so that one quota bounds both their bytes and their number.
std::size_t impl::weight_of(const slot& s) const {
  return std::max(s.size(), config_.pending_bytes_max / config_.pending_max);
}

// Keeps an event until its turn. A chain holds one event beyond its share, because other nodes may soon forget it.
// Without room, a chain still keeps the outline of its earliest event: the held events may wait for this very one.
void impl::hold(chain& c, topic_event&& e, slot&& where, const identity& from, time_ms now) {
  const auto seq = e.seq;
  note_exists(c, seq, from, now);
  const bool is_needed = c.pending.empty() && held_.used() <= config_.pending_bytes_max;
  if (!held_.has_room(c.key.publisher, weight_of(where), true) && !is_needed) {
    ++stats_.dropped;                          // it is known to exist, so it will be asked for again
    if (seq == c.delivered + 1) c.since = now; // a node still has it, so it must not be given up
    if (const auto* first = first_waiting(c); !first || seq < first->seq) {
      e.body = {};
      c.outline = event_outline{std::move(e), where.id()};
    }
  } else {
    held_.restore(c.key.publisher, weight_of(where));
    ++stats_.pending;
    c.pending.emplace(seq, held_event{std::move(e), std::move(where), from, now});
    waiting_.insert(c.key);
  }
}

// Returns the earliest undelivered event of `c` that is held or known by its outline, or null.
const topic_event* impl::first_waiting(const chain& c) {
  const auto* held = c.pending.empty() ? nullptr : &c.pending.begin()->second.event;
  if (!c.outline || c.outline->event.seq <= c.delivered) return held;
  return held && held->seq < c.outline->event.seq ? held : &c.outline->event;
}

// Whether `e` is the next event of its chain, and continues the last one that was delivered.
bool impl::follows(const chain& c, const topic_event& e) {
  return e.seq == c.delivered + 1 && (!c.tip || e.previous == c.tip);
}

// Whether all events that `e` depends on were delivered. Asks for missing ones. Events that are never delivered here do
// not count: their publisher has forked or may not publish, or their epoch is long over. The events that those depend
// on must still be delivered first. Only `seen` names them.
bool impl::deps_satisfied(const topic_event& e, const identity& from, time_ms arrived_ms, time_ms now) {
  bool all = true;
  const auto require = [&](const chain_key& key, std::uint64_t seq) {
    auto* c = find(key);
    if ((c && c->delivered >= seq) || forked_.contains(key.publisher) || is_over(key) || logged(key) >= seq) return;
    if (c && is_impossible(seq - c->delivered, c->published_ms, arrived_ms)) return; // it is invented
    if (const auto* other = c && key != e.chain ? first_waiting(*c) : nullptr; other && other->seq <= seq) {
      // Two events wait for each other only if one of them lies. Then either may come first.
      const auto is_this = [&](const auto& mark) { return mark.chain == e.chain && mark.seq >= e.seq; };
      if (std::ranges::any_of(other->deps, is_this) || std::ranges::any_of(other->seen, is_this)) return;
    }
    if (!may_publish(key.publisher)) {
      if (is_awaited(key.publisher, now)) all = false;
      return;
    }
    if (!strangers_.since.empty()) strangers_.since.erase(key.publisher);
    all = false;
    if (!c) c = find_or_make(key, false);
    if (!c) return;
    c->required = std::max(c->required, seq);
    note_exists(*c, seq, from, now);
  };
  for (const auto& dep : e.deps) require(dep.chain, dep.seq);
  for (const auto& mark : e.seen) require(mark.chain, mark.seq);
  return all;
}

// Whether a publisher that is not authorised here may still turn out to be a new member.
bool impl::is_awaited(const identity& stranger, time_ms now) {
  const auto is_past = [&](const auto& s) { return now >= s.second + config_.stranger_ms; };
  if (strangers_.since.size() >= config_.rumours_max && !strangers_.since.contains(stranger)) {
    std::erase_if(strangers_.since, is_past);
    if (strangers_.since.size() >= config_.rumours_max) return false;
  }
  const auto& entry = *strangers_.since.try_emplace(stranger, now).first;
  if (is_past(entry)) return false;
  const auto at = std::min<time_ms>(now + config_.want_timeout_ms, entry.second + config_.stranger_ms);
  if (!strangers_.check_at || *strangers_.check_at > at) strangers_.check_at = at;
  return true;
}

// Skips an event of an unauthorised publisher that others depended on. Even if the publisher turns out to be
// authorised, the event would come too late.
void impl::pass_over(const event_dep& dep, multicast_effects& out) {
  if (may_publish(dep.chain.publisher) || forked_.contains(dep.chain.publisher)) return;
  auto* c = find_or_make(dep.chain, false);
  if (!c || c->delivered >= dep.seq) return;
  ++stats_.gaps;
  out.emplace_back(multicast_gap{{c->key, c->delivered + 1, dep.seq}});
  c->is_passed_over = true;
  skip_to(*c, dep.seq);
}

void impl::skip_to(chain& c, std::uint64_t seq) {
  if (!c.stored.empty()) { // the store has no gaps
    std::erase(store_.order, &c);
    for (const auto& s : c.stored) store_.bytes -= s.size();
    c.stored.clear();
  }
  store_.unbroken = 0;
  c.delivered = seq;
  c.known = std::max(c.known, seq);
  c.tip.reset();
  forget_pending(c, seq);
  set_head(c, false);
}

void impl::deliver(chain& c, topic_event&& e, slot&& where, time_ms now, multicast_effects& out) {
  for (const auto& dep : e.deps) {
    pass_over(dep, out);
    if (auto* other = find(dep.chain); other && other->delivered <= dep.seq) set_head(*other, false);
  }
  const auto id = where.id();
  parcel_place place{where.parcel, where.index};
  advance(c, std::move(where), e.published_ms, now);
  if (e.mode == event_mode::join) {
    out.emplace_back(multicast_pass{std::move(e), std::move(place)});
    return;
  }
  ++stats_.delivered;
  out.emplace_back(multicast_deliver{std::move(e), id, std::move(place)});
}

// Makes an event the last one of its chain, and stores it for others.
void impl::advance(chain& c, slot&& where, time_ms published_ms, time_ms now) {
  c.is_passed_over = false;
  c.known = std::max(c.known, ++c.delivered);
  c.tip = where.id();
  c.changed_ms = now;
  c.published_ms = std::min(published_ms, now);
  if (c.want_at != 0) {
    c.since = now;
    c.attempts = 0;
    c.refused.clear();
  }
  set_head(c, true);
  if (!std::exchange(c.is_touched, true)) touched_.push_back(&c);
  store_.bytes += where.size();
  store_.order.push_back(&c);
  ++store_.unbroken;
  c.stored.push_back(std::move(where));
  news(now);
  trim_store();
}

void impl::trim_store() {
  while (store_.order.size() > config_.store_events_max || store_.bytes > config_.store_bytes_max) {
    const auto& books = config_.books;
    (store_.bytes > config_.store_bytes_max ? books.kept_event_bytes : books.kept_events).note_reached();
    drop_oldest_stored();
  }
}

void impl::drop_oldest_stored() {
  auto& c = *store_.order.front();
  store_.order.pop_front();
  store_.bytes -= c.stored.front().size();
  c.stored.pop_front();
}

std::size_t causal_multicast::stored_bytes() const noexcept {
  return impl_->store_.bytes + impl_->store_.order.size() * internal::message_overhead_bytes;
}

void causal_multicast::shorten_store(std::size_t bytes_max, bool spares_own) {
  auto& m = *impl_;
  const auto has_only_copy = [&m](const impl::chain& c) {
    const auto own = m.publishers_.find(c.key.publisher);
    return own != m.publishers_.end() && own->second.key == c.key && c.stored_first() > own->second.confirmed &&
           c.stored_first() > m.logged(c.key);
  };
  while (stored_bytes() > bytes_max && !(spares_own && has_only_copy(*m.store_.order.front()))) {
    m.config_.books.kept_event_bytes.note_reached();
    m.drop_oldest_stored();
  }
}

// Delivers the next events of `c` as far as possible.
bool impl::drain(chain& c, time_ms now, multicast_effects& out, bool history_only) {
  bool progress = false;
  while (!c.pending.empty() && c.pending.begin()->first == c.delivered + 1) {
    if (history_only && c.delivered >= c.joined_at) break;
    auto& held = c.pending.begin()->second;
    if (!follows(c, held.event)) {
      refuse_event(c, held.where, out);
      forget_pending(c);
      return true; // events that waited for this chain may go on
    }
    if (!deps_satisfied(held.event, held.from, held.arrived_ms, now)) break;
    auto next = std::move(held);
    held_.give_back(c.key.publisher, weight_of(next.where));
    --stats_.pending;
    c.pending.erase(c.pending.begin());
    deliver(c, std::move(next.event), std::move(next.where), now, out);
    progress = true;
  }
  if (c.pending.empty()) waiting_.erase(c.key);
  return progress;
}

void impl::drain_all(time_ms now, multicast_effects& out, bool history_only) {
  if (!joined_) return;
  for (bool progress = true; progress;) {
    progress = false;
    for (auto it = waiting_.begin(); it != waiting_.end();) {
      const auto key = *it; // drain may erase it, and others
      progress = drain(chains_.at(key), now, out, history_only) || progress;
      it = waiting_.upper_bound(key);
    }
  }
}

void impl::forget_pending(chain& c, std::uint64_t up_to) {
  if (c.outline && c.outline->event.seq <= up_to) c.outline.reset();
  while (!c.pending.empty() && c.pending.begin()->first <= up_to) {
    held_.give_back(c.key.publisher, weight_of(c.pending.begin()->second.where));
    --stats_.pending;
    c.pending.erase(c.pending.begin());
  }
  if (c.pending.empty()) waiting_.erase(c.key);
}

// Handles an event that does not continue the last one that was delivered. Together, the two prove a fork.
void impl::refuse_event(chain& c, const slot& next, multicast_effects& out) {
  ++stats_.dropped;
  if (const auto* tip = stored(c, c.delivered)) fork(*tip, next, c.key.publisher, out);
}

// Makes the proof of a fork from two events that contradict each other.
void impl::fork(const slot& a, const slot& b, const identity& publisher, multicast_effects& out) {
  fork_proof proof{parcel_alone(*a.parcel, a.index), parcel_alone(*b.parcel, b.index)};
  if (b.id() < a.id()) std::swap(proof.first, proof.second);
  forked(publisher, std::move(proof), out);
}

void impl::forked(const identity& publisher, fork_proof proof, multicast_effects& out) {
  if (forked_.size() >= config_.chains_max || !forked_.emplace(publisher, proof).second) return;
  for (auto it = chains_.lower_bound({publisher, 0}); it != chains_.end() && it->first.publisher == publisher; ++it) {
    auto& c = it->second;
    forget_pending(c);
    set_head(c, false);
    c.known = c.delivered;
    c.want_at = 0;
    needy_.erase(c.key);
  }
  if (const auto own = publishers_.find(publisher); own != publishers_.end()) own->second.queue.clear();
  for (const auto& peer : near_) send(peer, multicast_fork_notice{encode(proof)}, out);
  out.emplace_back(multicast_forked{publisher, std::move(proof)});
}

} // namespace hanse
