// See internal/owed_answers.hpp.
#include "hanse/transport/router/internal/owed_answers.hpp"

#include <algorithm>

namespace hanse::internal {

void owed_answers::note_arrival(const identity& peer, const envelope& e, time_ms now) {
  if (e.kind != message_kind::ask || e.stream) return;
  constexpr std::size_t cost_of_peer = 32; // in requests; an empty deque has a block for so many
  const auto until_ms = now + e.ttl_ms;
  if (size_ + cost_of_peer * peers_.size() >= owed_answers_max) {
    incomplete_until_ms_ = std::max(incomplete_until_ms_, until_ms);
    newest_forgotten_ = std::max(newest_forgotten_, e.id);
    return;
  }
  const auto [known, is_new] = peers_.try_emplace(peer);
  auto& [open, incomplete_until_ms, newest, is_caller_until_ms] = known->second;
  newest = std::max(is_new ? newest_forgotten_ : newest, e.id);
  if (!e.protocol.name.starts_with("hanse.")) is_caller_until_ms = now + caller_memory_ms;
  if (open.size() >= owed_answers_per_peer_max) {
    incomplete_until_ms = std::max(incomplete_until_ms, until_ms);
    return;
  }
  if (open.empty() || open.back().id < e.id)
    open.push_back({e.id, until_ms}); // `insert` would grow an empty deque at its front, and allocate each time
  else
    open.insert(std::ranges::upper_bound(open, e.id, {}, &open_request::id), {e.id, until_ms});
  ++size_;
}

void owed_answers::note_leaving(const identity& peer, const envelope& e, time_ms now) {
  if (e.kind != message_kind::reply && e.kind != message_kind::fault) return;
  const auto known = peers_.find(peer);
  if (known == peers_.end()) return;
  auto& open = known->second.open;
  const auto request = std::ranges::lower_bound(open, e.in_reply_to, {}, &open_request::id);
  if (request == open.end() || request->id != e.in_reply_to) return;
  if (is_working_notice(e)) {
    request->until_ms = now + e.ttl_ms;
    return;
  }
  open.erase(request);
  --size_;
}

bool owed_answers::may_owe(const identity& peer, message_id request, time_ms now) const {
  if (now < incomplete_until_ms_) return true;
  const auto known = peers_.find(peer);
  if (known == peers_.end()) return false;
  return now < known->second.incomplete_until_ms ||
         std::ranges::binary_search(known->second.open, request, {}, &open_request::id);
}

std::optional<message_id> owed_answers::newest_of(const identity& peer, time_ms now) const {
  if (now < incomplete_until_ms_) return std::nullopt;
  const auto known = peers_.find(peer);
  return known == peers_.end() ? newest_forgotten_ : known->second.newest;
}

void owed_answers::sweep(time_ms now) {
  for (auto peer = peers_.begin(); peer != peers_.end();) {
    auto& known = peer->second;
    size_ -= std::erase_if(known.open, [now](const open_request& request) { return request.until_ms <= now; });
    const bool is_needless = known.open.empty() && std::max(known.incomplete_until_ms, known.is_caller_until_ms) <= now;
    if (is_needless) newest_forgotten_ = std::max(newest_forgotten_, known.newest);
    peer = is_needless ? peers_.erase(peer) : std::next(peer);
  }
}

} // namespace hanse::internal
