#include "hanse/protocols/unicast/reliable_unicast.hpp"

#include "hanse/protocols/unicast/internal/reliable_receiver.hpp"
#include "hanse/protocols/unicast/internal/reliable_sender.hpp"

#include <algorithm>

// A lasting cause travels as a dep whose seq is 2^63 - 1. In place of the epoch, it has the number of a message in a
// durable engine's outbox. A durable receiver refuses a message with `cancelled` while its mark for the cause's source
// is below that number, and the sender repeats the message.
//
// The sibling word 16 asks the source or the destination of causes how far they are settled, and the word 17 answers.
// Both are unreliable, and their payload is `[[[source, destination, number], …]]`.
//
// The limit behind the reason `crowd` counts all unacknowledged messages from one sender to one receiver as one cause.
// If both engines are durable, those messages count as two causes. So five durable engines that all keep calling each
// other reach the limit: they form 20 pairs of sender and receiver, which count as 40 causes. When a message has too
// many causes, the node gives priority to the causes that have the same receiver as the message.
//
// The count for `plain_engine` can be too high. Suppose that Alice sends a deposit to the bank and tells Bob, who tells
// Carol. Alice and Bob are durable, but Carol is not. Bob cannot see whether Alice has had to resend the deposit. So
// Bob's node increments the metric if the deposit is still unacknowledged after 3 s, even if the messages are then
// handled in order.

namespace hanse {

class reliable_unicast::impl {
public:
  impl(random_source& random, const reliable_config& c)
      : config(c), pasts(config), sender(config, random, pasts, stats), receiver(config, pasts, stats) {}

  /// Returns all that an engine here may follow from.
  std::vector<causal_dep> past_of(const identity& engine, time_ms now) {
    std::vector<causal_dep> past;
    if (!pasts.add_shared(engine, now, past)) pasts.give_up_order(internal::order_loss::crowd, engine);
    if (const auto* e = pasts.find(engine)) std::ranges::copy(e->past.all(), std::back_inserter(past));
    return past;
  }

