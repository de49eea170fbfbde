// Checks the events of topics by means of its own vector clocks (Fidge 1988, Mattern 1989).
//
//   event_order    a subscriber gets an event after all events that its publisher had received or published before.
//                  New subscribers may begin at any event. Lost events and those of removed publishers impose no order.
//   event_once     no subscription gets an event twice
//   no_event_lost  at the end, subscribers have all events published since they joined that some node still has
//   authentic      each delivered event was published in that topic, by that node, with that body
#pragma once

#include "hanse/lab/checks/invariants.hpp"

#include <unordered_set>

namespace hanse::sim {

class event_checker {
public:
  event_checker(checker& judge, std::uint32_t nodes, std::size_t topics);

  /// `node` begins a new subscription.
  void subscribed(std::uint32_t node, std::size_t topic);
  /// The subscription reports that it gets everything that is published from now on.
  void joined(std::uint32_t node, std::size_t topic);
  /// `node` crashed or left the domain. Its subscriptions end, and its chains of events begin anew.
  void ended(std::uint32_t node);
  /// The last events of `node` may be lost, so others need only those that some node has. Its chains begin anew.
  void latest_events_may_be_lost(std::uint32_t node);
  /// `node` is no longer a member. Subscribers need not get its events any more.
  void removed(std::uint32_t node);

  /// Returns the number of the next event, which its body contains.
  std::uint64_t next() const { return events_.size(); }
  /// `body` is a fingerprint of the bytes. `ordered` is false for best-effort events.
  void published(std::uint32_t node, std::size_t topic, bool ordered, std::uint64_t body);
  void delivered(std::uint32_t node, std::size_t topic, std::uint64_t event, std::uint32_t from, std::uint64_t body);

  /// `node` reports that `count` events of `from` are lost.
  void gap(std::uint32_t node, std::size_t topic, std::uint32_t from, std::uint64_t count);

  /// Returns which events `node` still misses, or an empty string. Precondition: it is an honest member that is up.
  /// If stores have overflowed, it only has to have joined: no node may have the last events of a publisher any more.
  std::string missing(std::uint32_t node, bool have_stores_overflowed = false) const;
  std::uint64_t deliveries() const noexcept { return deliveries_; }

private:
  using vector_clock = std::vector<std::uint32_t>; ///< by process, which is one life of a publisher in a topic
  struct event {
    std::uint32_t node = 0, process = 0, index = 0; ///< index: 1, 2, … in its process
    std::size_t topic = 0;
    std::uint64_t body = 0;
    bool ordered = true;
    vector_clock past;  ///< what its publisher's subscriber had got when it was published
    vector_clock named; ///< also what that subscriber got later, but before this event; the node had these already
  };
  struct process_state {
    std::uint32_t node = 0;
    std::size_t topic = 0;
    std::uint32_t total = 0;
    bool over = false, is_optional = false;
    std::vector<std::uint64_t> events = {}; ///< event numbers, by index - 1
  };
  struct view { ///< one subscription
    bool open = false, has_joined = false;
    vector_clock got;     ///< index of the latest event of each process
    vector_clock since;   ///< index of the first event of each process that it got; 0: none yet
    vector_clock due;     ///< number of events of each process when it joined; it must get later ones
    vector_clock implied; ///< highest index of each process on which delivered events depend
    vector_clock excused; ///< number of events of each process that it reported as lost
    vector_clock unnamed; ///< the past of events that were skipped; their successors do not name it again
    std::unordered_set<std::uint64_t> seen;
  };
  struct node_state {
    std::vector<view> views;              ///< by topic
    std::vector<std::uint32_t> publishes; ///< process by topic, or no_process
  };
  static constexpr std::uint32_t no_process = UINT32_MAX;

  static std::uint32_t value(const vector_clock& c, std::uint32_t process) {
    return process < c.size() ? c[process] : 0;
  }
  static std::uint32_t& at(vector_clock& c, std::uint32_t process) {
    if (c.size() <= process) c.resize(process + 1);
    return c[process];
  }
  std::uint32_t process_of(std::uint32_t node, std::size_t topic);
  bool is_judged(std::uint32_t process) const { return !judge_.is_exempt(processes_[process].node); }
  void in_order(view& v, const std::string& name, const event& e);
  vector_clock owed_before(const view& v, const event& e) const;
  std::uint32_t obtainable(std::uint32_t process, std::uint32_t have) const;

  checker& judge_;
  std::vector<node_state> nodes_;
  std::vector<process_state> processes_;
  std::vector<event> events_{1}; ///< by number
  std::uint64_t deliveries_ = 0;
};

} // namespace hanse::sim
