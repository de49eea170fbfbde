// The sending half of reliable_unicast, part 1: accepts messages, and sends them within window and causal limits. Acks,
// timers and failures are in reliable_sender_acks.cpp.

#include "hanse/protocols/unicast/internal/reliable_sender.hpp"

#include "hanse/crypto/internal/assertions.hpp"
#include "hanse/protocols/unicast/internal/ordered_session.hpp"

#include <algorithm>

namespace hanse::internal {

void rtt_estimate::sample(std::uint64_t rtt_ms) noexcept {
  const auto r = static_cast<std::uint32_t>(std::clamp<std::uint64_t>(rtt_ms, 1, 60'000));
  if (srtt8 == 0) { // RFC 6298 (2.2)
    srtt8 = r * 8;
    rttvar4 = r * 2;
    return;
  }
  const auto srtt = srtt8 / 8;
  const auto deviation = r > srtt ? r - srtt : srtt - r;
  rttvar4 = rttvar4 - rttvar4 / 4 + deviation; // (2.3), beta 1/4
  srtt8 = srtt8 - srtt8 / 8 + r;               // alpha 1/8
}

std::uint32_t rtt_estimate::timeout_ms(const reliable_config& config) const noexcept {
  const std::uint64_t plain = srtt8 == 0 ? config.rto_initial_ms : srtt8 / 8 + std::max(1u, rttvar4);
  const auto bounded = std::clamp<std::uint64_t>(plain, config.rto_min_ms, config.rto_max_ms);
  return static_cast<std::uint32_t>(std::min<std::uint64_t>(bounded << std::min(backoff, 16u), config.rto_max_ms));
}

/// The calls to an established node may take more streams than its share, until only the reserve is left.
expected<unit> reliable_sender::check_room(const out_stream* s, const envelope& message, const account& to,
                                           bool is_answer) const {
  const auto size = message.body.size();
  if (s && (s->messages.size() >= config_.queue_max || (s->live != 0 && s->bytes + size > config_.queue_bytes_max))) {
    config_.books.stream_messages.note_reached();
    return error{errc::queue_full, "too much is on its way to this destination"};
  }
  const bool is_free = !is_answer && to.established && fits_share(config_.streams_max, places_.used(), 0, 1, false);
  if (!s && !is_free && !places_.has_room(to.node, 1, to.established))
    return error{errc::table_full, "too many streams" + places_.largest_user_in_words()};
  const auto& room = is_answer ? answer_bytes_ : call_bytes_;
  const auto& node = s ? s->node : to.node;
  if (room.used() == 0 || room.has_room(node, size, to.established)) return ok();
  // A message that exceeds the whole table must not wait until that is empty, because a dead node keeps its share.
  if (size > config_.node_bytes_max && room.held(node) == 0 && room.used() <= config_.node_bytes_max / 2) return ok();
  return error{errc::queue_full,
               (is_answer ? "too many answers are on their way" : "too much is being sent by this node") +
                   room.largest_user_in_words()};
}

out_stream& reliable_sender::open(const stream_key& key, std::uint64_t epoch, const identity& node, time_ms now) {
  auto& s = streams_.try_emplace(key).first->second;
  s.key = key;
  places_.restore(s.node = node);
  s.serial = ++serials_;
  s.epoch = epoch;
  s.idle_at = now + config_.idle_ms;
  by_destination_[key.destination].insert(key.source);
  pasts_.get(key.source).streams.insert(key.destination);
  stats_.streams_out = streams_.size();
  return s;
}

/// Forgets a stream without live messages. Its entry in the context stays, because a message that was given up may
/// still be delivered.
void reliable_sender::close(out_stream& s) {
  assert_that(s.live == 0, "a stream closes only when all its messages have outcomes");
  const auto key = s.key;
  timers_.cancel(s);
  places_.give_back(s.node);
  const auto sources = by_destination_.find(key.destination);
  sources->second.erase(key.source);
  if (sources->second.empty()) by_destination_.erase(sources);
  if (auto* e = pasts_.find(key.source)) {
    e->streams.erase(key.destination);
    std::erase_if(e->blocked, [&](const auto& b) { return b.second == key.destination; });
  }
  streams_.erase(key);
  stats_.streams_out = streams_.size();
  pasts_.forget_if_unused(key.source);
}

const path_state& reliable_sender::path_of(out_stream& s, time_ms now) const {
  if (config_.path_to && std::exchange(s.path_ms, now) != now) s.path = config_.path_to(s.key.destination);
  return s.path;
}

std::uint32_t reliable_sender::ttl_for(const envelope& message, time_ms now) {
  const auto it = streams_.find({message.source, message.destination});
  return ttl_for(it != streams_.end() ? &it->second : nullptr, message, now);
}

/// The expiry must be final when a message is accepted, because later messages name it in their dependencies. So it
/// allows for a link that becomes much slower. No message depends on the chunk of a session, and a chunk that expires
/// ends its session, so chunks allow for any link.
std::uint32_t reliable_sender::ttl_for(out_stream* s, const envelope& message, time_ms now) const {
  if (!message.transport.patient || !config_.path_to) return message.ttl_ms;
  constexpr std::size_t envelope_bytes = 256;
  const auto path = s ? path_of(*s, now) : config_.path_to(message.destination);
  const auto ahead = path.backlog_bytes + (s ? s->bytes + s->live * envelope_bytes : 0);
  const bool is_chunk = message.protocol.name == session_protocol().name;
  const auto shared_rate = std::max(path.bytes_per_s / shared_line_factor, assumed_bytes_per_s);
  const auto usual_rate = path.bytes_per_s == 0 ? shared_rate : std::min(shared_rate, path.bytes_per_s / 4 + 1);
  const auto rate = is_chunk ? std::min(usual_rate, slowest_bytes_per_s) : usual_rate;
  const auto needed_ms = message.ttl_ms / 2 + 1000 * (ahead + message.body.size()) / rate;
  const auto raised_ms = std::min<time_ms>(needed_ms, is_chunk ? ttl_max_ms : raised_ttl_max_ms);
  return std::max(message.ttl_ms, static_cast<std::uint32_t>(raised_ms));
}

expected<unit> reliable_sender::send(envelope&& message, time_ms now, unicast_effects& out, const account& to,
                                     bool is_answer) {
  if (message.expires_ms() <= now) return errc::expired;
  const stream_key key{message.source, message.destination};
  const auto it = streams_.find(key);
  HANSE_CHECK(check_room(it != streams_.end() ? &it->second : nullptr, message, to, is_answer));
  auto& e = pasts_.get(key.source);
  e.past.expire(now);
  if (!e.past.contains(key.source, key.destination) && !pasts_.has_room(e, 1, now))
    return error{errc::queue_full, "the engine has too many causal dependencies"};

  // Ids strictly increase, even across restarts, so the first id is an epoch that is newer than all earlier ones.
  auto& s = it != streams_.end() ? it->second : open(key, message.id, to.node, now);
  const auto seq = s.end();
  out_message m;
  if (message.transport.patient) m.patience_ms = std::exchange(message.ttl_ms, ttl_for(&s, message, now));
  m.expires_ms = message.expires_ms();
  m.accepted_ms = m.sent_ms = now;
  m.size = static_cast<std::uint32_t>(message.body.size());
  const bool is_ordered = config_.orders_across_streams || pasts_.is_durable(key.source);
  if (is_ordered) capture(s, m, e);
  auto more_deps = message.stream ? std::move(message.stream->deps) : std::vector<causal_dep>{};
  add_shared_deps(key, to, now, more_deps);
  const auto dep_count = more_deps.size() + (m.past ? m.past->size() : 0);
  message.stream = stream_position{s.epoch, seq, std::move(more_deps)};
  m.message = std::make_shared<envelope>(std::move(message));
  m.order = ++e.sends;
  m.charge = m.size + static_cast<std::uint32_t>(dep_count * sizeof(causal_dep));
  m.is_answer = is_answer;
  if (m.charge != 0) (is_answer ? answer_bytes_ : call_bytes_).restore(s.node, m.charge);
  s.bytes += m.charge;
  s.live += 1;
  stats_.queued_bytes += m.charge;
  stats_.queued += 1;
  stats_.sent += 1;
  const auto deadline = deadline_of(s, m, now);
  s.expiry_at = s.expiry_at == 0 ? deadline : std::min(s.expiry_at, deadline);
  // A stranger that confirms no answers could fill the past, and so hold up the engine's messages to all others.
  if (is_ordered && !s.is_silent && (!is_answer || to.established)) {
    s.own_changes += e.past.add({key.source, key.destination, s.epoch, seq, m.expires_ms}) ? 1 : 0;
    pasts_.note_past(e);
  }
  s.own_changes += e.past.prune(key.source, key.destination, s.epoch, s.acked) ? 1 : 0;
  s.messages.push_back(std::move(m));
  pump(s, now, out);
  schedule(s, now);
  return ok();
}

/// Captures the causal past at the time of `send`. A dependency that is learned later may itself depend on this
/// message, and the two would wait for each other.
void reliable_sender::capture(out_stream& s, out_message& m, local_engine& e) {
  const auto stamp = e.past.changes() - s.own_changes;
  if (!s.snapshot_taken || s.snapshot_stamp != stamp) {
    auto deps = e.past.without(s.key.source, s.key.destination);
    s.snapshot = deps.empty() ? nullptr : std::make_shared<const std::vector<causal_dep>>(std::move(deps));
    s.snapshot_stamp = stamp;
    s.snapshot_taken = true;
  }
  m.past = s.snapshot;
}

void reliable_sender::add_shared_deps(const stream_key& key, const account& to, time_ms now,
                                      std::vector<causal_dep>& deps) {
  std::vector<causal_dep> shared;
  if (!pasts_.add_shared(key.source, now, shared)) pasts_.give_up_order(order_loss::crowd, key.source);
  bool has_left_out = false;
  for (const auto& d : shared) {
    if (d.source == key.source && d.destination == key.destination) continue;
    // A stranger must not learn whom the other engines of this node talk to.
    if (to.established || d.destination == key.destination)
      deps.push_back(d);
    else
      has_left_out = true;
  }
  if (has_left_out) pasts_.give_up_order(order_loss::stranger, to.node == config_.node ? key.destination : to.node);
}

/// Joins the source's own deps to those that the message has. The message never waits for room for the latter.
void reliable_sender::fit_deps(envelope& message, std::vector<causal_dep> own) const {
  auto& deps = message.stream->deps;
  auto more = std::exchange(deps, std::move(own));
  if (more.empty()) return;
  std::stable_partition(more.begin(), more.end(),
                        [&](const causal_dep& d) { return d.destination == message.destination; });
  for (const auto& d : more) {
    if (std::ranges::find(deps, d) != deps.end()) continue;
    if (deps.size() == causal_deps_max) {
      pasts_.give_up_order(order_loss::crowd, message.source);
      break;
    }
    deps.push_back(d);
  }
  std::ranges::sort(deps);
}

/// Forgets the dependencies that may be waived, once the message has waited long enough for them.
/// Returns whether any dependency was forgotten.
bool reliable_sender::waive_deps(const out_message& m, local_engine& e, time_ms now) {
  const auto is_waivable = [&](const causal_dep& d) { return pasts_.may_waive(e, d) && e.past.live(d); };
  if (std::ranges::none_of(*m.past, is_waivable)) return false;
  const auto deadline = m.sent_ms + durable_causal_patience_ms;
  if (now >= deadline) {
    for (const auto& d : *m.past)
      if (is_waivable(d)) e.past.waive(d);
    pasts_.give_up_order(order_loss::crowd, e.id);
  }
  pasts_.wake(e, std::max(deadline, now + 1)); // also for its other streams that are blocked
  return now >= deadline;
}

/// Writes the unsettled part of the captured past into the message. Returns false while that is more than it may carry.
bool reliable_sender::fill_deps(out_stream& s, std::uint64_t seq, time_ms now) {
  auto& m = s.at(seq);
  if (!m.past) {
    if (!m.message->stream->deps.empty()) fit_deps(*m.message, {});
    return true;
  }
  auto& e = pasts_.get(s.key.source);
  e.past.expire(now);
  const auto& past = *m.past;
  // Settled positions stay settled. So over all calls, each position is looked up about once, however long the message
  // waits.
  const auto has_too_many = [&] {
    std::erase_if(m.unsettled, [&](std::uint32_t i) { return !e.past.live(past[i]); });
    for (; m.looked_at < past.size() && m.unsettled.size() <= causal_deps_max; ++m.looked_at)
      if (e.past.live(past[m.looked_at])) m.unsettled.push_back(m.looked_at);
    return m.unsettled.size() > causal_deps_max;
  };
  if (has_too_many() && (!waive_deps(m, e, now) || has_too_many())) {
    e.blocked.emplace(m.order, s.key.destination);
    e.past.keep_settled(true);
    pasts_.consider_probing(e, now);
    return false;
  }
  std::vector<causal_dep> deps;
  deps.reserve(m.unsettled.size());
  for (const auto i : m.unsettled) deps.push_back(past[i]);
  fit_deps(*m.message, std::move(deps));
  m.unsettled = {};
  m.past = nullptr;
  return true;
}

/// Whether the window has room for the next message. One message may always be in flight.
bool reliable_sender::has_room_in_flight(out_stream& s, const out_message& m, time_ms now) const {
  const auto fits = [&](std::uint64_t messages, std::uint64_t size) {
    return s.next_tx - s.base < messages && (s.flight_bytes == 0 || s.flight_bytes + m.size <= size);
  };
  const auto least_bytes = config_.window_bytes_max;
  if (fits(stream_window_max, least_bytes)) return true;
  return path_of(s, now).takes_wide_streams &&
         fits(s.window.size(stream_window_max, stream_flight_max),
              s.window_bytes.size(least_bytes, flight_bytes_factor * least_bytes));
}

void reliable_sender::pump(out_stream& s, time_ms now, unicast_effects& out) {
  while (s.next_tx < s.end()) {
    auto& m = s.at(s.next_tx);
    if (m.state == out_state::queued) {
      if (!has_room_in_flight(s, m, now) || !fill_deps(s, s.next_tx, now)) break;
      m.state = out_state::in_flight;
      s.flight_bytes += m.size;
      s.transmitted = s.next_tx;
      transmit(s, m, now, out);
    }
    ++s.next_tx;
  }
  if (s.retry_at == 0) arm_retry(s, now);
}

void reliable_sender::transmit(out_stream&, out_message& m, time_ms now, unicast_effects& out) {
  assert_that(m.live() && m.state != out_state::queued, "only a message in flight is transmitted");
  const bool again = m.transmissions != 0;
  ++(again ? stats_.retransmitted : stats_.transmitted);
  m.transmissions += 1;
  m.sent_ms = now;
  m.link_ms = m.size < large_message_bytes ? now : 0; // it may have to wait for a route, or change its link
  m.was_on_link = false;
  out.emplace_back(unicast_transmit{m.message, again});
}

void reliable_sender::send_skip(out_stream& s, time_ms now, unicast_effects& out) {
  s.skip_sent_ms = now;
  s.skip_floor = s.base;
  out.push_back(unicast_transmit_control{s.key.source, s.key.destination, encode(unicast_skip{s.epoch, s.base})});
}

/// A durable source will send the message again. An epoch that is ahead may be a lie, and would end later streams.
void reliable_sender::disown(const stream_key& key, const unicast_mark& awaited, time_ms now,
                             unicast_effects& out) const {
  const auto present = streams_.find(key);
  if (present != streams_.end() && present->second.epoch <= awaited.epoch) return;
  if (pasts_.is_durable(key.source) || awaited.epoch / 1000 >= now || awaited.seq >= wire_number_max) return;
  out.push_back(
      unicast_transmit_control{key.source, key.destination, encode(unicast_skip{awaited.epoch, awaited.seq + 1})});
}

void reliable_sender::unblock(local_engine& e, time_ms now, unicast_effects& out) {
  while (!e.blocked.empty()) {
    const auto first = *e.blocked.begin();
    e.blocked.erase(e.blocked.begin());
    const auto it = streams_.find({e.id, first.second});
    if (it == streams_.end()) continue;
    pump(it->second, now, out); // blocks itself again if there are still too many deps
    schedule(it->second, now);
    if (e.blocked.contains(first)) return;
  }
  e.past.keep_settled(false);
}

std::vector<std::shared_ptr<const envelope>> reliable_sender::under_way() const {
  std::vector<std::shared_ptr<const envelope>> found;
  for (const auto& [key, s] : streams_)
    for (const auto& m : s.messages)
      if (m.live()) found.push_back(m.message);
  return found;
}

std::vector<std::shared_ptr<const envelope>>
reliable_sender::last_under_way(const reliable_unicast::stream_filter& is_meant) const {
  std::vector<std::shared_ptr<const envelope>> found;
  for (const auto& [key, s] : streams_)
    if (s.live != 0 && is_meant(key.source, key.destination))
      found.push_back(std::find_if(s.messages.rbegin(), s.messages.rend(), std::mem_fn(&out_message::live))->message);
  return found;
}

std::vector<missing_cause> reliable_sender::missing_causes() const {
  std::vector<missing_cause> all;
  for (const auto& [key, s] : streams_) {
    if (s.live == 0 || s.messages.front().state != out_state::held) continue;
    const auto& first = s.messages.front();
    for (const auto& d : first.message->stream->deps)
      if (d.destination == key.destination && pasts_.get(key.source).past.live(d))
        all.push_back({key.destination, key.source, d.source, first.accepted_ms, true});
  }
  return all;
}

void reliable_sender::audit(time_ms now) const {
  if (!is_audit_due(streams_.size() + stats_.queued)) return;
  std::size_t all_live = 0, all_bytes = 0, indexed = 0;
  for (const auto& [key, s] : streams_) {
    assert_that(s.base <= s.next_tx && s.next_tx <= s.end(), "a stream transmits from within its queue");
    assert_that(s.messages.empty() || s.messages.front().live(), "an ended message leaves the front of its queue");
    std::size_t live = 0, charged = 0, flight_bytes = 0;
    for (auto seq = s.base; seq < s.end(); ++seq) {
      const auto& m = s.messages[seq - s.base];
      if (!m.live()) continue;
      const bool is_sent = m.state != out_state::queued;
      assert_that(m.message->stream->epoch == s.epoch && m.message->stream->seq == seq,
                  "a message carries its place in the stream");
      assert_that(is_sent == (seq < s.next_tx), "a stream transmits its messages in order");
      assert_that(s.expiry_at != 0 && s.expiry_at <= std::max(m.expires_ms, now + late_ack_poll_ms),
                  "a stream notices when a message expires");
      assert_that(!is_sent || s.retry_at != 0, "a message in flight will be retransmitted");
      ++live;
      charged += m.charge;
      if (is_sent) flight_bytes += m.size;
    }
    assert_that(live == s.live && charged == s.bytes, "a stream counts its live messages");
    assert_that(flight_bytes == s.flight_bytes, "a stream counts its bytes in flight");
    assert_that(s.is_woken_by(s.retry_at, now) && (live == 0 || s.is_woken_by(s.expiry_at, now)),
                "a sending stream wakes for its retry and for its expiry");
    all_live += live;
    all_bytes += charged;
  }
  assert_that(all_live == stats_.queued && all_bytes == stats_.queued_bytes, "a node counts what its streams queue");
  for (const auto& [destination, sources] : by_destination_) indexed += sources.size();
  assert_that(indexed == streams_.size(), "each sending stream is indexed once");
}

} // namespace hanse::internal
