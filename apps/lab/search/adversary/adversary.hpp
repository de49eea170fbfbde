// The adversary of an asynchronous network. It watches the messages of engines while a simulation runs, and loses or
// holds back some of them. It knows nothing of the protocol.
//
// A deep bug needs a replica that knows something which the others then decide without. Faults at planned times rarely
// hit the one step that makes it so. The adversary aims at steps, and tactics.hpp says how. It also keeps secrets: the
// first node that reports a decision is not heard until another node has reached that decision without it.
#pragma once

#include "hanse/lab/faults/asynchrony_faults.hpp"

#include <functional>
#include <memory>

namespace hanse::sim {

/// A message that an engine is about to send to another node.
struct engine_message {
  time_ms at = 0;
  std::uint32_t from = 0, to = 0;
  std::string handler;
  bool is_reliable = false;

  /// Returns up to so many of its outermost numbers, such as a height and a round. That takes time.
  std::function<std::vector<std::uint64_t>(std::size_t)> position = {};
};

/// The fields of an engine event, by their names.
using event_fields = std::map<std::string, std::string>;

/// What the network does to a message.
struct message_fate {
  bool is_lost = false;
  time_ms late_ms = 0;
  std::shared_ptr<const time_ms> held_until = {}; ///< may move to an earlier time while the message waits

  bool is_normal() const { return !is_lost && late_ms == 0 && !held_until; }
};

/// Its times are those of the world, except in actions.
class adversary {
public:
  virtual ~adversary() = default;

  /// Performs an adversary_fault, which is due `now`. A later one goes on from the present state, with
  /// its own seed and end.
  virtual void begin(const action& a, time_ms now) = 0;

  /// Lets all further messages pass.
  virtual void stop(time_ms now) = 0;

  /// Takes each message in turn. `is_taken` says that another fault has hit it already.
  virtual message_fate decide(const engine_message& m, bool is_taken) = 0;

  /// Takes each engine event, before the messages of its turn.
  virtual void hear(time_ms now, std::uint32_t node, const std::string& event, const event_fields& fields) = 0;

  /// Returns the actions `drop`, `delay` and `crash` that repeat the run without the adversary.
  virtual std::vector<action> deeds() const = 0;
};

/// Performs an action after a delay, which is at least a millisecond. It is called within `decide` and `hear`.
using delayed_performer = std::function<void(const action& crash, time_ms delay)>;

std::unique_ptr<adversary> make_adversary(const scenario& s, delayed_performer crash);

} // namespace hanse::sim
