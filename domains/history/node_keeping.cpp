// Which topics this node keeps, and what it signs about its logs. See internal/node_logs.hpp.
#include "hanse/domains/history/internal/node_logs.hpp"

#include <algorithm>

namespace hanse::internal {

expected<unit> node_logs::keep(const identity& topic, bool wanted, std::optional<topic_retention> retention, bool force,
                               time_ms now) {
  if (!wanted && !force && has_last_copy(topic))
    return error{
        errc::permission_denied,
        "this node may be the topic's last log replica, so ending it drops the old events for good; run `hanse "
        "topic keep` at another member first, or use `hanse topic keep --end --force`"};
  const auto is_valid = [](std::uint64_t bound) { return bound != 0 && bound <= topic_retention::unlimited; };
  if (retention && (!is_valid(retention->age_ms) || !is_valid(retention->size_bytes)))
    return error{errc::bad_value, "a retention is at least 1, and at most topic_retention::unlimited"};
  std::optional<topic_retention> before, stated;
  if (const auto requested = requests_.extract(topic)) {
    if (requested.mapped().age_ms != 0) before = requested.mapped();
    context_.out.requests.emplace_back(topic, std::nullopt);
  }
  for (const auto& k : machine().keepings(topic))
    if (k.by == self() && k.keeps && !is_automatic(k.retention)) before = stated = k.retention;
  const auto after = wanted ? std::optional{retention.value_or(before.value_or(topic_retention{}))} : std::nullopt;
  if (!is_in_domain_of(topic)) {
    context_.out.requests.emplace_back(topic, requests_[topic] = after.value_or(topic_retention{0, 0}));
    return ok();
  }
  if (!after && !stated) return ok(); // otherwise it signs anew, because a restored disk may lack its last statement
  HANSE_CHECK(machine().keep(topic, after, context_.host.has_disk, context_.host.key, now, context_.out.of_topics));
  return review(topic, now);
}

bool node_logs::has_whole_log(const identity& topic) const {
  const auto is_whole = [](const log_label& label) { return label.kind != log_kind::tail; };
  if (const auto* log = find(topic)) return is_whole(log->log().label());
  return closed_.contains(topic) && std::ranges::any_of(closed_.at(topic), is_whole);
}

bool node_logs::is_replica(const identity& topic) const {
  const auto is_own = [this](const topic_keeping& k) { return k.keeps && k.by == self(); };
  return (requests_.contains(topic) && requests_.at(topic).age_ms != 0) ||
         std::ranges::any_of(machine().keepings(topic), is_own) || (!is_in_domain_of(topic) && has_whole_log(topic));
}

/// A replica that ends holds its events until another one has them. An automatic replica or one without a disk would
/// not keep them for long. Outside of the topic's domain, this node cannot tell which other replicas there are.
bool node_logs::has_last_copy(const identity& topic) const {
  if (!is_in_domain_of(topic)) return has_whole_log(topic);
  bool is_chosen = false;
  for (const auto& k : machine().keepings(topic)) {
    if (!k.keeps || is_automatic(k.retention)) continue;
    if (k.by == self())
      is_chosen = true;
    else if (k.has_disk || !context_.host.has_disk)
      return false;
  }
  return is_chosen && !machine().is_removed(topic); // even with an empty log, as others may hold events for it
}

void node_logs::follow_request(const identity& topic, time_ms now) {
  const auto requested = requests_.extract(topic);
  if (!requested) return;
  const auto retention = requested.mapped();
  const bool is_wanted = retention.age_ms != 0 && !machine().is_removed(topic);
  const auto own = is_wanted && retention != topic_retention{} ? std::optional{retention} : std::nullopt;
  if (context_.note(keep(topic, is_wanted, own, true, now), log_remark::severity::error, "topic_not_kept", topic))
    context_.out.requests.emplace_back(topic, std::nullopt);
}

/// A replica takes part in its topic as a subscriber does.
expected<unit> node_logs::take_part(const identity& topic, bool is_replica, time_ms now) {
  if (is_replica == replicas_.contains(topic)) return ok();
  if (is_replica) {
    HANSE_CHECK(machine().subscribe(topic, topic_log_token, now, context_.out.of_topics));
    replicas_.insert(topic);
  } else {
    machine().unsubscribe(topic, topic_log_token, now, context_.out.of_topics);
    replicas_.erase(topic);
  }
  return ok();
}

// --- the records of replicas ---

void node_logs::update_record(const identity& topic, const std::function<void(replica_record&)>& change, time_ms now) {
  context_.note(machine().update_replica_record(topic, change, context_.host.key, now, context_.out.of_topics),
                log_remark::severity::refusal, "topic_not_recorded", topic);
}

void node_logs::note_sync_file(const identity& topic, time_ms now) {
  const auto peers = peers_of(topic);
  const auto keep_only_near = [&peers](replica_record& r) {
    std::ranges::copy_if(peers.near, std::back_inserter(r.linked.emplace()),
                         [&peers](const identity& node) { return peers.replicas.contains(node); });
    std::ranges::sort(*r.linked);
  };
  if (peers.retention) update_record(topic, keep_only_near, now);
}

void node_logs::record_links(const identity& topic, time_ms now) {
  const auto peers = peers_of(topic);
  const auto add_near = [&peers](replica_record& r) {
    const auto own = peers.facts.find({});
    r.linked = own == peers.facts.end() ? std::nullopt : own->second.linked;
    if (!r.linked) return;
    std::erase_if(*r.linked, [&peers](const identity& node) { return !peers.replicas.contains(node); });
    for (const auto& node : peers.near)
      if (peers.replicas.contains(node) && !std::ranges::contains(*r.linked, node)) r.linked->push_back(node);
    std::ranges::sort(*r.linked);
  };
  update_record(topic, add_near, now);
}

/// A hole leaves the record at once, but enters it only after the logs within reach have been searched.
void node_logs::record_holes(const identity& topic, open_log& log, time_ms now) {
  if (!log.may_stay || !log.machine->is_current() || log.machine->log().is_automatic()) return; // a record is for good
  std::vector<chain_range> holes;
  for (const auto& hole : log.machine->holes()) holes.push_back(hole.range);
  std::pair state{log.machine->is_repairing(), std::move(holes)};
  if (log.recorded == state) return;
  log.recorded = state;
  const auto follow_holes = [&state](replica_record& r) {
    std::erase_if(r.holes,
                  [&state](const chain_range& hole) { return !std::ranges::binary_search(state.second, hole); });
    if (!state.first) r.holes = state.second;
  };
  update_record(topic, follow_holes, now);
}

/// A keeping that release 0.6 has signed may say that it gets files, in place of a record.
log_peers node_logs::peers_of(const identity& topic) const {
  const auto records = machine().replica_records(topic);
  auto company = machine().is_removed(topic) ? topic_company{} : machine().company_of(topic);
  log_peers peers{.near = std::move(company.near),
                  .has_joined = company.has_joined,
                  .erased_ms = machine().erased_ms(topic),
                  .holders = std::move(company.holders),
                  .further = std::move(company.further)};
  for (const auto& k : machine().keepings(topic)) {
    if (!k.keeps) continue;
    const bool is_own = k.by == self();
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

} // namespace hanse::internal
