// What the router does for its reliable streams (protocols/unicast/reliable_unicast.hpp), and what waits behind them.
#include "hanse/transport/router/internal/steps.hpp"

namespace hanse::internal::streaming {

constexpr std::size_t large_copy_bytes = 4096; ///< from this size on, only one copy of a message waits for a route

static void transmit(router_parts& r, const unicast_transmit& copy) {
  const auto& m = *copy.message;
  const auto is_copy = [&m](const unrouted_message& held) { return held.message.id == m.id; };
  if (!copy.again || m.body.size() < large_copy_bytes || std::ranges::none_of(r.waiting.unrouted(), is_copy))
    sending::resolve(r, envelope{m}, r.now());
}

static void transmit(router_parts& r, unicast_transmit_control& control) {
  auto p = note_to(control.source, control.destination, unicast_protocol(), shared_bytes{std::move(control.body)});
  if (r.slow_streams.contains({control.source, control.destination})) p.message.transport.security = security_kind::any;
  p.message.transport.patient = true; // it may wait behind a long frame
  sending::send(r, std::move(p));
}

static void persist(router_parts& r, unicast_persist& write) {
  if (!r.known.options().has_disk) { // the streams are in the middle of an input, so they hear of it in `finish`
    r.unwritten = write.token;
    return;
  }
  std::vector<record> records;
  records.reserve(write.writes.size());
  for (auto& w : write.writes)
    records.push_back({std::string{unicast_table}, std::move(w.key), std::move(w.value).value_or(bytes{})});
  save(r, std::move(records),
       [&r, token = write.token] { with_streams(r, [&](auto& fx) { r.streams.persisted(token, r.now(), fx); }); });
}

static void confirm(router_parts& r, message_id id) {
  r.stop.delivered(id, r.now());
  const auto* request = r.requests.confirmed(id);
  if (!request || !request->acknowledgement) return; // an ask waits for its answer
  answer done;
  done.acknowledged = true;
  outcomes::settle(r, id, std::move(done));
}

static void fail(router_parts& r, const unicast_failed& lost) {
  r.scope.drop(lost.why);
  // Any other error is the receiver's verdict, so the message has arrived.
  const bool is_lost = lost.why == errc::timed_out || lost.why == errc::in_doubt || lost.why == errc::expired ||
                       lost.why == errc::engine_down;
  is_lost ? r.stop.failed(lost.id) : r.stop.delivered(lost.id, r.now());
  const auto* request = r.requests.get(lost.id);
  if (request && lost.is_early && request->copies > 0) r.connections.withdraw(request->handed_to, lost.id);
  if (lost.why.code != errc::timed_out) return outcomes::settle(r, lost.id, failed(0, fault_of(lost.why)));
  // Otherwise, only the acknowledgement may be lost, and an answer may still come.
  if (request && (lost.is_early || request->acknowledgement || request->expires_ms <= r.now()))
    outcomes::settle_unheard(r, lost.id, lost.why);
}

void perform(router_parts& r, unicast_effects&& effects) {
  for (auto& effect : effects) {
    if (const auto* copy = std::get_if<unicast_transmit>(&effect)) {
      transmit(r, *copy);
    } else if (auto* control = std::get_if<unicast_transmit_control>(&effect)) {
      transmit(r, *control);
    } else if (auto* write = std::get_if<unicast_persist>(&effect)) {
      persist(r, *write);
    } else if (auto* deliver = std::get_if<unicast_deliver>(&effect)) {
      auto& m = deliver->message;
      const stream_ref ref{m.source, m.destination, m.stream->epoch, m.stream->seq};
      receiving::dispatch(r, inbound{std::move(m), nullptr, ref, deliver->node});
    } else if (const auto* confirmed = std::get_if<unicast_confirmed>(&effect)) {
      confirm(r, confirmed->id);
    } else if (const auto* lost = std::get_if<unicast_failed>(&effect)) {
      fail(r, *lost);
    } else {
      r.scope.drop(std::get<unicast_dropped>(effect).why);
    }
  }
}

void handled(router_parts& r, const stream_ref& delivery, errc result) {
  with_streams(r, [&](auto& fx) { r.streams.handled(delivery, result, r.now(), fx); });
}

bool release_unwritten(router_parts& r) {
  if (r.unwritten == 0) return false;
  with_streams(r, [&](auto& fx) { r.streams.persisted(std::exchange(r.unwritten, 0), r.now(), fx); });
  return true;
}

/// Remembers streams that need no encryption. Their control messages may travel the same ways as their messages.
void note_stream(router_parts& r, const identity& here, const envelope& e) {
  if (e.transport.security != security_kind::any) return;
  if (r.slow_streams.size() >= slow_streams_max) r.slow_streams.clear();
  r.slow_streams.insert({here, here == e.source ? e.destination : e.source});
}

void after_streams(router_parts& r, const reliable_unicast::stream_filter& is_meant, std::function<void()> then) {
  if (r.waiting.lacks_first_ids()) // these messages are in no stream yet, so look again when they are
    then = [&r, is_meant, later = std::move(then)] { after_streams(r, is_meant, later); };
  r.waiting.hold_behind(r.streams.last_under_way(is_meant), std::move(then), r.now());
}

bool release_followers(router_parts& r) {
  const auto progress_to = [&r](const identity& destination) { return last_activity_ms(r, destination); };
  const auto due = r.waiting.take_followers(r.streams, r.now(), progress_to);
  for (const auto& then : due) then();
  return !due.empty();
}

} // namespace hanse::internal::streaming
