// Connects the logs of this node's topics (domains/history/internal/node_logs.hpp) to the store and the subscribers.
#include "hanse/actors/durable/internal/durable_engines.hpp"
#include "hanse/actors/durable/internal/engine_rows.hpp"
#include "hanse/actors/topics/archive_import.hpp"
#include "hanse/protocols/turn/internal/turn_inputs.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"

#include <algorithm>

namespace hanse {

namespace {

using internal::row_kind;

expected<std::shared_ptr<record_store>> open_store(const node_core& core) {
  HANSE_TRY(const auto weak, core.durable->disk());
  if (auto store = weak.lock()) return store;
  return error{errc::cancelled, "the node has stopped"};
}

expected<internal::log_writes> read_log_rows(const node_core& core, byte_view from, byte_view to, std::size_t limit,
                                             bool with_values) {
  HANSE_TRY(const auto store, open_store(core));
  HANSE_TRY(auto records, with_values ? store->scan(internal::topic_log_table, from, to, limit)
                                      : store->scan_keys(internal::topic_log_table, from, to, limit));
  internal::log_writes rows;
  rows.reserve(records.size());
  for (auto& r : records) rows.push_back({std::move(r.key), std::move(r.value)});
  return rows;
}

expected<internal::topic_surveys> stored_subscribers(const node_core& core) {
  HANSE_TRY(const auto store, open_store(core));
  internal::topic_surveys found;
  const bytes end(identity::size_bytes + 1, std::byte{0xff});
  for (bytes from;; from.push_back(std::byte{0xff})) {
    HANSE_TRY(const auto first, store->scan_keys(internal::state_table, from, end, 1));
    if (first.empty()) return found;
    from = first.front().key;
    from.resize(identity::size_bytes);
    HANSE_TRY(const auto engine, identity::decode_unchecked(from));
    HANSE_TRY(const auto rows, internal::rows_of(store, engine).scan(internal::row_key(row_kind::subscription)));
    for (const auto& [key, value] : rows) {
      HANSE_TRY(const auto topic, identity::decode_unchecked(as_byte_view(key).subspan(1)));
      found[topic].engines.try_emplace(engine);
    }
  }
}

} // namespace

// --- what the logs ask ---

internal::logs_host topic_shell::host_of_logs() {
  auto& services = *core_->services;
  return {.machine = machine(),
          .key = *core_->key,
          .disk = [this](auto... range) { return read_log_rows(*core_, range...); },
          .has_disk = memory_.outlives_node,
          .limits = services.capacity(),
          .verifier = machine_->verifier,
          .random = services.random(),
          .next_number = [this] { return next_epoch(); },
          .clock_lead_ms = [&services] { return services.clock_lead_ms(); },
          .expiry_ms = [&services] { return services.expiry_ms(); },
          .start_of = std::bind_front(&topic_shell::start_of, this),
          .stored_subscribers = [this] { return stored_subscribers(*core_); },
          .survey = std::bind_front(&topic_shell::survey, this),
          .has_old_events = [this](const identity& topic) { return unlogged_.has_entries(topic); },
          .import_old_events = std::bind_front(&topic_shell::import_old_events, this)};
}

std::optional<internal::reader_start> topic_shell::start_of(const identity& topic, subscriber_token token) {
  const auto found = subscriptions_.find(token);
  if (found == subscriptions_.end()) return std::nullopt;
  auto& s = found->second;
  const auto& from = s.streams.try_emplace(topic, topic_cursor{topic}).first->second;
  return internal::reader_start{
      from.has_start ? std::optional{from.cursor} : std::nullopt,
      s.request.history,
      s.began_ms,
      {s.request.keeper_timeout_ms, s.request.wait_for_replicas, static_cast<bool>(s.request.engine)}};
}

expected<unit> topic_shell::survey(internal::topic_surveys& surveys) const {
  for (const auto& [token, s] : subscriptions_)
    for (const auto& [topic, from] : s.streams)
      if (surveys.contains(topic)) surveys.at(topic).readers.push_back(from.cursor);
  std::set<std::pair<identity, identity>> listening;
  for (const auto& [token, s] : subscriptions_) listening.emplace(s.request.topic, s.request.engine);
  HANSE_TRY(const auto store, open_store(*core_));
  for (auto& [topic, of_topic] : surveys)
    for (auto& [engine, seen] : of_topic.engines) {
      const auto rows = internal::rows_of(store, engine);
      const auto place = internal::stored_place_in(rows, topic);
      if (!place && place.code() != errc::not_found) return place.error();
      HANSE_TRY(const auto header_bytes, rows.size_of(internal::row_key(row_kind::header)));
      seen = {listening.contains({topic, engine}), header_bytes != 0,
              place ? std::optional{place->cursor} : std::nullopt};
    }
  return ok();
}

void topic_shell::import_old_events(const identity& topic, internal::kept_topic& log) {
  archives_->import(topic);
  if (!unlogged_.has_entries(topic)) return;
  for (const auto& entry : unlogged_.entries_of(topic)) log.import(entry, now());
  logs_.after_commit(topic, [this, erasures = unlogged_.forget_entries(topic)] { write(erasures); });
}

// --- inputs ---

void topic_shell::restore_logs(const std::vector<record>& requests) {
  for (const auto& r : requests) {
    topic_retention retention;
    msgpack_reader in{r.value};
    internal::read_array(in, retention.age_ms, retention.size_bytes);
    if (const auto topic = identity::decode(r.key); topic && in.finish()) logs_.restore_request(*topic, retention);
  }
  const auto restored = core_->durable->has_disk() ? logs_.restore(now()) : ok();
  if (restored) return;
  const auto& services = *core_->services;
  services.log(log_level::error, "not_restored", {{"reason", to_string(restored.error())}});
  if (services.on_fatal) services.on_fatal(restored.error());
}

/// Answers when the node's statement is durable.
caf::result<void> topic_shell::keep(const identity& topic, bool wanted, std::optional<topic_retention> retention,
                                    bool force) {
  if (const auto can = wanted ? available(topic) : ok(); !can) return to_caf(can.error());
  if (wanted && machine().find(topic)) publishing_.make_room_for(topic);
  const auto done = logs().keep(topic, wanted, retention, force, now());
  perform(logs_.take_effects());
  return once_stored(done);
}

// --- effects ---

void topic_shell::perform(internal::logs_effects effects) {
  for (auto& c : effects.commits) commit(std::move(c));
  readable_.insert_range(effects.readable);
  if (!effects.of_topics.empty()) perform(std::move(effects.of_topics));
  for (const auto& [topic, retention] : effects.requests)
    write(topic_kept_table, to_bytes(topic.wire()),
          retention ? internal::encode_array(retention->age_ms, retention->size_bytes) : bytes{});
  for (const auto& keeping : effects.forgotten_keepings) erase_keeping(keeping);
  for (const auto& topic : effects.erased_topics) {
    archives_->forget(topic);
    write(unlogged_.forget(topic));
  }
  for (const auto& [severity, event, about, why, engine] : effects.remarks) {
    if (severity == internal::log_remark::severity::refusal) {
      refuse(event, about, why);
      continue;
    }
    const auto level = severity == internal::log_remark::severity::error ? log_level::error : log_level::warning;
    log_fields fields{{"topic", to_short_string(about)}, {"reason", to_string(why)}};
    if (engine) fields.push_back({"engine", to_short_string(engine)});
    core_->services->log(level, event, fields);
  }
  for (const auto& answer : effects.answers) answer();
}

/// If the write fails, the store stops the node.
void topic_shell::commit(internal::log_commit c) {
  std::vector<record> records;
  records.reserve(c.writes.size());
  for (auto& [key, value] : std::exchange(c.writes, {}))
    records.push_back({std::string{internal::topic_log_table}, std::move(key), std::move(value).value_or(bytes{})});
  const std::function<void()> then = [this, c = std::move(c)] { logs().committed(c, now()); };
  core_->durable->write(*core_, std::move(records),
                        [self = caf::strong_actor_ptr{self_->ctrl()}, then](const error& why) {
                          if (why.code == errc::none) internal::run_in(self, then);
                        });
}

void topic_shell::describe_log(const identity& topic, topic_report& report) const {
  std::ranges::copy_if(machine_->node.keepings(topic), std::back_inserter(report.keepers), &topic_keeping::keeps);
  report.kept = logs_.is_replica(topic);
  const auto counts = logs_.counts_of(topic);
  report.forced_drops = counts.forced_drops;
  report.info.multicast.published += counts.published;
  report.info.multicast.delivered += counts.stored;
  report.info.multicast.repaired = counts.fetched;
  const auto* kept = logs_.find(topic);
  report.is_copying = report.kept && (!kept || !kept->has_caught_up(now()) || kept->is_repairing());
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
