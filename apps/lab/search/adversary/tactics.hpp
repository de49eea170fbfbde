// The ways in which an adversary hinders messages. A run uses one or both. All chances are in percent.
#pragma once

#include "hanse/lab/search/adversary/adversary.hpp"

#include <set>

namespace hanse::sim {

using node_set = std::set<std::uint32_t>;

/// What the adversary knows and may do. Its times are those of the world.
struct adversary_context {
  std::vector<std::size_t> group_of = {}; ///< by node
  time_ms wave_ms = 0;                    ///< in this time, a message arrives and is answered
  time_ms duration_ms = 0;                ///< of the scenario
  time_ms end = 0;                        ///< no message may wait longer
  bool is_lossless = false;
  std::set<std::size_t> talking_groups = {};                ///< the other groups are clients, which only get replies
  std::set<std::string> kinds = {};                         ///< the handlers of messages so far
  std::set<std::string> usual = {};                         ///< those that need no fault
  std::uint32_t secret_holder = any_node;                   ///< has a secret, so no other replica hears it
  std::function<void(const node_set&, time_ms)> crash = {}; ///< restarts nodes after a delay
  std::unique_ptr<seeded_random> random = {};

  std::uint64_t below(std::uint64_t bound) const { return random->below(bound); }
  bool chance(std::uint64_t percent) const { return below(100) < percent; }

  template <class Values>
  typename Values::value_type any_of(const Values& values) const {
    return *std::next(values.begin(), static_cast<std::ptrdiff_t>(below(values.size())));
  }
  std::uint64_t one_of(std::initializer_list<std::uint64_t> values) const { return any_of(values); }

  /// Returns a guess at the protocol's timeout. A scenario lasts for at least a few of them.
  time_ms any_timeout() const;

  bool talks(std::uint32_t node) const { return talking_groups.contains(group_of[node]); }

  /// Returns the nodes of the talking groups for which `holds` is true.
  node_set talkers(const std::function<bool(std::uint32_t)>& holds) const;
};

class tactic {
public:
  virtual ~tactic() = default;

  /// Draws its next moves anew, because the adversary has another seed.
  virtual void reconsider(time_ms now) = 0;

  /// Takes the first message of a node's step. A step is all that it sends to one handler in one millisecond.
  virtual void watch(const engine_message& m) = 0;

  /// Is told that a node has just become the holder of a secret.
  virtual void begin_secret(time_ms now) = 0;

  virtual message_fate fate_of(const engine_message& m) = 0;
};

/// Keeps a minority cut off, and lets a bare quorum work. At a seeded step of the protocol, it cuts off the node that
/// takes this step, and lets the earlier minority back in. That hides a proposal, a lock or a decision, and forces a
/// new round among nodes that disagree. The holder of a secret stays cut off. `means` must outlive the result.
std::unique_ptr<tactic> make_moving_quorum(adversary_context& means);

/// Gives each kind of message its own rates of loss and delay, for single messages or for all that a node sends or gets
/// at one position. So decisions may stay hidden for many rounds, in each of which other nodes miss other steps.
/// With `is_light`, it spares most kinds and restarts no node, so that another tactic can work beside it.
std::unique_ptr<tactic> make_lossy_steps(adversary_context& means, bool is_light);

} // namespace hanse::sim
