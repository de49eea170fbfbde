#include "hanse/actors/topics/topic_logs.hpp"

#include "hanse/actors/durable/internal/durable_engines.hpp"
#include "hanse/actors/topics/archive_import.hpp"
#include "hanse/actors/topics/automatic_logs.hpp"
#include "hanse/actors/topics/ended_chains.hpp"
#include "hanse/domains/history/event_content.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"

#include <algorithm>

namespace hanse {

using internal::kept_topic;
using internal::live_origin;

namespace {

/// How long an unused log stays open after it was offered. One replica's confirmation ends the offer, but a new replica
/// may still want the events that the others have dropped.
constexpr time_ms offer_min_ms = 10'000;

/// How long an unused log stays closed before it opens to drop old events. Shorter: it opens for fewer events at a
/// time.
constexpr time_ms closed_min_ms = 3'600'000;

} // namespace

// --- the disk ---

internal::log_disk topic_shell::logs::disk() const {
  return [durable = shell_.core_->durable](byte_view from, byte_view to, std::size_t limit,
                                           bool with_values) -> expected<internal::log_writes> {
    HANSE_TRY(const auto weak, durable->disk());
    const auto store = weak.lock();
    if (!store) return error{errc::cancelled, "the node has stopped"};
    HANSE_TRY(auto records, with_values ? store->scan(internal::topic_log_table, from, to, limit)
                                        : store->scan_keys(internal::topic_log_table, from, to, limit));
    internal::log_writes rows;
    rows.reserve(records.size());
    for (auto& r : records) rows.push_back({std::move(r.key), std::move(r.value)});
    return rows;
  };
}

/// If the write fails, the store stops the node.
void topic_shell::logs::write(internal::log_writes writes, std::function<void()> then) {
  std::vector<record> records;
  records.reserve(writes.size());
  for (auto& [key, value] : writes)
    records.push_back({std::string{internal::topic_log_table}, std::move(key), std::move(value).value_or(bytes{})});
  const auto& core = *shell_.core_;
  core.durable->write(core, std::move(records),
                      [self = caf::strong_actor_ptr{shell_.self_->ctrl()}, then = std::move(then)](const error& why) {
                        if (why.code == errc::none) internal::run_in(self, then);
                      });
}

void topic_shell::logs::restore(const std::vector<record>& requests) {
  for (const auto& r : requests) {
    topic_retention retention;
    msgpack_reader in{r.value};
    internal::read_array(in, retention.age_ms, retention.size_bytes);
    if (const auto topic = identity::decode(r.key); topic && in.finish()) requested_replicas_[*topic] = retention;
  }
  if (!shell_.core_->durable->has_disk()) return;
  const auto labels = internal::read_labels(disk());
  if (!labels) {
    const auto& services = *shell_.core_->services;
    services.log(log_level::error, "not_restored", {{"reason", to_string(labels.error())}});
    if (services.on_fatal) services.on_fatal(labels.error());
    return;
  }
  for (const auto& label : *labels)
    if (label.kind == internal::log_kind::ended)
      sweep(label.number);
    else
      closed_[label.topic].push_back(label);
}

void topic_shell::logs::erase(internal::log_label label) {
  label.kind = internal::log_kind::ended;
  write({internal::write_of(label)}, [this, number = label.number] { sweep(number); });
}

void topic_shell::logs::sweep(std::uint64_t number) {
  auto writes = internal::erase_more(disk(), number);
  if (!writes) return shell_.refuse("topic_log_not_erased", {}, writes.error());
  if (!writes->empty()) write(*std::move(writes), [this, number] { sweep(number); });
}

// --- keeping ---

expected<unit> topic_shell::logs::keep(const identity& topic, bool wanted, std::optional<topic_retention> retention,
                                       bool force) {
  if (wanted) HANSE_CHECK(shell_.available(topic));
  if (!wanted && !force && has_last_copy(topic))
    return error{errc::permission_denied,
                 "this node may have the topic's last log, and ending it erases the events at all members; run `hanse "
                 "topic keep` at another member first, or use `hanse topic keep --end --force`"};
  const auto is_valid = [](std::uint64_t bound) { return bound != 0 && bound <= topic_retention::unlimited; };
  if (retention && (!is_valid(retention->age_ms) || !is_valid(retention->size_bytes)))
    return error{errc::bad_value, "a retention is at least 1, and at most topic_retention::unlimited"};
  std::optional<topic_retention> before;
  if (const auto requested = requested_replicas_.extract(topic)) {
    before = requested.mapped();
    shell_.write(topic_kept_table, to_bytes(topic.wire()), {});
  }
  std::optional<topic_retention> stated;
  for (const auto& k : shell_.machine().keepings(topic))
    if (k.by == shell_.core_->services->self && k.keeps && !is_automatic(k.retention)) before = stated = k.retention;
  const auto after = wanted ? std::optional{retention.value_or(before.value_or(topic_retention{}))} : std::nullopt;
  const auto* advert = shell_.machine().find(topic);
  if (!advert || !shell_.in_.contains(advert->value.domain)) {
    const auto requested = after.value_or(topic_retention{0, 0});
    requested_replicas_[topic] = requested;
    shell_.write(topic_kept_table, to_bytes(topic.wire()),
                 internal::encode_array(requested.age_ms, requested.size_bytes));
    return ok();
  }
  if (!after && !stated) return ok(); // otherwise it signs anew, because a restored disk may lack its last statement
  if (after) shell_.publishing_.make_room_for(topic);
  const auto erased_ms = shell_.machine().erased_ms(topic);
  topics_effects out;
  HANSE_CHECK(shell_.machine().keep(topic, after, shell_.memory_.outlives_node, *shell_.core_->key, shell_.now(), out));
  shell_.perform(std::move(out));
  // The last replica erases up to the latest event that it has had. Its own clock could reach into later events.
  if (const auto* kept = after ? nullptr : touch(topic)) {
    HANSE_TRY(const auto latest_ms, kept->log().latest_date());
    const auto until_ms = std::clamp<time_ms>(std::max(erased_ms, latest_ms), 1, shell_.now() + clock_skew_max_ms);
    update_record(topic, [until_ms](replica_record& r) { r.erased_ms = r.erased_ms != 0 ? until_ms : 0; });
  }
  return review(topic);
}

/// A replica that ends holds its events until another one has them. An automatic replica or one without a disk would
/// not keep them for long. Outside of the topic's domain, this node cannot tell which other replicas there are.
bool topic_shell::logs::has_last_copy(const identity& topic) {
  const auto* advert = shell_.machine().find(topic);
  if (!advert || !shell_.in_.contains(advert->value.domain)) {
    const auto is_whole = [](const auto& label) { return label.kind == internal::log_kind::whole; };
    return keeps(topic) || (closed_.contains(topic) && std::ranges::any_of(closed_.at(topic), is_whole));
  }
  bool is_replica = false;
  for (const auto& k : shell_.machine().keepings(topic)) {
    if (!k.keeps || is_automatic(k.retention)) continue;
    if (k.by == shell_.core_->services->self)
      is_replica = true;
    else if (k.has_disk || !shell_.memory_.outlives_node)
      return false;
  }
  return is_replica && !shell_.machine().is_removed(topic); // even with an empty log, as others may hold events for it
}

bool topic_shell::logs::may_have_events(const identity& topic) const {
  return open_.contains(topic) || closed_.contains(topic) ||
         std::ranges::any_of(shell_.machine().keepings(topic), &topic_keeping::keeps);
}

/// A retention of 0 asks to remove this node's log replica.
void topic_shell::logs::start_requested_replica(const identity& topic) {
  const auto requested = requested_replicas_.find(topic);
  if (requested == requested_replicas_.end()) return;
  const auto retention = requested->second;
  const bool is_wanted = retention.age_ms != 0 && !shell_.machine().is_removed(topic);
  requested_replicas_.erase(requested);
  const bool has_own = retention != topic_retention{};
  if (const auto done = keep(topic, is_wanted, is_wanted && has_own ? std::optional{retention} : std::nullopt, true);
      !done)
    return shell_.core_->services->log(log_level::error, "topic_not_kept",
                                       {{"topic", to_short_string(topic)}, {"reason", to_string(done.error())}});
  shell_.write(topic_kept_table, to_bytes(topic.wire()), {});
}

// --- this node's record ---

void topic_shell::logs::update_record(const identity& topic, const std::function<void(replica_record&)>& change) {
  topics_effects out;
  if (const auto done = shell_.machine().update_replica_record(topic, change, *shell_.core_->key, shell_.now(), out);
      !done)
    shell_.refuse("topic_not_recorded", topic, done.error());
  if (!out.empty()) shell_.perform(std::move(out));
}

void topic_shell::logs::note_sync_file(const identity& topic) {
  const auto peers = company_of(topic);
  if (!peers.retention) return;
  update_record(topic, [&peers](replica_record& r) {
    std::ranges::copy_if(peers.near, std::back_inserter(r.linked.emplace()),
                         [&peers](const identity& node) { return peers.replicas.contains(node); });
    std::ranges::sort(*r.linked);
  });
}

void topic_shell::logs::record_links(const identity& topic) {
  const auto peers = company_of(topic);
  update_record(topic, [&peers](replica_record& r) {
    const auto own = peers.facts.find({});
    r.linked = own == peers.facts.end() ? std::nullopt : own->second.linked;
    if (!r.linked) return;
    std::erase_if(*r.linked, [&peers](const identity& node) { return !peers.replicas.contains(node); });
    for (const auto& node : peers.near)
      if (peers.replicas.contains(node) && std::ranges::count(*r.linked, node) == 0) r.linked->push_back(node);
    std::ranges::sort(*r.linked);
  });
}

/// A hole leaves the record at once, but enters it only after the logs within reach have been searched.
void topic_shell::logs::record_holes(const identity& topic, open_log& log) {
  if (!log.is_kept || !log.machine->is_current() || log.machine->log().is_automatic()) return; // a record is for good
  std::vector<chain_range> holes;
  for (const auto& hole : log.machine->holes()) holes.push_back(hole.range);
  std::pair state{log.machine->is_repairing(), std::move(holes)};
  if (log.recorded == state) return;
  log.recorded = state;
  update_record(topic, [&state](replica_record& r) {
    std::erase_if(r.holes,
                  [&state](const chain_range& hole) { return !std::ranges::binary_search(state.second, hole); });
    if (!state.first) r.holes = state.second;
  });
}

// --- which logs are open ---

void topic_shell::logs::review_later(const identity& topic) {
  unreviewed_.insert(topic);
  shell_.finish_burst();
}

void topic_shell::logs::review_domain_later(const identity& domain) {
  const auto review_those = [&](const auto& by_topic) {
    for (const auto& entry : by_topic)
      if (const auto* advert = shell_.machine().find(entry.first); advert && advert->value.domain == domain)
        review_later(entry.first);
  };
  review_those(open_);
  review_those(requested_replicas_);
  review_those(closed_);
  for (const auto& topic : shell_.machine().topics_of(domain))
    if (!open_.contains(topic) &&
        (!shell_.machine().keepings(topic).empty() || shell_.automatic_logs_->has_subscribers(topic)))
      review_later(topic);
}

/// A keeping that release 0.6 has signed may say that it gets files, in place of a record.
internal::log_peers topic_shell::logs::company_of(const identity& topic) const {
  const auto& machine = shell_.machine_->node;
  const auto records = machine.replica_records(topic);
  internal::log_peers peers{.near = machine.company_of(topic).near, .erased_ms = machine.erased_ms(topic)};
  for (const auto& k : machine.keepings(topic)) {
    if (!k.keeps) continue;
    const bool is_own = k.by == shell_.core_->services->self;
    if (is_own) peers.retention = k.retention;
    if (is_own) peers.keeping_ms = k.at_ms;
    if (!is_own) peers.replicas[k.by] = k.has_disk;
    auto& facts = peers.facts[is_own ? identity{} : k.by];
    facts.retention = k.retention;
    if (const auto r = records.find(k.by); r != records.end()) facts = {k.retention, r->second.holes, r->second.linked};
    if (k.gets_files && !facts.linked) facts.linked.emplace();
  }
  return peers;
}

expected<unit> topic_shell::logs::review(const identity& topic) {
  auto& machine = shell_.machine();
  const auto* advert = machine.find(topic);
  const auto domain = advert ? advert->value.domain : identity{};
  if (shell_.in_.contains(domain)) {
    start_requested_replica(topic);
    shell_.automatic_logs_->follow(topic);
  }
  record_links(topic);
  unreviewed_.erase(topic);
  auto peers = company_of(topic);
  std::map<identity, time_ms> statements;
  for (const auto& k : machine.keepings(topic))
    if (k.keeps) statements[k.by] = k.at_ms;
  auto users = machine.company_of(topic);
  std::erase(users.subscribers, topic_log_token);
  const bool is_kept = (peers.retention || !peers.replicas.empty()) && !machine.is_removed(topic);
  const bool is_used = peers.retention || users.has_publishers || !users.subscribers.empty();
  const bool is_offered = offered_to_.contains(topic) && offered_to_.at(topic) == statements;
  const bool opens = !open_.contains(topic);
  if (opens) {
    erase_if_ended(topic);
    const bool is_due = (closed_.contains(topic) && !is_offered) || shell_.unlogged_.contains(topic);
    if (!is_kept || (!is_used && !is_due)) return ok();
    HANSE_CHECK(open(topic, domain, peers.erased_ms));
    peers.near = machine.company_of(topic).near;
  }
  auto& log = open_.at(topic);
  log.recorded.reset(); // a restored node gets its last record back from others
  touched_.insert(topic);
  log.is_kept = is_kept && log.machine->log().label().domain == domain;
  log.is_used = is_used;
  if (!log.is_kept) return ok();
  peers.has_joined = users.has_joined;
  peers.is_unused = !is_used;
  log.machine->set_peers(std::move(peers), shell_.now());
  if (!is_offered) {
    log.machine->offer_to_replicas(shell_.now());
    if (log.machine->log().totals().events != 0) log.offers_until_ms = shell_.now() + offer_min_ms;
    offered_to_[topic] = std::move(statements);
  }
  machine.rely_on_log(topic, [this, topic](const chain_key& chain) {
    const auto* kept = find(topic);
    return kept ? kept->log().stored_top(chain) : 0;
  });
  seat_readers(topic, log, users.subscribers, opens && users.has_joined);
  return ok();
}

expected<unit> topic_shell::logs::open(const identity& topic, const identity& domain, time_ms erased_ms) {
  auto& machine = shell_.machine();
  auto& services = *shell_.core_->services;
  const auto earlier = machine.stored_events(topic);
  topics_effects out;
  const auto joined =
      machine.subscribe(topic, topic_log_token, earlier.empty() ? join_history_max : 0, shell_.now(), out);
  if (!joined && joined.code() != errc::already_exists) return joined;
  internal::log_host host{
      topic,
      domain,
      disk(),
      shell_.memory_.outlives_node,
      services.capacity(),
      shell_.machine_->verifier,
      services.random(),
      [this] { return shell_.next_epoch(); },
      [&machine, topic](const identity& publisher) { return machine.may_publish(topic, publisher); },
      [&machine, topic](const identity& node) { return machine.may_vouch(topic, node); },
      [&machine, topic](const chain_key& chain) { return machine.mark_of(topic, chain); },
      [&machine, domain](time_ms since_ms) { return machine.agreement_on_keepers(domain, since_ms); },
      [this] { return shell_.core_->services->clock_lead_ms(); }};
  const auto labels = std::move(closed_[topic]);
  closed_.erase(topic);
  std::erase_if(expiries_, [&topic](const auto& expiry) { return expiry.second == topic; });
  open_.emplace(topic, open_log{std::make_unique<kept_topic>(std::move(host), labels, shell_.now())});
  open_.at(topic).machine->erase_until(erased_ms); // the multicast may still hold erased events
  shell_.archives_->import(topic);
  for (const auto& events : {restore_unlogged(topic, *open_.at(topic).machine), earlier})
    for (const auto& d : events) out.emplace_back(topic_deliver{d.event, d.id, of_earlier_, d.where});
  shell_.perform(std::move(out));
  return ok();
}

/// Returns the events that this node has stored outside of a log. It has not stored the events of other nodes on which
/// they depend, so those become gaps here. A replica gets them from other logs.
std::vector<multicast_deliver> topic_shell::logs::restore_unlogged(const identity& topic, kept_topic& log) {
  auto events = shell_.unlogged_.events_of(topic);
  std::map<chain_key, std::uint64_t> causes;
  const auto note = [&causes](const auto& watermark) {
    causes[watermark.chain] = std::max(causes[watermark.chain], watermark.seq);
  };
  for (const auto& d : events) {
    std::ranges::for_each(d.event.deps, note);
    std::ranges::for_each(d.event.seen, note);
  }
  for (const auto& d : events) causes.erase(d.event.chain);
  for (const auto& [chain, seq] : causes)
    log.append_gap(internal::gap_entry({chain, 1, seq}, gap_reason::lost, shell_.now()), shell_.now());
  return events;
}

/// `was_live`: the multicast has served the subscribers so far, with their history.
void topic_shell::logs::seat_readers(const identity& topic, open_log& log, const std::vector<subscriber_token>& tokens,
                                     bool was_live) {
  for (const auto token : log.machine->subscribers())
    if (!std::ranges::binary_search(tokens, token)) {
      log.machine->unsubscribe(token);
      if (const auto s = shell_.subscriptions_.find(token); s != shell_.subscriptions_.end())
        shell_.stream_of(s->second, topic).is_logged = false;
    }
  for (const auto token : tokens) {
    const auto found = shell_.subscriptions_.find(token);
    if (found == shell_.subscriptions_.end()) continue;
    auto& s = found->second;
    auto& stream = shell_.stream_of(s, topic);
    if (stream.is_logged) continue;
    stream.is_logged = true;
    stream.withheld.clear(); // the log reads them again from the cursor
    if (!stream.has_start && (was_live || !stream.cursor.marks.empty())) {
      stream.has_start = true;
      if (s.request.history < topic_history_max) stream.cursor.since_ms = s.began_ms;
    }
    const internal::replica_wait wait{s.request.keeper_timeout_ms, s.request.wait_for_replicas,
                                      static_cast<bool>(s.request.engine)};
    if (stream.has_start)
      log.machine->subscribe(token, stream.cursor, wait);
    else
      log.machine->subscribe(token, s.request.history, s.began_ms, shell_.now(), wait);
  }
}

void topic_shell::logs::close(const identity& topic) {
  const auto log = std::move(open_.extract(topic).mapped());
  timers_.erase({log.due_ms, topic});
  closed_[topic] = log.machine->labels();
  if (!log.is_kept) offered_to_.erase(topic);
  if (const auto trim_ms = log.machine->log().next_trim_ms(); log.is_kept && trim_ms != UINT64_MAX)
    expiries_.emplace(std::max(trim_ms, shell_.now() + closed_min_ms), topic);
  return_to_multicast(topic, log.machine->log());
  shell_.run([&](auto& out) { shell_.machine().unsubscribe(topic, topic_log_token, shell_.now(), out); });
  review_later(topic);
}

bool topic_shell::logs::is_settled(const identity& topic) const {
  const auto& log = open_.at(topic);
  const auto& rows = log.machine->log();
  // A closed log asks for no receipts, so it would hold overdue events for the whole of the longest retention.
  const bool needs_receipt = !log.is_used && rows.is_overdue();
  const bool awaits_replica = rows.unsafe_own_events() != 0 || needs_receipt || log.machine->is_offering() ||
                              shell_.now() < log.offers_until_ms;
  const bool has_work = awaits_replica || shell_.unlogged_.contains(topic) || rows.next_trim_ms() <= shell_.now();
  return (!log.is_kept || !has_work) && log.machine->is_idle() && !log.run;
}

void topic_shell::logs::close_if_unused(const identity& topic) {
  if (open_.contains(topic) && review(topic) && !open_.at(topic).is_used && is_settled(topic)) close(topic);
}

bool topic_shell::logs::keeps(const identity& topic) const {
  const auto* kept = find(topic);
  return kept != nullptr && kept->log().label().kind == internal::log_kind::whole;
}

/// Subscribers that are behind get what the multicast still has. The rest is a gap.
void topic_shell::logs::return_to_multicast(const identity& topic, const internal::topic_log& log) {
  const bool is_live = !shell_.machine().is_removed(topic) && shell_.machine().company_of(topic).has_joined;
  const auto stored = is_live ? shell_.machine().stored_events(topic) : std::vector<multicast_deliver>{};
  for (auto& [token, s] : shell_.subscriptions_) {
    const auto found = s.streams.find(topic);
    if (found == s.streams.end() || !std::exchange(found->second.is_logged, false)) continue;
    auto& stream = found->second;
    if (!stream.has_start) continue;
    stream = {.cursor = stream.cursor, .has_start = true, .is_resumed = true, .may_have_gap = true};
    if (!is_live) continue;
    auto tops = log.tops().marks;
    const auto to = std::make_shared<const std::vector<subscriber_token>>(1, token);
    for (const auto& d : stored) {
      tops.erase(d.event.chain);
      topic_deliver again{d.event, d.id, to, d.where};
      if (stream.cursor.covers(d.event.chain, d.event.seq, d.event.published_ms))
        stream.may_have_gap = false;
      else
        shell_.deliver(again);
    }
    for (const auto& [chain, top] : tops)
      if (const auto watermark = stream.cursor.mark_of(chain);
          watermark < top && (watermark != 0 || stream.cursor.since_ms == 0))
        shell_.tell_gap(token, s, {topic, {chain, watermark + 1, top}, gap_reason::not_kept});
  }
}

/// Erases the log of a topic that was removed, or whose last replica has ended. Events that no replica has got stay for
/// a week, because the statement of a new replica may be on its way.
void topic_shell::logs::erase_if_ended(const identity& topic) {
  const auto* advert = shell_.machine().find(topic);
  if (!advert || !shell_.in_.contains(advert->value.domain)) return;
  const bool is_removed = shell_.machine().is_removed(topic);
  if (is_removed && shell_.machine().was_created_again(topic)) return; // its events are those of the later topic
  if (is_removed) {
    shell_.archives_->forget(topic);
    shell_.unlogged_.forget(topic);
    shell_.ended_chains_->forget(topic);
  }
  const auto labels = closed_.find(topic);
  if (labels == closed_.end()) return;
  if (!is_removed && labels->second.front().domain == advert->value.domain) {
    const auto ended_ms = shell_.machine().ended_ms(topic);
    if (ended_ms == 0) return;
    internal::topic_log log{disk(), labels->second.front()};
    const auto passed_ms = shell_.core_->services->expiry_ms();
    if (passed_ms < ended_ms + internal::tail_age_ms && log.load() && log.unsafe_own_events() != 0) return;
  }
  erase_closed(topic);
}

/// The node remembers how far its own chains had got, so that a subscriber that returns gets a gap.
void topic_shell::logs::erase_closed(const identity& topic) {
  const auto labels = closed_.extract(topic);
  if (!labels) return;
  offered_to_.erase(topic);
  internal::topic_log log{disk(), labels.mapped().front()};
  if (shell_.machine().find(topic) && !shell_.machine().is_removed(topic) && log.load())
    if (const auto date_ms = log.latest_date())
      for (const auto& [chain, seq] : log.tops().marks) shell_.ended_chains_->note_top(topic, {chain, seq}, *date_ms);
  for (const auto& label : labels.mapped()) erase(label);
}

// --- inputs ---

const kept_topic* topic_shell::logs::find(const identity& topic) const {
  const auto log = open_.find(topic);
  return log == open_.end() ? nullptr : log->second.machine.get();
}

kept_topic* topic_shell::logs::touch(const identity& topic) {
  const auto log = open_.find(topic);
  if (log == open_.end()) return nullptr;
  end_run(topic, log->second);
  touched_.insert(topic);
  shell_.finish_burst();
  return log->second.machine.get();
}

expected<kept_topic*> topic_shell::logs::touch_reviewed(const identity& topic) {
  if (unreviewed_.contains(topic)) HANSE_CHECK(review(topic));
  return touch(topic);
}

live_origin topic_shell::logs::origin_of(const topic_deliver& d) const {
  return d.to == of_earlier_ ? live_origin::earlier : live_origin::logged;
}

bool topic_shell::logs::fetches_body(const topic_deliver& d) const {
  return open_.contains(d.event.topic) && d.where.parcel && origin_of(d) == live_origin::logged;
}

void topic_shell::logs::offer(const topic_deliver& d) {
  const auto& e = d.event;
  auto& log = open_.at(e.topic);
  if (is_event_content(e.body.view())) return touch(e.topic)->look(shell_.now());
  if (log.run && log.run->parcel == d.where.parcel && log.run->range.chain == e.chain &&
      log.run->range.last + 1 == e.seq) {
    log.run->range.last = e.seq;
  } else {
    touch(e.topic);
    log.run = {{e.chain, e.seq, e.seq}, d.where.parcel, origin_of(d)};
  }
  if (e.body.size() > event_body_max) end_run(e.topic, log, e.body);
}

void topic_shell::logs::pass(topic_pass join) {
  if (!open_.contains(join.event.topic)) return;
  topic_deliver d{
      std::move(join.event), {}, std::make_shared<const std::vector<subscriber_token>>(*of_earlier_), join.where};
  shell_.deliver(d);
}

expected<internal::entry_ptr> topic_shell::logs::make_entry(const identity& topic, const chain_range& range,
                                                            const std::shared_ptr<const event_parcel>& parcel,
                                                            const shared_bytes& large) const {
  if (large.empty()) return internal::open_entry(topic, range, parcel, {});
  for (const auto& secret : shell_.settings_[open_.at(topic).machine->log().label().domain].secrets) {
    HANSE_TRY(auto entry, internal::open_entry(topic, range, parcel, {large, secret}));
    if (internal::verify_large_body(*entry)) return entry;
  }
  return error{errc::bad_checksum, "the publisher of a large event had a pre-shared key that this node lacks; give "
                                   "all members the same file of keys"};
}

void topic_shell::logs::end_run(const identity& topic, open_log& log, const shared_bytes& large) {
  const auto run = std::exchange(log.run, std::nullopt);
  if (!run || !log.machine->log().lacks_some_of(run->range, shell_.now())) return;
  const auto entry = make_entry(topic, run->range, run->parcel, large);
  if (!entry) return shell_.refuse("event_refused", run->range.chain.publisher, entry.error());
  log.machine->offer(*entry, run->origin, shell_.now());
}

void topic_shell::logs::receive(const topic_log_body& body) {
  auto* log = touch(body.topic);
  if (!log) return shell_.ended_chains_->receive(body);
  if (const auto done = log->receive(body.from, body.body, shell_.now()); !done)
    shell_.refuse("topic_body_refused", body.from, done.error());
}

void topic_shell::logs::note_clock_step(time_ms step_ms) {
  for (const auto& [topic, log] : open_) touch(topic)->note_clock_step(step_ms);
}

// --- effects ---

time_ms topic_shell::logs::next_timer() const {
  const auto first_of = [](const auto& timers) { return timers.empty() ? UINT64_MAX : timers.begin()->first; };
  return std::min(first_of(timers_), first_of(expiries_));
}

void topic_shell::logs::flush() {
  while (!expiries_.empty() && expiries_.begin()->first <= shell_.now()) {
    const auto topic = expiries_.extract(expiries_.begin()).value().second;
    offered_to_.erase(topic); // the log needs new receipts before it drops anything
    unreviewed_.insert(topic);
  }
  for (const auto& topic : std::exchange(unreviewed_, {}))
    if (const auto done = review(topic); !done)
      shell_.core_->services->log(log_level::error, "topic_log_failed",
                                  {{"topic", to_short_string(topic)}, {"reason", to_string(done.error())}});
  for (auto t = timers_.begin(); t != timers_.end() && t->first <= shell_.now(); ++t) touched_.insert(t->second);
  for (const auto& topic : std::exchange(touched_, {})) {
    const auto found = open_.find(topic);
    if (found == open_.end()) continue;
    auto& log = found->second;
    perform(topic, log);
    record_holes(topic, log);
    if (log.is_kept && shell_.unlogged_.contains(topic)) take_unlogged(topic, log);
    if (log.is_kept && !log.has_ended_chains) take_ended_chains(topic, log);
    if ((!log.is_kept || !log.is_used) && is_settled(topic)) close(topic);
  }
}

void topic_shell::logs::perform(const identity& topic, open_log& log) {
  auto& machine = shell_.machine();
  auto& services = *shell_.core_->services;
  const auto now = shell_.now();
  end_run(topic, log);
  auto effects = log.machine->take_effects(now);
  timers_.erase({log.due_ms, topic});
  log.due_ms = log.machine->next_timer();
  if (log.due_ms != UINT64_MAX) timers_.emplace(log.due_ms, topic);
  if (effects.commit)
    write(*std::move(effects.commit),
          [this, topic, ended = effects.ended_log, then = std::exchange(log.after_next_commit, {})] {
            touch(topic)->committed(shell_.now());
            if (ended) sweep(ended->number);
            for (const auto& f : then) f();
          });
  else if (log.machine->log().is_committed())
    for (const auto& f : std::exchange(log.after_next_commit, {})) f();
  topics_effects out;
  for (const auto& [entry, is_own, fills_hole] : effects.stored) {
    const bool is_live = is_own || (!entry->gap && entry->events.back().published_ms + internal::tail_age_ms > now);
    machine.follow_log(topic, {entry->range, is_live ? entry->parcel : nullptr, entry->places, is_own}, now, out);
  }
  // A node that has no log of the topic yet learns from the multicast's join which old events it need not wait for.
  if (log.machine->is_current() && !std::exchange(log.has_told_heads, true))
    for (const auto& [chain, head] : log.machine->log().heads())
      if (const auto seq = std::min(head, log.machine->log().stored_top(chain)); seq != 0)
        machine.follow_log(topic, {{chain, seq, seq}}, now, out);
  if (!effects.stored.empty()) machine.flush(now, out);
  for (const auto& m : effects.messages) machine.tell_log(m.to, topic, m.body, out);
  for (auto& fault : effects.faults) out.emplace_back(std::move(fault));
  for (const auto& [event, why] : effects.warnings)
    services.log(log_level::warning, event, {{"topic", to_short_string(topic)}, {"reason", to_string(why)}});
  if (effects.forced_drops != 0) forced_drops_[topic] += effects.forced_drops;
  if (effects.wakes)
    for (const auto token : log.machine->subscribers()) shell_.readable_.insert(token);
  shell_.perform(std::move(out));
  for (const auto& [done, outcome] : effects.outcomes) done(outcome);
}

/// Other nodes may still have events that this one has published outside of a log. The rest of them becomes a gap.
void topic_shell::logs::take_unlogged(const identity& topic, open_log& log) {
  auto& kept = *log.machine;
  if (!log.has_taken_unlogged) {
    if (!kept.has_caught_up(shell_.now()) || shell_.contents_.waiting(topic) != 0) return;
    touch(topic);
    for (const auto& gap : shell_.unlogged_.gaps_of(topic)) kept.append_gap(gap, shell_.now());
    kept.offer_to_replicas(shell_.now());
    log.has_taken_unlogged = true;
  } else if (kept.log().is_committed()) {
    shell_.unlogged_.forget(topic);
    log.has_taken_unlogged = false;
  }
}

/// A durable subscriber may resume from a time when nobody kept the topic. It gets a gap for the chains of this node
/// that have ended since, as far as no log has them.
void topic_shell::logs::take_ended_chains(const identity& topic, open_log& log) {
  if (!log.machine->has_caught_up(shell_.now()) || shell_.unlogged_.contains(topic)) return;
  log.has_ended_chains = true;
  const auto is_chosen = [](const topic_keeping& k) { return k.keeps && !is_automatic(k.retention); };
  const auto gaps = shell_.ended_chains_->gaps_of(topic);
  if (gaps.empty() || std::ranges::any_of(shell_.machine().keepings(topic), is_chosen)) return;
  for (const auto& gap : gaps)
    touch(topic)->append_gap(internal::gap_entry(gap.range, gap_reason::not_kept, gap.stored_ms), shell_.now());
  log.machine->offer_to_replicas(shell_.now());
}

bool topic_shell::logs::hand_over() {
  bool waits = false;
  for (const auto& [topic, log] : open_) waits |= touch(topic)->hand_over(shell_.now());
  return waits;
}

bool topic_shell::logs::are_committed() const {
  return std::ranges::all_of(open_, [](const auto& log) { return log.second.machine->is_idle(); });
}

std::uint64_t topic_shell::logs::events_only_in_memory() const {
  std::uint64_t events = 0;
  for (const auto& [topic, log] : open_)
    events +=
        shell_.memory_.outlives_node ? log.machine->log().uncommitted_events() : log.machine->log().unsafe_own_events();
  return events;
}

void topic_shell::logs::describe(const identity& topic, topic_report& report) const {
  report.kept = requested_replicas_.contains(topic) && requested_replicas_.at(topic).age_ms != 0;
  for (const auto& k : shell_.machine_->node.keepings(topic)) {
    if (k.keeps) report.keepers.push_back(k);
    report.kept |= k.keeps && k.by == shell_.core_->services->self;
  }
  const auto is_of_replica = [](const auto& label) { return label.kind != internal::log_kind::tail; };
  if (const auto labels = closed_.find(topic); labels != closed_.end() && !report.in_domain) // it may not be loaded yet
    report.kept |= std::ranges::any_of(labels->second, is_of_replica);
  if (const auto drops = forced_drops_.find(topic); drops != forced_drops_.end()) report.forced_drops = drops->second;
  const auto* kept = find(topic);
  report.is_copying = report.kept && (!kept || !kept->has_caught_up(shell_.now()) || kept->is_repairing());
  if (!kept) return;
  const auto& log = kept->log();
  report.holds_overdue_events = log.is_overdue();
  std::uint64_t lost = 0;
  for (const auto& hole : kept->holes()) lost += hole.range.last - hole.range.first + 1;
  if (report.kept)
    report.archive = {log.totals().events - std::min(log.totals().events, log.uncommitted_events()),
                      log.totals().size_bytes, lost};
  report.unconfirmed_events = log.unsafe_own_events();
  report.awaited_keepers = kept->awaited_replicas();
  if (kept->failure().code != errc::none) report.why = kept->failure();
}

} // namespace hanse