  const reliable_config config;
  reliable_stats stats;
  internal::engine_pasts pasts;
  internal::reliable_sender sender;
  internal::reliable_receiver receiver;
};

reliable_unicast::reliable_unicast(random_source& random, const reliable_config& config)
    : impl_(std::make_unique<impl>(random, config)) {}
reliable_unicast::~reliable_unicast() = default;
reliable_unicast::reliable_unicast(reliable_unicast&&) noexcept = default;
reliable_unicast& reliable_unicast::operator=(reliable_unicast&&) noexcept = default;

expected<unit> reliable_unicast::restore(byte_view key, byte_view value) {
  return impl_->receiver.restore(key, value);
}

expected<unit> reliable_unicast::send(envelope message, time_ms now, unicast_effects& out, const account& asker,
                                      const account& host) {
  impl_->receiver.share_ack({message.destination, message.source}, now);
  return impl_->sender.send(std::move(message), now, out, asker.node ? asker : host, static_cast<bool>(asker.node));
}

std::uint32_t reliable_unicast::ttl_for(const envelope& message, time_ms now) {
  return impl_->sender.ttl_for(message, now);
}

void reliable_unicast::destination_reachable(const identity& destination, time_ms now, unicast_effects& out,
                                             bool repeats_all) {
  impl_->sender.reachable(destination, now, out, repeats_all);
}

void reliable_unicast::destination_moved(const identity& destination, time_ms now, unicast_effects& out) {
  impl_->sender.moved(destination, now, out);
}

void reliable_unicast::durable_destination_moved(const identity& destination, time_ms now, unicast_effects& out) {
  impl_->sender.reachable(destination, now, out, true);
}

void reliable_unicast::host_durable(const identity& engine, const std::vector<key_value_write>& streams, time_ms now,
                                    unicast_effects& out) {
  impl_->receiver.host_durable(engine, streams, now, out);
}

void reliable_unicast::release_durable(const identity& engine, time_ms now, unicast_effects& out) {
  impl_->receiver.release_durable(engine, now, out);
}

bool reliable_unicast::is_under_way(const envelope& m) const {
  return impl_->sender.find({m.source, m.destination}, m.id) != nullptr;
}

std::vector<std::shared_ptr<const envelope>> reliable_unicast::under_way() const {
  return impl_->sender.under_way();
}

std::vector<std::shared_ptr<const envelope>> reliable_unicast::last_under_way(const stream_filter& is_meant) const {
  return impl_->sender.last_under_way(is_meant);
}

void reliable_unicast::give_up(const identity& source, const identity& destination, message_id id, const error& why,
                               time_ms now, unicast_effects& out) {
  impl_->sender.give_up({source, destination}, id, why, now, out);
}

expected<unit> reliable_unicast::receive(envelope message, time_ms now, unicast_effects& out, const account& from) {
  const auto& only = impl_->config.only_dependencies_from;
  if (from.node && (only ? from.node != only : !from.established) && message.stream) {
    const auto is_for_other = [&](const auto& d) { return d.destination != message.destination; };
    if (std::erase_if(message.stream->deps, is_for_other) != 0 && !only) // with `only`, the operator has chosen this
      impl_->pasts.give_up_order(internal::order_loss::stranger, from.node);
  }
  return impl_->receiver.receive(std::move(message), now, out, from);
}

expected<unit> reliable_unicast::refuse(const envelope& message, errc why, time_ms now, unicast_effects& out,
                                        const account& from) {
  return impl_->receiver.refuse(message, why, now, out, from);
}

void reliable_unicast::persisted(std::uint64_t token, time_ms now, unicast_effects& out) {
  impl_->receiver.persisted(token, now, out);
}

void reliable_unicast::handled(const stream_ref& message, errc result, time_ms now, unicast_effects& out) {
  impl_->receiver.handled(message, result, now, out);
}

expected<unit> reliable_unicast::receive_control(const identity& source, const identity& destination, byte_view body,
                                                 time_ms now, unicast_effects& out, const account& from) {
  HANSE_TRY(auto control, decode_unicast_control(body));
  auto& m = *impl_;
  if (auto* ack = std::get_if<unicast_ack>(&control)) {
    m.sender.receive_ack({destination, source}, std::move(*ack), now, out);
  } else if (const auto* skip = std::get_if<unicast_skip>(&control)) {
    m.receiver.receive_skip({source, destination}, *skip, now, out, from);
  } else if (const auto* probe = std::get_if<unicast_probe>(&control)) {
    const auto answer = m.receiver.answer(destination, *probe);
    if (!answer.marks.empty()) out.push_back(unicast_transmit_control{destination, source, encode(answer)});
    // An engine that asks about the asked one's own message waits for it.
    if (const auto& awaited = probe->marks.front(); awaited.source == destination && source != destination)
      m.sender.disown({destination, source}, awaited, now, out);
  } else if (const auto* settled = std::get_if<unicast_settled>(&control)) {
    if (m.pasts.settled(destination, source, settled->marks))
      if (auto* e = m.pasts.find(destination)) m.sender.unblock(*e, now, out);
  }
  return ok();
}

void reliable_unicast::engine_removed(const identity& engine, time_ms now, unicast_effects& out) {
  impl_->receiver.engine_removed(engine, now, out);
  impl_->sender.engine_removed(engine, out);
}

void reliable_unicast::wind_down() {
  impl_->receiver.wind_down();
}

void reliable_unicast::flush(time_ms now, unicast_effects& out) {
  impl_->receiver.flush(now, out);
  impl_->receiver.audit(now);
  impl_->sender.audit(now);
}

void reliable_unicast::tick(time_ms now, unicast_effects& out) {
  auto& m = *impl_;
  while (auto* e = m.pasts.tick(now, out)) m.sender.unblock(*e, now, out);
  m.sender.tick(now, out);
  m.receiver.tick(now, out);
  m.receiver.flush(now, out);
}

std::optional<time_ms> reliable_unicast::next_timer() const {
  std::optional<time_ms> when;
  for (const auto& t : {impl_->pasts.next_timer(), impl_->sender.next_timer(), impl_->receiver.next_timer()})
    if (t) when = when ? std::min(*when, *t) : *t;
  return when;
}

bool reliable_unicast::pass_context(const identity& from, const identity& to, time_ms now) {
  auto& m = *impl_;
  if (!m.pasts.has_any_past()) return true;
  const auto past = m.past_of(from, now);
  for (const auto& d : past)
    if (d.destination == to && d.expires_ms > now && !m.receiver.is_delivered(d)) return false;
  if (!m.pasts.make_room(to, past, now)) return false;
  m.pasts.absorb(to, past, now);
  return true;
}

void reliable_unicast::note_hop(const identity& from, const identity& to, time_ms now) {
  auto& m = *impl_;
  if (!m.pasts.has_any_past() || !m.config.orders_across_streams) return;
  const auto past = m.past_of(from, now);
  if (m.pasts.make_room(to, past, now))
    m.pasts.absorb(to, past, now);
  else
    m.pasts.give_up_order(internal::order_loss::crowd, to);
}

void reliable_unicast::add_mouthpiece(const identity& engine) {
  impl_->pasts.add_mouthpiece(engine);
}

void reliable_unicast::share_pasts() {
  impl_->pasts.share_all();
}

std::vector<internal::missing_cause> reliable_unicast::missing_causes() const {
  constexpr std::size_t listed_max = 16; // of each side
  std::vector<internal::missing_cause> all;
  for (auto side : {impl_->receiver.missing_causes(), impl_->sender.missing_causes()}) {
    std::ranges::sort(side, {}, [](const auto& m) { return std::tie(m.since_ms, m.engine, m.waiter, m.cause_from); });
    side.resize(std::min(side.size(), listed_max));
    std::ranges::copy(side, std::back_inserter(all));
  }
  return all;
}

void reliable_unicast::end_waiting(const identity& engine, time_ms now, unicast_effects& out) {
  impl_->receiver.end_waiting(engine, now, out);
}

reliable_stats reliable_unicast::stats() const {
  auto s = impl_->stats;
  s.probes_sent = impl_->pasts.probes_sent();
  return s;
}

} // namespace hanse
