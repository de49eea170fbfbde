// Causal multicast: finds and fetches missing events. Digests find a lost last event, which leaves no gap. Wants go to
// nodes that said that there is more, to nearby peers, to the publisher, and to others. The quota of a peer bounds
// what it can ask for.
#include "hanse/protocols/topics/internal/causal_state.hpp"

#include <algorithm>

namespace hanse {

using impl = causal_multicast::impl;

namespace {

constexpr std::size_t hints_max = 4;
constexpr std::size_t refusals_max = 16;
constexpr std::uint32_t idle_doublings_max = 5; ///< of the time between idle digests
/// Without `keep_near`, a digest goes to a random member, so it takes many to reach one that lacks something.
constexpr std::uint32_t steady_idle_rounds = 30;
constexpr std::size_t digest_bytes = 4096; ///< what answering a digest costs of a peer's quota, roughly

} // namespace

// `from` has said or implied that the events of `c` up to `seq` exist.
void impl::note_exists(chain& c, std::uint64_t seq, const identity& from, time_ms now) {
  if (seq <= c.delivered || forked_.contains(c.key.publisher)) return;
  if (from != self_) {
    std::erase(c.hints, from);
    c.hints.insert(c.hints.begin(), from);
    if (c.hints.size() > hints_max) c.hints.pop_back();
  }
  c.known = std::max(c.known, seq);
  need(c, now);
}

void impl::need(chain& c, time_ms now) {
  if (c.want_at != 0) return;
  c.want_at = now + config_.want_delay_ms;
  // If the same event was given up a moment ago, only the answers are awaited again.
  c.since = now < c.given_up.until_ms && c.given_up.seq == c.delivered + 1 ? now - config_.give_up_ms : now;
  c.attempts = 0;
  c.refused.clear();
  needy_.insert(c.key);
}

std::vector<chain_range> impl::missing_of(const chain& c, std::size_t events_max) const {
  std::vector<chain_range> ranges;
  auto at = c.delivered + 1;
  auto held = c.pending.begin();
  while (at <= c.known && events_max > 0 && ranges.size() < want_ranges_max) {
    for (; held != c.pending.end() && held->first == at; ++held) ++at;
    if (at > c.known) break;
    const auto before = held == c.pending.end() ? c.known + 1 : std::min(held->first, c.known + 1);
    const auto count = std::min<std::uint64_t>(before - at, events_max);
    ranges.push_back({c.key, at, at + count - 1});
    events_max -= count;
    at = before;
  }
  return ranges;
}

std::optional<identity> impl::source_for(const chain& c) {
  std::vector<identity> sources;
  const auto add = [&](const identity& node) {
    if (is_member(node) && std::ranges::find(sources, node) == sources.end()) sources.push_back(node);
  };
  for (const auto& node : c.hints) add(node);
  for (const auto& node : near_) add(node);
  add(c.key.publisher); // if a node publishes with its own identity
  for (int i = 0; i < 3 && !members_.empty(); ++i) {
    const auto& node = members_[random_.below(members_.size())];
    if (!c.refused.contains(node)) add(node);
  }
  if (sources.empty()) return {};
  return sources[c.attempts % sources.size()];
}

// Whether no node has the missing event. Silent members do not count, since there may be a partition that ends.
bool impl::is_hopeless(const chain& c, time_ms now) const {
  if (now - c.since < config_.give_up_ms) return false;
  if (now - c.since >= config_.give_up_max_ms) return true;
  return c.refused.size() >= std::min(refusals_max, members_.size() / 2 + 1);
}

void impl::send_wants(time_ms now, multicast_effects& out) {
  std::map<identity, multicast_want> wants;
  std::map<identity, std::size_t> events;
  bool is_freed = false;
  for (auto it = needy_.begin(); it != needy_.end();) {
    auto& c = chains_.at(*it++); // giving up may erase it
    if (c.want_at > now) continue;
    if (!may_publish(c.key.publisher)) { // not any more: events that wait for its events go on without them
      c.want_at = 0;
      needy_.erase(c.key);
      forget_pending(c); // if it may publish again, digests tell which of them others have
      is_freed = true;
      continue;
    }
    const auto ranges = missing_of(c, want_events_max);
    if (ranges.empty()) {
      c.want_at = 0;
      needy_.erase(c.key);
      continue;
    }
    if (is_hopeless(c, now)) {
      give_up(c, now, out);
      continue;
    }
    const auto backoff = std::min(c.attempts, 8u);
    std::uint64_t timeout = config_.want_timeout_ms;
    for (std::uint32_t i = 0; i < backoff; ++i) timeout += timeout / 2;
    c.want_at = now + std::min<std::uint64_t>(timeout, config_.want_timeout_max_ms);
    const auto source = source_for(c);
    ++c.attempts;
    if (!source) continue;
    auto& want = wants[*source];
    for (const auto& r : ranges) {
      const auto count = static_cast<std::size_t>(r.last - r.first + 1);
      if (want.ranges.size() == want_ranges_max || events[*source] + count > want_events_max) {
        c.want_at = now + config_.want_delay_ms; // the rest goes into the next want
        break;
      }
      want.ranges.push_back(r);
      events[*source] += count;
    }
  }
  if (is_freed) drain_all(now, out);
  for (auto& [source, want] : wants) {
    if (want.ranges.empty()) continue;
    ++stats_.wants_sent;
    send(source, want, out);
  }
}

// Gives up on the next missing event, which no node has. If its outline or a later event of the same publisher proves
// that it existed, it is skipped. If only other publishers refer to it, their events stop waiting for it, and the chain
// stays where it is: an invented dependency must not silence its publisher.
void impl::give_up(chain& c, time_ms now, multicast_effects& out) {
  c.want_at = 0;
  needy_.erase(c.key);
  if (const auto* first = first_waiting(c); first && !c.pending.contains(c.delivered + 1)) {
    const auto last = std::max(first->seq - 1, c.delivered + 1);
    ++stats_.gaps;
    out.emplace_back(multicast_gap{{c.key, c.delivered + 1, last}});
    skip_to(c, last);
    if (c.known > c.delivered) need(c, now);
  } else { // held events of this chain may in turn wait for the event with the invented dependency
    c.known = c.pending.empty() ? c.delivered : c.pending.rbegin()->first; // more is no longer believed
    if (c.required > c.known) {
      ++stats_.gaps;
      out.emplace_back(multicast_gap{{c.key, c.required, c.required}});
      drop_dependencies_on(c);
    }
    c.required = 0;
    c.given_up = {now + config_.give_up_ms, c.delivered + 1};
    if (!missing_of(c, 1).empty()) need(c, now); // a gap between held events is skipped when it is their turn
    if (!c.verified && c.delivered == 0) evict(c);
  }
  drain_all(now, out);
}

void impl::drop_dependencies_on(const chain& c) {
  const auto is_missing = [&](const auto& mark) { return mark.chain == c.key && mark.seq > c.known; };
  const auto drop_from = [&](topic_event& e) {
    std::erase_if(e.deps, is_missing);
    std::erase_if(e.seen, is_missing);
  };
  for (auto& [key, other] : chains_) {
    for (auto& [seq, held] : other.pending) drop_from(held.event);
    if (other.outline) drop_from(other.outline->event);
  }
}

// Something was delivered, or a member arrived: send digests for a while.
void impl::news(time_ms now) {
  digests_.rounds_left = config_.digest_rounds;
  digests_.idle_rounds = 0;
  const auto at = now + config_.digest_ms;
  if (!digests_.at || *digests_.at > at) digests_.at = at;
}

// Publishers that forked are left out. A node that lists one has not seen the proof.
std::vector<chain_mark> impl::digest_marks(bool idle, time_ms now) {
  std::vector<chain_mark> marks;
  const auto since = std::uint64_t{config_.digest_ms} * (config_.digest_rounds + 1);
  auto it = digests_.after ? chains_.upper_bound(*digests_.after) : chains_.begin();
  for (std::size_t i = 0; i < chains_.size() && marks.size() < digest_marks_max; ++i) {
    if (it == chains_.end()) it = chains_.begin();
    const auto& c = it++->second;
    if (c.delivered == 0 || c.is_passed_over || (!idle && c.changed_ms + since < now) ||
        forked_.contains(c.key.publisher))
      continue;
    marks.push_back({c.key, c.delivered});
    digests_.after = c.key;
  }
  std::ranges::sort(marks);
  return marks;
}

void impl::send_digests(time_ms now, multicast_effects& out) {
  const bool idle = digests_.rounds_left == 0;
  if (!idle) --digests_.rounds_left;
  digests_.at = now + (digests_.rounds_left > 0 ? config_.digest_ms : config_.idle_digest_ms);
  if (idle) {
    const auto steady = keeps_near_ ? 0 : steady_idle_rounds;
    digests_.idle_rounds = std::min(digests_.idle_rounds + 1, steady + idle_doublings_max);
    const auto pause = time_ms{config_.idle_digest_ms} << (std::max(digests_.idle_rounds, steady) - steady);
    // The idle digests of many topics leave together, under one signature.
    digests_.at = now + pause - (now + pause) % std::max<time_ms>(config_.idle_digest_ms / 10, 1);
  }
  if (idle && joined_ && members_.empty()) digests_.at.reset(); // until a member comes
  if (!joined_ || members_.empty()) return;
  auto marks = digest_marks(idle, now);
  if (marks.empty()) return;
  const multicast_control body = multicast_digest{std::move(marks)};
  std::vector<identity> to;
  const auto add = [&](const identity& node) {
    if (std::ranges::find(to, node) == to.end()) to.push_back(node);
  };
  // If chains have changed, send to nearby nodes in turn. Add one random member, to reach nodes that the overlay
  // does not connect.
  for (std::size_t i = 0; !idle && i < near_.size() && to.size() + 1 < config_.digest_fanout; ++i)
    add(near_[digests_.turn++ % near_.size()]);
  const auto& any = keeps_near_ && !near_.empty() ? near_ : members_;
  add(any[random_.below(any.size())]);
  for (const auto& node : to) {
    ++stats_.digests_sent;
    send(node, body, out);
  }
}

bool impl::spend(const identity& peer, std::uint64_t bytes, time_ms now) {
  if (answered_.take(peer, now, bytes) == 0) return true;
  ++stats_.refused;
  return false;
}

void impl::on(const identity& from, const multicast_digest& d, time_ms now, multicast_effects& out) {
  note_confirmed(d.marks);
  multicast_digest ahead;
  for (const auto& mark : d.marks) {
    if (forked_.contains(mark.chain.publisher)) { // the peer has not received the proof
      send_fork_proof(from, mark.chain.publisher, now, out);
      continue;
    }
    auto* c = find(mark.chain);
    if (!c) {
      if (!may_publish(mark.chain.publisher)) continue;
      c = find_or_make(mark.chain, false);
      if (!c) continue;
    }
    if (joined_ && mark.seq > c->delivered) note_exists(*c, mark.seq, from, now);
    if (mark.seq < c->delivered) ahead.marks.push_back({c->key, c->delivered});
  }
  if (ahead.marks.empty() || !joined_) return;
  if (digests_.answered.take(from, now) > 0 || !spend(from, digest_bytes, now)) return;
  ++stats_.digests_sent;
  send(from, ahead, out);
}

void impl::send_fork_proof(const identity& to, const identity& publisher, time_ms now, multicast_effects& out) {
  const auto forked = forked_.find(publisher);
  if (forked == forked_.end()) return;
  const auto& proof = forked->second;
  if (spend(to, digest_bytes + proof.first.size() + proof.second.size(), now))
    send(to, multicast_fork_notice{encode(proof)}, out);
}

void impl::on(const identity& from, const multicast_want& w, time_ms now, multicast_effects& out) {
  std::map<const event_parcel*, std::vector<std::uint32_t>> wanted; // `in_order` has the order of first mention
  std::vector<parcel_ptr> in_order;
  multicast_events answer;
  for (const auto& r : w.ranges) {
    const auto* c = find(r.chain);
    for (auto seq = r.first; seq <= r.last; ++seq) {
      const auto* s = c ? stored(*c, seq) : nullptr;
      if (!s) {
        if (!answer.missing.empty() && answer.missing.back().chain == r.chain && answer.missing.back().last + 1 == seq)
          answer.missing.back().last = seq;
        else
          answer.missing.push_back({r.chain, seq, seq});
        continue;
      }
      auto& indices = wanted[s->parcel.get()];
      if (indices.empty()) in_order.push_back(s->parcel);
      indices.push_back(s->index);
    }
    send_fork_proof(from, r.chain.publisher, now, out);
  }
  std::size_t bytes = 0;
  const auto add = [&](shared_bytes parcel) {
    if (bytes + parcel.size() > answer_bytes_max && bytes > 0) return; // it will be wanted again
    bytes += parcel.size();
    answer.parcels.push_back(std::move(parcel));
  };
  for (const auto& parcel : in_order) {
    const auto& indices = wanted[parcel.get()];
    // A proof needs the whole tree. From some events on, sending the whole parcel with its one signature is cheaper.
    if (indices.size() * 4 >= parcel->events.size()) {
      add(parcel->wire);
    } else {
      for (const auto i : indices) add(shared_bytes{parcel_alone(*parcel, i)});
    }
  }
  if (spend(from, bytes + 256, now)) send(from, answer, out);
}

void impl::offer_answer(const identity& from, const shared_bytes& parcel, time_ms now, multicast_effects& out) {
  if (offer(from, parcel, true, now, out) == payload_verdict::invalid)
    out.emplace_back(peer_faulted{from, error{errc::bad_signature, "a parcel in an answer"}});
}

void impl::on(const identity& from, const multicast_events& e, time_ms now, multicast_effects& out) {
  for (const auto& parcel : e.parcels) offer_answer(from, parcel, now, out);
  for (const auto& r : e.missing) {
    auto* c = find(r.chain);
    if (!c || c->want_at == 0 || r.last <= c->delivered) continue;
    if (std::erase(c->hints, from) > 0 && r.last <= c->known) // it had said that there is more
      out.emplace_back(peer_faulted{from, error{errc::not_found, "claimed to have events"}});
    if (c->refused.size() < refusals_max) c->refused.insert(from);
    // ask the next one at once, but after some attempts only at the pace of the timeouts
    if (c->attempts < 4) c->want_at = now;
  }
  if (e.parcels.empty()) return;
  for (const auto& key : needy_) { // go on with long gaps
    auto& c = chains_.at(key);
    if (c.delivered > 0 && c.changed_ms == now) c.want_at = now;
  }
}

void impl::on(const identity& from, const multicast_fork_notice& f, time_ms now, multicast_effects& out) {
  if (!spend(from, digest_bytes, now)) return; // verification is expensive
  auto proof = decode_fork_proof(f.proof, verifier_);
  if (!proof) {
    out.emplace_back(peer_faulted{from, proof.error()});
    return;
  }
  const auto event = forked_event(*proof);
  if (!event || event->topic != topic_ || !may_publish(event->chain.publisher)) return;
  forked(event->chain.publisher, *std::move(proof), out);
  drain_all(now, out);
}

} // namespace hanse
