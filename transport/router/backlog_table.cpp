#include "hanse/transport/router/backlog_table.hpp"

#include "hanse/crypto/internal/assertions.hpp"

#include <algorithm>

namespace hanse::internal {

namespace {

constexpr time_ms backlog_look_ms = 1000;
constexpr std::uint64_t watched_messages_min = 8; ///< fewer may be calls that the engine answers late on purpose
constexpr std::size_t kept_barriers_max = 16;     ///< of one peer for one receiver, which needs four
constexpr std::size_t idle_shares_min = 1024;     ///< are kept, so that a call does not make and erase its entries

} // namespace

backlog_table::backlog_table(const capacity& limits)
    : engine_max_(limits.backlog_bytes), one_way_max_(limits.one_way_bytes), all_max_(limits.all_backlog_bytes) {}

/// An engine without a backlog takes any message, and one with a small backlog is not held to the limits of all.
bool backlog_table::has_room(const share& s, kind k, std::size_t size, bool is_established) const {
  if (k == reliable) return true;
  const auto holds = [](const limit& most, bool fits) {
    if (!fits) most.note_reached();
    return fits;
  };
  const std::size_t held = s.own.bytes[k], used = s.of_engine->bytes[k];
  if (used == 0 && s.of_engine->total() < busy_backlog_bytes) return true;
  if (s.of_engine->total() >= std::min(busy_backlog_bytes, engine_max_.size() / 32)) {
    const auto of_peer = s.of_peer->total();
    if (!holds(all_max_, of_peer + size <= all_max_.size() / 4 &&
                             fits_share(all_max_.size(), all_->total(), of_peer, size, is_established)))
      return false;
  }
  if (k == request) return holds(engine_max_, fits_share(engine_max_.size(), used, held + size, size, is_established));
  return holds(one_way_max_, held + size <= one_way_max_.size()) &&
         holds(engine_max_, is_established || used + size <= engine_max_.size());
}

identity backlog_table::largest_sender(const actor_address& to) const {
  std::pair<std::size_t, identity> most;
  for (auto s = shares_.lower_bound({to, {}}); s != shares_.end() && s->first.first == to; ++s)
    most = std::max(most, {s->second->own.total(), s->first.second});
  return most.second;
}

expected<unit> backlog_table::charge(const actor_address& to, inbound& in, const account& from, bool is_local,
                                     time_ms now) {
  if (shares_.size() >= forget_at_) forget_idle();
  const share_key key{to, from.node};
  const auto& s = share_of(key);
  auto& e = engines_.at(to);
  notice_progress(e, now);
  // A message to a reference leaves its stream when it is delivered, so the stream's window does not bound these.
  const auto k = in.message.stream && !to.ref                                ? reliable
                 : in.message.stream || in.message.kind == message_kind::ask ? request
                                                                             : one_way;
  const auto size = backlog_cost(in.message, in.count);
  if (!(is_local && k == one_way) && !has_room(*s, k, size, from.established)) {
    watched_.insert(to);
    if (k == request || !in.credit || now >= e.progress_ms + engine_stuck_ms) {
      e.refused += in.count;
      return error{errc::queue_full, "the engine is behind with its messages, most of them from the node " +
                                         to_short_string(largest_sender(to)) + "; try again later"};
    }
    auto& link = stalled_[key];
    link.is_established = from.established;
    if (link.credits.empty() || link.credits.back() != in.credit) link.credits.push_back(in.credit);
  }
  if (k == reliable) {
    // Whatever the sender's clock says, the message has spent all beyond the least age behind its stream's window.
    const auto age_ms = static_cast<std::int64_t>(now - in.message.sent_ms);
    s->least_age_ms = s->own.bytes[k] == 0 ? age_ms : std::min(s->least_age_ms, age_ms);
    const auto waited_ms = std::min<time_ms>(static_cast<time_ms>(age_ms - s->least_age_ms), in.message.ttl_ms);
    if (in.deadline_ms != 0) in.deadline_ms = std::min(in.deadline_ms, now + in.message.ttl_ms - waited_ms);
  }
  for (auto* t : {&s->own, s->of_engine.get(), s->of_peer.get(), s->of_all.get()}) t->bytes[k] += size;
  if (k == one_way) s->arrived_one_way_bytes += size;
  // A stop waits for each request of another node. It may be a group's only copy, which looks like any other request.
  const bool is_awaited = in.needs_outcome || (in.message.kind == message_kind::ask && !is_local && !to.ref);
  if (is_awaited) ++e.all->outcomes[k];
  e.arrived += in.count;
  // A sender on this node has no window. It is paced by the life of its messages' bodies instead.
  auto body = is_local && k == one_way ? in.message.body : shared_bytes{};
  in.credit = make_credit([s, k, size, count = in.count, is_awaited, body = std::move(body)](std::uint32_t cost_ms) {
    for (auto* t : {&s->own, s->of_engine.get(), s->of_peer.get(), s->of_all.get()}) {
      assert_that(t->bytes[k] >= size, "a backlog gets back only what it was charged");
      t->bytes[k] -= size;
    }
    if (cost_ms != 0) ++s->of_engine->late;
    if (is_awaited) --s->of_engine->outcomes[k];
    s->of_engine->finished += count;
  });
  if (e.arrived - e.seen_finished > 1 || e.all->total() >= busy_backlog_bytes) watched_.insert(to);
  return ok();
}

expected<bool> backlog_table::keep_barrier(const std::vector<actor_address>& receivers, const inbound& barrier,
                                           time_ms now) {
  kept_barrier kept{{.message = barrier.message, .peer = barrier.peer}, now + barrier.message.ttl_ms, {}};
  kept.barrier.message.body = {};
  std::optional<share_key> first;
  for (const auto& to : receivers) {
    const auto found = shares_.find({to, barrier.peer});
    if (found == shares_.end() || found->second->own.bytes[one_way] == 0) continue;
    kept.marks.emplace_back(found->second, found->second->arrived_one_way_bytes);
    if (!first) first = found->first;
  }
  if (!first) return false;
  auto& waiting = barriers_[*first];
  if (waiting.size() >= kept_barriers_max) return error{errc::queue_full, "too many barriers wait for the engine"};
  waiting.push_back(std::move(kept));
  return true;
}

/// A barrier that expires gets no answer, and its sender sends another one.
std::vector<inbound> backlog_table::take_passed_barriers(time_ms now) {
  const auto is_handled = [](const auto& mark) {
    return mark.first->arrived_one_way_bytes - mark.first->own.bytes[one_way] >= mark.second;
  };
  std::vector<inbound> passed;
  for (auto i = barriers_.begin(); i != barriers_.end();) {
    auto& waiting = i->second;
    for (; !waiting.empty(); waiting.pop_front()) {
      if (std::ranges::all_of(waiting.front().marks, is_handled))
        passed.push_back(std::move(waiting.front().barrier));
      else if (now < waiting.front().expires_ms)
        break;
    }
    i = waiting.empty() ? barriers_.erase(i) : std::next(i);
  }
  return passed;
}

std::shared_ptr<backlog_table::share>& backlog_table::share_of(const share_key& key) {
  auto& s = shares_[key];
  if (s) return s;
  auto& of_peer = peers_[key.second];
  if (!of_peer) of_peer = std::make_shared<tally>();
  s = std::make_shared<share>();
  s->of_engine = engines_[key.first].all;
  s->of_peer = of_peer;
  s->of_all = all_;
  return s;
}

/// An entry is idle if only this table refers to it.
void backlog_table::forget_idle() {
  std::erase_if(shares_, [this](const auto& s) { return s.second.use_count() == 1 && !stalled_.contains(s.first); });
  std::erase_if(engines_,
                [this](const auto& e) { return e.second.all.use_count() == 1 && !watched_.contains(e.first); });
  std::erase_if(peers_, [](const auto& p) { return p.second.use_count() == 1; });
  forget_at_ = 2 * shares_.size() + idle_shares_min;
}

/// Credits know no time, so the table dates what it sees.
void backlog_table::notice_progress(entry& e, time_ms now) {
  const std::uint64_t finished = e.all->finished, refusals = e.refused + e.all->late;
  assert_that(finished <= e.arrived, "an engine finishes only messages that have arrived");
  if (std::exchange(e.seen_finished, finished) != finished || finished == e.arrived) e.progress_ms = now;
  if (std::exchange(e.seen_refusals, refusals) != refusals) e.refused_ms = now;
}

engine_backlog backlog_table::backlog_of(entry e, time_ms now) {
  notice_progress(e, now);
  engine_backlog b{e.arrived - e.seen_finished, e.all->total(), e.all->outcomes[request] + e.all->outcomes[reliable],
                   e.seen_refusals, now - e.progress_ms};
  b.is_behind = b.size_bytes >= busy_backlog_bytes || (b.refused != 0 && now < e.refused_ms + engine_silence_ms) ||
                (b.messages >= watched_messages_min && b.silent_ms >= engine_silence_ms);
  return b;
}

engine_backlog backlog_table::of(const identity& engine, time_ms now) const {
  const auto found = engines_.find(actor_address{engine});
  return found == engines_.end() ? engine_backlog{} : backlog_of(found->second, now);
}

std::size_t backlog_table::bytes_of(const identity& peer) const {
  const auto found = peers_.find(peer);
  return found == peers_.end() ? 0 : found->second->total();
}

bool backlog_table::owes_outcomes() const {
  return std::ranges::any_of(
      engines_, [](const auto& e) { return e.second.all->outcomes[request] + e.second.all->outcomes[reliable] != 0; });
}

void backlog_table::tick(time_ms now, std::vector<std::pair<identity, engine_backlog>>& reports) {
  polled_ms_ = now;
  std::erase_if(stalled_, [&](const auto& link) {
    auto& e = engines_.at(link.first.first);
    notice_progress(e, now);
    return has_room(*shares_.at(link.first), one_way, 0, link.second.is_established) ||
           now >= e.progress_ms + engine_stuck_ms;
  });
  if (now < looked_ms_ + backlog_look_ms) return;
  looked_ms_ = now;
  std::erase_if(watched_, [&](const actor_address& address) {
    auto& e = engines_.at(address);
    notice_progress(e, now);
    const auto b = backlog_of(e, now);
    // One look may just have met a burst.
    if (e.times_behind >= (b.is_behind ? 1U : 2U) && !address.ref) reports.emplace_back(address.at, b);
    e.times_behind = b.is_behind ? std::min(e.times_behind + 1, 2U) : 0;
    return !b.is_behind && b.messages <= 1; // the progress of a single message needs no date
  });
}

std::optional<time_ms> backlog_table::next_timer() const {
  if (!stalled_.empty() || !barriers_.empty()) return polled_ms_ + backlog_poll_ms;
  if (!watched_.empty()) return looked_ms_ + backlog_look_ms;
  return std::nullopt;
}

} // namespace hanse::internal
