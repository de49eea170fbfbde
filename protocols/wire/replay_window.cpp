// A window is a short ascending list. Messages mostly arrive in order, so recording an id usually appends it. A full
// list drops its older half, which moves 4 KiB every 512 messages.

#include "hanse/protocols/wire/replay_window.hpp"

#include <algorithm>

namespace hanse {

namespace {

constexpr std::uint64_t us_per_ms = 1000;

} // namespace

std::size_t replay_window::pair_hash::operator()(const pair_key& k) const noexcept {
  const std::hash<identity> h;
  return h(k.source) * 31 + h(k.destination); // both are well spread; not symmetric, so that a->b and b->a differ
}

message_id floor_at_start(message_id durable_mark, time_ms now) noexcept {
  return std::min<message_id>(durable_mark, (now + clock_skew_max_ms) * us_per_ms);
}

replay_window::replay_window(message_id durable_mark, const internal::capacity& limits)
    : shares_(limits.replay_pairs), ids_max_(limits.replay_ids), floor_(durable_mark), durable_mark_(durable_mark),
      asked_mark_(durable_mark) {}

expected<replay_verdict> replay_window::accept(const identity& source, const identity& destination, message_id id,
                                               time_ms expires_ms, time_ms now, const account& from) {
  if (id <= floor_) return errc::replayed;
  if (id > (now + clock_skew_max_ms) * us_per_ms) return errc::clock_skew;
  if (expires_ms > now + clock_skew_max_ms + ttl_max_ms) return errc::clock_skew; // would keep its pair too long
  if (expires_ms + clock_skew_max_ms < now) return errc::expired;
  auto it = pairs_.find(pair_key{source, destination});
  if (it != pairs_.end()) {
    const auto& w = it->second;
    if (id <= w.low ||
        (!w.recent.empty() && id <= w.recent.back() && std::binary_search(w.recent.begin(), w.recent.end(), id)))
      return errc::replayed;
  }
  if (id > durable_mark_) {
    wanted_ = std::max(wanted_, id);
    return replay_verdict::wait;
  }
  if (it == pairs_.end()) {
    if (!shares_.has_room(from.node, 1, from.established) && now >= swept_ms_ + 1000) sweep(now);
    if (!shares_.take(from.node, 1, from.established))
      return error{errc::table_full, "too many senders are remembered" + shares_.largest_user_in_words()};
    it = pairs_.try_emplace(pair_key{source, destination}).first;
    it->second.from = from.node;
  }
  wanted_ = std::max(wanted_, id);
  used_ = true;
  it->second.expires_ms = std::max(it->second.expires_ms, expires_ms);
  record(it->second, id);
  return replay_verdict::fresh;
}

bool replay_window::accept_burst(const identity& source, const identity& destination, message_id first,
                                 std::size_t count, time_ms expires_ms, time_ms now) {
  const auto last = first + count - 1;
  if (first <= floor_ || last > durable_mark_) return false; // the mark also excludes ids from the future
  if (expires_ms > now + clock_skew_max_ms + ttl_max_ms || expires_ms + clock_skew_max_ms < now) return false;
  const auto it = pairs_.find(pair_key{source, destination});
  if (it == pairs_.end()) return false;
  auto& w = it->second;
  if (first <= w.low || (!w.recent.empty() && first <= w.recent.back())) return false;
  wanted_ = std::max(wanted_, last);
  used_ = true;
  w.expires_ms = std::max(w.expires_ms, expires_ms);
  for (auto id = first; id <= last; ++id) record(w, id);
  return true;
}

void replay_window::record(window& w, message_id id) {
  auto& ids = w.recent;
  const auto cap = ids_max_.is_reached_by(ids_) ? replay_window_small : replay_window_size;
  if (ids.size() >= cap) {
    const auto gone = ids.size() - cap / 2;
    w.low = ids[gone - 1];
    ids.erase(ids.begin(), ids.begin() + static_cast<std::ptrdiff_t>(gone));
    ids_ -= gone;
  }
  if (id <= w.low) return; // it is among the ids that were just dropped, which count as seen
  if (ids.empty() || id > ids.back())
    ids.push_back(id);
  else
    ids.insert(std::lower_bound(ids.begin(), ids.end(), id), id);
  ++ids_;
}

std::optional<message_id> replay_window::mark_to_persist(time_ms now) noexcept {
  const auto now_us = now * us_per_ms;
  const bool is_due =
      wanted_ + replay_mark_reserve_us / 2 > asked_mark_ || (used_ && now_us + replay_mark_step_us / 2 > asked_mark_);
  if (wanted_ == 0 || !is_due) return std::nullopt;
  // The mark must stay within the limit to which honest senders raise their ids (message_clock::raise_to). Otherwise a
  // forged id near that limit would lock them out after a restart.
  const auto bound = (now + clock_skew_max_ms) * us_per_ms;
  const auto ahead = std::max(wanted_ + replay_mark_reserve_us, now_us + replay_mark_step_us);
  const auto mark = std::max(wanted_, std::min(ahead, bound));
  if (mark <= asked_mark_) return std::nullopt;
  used_ = false;
  asked_mark_ = mark;
  return mark;
}

void replay_window::persisted(message_id mark) noexcept {
  durable_mark_ = std::max(durable_mark_, std::min(mark, asked_mark_));
}

void replay_window::sweep(time_ms now) {
  swept_ms_ = now;
  for (auto it = pairs_.begin(); it != pairs_.end();) {
    if (it->second.expires_ms + clock_skew_max_ms < now) {
      ids_ -= it->second.recent.size();
      shares_.give_back(it->second.from);
      it = pairs_.erase(it);
    } else {
      ++it;
    }
  }
}

} // namespace hanse
