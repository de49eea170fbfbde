// Finds where each subscriber begins, and what it gets next.
#include "hanse/domains/history/internal/log_readers.hpp"

#include <algorithm>

namespace hanse::internal {

namespace {

constexpr time_ms reader_rest_ms = 500;
constexpr time_ms search_pause_ms = 250, search_pause_max_ms = 30'000;
/// How long an inquiry waits for further replicas. Shorter: more gaps for old events that only a slow replica had.
constexpr time_ms further_replicas_ms = 10'000;
/// How long a new subscription waits for a replica that keeps the topic only for its own subscribers.
constexpr time_ms automatic_replica_wait_ms = 3000;

} // namespace

void log_readers::set_current() {
  is_current_ = true;
  for (const auto token : asking_) readers_.at(token).has_changed = true;
}

// --- where a subscription begins ---

void log_readers::open(std::uint64_t token, topic_cursor from, replica_wait wait) {
  from.topic = context_.host.topic;
  readers_.try_emplace(token, reader{{context_, token, wait}, std::move(from)});
  context_.out.wakes = true;
}

expected<unit> log_readers::open(std::uint64_t token, std::uint32_t history, time_ms began_ms, replica_wait wait,
                                 time_ms now) {
  auto& r = readers_.try_emplace(token, reader{{context_, token, wait}}).first->second;
  std::optional<topic_cursor> start;
  if (history >= topic_history_max) {
    start = topic_cursor{context_.host.topic};
  } else if (is_current_) {
    HANSE_TRY(start, start_of(history, began_ms < now ? began_ms : UINT64_MAX, now));
  } else if (history == 0) { // retention may drop these old events, and their dates, while others are asked
    HANSE_TRY(auto old, log_->cursor_before(0, began_ms, now, was_copying(began_ms)));
    if (old) r.at = *std::move(old);
  }
  if (start) {
    begin(token, r, *std::move(start));
  } else {
    r.searches = search{history, began_ms};
    asking_.insert(token);
  }
  return ok();
}

void log_readers::begin(std::uint64_t token, reader& r, topic_cursor start) {
  for (const auto& [chain, seq] : r.at.marks) start.pass(chain, seq);
  r.untold_start = r.at = std::move(start);
  r.searches.reset();
  r.fetch.clear();
  asking_.erase(token);
  context_.out.wakes = true;
}

expected<std::optional<topic_cursor>> log_readers::start_of(std::uint64_t history, time_ms at_ms, time_ms now) const {
  if (history != 0 && context_.is_repairing) return std::optional<topic_cursor>{};
  HANSE_TRY(auto start, log_->cursor_before(history, at_ms, now, was_copying(at_ms)));
  if (!start && (log_->label().kind == log_kind::whole || !log_->has_gaps())) start = topic_cursor{context_.host.topic};
  return start;
}

/// A log that has caught up only after the subscription takes old events for new ones. So others are asked first.
expected<unit> log_readers::search_start(std::uint64_t token, reader& r, time_ms now) {
  auto& s = *r.searches;
  if (s.offered) {
    HANSE_TRY(auto start, settle_start(s, now));
    begin(token, r, std::move(start));
    return ok();
  }
  if (is_current_ && s.pause_ms != 0 && !r.fetch.is_busy(now)) {
    HANSE_TRY(auto start, start_of(s.history, s.began_ms, now));
    const auto& peers = context_.peers;
    const auto is_unawaited = [&peers](const auto& replica) { return peers.is_absent_automatic(replica.first); };
    const bool is_alone =
        !peers.retention && !peers.replicas.empty() && std::ranges::all_of(peers.replicas, is_unawaited);
    const auto timeout_ms = is_alone ? automatic_replica_wait_ms : r.fetch.timeout_ms();
    if (!start && timeout_ms != 0 && now >= s.began_ms + timeout_ms)
      start = topic_cursor{context_.host.topic, s.history == 0 ? s.began_ms : 0};
    if (start) {
      begin(token, r, *std::move(start));
      return ok();
    }
  }
  if (now >= s.round_ms) {
    for (const auto& node : context_.partners(2)) r.fetch.add(node, now);
    if (s.pause_ms != 0 && context_.peers.has_joined) r.fetch.add(context_.any_replica(), now);
    s.pause_ms = std::clamp(2 * s.pause_ms, search_pause_ms, search_pause_max_ms);
    s.round_ms = now + s.pause_ms;
  }
  if (const auto next = r.fetch.next(now))
    context_.send(next->first, log_start_ask{next->second, s.history, s.began_ms, now - std::min(now, s.began_ms)});
  return ok();
}

void log_readers::take(const identity& from, log_start_answer answer) {
  if (const auto q = inquiries_.find(answer.ticket.reader);
      q != inquiries_.end() && q->second.ticket.number == answer.ticket.number) {
    if (answer.is_known && context_.peers.replicas.contains(from)) take_arrivals(q->second, from, answer.start);
    return;
  }
  const auto found = readers_.find(answer.ticket.reader);
  if (found == readers_.end() || !found->second.searches || !found->second.fetch.expects(from, answer.ticket)) return;
  auto& r = found->second;
  r.fetch.forget(from);
  r.has_changed = true;
  // A tail may have missed whole chains, which its cursor then includes from their beginnings.
  if (r.searches->history != 0 && !context_.peers.replicas.contains(from)) {
    std::uint64_t old_events = 0;
    if (const auto old = log_->stored_between(0, r.searches->began_ms))
      for (const auto& [chain, seq] : old->marks) old_events += seq - std::min(seq, answer.start.mark_of(chain));
    if (old_events > r.searches->history) return;
  }
  if (answer.is_known) r.searches->offered = std::move(answer.start);
}

/// The other node cannot put the start beyond the events that this one sees being published. It may also lack events
/// that this one had before the subscription, and which are not new either. A chain has ended if its publisher
/// has a later one.
expected<topic_cursor> log_readers::settle_start(const search& s, time_ms now) const {
  topic_cursor start{context_.host.topic, std::min(s.offered->since_ms, s.began_ms)};
  HANSE_TRY(const auto had, log_->stored_between(0, s.history == 0 ? s.began_ms : 0));
  const auto& offered = s.offered->marks;
  for (const auto& [chain, seq] : offered) {
    const auto next = offered.upper_bound(chain);
    const bool has_ended = next != offered.end() && next->first.publisher == chain.publisher;
    const auto live = has_ended ? 0 : context_.host.live_watermark(chain);
    const auto believed = live == 0 ? seq : std::min(seq, std::max(live, log_->tops().mark_of(chain)));
    start.pass(chain, std::max(believed, had.mark_of(chain)));
  }
  HANSE_TRY(const auto old, log_->stored_between(start.since_ms, s.began_ms, was_copying(s.began_ms)));
  std::uint64_t old_events = 0;
  for (const auto& [chain, seq] : old.marks) {
    old_events += seq - std::min(seq, start.mark_of(chain));
    if (s.history == 0) start.pass(chain, seq);
  }
  if (s.history == 0 || old_events <= s.history) return start;
  HANSE_TRY(auto own, log_->cursor_before(s.history, s.began_ms, now, was_copying(s.began_ms)));
  return std::move(own).value_or(std::move(start));
}

void log_readers::close(std::uint64_t token) {
  readers_.erase(token);
  inquiries_.erase(token);
  asking_.erase(token);
}

std::vector<std::uint64_t> log_readers::tokens() const {
  std::vector<std::uint64_t> all;
  for (const auto& [token, r] : readers_) all.push_back(token);
  return all;
}

// --- which events are older than a subscription ---

void log_readers::begin_copying() noexcept {
  is_new_replica_ = true;
  caught_up_ms_ = UINT64_MAX;
}

/// A replica that has begun later got the old events when it copied them, so it can tell only what has come since.
expected<std::optional<topic_cursor>> log_readers::arrivals_before(time_ms since_ms, time_ms at_ms) const {
  if (log_->label().kind != log_kind::whole) return std::optional<topic_cursor>{};
  HANSE_TRY(auto arrivals, log_->stored_between(0, at_ms));
  const bool was_replica = !is_new_replica_ && (context_.peers.keeping_ms <= at_ms || !arrivals.marks.empty());
  if (!was_replica && caught_up_ms_ >= at_ms) {
    if (caught_up_ms_ == UINT64_MAX) return std::optional<topic_cursor>{};
    HANSE_TRY(arrivals, log_->stored_between(0, caught_up_ms_ + 1));
    since_ms += caught_up_ms_ + 1 - at_ms;
  }
  arrivals.since_ms = std::min(since_ms, wire_number_max);
  return std::optional{std::move(arrivals)};
}

void log_readers::ask_arrivals(std::uint64_t token, time_ms since_ms) {
  if (!inquiries_.contains(token)) inquiries_.emplace(token, inquiry{{token, ++context_.last_ticket}, since_ms});
}

/// Only the answers for the earliest time count. An event is old if any of them has it.
void log_readers::take_arrivals(inquiry& q, const identity& from, const topic_cursor& arrivals) const {
  if (!q.answered.insert(from).second || arrivals.since_ms == 0) return;
  if (q.arrivals.since_ms == 0 || arrivals.since_ms < q.arrivals.since_ms)
    q.arrivals = {context_.host.topic, arrivals.since_ms};
  if (arrivals.since_ms == q.arrivals.since_ms)
    for (const auto& [chain, seq] : arrivals.marks) q.arrivals.pass(chain, seq);
}

expected<unit> log_readers::inquire(time_ms now) {
  const auto& peers = context_.peers;
  for (auto i = inquiries_.begin(); i != inquiries_.end();) {
    auto& [token, q] = *i;
    const bool is_due = now >= q.round_ms;
    if (is_due) {
      q.pause_ms = std::clamp(2 * q.pause_ms, search_pause_ms, search_pause_max_ms);
      q.round_ms = now + q.pause_ms;
    }
    if (is_due && peers.retention && !q.answered.contains({})) {
      HANSE_TRY(const auto own, arrivals_before(q.since_ms, q.since_ms));
      if (own) take_arrivals(q, {}, *own);
    }
    bool is_complete = !peers.retention || q.answered.contains({});
    for (const auto& [node, has_disk] : peers.replicas) {
      if (q.answered.contains(node)) continue;
      is_complete = false;
      if (is_due)
        context_.send(node, log_start_ask{q.ticket, log_arrivals_wanted, q.since_ms, now - std::min(now, q.since_ms)});
    }
    if (q.arrivals.since_ms != 0) q.end_ms = std::min(q.end_ms, now + further_replicas_ms);
    if (!is_complete && now < q.end_ms) {
      ++i;
      continue;
    }
    readers_.at(token).untold_arrivals = std::move(q.arrivals);
    context_.out.wakes = true;
    i = inquiries_.erase(i);
  }
  return ok();
}

// --- reading ---

/// Returns false if the log lacks the entry. A subscriber must not have it then, because what its node publishes
/// would not depend on it.
bool log_readers::add(reader& r, const entry_ptr& entry) {
  const auto& [chain, first, last] = entry->range;
  const auto top = log_->tops().mark_of(chain);
  if (last > top && entry->gap && first <= top)
    return add(r, gap_entry({chain, first, top}, *entry->gap, entry->gap_ms));
  if (last > top) return false;
  if (last <= r.at.mark_of(chain)) return true;
  r.at.pass(chain, last);
  r.ready.push_back(log_->unless_erased(entry));
  return true;
}

/// Returns false if the reader needs the disk.
bool log_readers::fill_from_memory(reader& r, std::size_t bytes_max) {
  if (!r.recent || *r.recent < first_recent_) return false;
  for (std::size_t size = 0; *r.recent < first_recent_ + recent_.size() && size <= bytes_max; ++*r.recent) {
    const auto& entry = recent_[*r.recent - first_recent_];
    if (entry->gap && entry->range.last > r.at.mark_of(entry->range.chain)) return !r.ready.empty();
    if (add(r, entry) && !r.ready.empty()) size += entry->size();
  }
  return true;
}

expected<unit> log_readers::fill(std::uint64_t token, reader& r, std::size_t bytes_max, time_ms now) {
  r.has_changed = false;
  if (fill_from_memory(r, bytes_max)) return ok();
  r.recent.reset();
  HANSE_TRY(auto page, log_->read(r.at, bytes_max, r.fetch.free_until_ms()));
  for (auto& packed : page.entries) {
    HANSE_TRY(const auto entry, open_entry(context_.host.topic, std::move(packed)));
    add(r, entry);
  }
  if (!page.entries.empty()) return ok();
  if (page.obstacles.empty()) {
    r.recent = first_recent_ + recent_.size();
    r.fetch.clear();
    asking_.erase(token);
    return ok();
  }
  if (asking_.insert(token).second)
    for (const auto& node : context_.partners(2)) r.fetch.add(node, now);
  if (!is_current_ && log_->label().kind == log_kind::whole) return ok();
  for (const auto& gap : r.fetch.gaps(r.at, page.obstacles, now))
    if (!add(r, gap)) r.rests_until = now + reader_rest_ms;
  return ok();
}

expected<log_batch> log_readers::read(std::uint64_t token, std::size_t bytes_max, time_ms now) {
  auto& r = readers_.at(token);
  log_batch batch{std::exchange(r.untold_start, std::nullopt), {}, std::exchange(r.untold_arrivals, std::nullopt)};
  if (bytes_max == 0) return batch;
  if (r.ready.empty() && !asking_.contains(token)) HANSE_CHECK(fill(token, r, bytes_max, now));
  for (std::size_t size = 0; !r.ready.empty() && (size == 0 || size + r.ready.front()->size() <= bytes_max);) {
    size += r.ready.front()->size();
    batch.entries.push_back(std::move(r.ready.front()));
    r.ready.pop_front();
    r.has_changed = true;
  }
  return batch;
}

void log_readers::stored(const std::vector<topic_log::appended>& entries) {
  if (entries.empty()) return;
  auto first_needed = first_recent_ + recent_.size();
  for (auto& [token, r] : readers_) {
    first_needed = std::min(first_needed, r.recent.value_or(first_needed));
    r.has_changed = true;
    r.rests_until = 0;
  }
  const auto bytes_max = context_.host.limits.held_event_bytes.size() / 4;
  for (; !recent_.empty() && (first_recent_ < first_needed || recent_bytes_ > bytes_max); ++first_recent_) {
    recent_bytes_ -= recent_.front()->size();
    recent_.pop_front();
  }
  if (readers_.empty()) return;
  for (const auto& [entry, is_own, fills_hole] : entries) {
    if (fills_hole) continue; // the readers at the end have passed it
    recent_bytes_ += entry->size();
    recent_.push_back(entry);
  }
  context_.out.wakes = true;
}

// --- other logs ---

void log_readers::take(const identity& from, log_answer answer, time_ms now) {
  const auto found = readers_.find(answer.ticket.reader);
  if (found == readers_.end() || found->second.searches || !found->second.fetch.expects(from, answer.ticket)) return;
  auto& [token, r] = *found;
  r.has_changed = true;
  if (answer.is_skip) return r.fetch.forget(from);
  for (const auto& entry : r.fetch.take(from, std::move(answer), r.at, false, now)) {
    if (!add(r, entry)) {
      leaders_.insert(from);
      r.rests_until = now + reader_rest_ms;
      break;
    }
    log_->note_seen(*entry);
  }
  context_.out.wakes |= !r.ready.empty();
}

void log_readers::wake(const std::vector<identity>& nodes, time_ms now) {
  for (const auto token : asking_) {
    auto& r = readers_.at(token);
    r.has_changed = true;
    for (const auto& node : nodes) r.fetch.wake(node, now);
  }
}

time_ms log_readers::next_timer(const reader& r) const {
  if (!r.ready.empty()) return UINT64_MAX;
  const auto next = r.has_changed ? 0 : std::min(r.fetch.next_timer(), r.searches ? r.searches->round_ms : UINT64_MAX);
  return std::max(next, r.rests_until);
}

time_ms log_readers::next_timer() const {
  time_ms next = UINT64_MAX;
  for (const auto token : asking_) next = std::min(next, next_timer(readers_.at(token)));
  for (const auto& [token, q] : inquiries_) next = std::min({next, q.round_ms, q.end_ms});
  return next;
}

expected<unit> log_readers::ask(time_ms now) {
  for (const auto token : std::vector<std::uint64_t>{asking_.begin(), asking_.end()}) {
    auto& r = readers_.at(token);
    if (next_timer(r) > now) continue;
    r.has_changed = false;
    if (r.searches) {
      HANSE_CHECK(search_start(token, r, now));
      continue;
    }
    HANSE_CHECK(fill(token, r, log_page_bytes_max, now));
    context_.out.wakes |= !r.ready.empty();
    if (const auto next = r.rests_until > now ? std::nullopt : r.fetch.next(now))
      context_.send(next->first, r.fetch.ask(next->second, r.at));
  }
  return inquire(now);
}

void log_readers::add_silent_replicas(std::set<identity>& replicas) const {
  for (const auto token : asking_) {
    const auto& r = readers_.at(token);
    for (const auto& node : r.fetch.silent_replicas()) replicas.insert(node);
    if (r.searches && r.searches->pause_ms > 8 * search_pause_ms)
      for (const auto& [node, has_disk] : context_.peers.replicas) replicas.insert(node);
  }
}

} // namespace hanse::internal
