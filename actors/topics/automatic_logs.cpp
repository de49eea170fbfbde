// See automatic_logs.hpp.
#include "hanse/actors/topics/automatic_logs.hpp"

#include "hanse/actors/durable/internal/durable_engines.hpp"
#include "hanse/actors/durable/internal/engine_rows.hpp"
#include "hanse/actors/topics/topic_logs.hpp"
#include "hanse/protocols/turn/internal/turn_inputs.hpp"

#include <algorithm>

namespace hanse {

using internal::row_kind;

namespace {

constexpr time_ms cancellation_commit_ms = 1000; ///< in which the turn that has cancelled a subscription commits
constexpr time_ms undecided_retry_ms = 50;
constexpr time_ms keepings_sweep_ms = 600'000;
constexpr std::size_t topics_given_up_max = 16; ///< in one survey

} // namespace

void topic_shell::automatic_logs::note_subscription(const identity& topic, const identity& engine) {
  if (!shell_.memory_.outlives_node) return;
  if (by_topic_.empty()) surveyed_ms_ = shell_.now();
  by_topic_[topic][engine] = {.has_listened = true};
  survey_ms_ = std::min(survey_ms_, shell_.now() + automatic_log_survey_ms);
  if (shell_.machine().is_crowded()) survey_soon();
  shell_.logs_->review_later(topic);
}

void topic_shell::automatic_logs::survey_soon() {
  if (!by_topic_.empty()) survey_ms_ = std::min(survey_ms_, shell_.now() + cancellation_commit_ms);
}

void topic_shell::automatic_logs::sweep_later() {
  sweep_ms_ = std::min(sweep_ms_, shell_.now() + keepings_sweep_ms);
}

/// Finds the subscriptions of the engines that have yet to start.
expected<unit> topic_shell::automatic_logs::load_subscribers() {
  if (is_loaded_) return ok();
  HANSE_TRY(const auto weak, shell_.core_->durable->disk());
  const auto disk = weak.lock();
  if (!disk) return error{errc::cancelled, "the node has stopped"};
  const bytes end(identity::size_bytes + 1, std::byte{0xff});
  for (bytes from;; from.push_back(std::byte{0xff})) {
    HANSE_TRY(const auto first, disk->scan_keys(internal::state_table, from, end, 1));
    if (first.empty()) break;
    from = first.front().key;
    from.resize(identity::size_bytes);
    HANSE_TRY(const auto engine, identity::decode_unchecked(from));
    HANSE_TRY(const auto rows, internal::rows_of(disk, engine).scan(internal::row_key(row_kind::subscription)));
    for (const auto& [key, value] : rows) {
      HANSE_TRY(const auto topic, identity::decode_unchecked(as_byte_view(key).subspan(1)));
      by_topic_[topic].try_emplace(engine);
    }
  }
  is_loaded_ = true;
  surveyed_ms_ = shell_.now();
  survey_soon();
  return ok();
}

void topic_shell::automatic_logs::follow(const identity& topic) {
  auto& machine = shell_.machine();
  const auto& self = shell_.core_->services->self;
  bool keeps = false, has_chosen_replica = false;
  for (const auto& k : machine.keepings(topic)) {
    if (!k.keeps) continue;
    if (is_automatic(k.retention))
      keeps |= k.by == self;
    else
      has_chosen_replica |= k.has_disk || k.by == self;
  }
  if (const auto loaded = keeps ? load_subscribers() : ok(); !loaded)
    return shell_.refuse("topic_not_restored", topic, loaded.error());
  const auto engines = by_topic_.find(topic);
  const auto has_listened = [](const auto& engine) { return engine.second.has_listened; };
  const bool is_needed = engines != by_topic_.end() && (keeps || std::ranges::any_of(engines->second, has_listened));
  const bool is_wanted = is_needed && !has_chosen_replica && !machine.is_removed(topic);
  if (is_wanted == keeps) return;
  if (is_wanted && !machine.knows_keepers(machine.find(topic)->value.domain, shell_.now())) {
    undecided_.insert(topic);
    retry_ms_ = std::min(retry_ms_, shell_.now() + undecided_retry_ms);
    return;
  }
  const auto retention = is_wanted ? std::optional{automatic_retention(self)} : std::nullopt;
  topics_effects out;
  if (const auto done = machine.keep(topic, retention, true, *shell_.core_->key, shell_.now(), out); !done)
    return shell_.core_->services->log(log_level::error, "topic_not_kept",
                                       {{"topic", to_short_string(topic)}, {"reason", to_string(done.error())}});
  shell_.perform(std::move(out));
}

void topic_shell::automatic_logs::flush() {
  const auto now = shell_.now();
  if (!undecided_.empty()) { // at each flush, so that a subscription does not begin before its log
    retry_ms_ = UINT64_MAX;
    for (const auto& topic : std::exchange(undecided_, {}))
      if (shell_.machine().find(topic)) follow(topic);
  }
  if (now >= survey_ms_) survey_all();
  if (now >= sweep_ms_) sweep();
}

void topic_shell::automatic_logs::survey_all() {
  const auto now = shell_.now();
  const auto passed_ms = std::min(now - std::min(now, std::exchange(surveyed_ms_, now)), automatic_log_survey_ms);
  std::map<identity, std::set<identity>> listening;
  std::map<identity, std::vector<topic_cursor>> readers;
  for (const auto& [token, s] : shell_.subscriptions_) {
    if (s.request.engine) listening[s.request.topic].insert(s.request.engine);
    for (const auto& [topic, stream] : s.streams)
      if (by_topic_.contains(topic)) readers[topic].push_back(stream.cursor);
  }
  for (auto& [topic, engines] : by_topic_)
    if (const auto done = survey(topic, engines, listening[topic], std::move(readers[topic]), passed_ms); !done)
      shell_.refuse("topic_log_failed", topic, done.error());
  if (shell_.machine().is_crowded()) give_up_idlest();
  std::erase_if(by_topic_, [this](const auto& entry) {
    if (entry.second.empty()) shell_.logs_->review_later(entry.first);
    return entry.second.empty();
  });
  survey_ms_ = by_topic_.empty() ? UINT64_MAX : now + automatic_log_survey_ms;
}

/// Forgets the engines that no longer subscribe, and tells the log how far the others and the `readers` are.
expected<unit> topic_shell::automatic_logs::survey(const identity& topic, subscribers& engines,
                                                   const std::set<identity>& listening,
                                                   std::vector<topic_cursor> readers, time_ms passed_ms) {
  HANSE_TRY(const auto disk, shell_.core_->durable->disk());
  for (auto i = engines.begin(); i != engines.end();) {
    auto& [engine, s] = *i;
    const auto rows = internal::rows_of(disk, engine);
    const auto place = internal::stored_place_in(rows, topic);
    if (!place && place.code() != errc::not_found) return place.error();
    HANSE_TRY(const auto header_bytes, rows.size_of(internal::row_key(row_kind::header)));
    const bool listens = listening.contains(engine);
    s.idle_ms = listens ? 0 : s.idle_ms + passed_ms;
    s.vanished_ms = header_bytes != 0 ? 0 : s.vanished_ms + passed_ms;
    const bool has_ended = !listens && !place && (header_bytes != 0 || s.vanished_ms >= automatic_log_linger_ms);
    const bool is_overdue = s.idle_ms >= automatic_log_age_ms;
    if (is_overdue) give_up(topic, engine, "the engine has not subscribed for 30 days");
    if (has_ended || is_overdue) {
      i = engines.erase(i);
      continue;
    }
    readers.push_back(place ? place->cursor : topic_cursor{topic});
    ++i;
  }
  const auto* log = shell_.logs_->find(topic);
  if (log && log->log().is_automatic() && log->log().totals().events != 0)
    shell_.logs_->touch(topic)->set_reader_positions(std::move(readers));
  return ok();
}

/// Frees the places of the topics whose subscribers have been away for the longest time.
void topic_shell::automatic_logs::give_up_idlest() {
  std::vector<std::pair<time_ms, identity>> by_idleness;
  for (const auto& [topic, engines] : by_topic_) {
    const auto* log = shell_.logs_->find(topic);
    if (engines.empty() || !log || !log->log().is_automatic()) continue;
    const auto idle_ms_of = [](const auto& engine) { return engine.second.idle_ms; };
    if (const auto idle_ms = idle_ms_of(*std::ranges::min_element(engines, {}, idle_ms_of)); idle_ms >= topic_idle_ms)
      by_idleness.emplace_back(idle_ms, topic);
  }
  std::ranges::sort(by_idleness, std::greater{});
  by_idleness.resize(std::min(by_idleness.size(), topics_given_up_max));
  for (const auto& [idle_ms, topic] : by_idleness)
    for (const auto& [engine, s] : std::exchange(by_topic_.at(topic), {}))
      give_up(topic, engine, "the engine does not listen, and this node takes part in too many topics");
}

void topic_shell::automatic_logs::give_up(const identity& topic, const identity& engine, std::string_view reason) {
  shell_.core_->services->log(
      log_level::warning, "subscriber_given_up",
      {{"topic", to_short_string(topic)},
       {"engine", to_short_string(engine)},
       {"reason", std::string{reason} + "; this node keeps no more events for it, unless you run `hanse topic keep`"}});
}

void topic_shell::automatic_logs::sweep() {
  const auto [forgotten, has_more] = shell_.machine().forget_ended_keepings(shell_.core_->services->expiry_ms());
  sweep_ms_ = has_more ? shell_.now() + keepings_sweep_ms : UINT64_MAX;
  for (const auto& keeping : forgotten) shell_.erase_keeping(keeping);
}

} // namespace hanse
