// What has happened in a simulated run, and why. Each moment names the moment that has caused it, as
// ../recorder/picture_recorder.hpp has seen it. The story and the page of a failure follow from these links alone.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace hanse::sim {

using moment_number = std::uint32_t; ///< counts from 1; 0: none
using shared_text = std::shared_ptr<const std::string>;

enum class moment_kind : std::uint8_t {
  // An engine takes a *step* for each of its inputs.
  received, ///< a message or an answer from another node
  local,    ///< the same from its own node
  timer,
  start,
  // A step has these effects.
  sent,
  event,
  store,
  // The others belong to nodes.
  arrival, ///< a message has reached a node
  refused,
  call,
  answer,
  fault,
  recovery,
  misdeed,
};

/// What a commit has done to one key of a durable engine. A null value is an absent one.
struct stored_change {
  std::string key;
  shared_text before = {}, after = {};
};

struct moment {
  moment_kind kind{};
  std::string node; ///< or twin; for a fault of several nodes, any other name
  std::string text = {};
  shared_text body = {};     ///< replaces `text` unless it is null or empty; it is filled in after the run
  std::string label = {};    ///< the protocol of a message, the way of a local one, or the kind of a fault
  std::string peer = {};     ///< the node at the other end of a message
  std::string note = {};     ///< what a fault has done to a message, or why a step was undone
  std::uint32_t engine = 0;  ///< into `run_picture::engines`
  moment_number cause = 0;   ///< of a step, its input; of an effect, its step; of a later copy, the first one
  moment_number before = 0;  ///< of a step, the step from which the engine has its state
  moment_number arrival = 0; ///< of the first copy of a message, where any copy arrived first; of a call, its outcome
  std::uint32_t copy = 1;
  bool is_own = false;      ///< a message of Hanse's own protocols
  bool is_struck = false;   ///< a fault has aimed at this very message
  bool is_replaced = false; ///< an arrival for which a step stands
  std::vector<stored_change> changes = {};
  std::int64_t at_us = 0;

  bool is_step() const noexcept { return kind <= moment_kind::start; }
  const std::string& words() const noexcept { return body && !body->empty() ? *body : text; }
};

struct pictured_engine {
  std::string node, name;
  std::map<std::string, shared_text> values = {}; ///< after the last moment
  bool has_store = false;
};

/// What a failed check blames. Without events or calls, it blames the last steps of the engines on `nodes`, or of all.
struct blame {
  std::int64_t at_us = 0;
  std::string text = {}, explanation = {};
  std::vector<std::size_t> events = {}; ///< their numbers, which count the events of all nodes but twins from 1
  std::vector<moment_number> calls = {};
  std::vector<std::string> nodes = {};
};

class run_picture {
public:
  std::function<std::int64_t()> now_us;
  std::function<void(moment_number call)> on_call = [](moment_number) {}; ///< the next message belongs to this call
  std::vector<std::string> nodes;
  std::set<std::string> faulty;
  std::vector<pictured_engine> engines{1}; ///< the first stands for none
  std::vector<moment_number> events;       ///< see `blame`

  /// Adds a moment of the present time, and forgets the earliest ones of a very long run.
  moment_number add(moment m);
  moment* find(moment_number number); ///< null for 0, and for a moment that is forgotten
  moment_number first() const noexcept { return first_; }
  const std::deque<moment>& moments() const noexcept { return moments_; }

  moment_number add_call(const std::string& node, std::string text);
  void add_answer(moment_number call, std::string text);
  void fail(blame why); ///< the earliest failure counts
  const std::optional<blame>& failure() const noexcept { return failure_; }

  /// Tells the nearest causes of the failure in a few dozen lines. Returns none if no engine had a part in it.
  std::vector<std::string> story() const;

  /// Returns one HTML file that needs no server. It ends at the failure, and leaves out the beginning of a long run.
  std::string page(const std::string& title) const;

private:
  std::deque<moment> moments_;
  moment_number first_ = 1;
  std::size_t changes_ = 0; ///< in all moments
  std::optional<blame> failure_;
};

} // namespace hanse::sim
