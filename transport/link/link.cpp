// The receiving half of the link machine, and how a link ends. Sending is in link_sending.cpp.
#include "hanse/transport/link/link.hpp"

#include "hanse/transport/link/link_backlog.hpp"

#include <algorithm>

namespace hanse {

namespace {

// How much plaintext is read into one allocation before frames are cut.
constexpr std::size_t read_chunk = 64 * 1024;
// Room per read of the session: one record at most.
constexpr std::size_t read_max = 16 * 1024;
// A longer round trip measures nothing. The machine has probably slept, and the peer's clock would seem to be wrong.
constexpr time_ms sample_span_max_ms = clock_skew_max_ms / 2;

} // namespace

link::link(link_role role, std::unique_ptr<secure_session> session, link_config config, random_source& random)
    : role_(role), session_(std::move(session)), config_(std::move(config)), ping_seed_(random.next_u64()) {}

void link::start(time_ms now, link_effects& fx) {
  if (state_ != link_state::idle) return;
  now_ = started_ = last_input_ = last_ping_ = last_written_ = now;
  state_ = link_state::handshake;
  const auto before = fx.output.size();
  if (auto begun = session_->start(fx.output); !begun) end(begun.error(), fx);
  account(before, fx);
}

void link::received(byte_view data, time_ms now, link_effects& fx) {
  if (state_ == link_state::idle || state_ == link_state::closed) return;
  now_ = now;
  const auto before = fx.output.size();
  metrics_.bytes_in += data.size();
  while (pump(data, fx)) {
  }
  if (state_ != link_state::closed) encrypt_pending(fx);
  note_partial();
  account(before, fx);
  metrics_.update_rate(now);
}

// Reads plaintext until the input is used up or read_chunk is reached, then cuts frames. Returns whether to go on.
bool link::pump(byte_view& data, link_effects& fx) {
  std::size_t gathered = 0;
  bool more = true, was_full = false;
  while (more && gathered < read_chunk) {
    // The buffer is one byte larger than the input. If it fills up, the session may hold more, so the next is large.
    const auto room = reader_.prepare(was_full ? read_max : std::min(data.size() + 1, read_max));
    const bool was_open = session_->state() == session_state::established;
    const auto count = session_->receive(data, room, fx.output);
    if (!count) {
      // Until the link is up, a dialer's TLS state does not tell whether the peer has refused its certificate.
      const bool refused = state_ == link_state::handshake && count.code() == errc::link_closed;
      on_frames(fx); // earlier frames still count: a bye says more than a broken channel
      end(refused ? error{errc::handshake_failed, count.error().detail} : count.error(), fx);
      return false;
    }
    if (!was_open && session_->state() == session_state::established) on_established(fx);
    if (state_ == link_state::closed) return false;
    reader_.commit(*count);
    gathered += *count;
    was_full = *count == room.size();
    more = *count > 0 || !data.empty();
    if (*count > 0) last_input_ = now_;
    if (state_ == link_state::handshake && *count > 0) break; // apply the first frame's limit before reading more
  }
  on_frames(fx);
  return more && state_ != link_state::closed;
}

void link::on_established(link_effects& fx) {
  const identity& who = session_->peer();
  if (who == config_.self) return refuse({errc::wrong_peer, "this node itself"}, fx);
  if (config_.expected_peer && *config_.expected_peer != who)
    return refuse({errc::wrong_peer, "found " + to_string(who)}, fx);
  put(frame_kind::hello, encode(config_.ours), fx);
}

void link::on_frames(link_effects& fx) {
  while (state_ != link_state::closed) {
    const auto f = reader_.next();
    if (!f) return refuse(f.error(), fx);
    if (!*f) return;
    partial_since_.reset();
    on_frame(**f, fx);
  }
}

void link::on_frame(const frame_view& f, link_effects& fx) {
  if (state_ == link_state::handshake) return on_first_frame(f, fx);
  switch (f.kind) {
  case frame_kind::hello:
    return refuse({errc::bad_value, "second hello"}, fx);
  case frame_kind::data:
    return on_payload(f.payload, fx.data, fx);
  case frame_kind::adverts:
    return on_payload(f.payload, fx.adverts, fx);
  case frame_kind::ping:
    return on_ping(f.payload, fx);
  case frame_kind::pong:
    return on_pong(f.payload, fx);
  case frame_kind::bye:
    return on_bye(f.payload, fx);
  }
}

void link::on_first_frame(const frame_view& f, link_effects& fx) {
  if (f.kind == frame_kind::hello) return on_hello(f.payload, fx);
  if (f.kind == frame_kind::bye) return on_bye(f.payload, fx);
  refuse({errc::unauthenticated, "frame before hello"}, fx);
}

void link::on_hello(byte_view payload, link_effects& fx) {
  auto theirs = decode_hello(payload);
  if (!theirs) return refuse(theirs.error(), fx);
  auto spoken = agree_on_link(config_.ours, *theirs);
  if (!spoken) return refuse(spoken.error(), fx);
  state_ = link_state::up;
  const auto both_speak = [&](const protocol_id& p) {
    return negotiate(config_.ours.protocols, theirs->protocols, p.name).has_value();
  };
  if (both_speak(whole_batches_protocol))
    batches_ = both_speak(blake3_protocol) ? batch_form::blake3_whole : batch_form::whole;
  reader_.set_limit(frame_size_max);
  fx.up = link_up{session_->peer(), *std::move(theirs), *std::move(spoken)};
  config_.ours = {}; // frees memory that is not needed any more
  send_ping(fx);
}

void link::on_payload(byte_view payload, std::vector<shared_bytes>& into, link_effects& fx) {
  if (payload.empty()) return refuse({errc::bad_value, "empty frame"}, fx);
  latest_ = traffic::messages;
  into.push_back(reader_.share(payload));
}

void link::on_ping(byte_view payload, link_effects& fx) {
  if (payload.size() != sizeof(ping_bytes)) return refuse({errc::bad_value, "ping"}, fx);
  fx.has_last_message |= decode_ping(payload) == internal::last_message_ping;
  if (decode_ping(payload) == internal::frame_report_ping) fx.receipts.push_back(internal::frame_report_receipt);
  // Until the first pong, the age of the link bounds the error. So even the first messages do not expire by a wrong
  // clock.
  if (!metrics_.clock_ahead_ms && now_ - started_ <= sample_span_max_ms)
    metrics_.sample_clock(decode_ping(payload) >> ping_random_bits, started_, now_);
  // A peer that sends pings but does not read gets no answers, because they would pile up here.
  if (state_ != link_state::up || pending() >= config_.pending_max) return;
  latest_ = traffic::their_pings;
  auto pong = to_bytes(payload);
  append(pong, encode_ping(now_));
  put(frame_kind::pong, pong, fx);
}

void link::on_pong(byte_view payload, link_effects& fx) {
  if (payload.size() != 2 * sizeof(ping_bytes)) return;
  const auto ping = payload.first(sizeof(ping_bytes));
  if (!ping_out_ || !equal(ping, *ping_out_)) return fx.receipts.push_back(decode_ping(ping));
  ping_out_.reset();
  latest_ = traffic::own_pings;
  if (now_ - last_ping_ > sample_span_max_ms) return;
  metrics_.sample_rtt(now_ - last_ping_);
  metrics_.sample_clock(decode_ping(payload.last(sizeof(ping_bytes))), last_ping_, now_);
  metrics_.sample_loss(false);
}

void link::on_bye(byte_view payload, link_effects& fx) {
  auto theirs = decode_bye(payload);
  if (!theirs) return refuse(theirs.error(), fx);
  if (state_ == link_state::draining) {
    session_->shutdown(fx.output);
    return end(drain_why_, fx);
  }
  const error why{theirs->code, "peer: " + theirs->text};
  refuse({errc::link_closed, "bye"}, fx);
  if (fx.closed) fx.closed = why;
}

// Sends bye with the reason, closes the channel, and ends the link.
void link::refuse(const error& why, link_effects& fx) {
  if (state_ == link_state::closed) return;
  if (session_->state() == session_state::established) {
    if (state_ != link_state::draining) put(frame_kind::bye, encode_bye(why), fx);
    if (state_ == link_state::closed) return;
    encrypt_pending(fx);
  }
  if (state_ == link_state::closed) return;
  session_->shutdown(fx.output);
  end(why, fx);
}

void link::end(const error& why, link_effects& fx) {
  if (state_ == link_state::closed) return;
  state_ = link_state::closed;
  plain_ = bytes{};
  fx.closed = why;
}

void link::close(const error& why, link_effects& fx) {
  if (state_ == link_state::idle || state_ == link_state::closed) return end(why, fx);
  const auto before = fx.output.size();
  refuse(why, fx);
  account(before, fx);
}

void link::finish(const error& why, time_ms now, link_effects& fx) {
  if (state_ == link_state::draining) return;
  if (state_ != link_state::up) return close(why, fx);
  now_ = now;
  const auto before = fx.output.size();
  put(frame_kind::bye, encode_bye(why), fx);
  encrypt_pending(fx);
  if (state_ == link_state::up) {
    state_ = link_state::draining;
    drain_until_ = now + config_.drain_ms;
    drain_why_ = why;
  }
  account(before, fx);
}

void link::disconnected(const error& why, link_effects& fx) {
  end(state_ == link_state::draining ? drain_why_ : why, fx);
}

void link::set_reading(bool reading, time_ms now) {
  if (reading == reading_) return;
  reading_ = reading;
  now_ = now;
  ping_out_.reset(); // this node delays the answer, so it does not measure the path
  if (!reading) return;
  last_input_ = now;
  if (partial_since_) partial_since_ = now;
}

void link::note_partial() {
  if (reader_.buffered() == 0 && !session_->partial()) return partial_since_.reset();
  if (partial_since_ && metrics_.bytes_in < partial_bytes_in_ + config_.frame_step) return;
  if (partial_since_) last_input_ = frame_step_ms_ = now_;
  partial_since_ = now_;
  partial_bytes_in_ = metrics_.bytes_in;
}

/// The peer's pings wait behind its long frame, and so it gets no pongs. It has to hear from this side all the same.
/// If the frame stands still, the peer's TCP may be backing off on a busy line. A peer that stops then needs frequent
/// reports, or it would take that line for a cut one.
time_ms link::sign_of_life_at() const noexcept {
  if (!partial_since_ || !reading_) return UINT64_MAX;
  return std::min(last_output_ + config_.ping_ms,
                  std::max(last_output_, *partial_since_) + internal::stalled_frame_report_ms);
}

/// Only one side should send pings on a quiet link. So the accepting side begins a fifth later, and a side that gets
/// pings waits for the next one. All quiet links of a node are due at the same moments, which wakes the node only once.
time_ms link::ping_at() const noexcept {
  const auto period = config_.ping_ms;
  const auto after = [&](time_ms silence) {
    return std::min(std::max(last_input_, last_ping_) + silence, last_ping_ + config_.measure_ms);
  };
  if (latest_ == traffic::messages) return after(role_ == link_role::dialer ? period : period + period / 5);
  const auto at = after(latest_ == traffic::own_pings ? period : std::min(period * 12 / 5, config_.dead_ms * 4 / 5));
  const auto early = (at + std::hash<identity>{}(config_.self) % period) % period;
  return at > last_ping_ + early ? at - early : at;
}

// The reason why the link must end now, if there is one.
std::optional<error> link::overdue() const {
  if (state_ == link_state::handshake && now_ >= started_ + config_.handshake_ms)
    return error{errc::timed_out, "handshake"};
  if (state_ != link_state::up) return std::nullopt;
  if (reading_ && partial_since_ && now_ >= *partial_since_ + config_.frame_ms)
    return error{errc::timed_out, "frame not completed"};
  if (reading_ && now_ >= last_input_ + config_.dead_ms) return error{errc::timed_out, "no sign of life"};
  if (unwritten_ > 0 && now_ >= last_written_ + config_.stall_ms)
    return error{errc::timed_out, "the peer does not read"};
  return std::nullopt;
}

void link::tick(time_ms now, link_effects& fx) {
  if (state_ == link_state::idle || state_ == link_state::closed) return;
  now_ = now;
  const auto before = fx.output.size();
  metrics_.update_rate(now);
  if (const auto why = overdue()) {
    refuse(*why, fx);
  } else if (state_ == link_state::draining && now >= next_timer()) {
    session_->shutdown(fx.output);
    end(drain_why_, fx);
  } else if (state_ == link_state::up && now >= ping_at()) {
    send_ping(fx);
    encrypt_pending(fx);
    plain_ = bytes{}; // an idle link frees its buffer
  } else if (state_ == link_state::up && now >= sign_of_life_at()) {
    // Its late answer measures nothing, and does not count as lost.
    put(frame_kind::ping, encode_ping(internal::frame_report_ping), fx);
    encrypt_pending(fx);
  }
  account(before, fx);
}

time_ms link::next_timer() const noexcept {
  switch (state_) {
  case link_state::handshake:
    return started_ + config_.handshake_ms;
  case link_state::draining:
    if (drain_why_ != errc::cancelled || unwritten_ > 0) return drain_until_;
    return std::min(drain_until_,
                    std::max(last_input_, last_written_) + internal::stop_silence_ms + 4 * metrics_.rtt_us / 1000);
  case link_state::up:
    break;
  default:
    return UINT64_MAX;
  }
  time_ms at = std::min(ping_at(), sign_of_life_at());
  if (reading_) at = std::min(at, last_input_ + config_.dead_ms);
  if (reading_ && partial_since_) at = std::min(at, *partial_since_ + config_.frame_ms);
  if (unwritten_ > 0) at = std::min(at, last_written_ + config_.stall_ms);
  return at;
}

} // namespace hanse
