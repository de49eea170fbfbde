#include "hanse/actors/topics/topic_logs.hpp"

#include "hanse/actors/durable/internal/durable_engines.hpp"
#include "hanse/actors/topics/archive_import.hpp"
#include "hanse/actors/topics/automatic_logs.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"

#include <algorithm>

namespace hanse {

using internal::kept_topic;

namespace {

/// How long an unused log stays open after it was offered or asked. One replica's confirmation ends an offer, but a new
/// replica may still want the events that the others have dropped.
constexpr time_ms serve_min_ms = 10'000;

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
  for (const auto& [topic, of_topic] : closed_) shell_.machine().set_logged(topic, true, shell_.now());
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
    return error{
        errc::permission_denied,
        "this node may be the topic's last log replica, so ending it drops the old events for good; run `hanse "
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
  topics_effects out;
  HANSE_CHECK(shell_.machine().keep(topic, after, shell_.memory_.outlives_node, *shell_.core_->key, shell_.now(), out));
  shell_.perform(std::move(out));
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
  if (!log.may_stay || !log.machine->is_current() || log.machine->log().is_automatic()) return; // a record is for good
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
    if (!open_.contains(topic) && (!shell_.machine().keepings(topic).empty() || shell_.unlogged_.has_entries(topic)))
      review_later(topic);
}

/// A keeping that release 0.6 has signed may say that it gets files, in place of a record.
internal::log_peers topic_shell::logs::company_of(const identity& topic) const {
  const auto& machine = shell_.machine_->node;
  const auto records = machine.replica_records(topic);
  auto company = machine.is_removed(topic) ? topic_company{} : machine.company_of(topic);
  internal::log_peers peers{.near = std::move(company.near),
                            .has_joined = company.has_joined,
                            .erased_ms = machine.erased_ms(topic),
                            .holders = std::move(company.holders),
                            .further = std::move(company.further)};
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
  if (advert) forgotten_.erase(topic); // it has come back
  if (shell_.in_.contains(domain)) {
    start_requested_replica(topic);
    shell_.automatic_logs_->follow(topic);
  }
  record_links(topic);
  std::map<identity, time_ms> statements;
  for (const auto& k : machine.keepings(topic))
    if (k.keeps) statements[k.by] = k.at_ms;
  const bool is_removed = machine.is_removed(topic);
  const auto has_place = take_part(topic, statements.contains(shell_.core_->services->self) && !is_removed);
  unreviewed_.erase(topic);
  auto peers = company_of(topic);
  const auto users = is_removed ? topic_company{} : machine.company_of(topic);
  const bool may_stay = shell_.in_.contains(domain) && !machine.is_erased(topic);
  const bool is_used = users.has_publishers || !users.subscribers.empty();
  const bool is_offered = offered_to_.contains(topic) && offered_to_.at(topic) == statements;
  const bool is_wanted = wanted_.erase(topic) != 0;
  if (!open_.contains(topic)) {
    erase_if_ended(topic);
    const bool is_due = is_wanted || (closed_.contains(topic) && !is_offered) || shell_.unlogged_.has_entries(topic);
    if (!may_stay || (!is_used && !is_due)) return has_place;
    open(topic, domain, peers.erased_ms);
  }
  auto& log = open_.at(topic);
  log.recorded.reset(); // a restored node gets its last record back from others
  touched_.insert(topic);
  log.may_stay = may_stay && log.machine->log().label().domain == domain;
  const bool has_events = log.machine->log().totals().events != 0;
  if (std::exchange(log.is_used, is_used) || (!is_offered && !statements.empty()))
    if (has_events) log.serves_until_ms = shell_.now() + serve_min_ms;
  if (!log.may_stay) return has_place;
  peers.is_unused = !is_used;
  if (!is_used) peers.holders = peers.further = {}; // or else unused logs would keep each other open
  log.machine->set_peers(std::move(peers), shell_.now());
  log.machine->set_tail_bytes(budget_.share_bytes());
  if (!is_offered) {
    log.machine->offer_to_replicas(shell_.now());
    offered_to_[topic] = std::move(statements);
  }
  seat_readers(topic, log, users.subscribers);
  return has_place;
}

/// A replica takes part in its topic as a subscriber does.
expected<unit> topic_shell::logs::take_part(const identity& topic, bool is_replica) {
  auto& machine = shell_.machine();
  if (is_replica == replicas_.contains(topic)) return ok();
  topics_effects out;
  if (is_replica) {
    HANSE_CHECK(machine.subscribe(topic, topic_log_token, shell_.now(), out));
    replicas_.insert(topic);
  } else {
    machine.unsubscribe(topic, topic_log_token, shell_.now(), out);
    replicas_.erase(topic);
  }
  shell_.perform(std::move(out));
  return ok();
}

void topic_shell::logs::open(const identity& topic, const identity& domain, time_ms erased_ms) {
  auto& machine = shell_.machine();
  auto& services = *shell_.core_->services;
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
      [&machine, topic](const identity& publisher) { return machine.has_departed(topic, publisher); },
      [&machine, domain](time_ms since_ms) { return machine.agreement_on_keepers(domain, since_ms); },
      [this] { return shell_.core_->services->clock_lead_ms(); }};
  const auto labels = std::move(closed_[topic]);
  closed_.erase(topic);
  std::erase_if(expiries_, [&topic](const auto& expiry) { return expiry.second == topic; });
  auto& log = *open_.emplace(topic, open_log{std::make_unique<kept_topic>(std::move(host), labels, shell_.now())})
                   .first->second.machine;
  log.erase_until(erased_ms);
  machine.set_logged(topic, true, shell_.now());
  shell_.archives_->import(topic);
  if (!shell_.unlogged_.has_entries(topic)) return;
  for (const auto& entry : shell_.unlogged_.entries_of(topic)) log.import(entry, shell_.now());
  after_commit(topic, [this, erasures = shell_.unlogged_.forget_entries(topic)] { shell_.write(erasures); });
}

void topic_shell::logs::seat_readers(const identity& topic, open_log& log,
                                     const std::vector<subscriber_token>& tokens) {
  for (const auto token : log.machine->subscribers())
    if (!std::ranges::binary_search(tokens, token)) {
      log.machine->unsubscribe(token);
      if (const auto s = shell_.subscriptions_.find(token); s != shell_.subscriptions_.end())
        s->second.streams.at(topic).is_seated = false;
    }
  for (const auto token : tokens) {
    const auto found = shell_.subscriptions_.find(token);
    if (found == shell_.subscriptions_.end()) continue;
    auto& s = found->second;
    auto& stream = s.streams.try_emplace(topic, topic_cursor{topic}).first->second;
    if (std::exchange(stream.is_seated, true)) continue;
    const internal::replica_wait wait{s.request.keeper_timeout_ms, s.request.wait_for_replicas,
                                      static_cast<bool>(s.request.engine)};
    if (stream.has_start)
      log.machine->subscribe(token, stream.cursor, wait);
    else
      log.machine->subscribe(token, s.request.history, s.began_ms, shell_.now(), wait);
  }
}

bool topic_shell::logs::is_settled(const open_log& log) const {
  const auto& rows = log.machine->log();
  // A closed log asks for no receipts, so it would hold overdue events for the whole of the longest retention.
  const bool has_work = log.is_used || rows.unsafe_own_events() != 0 || rows.is_overdue() ||
                        log.machine->is_offering() || shell_.now() < log.serves_until_ms ||
                        rows.next_trim_ms() <= shell_.now();
  return (!log.may_stay || !has_work) && log.machine->is_idle();
}

/// A log stays on the disk after its events have expired, so that a subscriber that returns gets a gap for them.
void topic_shell::logs::close(const identity& topic) {
  seat_readers(topic, open_.at(topic), {});
  const auto log = std::move(open_.extract(topic).mapped());
  const auto& rows = log.machine->log();
  timers_.erase({log.due_ms, topic});
  closed_[topic] = log.machine->labels();
  if (!log.may_stay) offered_to_.erase(topic);
  if (log.may_stay && rows.next_trim_ms() != UINT64_MAX)
    expiries_.emplace(std::max(rows.next_trim_ms(), shell_.now() + closed_min_ms), topic);
  if (log.may_stay && rows.tops().marks.empty() && log.machine->failure().code == errc::none) erase_closed(topic);
  review_later(topic);
}

bool topic_shell::logs::keeps(const identity& topic) const {
  const auto* kept = find(topic);
  return kept != nullptr && kept->log().label().kind == internal::log_kind::whole;
}

void topic_shell::logs::erase_later(const identity& topic) {
  forgotten_.insert(topic);
  review_later(topic);
}

/// Erases the closed log of a topic that was erased or forgotten, or that has moved to another domain.
void topic_shell::logs::erase_if_ended(const identity& topic) {
  const auto* advert = shell_.machine().find(topic);
  const bool is_member = advert != nullptr && shell_.in_.contains(advert->value.domain);
  if (forgotten_.erase(topic) != 0 || (is_member && shell_.machine().is_erased(topic))) {
    shell_.archives_->forget(topic);
    shell_.write(shell_.unlogged_.forget(topic));
    erase_closed(topic);
  } else if (is_member && closed_.contains(topic) && closed_.at(topic).front().domain != advert->value.domain) {
    erase_closed(topic);
  }
}

void topic_shell::logs::erase_closed(const identity& topic) {
  const auto labels = closed_.extract(topic);
  if (!labels) return;
  offered_to_.erase(topic);
  note_size(topic, 0);
  shell_.machine().set_logged(topic, false, shell_.now());
  for (const auto& label : labels.mapped()) erase(label);
}

void topic_shell::logs::note_size(const identity& topic, std::uint64_t size_bytes) {
  if (!budget_.note_size(topic, size_bytes)) return;
  for (const auto& [other, log] : open_)
    if (log.may_stay) touch(other)->set_tail_bytes(budget_.share_bytes());
  for (const auto& [other, labels] : closed_)
    if (budget_.exceeds_share(other) && wanted_.insert(other).second) review_later(other);
}

// --- inputs ---

const kept_topic* topic_shell::logs::find(const identity& topic) const {
  const auto log = open_.find(topic);
  return log == open_.end() ? nullptr : log->second.machine.get();
}

kept_topic* topic_shell::logs::touch(const identity& topic) {
  const auto log = open_.find(topic);
  if (log == open_.end()) return nullptr;
  touched_.insert(topic);
  shell_.finish_burst();
  return log->second.machine.get();
}

expected<kept_topic*> topic_shell::logs::touch_reviewed(const identity& topic) {
  if (unreviewed_.contains(topic)) HANSE_CHECK(review(topic));
  return touch(topic);
}

expected<kept_topic*> topic_shell::logs::touch_opened(const identity& topic) {
  if (!open_.contains(topic) && wanted_.insert(topic).second) unreviewed_.insert(topic);
  HANSE_TRY(auto* log, touch_reviewed(topic));
  if (log == nullptr) return error{errc::not_found, "this node is not in the topic's domain"};
  open_.at(topic).serves_until_ms = shell_.now() + serve_min_ms;
  return log;
}

void topic_shell::logs::receive(topic_log_body body) {
  auto* log = touch(body.topic);
  if (log == nullptr) {
    for_closed_.push_back(std::move(body));
    return shell_.finish_burst();
  }
  open_.at(body.topic).serves_until_ms = shell_.now() + serve_min_ms;
  if (const auto done = log->receive(body.from, body.body, shell_.now()); !done)
    shell_.refuse("topic_body_refused", body.from, done.error());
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
  for (auto& body : std::exchange(for_closed_, {}))
    if (touch_opened(body.topic)) receive(std::move(body));
  for (auto t = timers_.begin(); t != timers_.end() && t->first <= shell_.now(); ++t) touched_.insert(t->second);
  for (const auto& topic : std::exchange(touched_, {})) {
    const auto found = open_.find(topic);
    if (found == open_.end()) continue;
    auto& log = found->second;
    perform(topic, log);
    record_holes(topic, log);
    const auto& rows = log.machine->log();
    note_size(topic, keeps(topic) && !rows.is_automatic() ? 0 : rows.totals().size_bytes);
    if (is_settled(log)) close(topic);
  }
}

void topic_shell::logs::perform(const identity& topic, open_log& log) {
  auto& machine = shell_.machine();
  auto& services = *shell_.core_->services;
  const auto now = shell_.now();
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
  auto& counts = shell_.notes_[topic].logged;
  counts.repaired += effects.fetched_events;
  for (const auto& [entry, is_own, fills_hole] : effects.stored) {
    counts.delivered += entry->events.size();
    counts.published += is_own ? entry->events.size() : 0;
    machine.note_logged(topic, {entry->range.chain, entry->range.last});
    if (is_own && entry->parcel) machine.broadcast(topic, entry->parcel->wire, now, out);
  }
  for (const auto& proof : effects.forks) machine.report_fork(topic, proof, out);
  if (!effects.stored.empty()) machine.flush(now, out);
  for (const auto& m : effects.messages) topics::tell_log(m.to, topic, m.body, out);
  for (auto& fault : effects.faults) out.emplace_back(std::move(fault));
  for (const auto& [event, why] : effects.warnings)
    services.log(log_level::warning, event, {{"topic", to_short_string(topic)}, {"reason", to_string(why)}});
  if (effects.forced_drops != 0) forced_drops_[topic] += effects.forced_drops;
  if (effects.wakes)
    for (const auto token : log.machine->subscribers()) shell_.readable_.insert(token);
  shell_.perform(std::move(out));
  for (const auto& [done, outcome] : effects.outcomes) done(outcome);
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
  for (const auto& [topic, log] : open_) events += log.machine->events_only_in_memory();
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
  report.info.multicast.pending = kept->early_events();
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
