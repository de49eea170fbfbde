// Finds where each subscriber begins, and what it gets next.
#include "hanse/domains/history/internal/log_readers.hpp"

#include "hanse/domains/history/internal/cursor_folding.hpp"

#include <algorithm>

// A subscription starts at the position that the reachable logs had when it began. Each log finds that position by the
// times at which it has stored its entries, so the dates of events do not matter. An event that none of those logs had
// then is new, however old it is. So a late or missing answer can only add events.

namespace hanse::internal {

namespace {

constexpr time_ms reader_rest_ms = 500;
constexpr time_ms search_pause_ms = 250, search_pause_max_ms = 30'000;
/// How long a search waits for a silent log, and for the first answer of a log that has a link. Shorter: a subscriber
/// more often gets old events that it has not asked for.
constexpr time_ms silent_log_wait_ms = 1000, first_answer_wait_ms = 5000;
constexpr time_ms unproven_start_wait_ms = 3000; ///< for this log to reach the start that others have named
constexpr std::size_t witnesses_max = 16;

/// Whether a subscription has begun so long ago that a node's clock may have been wrong in between.
bool is_late(time_ms began_ms, time_ms now) {
  return now > began_ms + 2 * first_answer_wait_ms;
}

std::uint64_t events_before(const topic_cursor& cursor) {
  std::uint64_t events = 0;
  for (const auto& [chain, seq] : cursor.marks) events += seq;
  return events;
}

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
  if (history >= topic_history_max) {
    begin(token, r, {context_.host.topic});
    return ok();
  }
  HANSE_TRY(auto start, start_of(history, began_ms < now ? began_ms : UINT64_MAX));
  if (start && caught_up_ms_ <= began_ms) {
    begin(token, r, *std::move(start));
  } else {
    r.searches = search{{token, ++context_.last_ticket}, history, began_ms, std::move(start)};
    r.searches->progress_ms = now;
    asking_.insert(token);
  }
  return ok();
}

void log_readers::begin(std::uint64_t token, reader& r, topic_cursor start) {
  r.untold_start = r.at = std::move(start);
  r.searches.reset();
  asking_.erase(token);
  context_.out.wakes = true;
}

expected<std::optional<topic_cursor>> log_readers::start_of(std::uint64_t history, time_ms at_ms) const {
  if (history != 0 && context_.is_repairing) return std::optional<topic_cursor>{};
  HANSE_TRY(auto start, log_->cursor_before(history, at_ms));
  if (!start && (log_->label().kind == log_kind::whole || !log_->has_gaps())) start = topic_cursor{context_.host.topic};
  return start;
}

/// Asks the logs that have not answered, and returns whether the search need not wait for them.
bool log_readers::has_asked_enough(search& s, time_ms now) {
  const auto& peers = context_.peers;
  auto silent = peers.near;
  silent.append_range(peers.holders);
  const bool wants_replica = is_late(s.began_ms, now) && !peers.replicas.empty();
  const auto wait_ms =
      wants_replica || (!silent.empty() && s.answered.empty()) ? first_answer_wait_ms : silent_log_wait_ms;
  if (silent.empty()) silent = peers.further;
  if (const auto replica = wants_replica || silent.empty() || !s.start ? context_.any_replica() : identity{})
    silent.push_back(replica);
  const bool is_round = now >= s.round_ms;
  if (is_round) {
    s.pause_ms = std::clamp(2 * s.pause_ms, search_pause_ms, search_pause_max_ms);
    s.round_ms = now + s.pause_ms;
  }
  if (s.start) std::erase_if(silent, [&s](const identity& node) { return s.answered.contains(node); });
  if (is_round && s.answered.size() < witnesses_max)
    for (const auto& node : context_.some_of(silent, witnesses_max))
      context_.send(node, log_start_ask{s.ticket, s.history, s.began_ms, now - std::min(now, s.began_ms)});
  const auto end_ms = s.progress_ms + wait_ms;
  s.due_ms = now < end_ms ? std::min(s.round_ms, end_ms) : s.round_ms;
  return peers.has_joined && (silent.empty() || s.answered.size() >= witnesses_max || now >= end_ms);
}

expected<unit> log_readers::search_start(std::uint64_t token, reader& r, time_ms now) {
  auto& s = *r.searches;
  if (!s.has_replica_answered && !has_asked_enough(s, now)) return ok();
  if (!s.start) {
    HANSE_TRY(s.start, start_of(s.history, s.began_ms));
  }
  const auto& peers = context_.peers;
  const auto is_unawaited = [&peers](const auto& replica) { return peers.is_absent_automatic(replica.first); };
  const bool has_timed_out = r.fetch.timeout_ms() != 0 && now >= s.began_ms + r.fetch.timeout_ms();
  if (!s.start && !has_timed_out && (peers.retention || !std::ranges::all_of(peers.replicas, is_unawaited)))
    return ok();
  // The start goes only as far as this log gets, so that a member that lies cannot hide events that are still to come.
  const auto named = s.start.value_or(topic_cursor{});
  topic_cursor start{context_.host.topic, std::min(named.since_ms, s.began_ms)};
  for (const auto& [chain, seq] : named.marks) start.pass(chain, std::min(seq, log_->tops().mark_of(chain)));
  s.due_ms = std::max(s.progress_ms, context_.fetched_ms) + unproven_start_wait_ms;
  if (events_before(start) == events_before(named) || now >= s.due_ms) begin(token, r, std::move(start));
  return ok();
}

/// Without a history, an event is old if any log had it. Two logs may have got their last events in different orders,
/// so a history begins where a single one says: a replica, or else the one that has most. A replica alone also decides
/// a late start, because a device may have logged its events while its clock was behind.
void log_readers::take(const identity& from, log_start_answer answer, time_ms now) {
  const auto found = readers_.find(answer.ticket.reader);
  auto* s = found != readers_.end() && found->second.searches ? &*found->second.searches : nullptr;
  if (s == nullptr || s->ticket.number != answer.ticket.number || s->has_replica_answered) return;
  found->second.has_changed = true;
  const bool is_replica = context_.peers.replicas.contains(from);
  if (is_late(s->began_ms, now) && is_replica && !answer.is_known) return; // it may know when it has caught up
  if (s->answered.insert(from).second) s->progress_ms = now;
  if (!answer.is_known) return;
  s->has_replica_answered = is_replica;
  const auto is_lacked = [this](const auto& mark) { return mark.second > log_->tops().mark_of(mark.first); };
  if (std::ranges::any_of(answer.start.marks, is_lacked)) leaders_.insert(from);
  if (s->start && s->history == 0 && !(is_replica && is_late(s->began_ms, now))) {
    for (const auto& [chain, seq] : answer.start.marks) s->start->pass(chain, seq);
    s->start->since_ms = std::max(s->start->since_ms, answer.start.since_ms);
  } else if (!s->start || s->has_replica_answered || events_before(answer.start) > events_before(*s->start)) {
    s->start = std::move(answer.start);
  }
}

void log_readers::note_caught_up(time_ms now) {
  caught_up_ms_ = std::min(caught_up_ms_, now);
  for (const auto& [token, r] : readers_) context_.out.wakes |= r.at.since_ms != 0 || r.at.folded.count != 0;
}

/// Returns false if the reader has to wait for the log. If the log never gets the folded chains as they were, it cannot
/// tell which of its old chains the subscriber has read. Those become gaps, so that no event comes twice.
bool log_readers::unfold(reader& r) {
  if (r.at.folded.count == 0) return true;
  if (auto whole = unfolded(r.at, *log_)) {
    r.untold_start = r.at = *std::move(whole);
    return true;
  }
  if (!context_.has_caught_up) return false;
  const auto doubtful = doubtful_chains(r.at, *log_, context_.host);
  const auto& peers = context_.peers;
  const auto is_near = [&peers](const auto& replica) { return std::ranges::contains(peers.near, replica.first); };
  if (doubtful.empty() && peers.further.empty() && std::ranges::all_of(peers.replicas, is_near)) {
    r.at.folded = {};
    r.untold_start = r.at;
  }
  for (const auto& [chain, seq] : doubtful) add(r, gap_entry({chain, 1, seq}, gap_reason::lost, any_date_ms));
  return true;
}

/// Turns the cursor of a reader at the log's end into a position, so that its date hides no later event.
void log_readers::replace_date(reader& r) const {
  if (r.at.since_ms == 0 || r.recent != first_recent_ + recent_.size() || !r.ready.empty()) return;
  if (caught_up_ms_ == UINT64_MAX || !log_->is_committed()) return;
  r.at.since_ms = 0;
  for (const auto& [chain, seq] : log_->tops().marks) r.at.pass(chain, seq);
  r.untold_start = r.at;
}

bool log_readers::has_positions() const {
  return std::ranges::any_of(readers_, [](const auto& r) { return !r.second.searches; });
}

void log_readers::close(std::uint64_t token) {
  readers_.erase(token);
  asking_.erase(token);
}

std::vector<std::uint64_t> log_readers::tokens() const {
  std::vector<std::uint64_t> all;
  for (const auto& [token, r] : readers_) all.push_back(token);
  return all;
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
  if (r.ready.empty() && !asking_.contains(token) && unfold(r) && r.ready.empty()) {
    HANSE_CHECK(fill(token, r, bytes_max, now));
    replace_date(r);
  }
  log_batch batch{std::exchange(r.untold_start, std::nullopt)};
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
  const auto is_too_long = [this, &limits = context_.host.limits] {
    const bool has_too_many = recent_.size() > limits.kept_events.size();
    const bool is_too_large = recent_bytes_ > limits.held_event_bytes.size() / 4;
    if (has_too_many) limits.kept_events.note_reached();
    if (is_too_large) limits.held_event_bytes.note_reached();
    return has_too_many || is_too_large;
  };
  for (; !recent_.empty() && (is_too_long() || first_recent_ < first_needed); ++first_recent_) {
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
    if (!r.searches)
      for (const auto& node : nodes) r.fetch.wake(node, now);
    else if (!nodes.empty())
      r.searches->round_ms = r.searches->pause_ms = 0;
  }
}

time_ms log_readers::next_timer(const reader& r) const {
  if (!r.ready.empty()) return UINT64_MAX;
  const auto next = r.has_changed ? 0 : r.searches ? r.searches->due_ms : r.fetch.next_timer();
  return std::max(next, r.rests_until);
}

time_ms log_readers::next_timer() const {
  time_ms next = UINT64_MAX;
  for (const auto token : asking_) next = std::min(next, next_timer(readers_.at(token)));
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
  return ok();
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
