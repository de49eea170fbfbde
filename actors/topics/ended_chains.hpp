// Finds the events that the subscribers of a topic without a log will never get, although no later event shows that.
//
// The multicast notices a missing event by the next one of its chain. The last events of a chain have none, and a
// restart takes them from the publisher's memory. So a node stores how far its chains have got, and tells the nodes of
// the topic. They report what their subscribers still lack after the multicast has had its time.
#pragma once

#include "hanse/actors/topics/topic_shell.hpp"

namespace hanse {

class topic_shell::ended_chains {
public:
  explicit ended_chains(topic_shell& shell) : shell_(shell) {}
  void restore(const std::vector<record>& rows);

  /// Stores how far a chain of this node has got. A chain of an engine that publishes in its own name is left out,
  /// because other nodes could not tell whether this one may speak for it.
  void note_top(const identity& topic, const chain_mark& top, time_ms published_ms);
  void forget(const identity& topic);

  /// Returns a gap for each stored chain that has ended, from its beginning.
  std::vector<internal::log_obstacle> gaps_of(const identity& topic) const;

  /// Takes a message for a log that this node does not have.
  void receive(const topic_log_body& body);

  /// Looks for the gaps of a topic's subscribers when the multicast has had its time.
  void check_later(const identity& topic);

  void note_link(const identity& peer); ///< the peer may have restarted, so it is told again
  void flush();
  time_ms next_timer() const noexcept;

private:
  struct last_event {
    std::uint64_t seq = 0;
    time_ms published_ms = 0;
  };
  struct own_chains {
    std::map<std::uint64_t, last_event> by_epoch;
    std::vector<identity> told; ///< the nodes that know the ended ones, ascending
    std::uint64_t told_epoch = 0;
  };

  void tell_nodes();
  bool report_gaps(const identity& topic);

  topic_shell& shell_;
  std::map<identity, own_chains> own_;
  std::map<identity, std::map<identity, std::vector<internal::log_obstacle>>> heard_; ///< by topic and publisher
  std::map<identity, time_ms> checks_;
  time_ms check_ms_ = UINT64_MAX, survey_ms_ = 0;
  bool is_survey_due_ = false;
};

} // namespace hanse
