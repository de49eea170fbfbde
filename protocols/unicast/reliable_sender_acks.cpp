// The sending half of reliable_unicast, part 2: acks, timers, and messages that cannot be delivered.

#include "hanse/crypto/internal/assertions.hpp"
#include "hanse/protocols/unicast/internal/reliable_sender.hpp"

#include <algorithm>

namespace hanse::internal {

namespace {

bool bit(const std::vector<bool>& set, std::uint64_t index) {
  return index < set.size() && set[static_cast<std::size_t>(index)];
}

/// Each copy of a message waits twice as long as the one before. Otherwise, copies would fill a slow link: they queue
/// up in front of each other, and nobody measures the growing round trip, because it is unknown which copy was
/// answered.
bool may_repeat(const out_stream& s, const out_message& m, const reliable_config& config, time_ms now) {
  const auto wait = time_ms{std::max(1u, s.rtt.srtt_ms())} << std::min<unsigned>(m.transmissions - 1, 16);
  return now >= m.sent_ms + std::min<time_ms>(wait, std::max(config.rto_max_ms, s.rtt.srtt_ms()));
}

/// Whether the link may still carry a message at a timeout, or did so at the last one.
bool waits_for_link(out_message& m, const path_state& path, time_ms now) {
  const bool is_new = m.link_ms == 0 && path.is_linked;
  if (is_new) m.link_ms = now;
  const bool is_on_link = m.link_ms >= path.unread_since_ms;
  return std::exchange(m.was_on_link, is_on_link) || is_on_link || is_new;
}

/// On a busy link, the ack of a large message may wait behind the destination's own transfers. Then the sender asks for
/// an ack, and repeats the message only when that has come.
bool may_have_late_ack(const out_stream& s, const out_message& m, const reliable_config& config, time_ms now) {
  return m.size >= large_message_bytes && s.path.is_linked && now < s.path.progress_ms + config.rto_max_ms &&
         s.no_news_ms < m.link_ms;
}

/// Whether the outcome of an expired message may still wait behind the destination's transfers. A recent ack that says
/// "still held" shows that the link is not to blame, but the engine.
bool may_have_late_outcome(const out_stream& s, const out_message& m, const reliable_config& config) {
  if (m.state == out_state::held) return s.no_news_ms + 2 * time_ms{config.rto_max_ms} < m.expires_ms;
  return m.state == out_state::in_flight;
}

} // namespace

/// Ends a live message for good. errc::none confirms it.
void reliable_sender::finish(out_stream& s, out_message& m, out_state state, const error& why, unicast_effects& out) {
  assert_that(m.live(), "a reliable message has one outcome");
  const auto id = m.message->id;
  if (m.state != out_state::queued) s.flight_bytes -= m.size;
  if (m.charge != 0) (m.is_answer ? answer_bytes_ : call_bytes_).give_back(s.node, m.charge);
  s.bytes -= m.charge;
  s.live -= 1;
  stats_.queued -= 1;
  stats_.queued_bytes -= m.charge;
  m.state = state;
  m.message = nullptr;
  m.past = nullptr;
  if (why.code == errc::none) {
    ++stats_.confirmed;
    out.emplace_back(unicast_confirmed{s.key.source, s.key.destination, id});
  } else {
    ++stats_.failed;
    out.push_back(unicast_failed{s.key.source, s.key.destination, id, why});
  }
}

/// The destination has settled a message. If it was released there, its dependencies have been delivered there. If it
/// had expired or was refused on arrival, nothing is known about them.
void reliable_sender::settle(out_stream& s, std::uint64_t seq, errc code, unicast_effects& out) {
  auto& m = s.at(seq);
  if (!m.live() || m.state == out_state::queued) return;
  if (code != errc::expired && code != errc::permission_denied) {
    if (auto* e = pasts_.find(s.key.source))
      for (const auto& d : m.message->stream->deps)
        if (d.destination == s.key.destination && !lasting_cause::in(d))
          e->past.prune(d.source, d.destination, d.epoch, d.seq);
  }
  const auto* detail = code == errc::in_doubt ? "its engine or node ended while the message was being handled" : "";
  finish(s, m, out_state::settled, {code, detail}, out);
}

void reliable_sender::pop_front(out_stream& s) {
  while (!s.messages.empty() && !s.messages.front().live()) {
    s.skip_due |= s.messages.front().state == out_state::abandoned;
    s.messages.pop_front();
    ++s.base;
  }
  s.next_tx = std::max(s.next_tx, s.base);
}

/// Messages that were given up before they were transmitted cannot be delivered, so nobody has to wait for them.
void reliable_sender::lower_own_dep(out_stream& s) {
  if (s.next_tx < s.end()) return; // there is more to come
  auto* e = pasts_.find(s.key.source);
  const auto possible = s.acked >= s.transmitted ? 0 : s.transmitted;
  if (e && e->past.lower(s.key.source, s.key.destination, possible)) ++s.own_changes;
}

/// Applies an ack to the messages. Returns whether it had anything new.
bool reliable_sender::take_ack(out_stream& s, const unicast_ack& ack, time_ms now, unicast_effects& out) {
  bool progress = false;
  time_ms sampled = 0;
  auto error_of = ack.errors.begin();
  const auto last_error = ack.errors.empty() ? 0 : ack.errors.back().seq;
  const auto last = std::max({s.base - 1 + stream_window_max, ack.settled + stream_window_max, last_error});
  for (auto seq = s.base; seq < s.next_tx && seq <= last; ++seq) {
    auto& m = s.at(seq);
    while (error_of != ack.errors.end() && error_of->seq < seq) ++error_of;
    if (!m.live() || m.state == out_state::queued) continue;
    const bool failed = error_of != ack.errors.end() && error_of->seq == seq;
    const auto offset = seq - ack.settled - 1; // only used beyond `settled`
    const bool settled = failed || seq <= ack.settled || bit(ack.settled_later, offset);
    const bool held = settled || bit(ack.held, offset);
    if (held && m.state == out_state::in_flight) {
      progress = true;
      // Karn: if it was sent twice, it is unknown which copy was received
      if (m.transmissions == 1)
        sampled = m.sent_ms;
      else if (m.sent_ms < path_of(s, now).unread_since_ms)
        s.proof_ms = std::max(s.proof_ms, m.sent_ms);
    }
    progress |= settled;
    // A late copy may have met a destination that has handled and forgotten the first one.
    if (failed && error_of->code == errc::expired && m.transmissions > 1 && now >= m.expires_ms)
      finish(s, m, out_state::settled, {errc::timed_out, "not confirmed"}, out);
    else if (settled)
      settle(s, seq, failed ? error_of->code : errc::none, out);
    else // no longer held: the destination crashed, or the ack is old; at worst it is sent once too often
      m.state = held ? out_state::held : out_state::in_flight;
  }
  if (sampled != 0) s.rtt.sample(now - std::min(sampled, now));
  return progress;
}

/// Selective acks show gaps. A message is sent again if it has not arrived, but several later ones have. Timeouts would
/// take too long for the lost end of a flight, so one later copy suffices, too (RACK, RFC 8985).
void reliable_sender::retransmit_gaps(out_stream& s, const unicast_ack& ack, time_ms now, unicast_effects& out) {
  const auto highest = ack.settled + std::max(ack.held.size(), ack.settled_later.size());
  std::size_t burst = 0; // a forged ack must not trigger a whole window
  const bool is_wide = s.window_end() < s.next_tx;
  for (auto seq = s.base; seq < s.window_end() && burst < (is_wide ? stream_window_max : retry_burst_max); ++seq) {
    auto& m = s.at(seq);
    if (seq + reorder_tolerance > highest && m.sent_ms >= s.proof_ms) break;
    if (m.state != out_state::in_flight || !may_repeat(s, m, config_, now)) continue;
    if (m.transmissions > 1 && m.sent_ms >= path_of(s, now).unread_since_ms) continue;
    transmit(s, m, now, out);
    ++burst;
  }
}

/// Gives up the messages that have left, because the destination could not tell a copy from a new message.
void reliable_sender::doubt_sent(out_stream& s, const char* why, unicast_effects& out) {
  for (auto seq = s.base; seq < s.next_tx; ++seq)
    if (auto& m = s.at(seq); m.live() && m.state != out_state::queued)
      finish(s, m, out_state::abandoned, error{errc::in_doubt, why}, out);
  pop_front(s);
  s.skip_due = s.base > 1;
}

/// The destination knows a later epoch of this stream, and refuses this one. That epoch is from an earlier life of this
/// engine in which the clocks of both nodes were ahead, or from a stale copy of it. The stream goes on above it.
void reliable_sender::renew(out_stream& s, std::uint64_t epoch, time_ms now, unicast_effects& out) {
  if (std::exchange(s.is_accepted, false)) doubt_sent(s, "another copy of the sender has replaced its stream", out);
  s.epoch = epoch;
  for (auto& m : s.messages) {
    if (!m.message) continue;
    m.message = std::make_shared<envelope>(*m.message); // the former one may still wait to be signed
    m.message->stream->epoch = epoch;
  }
  s.own_changes += pasts_.get(s.key.source).past.add({s.key.source, s.key.destination, epoch, s.end() - 1, 0}) ? 1 : 0;
  pasts_.note_past(pasts_.get(s.key.source));
  retry(s, now, out);
  pump(s, now, out);
  schedule(s, now);
}

void reliable_sender::receive_ack(const stream_key& key, unicast_ack&& ack, time_ms now, unicast_effects& out) {
  const auto it = streams_.find(key);
  if (it == streams_.end()) return;
  auto& s = it->second;
  if (ack.epoch > s.epoch) return renew(s, std::min(ack.epoch + 1, wire_number_max), now, out);
  if (ack.epoch != s.epoch) return;
  s.is_accepted = true;
  s.is_silent = false;
  s.heard_ms = now;
  ++stats_.acks_received;
  if (ack.settled >= s.next_tx) ack = unicast_ack{ack.epoch, s.next_tx - 1, {}, {}, std::move(ack.errors), false};

  const auto live_before = s.live, bytes_before = s.flight_bytes;
  const bool progress = take_ack(s, ack, now, out);
  s.window.confirmed(live_before - s.live, path_of(s, now).round_trip_ms, now);
  s.window_bytes.confirmed(bytes_before - s.flight_bytes, s.path.round_trip_ms, now);
  auto* e = pasts_.find(key.source);
  const auto before = e ? e->past.changes() : 0;
  s.acked = std::max(s.acked, ack.settled);
  if (e && e->past.prune(key.source, key.destination, s.epoch, ack.settled)) ++s.own_changes;
  pop_front(s);
  if (progress) {
    s.rtt.backoff = 0;
    s.retry_at = 0;
  } else {
    s.no_news_ms = now;
  }
  if (ack.settled + 1 >= s.base) s.skip_due = false;
  const bool behind = s.live != 0 && (ack.settled + 1 < s.base || (ack.lost && s.base > 1));
  const bool frees_errors = ack.lost && !ack.errors.empty() && s.base > s.skip_floor; // the destination waits for that
  if (behind && (frees_errors || s.skip_sent_ms + std::max(config_.rto_min_ms / 2, s.rtt.srtt_ms()) <= now))
    send_skip(s, now, out);
  retransmit_gaps(s, ack, now, out);
  pump(s, now, out);
  s.idle_at = now + config_.idle_ms;
  schedule(s, now);
  if (e && (progress || e->past.changes() != before)) unblock(*e, now, out);
}

void reliable_sender::arm_retry(out_stream& s, time_ms now) {
  s.retry_at = 0;
  bool in_flight = false, held = false;
  for (auto seq = s.base; seq < s.window_end() && !in_flight; ++seq) {
    in_flight = s.at(seq).state == out_state::in_flight;
    held |= s.at(seq).state == out_state::held;
  }
  in_flight |= s.skip_due; // a skip is repeated too: the destination may make others wait for the skipped messages
  if (!in_flight && !held) return;
  // Messages that the destination holds are only checked now and then: handling them may take long, or it has crashed.
  const auto wait = in_flight ? s.rtt.timeout_ms(config_) : config_.rto_max_ms;
  s.retry_at = now + wait + random_.below(wait / 4 + 1);
}

void reliable_sender::retry(out_stream& s, time_ms now, unicast_effects& out) {
  std::size_t burst = 0;
  if (s.skip_due) {
    send_skip(s, now, out);
    ++burst;
  }
  out_message* oldest_held = nullptr;
  bool awaits_link = false, asks = false;
  for (auto seq = s.base; seq < s.window_end() && burst < retry_burst_max; ++seq) {
    auto& m = s.at(seq);
    if (m.state == out_state::held && !oldest_held) oldest_held = &m;
    if (m.state != out_state::in_flight) continue;
    if (waits_for_link(m, path_of(s, now), now)) {
      awaits_link = true;
    } else if (may_have_late_ack(s, m, config_, now)) {
      asks = true;
    } else if (burst == 0 || may_repeat(s, m, config_, now)) {
      transmit(s, m, now, out);
      ++burst;
    }
  }
  if (burst == 0 && asks) {
    send_skip(s, now, out);
    ++burst;
  }
  if (burst == 0 && !awaits_link && oldest_held) // a skip causes an ack as well as a copy does
    oldest_held->size < large_message_bytes ? transmit(s, *oldest_held, now, out) : send_skip(s, now, out);
  if (burst != 0) s.rtt.backoff = std::min(s.rtt.backoff + 1, 16u);
  arm_retry(s, now);
}

/// When a message is given up, unless its destination or its link shows progress before. The expiry limits only when
/// the destination may deliver a patient message. The ack may come later, behind a transfer in the other direction.
time_ms reliable_sender::deadline_of(out_stream& s, const out_message& m, time_ms now) const {
  if (m.patience_ms == 0) return m.expires_ms;
  const auto progress_ms = path_of(s, now).progress_ms;
  if (now < m.expires_ms)
    return std::min(m.expires_ms, std::max({m.accepted_ms, s.heard_ms, progress_ms}) + m.patience_ms);
  if (progress_ms == 0 || !may_have_late_outcome(s, m, config_)) return m.expires_ms;
  return std::min({progress_ms + m.patience_ms, m.accepted_ms + raised_ttl_max_ms, now + late_ack_poll_ms});
}

/// Fails expired messages, and finds the next expiry.
void reliable_sender::expire(out_stream& s, time_ms now, unicast_effects& out) {
  s.expiry_at = 0;
  bool any = false;
  for (auto& m : s.messages) {
    if (!m.live()) continue;
    if (const auto deadline = deadline_of(s, m, now); deadline <= now) {
      const auto* detail = m.state == out_state::queued ? "never sent" : "not confirmed";
      finish(s, m, out_state::abandoned, error{errc::timed_out, detail}, out);
      std::get<unicast_failed>(out.back()).is_early = now < m.expires_ms;
      any = true;
    } else if (s.expiry_at == 0 || deadline < s.expiry_at) {
      s.expiry_at = deadline;
    }
  }
  if (any) go_on(s, now, out);
}

/// Continues after messages were given up: those behind them take their place, and the destination is told to skip
/// them.
void reliable_sender::go_on(out_stream& s, time_ms now, unicast_effects& out) {
  pop_front(s);
  lower_own_dep(s);
  if (pasts_.is_durable(s.key.source)) { // it will send them again and again, and nothing else shall depend on that
    s.is_silent = true;
    if (pasts_.get(s.key.source).past.prune(s.key.source, s.key.destination, s.epoch, s.end() - 1)) ++s.own_changes;
  }
  if (s.skip_due) send_skip(s, now, out);
  pump(s, now, out);
  // A retry that is planned stays. Otherwise, messages that expire one after the other would put it off for as long
  // as any of them is left, although the destination may be back.
  const auto planned = s.retry_at;
  arm_retry(s, now);
  if (planned != 0) s.retry_at = std::min(s.retry_at, planned);
  s.idle_at = now + config_.idle_ms;
}

void reliable_sender::schedule(out_stream& s, time_ms now) {
  auto when = s.live == 0 ? s.idle_at : s.expiry_at;
  if (s.retry_at != 0) when = std::min(when, s.retry_at);
  timers_.wake(s, std::max(when, now + 1));
}

void reliable_sender::tick(time_ms now, unicast_effects& out) {
  while (auto* s = timers_.take(now)) {
    if (s->expiry_at != 0 && s->expiry_at <= now) expire(*s, now, out);
    if (s->retry_at != 0 && s->retry_at <= now) retry(*s, now, out);
    if (s->live == 0 && s->idle_at <= now)
      close(*s);
    else
      schedule(*s, now);
  }
}

std::vector<out_stream*> reliable_sender::streams_to(const identity& destination) {
  std::vector<out_stream*> list;
  const auto it = by_destination_.find(destination);
  if (it == by_destination_.end()) return list;
  for (const auto& source : it->second) list.push_back(&streams_.at({source, destination}));
  return list;
}

void reliable_sender::reachable(const identity& destination, time_ms now, unicast_effects& out, bool repeats_all) {
  for (auto* s : streams_to(destination)) {
    bool was_held = false; // a destination that has restarted holds nothing any more
    for (auto& m : s->messages)
      if (m.state == out_state::held) m.state = out_state::in_flight, was_held = true;
    if (s->rtt.backoff == 0 && !was_held && !repeats_all) continue; // acks are arriving
    s->rtt.backoff = 0;
    if (s->skip_due) send_skip(*s, now, out);
    s->path_ms = 0;
    const auto end = path_of(*s, now).takes_wide_streams ? s->next_tx : s->window_end();
    for (auto seq = s->base; seq < end; ++seq)
      if (auto& m = s->at(seq); m.state == out_state::in_flight) transmit(*s, m, now, out);
    pump(*s, now, out);
    arm_retry(*s, now);
    schedule(*s, now);
  }
}

void reliable_sender::moved(const identity& destination, time_ms now, unicast_effects& out) {
  for (auto* s : streams_to(destination)) {
    doubt_sent(*s, "the engine moved to another node", out);
    s->rtt = {};
    if (s->skip_due) send_skip(*s, now, out); // even when idle: deps of others may name earlier messages
    pump(*s, now, out);
    arm_retry(*s, now);
    s->idle_at = now + config_.idle_ms;
    schedule(*s, now);
  }
}

const out_message* reliable_sender::find(const stream_key& key, message_id id) const {
  const auto it = streams_.find(key);
  if (it == streams_.end()) return nullptr;
  for (const auto& m : it->second.messages)
    if (m.live() && m.message->id == id) return &m;
  return nullptr;
}

void reliable_sender::give_up(const stream_key& key, message_id id, const error& why, time_ms now,
                              unicast_effects& out) {
  const auto* m = find(key, id);
  if (!m) return;
  auto& s = streams_.at(key);
  const bool is_raised = m->patience_ms != 0 && m->message->ttl_ms > m->patience_ms;
  finish(s, s.at(m->message->stream->seq), out_state::abandoned, why, out);
  std::get<unicast_failed>(out.back()).is_early = is_raised; // or its copy would keep the node dialling for long
  go_on(s, now, out);
  schedule(s, now);
}

void reliable_sender::engine_removed(const identity& engine, unicast_effects& out) {
  if (auto* e = pasts_.find(engine)) {
    const auto destinations = e->streams; // `close` changes the original
    for (const auto& destination : destinations) {
      auto& s = streams_.at({engine, destination});
      for (auto& m : s.messages) {
        const auto code = m.state == out_state::queued ? errc::engine_down : errc::in_doubt;
        if (m.live()) finish(s, m, out_state::abandoned, error{code, "the sender stopped"}, out);
      }
      close(s);
    }
  }
  pasts_.erase(engine);
}

} // namespace hanse::internal
