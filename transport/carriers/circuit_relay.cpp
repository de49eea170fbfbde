#include "hanse/transport/carriers/circuit_relay.hpp"

#include <bit>
#include <cassert>

namespace hanse::internal {

namespace {

constexpr std::size_t circuit_message_cost = 128; // bytes that a message counts besides its data
constexpr std::size_t circuit_piece_min = 1024;
constexpr std::uint64_t pieces_per_second = 8; // for each sender at least, so that a slow link sees signs of life
constexpr std::uint64_t ack_step_min = 4096;   // smaller steps are not passed on, so that acks cannot flood an end
constexpr std::uint64_t rate_lead_us = 50'000; // how far sending may be ahead of a rate; smaller: late timers cost rate

/// Returns the first time at which something may be sent.
time_ms due_ms(std::uint64_t paid_at_us) {
  return (paid_at_us - std::min(paid_at_us, rate_lead_us) + 999) / 1000;
}

void pay(std::uint64_t& paid_at_us, std::size_t size, std::uint64_t rate, time_ms now) {
  paid_at_us = std::max(paid_at_us, 1000 * now) + 1'000'000 * (size + circuit_message_cost) / rate;
}

/// Returns the head of a message to the receiver of one direction.
circuit_message along(const circuit_direction& id) {
  return {true, id.from, id.number};
}

} // namespace

circuit_relay::circuit_relay(const circuit_rates& rates, std::size_t memory_bytes) : rates_(rates) {
  assert(rates.per_node > 0 && rates.in_all > 0);
  if (memory_bytes == 0) return;
  const std::size_t places = memory_bytes / 2 / (2 * circuit_window_min); // few circuits fill both of their windows
  places_ = quota<>{std::min(relayed_circuits_max, places), relayed_circuits_per_node_max};
  grants_ = quota<>{std::min(relayed_grants_max, memory_bytes / 8)};
}

expected<unit> circuit_relay::open(const circuit_direction& id, bool is_established, time_ms now, messages& out) {
  assert(id.from != id.to);
  if (directions_.contains(id)) return error{errc::already_exists, "a circuit has this number"};
  if (opens_.take_for({id.from, is_established}, now) != 0) return error{errc::rate_limited, "too many new circuits"};
  const auto first = directions_.lower_bound({id.from, id.to, 0}),
             last = directions_.upper_bound({id.from, id.to, UINT64_MAX});
  if (static_cast<std::size_t>(std::distance(first, last)) >= relayed_circuits_per_pair_max)
    end(circuit_direction{first->first}, {errc::table_full, "too many circuits between these two nodes"}, out);
  if (!places_.take(id.from, 1, is_established)) return error{errc::table_full, "the relay has too many circuits"};
  directions_[id].is_of_opener = true;
  directions_[id].is_established = directions_[id.reversed()].is_established = is_established;
  ++senders_[id.from].directions;
  ++senders_[id.to].directions;
  return ok();
}

bool circuit_relay::start(const circuit_direction& id) {
  const auto found = directions_.find(id);
  if (found == directions_.end() || found->second.is_started) return false;
  for (const auto& each : {id, id.reversed()}) {
    auto& l = directions_.at(each);
    l.is_started = true;
    if (l.waiting() > 0) set_ready(each);
  }
  return true;
}

expected<unit> circuit_relay::take(const identity& from, const circuit_message& m, messages& out) {
  const circuit_direction id{from, m.other, m.number};
  const auto found = directions_.find(id);
  if (found == directions_.end() || found->second.closes) return ok();
  if (m.what == circuit_message::kind::close) {
    close(id, m.reason(), out);
    return ok();
  }
  if (directions_.at(id.reversed()).closes) return ok(); // nobody listens any more
  if (m.what == circuit_message::kind::data ? take_data(id, found->second, m) : take_ack(id.reversed(), m, out))
    return ok();
  const error why{errc::bad_value, "a message of the circuit is missing, or beyond its window"};
  end(id, why, out);
  return why;
}

bool circuit_relay::take_data(const circuit_direction& id, direction_state& l, const circuit_message& m) {
  const auto received = l.sent + l.waiting();
  if (m.value != received || received + m.data.size() > l.told.taken + l.told.granted) return false;
  if (l.is_started && l.waiting() == 0 && !m.data.empty()) set_ready(id);
  append(l.queue, m.data);
  return true;
}

/// Passes on an ack for the data of this direction, with no larger a window than the relay can hold.
bool circuit_relay::take_ack(const circuit_direction& id, const circuit_message& m, messages& out) {
  auto& l = directions_.at(id);
  const auto ack = m.ack();
  if (!ack || ack->taken > l.sent) return false;
  auto next = l.told;
  if (ack->taken >= next.taken + ack_step_min) next.taken = ack->taken;
  next.wanted = std::max(next.wanted, std::bit_floor(std::min(ack->wanted, circuit_window_max)));
  const auto granted = std::bit_floor(std::min(ack->granted, circuit_window_max));
  if (granted > next.granted && grants_.take(id.from, granted - next.granted, l.is_established)) next.granted = granted;
  if (next.taken == l.told.taken && next.wanted == l.told.wanted && next.granted == l.told.granted) return true;
  l.told = next;
  out.push_back({id.from, along(id.reversed()).encoded_with(next)});
  return true;
}

/// The sender of this direction has left. The other end learns that after the data that still waits.
void circuit_relay::close(const circuit_direction& id, const error& why, messages& out) {
  auto& l = directions_.at(id);
  auto& back = directions_.at(id.reversed());
  if (l.is_started && l.waiting() > 0 && !back.closes) {
    l.closes = why;
    set_idle(id.reversed());
    back.queue = bytes{};
    back.head = 0;
    return;
  }
  if (!back.closes && (l.is_started || !l.is_of_opener)) out.push_back({id.to, along(id).encoded_with(why)});
  remove(id);
}

void circuit_relay::end(const circuit_direction& id, const error& why, messages& out) {
  if (!directions_.contains(id)) return;
  for (const auto& each : {id, id.reversed()}) out.push_back({each.to, along(each).encoded_with(why)});
  remove(id);
}

void circuit_relay::link_lost(const identity& node, messages& out) {
  std::vector<circuit_direction> own;
  for (auto i = directions_.lower_bound({node, {}, 0}); i != directions_.end() && i->first.from == node; ++i)
    if (!i->second.closes) own.push_back(i->first);
  for (const auto& id : own) close(id, {errc::link_closed, "the relay has lost its link to that node"}, out);
}

void circuit_relay::remove(const circuit_direction& id) {
  for (const auto& each : {id, id.reversed()}) {
    set_idle(each);
    const auto gone = directions_.extract(each);
    if (gone.mapped().is_of_opener) places_.give_back(each.from);
    if (const auto granted = gone.mapped().told.granted - circuit_window_min) grants_.give_back(each.from, granted);
    if (--senders_.at(each.from).directions == 0) senders_.erase(each.from);
  }
}

void circuit_relay::set_ready(const circuit_direction& id) {
  auto& ready = senders_.at(id.from).ready;
  if (ready.empty()) turns_.push_back(id.from);
  ready.push_back(id);
}

void circuit_relay::set_idle(const circuit_direction& id) {
  auto& ready = senders_.at(id.from).ready;
  if (std::erase(ready, id) > 0 && ready.empty()) std::erase(turns_, id.from);
}

void circuit_relay::flush(time_ms now, messages& out) {
  for (std::size_t passed = 0; passed < turns_.size() && due_ms(paid_at_us_) <= now;) {
    auto& s = senders_.at(turns_.front());
    turns_.push_back(turns_.front());
    turns_.pop_front();
    const bool is_due = due_ms(s.paid_at_us) <= now;
    passed = is_due ? 0 : passed + 1;
    if (is_due) send_piece(s, now, out);
  }
}

void circuit_relay::send_piece(sender& s, time_ms now, messages& out) {
  const auto id = s.ready.front();
  s.ready.push_back(id);
  s.ready.pop_front();
  auto& l = directions_.at(id);
  assert(l.is_started && l.waiting() > 0);
  const auto share = std::min<std::uint64_t>(rates_.per_node, rates_.in_all / turns_.size());
  const auto piece = std::clamp<std::uint64_t>(share / pieces_per_second, circuit_piece_min, circuit_data_max);
  auto m = along(id);
  m.what = circuit_message::kind::data;
  m.value = l.sent;
  m.data = byte_view{l.queue}.subspan(l.head, std::min<std::size_t>(piece, l.waiting()));
  out.push_back({id.to, m.encoded()});
  const auto size = m.data.size();
  pay(s.paid_at_us, size, rates_.per_node, now);
  pay(paid_at_us_, size, rates_.in_all, now);
  l.sent += size;
  l.head += size;
  if (l.head >= l.waiting()) { // frees the memory, and copies each byte about once
    l.queue = to_bytes(byte_view{l.queue}.subspan(l.head));
    l.head = 0;
  }
  if (l.waiting() > 0) return;
  set_idle(id);
  if (l.closes) close(id, *l.closes, out);
}

std::optional<time_ms> circuit_relay::next_timer() const {
  if (turns_.empty()) return std::nullopt;
  std::uint64_t first_us = UINT64_MAX;
  for (const auto& node : turns_) first_us = std::min(first_us, senders_.at(node).paid_at_us);
  return due_ms(std::max(first_us, paid_at_us_));
}

} // namespace hanse::internal
