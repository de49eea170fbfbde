// The requests to other logs, their answers, and the verdict on gaps.
#include "hanse/domains/history/internal/log_fetch.hpp"

#include <algorithm>

namespace hanse::internal {

namespace {

constexpr time_ms log_fetch_timeout_ms = 400;   ///< then the next node is asked, too
constexpr time_ms fetch_retry_ms = 1000;        ///< doubles with each try
constexpr time_ms fetch_retry_max_ms = 30'000;  ///< an answer also counts for so long
constexpr std::uint32_t fetch_tries_max = 3;    ///< at a node that nobody waits for
constexpr time_ms others_timeout_ms = 3000;     ///< how long a gap waits for nodes that are no replicas
constexpr time_ms quick_page_ms = 2000;         ///< after a quicker page, the next one is twice as large
constexpr time_ms stranger_timeout_ms = 10'000; ///< an unknown publisher may turn out to be a new member
constexpr time_ms lagging_timeout_ms = 10'000;  ///< how long a gap waits for a replica that has not got so far
constexpr std::size_t fetch_strangers_max = 64;
constexpr std::size_t searched_logs_max = 16; ///< that are asked before a gap, in a topic without a replica

/// In a chain without a watermark, the cursor's date may cover the first events.
bool continues(const topic_cursor& at, std::uint64_t watermark, std::uint64_t first) {
  return first <= watermark + 1 || (watermark == 0 && at.since_ms != 0);
}

bool has_gap(const std::vector<log_obstacle>& obstacles) {
  return std::ranges::any_of(obstacles, [](const log_obstacle& o) { return o.gap.has_value(); });
}

} // namespace

std::optional<topic_retention> log_peers::retention_of(const identity& node) const {
  const auto has_disk = [](const auto& replica) { return replica.second; };
  const auto replica = replicas.find(node);
  if (replica == replicas.end() || (!replica->second && std::ranges::any_of(replicas, has_disk))) return std::nullopt;
  return facts.at(node).retention;
}

bool log_peers::is_absent_automatic(const identity& node) const {
  const auto theirs = facts.find(node);
  return theirs != facts.end() && is_automatic(theirs->second.retention) && std::ranges::count(near, node) == 0;
}

std::vector<identity> log_context::some_of(std::vector<identity> nodes, std::size_t count) {
  for (auto i = nodes.size(); i > 1; --i) std::swap(nodes[i - 1], nodes[host.random.below(i)]);
  std::ranges::stable_partition(nodes, [this](const auto& n) { return peers.replicas.contains(n); });
  nodes.resize(std::min(nodes.size(), count));
  return nodes;
}

std::vector<identity> log_context::partners(std::size_t count) {
  auto nodes = some_of(peers.near, count);
  if (const auto replica = nodes.empty() && peers.has_joined ? any_replica() : identity{}) nodes.push_back(replica);
  if (peers.replicas.empty()) nodes.append_range(some_of(peers.holders, count - nodes.size()));
  return nodes;
}

identity log_context::any_replica() {
  std::vector<identity> nodes;
  for (const auto& node : peers.near)
    if (peers.replicas.contains(node)) nodes.push_back(node);
  if (nodes.empty())
    for (const auto& [node, has_disk] : peers.replicas) nodes.push_back(node);
  return nodes.empty() ? identity{} : nodes[host.random.below(nodes.size())];
}

// --- asking ---

void log_fetch::add(const identity& node, time_ms at_ms) {
  if (!node) return;
  const auto [found, is_new] = sources_.try_emplace(node, source{at_ms});
  auto& s = found->second;
  if (is_new) s.rank = ++last_rank_;
  if (s.tries != 0 && s.ask_ms != UINT64_MAX) return;
  s.ask_ms = std::min(s.ask_ms, at_ms);
  s.tries = 0;
  s.obstacles.reset();
}

void log_fetch::wake(const identity& node, time_ms now) {
  if (const auto s = sources_.find(node); s != sources_.end()) s->second.tries = 0;
  add(node, now);
}

void log_fetch::forget(const identity& node) {
  sources_.erase(node);
  if (busy_ && busy_->first == node) busy_.reset();
}

void log_fetch::clear() {
  sources_.clear();
  busy_.reset();
  stuck_ms_.reset();
  has_timed_out_ = false;
  free_until_ms_ = no_date_ms;
  doubted_.clear();
  verdict_ms_ = UINT64_MAX;
  body_ = {};
}

/// A replica that gets sync files speaks for its site. A subscriber that hears it does not wait for the replicas beyond
/// those files, unless it insists.
bool log_fetch::is_awaited(const identity& node) const {
  const auto& peers = context_.peers;
  const auto replica = peers.replicas.find(node);
  if (reader_ == 0 || !is_stuck() || has_timed_out_ || replica == peers.replicas.end() || !replica->second)
    return false;
  // Another node's durable subscriber has promised this reader nothing, and may never return.
  if (!(insists_ && is_durable_) && peers.is_absent_automatic(node)) return false;
  const auto has_only_files_of_it = [&](const auto& other) {
    const auto& [id, facts] = other;
    const auto s = sources_.find(id);
    const bool is_heard = !id || (s != sources_.end() && s->second.obstacles);
    return is_heard && id != node && facts.linked && std::ranges::count(*facts.linked, node) == 0;
  };
  return insists_ || std::ranges::count(peers.near, node) != 0 ||
         std::ranges::none_of(peers.facts, has_only_files_of_it);
}

std::optional<std::pair<identity, log_request_tag>> log_fetch::next(time_ms now) {
  if (busy_ && now < busy_->second) return std::nullopt;
  busy_.reset();
  auto best = sources_.end();
  for (auto i = sources_.begin(); i != sources_.end(); ++i) {
    auto& s = i->second;
    if (s.ask_ms > now) continue;
    if (s.tries >= fetch_tries_max && !is_awaited(i->first))
      s.ask_ms = UINT64_MAX; // a late answer is still taken
    else if (best == sources_.end() || std::pair{s.tries, s.rank} < std::pair{best->second.tries, best->second.rank})
      best = i;
  }
  if (best == sources_.end()) return std::nullopt;
  auto& [node, s] = *best;
  if (s.number == 0) s.number = ++context_.last_ticket;
  if (s.tries == 0) {
    s.asked_ms = now;
    busy_ = {node, now + std::max(log_fetch_timeout_ms, 2 * round_trip_ms_)};
  }
  s.obstacles.reset();
  const auto pause_ms = std::max(fetch_retry_ms, 4 * round_trip_ms_) << std::min(s.tries++, 5U);
  s.ask_ms = now + std::min(pause_ms, fetch_retry_max_ms);
  return std::pair{node, log_request_tag{reader_, s.number}};
}

log_ask log_fetch::ask(const log_request_tag& ticket, const topic_cursor& from) const {
  const auto page_bytes = std::min(page_bytes_, context_.host.limits.held_event_bytes.size());
  log_ask request{ticket, from, static_cast<std::uint32_t>(page_bytes), static_cast<std::uint32_t>(body_.size())};
  request.free_until_ms = free_until_ms();
  for (const auto& [chain, range] : doubted_) request.receipts.push_back(chain);
  return request;
}

bool log_fetch::is_busy(time_ms now) const {
  const auto is_planned = [now](const auto& s) {
    return s.second.tries == 0 && !s.second.obstacles && s.second.ask_ms <= now + log_fetch_timeout_ms;
  };
  return (busy_ && now < busy_->second) || std::ranges::any_of(sources_, is_planned);
}

std::vector<identity> log_fetch::silent_replicas() const {
  std::vector<identity> nodes;
  for (const auto& [node, s] : sources_)
    if (s.tries > 1 && is_awaited(node)) nodes.push_back(node);
  return nodes;
}

time_ms log_fetch::next_timer() const {
  auto next = verdict_ms_;
  if (stuck_ms_ && timeout_ms_ != 0 && !has_timed_out_) next = std::min(next, *stuck_ms_ + timeout_ms_);
  if (busy_) return std::min(next, busy_->second);
  for (const auto& [node, s] : sources_) next = std::min(next, s.ask_ms);
  return next;
}

// --- answers ---

bool log_fetch::expects(const identity& from, const log_request_tag& ticket) const {
  const auto s = sources_.find(from);
  return s != sources_.end() && s->second.number != 0 && s->second.number == ticket.number;
}

/// Plans the next request to that node.
void log_fetch::note_answer(const identity& from, time_ms now) {
  auto& s = sources_.at(from);
  const auto took_ms = now - std::min(now, s.asked_ms);
  if (took_ms < fetch_retry_max_ms / 4) round_trip_ms_ = took_ms;
  page_bytes_ =
      std::clamp(took_ms < quick_page_ms ? 2 * page_bytes_ : page_bytes_ / 2, log_page_bytes_min, log_page_bytes_max);
  s = {now, s.rank};
  if (busy_ && busy_->first == from) busy_.reset();
}

void log_fetch::ask_the_blocked_again(time_ms now) {
  for (const auto& [node, s] : sources_)
    if (s.obstacles && !s.obstacles->empty()) add(node, now);
}

/// Collects a part of a large body. Returns true if the entry has all of it now.
bool log_fetch::complete_body(packed_entry& entry, const log_answer& answer) {
  const chain_mark event{entry.range.chain, entry.range.last};
  if (std::exchange(body_of_, event) != event || answer.body_offset == 0) body_.clear();
  if (answer.body_offset != body_.size()) return false;
  append(body_, entry.large.content.view());
  if (body_.size() < answer.body_size) return false;
  entry.large.content = shared_bytes{std::exchange(body_, {})};
  return true;
}

expected<unit> log_fetch::verify(const std::vector<entry_ptr>& entries, bool are_stored) const {
  std::map<chain_key, std::optional<digest>> named; // by the next entry of each chain, which is authentic
  for (auto i = entries.rbegin(); i != entries.rend(); ++i) {
    const auto& entry = **i;
    auto& previous = named[entry.range.chain];
    if (are_stored || previous != entry.parcel->ids[entry.places.back()])
      HANSE_CHECK(verify_signature(entry, context_.host.verifier));
    previous = entry.events.front().previous;
    HANSE_CHECK(verify_large_body(entry));
  }
  return ok();
}

std::vector<entry_ptr> log_fetch::take(const identity& from, log_answer answer, const topic_cursor& at, bool are_stored,
                                       time_ms now) {
  note_answer(from, now);
  auto& s = sources_.at(from);
  const auto end_with = [&](std::vector<log_obstacle> obstacles) {
    s.obstacles = std::move(obstacles);
    s.receipts = std::move(answer.receipts);
    s.ask_ms = now + fetch_retry_max_ms;
    return std::vector<entry_ptr>{};
  };
  const auto put_off = [&](time_ms pause_ms) { // only a replica must be heard
    s = {now + pause_ms, ++last_rank_};
    if (!context_.peers.replicas.contains(from)) forget(from);
    return std::vector<entry_ptr>{};
  };
  const auto blame = [&](const error& why) {
    context_.out.faults.push_back({from, why});
    return put_off(fetch_retry_max_ms);
  };
  if (answer.page.entries.empty()) return end_with(std::move(answer.page.obstacles));
  std::vector<entry_ptr> entries;
  std::map<chain_key, std::uint64_t> reached;
  for (auto& packed : answer.page.entries) {
    const auto range = packed.range;
    auto& watermark = reached.try_emplace(range.chain, at.mark_of(range.chain)).first->second;
    if (range.last <= watermark) continue;
    if (!continues(at, watermark, range.first)) return blame({errc::bad_value, "a page of a log leaves events out"});
    if (!context_.host.may_publish(range.chain.publisher) && !context_.host.may_vouch(from)) {
      if (!entries.empty()) break;
      s.is_refused = true;
      return end_with({{{range.chain, std::max(range.first, watermark + 1), range.last}, gap_reason::refused, now}});
    }
    if (const auto part = packed.large.content.size(); part != 0 && part < answer.body_size) {
      if (part < log_page_bytes_min && answer.body_offset + part < answer.body_size)
        return blame({errc::bad_value, "a part of a large body is too small"});
      const auto had = body_.size();
      if (!complete_body(packed, answer))
        return body_.size() > had ? std::vector<entry_ptr>{} : put_off(log_fetch_timeout_ms / 4);
    }
    auto entry = open_entry(context_.host.topic, std::move(packed));
    if (!entry) return blame(entry.error());
    entries.push_back(*std::move(entry));
    watermark = range.last;
  }
  if (const auto verified = verify(entries, are_stored); !verified) return blame(verified.error());
  if (entries.empty()) return put_off(log_fetch_timeout_ms / 4);
  body_ = {};
  ask_the_blocked_again(now);
  return entries;
}

std::optional<std::vector<log_obstacle>> log_fetch::take_obstacles(const identity& node) {
  const auto s = sources_.find(node);
  auto obstacles = s == sources_.end() ? std::nullopt : std::move(s->second.obstacles);
  if (obstacles) forget(node);
  return obstacles;
}

// --- gaps ---

/// Returns until when a gap waits for nodes that are no replicas. A subscriber gives them that time at each new place,
/// because a slow one takes longer than that to read what they have sent. Precondition: `is_stuck`.
time_ms log_fetch::wait_deadline(const topic_cursor& at, time_ms now) {
  if (reader_ != 0 && halted_at_ != at.marks) {
    halted_at_ = at.marks;
    halted_ms_ = now;
  }
  return std::max(*stuck_ms_, halted_ms_) + others_timeout_ms;
}

/// Whether all nodes that can be reached have given an answer that fits the cursor. Asks those that have not.
bool log_fetch::are_answers_complete(const topic_cursor& at, time_ms now) {
  const auto is_stale = [&at](const log_obstacle& o) {
    const auto watermark = at.mark_of(o.range.chain);
    return o.range.first <= watermark || !continues(at, watermark, o.range.first);
  };
  const bool is_new = !std::exchange(stuck_ms_, stuck_ms_.value_or(now));
  for (const auto& [node, has_disk] : context_.peers.replicas) {
    const auto s = sources_.find(node);
    if ((is_new || has_disk) && (s == sources_.end() || s->second.ask_ms == UINT64_MAX)) add(node, now);
  }
  if (is_new && context_.peers.replicas.empty()) // any log may be the only one that has the events
    for (const auto& node : context_.partners(searched_logs_max))
      if (!sources_.contains(node)) add(node, now);
  const auto wait_until_ms = wait_deadline(at, now);
  bool are_complete = true;
  for (auto i = sources_.begin(); i != sources_.end();) {
    const auto node = i->first;
    auto& s = i++->second;
    if (s.obstacles && (std::ranges::any_of(*s.obstacles, is_stale) ||
                        (s.is_refused && context_.host.may_publish(s.obstacles->front().range.chain.publisher)))) {
      s = {now + log_fetch_timeout_ms / 4, s.rank};
      if (!context_.peers.replicas.contains(node)) {
        forget(node);
        continue;
      }
    }
    if (s.obstacles && now < s.ask_ms) continue;
    if (!is_awaited(node) && (now >= wait_until_ms || s.tries > 1)) continue;
    if (s.tries > 1 && std::ranges::count(context_.peers.near, node) == 0) continue; // see `absentees`
    if (!is_awaited(node)) verdict_ms_ = wait_until_ms;
    are_complete = false;
  }
  // A node that has just started may have missed a new replica, so a subscriber first lets one member list the
  // replicas.
  const bool may_wait = reader_ != 0 && now < *stuck_ms_ + others_timeout_ms;
  if (are_complete && may_wait && context_.host.agreement(0) == keeper_agreement::none) {
    verdict_ms_ = now + log_fetch_timeout_ms / 4;
    return false;
  }
  return are_complete;
}

absent_replicas log_fetch::absentees(const std::vector<log_obstacle>& here, time_ms now) const {
  absent_replicas absent{context_.peers, insists_, now};
  if (context_.peers.retention) absent.note_answer({}, here);
  for (const auto& [node, s] : sources_) {
    if (s.obstacles && context_.peers.replicas.contains(node)) absent.note_answer(node, *s.obstacles);
    if (!s.obstacles && is_awaited(node)) absent.note_absence(node);
  }
  return absent;
}

/// Returns the entries that are in the way because their publisher has had no permission for a while.
std::vector<entry_ptr> log_fetch::refusals(time_ms now) {
  std::vector<entry_ptr> refused;
  if (strangers_.size() >= fetch_strangers_max) strangers_.clear();
  for (const auto& [node, s] : sources_) {
    if (!s.obstacles || !s.is_refused) continue;
    const auto& range = s.obstacles->front().range;
    const auto due_ms = strangers_.try_emplace(range.chain.publisher, now).first->second + stranger_timeout_ms;
    if (due_ms > now)
      verdict_ms_ = std::min(verdict_ms_, due_ms);
    else if (refused.empty())
      refused.push_back(gap_entry(range, gap_reason::refused, now));
  }
  return refused;
}

/// Returns the ranges that all logs lack. A log that names no obstacle in a chain has nothing more of it. One that has
/// the next events of a chain saves them, if it is a replica's, or with `heeds_all`. If this log or a replica's has
/// passed the first events of a chain by the cursor's date, their range comes first, with a date that hides it.
std::vector<entry_ptr> log_fetch::common_gaps(const std::vector<log_obstacle>& here, bool heeds_all) const {
  std::map<chain_key, log_obstacle> lacked;
  std::set<chain_key> held;
  std::optional<chain_key> known_until;
  const auto note = [&](const std::vector<log_obstacle>& obstacles, bool is_heeded) {
    for (const auto& o : obstacles) {
      if (!o.gap && is_heeded) held.insert(o.range.chain);
      if (!o.gap) continue;
      auto& common = lacked.try_emplace(o.range.chain, o).first->second;
      common.range = {o.range.chain, std::min(common.range.first, o.range.first),
                      std::min(common.range.last, o.range.last)};
      common.stored_ms = std::min(common.stored_ms, o.stored_ms);
      if (common.gap == gap_reason::lost) common.gap = o.gap; // a tail does not know why replicas lack them
    }
  };
  topic_cursor old;
  const auto note_old = [&old](const std::vector<log_obstacle>& obstacles) {
    for (const auto& o : obstacles) old.pass(o.range.chain, o.range.first - 1);
  };
  note(here, heeds_all || context_.peers.retention || context_.peers.replicas.empty());
  note_old(here);
  for (const auto& [node, s] : sources_) {
    if (!s.obstacles) continue;
    const bool is_replica = context_.peers.replicas.contains(node);
    note(*s.obstacles, heeds_all || is_replica);
    if (is_replica) note_old(*s.obstacles);
    if (is_replica && s.obstacles->size() == log_obstacles_max)
      known_until = std::min(known_until.value_or(s.obstacles->back().range.chain), s.obstacles->back().range.chain);
  }
  std::vector<entry_ptr> gaps;
  for (const auto& [chain, o] : lacked) {
    if (held.contains(chain) || chain > known_until.value_or(chain)) continue;
    const auto last_old = old.mark_of(chain);
    gaps.push_back(last_old < o.range.first ? gap_entry(o.range, *o.gap, o.stored_ms)
                                            : gap_entry({chain, o.range.first, last_old}, *o.gap, 0));
  }
  return gaps;
}

/// Returns the earliest date of the entries that are still held back. The first request only asks for the dates.
time_ms log_fetch::next_held_date(const std::vector<log_obstacle>& here) const {
  if (free_until_ms_ == no_date_ms) return no_date_ms + 1;
  auto next = any_date_ms;
  const auto note = [&](const std::vector<log_obstacle>& obstacles) {
    for (const auto& o : obstacles)
      if (!o.gap && o.stored_ms > free_until_ms_) next = std::min(next, o.stored_ms);
  };
  note(here);
  for (const auto& [node, s] : sources_)
    if (s.obstacles) note(*s.obstacles);
  return next;
}

/// A replica that names no obstacle in the chain of a gap may have got its events since it answered, so it is asked
/// again. If it has them then, they are older than the cursor's date, and the gap gets a date that hides it. If it
/// still lags, a reader waits until it has got the events or given them up.
std::vector<entry_ptr> log_fetch::confirmed(const std::vector<entry_ptr>& gaps, const topic_cursor& at, time_ms now) {
  const auto asked = std::exchange(doubted_, {});
  if (asked.empty()) doubted_ms_ = now;
  const bool is_patient = reader_ != 0 && !has_timed_out_ && now < doubted_ms_ + lagging_timeout_ms;
  std::vector<entry_ptr> found;
  for (const auto& gap : gaps) {
    auto range = gap->range;
    const auto is_named = [&range](const log_obstacle& o) { return o.range.chain == range.chain; };
    bool is_doubtful = false, lags = false;
    std::uint64_t old = 0;
    for (const auto& [node, s] : sources_) {
      if (!s.obstacles || !context_.peers.replicas.contains(node) || std::ranges::any_of(*s.obstacles, is_named))
        continue;
      is_doubtful = true;
      for (const auto& [chain, seq] : s.receipts) {
        if (chain != range.chain) continue;
        lags |= seq < range.first;
        if (seq >= range.first && at.since_ms != 0 && at.mark_of(chain) == 0) old = std::max(old, seq);
      }
    }
    const auto before = asked.find(range.chain);
    if (!is_doubtful) {
      found.push_back(gap);
    } else if (before != asked.end() && before->second.first == range.first && !(lags && is_patient && old == 0)) {
      range.last = std::min({range.last, before->second.last, old == 0 ? range.last : old});
      found.push_back(gap_entry(range, *gap->gap, old == 0 ? gap->gap_ms : 0));
    } else if (doubted_.size() < log_receipts_max) {
      doubted_[range.chain] = range;
    }
  }
  if (!doubted_.empty())
    for (auto& [node, s] : sources_)
      if (s.obstacles && context_.peers.replicas.contains(node))
        s = {asked.empty() ? now : now + log_fetch_timeout_ms, s.rank};
  return found;
}

std::vector<entry_ptr> log_fetch::gaps(const topic_cursor& at, const std::vector<log_obstacle>& here, time_ms now) {
  verdict_ms_ = UINT64_MAX;
  const auto is_blocked = [](const auto& s) { return s.second.obstacles && has_gap(*s.second.obstacles); };
  if (!has_gap(here) && std::ranges::none_of(sources_, is_blocked)) {
    stuck_ms_.reset();
    has_timed_out_ = false;
    std::erase_if(sources_, [](const auto& s) { return s.second.obstacles.has_value(); });
    return {};
  }
  has_timed_out_ = stuck_ms_ && timeout_ms_ != 0 && now >= *stuck_ms_ + timeout_ms_;
  if (!are_answers_complete(at, now) || (reader_ != 0 && context_.is_repairing)) return {};
  const auto absent = absentees(here, now);
  auto found = absent.empty() ? refusals(now) : std::vector<entry_ptr>{};
  if (found.empty() && verdict_ms_ != UINT64_MAX) return {};
  if (found.empty()) {
    auto common = common_gaps(here, true);
    // Two logs may each hold back what the other lacks. Without a replica, a later date frees those entries first.
    if (common.empty() && (!context_.peers.replicas.empty() || free_until_ms() == any_date_ms))
      common = common_gaps(here, false);
    if (common.empty() && free_until_ms() != any_date_ms && absent.lack_all_that_others_lack()) {
      free_until_ms_ = next_held_date(here);
      verdict_ms_ = now;
      ask_the_blocked_again(now);
    }
    found = confirmed(absent.lacked_parts(common), at, now);
  }
  if (!found.empty()) {
    free_until_ms_ = no_date_ms;
    ask_the_blocked_again(now);
  }
  return found;
}

} // namespace hanse::internal
