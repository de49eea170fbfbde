// See internal/automatic_replicas.hpp.
#include "hanse/domains/history/internal/automatic_replicas.hpp"

#include <algorithm>
#include <ranges>

namespace hanse::internal {

namespace {

constexpr time_ms cancellation_commit_ms = 1000; ///< in which the turn that has cancelled a subscription commits
constexpr time_ms undecided_retry_ms = 50;
constexpr time_ms keepings_sweep_ms = 600'000;
constexpr std::size_t topics_given_up_max = 16; ///< in one survey

} // namespace

void automatic_replicas::note_subscription(const identity& topic, const identity& engine, time_ms now) {
  if (!context_.host.has_disk) return;
  if (by_topic_.empty()) surveyed_ms_ = now;
  by_topic_[topic][engine] = {.has_listened = true};
  survey_ms_ = std::min(survey_ms_, now + automatic_log_survey_ms);
  if (context_.host.machine.is_crowded()) survey_soon(now);
  context_.unreviewed.insert(topic);
}

void automatic_replicas::survey_soon(time_ms now) {
  if (!by_topic_.empty()) survey_ms_ = std::min(survey_ms_, now + cancellation_commit_ms);
}

void automatic_replicas::sweep_later(time_ms now) {
  sweep_ms_ = std::min(sweep_ms_, now + keepings_sweep_ms);
}

bool automatic_replicas::keeps_automatically(const identity& topic) const {
  return std::ranges::any_of(context_.host.machine.keepings(topic), [this](const topic_keeping& k) {
    return k.keeps && k.by == context_.host.key.identity() && is_automatic(k.retention);
  });
}

/// Finds the subscriptions of the engines that have yet to start.
expected<unit> automatic_replicas::load_subscribers(time_ms now) {
  if (is_loaded_) return ok();
  HANSE_TRY(const auto stored, context_.host.stored_subscribers());
  for (const auto& [topic, of_topic] : stored)
    for (const auto& engine : of_topic.engines | std::views::keys) by_topic_[topic].try_emplace(engine);
  is_loaded_ = true;
  surveyed_ms_ = now;
  survey_soon(now);
  return ok();
}

void automatic_replicas::follow(const identity& topic, time_ms now) {
  auto& machine = context_.host.machine;
  const auto self = context_.host.key.identity();
  const bool keeps = keeps_automatically(topic);
  const bool has_chosen_replica = std::ranges::any_of(machine.keepings(topic), [&self](const topic_keeping& k) {
    const auto own = automatic_retention(self);
    const bool keeps_as_much =
        k.has_disk && k.retention.age_ms >= automatic_log_age_ms && k.retention.size_bytes >= own.size_bytes;
    return k.keeps && !is_automatic(k.retention) && (keeps_as_much || k.by == self);
  });
  if (keeps && !context_.note(load_subscribers(now), log_remark::severity::refusal, "topic_not_restored", topic))
    return;
  const auto engines = by_topic_.find(topic);
  const auto has_listened = [](const auto& engine) { return engine.second.has_listened; };
  const bool is_needed = engines != by_topic_.end() && (keeps || std::ranges::any_of(engines->second, has_listened));
  const bool is_wanted = is_needed && !has_chosen_replica && !machine.is_removed(topic);
  if (is_wanted == keeps) return;
  if (is_wanted && !machine.knows_keepers(machine.find(topic)->value.domain, now)) {
    undecided_.insert(topic);
    retry_ms_ = std::min(retry_ms_, now + undecided_retry_ms);
    return;
  }
  const auto retention = is_wanted ? std::optional{automatic_retention(self)} : std::nullopt;
  context_.note(machine.keep(topic, retention, true, context_.host.key, now, context_.out.of_topics),
                log_remark::severity::error, "topic_not_kept", topic);
  context_.unreviewed.insert(topic);
}

std::map<identity, std::vector<topic_cursor>> automatic_replicas::flush(time_ms now) {
  auto& machine = context_.host.machine;
  retry_ms_ = UINT64_MAX;
  for (const auto& topic : std::exchange(undecided_, {})) // each time, so that no subscription begins before its log
    if (machine.find(topic)) follow(topic, now);
  if (now >= sweep_ms_) {
    const auto [forgotten, has_more] = machine.forget_ended_keepings(context_.host.expiry_ms());
    sweep_ms_ = has_more ? now + keepings_sweep_ms : UINT64_MAX;
    context_.out.forgotten_keepings.append_range(forgotten);
  }
  if (now < survey_ms_) return {};
  return survey(now);
}

/// Forgets the engines that no longer subscribe.
std::map<identity, std::vector<topic_cursor>> automatic_replicas::survey(time_ms now) {
  const auto passed_ms = std::min(now - std::min(now, std::exchange(surveyed_ms_, now)), automatic_log_survey_ms);
  topic_surveys surveys;
  for (const auto& [topic, engines] : by_topic_)
    for (const auto& engine : engines | std::views::keys) surveys[topic].engines.try_emplace(engine);
  if (!context_.note(context_.host.survey(surveys), log_remark::severity::error, "topic_log_failed", {}))
    surveys.clear();
  std::map<identity, std::vector<topic_cursor>> positions;
  for (auto& [topic, seen] : surveys) {
    auto& readers = positions[topic] = std::move(seen.readers);
    for (const auto& [engine, facts] : seen.engines)
      if (still_subscribes(topic, engine, facts, passed_ms))
        readers.push_back(facts.cursor.value_or(topic_cursor{topic}));
      else
        by_topic_.at(topic).erase(engine);
  }
  if (context_.host.machine.is_crowded()) give_up_idlest();
  std::erase_if(by_topic_, [this](const auto& entry) {
    if (entry.second.empty()) context_.unreviewed.insert(entry.first);
    return entry.second.empty();
  });
  survey_ms_ = by_topic_.empty() ? UINT64_MAX : now + automatic_log_survey_ms;
  return positions;
}

bool automatic_replicas::still_subscribes(const identity& topic, const identity& engine, const durable_subscriber& seen,
                                          time_ms passed_ms) {
  auto& s = by_topic_.at(topic).at(engine);
  s.idle_ms = seen.listens ? 0 : s.idle_ms + passed_ms;
  s.vanished_ms = seen.has_data ? 0 : s.vanished_ms + passed_ms;
  if (s.idle_ms < automatic_log_age_ms)
    return seen.listens || seen.cursor || (!seen.has_data && s.vanished_ms < automatic_log_linger_ms);
  give_up(topic, engine, "the engine has not subscribed for 30 days");
  return false;
}

/// Frees the places of the topics whose subscribers have been away for the longest time.
void automatic_replicas::give_up_idlest() {
  std::vector<std::pair<time_ms, identity>> by_idleness;
  for (const auto& [topic, engines] : by_topic_) {
    if (engines.empty() || !keeps_automatically(topic)) continue;
    const auto idle_ms = std::ranges::min(engines | std::views::values, {}, &subscriber::idle_ms).idle_ms;
    if (idle_ms >= automatic_log_survey_ms) by_idleness.emplace_back(idle_ms, topic);
  }
  std::ranges::sort(by_idleness, std::greater{});
  by_idleness.resize(std::min(by_idleness.size(), topics_given_up_max));
  for (const auto& [idle_ms, topic] : by_idleness)
    for (const auto& [engine, s] : std::exchange(by_topic_.at(topic), {}))
      give_up(topic, engine, "the engine does not listen, and this node takes part in too many topics");
}

void automatic_replicas::give_up(const identity& topic, const identity& engine, std::string_view reason) {
  const error why{errc::timed_out,
                  std::string{reason} + "; this node keeps no more events for it, unless you run `hanse topic keep`"};
  context_.out.remarks.push_back({log_remark::severity::warning, "subscriber_given_up", topic, why, engine});
}

} // namespace hanse::internal
