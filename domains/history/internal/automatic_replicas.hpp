// Makes this node a log replica of each topic to which one of its durable engines subscribes, unless an operator has
// given the topic a replica that keeps as much. Publishers then hold their events for this node while it is away.
//
// This class stores nothing. The node's own keeping says which topics it keeps, and the engines' committed rows say who
// subscribes and what they have handled.
#pragma once

#include "hanse/domains/history/internal/logs_context.hpp"

namespace hanse::internal {

/// Between two looks at the engines' positions. Shorter: logs drop handled events sooner, and the node wakes more
/// often.
inline constexpr time_ms automatic_log_survey_ms = 60'000;

/// How long a log outlasts an engine whose data has left this node, because the engine may be moving to another one.
inline constexpr time_ms automatic_log_linger_ms = 3'600'000;

/// Not thread-safe.
class automatic_replicas {
public:
  explicit automatic_replicas(logs_context& context) : context_(context) {}

  void note_subscription(const identity& topic, const identity& engine, time_ms now);

  /// Looks soon whether an engine has cancelled its subscription, or has only stopped.
  void survey_soon(time_ms now);

  /// Lets `flush` forget ended automatic keepings when they are old enough.
  void sweep_later(time_ms now);

  /// Begins or ends this node's automatic keeping of a topic whose domain it is in.
  void follow(const identity& topic, time_ms now);

  /// Returns how far all readers of each topic are, if it has looked at them.
  std::map<identity, std::vector<topic_cursor>> flush(time_ms now);
  time_ms next_timer() const noexcept { return std::min({survey_ms_, sweep_ms_, retry_ms_}); }

private:
  struct subscriber {
    bool has_listened = false; ///< since the node's start
    time_ms idle_ms = 0;       ///< counted by surveys, so that a clock that jumps ends nothing
    time_ms vanished_ms = 0;   ///< likewise, while this node has no data of the engine
  };

  bool keeps_automatically(const identity& topic) const;
  expected<unit> load_subscribers(time_ms now);
  std::map<identity, std::vector<topic_cursor>> survey(time_ms now);
  bool still_subscribes(const identity& topic, const identity& engine, const durable_subscriber& seen,
                        time_ms passed_ms);
  void give_up_idlest();
  void give_up(const identity& topic, const identity& engine, std::string_view reason);

  logs_context& context_;
  std::map<identity, std::map<identity, subscriber>> by_topic_; ///< and by engine
  std::set<identity> undecided_;                                ///< topics whose replicas other members may still name
  time_ms survey_ms_ = UINT64_MAX, surveyed_ms_ = 0, sweep_ms_ = UINT64_MAX, retry_ms_ = UINT64_MAX;
  bool is_loaded_ = false;
};

} // namespace hanse::internal
