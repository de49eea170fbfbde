// What enters the log of a topic, and its commits. log_exchange.cpp talks to other logs.
#include "hanse/domains/history/internal/kept_topic.hpp"

#include <algorithm>

// After a replica has started, or has slept for several minutes, it lets no event expire until it has checked for new
// replicas with the other members. The check ends when all members have answered, or one minute after the first member
// has answered. Importing a sync file or shortening the age also ends it.

namespace hanse::internal {

namespace {

constexpr time_ms early_retry_ms = 250;
/// How long an event waits for its past: if its sender has no log to ask, if all logs can be asked, and while one is
/// away or has yet to answer.
constexpr time_ms unlogged_patience_ms = 1000, reachable_patience_ms = 30'000, absent_patience_ms = 600'000;
constexpr time_ms drop_warning_pause_ms = 60'000;
constexpr time_ms timer_delay_max_ms = 60'000; ///< a later timer shows that the node has slept
/// How long expiry waits for further members, because the first one that answers may have been away, too.
constexpr time_ms further_members_ms = 60'000;

} // namespace

kept_topic::kept_topic(log_host host, const std::vector<log_label>& labels, time_ms now)
    : context_{std::move(host)}, poll_ms_(now) {
  const auto& h = context_.host;
  context_.last_ticket = h.random.below(wire_number_max / 2); // an answer to the last incarnation must not fit
  for (const auto& label : labels) {
    auto& log = label.kind == log_kind::growing ? second_log_ : log_;
    log = std::make_unique<topic_log>(h.disk, label);
    survives(log->load());
  }
  if (!log_) {
    log_ = std::make_unique<topic_log>(h.disk, log_label{h.next_number(), h.topic, h.domain});
    log_->set_kind(log_kind::tail);
  }
  readers_.use(*log_);
}

bool kept_topic::survives(const expected<unit>& done) {
  if (!done && done.code() == errc::table_full) {
    context_.out.warnings.emplace_back("event_refused", done.error());
  } else if (!done && failure_.code == errc::none) {
    failure_ = {done.code(), "the log of the topic cannot be read: " + done.error().detail};
    context_.out.warnings.emplace_back("topic_log_failed", failure_);
    publishing_.fail(failure_);
  }
  return done.has_value();
}

std::vector<log_label> kept_topic::labels() const {
  std::vector<log_label> all{log_->label()};
  if (second_log_) all.push_back(second_log_->label());
  return all;
}

bool kept_topic::is_idle() const {
  return !is_committing_ && (failure_.code != errc::none || (log_->is_committed() && publishing_.is_idle()));
}

// --- publishing and reading ---

expected<unit> kept_topic::publish(const std::shared_ptr<event_signer>& signer, log_publication& p) {
  if (failure_.code != errc::none) return failure_;
  return publishing_.add(signer, p, *log_);
}

void kept_topic::subscribe(std::uint64_t token, std::uint32_t history, time_ms began_ms, time_ms now,
                           replica_wait wait) {
  survives(readers_.open(token, history, began_ms, wait, now));
}

log_batch kept_topic::read(std::uint64_t token, std::size_t bytes_max, time_ms now) {
  if (is_paused() || failure_.code != errc::none) return {};
  auto batch = readers_.read(token, bytes_max, now);
  if (!batch) survives(batch.error());
  return batch ? *std::move(batch) : log_batch{};
}

// --- events from other nodes ---

/// Whether a tail holds all that it may for absent replicas.
bool kept_topic::is_full() const {
  return log_->label().kind == log_kind::tail &&
         log_->totals().size_bytes > context_.tail_bytes + unkept_bytes_max(context_.host);
}

bool kept_topic::has_capacity() const {
  return !is_paused() && log_->uncommitted_bytes() <= context_.host.limits.uncommitted_bytes.size();
}

bool kept_topic::has_caught_up(time_ms now) const {
  return failure_.code == errc::none && is_current() && has_capacity() && early_.empty() && !fetch_.is_stuck() &&
         !fetch_.is_busy(now);
}

void kept_topic::import(const entry_ptr& entry, time_ms now) {
  survives(log_->append(entry, now));
  if (import_ == import_stage::remote) last_fetched_ = {identity{}, {entry->range.chain, entry->range.last}};
}

/// The events of a publisher that has forked still enter, because others may depend on them.
bool kept_topic::append(const entry_ptr& entry, time_ms now) {
  if (auto fork = log_->fork_with(*entry); fork && *fork) context_.out.forks.push_back(**std::move(fork));
  if (!early_.empty()) early_ms_ = now;
  return survives(log_->append(entry, now));
}

/// Nobody can know more of a chain than the node that still appends to it.
void kept_topic::append_gap(const entry_ptr& gap, time_ms now) {
  if (!publishing_.is_open(gap->range.chain)) append(gap, now);
}

time_ms kept_topic::patience_for(const early_entry& e) const {
  const auto& peers = context_.peers;
  if (!e.from) return unlogged_patience_ms;
  const bool is_fetching = fetch_.next_timer() != UINT64_MAX;
  return peers.further.empty() && peers.replicas.empty() && !is_fetching ? reachable_patience_ms : absent_patience_ms;
}

/// Returns false if the entry has to wait. When its past does not come, the earlier events of its chain become a hole.
/// Other chains stay as they are, because an invented dependency must not silence their publishers.
bool kept_topic::place(const early_entry& e, time_ms now) {
  const auto& entry = *e.entry;
  const bool is_overdue = now >= std::max(e.came_ms, context_.fetched_ms) + patience_for(e);
  if (log_->lacks_some_of(entry.range, now)) {
    if (is_overdue && !context_.peers.replicas.empty()) return true; // a replica brings it later
    if (!has_capacity() || is_full() || (!is_overdue && !log_->fits(entry))) return false;
  }
  append(e.entry, now);
  return true;
}

/// The sender's log has what the parcel lacks: its past, or a large body. It also has what the queue has no room for.
void kept_topic::offer(const topic_parcel& live, time_ms now) {
  if (failure_.code != errc::none || context_.peers.is_unused) return;
  const auto& [chain, first, last] = live.range;
  const auto entry = open_entry(context_.host.topic, live.range, live.parcel, {});
  // If this log has skipped the chain on a false word, the request shows that to the publisher.
  if (!entry || log_->last_missing(chain, now) >= last) fetch_.add(live.from, now);
  const early_entry e{entry ? *entry : nullptr, live.from, now};
  if (entry && place(e, now)) return;
  note_ahead(live.from, {chain, last}, now);
  look(now);
  if (!entry || early_bytes_ > context_.host.limits.held_event_bytes.size()) return;
  early_bytes_ += e.entry->size();
  early_.push_back(e);
  early_ms_ = std::min(early_ms_, now + early_retry_ms);
}

void kept_topic::place_early(time_ms now) {
  if (now < early_ms_) return;
  const auto before = early_.size();
  std::erase_if(early_, [&](const early_entry& e) {
    const bool is_placed = place(e, now);
    if (is_placed) early_bytes_ -= e.entry->size();
    return is_placed;
  });
  early_ms_ = early_.empty() ? UINT64_MAX : early_.size() < before ? now : now + early_retry_ms;
}

std::size_t kept_topic::early_events() const {
  std::size_t events = 0;
  for (const auto& e : early_) events += e.entry->events.size();
  return events;
}

// --- keeping ---

void kept_topic::set_tail_bytes(std::uint64_t size_bytes) {
  if (std::exchange(context_.tail_bytes, size_bytes) != size_bytes) follow_role();
}

void kept_topic::follow_role() {
  const auto& retention = context_.peers.retention;
  if (const auto kind = retention ? log_kind::whole : log_kind::tail; log_->label().kind != kind) {
    log_->set_kind(kind);
    if (retention) readers_.begin_copying();
    context_.has_caught_up = false;
    context_.is_repairing |= retention && log_->has_gaps(); // a subscriber may come before `repair_holes`
  }
  std::vector<topic_retention> others;
  for (const auto& [node, has_disk] : context_.peers.replicas)
    if (const auto theirs = context_.peers.retention_of(node)) others.push_back(*theirs);
  const auto is_shorter = [&retention](const topic_retention& other) {
    return retention && other != *retention && other.age_ms <= retention->age_ms &&
           other.size_bytes <= retention->size_bytes;
  };
  // A log that keeps longer than all others holds nothing for them. Any other log leaves a quarter of its capacity for
  // new events, so that publishers go on while any replica takes them.
  const auto reserve_bytes = (retention ? 0 : context_.tail_bytes) + unkept_bytes_max(context_.host) / 4 * 3;
  log_->set_retention(retention.value_or(topic_retention{tail_age_ms, context_.tail_bytes}), others,
                      std::ranges::all_of(others, is_shorter) ? 0 : reserve_bytes);
  log_->erase_until(context_.peers.erased_ms);
}

/// Suspends a replica's expiry after a start or a sleep, until other members have told it of new replicas.
void kept_topic::follow_absence(time_ms now) {
  if (now > poll_ms_ + timer_delay_max_ms) absence_ = absence{poll_ms_ + timer_delay_max_ms};
  if (absence_) {
    const auto agreement = context_.host.agreement(absence_->at_ms);
    if (agreement == keeper_agreement::some) absence_->over_ms = std::min(absence_->over_ms, now + further_members_ms);
    if (agreement == keeper_agreement::all || now >= absence_->over_ms) absence_.reset();
  }
  log_->suspend_expiry(absence_ && context_.peers.retention);
}

void kept_topic::repair_holes(time_ms now) {
  if (log_->take_change_of_holes()) repair_.review(log_->holes(now), now);
  repair_.ask(*log_, now);
  const bool is_repairing = repair_.is_busy() || log_->is_filling() || second_log_ || import_ != import_stage::none;
  if (std::exchange(context_.is_repairing, is_repairing) && !is_repairing) readers_.wake({}, now);
}

// --- commits ---

void kept_topic::submit(time_ms now) {
  if (is_committing_) return;
  log_writes writes;
  const bool was_overdue = log_->is_overdue();
  if (context_.host.clock_lead_ms) log_->set_clock_lead(context_.host.clock_lead_ms());
  if ((!context_.peers.retention || log_->is_automatic()) && log_->totals().size_bytes > context_.tail_bytes)
    context_.host.limits.kept_event_bytes.note_reached();
  survives(log_->trim(now));
  if (log_->is_overdue() && !was_overdue) look(now);
  if (const auto dropped = now >= warning_ms_ ? log_->take_forced_drops() : 0; dropped != 0) {
    warning_ms_ = now + drop_warning_pause_ms;
    context_.out.forced_drops += dropped;
    context_.out.warnings.emplace_back(
        "topic_events_dropped",
        error{errc::table_full, "this node has run out of space for " + std::to_string(dropped) +
                                    " events that the log replica with the longest retention has not confirmed; start "
                                    "that replica, or see `hanse topic show`"});
  }
  log_->take_writes(writes);
  if (auto& ended = context_.out.ended_log) {
    ended->kind = log_kind::ended;
    writes.push_back(write_of(*ended));
  }
  is_committing_ = !writes.empty();
  if (is_committing_) context_.out.commit = std::move(writes);
}

void kept_topic::committed(time_ms now) {
  is_committing_ = false;
  const auto stored = log_->committed();
  readers_.stored(stored);
  std::ranges::copy_if(stored, std::back_inserter(context_.out.stored), std::not_fn(&topic_log::appended::fills_hole));
  if (!stored.empty()) poll_soon(busy_pause_ms(), now);
  if (!stored.empty() && !is_offering()) offer_unconfirmed();
  if (!early_.empty() && !stored.empty()) early_ms_ = now;
  for (const auto& [node, ask] : std::exchange(deferred_, {})) answer(node, ask, now);
}

log_effects kept_topic::take_effects(time_ms now) {
  if (failure_.code == errc::none) {
    follow_absence(now); // before the poll, whose lateness shows a sleep
    if (!is_paused()) {
      take_second_log(now);
      reconcile(now);
    }
    place_early(now);
    if (!is_paused()) {
      repair_holes(now);
      const bool had_caught_up = std::exchange(context_.has_caught_up, has_caught_up(now) && !is_repairing());
      if (context_.has_caught_up && !had_caught_up) readers_.note_caught_up(now);
      survives(readers_.ask(now));
      publishing_.seal(*log_, now);
    }
    publishing_.confirm(*log_, now);
    submit(now);
    log_->audit();
  }
  return std::exchange(context_.out, {});
}

time_ms kept_topic::next_timer() const {
  if (failure_.code != errc::none || is_paused()) return UINT64_MAX;
  auto next = std::min({early_ms_, publishing_.next_timer(), readers_.next_timer(), poll_ms_, ahead_ms_});
  if (has_capacity()) next = std::min(next, fetch_.next_timer());
  if (!log_->is_filling()) next = std::min(next, repair_.next_timer());
  if (publishing_.awaits_receipts(*log_)) next = std::min(next, receipt_ms_);
  if (absence_ && log_->is_overdue()) next = std::min(next, absence_->over_ms);
  if (is_committing_) return next;
  if (last_fetched_) next = std::min(next, notice_ms_);
  return std::min(next, log_->next_trim_ms());
}

} // namespace hanse::internal
