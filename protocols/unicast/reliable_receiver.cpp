// The receiving half of reliable_unicast, part 1: from arrival to release, in order and after all dependencies.
// Commits, delivery, acks and timers are in reliable_receiver_commit.cpp.

#include "hanse/protocols/unicast/internal/reliable_receiver.hpp"

#include "hanse/crypto/internal/assertions.hpp"
#include "hanse/protocols/unicast/internal/ordered_session.hpp"
#include "hanse/protocols/wire/internal/stream_calls.hpp"

#include <algorithm>

// An ack that travels alone costs a signature. So a caller that has sent its last message within interactive_gap_ms of
// a reply sends the ack of the next reply with its next message, or after ack_delay_ms. It does not wait if the reply
// has deps or 4 KiB, or if its node stops.

namespace hanse::internal {

namespace {

constexpr time_ms stream_search_pause_ms = 1000; ///< between two searches of the whole table for unused streams
constexpr time_ms cause_patience_min_ms = 2000, cause_patience_max_ms = 30'000; ///< before each question about a cause

/// A small message counts as much as an average one, so that the number of messages is bounded too.
std::size_t held_cost(const reliable_config& config, std::size_t size) {
  return std::max(size, config.pending_bytes_max / std::max<std::size_t>(config.pending_max, 1));
}

constexpr std::size_t copied_body_max =
    16 * 1024; // larger: more copying; smaller: small bodies keep whole frames alive

std::uint8_t open_cost(const envelope& m) {
  static_assert(1 + body_size_max / open_unit <= UINT8_MAX);
  return static_cast<std::uint8_t>(1 + m.body.size() / open_unit);
}

/// Whether the message steers or carries a CAF stream. Its receiver is a reference, which does not survive a crash.
bool is_for_stream_end(const envelope& m) {
  if (m.kind != message_kind::tell || m.protocol.name != actors_protocol().name) return false;
  const auto call = read_call(m.body.view());
  return call && call->header.target && is_stream_message(call->header);
}

outbox_position position_of(const envelope& m) {
  const auto call = read_call(m.body.view());
  return call ? call->header.position : outbox_position{};
}

/// Whether `epoch` is later than any that a sender can have begun. The epoch directly after the known one is always
/// accepted, because reliable_sender::renew uses it.
bool is_from_future(std::uint64_t epoch, const in_stream* known, time_ms now) {
  return epoch > std::max((now + clock_skew_max_ms) * 1000, known ? known->epoch + 1 : 0);
}

} // namespace

in_stream* reliable_receiver::find(const stream_key& key) {
  const auto it = streams_.find(key);
  return it != streams_.end() ? &it->second : nullptr;
}

/// A stream that holds up other nodes may exceed its node's share, until only the reserve is left. Otherwise, a node
/// that has used up its share would stop the messages of all nodes that depend on its own.
in_stream* reliable_receiver::open(const stream_key& key, std::uint64_t epoch, const account& from) {
  const bool has_room =
      places_.has_room(from.node, 1, from.established) ||
      (fits_share(config_.streams_max, places_.used(), 0, 1, false) && holds_up_others(key, from.node));
  return has_room ? insert(key, epoch, from) : nullptr;
}

/// Whether a message of another node waits for a stream of `node`, directly or behind further streams of `node`. It
/// looks at no more streams than a message can depend on.
bool reliable_receiver::holds_up_others(const stream_key& key, const identity& node) const {
  std::vector<stream_key> awaited{key};
  for (std::size_t i = 0; i < awaited.size(); ++i) {
    const auto found = waiters_.find(awaited[i]);
    if (found == waiters_.end()) continue;
    for (const auto& waiter : found->second) {
      if (streams_.at(waiter).sender != node) return true;
      if (awaited.size() > causal_deps_max) return false;
      awaited.push_back(waiter);
    }
  }
  return false;
}

in_stream* reliable_receiver::insert(const stream_key& key, std::uint64_t epoch, const account& from) {
  places_.restore(from.node);
  auto& s = streams_.try_emplace(key).first->second;
  s.key = key;
  s.from = from;
  s.serial = ++serials_;
  s.epoch = epoch;
  s.has_durable_engine = pasts_.is_durable(key.destination);
  by_destination_[key.destination].insert(key.source);
  stats_.streams_in = streams_.size();
  return &s;
}

/// Forgets the idle streams to durable engines whose messages have all expired. Such an engine recognises repetitions
/// itself. So senders that have ended leave their places within a minute, and not only after the largest clock skew.
void reliable_receiver::make_room_for_streams(time_ms now) {
  if (now < make_room_at_) return;
  make_room_at_ = now + stream_search_pause_ms;
  std::set<stream_key> unused;
  for (const auto& [key, s] : streams_)
    if (s.has_durable_engine && s.idle() && s.retain_until_ms + 2 * clock_difference_min_ms <= now + clock_skew_max_ms)
      unused.insert(key);
  for (const auto& key : unused) forget(*find(key), now);
}

expected<unit> reliable_receiver::restore(byte_view key, byte_view value) {
  HANSE_TRY(const auto stream, decode_record_key(key));
  HANSE_TRY(const auto record, decode_record(value));
  if (find(stream)) return error{errc::bad_value, "its stream is open already"};
  // The table may be smaller than in the last life. Without its mark, a plain engine would get a message twice.
  auto* s = pasts_.is_durable(stream.destination) ? open(stream, record.epoch, {}) : insert(stream, record.epoch, {});
  if (!s) return errc::table_full;
  s->restore(record);
  s->of_earlier_life = true;
  timers_.wake(*s, s->retain_until_ms);
  return ok();
}

expected<unit> reliable_receiver::check(const envelope& m, time_ms now) const {
  if (!m.stream || m.stream->seq == 0 || m.stream->epoch == 0) return error{errc::bad_value, "no position in a stream"};
  for (const auto& d : m.stream->deps)
    if (d.source == m.source && d.destination == m.destination)
      return error{errc::bad_value, "depends on its own stream"};
  if (m.expires_ms() > now + clock_skew_max_ms + ttl_max_ms) return errc::clock_skew;
  return ok();
}

/// Returns the stream of a message. Opens it, or begins a newer epoch, if necessary.
expected<in_stream*> reliable_receiver::stream_of(const envelope& m, time_ms now, unicast_effects& out,
                                                  const account& from) {
  HANSE_CHECK(check(m, now));
  const stream_key key{m.source, m.destination};
  auto* s = find(key);
  if (is_from_future(m.stream->epoch, s, now)) return errc::clock_skew;
  if (!s && m.expires_ms() <= now) { // it may have been handled and forgotten, so it opens no stream
    const unicast_ack ack{m.stream->epoch, 0, {}, {}, {{m.stream->seq, errc::expired}}, false};
    out.push_back(unicast_transmit_control{key.destination, key.source, encode(ack)});
    return errc::expired;
  }
  if (!s && !places_.has_room(from.node, 1, from.established)) make_room_for_streams(now);
  if (!s) s = open(key, m.stream->epoch, from);
  if (!s) return error{errc::table_full, "too many streams" + places_.largest_user_in_words()};
  if (m.stream->epoch < s->epoch) {
    queue_ack(*s, true); // tells the sender which epoch it has to exceed
    return error{errc::replayed, "of an earlier incarnation of its sender"};
  }
  if (m.stream->epoch > s->epoch) begin_epoch(*s, m.stream->epoch, now, out);
  return s;
}

expected<unit> reliable_receiver::receive(envelope&& m, time_ms now, unicast_effects& out, const account& from) {
  ++stats_.received;
  HANSE_TRY(auto* s, stream_of(m, now, out, from));
  s->sender = from.node;
  auto result = arrive(*s, std::move(m), now, out);
  if (!result) ++stats_.refused;
  run_ready(now, out);
  schedule(*s, now);
  return result;
}

expected<unit> reliable_receiver::refuse(const envelope& m, errc why, time_ms now, unicast_effects& out,
                                         const account& from) {
  ++stats_.received;
  ++stats_.refused;
  HANSE_TRY(auto* s, stream_of(m, now, out, from));
  const auto seq = m.stream->seq;
  if (seq == s->next && s->state(seq) == in_state::none && may_release(*s)) {
    retain(*s, m.expires_ms(), now);
    s->began |= seq == 1;
    s->highest = std::max(s->highest, seq);
    skip_head(*s, why, now, out);
    notify(s->key);
    advance(*s, now, out);
  } else {
    queue_ack(*s, true); // it is not its turn, so it will come again
  }
  run_ready(now, out);
  schedule(*s, now);
  return ok();
}

/// Settles seq `next` without delivering anything.
void reliable_receiver::skip_head(in_stream& s, errc why, time_ms now, unicast_effects& out) {
  ++stats_.dropped;
  out.push_back(unicast_dropped{{s.key.source, s.key.destination, s.epoch, s.next}, why});
  s.settle(s.next, why);
  s.needed_next = ++s.next;
  make_dirty(s, now);
  queue_ack(s, true);
}

expected<unit> reliable_receiver::arrive(in_stream& s, envelope&& m, time_ms now, unicast_effects& out) {
  const auto seq = m.stream->seq;
  if (s.state(seq) != in_state::none) {
    ++stats_.duplicates;
    queue_ack(s, true); // the sender did not get the last one
    return ok();
  }
  if (seq - s.settled > stream_flight_max) {
    queue_ack(s, true);
    return error{errc::queue_full, "beyond the window"};
  }
  retain(s, m.expires_ms(), now);
  s.began |= seq == 1;
  if (seq != s.next) {
    HANSE_CHECK(hold(s, std::move(m), now));
    queue_ack(s, true); // shows the gap at once
    return ok();
  }
  if (!step(s, m, now, out)) {
    HANSE_CHECK(hold(s, std::move(m), now));
    queue_ack(s, false);
    return ok();
  }
  s.highest = std::max(s.highest, seq);
  queue_ack(s, false);
  advance(s, now, out);
  return ok();
}

/// Keeps a message for later. Messages that are released at once need no room, so that a full node still makes
/// progress.
expected<unit> reliable_receiver::hold(in_stream& s, envelope&& m, time_ms) {
  const auto size = m.body.size();
  if (!held_.take(s.from.node, held_cost(config_, size), s.from.established))
    return error{errc::queue_full, "too much is held back"};
  const auto seq = m.stream->seq;
  assert_that(seq >= s.next, "a stream holds only messages that it has not released");
  const auto expires = m.expires_ms();
  s.wake_at = s.wake_at == 0 ? expires : std::min(s.wake_at, expires);
  if (size <= copied_body_max) m.body = shared_bytes{to_bytes(m.body.view())};
  s.highest = std::max(s.highest, seq);
  s.pending.emplace(seq, std::move(m));
  stats_.pending += 1;
  stats_.pending_bytes += size;
  return ok();
}

void reliable_receiver::unhold(const in_stream& s, std::size_t size) {
  stats_.pending -= 1;
  stats_.pending_bytes -= size;
  held_.give_back(s.from.node, held_cost(config_, size));
}

/// Whether `dep` is released here before any message that is released next, or never will be. We stop waiting at
/// dep.expires_ms, and by the same clock that message is not released afterwards.
bool reliable_receiver::released_here(const causal_dep& dep, time_ms now) {
  if (dep.expires_ms <= now || lasting_cause::in(dep)) return true;
  if (const auto waived = waived_.find({dep.source, dep.destination});
      waived != waived_.end() && std::tie(dep.epoch, dep.seq) <= std::tie(waived->second.epoch, waived->second.seq))
    return true;
  const auto* s = find({dep.source, dep.destination});
  if (s && (s->epoch > dep.epoch || (s->epoch == dep.epoch && s->next > dep.seq))) return true;
  return config_.is_deleted && config_.is_deleted(dep.source);
}

/// Whether the engine has the cause when it takes the next message that is released.
bool reliable_receiver::has_come(const lasting_cause& cause) {
  const auto* s = find({cause.source, cause.destination});
  return (s && !rising_number::is_later(cause.number, s->number)) || config_.has_come(cause);
}

const causal_dep* reliable_receiver::missing_lasting_cause(const envelope& m) {
  for (const auto& d : m.stream->deps)
    if (const auto cause = lasting_cause::in(d); cause && d.destination == m.destination && !has_come(*cause))
      return &d;
  return nullptr;
}

/// Whether the engine has the message before this one in the sender's outbox. If not, it refuses this one.
bool reliable_receiver::follows_in_outbox(const in_stream& s, const outbox_position& position) {
  return !rising_number::is_later(position.previous, s.number) ||
         config_.has_come({s.key.source, s.key.destination, position.previous});
}

/// Returns whether the head waits for a lasting cause, and registers that.
bool reliable_receiver::holds_for_lasting_cause(in_stream& s, const envelope& m, time_ms now) {
  const auto* missing = missing_lasting_cause(m);
  // A sender repeats a failed message only when all later ones have their outcomes. So those must not wait here.
  if (!missing || !follows_in_outbox(s, position_of(m))) return false;
  const auto* of_cause = find({missing->source, missing->destination});
  const auto progress = of_cause ? of_cause->number : 0;
  if (!s.has_waited()) s.head = {s.epoch, s.next};
  if (s.awaited != *missing || s.head.hold_until_ms == 0 || rising_number::is_later(progress, s.head.progress)) {
    s.head.hold_until_ms = now + cause_hold_max_ms;
    s.head.progress = progress;
  }
  if (now >= s.head.hold_until_ms) return false;
  await(s, *missing, std::min(s.head.hold_until_ms, m.expires_ms()), now);
  return true;
}

void reliable_receiver::await(in_stream& s, const causal_dep& cause, time_ms until_ms, time_ms now) {
  if (!s.has_waited()) s.head = {s.epoch, s.next};
  wait_on(s, {cause.source, cause.destination});
  if (std::exchange(s.awaited, cause) != cause) {
    s.awaited_since_ms = now;
    s.ask_at = now + cause_patience_min_ms;
  }
  s.wake_at = s.wake_at == 0 ? until_ms : std::min(s.wake_at, until_ms);
  if (s.has_durable_engine) break_cycle(s);
}

/// An outbox may send a message long after its turn, and the message then gets the deps of that later time. Such a dep
/// can name a message whose lasting cause is the waiting message itself, so that streams wait for each other. Lasting
/// causes and the deps of plain engines have the true order. So the dep of a durable sender gives way.
void reliable_receiver::break_cycle(in_stream& s) {
  in_stream* yielding = nullptr;
  auto* at = &s;
  for (std::size_t length = 0; length < causal_deps_max && at && at->waiting_on && at->has_waited(); ++length) {
    if (!yielding && !lasting_cause::in(at->awaited) && pasts_.is_known_as_durable(at->key.source)) yielding = at;
    at = find(*at->waiting_on);
    if (at != &s || !yielding) continue;
    yielding->head.given_way = yielding->awaited;
    stop_waiting(*yielding);
    ready_.push_back(yielding->key);
    return;
  }
}

/// As in_stream::may_release, for a head that has arrived. A peer without wide streams need not send a skip: it has
/// seen every outcome that lies a window before a message that it sends.
bool reliable_receiver::may_release(in_stream& s) const {
  if (s.may_release()) return true;
  if (const auto path = config_.path_to ? config_.path_to(s.sender) : path_state{};
      path.is_linked && !path.takes_wide_streams)
    std::erase_if(s.errors, [&s](const settled_error& e) { return e.seq + stream_window_max <= s.next; });
  return s.may_release();
}

/// Decides what to do with the head of a stream. Registers what it waits for.
reliable_receiver::verdict reliable_receiver::judge(in_stream& s, const envelope& m, time_ms now) {
  s.awaits_window = !may_release(s);
  if (s.awaits_window) {
    if (!s.in_window(s.next)) return verdict::wait; // for the engine
    queue_ack(s, true);                             // it asks for the skip that lets the stream forget its errors
    s.wake_at = s.wake_at == 0 ? now + ask_again_ms : std::min(s.wake_at, now + ask_again_ms);
    return verdict::wait;
  }
  if (m.expires_ms() <= now) return verdict::expired;
  if (winds_down_ && (m.kind == message_kind::tell || m.kind == message_kind::ask)) return verdict::wait;
  for (const auto& d : m.stream->deps) {
    if (d.destination != m.destination || released_here(d, now)) continue;
    if (s.has_waited() && s.head.given_way >= d) continue; // deps ascend, and the earlier ones were passed before
    await(s, d, std::min(d.expires_ms, m.expires_ms()), now);
    return verdict::wait;
  }
  if (s.has_durable_engine && config_.has_come && holds_for_lasting_cause(s, m, now)) return verdict::wait;
  const bool has_room = open_.used() == 0 || open_.has_room(open_share(s), open_cost(m), s.from.established);
  if (!has_room || !pasts_.make_room(m.destination, m.stream->deps, now)) {
    s.stalled = true;
    stalled_.insert({open_share(s), s.key});
    const auto until = now + stall_retry_ms;
    s.wake_at = s.wake_at == 0 ? until : std::min(s.wake_at, until);
    return verdict::stall;
  }
  return verdict::release;
}

/// Releases or expires the head `m`, which has seq `next`. Returns false, with `m` unchanged, if it must wait.
bool reliable_receiver::step(in_stream& s, envelope& m, time_ms now, unicast_effects& out) {
  switch (judge(s, m, now)) {
  case verdict::wait:
    if (s.waiting_on) ask_for_cause(s, now, out);
    return false;
  case verdict::stall:
    return false;
  case verdict::expired:
    skip_head(s, errc::expired, now, out);
    break;
  case verdict::release:
    release(s, std::move(m), now, out);
    break;
  }
  notify(s.key);
  return true;
}

/// Whether a message may be delivered before its mark is durable. An answer may, because a crash ends its request, so
/// that nobody takes a second copy. So may a message of a CAF stream, which later unreliable ones would overtake.
/// Neither must overtake what came before it.
bool reliable_receiver::may_precede_mark(const in_stream& s, const envelope& m) {
  const bool is_answer = m.kind == message_kind::reply || m.kind == message_kind::fault;
  // In place of the middleman, the messages around a CAF stream are reliable, and wait for their marks.
  if (!is_answer && !(config_.orders_across_streams && is_for_stream_end(m))) return false;
  const bool follows_nothing = !is_answer && s.needed_next == 1 && s.old_open.empty();
  // `handled` can release a held message while its caller has not performed all earlier deliveries.
  if (s.state(s.next) == in_state::held || (s.awaits_mark() && !follows_nothing)) return false;
  return std::ranges::none_of(m.stream->deps, [&](const causal_dep& d) {
    const auto* earlier = d.destination == m.destination ? find({d.source, d.destination}) : nullptr;
    return earlier && earlier->awaits_mark();
  });
}

/// An ack that travels alone costs as many signatures as the message that it acknowledges.
ack_urgency reliable_receiver::urgency_of(const in_stream& s, const envelope& m) const {
  const bool follows_urgent = s.urgency == ack_urgency::at_once && s.settled + 1 < s.next;
  if (follows_urgent || open_cost(m) != 1 || !m.stream->deps.empty()) return ack_urgency::at_once;
  const bool is_reply = m.kind == message_kind::reply;
  // A reply stays in its sender's causal past until its ack arrives. So only a caller that has lately sent its next
  // message at once keeps the ack back, as TCP does in an interactive connection.
  if (config_.orders_across_streams)
    return is_reply && s.is_interactive && !s.has_durable_engine ? ack_urgency::with_next_message
                                                                 : ack_urgency::at_once;
  // An answer says more than the ack of its request, and the ack of a session's small chunk only frees memory.
  const bool is_exchange = is_reply || (m.kind == message_kind::ask && !s.has_durable_engine);
  return is_exchange || m.protocol == session_protocol() ? ack_urgency::delayed : ack_urgency::at_once;
}

void reliable_receiver::release(in_stream& s, envelope&& m, time_ms now, unicast_effects& out) {
  assert_that(m.stream->epoch == s.epoch && m.stream->seq == s.next, "a stream releases its messages in order");
  assert_that(s.in_window(s.next), "a stream releases only what fits its window");
  pasts_.absorb(m.destination, m.stream->deps, now);
  if (s.has_durable_engine && config_.has_come)
    if (const auto position = position_of(m); rising_number::is_later(position.number, s.number) &&
                                              follows_in_outbox(s, position) && !missing_lasting_cause(m))
      s.number = position.number;
  s.urgency = urgency_of(s, m);
  if (m.kind == message_kind::reply) s.replied_ms = now;
  const bool waits = !s.has_durable_engine && !may_precede_mark(s, m);
  s.set_state(s.next, waits ? in_state::marking : in_state::delivered);
  s.cost(s.next) = open_.take(open_share(s), open_cost(m), s.from.established) ? open_cost(m) : 0;
  ++s.next;
  ++stats_.open;
  make_dirty(s, now);
  if (!waits) {
    if (!s.has_durable_engine) write_at_ = now; // its ack waits for the mark
    ++stats_.delivered;
    out.emplace_back(unicast_deliver{std::move(m), s.sender});
    return;
  }
  s.needed_next = s.next;
  releasing_.push_back(std::move(m));
  if (releasing_.size() >= config_.batch_max) close_commit(out);
}

/// Releases pending messages as far as possible.
void reliable_receiver::advance(in_stream& s, time_ms now, unicast_effects& out) {
  for (auto it = s.pending.find(s.next); it != s.pending.end(); it = s.pending.find(s.next)) {
    const auto size = it->second.body.size();
    if (!step(s, it->second, now, out)) return;
    s.pending.erase(it);
    unhold(s, size);
  }
}

void reliable_receiver::wait_on(in_stream& s, const stream_key& key) {
  if (s.waiting_on == key) return;
  stop_waiting(s);
  s.waiting_on = key;
  waiters_[key].insert(s.key);
}

void reliable_receiver::stop_waiting(in_stream& s) {
  if (!s.waiting_on) return;
  const auto it = waiters_.find(*s.waiting_on);
  if (it != waiters_.end()) {
    it->second.erase(s.key);
    if (it->second.empty()) waiters_.erase(it);
  }
  s.waiting_on.reset();
}

/// Whether an awaited message has yet to arrive. If its stream has arrived and waits, the cause of that is missing.
bool reliable_receiver::is_missing(const causal_dep& dep) const {
  const auto s = streams_.find({dep.source, dep.destination});
  return s == streams_.end() || !s->second.pending.contains(s->second.next);
}

/// The source may have lost the message in a crash. Then it answers with a skip. A stranger's dep causes no question,
/// because it could make this node dial anybody.
void reliable_receiver::ask_for_cause(in_stream& s, time_ms now, unicast_effects& out) {
  const auto& d = s.awaited;
  if (!s.from.established || d.source == d.destination || lasting_cause::in(d)) return;
  if (now >= s.ask_at) {
    s.ask_at = now + std::clamp(now - s.awaited_since_ms, cause_patience_min_ms, cause_patience_max_ms);
    const unicast_probe question{{{d.source, d.epoch, d.seq, d.expires_ms}}};
    if (is_missing(d)) out.push_back(unicast_transmit_control{d.destination, d.source, encode(question)});
  }
  s.wake_at = s.wake_at == 0 ? s.ask_at : std::min(s.wake_at, s.ask_at);
}

std::vector<missing_cause> reliable_receiver::missing_causes() const {
  std::vector<missing_cause> all;
  for (const auto& [cause, waiting] : waiters_)
    for (const auto& key : waiting)
      if (const auto& s = streams_.at(key); is_missing(s.awaited))
        all.push_back({key.destination, key.source, cause.source, s.awaited_since_ms});
  return all;
}

void reliable_receiver::end_waiting(const identity& engine, time_ms now, unicast_effects& out) {
  std::set<identity> absent;
  for (const auto& [cause, waiting] : waiters_)
    if (cause.destination == engine && is_missing(streams_.at(*waiting.begin()).awaited)) absent.insert(cause.source);
  if (absent.empty()) return;
  // Others still know of these causes, and will name them again until they expire.
  std::erase_if(waived_, [now](const auto& entry) { return entry.second.expires_ms <= now; });
  for (const auto& source : by_destination_.at(engine))
    for (const auto& [seq, m] : streams_.at({source, engine}).pending)
      for (const auto& d : m.stream->deps)
        if (d.destination == engine && absent.contains(d.source) && !lasting_cause::in(d)) {
          auto& last = waived_.try_emplace({d.source, engine}, d).first->second;
          last = std::max(last, d);
        }
  for (const auto& source : absent) {
    pasts_.give_up_order(order_loss::by_operator, source);
    notify({source, engine});
  }
  run_ready(now, out);
}

/// The stream `key` has advanced, so the streams that depend on it are checked again.
void reliable_receiver::notify(const stream_key& key) {
  if (waiters_.empty()) return;
  const auto it = waiters_.find(key);
  if (it == waiters_.end()) return;
  for (const auto& waiter : it->second) {
    if (auto* s = find(waiter)) s->waiting_on.reset();
    ready_.push_back(waiter);
  }
  waiters_.erase(it);
}

void reliable_receiver::run_ready(time_ms now, unicast_effects& out) {
  while (!ready_.empty()) {
    const auto key = ready_.front();
    ready_.pop_front();
    auto* s = find(key);
    if (!s) continue;
    advance(*s, now, out);
    schedule(*s, now);
  }
}

/// There is room again in the share, so its streams that waited for it go on.
void reliable_receiver::unstall(const stream_key& share, time_ms now, unicast_effects& out) {
  for (auto next = stalled_.lower_bound({share, {}}); next != stalled_.end() && next->first == share;
       next = stalled_.lower_bound({share, {}})) {
    auto* s = find(next->second);
    stalled_.erase(next);
    if (!s) continue;
    s->stalled = false;
    advance(*s, now, out);
    run_ready(now, out);
    schedule(*s, now);
    if (s->stalled) break; // still no room in its engine's context: the timer tries again
  }
}

/// Begins a newer epoch of the sender. Messages of the old one that wait are dropped; those that were released go on.
void reliable_receiver::begin_epoch(in_stream& s, std::uint64_t epoch, time_ms now, unicast_effects& out) {
  drop_pending(s, UINT64_MAX, errc::replayed, out);
  stop_waiting(s);
  s.restart(epoch);
  make_dirty(s, now);
  notify(s.key);
}

void reliable_receiver::drop(in_stream& s, std::map<std::uint64_t, envelope>::iterator it, errc why,
                             unicast_effects& out) {
  ++stats_.dropped;
  unhold(s, it->second.body.size());
  out.push_back(unicast_dropped{{s.key.source, s.key.destination, s.epoch, it->first}, why});
  s.pending.erase(it);
}

void reliable_receiver::drop_pending(in_stream& s, std::uint64_t below, errc why, unicast_effects& out) {
  while (!s.pending.empty() && s.pending.begin()->first < below) drop(s, s.pending.begin(), why, out);
}

/// Drops expired messages behind a gap that was never closed. Their slots become free, so that acks do not claim to
/// hold them.
void reliable_receiver::drop_expired(in_stream& s, time_ms now, unicast_effects& out) {
  for (auto it = s.pending.begin(); it != s.pending.end();) {
    const auto at = it++;
    if ((at->first != s.next || s.awaits_window) && at->second.expires_ms() <= now) drop(s, at, errc::expired, out);
  }
  for (const auto& [seq, m] : s.pending)
    s.wake_at = s.wake_at == 0 ? m.expires_ms() : std::min(s.wake_at, m.expires_ms());
}

/// Settles every seq from `next` to `floor` - 1 without a message. Precondition: none of them is pending.
void reliable_receiver::skip_to(in_stream& s, std::uint64_t floor) {
  if (s.settled + 1 == s.next) { // nothing is open, so any distance takes one step
    const auto last = std::min(floor - 1, s.settled + stream_window_max);
    for (auto seq = s.settled + 1; seq <= last; ++seq) s.set_state(seq, in_state::none);
    s.settled = floor - 1;
    s.next = floor;
    return;
  }
  // Slots reach no further than the window. The sender repeats the skip when the open messages are handled.
  floor = std::min(floor, s.settled + stream_window_max + 1);
  while (s.next < floor) {
    s.settle(s.next, errc::none);
    ++s.next;
  }
}

void reliable_receiver::receive_skip(const stream_key& key, const unicast_skip& skip, time_ms now, unicast_effects& out,
                                     const account& from) {
  auto* s = find(key);
  if (skip.epoch == 0 || is_from_future(skip.epoch, s, now)) return;
  if (!s) s = open(key, skip.epoch, from);
  if (!s || skip.epoch < s->epoch) return;
  if (skip.epoch > s->epoch) begin_epoch(*s, skip.epoch, now, out);
  retain(*s, now, now);
  s->began = true;
  std::erase_if(s->errors, [&skip](const settled_error& e) { return e.seq < skip.floor; });
  if (skip.floor > s->next) {
    drop_pending(*s, skip.floor, errc::timed_out, out);
    stop_waiting(*s);
    skip_to(*s, skip.floor);
    s->needed_next = s->next;
    s->highest = std::max(s->highest, s->next - 1);
    make_dirty(*s, now);
    notify(key);
  }
  advance(*s, now, out);
  run_ready(now, out);
  queue_ack(*s, true);
  schedule(*s, now);
}

void reliable_receiver::audit(time_ms now) const {
  if (!is_audit_due(streams_.size() + stats_.pending + stats_.open)) return;
  std::size_t held = 0, held_charge = 0, open = 0, open_charge = 0, waiting = 0, indexed = 0;
  for (const auto& [key, s] : streams_) {
    assert_that(s.settled < s.next && s.next - s.settled <= stream_window_max + 1,
                "what a stream has released and not settled fits its window");
    for (auto seq = s.settled + 1; seq < s.next; ++seq) {
      const auto state = s.state(seq);
      if (state == in_state::settled) continue;
      assert_that(state == in_state::marking || state == in_state::delivered, "a released message has a slot");
      ++open;
      open_charge += s.cost(seq);
    }
    open += s.old_open.size();
    for (const auto& [message, cost] : s.old_open) open_charge += cost;
    held += s.pending.size();
    for (const auto& [seq, m] : s.pending) {
      assert_that(seq >= s.next && m.stream->epoch == s.epoch, "a held message can still get its turn");
      held_charge += held_cost(config_, m.body.size());
    }
    for (const auto due : {s.ack_at, s.wake_at, s.resume_at})
      assert_that(s.is_woken_by(due, now), "a receiving stream wakes for its ack and for its head");
    assert_that(!s.ack_awaits_message || s.ack_at != 0, "an ack that waits for a message has a timer");
    if (!s.waiting_on) continue;
    ++waiting;
    const auto others = waiters_.find(*s.waiting_on);
    assert_that(others != waiters_.end() && others->second.contains(key),
                "a stream hears when its dependency advances");
  }
  assert_that(held == stats_.pending && held_charge == held_.used(), "held messages are charged to their senders");
  assert_that(open == stats_.open && open_charge == open_.used(), "released messages are charged until they settle");
  for (const auto& [key, others] : waiters_) waiting -= others.size();
  assert_that(waiting == 0, "a stream waits for one other at most");
  for (const auto& [destination, sources] : by_destination_) indexed += sources.size();
  assert_that(indexed == streams_.size() && places_.used() == streams_.size(),
              "each receiving stream is indexed and charged once");
}

} // namespace hanse::internal
