// Causal multicast: joins a topic in which others take part already. A joining node keeps everything that arrives, asks
// members how far each chain is, and delivers from there on. Of three answers, the middle one counts for each chain. So
// one lying member can neither silence a publisher here nor make this node fetch all of its old events.
// If only the liar answers, the signed events of the publisher refute its marks later.
#include "hanse/protocols/topics/internal/causal_state.hpp"

#include <algorithm>

namespace hanse {

using impl = causal_multicast::impl;

namespace {

constexpr std::uint64_t events_per_ms_max = 10'000; ///< more than any publisher can sign

// Returns the middle position for each chain, or the lower of two. If the answers are closed under causality, so is the
// result, because it consists of their unions and intersections.
std::vector<chain_mark> middle_of(const std::map<identity, multicast_welcome>& answers) {
  std::map<chain_key, std::vector<std::uint64_t>> positions;
  for (const auto& [member, w] : answers)
    for (const auto& mark : w.marks) positions[mark.chain].push_back(mark.seq);
  std::vector<chain_mark> marks;
  for (auto& [chain, seqs] : positions) {
    seqs.resize(answers.size()); // a member that does not list it has none of its events
    std::ranges::sort(seqs);
    if (const auto seq = seqs[(seqs.size() - 1) / 2]; seq > 0) marks.push_back({chain, seq});
  }
  return marks;
}

} // namespace

void causal_multicast::start(std::uint32_t history, time_ms now) {
  auto& i = *impl_;
  i.joining_.history = std::min<std::uint32_t>(history, join_history_max);
  i.joining_.started = true;
  i.joining_.started_ms = now;
  i.joining_.at = now;
}

void causal_multicast::confirm_peers(time_ms now) {
  auto& joining = impl_->joining_;
  joining.knows_all_members = true;
  if (impl_->members_.empty()) joining.at = std::min(joining.at, now);
}

void causal_multicast::resume(const std::vector<chain_mark>& marks, time_ms now, multicast_effects& out) {
  impl_->joining_.started = true;
  impl_->settle(marks, now, out);
}

void impl::tick_joining(time_ms now, multicast_effects& out) {
  if (!joining_.started || joined_ || joining_.at > now) return;
  if (members_.empty()) {
    if (joining_.knows_all_members || now - joining_.started_ms >= config_.join_alone_ms) return settle({}, now, out);
    joining_.at = std::min(now + config_.join_timeout_ms, joining_.started_ms + config_.join_alone_ms);
    return;
  }
  if (!joining_.settled.empty()) return settle_by_answers(now, out); // the other members had enough time
  if (joining_.tries >= config_.join_tries) return settle({}, now, out);
  joining_.at = now + config_.join_timeout_ms;
  // Ask nearby nodes first, then any member.
  const auto first = opinions_wanted() * joining_.tries++;
  const auto any = random_.below(members_.size());
  for (auto i = first; i < first + opinions_wanted(); ++i)
    send(i < near_.size() ? near_[i] : members_[(any + i) % members_.size()], multicast_join{joining_.history}, out);
}

void impl::on(const identity& from, const multicast_join& j, time_ms now, multicast_effects& out) {
  multicast_welcome welcome;
  welcome.settled = joined_;
  std::size_t bytes = 1024;
  if (joined_) {
    for (const auto& [key, c] : chains_) {
      if (welcome.marks.size() == join_marks_max) break;
      if (c.delivered > 0) welcome.marks.push_back({key, c.delivered});
    }
    bytes += 64 * welcome.marks.size();
    std::map<const chain*, std::size_t> taken;
    std::vector<std::pair<const event_parcel*, std::vector<std::uint32_t>>> latest; // newest first
    // Send only the events since the last gap. The newcomer could not restore the causal order across a gap.
    auto left = std::min<std::size_t>({j.history, join_history_max, store_.unbroken});
    for (auto it = store_.order.rbegin(); it != store_.order.rend() && left > 0; ++it, --left) {
      const auto& stored = (*it)->stored;
      const auto& where = stored[stored.size() - ++taken[*it]];
      if (latest.empty() || latest.back().first != where.parcel.get()) latest.push_back({where.parcel.get(), {}});
      latest.back().second.push_back(where.index);
    }
    const auto add = [&](shared_bytes parcel) {
      if (bytes + parcel.size() > answer_bytes_max || welcome.parcels.size() == join_history_max) return false;
      bytes += parcel.size();
      welcome.parcels.push_back(std::move(parcel));
      return true;
    };
    // Newest first, so that the oldest are left out if there is no room. The receiver puts them in order. If only a
    // part of a parcel is wanted, its events are sent one by one: a whole parcel would begin the history of its chain
    // before that of others.
    bool fits = true;
    for (auto l = latest.begin(); fits && l != latest.end(); ++l) {
      if (l->second.size() == l->first->events.size()) {
        fits = add(l->first->wire);
      } else {
        for (const auto i : l->second) fits = fits && add(shared_bytes{parcel_alone(*l->first, i)});
      }
    }
  }
  if (spend(from, bytes, now)) send(from, welcome, out);
}

void impl::on(const identity& from, const multicast_welcome& w, time_ms now, multicast_effects& out) {
  note_confirmed(w.marks);
  if (!joining_.started || joined_) return;
  if (w.settled) {
    joining_.settled.insert_or_assign(from, w); // only from members
    if (joining_.settled.size() >= opinions_wanted()) settle_by_answers(now, out);
    return;
  }
  joining_.unsettled.insert(from);
  if (joining_.settled.empty() && joining_.unsettled.size() >= opinions_wanted()) return settle({}, now, out);
  if (joining_.settled.size() + joining_.unsettled.size() >= opinions_wanted())
    joining_.at = now; // there are enough answers
}

void impl::settle_by_answers(time_ms now, multicast_effects& out) {
  const auto answers = std::exchange(joining_.settled, {});
  const auto& [from, history] =
      *std::ranges::max_element(answers, {}, [](const auto& a) { return a.second.parcels.size(); });
  auto marks = middle_of(answers);
  // Nothing after the history may be skipped, even if its sender is behind the others. A later event could depend on
  // one that follows the history through a skipped one, and overtake it.
  if (joining_.history > 0 && !history.parcels.empty())
    marks = middle_of({{self_, {true, marks, {}}}, {from, history}}); // the lower of both
  // Drop events that arrived before the join and are before the marks. They may depend, through events that are not
  // here, on others that were not received. This cannot happen with the history, since it is the end of an order of
  // delivery.
  for (const auto& mark : marks)
    if (auto* c = find(mark.chain)) forget_pending(*c, mark.seq);
  // The newest come first. Stop at the first one that is refused here or has no room: an earlier event could otherwise
  // be delivered after one that depends on it through the missing one.
  const auto dropped_before = stats_.dropped;
  for (const auto& parcel : history.parcels) {
    if (stats_.dropped != dropped_before) break;
    const auto read = read_parcel(parcel);
    if (read && (!may_publish(read->publisher) || forked_.contains(read->publisher))) break;
    offer_answer(from, parcel, now, out);
  }
  settle(marks, now, out);
}

// From here on, everything is delivered: the history, and of each chain what follows its mark.
void impl::settle(const std::vector<chain_mark>& marks, time_ms now, multicast_effects& out) {
  joined_ = true;
  for (const auto& mark : marks) {
    // Include publishers that may not publish: this node may only not know yet that they may. Otherwise, events before
    // the mark would be delivered after events that depend on them.
    if (forked_.contains(mark.chain.publisher)) continue;
    const auto own = publishers_.find(mark.chain.publisher); // this node knows best how far its publishers are
    if (own != publishers_.end() && own->second.key <= mark.chain) continue;
    auto* c = find_or_make(mark.chain, true);
    if (!c || c->delivered > 0) continue; // one of this node's own chains
    c->delivered = c->joined_at = mark.seq;
    c->joined_ms = now;
    if (!c->pending.empty()) c->delivered = std::min(mark.seq, c->pending.begin()->first - 1);
    if (c->delivered > 0) store_.unbroken = 0;
    c->known = std::max(c->known, mark.seq);
  }
  joining_.unsettled.clear();
  out.emplace_back(multicast_joined{});
  news(now);
  // Deliver the history first. A later event can depend on the history indirectly, through events that the history does
  // not contain.
  const auto history_begin = out.size();
  drain_all(now, out, true);
  std::uint32_t age = 0;
  for (auto i = out.size(); i > history_begin; --i)
    if (auto* old = std::get_if<multicast_deliver>(&out[i - 1])) old->age = ++age;
  drain_all(now, out);
  for (auto& [key, c] : chains_)
    if (c.known > c.delivered && !forked_.contains(key.publisher)) need(c, now);
}

// Whether a publisher that signed an event at `published_ms` cannot have been so many events further at `claimed_ms`.
bool impl::is_impossible(std::uint64_t events, time_ms published_ms, time_ms claimed_ms) {
  return events / events_per_ms_max >= std::max(claimed_ms + clock_skew_max_ms, published_ms) - published_ms;
}

// Returns a chain whose mark is false if `event` is authentic, because the publisher cannot have got from there to the
// mark before this node joined. A mark is confirmed once an event after it was delivered.
impl::chain* impl::refuted_by(const chain_mark& event, time_ms published_ms) {
  const auto& [key, seq] = event;
  for (auto i = chains_.lower_bound(key); i != chains_.end() && i->first.publisher == key.publisher; ++i) {
    auto& c = i->second;
    if (c.tip || c.joined_at == 0 || c.delivered != c.joined_at) continue;
    if (c.key == key && seq > c.joined_at) continue;
    if (is_impossible(c.key == key ? c.joined_at - seq : 0, published_ms, c.joined_ms)) return &c;
  }
  return nullptr;
}

// Forgets invented epochs of the publisher of an authentic event. If the mark of the event's own chain was false, the
// chain begins with this event.
void impl::drop_false_marks(const chain_mark& event, time_ms published_ms) {
  while (auto* c = refuted_by(event, published_ms)) {
    if (c->key == event.chain)
      c->delivered = c->known = c->joined_at = event.seq - 1;
    else
      evict(*c);
  }
}

} // namespace hanse
