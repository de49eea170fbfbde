#include "hanse/transport/router/member_history.hpp"

#include "hanse/protocols/routing/key_rank.hpp"

#include <algorithm>

namespace hanse {

void member_history::load::note_answer(time_us now) {
  awaited_us = now;
  unanswered = 0;
}

/// Calls that were under way when the pause began do not make it longer.
void member_history::load::pause(time_ms now, time_ms at_least_ms) {
  failures = member_failures_max;
  if (now < paused_until) return;
  pause_ms = std::clamp(2 * pause_ms, member_pause_min_ms, member_pause_max_ms);
  paused_until = now + std::max(pause_ms, at_least_ms);
}

void member_history::load::end_pause() {
  failures = 0;
  pause_ms = paused_until = 0;
  is_silent = false;
}

/// Returns how long the first unanswered call may take if it is a long job. See stall_margin_ms.
time_ms member_history::load::long_job_allowance_ms() const {
  const auto tenth_ms = first_unanswered_ttl_ms / 10;
  // The times of like calls differ a little if they pass on a deadline.
  const bool is_usual = answers >= latest.size() && first_unanswered_ttl_ms - tenth_ms <= last_answered_ttl_ms;
  return is_usual ? std::min(tenth_ms, 3 * longest_job_ms + stall_margin_ms) : tenth_ms;
}

/// Whether this member has done no better than one that has kept a call waiting since `since_us`.
bool member_history::load::is_behind(time_us since_us, time_us now) const {
  if (answered_us > since_us) return false;
  const auto half_us = (now - since_us) / 2;
  const bool has_just_missed = missed_us > answered_us && missed_us + half_us >= since_us;
  return has_just_missed || (is_silent && now / 1000 < paused_until) || (open > 0 && awaited_us + half_us <= now);
}

const member_history::load* member_history::find(const service& s, const identity& member) const {
  const auto known = services_.find(s);
  if (known == services_.end()) return nullptr;
  const auto found = known->second.members.find(member);
  return found == known->second.members.end() ? nullptr : &found->second;
}

member_history::load& member_history::load_of(const service& s, const identity& member) {
  if (members_ >= member_records_max) {
    services_.clear();
    members_ = 0;
  }
  const auto [found, is_new] = services_[s].members.try_emplace(member);
  if (is_new) ++members_;
  return found->second;
}

member_history::load& member_history::close_copy(const service& s, const identity& member) {
  auto& known = load_of(s, member);
  if (known.open > 0) --known.open; // the table may have been cleared
  known.unanswered = std::min(known.unanswered, known.open);
  return known;
}

member_status member_history::status_of(const service& s, const identity& member) const {
  const auto* known = find(s, member);
  if (!known) return {};
  const auto now = scope_.now();
  member_status status;
  status.has_refused = now < known->refuses_until;
  // A call without a timeout may never end. So open calls keep a member from its next trial for a limited time only.
  const bool is_on_trial = known->open > 0 && now < known->last_sent_us / 1000 + silent_member_pause_max_ms;
  status.is_paused = known->failures == member_failures_max && (now < known->paused_until || is_on_trial);
  status.open_calls = known->open;
  status.last_turn = known->last_copy;
  status.idle_ms = now - std::min(now, known->last_sent_us / 1000);
  if (known->open > 0) status.silence_us = scope_.now_us - known->awaited_us;
  auto allowed_ms = known->first_unanswered_ttl_ms / 2;
  if (known->answers > 0) {
    const auto [quickest, slowest] = std::ranges::minmax(
        std::span{known->latest}.first(std::min<std::uint64_t>(known->answers, known->latest.size())));
    status.answer_us = quickest;
    status.slowest_answer_us = slowest;
    allowed_ms = std::max(3 * slowest / 1000 + stall_margin_ms, known->long_job_allowance_ms());
  }
  status.is_stalled = is_on_trial && known->unanswered >= 2 && now > known->first_unanswered_us / 1000 + allowed_ms;
  return status;
}

std::uint64_t member_history::next_tie(const service& s) const {
  const auto known = services_.find(s);
  return routing_key(as_text(scope_.self.wire())) + (known == services_.end() ? 0 : known->second.messages);
}

void member_history::count_message(const service& s) {
  ++services_[s].messages;
}

void member_history::sent(const service& s, const identity& member, time_ms ttl_ms) {
  auto& known = load_of(s, member);
  if (known.open++ == 0) known.awaited_us = scope_.now_us;
  if (known.unanswered++ == 0) {
    known.first_unanswered_us = scope_.now_us;
    known.first_unanswered_ttl_ms = ttl_ms;
  }
  known.last_sent_us = scope_.now_us;
  known.last_copy = ++copies_;
}

void member_history::answered(const service& s, const identity& member, time_us sent_us, time_ms ttl_ms) {
  auto& known = close_copy(s, member);
  known.last_answered_ttl_ms = ttl_ms;
  if (const auto took_ms = (scope_.now_us - sent_us) / 1000;
      took_ms >= known.longest_job_ms || scope_.now() >= known.longest_job_until) {
    known.longest_job_ms = took_ms;
    known.longest_job_until = scope_.now() + long_job_memory_ms;
  }
  known.latest[known.answers++ % known.latest.size()] = scope_.now_us - sent_us;
  known.note_answer(scope_.now_us);
  known.serves_until = scope_.now() + served_memory_ms;
  known.answered_us = scope_.now_us;
  known.newest_answered_call_us = std::max(known.newest_answered_call_us, sent_us);
  known.end_pause();
}

void member_history::failed(const service& s, const identity& member) {
  auto& known = close_copy(s, member);
  known.note_answer(scope_.now_us);
  known.is_silent = false;
  if (++known.failures >= member_failures_max) known.pause(scope_.now(), 0);
}

void member_history::missed(const service& s, const identity& member, time_us sent_us,
                            std::span<const identity> others) {
  close_copy(s, member);
  overdue(s, member, sent_us, others);
}

void member_history::overdue(const service& s, const identity& member, time_us sent_us,
                             std::span<const identity> others) {
  auto& known = load_of(s, member);
  if (known.newest_answered_call_us > sent_us) return; // the call was slow, and the member works
  const bool has_missed_before = std::exchange(known.missed_us, scope_.now_us) > known.answered_us;
  const auto is_behind = [&](const identity& other) {
    const auto* of_other = find(s, other);
    return of_other && of_other->is_behind(sent_us, scope_.now_us);
  };
  if (!others.empty() && std::ranges::all_of(others, is_behind)) {
    // The cause is common to all. If pauses stayed, the first member to recover would get the load of all.
    for (auto& [id, each] : services_[s].members)
      if (each.is_silent) each.end_pause();
    return;
  }
  // A member with an open call gets few others, so it may have had no chance to show that only this call was slow.
  const auto waited_us = scope_.now_us - sent_us;
  const bool keeps_later_call_waiting =
      known.open > 0 && known.last_sent_us > sent_us && known.last_sent_us + waited_us / 2 <= scope_.now_us;
  if (!has_missed_before && !keeps_later_call_waiting) return;
  const auto waited_ms = waited_us / 1000;
  known.is_silent = true;
  known.pause(scope_.now(), std::min(member_pause_per_wait * waited_ms, silent_member_pause_max_ms));
}

void member_history::answered_late(const service& s, const identity& member) {
  auto& known = load_of(s, member);
  if (known.is_silent) known.paused_until = std::min(known.paused_until, scope_.now() + known.pause_ms);
}

void member_history::allow_trial(const identity& member, std::string_view protocol) {
  for (auto& [s, of_service] : services_)
    if (const auto known = of_service.members.find(member);
        known != of_service.members.end() && (protocol.empty() || s.protocol == protocol))
      known->second.paused_until = 0;
}

void member_history::earn_hedge(const service& s) {
  auto& credit = services_[s].hedge_credit;
  credit = std::min(credit + 1, saved_hedges_max * calls_per_hedge);
}

bool member_history::take_hedge(const service& s) {
  auto& credit = services_[s].hedge_credit;
  if (credit < calls_per_hedge) return false;
  credit -= calls_per_hedge;
  return true;
}

void member_history::refused(const service& s, const identity& member) {
  close_copy(s, member).refuses_until = scope_.now() + refusal_memory_ms;
}

void member_history::abandoned(const service& s, const identity& member) {
  close_copy(s, member);
}

bool member_history::has_served(const service& s, const identity& member) const {
  const auto* known = find(s, member);
  return known && scope_.now() < known->serves_until;
}

} // namespace hanse
