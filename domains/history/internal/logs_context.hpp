// What the parts of node_logs share: what their node provides, and what they ask of it.
#pragma once

#include "hanse/domains/history/internal/log_context.hpp"
#include "hanse/protocols/topics/topics.hpp"

namespace hanse::internal {

class kept_topic;

/// Where a subscriber enters a log.
struct reader_start {
  std::optional<topic_cursor> cursor = {}; ///< without one, it gets the `history` before `began_ms`
  std::uint32_t history = 0;
  time_ms began_ms = 0;
  replica_wait wait = {};
};

/// What a node knows of a durable engine that has subscribed to a topic.
struct durable_subscriber {
  bool listens = false;
  bool has_data = false;                   ///< the engine's rows are on this node
  std::optional<topic_cursor> cursor = {}; ///< as committed; none after it has cancelled
};

struct topic_survey {
  std::map<identity, durable_subscriber> engines;
  std::vector<topic_cursor> readers = {}; ///< of the subscriptions that are open
};
using topic_surveys = std::map<identity, topic_survey>; ///< by topic

struct logs_host {
  topics& machine;
  const key_pair& key;
  log_disk disk;
  bool has_disk = false; ///< otherwise `disk` ends with the node
  const capacity& limits;
  event_verifier& verifier;
  random_source& random;
  std::function<std::uint64_t()> next_number; ///< see log_host, also for the next one
  std::function<time_ms()> clock_lead_ms;
  std::function<time_ms()> expiry_ms; ///< the time that has passed for certain

  std::function<std::optional<reader_start>(const identity& topic, subscriber_token)> start_of;
  std::function<expected<topic_surveys>()> stored_subscribers; ///< names the engines that have a subscription's row
  std::function<expected<unit>(topic_surveys&)> survey;        ///< fills in the named engines, and the readers

  /// These are about the events that earlier releases have stored outside of logs.
  std::function<bool(const identity& topic)> has_old_events;
  std::function<void(const identity& topic, kept_topic& opened)> import_old_events;
};

/// Rows of topic_log_table. Pass this to node_logs::committed when they are durable.
struct log_commit {
  log_writes writes;
  identity topic = {};                     ///< of the open log that waits for it, if one does
  std::optional<std::uint64_t> ended = {}; ///< the number of a log that has more rows to erase
  std::vector<std::function<void()>> then = {};
};

/// A line for the node's own log.
struct log_remark {
  enum class severity : std::uint8_t { refusal, warning, error };
  severity is = severity::error;
  std::string_view event;
  identity about; ///< a topic, or the sender of what was refused
  error why;
  identity engine = {};
};

struct logs_effects {
  topics_effects of_topics;
  std::vector<log_commit> commits;
  /// Requests to keep a topic whose domain is not known yet. Store them for `restore`; no retention erases one.
  std::vector<std::pair<identity, std::optional<topic_retention>>> requests;
  std::vector<topic_keeping> forgotten_keepings; ///< erase their stored statements
  std::vector<identity> erased_topics;           ///< erase their old events, too
  std::vector<subscriber_token> readable;        ///< these may be able to read on
  std::vector<log_remark> remarks;
  std::vector<std::function<void()>> answers; ///< call these last
};

struct logs_context {
  logs_host host;
  logs_effects out = {};
  std::set<identity> unreviewed = {}; ///< see node_logs::review_later

  /// Makes a remark if a step has failed, and returns whether it has succeeded.
  bool note(const expected<unit>& done, log_remark::severity is, std::string_view event, const identity& about) {
    if (!done) out.remarks.push_back({is, event, about, done.error()});
    return done.has_value();
  }
};

} // namespace hanse::internal
