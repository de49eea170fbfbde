#include "hanse/transport/link/outbox.hpp"

#include "hanse/protocols/unicast/unicast_control.hpp"

#include <algorithm>

namespace hanse {

namespace {

/// A relay passes nothing on before it has verified a whole payload. If a circuit's window fitted into one payload, the
/// two halves of its path would take turns.
constexpr std::size_t circuit_payload_target = std::size_t{40} * 1024;

std::size_t payload_target_for(const envelope& e, std::size_t usual) {
  return e.body.size() >= bulk_message_min && e.protocol.name == "hanse.circuit" ? circuit_payload_target : usual;
}

} // namespace

/// If an ack waited behind a transfer, the peer would repeat what it acknowledges. It must not overtake unreliable
/// messages, because the receiver would take them for replays after enough later ids.
bool outbox::is_bulk(const outbound& m) const {
  if (m.message.body.size() >= bulk_message_min) return true;
  const auto waiting = bulk_pairs_.find({m.message.source, m.message.destination});
  return waiting != bulk_pairs_.end() && (waiting->second.unreliable > 0 || m.message.protocol != unicast_protocol());
}

time_ms outbox::oldest_ms() const noexcept {
  time_ms oldest = UINT64_MAX;
  for (const auto* from : {&quick_, &bulk_})
    if (!from->batches.empty()) oldest = std::min(oldest, from->batches.front().messages[from->gone].posted_ms);
  return oldest;
}

/// A small message shares the link if it is not part of the transfer itself.
void outbox::note_small(const envelope& message, time_us now) {
  if (!last_bulk_.first || last_bulk_ == pair{message.source, message.destination}) return;
  const auto span_us = message.kind == message_kind::tell ? shared_by_other_us : shared_by_request_us;
  shared_until_ = std::max(shared_until_, now + span_us);
}

std::vector<outbound> outbox::push(std::vector<outbound> messages, time_us now) {
  std::vector<outbound> bulk, refused;
  auto quick_end = messages.begin(); // quick messages stay where they are
  for (auto& m : messages) {
    if (bytes_ > outbox_bytes_max) {
      refused.push_back(std::move(m));
      continue;
    }
    bytes_ += queue_cost(m);
    size_ += m.count;
    if (is_bulk(m)) {
      last_bulk_ = {m.message.source, m.message.destination};
      auto& waiting = bulk_pairs_[last_bulk_];
      ++waiting.all;
      if (!m.message.stream) ++waiting.unreliable;
      bulk.push_back(std::move(m));
    } else {
      note_small(m.message, now);
      if (&*quick_end != &m) *quick_end = std::move(m);
      ++quick_end;
    }
  }
  messages.erase(quick_end, messages.end());
  if (!messages.empty()) quick_.batches.push_back({std::move(messages)});
  if (!bulk.empty()) bulk_.batches.push_back({std::move(bulk), quick_.done + quick_.batches.size()});
  return refused;
}

expected<std::size_t> outbox::send_next(std::size_t room, time_us now, const sender& send) {
  const bool is_shared = now < shared_until_;
  if (is_shared) payload_target_ = payload_target_min;
  const auto may_go = [this](const batch& b) { return b.after <= quick_.done; };
  const bool has_bulk = !bulk_.batches.empty() && may_go(bulk_.batches.front()) && (!is_shared || window_.is_open(now));
  if (!has_bulk && quick_.batches.empty()) return std::size_t{0};
  const bool sends_bulk = has_bulk && (bulk_next_ || quick_.batches.empty());
  auto& from = sends_bulk ? bulk_ : quick_;
  const auto& first = from.batches.front().messages[from.gone];
  room = std::min(room, payload_size_max);
  if (room < queue_cost(first) + payload_overhead_max) return std::size_t{0};
  payload_.clear();
  std::vector<identity> others; // the sources besides that of `first`, ascending
  std::size_t count = 0;
  auto used = payload_overhead_max;
  auto skip = from.gone;
  const auto add = [&](outbound& m) {
    const auto& source = m.message.source;
    const auto known = std::ranges::lower_bound(others, source);
    const bool is_new = source != first.message.source && (known == others.end() || *known != source);
    const auto source_count = 1 + others.size() + (is_new ? 1 : 0);
    const auto with_it = used + queue_cost(m) + payload_overhead_per_message_max;
    const auto delegations = source_count > 1 ? source_count * delegation_size_max : 0;
    const bool fits = count + m.count <= batch_size_max && source_count <= sources_max_ &&
                      with_it + delegations <= std::min(room, payload_target_for(m.message, payload_target_));
    if (!payload_.empty() && !fits) return false;
    if (is_new) others.insert(known, source);
    if (m.is_patient && !m.message.stream && m.message.expires_ms() <= now / 1000) m.message.sent_ms = now / 1000;
    used = with_it;
    payload_.push_back({&m.message, m.count, &*m.signer});
    count += m.count;
    return true;
  };
  for (auto& b : from.batches) {
    const auto rest = std::span{b.messages}.subspan(std::exchange(skip, 0));
    if (!may_go(b) || !std::ranges::all_of(rest, add)) break;
  }
  HANSE_CHECK(send(*first.signer, payload_, sends_bulk && is_shared ? window_.sent(now) : 0));
  remove(from, payload_.size());
  payload_target_ = std::min(payload_target_ + used / payload_growth_divisor, payload_target_max);
  bulk_next_ = !sends_bulk;
  return count;
}

void outbox::remove(lane& from, std::size_t count) {
  for (; count > 0; --count) {
    const auto& messages = from.batches.front().messages;
    const auto& m = messages[from.gone];
    size_ -= m.count;
    bytes_ -= queue_cost(m);
    if (&from == &bulk_) {
      const auto waiting = bulk_pairs_.find({m.message.source, m.message.destination});
      if (!m.message.stream) --waiting->second.unreliable;
      if (--waiting->second.all == 0) bulk_pairs_.erase(waiting);
    }
    if (++from.gone < messages.size()) continue;
    from.batches.pop_front();
    from.gone = 0;
    ++from.done;
  }
}

std::vector<outbound> outbox::take_all() {
  std::vector<outbound> all;
  for (auto* from : {&quick_, &bulk_}) {
    for (auto& [messages, after] : from->batches) {
      const auto begin = messages.begin() + static_cast<std::ptrdiff_t>(std::exchange(from->gone, 0));
      all.insert(all.end(), std::make_move_iterator(begin), std::make_move_iterator(messages.end()));
    }
    from->done += from->batches.size();
    from->batches.clear();
  }
  bulk_pairs_.clear();
  size_ = bytes_ = 0;
  return all;
}

} // namespace hanse
