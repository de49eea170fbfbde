// Opens, closes and erases the logs of a node, and collects their effects. See internal/node_logs.hpp.
#include "hanse/domains/history/internal/node_logs.hpp"

#include <algorithm>
#include <ranges>

namespace hanse::internal {

namespace {

/// How long an unused log stays open after it was offered or asked. One replica's confirmation ends an offer, but a new
/// replica may still want the events that the others have dropped.
constexpr time_ms serve_min_ms = 10'000;

/// How long an unused log stays closed before it opens to drop old events. Shorter: it opens for fewer events at a
/// time.
constexpr time_ms closed_min_ms = 3'600'000;

} // namespace

node_logs::node_logs(logs_host host)
    : context_{std::move(host)}, budget_(tail_bytes_max(context_.host.limits, context_.host.has_disk)) {}

expected<unit> node_logs::restore(time_ms now) {
  HANSE_TRY(const auto labels, read_labels(context_.host.disk));
  for (const auto& label : labels)
    if (label.kind == log_kind::ended)
      sweep(label.number);
    else
      closed_[label.topic].push_back(label);
  for (const auto& topic : closed_ | std::views::keys) machine().set_logged(topic, true, now);
  return ok();
}

// --- which logs are open ---

bool node_logs::is_in_domain_of(const identity& topic) const {
  const auto* advert = machine().find(topic);
  return advert != nullptr && machine().is_in(advert->value.domain);
}

void node_logs::review_domain_later(const identity& domain) {
  for (const auto& topic : machine().topics_of(domain))
    if (open_.contains(topic) || closed_.contains(topic) || requests_.contains(topic) ||
        !machine().keepings(topic).empty() || context_.host.has_old_events(topic))
      review_later(topic);
}

expected<unit> node_logs::review(const identity& topic, time_ms now) {
  const auto* advert = machine().find(topic);
  const auto domain = advert ? advert->value.domain : identity{};
  if (advert) forgotten_.erase(topic); // it has come back
  if (is_in_domain_of(topic)) {
    follow_request(topic, now);
    automatic_.follow(topic, now);
  }
  record_links(topic, now);
  std::map<identity, time_ms> statements;
  for (const auto& k : machine().keepings(topic))
    if (k.keeps) statements[k.by] = k.at_ms;
  const bool is_removed = machine().is_removed(topic);
  const auto has_place = take_part(topic, statements.contains(self()) && !is_removed, now);
  context_.unreviewed.erase(topic);
  const auto users = is_removed ? topic_company{} : machine().company_of(topic);
  const bool may_stay = is_in_domain_of(topic) && !machine().is_erased(topic);
  const bool is_used = users.has_publishers || !users.subscribers.empty();
  const bool is_offered = offered_to_.contains(topic) && offered_to_.at(topic) == statements;
  const bool is_wanted = wanted_.erase(topic) != 0;
  if (!open_.contains(topic)) {
    erase_if_ended(topic, now);
    const bool is_due = is_wanted || (closed_.contains(topic) && !is_offered) || context_.host.has_old_events(topic);
    if (!may_stay || (!is_used && !is_due)) return has_place;
    open(topic, domain, now);
  }
  auto& log = open_.at(topic);
  log.recorded.reset(); // a restored node gets its last record back from others
  touched_.insert(topic);
  log.may_stay = may_stay && log.machine->log().label().domain == domain;
  const bool has_events = log.machine->log().totals().events != 0;
  if (std::exchange(log.is_used, is_used) || (!is_offered && !statements.empty()))
    if (has_events) log.serves_until_ms = now + serve_min_ms;
  if (!log.may_stay) return has_place;
  auto peers = peers_of(topic);
  peers.is_unused = !is_used;
  if (!is_used) peers.holders = peers.further = {}; // or else unused logs would keep each other open
  log.machine->set_peers(std::move(peers), now);
  log.machine->set_tail_bytes(budget_.share_bytes());
  if (!is_offered) {
    log.machine->offer_to_replicas(now);
    offered_to_[topic] = std::move(statements);
  }
  seat_readers(topic, *log.machine, users.subscribers, now);
  return has_place;
}

void node_logs::open(const identity& topic, const identity& domain, time_ms now) {
  const auto& h = context_.host;
  auto& all = machine();
  log_host host{topic,
                domain,
                h.disk,
                h.has_disk,
                h.limits,
                h.verifier,
                h.random,
                h.next_number,
                [&all, topic](const identity& publisher) { return all.may_publish(topic, publisher); },
                [&all, topic](const identity& node) { return all.may_vouch(topic, node); },
                [&all, topic](const identity& publisher) { return all.has_departed(topic, publisher); },
                [&all, domain](time_ms since_ms) { return all.agreement_on_keepers(domain, since_ms); },
                h.clock_lead_ms};
  auto& log = *(open_[topic].machine = std::make_unique<kept_topic>(std::move(host), closed_[topic], now));
  closed_.erase(topic);
  std::erase_if(expiries_, [&topic](const auto& expiry) { return expiry.second == topic; });
  log.erase_until(all.erased_ms(topic));
  all.set_logged(topic, true, now);
  h.import_old_events(topic, log);
}

void node_logs::seat_readers(const identity& topic, kept_topic& log, const std::vector<subscriber_token>& tokens,
                             time_ms now) {
  for (const auto token : log.subscribers())
    if (!std::ranges::binary_search(tokens, token)) log.unsubscribe(token);
  for (const auto token : tokens) {
    auto start = log.has_subscriber(token) ? std::nullopt : context_.host.start_of(topic, token);
    if (start && start->cursor)
      log.subscribe(token, *std::move(start->cursor), start->wait);
    else if (start)
      log.subscribe(token, start->history, start->began_ms, now, start->wait);
  }
}

bool node_logs::is_settled(const open_log& log, time_ms now) {
  const auto& rows = log.machine->log();
  // A closed log asks for no receipts, so it would hold overdue events for the whole of the longest retention.
  const bool is_busy = log.is_used || rows.unsafe_own_events() != 0 || rows.is_overdue() ||
                       log.machine->is_offering() || now < log.serves_until_ms || rows.next_trim_ms() <= now;
  return (!log.may_stay || !is_busy) && log.machine->is_idle();
}

/// A log stays on the disk after its events have expired, so that a subscriber that returns gets a gap for them.
void node_logs::close(const identity& topic, time_ms now) {
  const auto log = std::move(open_.extract(topic).mapped());
  const auto& rows = log.machine->log();
  timers_.erase({log.due_ms, topic});
  closed_[topic] = log.machine->labels();
  if (!log.may_stay) offered_to_.erase(topic);
  if (log.may_stay && rows.next_trim_ms() != UINT64_MAX)
    expiries_.emplace(std::max(rows.next_trim_ms(), now + closed_min_ms), topic);
  if (log.may_stay && rows.tops().marks.empty() && log.machine->failure().code == errc::none) erase_closed(topic, now);
  review_later(topic);
}

// --- erasing ---

void node_logs::erase_later(const identity& topic) {
  forgotten_.insert(topic);
  review_later(topic);
}

/// Erases the closed log of a topic that was erased or forgotten, or that has moved to another domain.
void node_logs::erase_if_ended(const identity& topic, time_ms now) {
  const bool is_forgotten = forgotten_.erase(topic) != 0, is_member = is_in_domain_of(topic);
  if (is_forgotten && budget_.has_events(topic))
    context_.out.remarks.push_back(
        {log_remark::severity::warning, "topic_log_erased", topic,
         error{errc::table_full, "this node knows too many topics, so it has forgotten the "
                                 "idlest one and its events; `hanse topic keep` prevents that"}});
  if (is_forgotten || (is_member && machine().is_erased(topic))) {
    context_.out.erased_topics.push_back(topic);
    counts_.erase(topic);
    erase_closed(topic, now);
  } else if (is_member && closed_.contains(topic) &&
             closed_.at(topic).front().domain != machine().find(topic)->value.domain) {
    erase_closed(topic, now);
  }
}

void node_logs::erase_closed(const identity& topic, time_ms now) {
  const auto labels = closed_.extract(topic);
  if (!labels) return;
  offered_to_.erase(topic);
  note_size(topic, 0);
  machine().set_logged(topic, false, now);
  for (auto label : labels.mapped()) {
    label.kind = log_kind::ended;
    context_.out.commits.push_back({{write_of(label)}, {}, label.number});
  }
}

void node_logs::sweep(std::uint64_t number) {
  auto writes = erase_more(context_.host.disk, number);
  if (!writes)
    context_.note(writes.error(), log_remark::severity::refusal, "topic_log_not_erased", {});
  else if (!writes->empty())
    context_.out.commits.push_back({*std::move(writes), {}, number});
}

void node_logs::note_size(const identity& topic, std::uint64_t size_bytes) {
  if (!budget_.note_size(topic, size_bytes)) return;
  for (const auto& [other, log] : open_)
    if (log.may_stay) touch(other)->set_tail_bytes(budget_.share_bytes());
  for (const auto& other : closed_ | std::views::keys)
    if (budget_.exceeds_share(other) && wanted_.insert(other).second) review_later(other);
}

// --- inputs ---

const kept_topic* node_logs::find(const identity& topic) const {
  const auto log = open_.find(topic);
  return log == open_.end() ? nullptr : log->second.machine.get();
}

kept_topic* node_logs::touch(const identity& topic) {
  const auto log = open_.find(topic);
  if (log == open_.end()) return nullptr;
  touched_.insert(topic);
  return log->second.machine.get();
}

expected<kept_topic*> node_logs::touch_reviewed(const identity& topic, time_ms now) {
  if (context_.unreviewed.contains(topic)) HANSE_CHECK(review(topic, now));
  return touch(topic);
}

expected<kept_topic*> node_logs::touch_opened(const identity& topic, time_ms now) {
  if (!open_.contains(topic) && wanted_.insert(topic).second) review_later(topic);
  HANSE_TRY(auto* log, touch_reviewed(topic, now));
  if (log == nullptr) return error{errc::not_found, "this node is not in the topic's domain"};
  open_.at(topic).serves_until_ms = now + serve_min_ms;
  return log;
}

void node_logs::receive(topic_log_body body, time_ms now) {
  auto* log = touch(body.topic);
  if (log == nullptr) return for_closed_.push_back(std::move(body));
  open_.at(body.topic).serves_until_ms = now + serve_min_ms;
  context_.note(log->receive(body.from, body.body, now), log_remark::severity::refusal, "topic_body_refused",
                body.from);
}

void node_logs::committed(const log_commit& commit, time_ms now) {
  if (commit.topic) touch(commit.topic)->committed(now);
  if (commit.ended) sweep(*commit.ended);
  context_.out.answers.append_range(commit.then);
}

std::uint64_t node_logs::hand_over(time_ms now) {
  std::uint64_t events = 0;
  for (const auto& topic : open_ | std::views::keys) events += touch(topic)->hand_over(now);
  return events;
}

std::uint64_t node_logs::transfer_custody(const identity& domain, const std::vector<identity>& custodians,
                                          time_ms now) {
  std::uint64_t events = 0;
  for (const auto& topic : machine().topics_of(domain)) {
    if (custodians.empty() || !budget_.has_events(topic) || machine().is_removed(topic)) continue;
    if (const auto log = touch_opened(topic, now)) events += (*log)->transfer_custody(custodians, now);
  }
  return events;
}

bool node_logs::are_committed() const {
  return std::ranges::all_of(open_, [](const auto& log) { return log.second.machine->is_idle(); });
}

std::uint64_t node_logs::events_only_in_memory() const {
  std::uint64_t events = 0;
  for (const auto& [topic, log] : open_) events += log.machine->events_only_in_memory();
  return events;
}

// --- effects ---

time_ms node_logs::next_timer() const {
  const auto first_of = [](const auto& timers) { return timers.empty() ? UINT64_MAX : timers.begin()->first; };
  return std::min({first_of(timers_), first_of(expiries_), automatic_.next_timer()});
}

void node_logs::flush(time_ms now) {
  for (auto& [topic, positions] : automatic_.flush(now))
    if (const auto* log = find(topic); log && log->log().is_automatic() && log->log().totals().events != 0)
      touch(topic)->set_reader_positions(std::move(positions));
  while (!expiries_.empty() && expiries_.begin()->first <= now) {
    const auto topic = expiries_.extract(expiries_.begin()).value().second;
    offered_to_.erase(topic); // the log needs new receipts before it drops anything
    review_later(topic);
  }
  for (const auto& topic : std::exchange(context_.unreviewed, {}))
    context_.note(review(topic, now), log_remark::severity::error, "topic_log_failed", topic);
  for (auto& body : std::exchange(for_closed_, {}))
    if (touch_opened(body.topic, now)) receive(std::move(body), now);
  for (auto t = timers_.begin(); t != timers_.end() && t->first <= now; ++t) touched_.insert(t->second);
  for (const auto& topic : std::exchange(touched_, {})) {
    const auto found = open_.find(topic);
    if (found == open_.end()) continue;
    auto& log = found->second;
    collect_effects(topic, log, now);
    record_holes(topic, log, now);
    const auto& rows = log.machine->log();
    note_size(topic, has_whole_log(topic) && !rows.is_automatic() ? 0 : rows.totals().size_bytes);
    if (is_settled(log, now)) close(topic, now);
  }
}

void node_logs::collect_effects(const identity& topic, open_log& log, time_ms now) {
  auto& out = context_.out;
  auto effects = log.machine->take_effects(now);
  timers_.erase({log.due_ms, topic});
  log.due_ms = log.machine->next_timer();
  if (log.due_ms != UINT64_MAX) timers_.emplace(log.due_ms, topic);
  if (effects.commit)
    out.commits.push_back({*std::move(effects.commit), topic,
                           effects.ended_log.transform([](const log_label& ended) { return ended.number; }),
                           std::exchange(log.after_next_commit, {})});
  else if (log.machine->log().is_committed())
    out.answers.append_range(std::exchange(log.after_next_commit, {}));
  auto& counts = counts_[topic];
  counts.fetched += effects.fetched_events;
  counts.forced_drops += effects.forced_drops;
  for (const auto& [entry, is_own, fills_hole] : effects.stored) {
    counts.stored += entry->events.size();
    counts.published += is_own ? entry->events.size() : 0;
    machine().note_logged(topic, {entry->range.chain, entry->range.last});
    if (is_own && entry->parcel) machine().broadcast(topic, entry->parcel->wire, now, out.of_topics);
  }
  for (const auto& proof : effects.forks) machine().report_fork(topic, proof, out.of_topics);
  if (!effects.stored.empty()) machine().flush(now, out.of_topics);
  for (const auto& m : effects.messages) topics::tell_log(m.to, topic, m.body, out.of_topics);
  for (auto& fault : effects.faults) out.of_topics.emplace_back(std::move(fault));
  for (auto& [event, why] : effects.warnings)
    out.remarks.push_back({log_remark::severity::warning, event, topic, std::move(why)});
  if (effects.wakes) out.readable.append_range(log.machine->subscribers());
  for (auto& outcome : effects.outcomes) out.answers.emplace_back([o = std::move(outcome)] { o.first(o.second); });
}

} // namespace hanse::internal
