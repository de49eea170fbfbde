// The receiving half of reliable_unicast, part 2: commits before delivery, results of engines, acks and timers.

#include "hanse/protocols/unicast/internal/reliable_receiver.hpp"

#include <algorithm>

namespace hanse::internal {

namespace {

/// Precondition: the message was delivered, in the stream's current epoch. A durable engine stores its marks itself.
bool is_marked(const in_stream& s, std::uint64_t seq) {
  return s.has_durable_engine || std::tie(s.durable_epoch, s.durable_next) > std::tie(s.epoch, seq);
}

} // namespace

/// Keeps the record as long as a message of the stream could be replayed, and longer than its sender keeps the stream.
void reliable_receiver::retain(in_stream& s, time_ms expires_ms, time_ms now) {
  s.retain_until_ms = std::max({s.retain_until_ms, expires_ms + clock_skew_max_ms, now + 2 * config_.idle_ms});
}

void reliable_receiver::make_dirty(in_stream& s, time_ms now) {
  if (s.has_durable_engine) return;
  if (!s.dirty_queued) {
    s.dirty_queued = true;
    dirty_.push_back(s.key);
  }
  if (write_at_ == 0) write_at_ = now + config_.handled_lazy_ms;
}

/// Emits the open commit: every changed record, and the messages that may be delivered when it is durable.
void reliable_receiver::close_commit(unicast_effects& out) {
  unicast_persist effect;
  commit c;
  effect.writes.reserve(dirty_.size() + erased_.size());
  c.marks.reserve(dirty_.size());
  // Erasures first, because the record of a stream that has come back must be written after them.
  for (const auto& key : erased_) effect.writes.push_back({encode_record_key(key), std::nullopt});
  for (const auto& key : dirty_) {
    auto* s = find(key);
    if (!s) continue;
    s->dirty_queued = false;
    effect.writes.push_back({encode_record_key(key), encode_record(s->record())});
    c.marks.push_back({key, s->epoch, s->next});
  }
  erased_.clear();
  dirty_.clear();
  write_at_ = 0;
  if (effect.writes.empty()) return;
  effect.token = c.token = ++tokens_;
  c.messages = std::exchange(releasing_, {});
  committing_.push_back(std::move(c));
  out.emplace_back(std::move(effect));
}

void reliable_receiver::persisted(std::uint64_t token, time_ms now, unicast_effects& out) {
  if (token > tokens_) return;
  while (!committing_.empty() && committing_.front().token <= token) {
    auto c = std::move(committing_.front());
    committing_.pop_front();
    for (const auto& m : c.marks) {
      auto* s = find(m.key);
      if (!s || std::tie(m.epoch, m.next) < std::tie(s->durable_epoch, s->durable_next)) continue;
      s->durable_epoch = m.epoch;
      s->durable_next = m.next;
    }
    for (auto& m : c.messages) {
      auto* s = find({m.source, m.destination});
      if (!s) continue;
      const auto epoch = m.stream->epoch;
      const auto seq = m.stream->seq;
      const bool wanted = epoch == s->epoch ? s->state(seq) == in_state::marking : s->old_open.contains({epoch, seq});
      if (!wanted) continue; // its engine was removed meanwhile
      if (epoch == s->epoch) s->set_state(seq, in_state::delivered);
      ++stats_.delivered;
      out.emplace_back(unicast_deliver{std::move(m), s->sender});
    }
  }
  for (const auto& [message, result] : std::exchange(unmarked_, {})) handled(message, result, now, out);
}

void reliable_receiver::handled(const stream_ref& m, errc result, time_ms now, unicast_effects& out) {
  auto* s = find({m.source, m.destination});
  if (!s) return;
  if (result != errc::none && may_pass(result)) s->number = 0; // the engine refuses the messages behind this one, too
  if (m.epoch == s->epoch) {
    if (s->state(m.seq) != in_state::delivered) return;
    // After the ack, the sender forgets the message. Then only the mark releases those that depend on it.
    if (!is_marked(*s, m.seq)) return unmarked_.push_back({m, result});
    close(*s, s->cost(m.seq));
    s->settle(m.seq, result);
    // A release here could overtake the deliveries that the caller has not performed yet.
    if (s->awaits_window && s->resume_at == 0) s->resume_at = now;
    make_dirty(*s, now);
    const bool shares = s->urgency == ack_urgency::with_next_message && !winds_down_;
    s->ack_awaits_message |= shares;
    queue_ack(*s, !shares && s->urgency != ack_urgency::delayed);
  } else {
    const auto old = s->old_open.extract({m.epoch, m.seq});
    if (!old) return;
    close(*s, old.mapped());
  }
  schedule(*s, now);
  unstall(open_share(*s), now, out);
}

/// An engine has handled a message, or never will.
void reliable_receiver::close(const in_stream& s, std::uint8_t cost) {
  --stats_.open;
  if (cost != 0) open_.give_back(open_share(s), cost);
}

/// Forgets a stream at once, without an outcome for the messages that its engine has not handled.
void reliable_receiver::abandon(in_stream& s, time_ms now, unicast_effects& out) {
  drop_pending(s, UINT64_MAX, errc::engine_down, out);
  for (auto seq = s.settled + 1; seq < s.next; ++seq)
    if (s.state(seq) != in_state::settled) close(s, s.cost(seq));
  for (const auto& [message, cost] : s.old_open) close(s, cost);
  forget(s, now);
}

void reliable_receiver::host_durable(const identity& engine, const std::vector<key_value_write>& streams, time_ms now,
                                     unicast_effects& out) {
  pasts_.set_durable(engine);
  for (const auto& [key, value] : streams) {
    const auto stream = decode_record_key(key);
    auto* known = stream ? find(*stream) : nullptr;
    if (known) abandon(*known, now, out);
    (void)restore(key, *value); // if there is no room, the engine recognises repetitions itself
  }
  if (const auto sources = by_destination_.find(engine); sources != by_destination_.end())
    for (const auto& source : sources->second) find({source, engine})->has_durable_engine = true;
  run_ready(now, out);
}

void reliable_receiver::release_durable(const identity& engine, time_ms now, unicast_effects& out) {
  for (auto it = by_destination_.find(engine); it != by_destination_.end(); it = by_destination_.find(engine))
    abandon(*find({*it->second.begin(), engine}), now, out);
  run_ready(now, out);
}

void reliable_receiver::engine_removed(const identity& engine, time_ms now, unicast_effects& out) {
  const auto it = by_destination_.find(engine);
  if (it == by_destination_.end()) return;
  std::set<stream_key> shares;
  for (const auto& source : it->second) {
    auto& s = *find({source, engine});
    s.has_durable_engine = false;
    s.number = 0;
    s.head = {};
    shares.insert(open_share(s));
    drop_pending(s, UINT64_MAX, errc::engine_down, out);
    stop_waiting(s);
    const auto first = s.settled + 1;
    for (auto seq = first; seq < s.next; ++seq) {
      const auto state = s.state(seq);
      if (state != in_state::marking && state != in_state::delivered) continue;
      close(s, s.cost(seq));
      s.settle(seq, state == in_state::delivered ? errc::in_doubt : errc::engine_down);
    }
    for (const auto& [message, cost] : std::exchange(s.old_open, {})) close(s, cost);
    make_dirty(s, now);
    queue_ack(s, true);
    schedule(s, now);
  }
  for (const auto& share : shares) unstall(share, now, out);
}

/// A message that has only expired is not settled. This node's clock may be ahead, and the message could still be
/// delivered after a restart with the correct time. The asker drops the position itself when it has expired everywhere.
unicast_settled reliable_receiver::answer(const identity& destination, const unicast_probe& probe) const {
  unicast_settled a;
  for (const auto& m : probe.marks)
    if (is_delivered({m.source, destination, m.epoch, m.seq, m.expires_ms})) a.marks.push_back(m);
  return a;
}

/// Only durable marks count. After a crash, a released message whose mark was lost would come again, and a message that
/// no longer waits for it could overtake it.
bool reliable_receiver::is_delivered(const causal_dep& dep) const {
  const auto it = streams_.find({dep.source, dep.destination});
  if (it == streams_.end()) return false;
  const auto& s = it->second;
  if (s.has_durable_engine) return s.epoch > dep.epoch || (s.epoch == dep.epoch && s.settled >= dep.seq);
  return s.durable_epoch > dep.epoch || (s.durable_epoch == dep.epoch && s.durable_next > dep.seq);
}

void reliable_receiver::queue_ack(in_stream& s, bool soon) {
  s.unacked += 1;
  s.ack_now |= soon;
  if (s.ack_queued) return;
  s.ack_queued = true;
  to_ack_.push_back(s.key);
}

void reliable_receiver::share_ack(const stream_key& key, time_ms now) {
  auto* s = find(key);
  if (!s) return;
  s->is_interactive = now <= s->replied_ms + interactive_gap_ms;
  if (s->ack_awaits_message) queue_ack(*s, true);
}

/// The node may be gone before the timer of a waiting ack is due.
void reliable_receiver::wind_down() {
  winds_down_ = true;
  std::set<stream_key> waiting;
  for (const auto& [key, s] : streams_)
    if (s.ack_awaits_message) waiting.insert(key);
  for (const auto& key : waiting) queue_ack(*find(key), true);
}

void reliable_receiver::send_ack(in_stream& s, unicast_effects& out) {
  s.unacked = 0;
  s.ack_awaits_message = false;
  s.ack_now = false;
  s.ack_at = 0;
  ++stats_.acks_sent;
  out.emplace_back(unicast_transmit_control{s.key.destination, s.key.source, encode(s.make_ack())});
}

void reliable_receiver::flush(time_ms now, unicast_effects& out) {
  if (!releasing_.empty() || (write_at_ != 0 && (write_at_ <= now || winds_down_))) close_commit(out);
  for (const auto& key : to_ack_) {
    auto* s = find(key);
    if (!s) continue;
    s->ack_queued = false;
    if (s->ack_now || s->unacked >= config_.ack_every) {
      send_ack(*s, out);
    } else if (s->ack_at == 0) { // "held" alone is not urgent: the message will usually be handled within the delay
      s->ack_at = now + config_.ack_delay_ms;
    }
    schedule(*s, now);
  }
  to_ack_.clear();
}

void reliable_receiver::schedule(in_stream& s, time_ms now) {
  auto when = std::max(s.retain_until_ms, now + 1000); // checked again then, in case it is not idle
  if (s.ack_at != 0) when = std::min(when, s.ack_at);
  if (s.wake_at != 0) when = std::min(when, s.wake_at);
  if (s.resume_at != 0) when = std::min(when, s.resume_at);
  timers_.wake(s, std::max(when, now + 1));
}

void reliable_receiver::forget(in_stream& s, time_ms now) {
  const auto key = s.key;
  timers_.cancel(s);
  stop_waiting(s);
  stalled_.erase({open_share(s), key});
  places_.give_back(s.from.node);
  const auto sources = by_destination_.find(key.destination);
  sources->second.erase(key.source);
  if (sources->second.empty()) by_destination_.erase(sources);
  streams_.erase(key);
  stats_.streams_in = streams_.size();
  erased_.push_back(key);
  if (write_at_ == 0) write_at_ = now + config_.handled_lazy_ms;
  notify(key);
}

void reliable_receiver::tick(time_ms now, unicast_effects& out) {
  while (auto* s = timers_.take(now)) {
    if (s->ack_at != 0 && s->ack_at <= now) queue_ack(*s, true);
    if (std::exchange(s->resume_at, 0) != 0) {
      s->awaits_window = false;
      advance(*s, now, out);
    }
    if (s->wake_at != 0 && s->wake_at <= now) {
      s->wake_at = 0;
      s->stalled = false;
      stalled_.erase({open_share(*s), s->key});
      stop_waiting(*s);
      advance(*s, now, out); // the head: released, expired, or waiting anew
      drop_expired(*s, now, out);
    }
    // A clock that was or is an hour ahead must not make us forget streams whose messages can still be retransmitted.
    // So a restored stream stays as long as that can take by the steady clock, whatever the time is.
    if (s->retain_until_ms <= now && std::exchange(s->of_earlier_life, false))
      s->retain_until_ms = now + ttl_max_ms + clock_skew_max_ms;
    if (s->idle() && s->retain_until_ms <= now)
      forget(*s, now);
    else
      schedule(*s, now);
    run_ready(now, out);
  }
}

std::optional<time_ms> reliable_receiver::next_timer() const {
  auto when = timers_.next();
  if (write_at_ != 0) when = when ? std::min(*when, write_at_) : write_at_;
  return when;
}

} // namespace hanse::internal
