// How the log of a topic is reconciled with others: whom it asks and when, and what it answers.
#include "hanse/domains/history/internal/kept_topic.hpp"

#include <algorithm>
#include <ranges>

namespace hanse::internal {

namespace {

constexpr time_ms poll_pause_min_ms = 1000, poll_pause_max_ms = 320'000; ///< it doubles while nothing happens
constexpr time_ms live_lead_ms = 200; ///< how long the dissemination may take to bring what another log has
/// For five minutes after a change, polls stay this frequent while a log is away, to find the end of a partition.
constexpr time_ms partition_pause_ms = 10'000, partition_watch_ms = 300'000;
constexpr std::size_t announced_heads_max = 4, announced_to_max = 2;
constexpr std::size_t copied_events_max = 1024; ///< a tail that is further behind may skip
constexpr time_ms receipt_pause_ms = 2;
constexpr time_ms custodian_patience_ms = 1000; ///< then the next custodian is asked
constexpr std::size_t ahead_watermarks_max = 16;
constexpr std::size_t first_partners_max = 3;
constexpr std::size_t deferred_asks_max = 64;
constexpr std::size_t served_bytes_per_second = 64 << 20; ///< to each member

/// Without a replica, a tail skips only what was before its subscribers.
bool needs_all_events(const log_peers& peers, const log_readers& readers) {
  return peers.retention || (peers.replicas.empty() && (readers.is_current() || readers.has_positions()));
}

} // namespace

// --- whom to ask ---

/// A replica asks all new neighbours, because any of them may hold events for it. A tail asks a few, and only replicas
/// while one is near. Otherwise it also asks each holder, because a holder does not come by itself.
void kept_topic::set_peers(log_peers peers, time_ms now) {
  const auto before = std::exchange(context_.peers, std::move(peers));
  const auto& c = context_.peers;
  const auto is_replica = [&c](const identity& node) { return c.replicas.contains(node); };
  const bool has_near_replica = std::ranges::any_of(c.near, is_replica);
  std::vector<identity> met;
  for (const auto& node : c.near) {
    const bool is_new = std::ranges::find(before.near, node) == before.near.end() ||
                        is_replica(node) != before.replicas.contains(node) || (c.retention && !before.retention);
    if (is_new && (c.retention || (met.size() < first_partners_max && (is_replica(node) || !has_near_replica))))
      met.push_back(node);
  }
  for (const auto& node : c.holders)
    if (!has_near_replica && !std::ranges::contains(before.holders, node)) met.push_back(node);
  for (const auto& node : met) {
    fetch_.wake(node, now);
    repair_.search_again(node, now);
  }
  if (!met.empty()) may_skip_ = true;
  if (!met.empty() || c.replicas != before.replicas || c.facts != before.facts || c.erased_ms != before.erased_ms ||
      c.near != before.near || c.has_joined != before.has_joined)
    readers_.wake(met, now);
  // An operator who shortens the retention wants events to go, whether or not another member is in reach.
  if (c.retention && before.retention && c.retention->age_ms < before.retention->age_ms) absence_.reset();
  follow_role();
  if (c.replicas != before.replicas || c.has_joined != before.has_joined || c.further != before.further)
    poll_soon(met.empty() ? 0 : live_lead_ms, now);
  if (c.is_unused && !before.is_unused) {
    offer_unconfirmed();
    if (is_offering()) look(now);
  }
}

/// A request names all chains, so with many chains it is sent more rarely.
time_ms kept_topic::busy_pause_ms() const {
  return std::max<time_ms>(poll_pause_min_ms, 2 * log_->tops().marks.size());
}

void kept_topic::poll_soon(time_ms delay_ms, time_ms now) {
  poll_pause_ms_ = 0;
  changed_ms_ = now;
  poll_ms_ = std::min(poll_ms_, now + delay_ms);
}

void kept_topic::look(time_ms now) {
  poll_soon(live_lead_ms, now);
}

void kept_topic::note_ahead(const identity& node, const chain_mark& watermark, time_ms now) {
  if (context_.peers.is_unused || watermark.seq <= log_->tops().mark_of(watermark.chain)) return;
  if (auto& watermarks = ahead_[node]; watermarks.size() < ahead_watermarks_max) watermarks.push_back(watermark);
  ahead_ms_ = std::min(ahead_ms_, now + live_lead_ms);
}

/// Each request names the tops, so a replica fetches what it lacks of them.
void kept_topic::offer_to_replicas(time_ms now) {
  offered_.clear();
  log_->forget_receipts();
  offer_ticket_ = context_.last_ticket;
  if (!context_.peers.retention && !context_.peers.replicas.empty()) offered_ = log_->tops().marks;
  if (is_offering()) look(now);
}

/// Lets an unused log offer the events that no replica has confirmed. Such a log closes when its offer ends, and
/// replicas could then get those events only from their publishers, which may lose their disks.
void kept_topic::offer_unconfirmed() {
  if (!context_.peers.is_unused) return;
  for (const auto& chain : log_->unsafe_chains(SIZE_MAX)) offered_[chain] = log_->tops().mark_of(chain);
}

/// Returns the retention of a replica, if this log owes its events to such replicas.
std::optional<topic_retention> kept_topic::longest_retention_of(const identity& node) const {
  const auto theirs = context_.peers.retention_of(node);
  return theirs && log_->drop_guard().is_longest(*theirs) ? theirs : std::nullopt;
}

/// Asks one replica for each of the longest retentions, a neighbour if possible. The retention of this log is among
/// them while own events wait for a receipt, because a replica with a shorter one may have dropped those events.
void kept_topic::ask_longest_replicas(time_ms now) {
  const auto& peers = context_.peers;
  std::map<std::pair<time_ms, std::uint64_t>, std::vector<identity>> by_retention;
  const bool awaits_receipt = !log_->unsafe_chains(1).empty();
  for (const auto& [node, has_disk] : peers.replicas) {
    const auto theirs = peers.retention_of(node);
    if (theirs && (log_->drop_guard().is_longest(*theirs) || (awaits_receipt && theirs == peers.retention)))
      by_retention[{theirs->age_ms, theirs->size_bytes}].push_back(node);
  }
  for (const auto& [retention, nodes] : by_retention) {
    const auto near = std::ranges::find_first_of(nodes, peers.near);
    fetch_.add(near != nodes.end() ? *near : nodes[context_.host.random.below(nodes.size())], now);
  }
}

std::vector<chain_key> kept_topic::wanted_receipts(const identity& from) const {
  if (from == custody_.custodian && !custody_.open.empty())
    return {std::from_range,
            custody_.open | std::views::take(log_receipts_max / 2) | std::views::transform(&chain_mark::chain)};
  const bool asks_any_log = publishing_.awaits_receipts(*log_) || context_.peers.replicas.empty();
  auto chains = asks_any_log ? publishing_.open_chains() : log_->unsafe_chains(log_receipts_max);
  const auto add = [&chains](const chain_key& chain) {
    if (chains.size() < log_receipts_max && std::ranges::find(chains, chain) == chains.end()) chains.push_back(chain);
  };
  if (const auto theirs = longest_retention_of(from)) {
    for (const auto& [chain, seq] : offered_) add(chain);
    for (const auto& chain : log_->owed_chains(*theirs)) add(chain);
  }
  chains.resize(std::min(chains.size(), log_receipts_max));
  return chains;
}

std::uint64_t kept_topic::hand_over(time_ms now) {
  const auto& peers = context_.peers;
  const auto events = peers.replicas.empty() ? publishing_.unreceived_events() : log_->unsafe_own_events();
  if (events == 0) return 0;
  for (const auto& node : context_.some_of(peers.near, 1)) {
    if (!peers.replicas.empty() && !peers.replicas.contains(node)) break;
    fetch_.add(node, now);
    return events;
  }
  return peers.has_joined ? 0 : events;
}

/// A lasting node also passes on the events of former members, of which it may have taken custody.
std::uint64_t kept_topic::transfer_custody(std::vector<identity> custodians, time_ms now) {
  const auto& host = context_.host;
  auto& [custodian, heard_ms, confirmed, open] = custody_;
  open = log_->own_tops([&host](const identity& publisher) { return host.has_disk && host.has_departed(publisher); });
  std::erase_if(open, [&](const chain_mark& top) { return top.seq <= confirmed.mark_of(top.chain); });
  if (custodians.empty() || !context_.peers.replicas.empty()) open.clear();
  if (open.empty()) return 0;
  const auto is_near = [this](const identity& node) { return std::ranges::contains(context_.peers.near, node); };
  std::ranges::stable_partition(custodians, is_near); // these probably have the events already
  if (!custodian || now >= heard_ms + custodian_patience_ms) {
    const auto last = std::ranges::find(custodians, custodian);
    custodian = last == custodians.end() || last + 1 == custodians.end() ? custodians.front() : last[1];
    heard_ms = now;
  }
  context_.send(custodian, log_custody_request{open.front()});
  fetch_.wake(custodian, now);
  std::uint64_t events = 0;
  for (const auto& top : open) events += top.seq - confirmed.mark_of(top.chain);
  return events;
}

std::uint64_t kept_topic::events_only_in_memory() const {
  if (context_.host.has_disk) return log_->uncommitted_events();
  const bool had_receiver = context_.peers.replicas.empty() && !context_.peers.near.empty();
  return had_receiver ? publishing_.unreceived_events() : log_->unsafe_own_events();
}

/// A lost last event leaves no hole. A log that has all heads has all events.
void kept_topic::announce_heads() {
  auto heads = log_->heads();
  while (heads.size() > announced_heads_max)
    heads.erase(heads.begin() + static_cast<std::ptrdiff_t>(context_.host.random.below(heads.size())));
  auto nodes = context_.peers.near;
  while (nodes.size() > announced_to_max)
    nodes.erase(nodes.begin() + static_cast<std::ptrdiff_t>(context_.host.random.below(nodes.size())));
  nodes.append_range(context_.some_of(context_.peers.further, 1));
  for (const auto& node : nodes)
    for (const auto& [chain, seq] : heads)
      context_.send(node, log_notice{{chain, std::min(seq, log_->stored_top(chain))}});
}

void kept_topic::poll(time_ms now) {
  const auto& peers = context_.peers;
  for (const auto& node : context_.partners(1)) fetch_.add(node, now);
  announce_heads();
  const bool is_crowded = !peers.retention && log_->totals().size_bytes > context_.tail_bytes;
  const bool needs_replica = log_->unsafe_own_events() != 0 || (is_crowded && !log_->unsafe_chains(1).empty());
  const auto replica = peers.has_joined && needs_replica ? context_.any_replica() : identity{};
  fetch_.add(replica, now);
  // Any other replica may have dropped earlier events, and can then confirm none.
  const bool needs_longest =
      (replica && !longest_retention_of(replica)) || log_->is_overdue() || (peers.is_unused && is_offering());
  if (peers.has_joined && needs_longest) ask_longest_replicas(now);
  repair_.review(log_->holes(now), now);
  may_skip_ = may_repeat_ask_ = true;
  const bool watches_partition = !peers.further.empty() && now < changed_ms_ + partition_watch_ms;
  const auto pause_max_ms = watches_partition ? partition_pause_ms : poll_pause_max_ms;
  poll_pause_ms_ = std::max(std::min(2 * poll_pause_ms_, pause_max_ms), busy_pause_ms());
  poll_ms_ = (now + poll_pause_ms_ + 999) / 1000 * 1000; // the polls of many topics share a signature
}

void kept_topic::reconcile(time_ms now) {
  const auto& peers = context_.peers;
  if (now >= poll_ms_) poll(now);
  if (now >= ahead_ms_) {
    const auto is_lacked = [this](const chain_mark& m) { return m.seq > log_->tops().mark_of(m.chain); };
    for (const auto& [node, watermarks] : std::exchange(ahead_, {}))
      if (std::ranges::any_of(watermarks, is_lacked)) fetch_.add(node, now);
    ahead_ms_ = UINT64_MAX;
  }
  for (const auto& node : readers_.take_leaders()) fetch_.add(node, now);
  if (publishing_.awaits_receipts(*log_) && now >= receipt_ms_) {
    if (!fetch_.is_busy(now))
      for (const auto& node : context_.partners(1)) fetch_.add(node, now);
    receipt_ms_ = now + live_lead_ms / 4;
  }
  if (last_fetched_ && now >= notice_ms_ && !is_committing_) {
    for (const auto& node : peers.near)
      if (node != last_fetched_->first) context_.send(node, log_notice{last_fetched_->second});
    last_fetched_.reset();
    notice_ms_ = now + live_lead_ms;
  }
  if (!has_capacity()) return;
  for (const auto& gap : fetch_.gaps(log_->tops(), {}, now)) append_gap(gap, now);
  if (const auto next = fetch_.next(now)) {
    auto ask = fetch_.ask(next->second, log_->tops());
    const bool takes_custody = custody_for_.contains(next->first);
    if (is_full() || (peers.is_unused && !peers.retention && !takes_custody)) ask.page_bytes = 0;
    ask.may_skip = may_skip_ && !takes_custody && !needs_all_events(peers, readers_) && ask.page_bytes != 0;
    // The offer grows with each request. If it grew with each event, it would never end in a busy topic.
    if (is_offering()) offer_unconfirmed();
    ask.receipts = wanted_receipts(next->first);
    context_.send(next->first, ask);
  }
  if (peers.has_joined && !readers_.is_current() && !fetch_.is_busy(now)) readers_.set_current();
}

std::vector<identity> kept_topic::awaited_replicas() const {
  std::set<identity> replicas;
  readers_.add_silent_replicas(replicas);
  return {replicas.begin(), replicas.end()};
}

// --- answers ---

expected<unit> kept_topic::receive(const identity& from, byte_view body, time_ms now) {
  HANSE_TRY(auto message, decode_log_message(body));
  if (failure_.code == errc::none && !is_paused())
    std::visit([&](auto& m) { this->take(from, std::move(m), now); }, message);
  return ok();
}

/// A replica with one of the longest retentions has dropped only what nobody has to keep. Other logs confirm just the
/// events after the last one that they lack.
void kept_topic::take_receipts(const identity& from, const log_answer& answer) {
  const auto theirs = answer.medium == log_medium::replica ? context_.peers.retention_of(from) : std::nullopt;
  const bool is_longest = theirs && longest_retention_of(from);
  for (auto r = answer.receipts.begin(); r != answer.receipts.end(); ++r) {
    const auto& chain = r->chain;
    const auto missing = r + 1 != answer.receipts.end() && (r + 1)->chain == chain ? r++->seq : 0;
    const chain_range held{chain, is_longest ? 1 : std::min(missing, r->seq) + 1, r->seq};
    if (theirs || answer.medium == log_medium::disk || context_.peers.replicas.empty()) publishing_.note_receipt(held);
    // A replica with this log's retention has dropped only what this log may drop, too.
    if (theirs) log_->note_safe(theirs == context_.peers.retention ? chain_range{chain, 1, r->seq} : held);
    if (!is_longest || answer.ticket.number <= offer_ticket_) continue; // that replica may have ended since
    log_->note_receipt(*theirs, *r);
    const auto o = offered_.find(chain);
    if (o == offered_.end()) continue;
    if (!log_->tops().marks.contains(chain) || log_->drop_guard().owed_until({chain, o->second}, 0) == 0)
      offered_.erase(o);
  }
}

/// Leaves out what other logs have, instead of fetching it. The events that have come already stay.
void kept_topic::skip(const identity& from, const std::vector<log_obstacle>& ranges, time_ms now) {
  fetch_.forget(from);
  if (ranges.empty()) return;
  fetch_.add(from, may_skip_ ? now : now + poll_pause_min_ms); // a liar may answer each request with a skip
  if (!std::exchange(may_skip_, false) || needs_all_events(context_.peers, readers_)) return;
  context_.fetched_ms = now;
  for (const auto& o : ranges) {
    const auto& chain = o.range.chain;
    const auto top = log_->tops().mark_of(chain);
    auto last = o.range.last;
    for (const auto& e : early_)
      if (e.entry->range.chain == chain) last = std::min(last, e.entry->range.first - 1);
    if (last <= top || publishing_.is_open(chain)) continue;
    append_gap(gap_entry({chain, top + 1, last}, gap_reason::lost, o.stored_ms), now);
    log_->note_safe({chain, top + 1, last});
  }
}

void kept_topic::take(const identity& from, log_answer answer, time_ms now) {
  if (answer.ticket.reader == log_repair::reader) {
    for (const auto& entry : repair_.take(from, std::move(answer), *log_, now))
      if (survives(log_->append(entry, now))) last_fetched_ = {from, {entry->range.chain, entry->range.last}};
    return;
  }
  if (answer.ticket.reader != 0) return readers_.take(from, std::move(answer), now);
  if (!fetch_.expects(from, answer.ticket)) return;
  const bool is_replica = answer.medium == log_medium::replica && context_.peers.retention_of(from);
  take_receipts(from, answer);
  for (const auto& [chain, seq] : answer.receipts) {
    if (from != custody_.custodian || seq <= custody_.confirmed.mark_of(chain) || !log_->tops().marks.contains(chain))
      continue;
    custody_.confirmed.pass(chain, seq);
    custody_.heard_ms = now;
  }
  if (!answer.receipts.empty()) receipt_ms_ = std::min(receipt_ms_, now + receipt_pause_ms);
  if (answer.is_skip) return skip(from, answer.page.obstacles, now);
  std::size_t page_bytes = 0;
  for (const auto& entry : fetch_.take(from, std::move(answer), log_->tops(), true, now)) {
    const auto before = log_->totals().events;
    if (!append(entry, now)) return fetch_.forget(from);
    context_.out.fetched_events += log_->totals().events - before;
    if ((page_bytes += entry->size()) >= log_page_bytes_min / 2) context_.fetched_ms = now;
    if (is_replica) log_->note_safe(entry->range);
    last_fetched_ = {from, {entry->range.chain, entry->range.last}};
  }
  // A replica with a hole confirms nothing while it searches this log, which the notices of each poll make it do.
  if (is_replica && log_->is_overdue() && std::exchange(may_repeat_ask_, false))
    fetch_.add(from, now + poll_pause_min_ms);
}

void kept_topic::take(const identity& from, const log_notice& notice, time_ms now) {
  note_ahead(from, notice.watermark, now);
  repair_.note_new_events(from, now);
}

void kept_topic::take(const identity& from, const log_custody_request& offered, time_ms now) {
  if (offered.watermark.seq <= log_->tops().mark_of(offered.watermark.chain)) return;
  custody_for_.insert(from);
  fetch_.add(from, now);
}

// --- requests ---

/// Returns null if the node has had its share of this second.
kept_topic::served* kept_topic::allowance_of(const identity& node, time_ms now) {
  if (!served_.contains(node)) std::erase_if(served_, [now](const auto& s) { return now >= s.second.since_ms + 1000; });
  auto& s = served_[node];
  if (now >= s.since_ms + 1000) s = {now, 0};
  s.size_bytes += 4096 + 64 * log_->tops().marks.size();
  return s.size_bytes <= served_bytes_per_second ? &s : nullptr;
}

/// A request for receipts waits for the commit that is under way, which probably has the asker's events.
void kept_topic::take(const identity& from, log_ask ask, time_ms now) {
  if (ask.ticket.reader == 0)
    for (const auto& [chain, seq] : ask.from.marks) {
      publishing_.note_claim({chain, seq});
      note_ahead(from, {chain, seq}, now);
    }
  if (!ask.receipts.empty() && !log_->is_committed() && deferred_.size() < deferred_asks_max)
    deferred_.insert_or_assign(from, std::move(ask));
  else
    answer(from, ask, now);
}

/// If this log lacks earlier events of a chain, a watermark for the last of them precedes the receipt.
void kept_topic::give_receipts(const identity& to, const log_ask& ask, log_answer& answer, time_ms now) {
  if (ask.ticket.reader != 0) {
    for (const auto& chain : ask.receipts) answer.receipts.push_back({chain, log_->stored_top(chain)});
    return;
  }
  for (const auto& chain : ask.receipts) {
    if (log_->is_filling() || answer.receipts.size() + 2 > log_receipts_max) return;
    const auto seq = repair_.receipt(to, {chain, log_->stored_top(chain)}, now);
    if (const auto missing = std::min(log_->last_missing(chain, now), seq); missing != 0)
      answer.receipts.push_back({chain, missing});
    answer.receipts.push_back({chain, seq});
  }
}

void kept_topic::answer(const identity& to, const log_ask& ask, time_ms now) {
  auto* allowance = allowance_of(to, now);
  if (!allowance) return;
  log_answer a{ask.ticket};
  a.medium = log_->label().kind == log_kind::whole ? log_medium::replica
             : context_.host.has_disk              ? log_medium::disk
                                                   : log_medium::memory;
  if (log_->take_change_of_holes()) repair_.review(log_->holes(now), now);
  give_receipts(to, ask, a, now);
  const auto few = std::min(copied_events_max, context_.host.limits.kept_events.size());
  if (ask.may_skip) a.page.obstacles = log_->skippable(ask.from, few);
  a.is_skip = ask.page_bytes == 0 || !a.page.obstacles.empty();
  if (!a.is_skip) {
    auto page = log_->read(ask.from, ask.page_bytes, ask.free_until_ms);
    if (!page) return static_cast<void>(survives(page.error()));
    const bool is_catching_up = context_.peers.retention && !readers_.is_current() && ask.ticket.reader != 0;
    const bool may_fill = context_.is_repairing && !page->obstacles.empty() && ask.ticket.reader != log_repair::reader;
    if (page->entries.empty() && (is_catching_up || may_fill)) return; // the reader asks again
    a.page = *std::move(page);
  }
  a.page.obstacles.resize(std::min(a.page.obstacles.size(), log_obstacles_max));
  for (auto& entry : a.page.entries) {
    auto& body = entry.large.content;
    allowance->size_bytes += entry.parcel.size() + body.size();
    if (entry.parcel.size() + body.size() <= log_answer_bytes_max) continue;
    a.body_size = static_cast<std::uint32_t>(body.size());
    a.body_offset = ask.body_offset < body.size() ? ask.body_offset : 0;
    const auto rest = body.view().subspan(a.body_offset);
    body = body.slice(rest.first(std::min(rest.size(), log_answer_bytes_max - entry.parcel.size())));
  }
  context_.send(to, a);
}

void kept_topic::take(const identity& from, const log_start_ask& ask, time_ms now) {
  auto* allowance = allowance_of(from, now);
  if (!allowance) return;
  auto began_ms = now - std::min(now, ask.waited_ms); // on this node's clock, and late by the request's journey
  if (ask.began_ms + clock_skew_max_ms >= began_ms) began_ms = std::min(began_ms, ask.began_ms);
  const auto history = ask.history == log_arrivals_wanted ? 0 : ask.history;
  allowance->size_bytes += 128 * std::min(history, log_->totals().entries);       // it may read the key of each entry
  const bool may_be_copying = context_.peers.retention && !readers_.is_current(); // the word of a replica is final
  expected<std::optional<topic_cursor>> start = std::optional<topic_cursor>{};
  if (!may_be_copying) start = readers_.start_of(history, began_ms);
  if (start && *start && history != ask.history) (*start)->since_ms = ask.began_ms;
  if (!start) return static_cast<void>(survives(start.error()));
  context_.send(from, log_start_answer{ask.ticket, start->has_value(), start->value_or(topic_cursor{})});
}

} // namespace hanse::internal
