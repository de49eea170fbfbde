// The one runner of faults, for simulations, clusters of processes and tests in C++. They differ only in their stage.
//
// Invariants:
// - Faults may overlap. A node stays down or paused until the last of them ends, also if a step holds it.
// - When a node stops, that ends its pause, and whatever waited for its commits.
// - After `heal`, all nodes run, their clocks are right, and messages pass, except for what steps hold.
#pragma once

#include "hanse/lab/plan/counts.hpp"
#include "hanse/lab/plan/timetable.hpp"

#include <set>

namespace hanse::sim {

enum class outage : std::uint8_t { crash, stop, pause };

/// Tells apart the faults of steps that overlap.
enum class holder : std::uint64_t {
  lasting, ///< of all steps without a length, whose fault another step ends
};

/// Not thread-safe. What it has left with its stage does nothing once the object is gone.
class fault_runner {
public:
  using callback = sim::stage::callback;
  static constexpr time_ms until_healed = UINT64_MAX;

  fault_runner(sim::stage& on, std::size_t nodes) : stage(on), nodes_(nodes) {}

  // --- for its owner ---

  /// Takes a schedule. After `start`, `perform` gets each action at its time: it does the work itself, and passes the
  /// faults on to `strike`. `s` must outlive the run.
  void prepare(const scenario& s, std::uint64_t seed, std::vector<action> schedule, performer perform);
  void start() { timetable_->start(); }
  void hear(const std::string& event, std::uint32_t node) { timetable_->hear(event, node); }
  bool is_running() const { return timetable_ && !timetable_->is_over(); }
  bool is_stopped() const { return !timetable_; }
  void stop() { timetable_.reset(); } ///< begins no more faults

  /// Begins a fault now. If it has an end, it lasts as long as it would from `fault.at` on.
  void strike(const action& fault);

  void heal();

  const counts& happened() const noexcept { return happened_; } ///< the faults that have taken effect

  // --- for steps, whose faults last until they are released ---

  void hold(outage kind, std::uint32_t node, holder by); ///< a node that is down is not paused

  /// Ends the outage of one holder, or else of all. A crash and a stop count as one kind.
  void release(outage kind, std::uint32_t node, std::optional<holder> by);

  const std::set<holder>& holders_of(std::uint32_t node) const { return nodes_[node].held_down; } ///< they keep it down

  /// Begins a partition in place of the holder's last one. Without sides, it only ends that one.
  void split(const named_sides& sides, holder by);

  void bounce(std::uint32_t node); ///< crashes and starts a node, as `reboot` does, but needs no timer

  // --- for faults ---

  sim::stage& stage;

  time_ms end_of(const action& fault) const { return stage.now() + fault.length(); } ///< on the clock of the stage
  time_ms crash_within_ms() const noexcept { return crash_within_ms_; }

  void after(time_ms delay, callback action);
  void until(time_ms length, callback end); ///< calls `end` after that time, or earlier if all faults heal
  void at_heal(std::uint32_t node, callback action) { healers_.emplace(node, std::move(action)); }

  /// Returns a function that calls `action` unless the node has stopped in the meantime.
  callback unless_stopped(std::uint32_t node, callback action);

  /// Returns a place in which the faults of one kind can note when the latest of them at this node ends.
  std::optional<time_ms>& latest_end(std::string_view kind, std::uint32_t node) { return ends_[{kind, node}]; }

  void count(std::string_view kind) { ++happened_[std::string{kind}]; }
  void show(const action& fault, time_ms length);               ///< puts it into the record for this time
  void begin(std::string_view kind, std::uint32_t node);        ///< counts a fault, and opens it in the record
  void begin_outage(std::string_view kind, std::uint32_t node); ///< the same, until the node's next start

  /// Crashes a node now, if it is up, and starts it after `down_ms`. This alone does not count as a fault.
  void reboot(std::uint32_t node, time_ms down_ms);
  void keep_down(std::uint32_t node, time_ms down_ms); ///< precondition: it is not up
  void pause(std::uint32_t node, time_ms length);

  // --- for the stage ---

  bool is_down(std::uint32_t node) const { return nodes_[node].is_down; }
  std::uint64_t stops(std::uint32_t node) const { return nodes_[node].stops; }
  void forget(std::uint32_t node); ///< something else stops the node

private:
  struct node_state {
    std::uint64_t stops = 0;
    bool is_down = false;
    time_ms paused_until = 0, down_until = 0;
    std::set<holder> held_down = {}, held_paused = {};
  };

  void restart_if_due(std::uint32_t node);
  void update_pause(std::uint32_t node); ///< resumes the node unless a fault keeps it paused

  std::vector<node_state> nodes_;
  std::optional<timetable> timetable_;
  time_ms crash_within_ms_ = scenario{}.crash_within_ms;
  std::map<std::pair<time_ms, std::uint64_t>, callback> endings_; ///< by their times and their order
  std::uint64_t last_ending_ = 0;
  std::multimap<std::uint32_t, callback> healers_;
  std::multimap<std::uint32_t, std::string_view> outages_; ///< the kinds that are open in the record
  std::map<std::pair<std::string_view, std::uint32_t>, std::optional<time_ms>> ends_;
  std::map<holder, blockage> held_paths_;
  counts happened_;
  const std::shared_ptr<void> is_alive_ = std::make_shared<unit>();
};

} // namespace hanse::sim
