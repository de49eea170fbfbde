// What enters the log of a kept topic, and its commits. log_exchange.cpp talks to other logs.
#include "hanse/domains/history/internal/kept_topic.hpp"

#include <algorithm>

namespace hanse::internal {

namespace {

constexpr time_ms early_retry_ms = 250;
constexpr time_ms unlogged_patience_ms = 1000; ///< how long an event of 0.5 waits for other logs to supply its past
constexpr time_ms early_life_ms = 60'000;

} // namespace

kept_topic::kept_topic(log_host host, const std::vector<log_label>& labels, time_ms now)
    : context_{std::move(host)}, poll_ms_(now) {
  const auto& h = context_.host;
  context_.last_ticket = h.random.below(wire_number_max / 2); // an answer to the last life must not fit
  for (const auto& label : labels) {
    auto& log = label.kind == log_kind::growing ? growing_ : log_;
    log = std::make_unique<topic_log>(h.disk, label);
    survives(log->load());
  }
  if (!log_) {
    log_ = std::make_unique<topic_log>(h.disk, log_label{h.next_number(), h.topic, h.domain});
    log_->set_kind(log_kind::tail);
  }
  readers_.use(*log_);
  if (growing_) readers_.open(log_readers::growth, growing_->tops());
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
  if (growing_) all.push_back(growing_->label());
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

void kept_topic::subscribe(std::uint64_t token, std::uint32_t history, time_ms began_ms, time_ms now) {
  survives(readers_.open(token, history, began_ms, now));
}

log_batch kept_topic::read(std::uint64_t token, std::size_t bytes_max, time_ms now) {
  if (is_importing_ || failure_.code != errc::none) return {};
  auto batch = readers_.read(token, bytes_max, now);
  if (!batch) survives(batch.error());
  return batch ? *std::move(batch) : log_batch{};
}

// --- events from the multicast ---

/// Whether a tail holds all that it may for absent keepers.
bool kept_topic::is_full() const {
  return log_->label().kind == log_kind::tail && log_->totals().size_bytes > unkept_bytes_max(context_.host);
}

bool kept_topic::has_room() const {
  return !is_paused() && log_->uncommitted_bytes() <= context_.host.limits.uncommitted_bytes.size();
}

bool kept_topic::has_caught_up(time_ms now) const {
  return failure_.code == errc::none && is_current() && has_room() && early_.empty() && !fetch_.is_stuck() &&
         !fetch_.is_busy(now);
}

void kept_topic::append_gap(const entry_ptr& gap, time_ms now) {
  if (!publishing_.is_open(gap->range.chain)) survives(log_->append(gap, now));
}

/// Returns false if the entry has to wait. No log will supply the past of an event whose publisher had no log. That
/// past becomes a gap, as far as the multicast has passed it.
bool kept_topic::place(const early_entry& e, time_ms now) {
  const auto& entry = *e.entry;
  if (entry.range.last <= log_->tops().mark_of(entry.range.chain)) return true;
  if (e.origin == live_origin::earlier ? is_paused() : !has_room() || is_full()) return false;
  if (!log_->fits(entry)) {
    const bool has_waited = readers_.is_current() && now >= e.came_ms + unlogged_patience_ms && !fetch_.is_busy(now);
    if (e.origin == live_origin::logged || (e.origin == live_origin::unlogged && !has_waited)) return false;
    for (const auto& [chain, seq] : entry.needs) {
      const auto top = log_->tops().mark_of(chain), last = std::min(seq, context_.host.live_mark(chain));
      if (top < last)
        append_gap(gap_entry({chain, top + 1, last}, top == 0 ? gap_reason::not_kept : gap_reason::lost, now), now);
    }
  }
  survives(log_->append(e.entry, now));
  return true;
}

/// What finds no room to wait is fetched later.
void kept_topic::offer(entry_ptr entry, live_origin origin, time_ms now) {
  early_entry e{std::move(entry), origin, now};
  if (failure_.code != errc::none || place(e, now)) return;
  look(now);
  if (early_bytes_ > context_.host.limits.held_event_bytes.size()) return;
  early_bytes_ += e.entry->size();
  early_.push_back(std::move(e));
  early_ms_ = std::min(early_ms_, now + early_retry_ms);
}

void kept_topic::place_early(time_ms now) {
  if (now < early_ms_) return;
  for (auto& e : std::exchange(early_, {})) {
    if (place(e, now) || (e.origin == live_origin::logged && now >= e.came_ms + early_life_ms))
      early_bytes_ -= e.entry->size();
    else
      early_.push_back(std::move(e));
  }
  early_ms_ = early_.empty() ? UINT64_MAX : now + early_retry_ms;
}

// --- becoming a keeper ---

/// A tail cannot take in what it has skipped, because its order is fixed. So a new keeper reads the topic into a second
/// log, as a subscriber would.
void kept_topic::follow_role() {
  const bool keeps = context_.company.retention.has_value();
  const auto kind = log_->label().kind;
  if (!keeps && kind == log_kind::whole) log_->set_kind(log_kind::tail);
  if (!keeps && growing_ && !is_committing_) {
    context_.out.ended_log = std::exchange(growing_, nullptr)->label();
    readers_.close(log_readers::growth);
    is_swapping_ = false;
  }
  if (!keeps || kind == log_kind::whole || growing_) return;
  if (!log_->has_gaps()) return log_->set_kind(log_kind::whole);
  const auto& h = context_.host;
  growing_ = std::make_unique<topic_log>(h.disk, log_label{h.next_number(), h.topic, h.domain});
  growing_->set_kind(log_kind::growing);
  readers_.open(log_readers::growth, growing_->tops());
}

void kept_topic::grow(time_ms now) {
  if (!growing_ || is_committing_ || !context_.company.retention) return;
  for (const auto& entry : read(log_readers::growth, log_page_bytes_max, now).entries)
    survives(growing_->append(entry, now));
  const bool is_at_end = readers_.is_at_end(log_readers::growth);
  is_swapping_ = (is_swapping_ || is_at_end) && !readers_.asks_others(log_readers::growth);
  if (!is_at_end || !log_->is_committed() || !growing_->is_committed()) return;
  for (const auto& [engine, number] : log_->senders()) growing_->note_sender(engine, number);
  growing_->set_kind(log_kind::whole);
  context_.out.ended_log = log_->label();
  log_ = std::move(growing_);
  readers_.close(log_readers::growth);
  readers_.use(*log_);
  is_swapping_ = false;
}

// --- commits ---

void kept_topic::submit(time_ms now) {
  if (is_committing_) return;
  const topic_retention of_tail{tail_age_ms, context_.host.limits.kept_event_bytes.size()};
  log_writes writes;
  for (auto* log : {log_.get(), growing_.get()}) {
    if (!log) continue;
    const auto& retention = context_.company.retention;
    survives(log->trim(log->label().kind != log_kind::tail && retention ? *retention : of_tail, now));
    log->take_writes(writes);
  }
  if (auto& ended = context_.out.ended_log) {
    ended->kind = log_kind::ended;
    writes.push_back(write_of(*ended));
  }
  is_committing_ = !writes.empty();
  if (is_committing_) context_.out.commit = std::move(writes);
}

void kept_topic::committed(time_ms now) {
  is_committing_ = false;
  if (growing_) growing_->committed();
  const auto stored = log_->committed();
  readers_.stored(stored);
  context_.out.stored.insert(context_.out.stored.end(), stored.begin(), stored.end());
  if (!stored.empty()) poll_soon(busy_pause_ms(), now);
  if (!early_.empty() && !stored.empty()) early_ms_ = now;
  for (const auto& [node, ask] : std::exchange(deferred_, {})) answer(node, ask, now);
}

log_effects kept_topic::take_effects(time_ms now) {
  if (failure_.code == errc::none) {
    follow_role();
    if (!is_importing_) {
      reconcile(now);
      survives(readers_.ask(now));
      grow(now);
      survives(readers_.ask(now));
    }
    place_early(now);
    if (!is_paused()) publishing_.seal(*log_, now);
    publishing_.confirm(*log_, now);
    submit(now);
    log_->audit();
  }
  return std::exchange(context_.out, {});
}

time_ms kept_topic::next_timer() const {
  if (failure_.code != errc::none || is_importing_) return UINT64_MAX;
  auto next = std::min({early_ms_, publishing_.next_timer(), readers_.next_timer(), poll_ms_, ahead_ms_});
  if (has_room()) next = std::min(next, fetch_.next_timer());
  if (publishing_.awaits_receipts(*log_)) next = std::min(next, receipt_ms_);
  if (is_committing_) return next;
  if (news_) next = std::min(next, news_ms_);
  return std::min(next, log_->next_trim_ms());
}

} // namespace hanse::internal
