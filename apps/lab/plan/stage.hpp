// The primitives from which all faults are made. ../world/world_stage.hpp implements them for the simulator, and
// ../cluster/process_stage.hpp for real processes.
//
// A stage only does as it is told. fault_runner.hpp decides when, and what happens if faults overlap.
#pragma once

#include "hanse/lab/plan/action.hpp"

namespace hanse::sim {

struct engine_fault;
struct message_fault;

/// The moment at which a node crashes.
struct crash_point {
  std::uint64_t commits = 0; ///< so many complete before the one that it crashes in
  bool is_written = false;   ///< that one is on the disk, although the node has not learnt it
  std::uint64_t writes = 0;  ///< if it is not 0, the node crashes after so many writes of its programs instead
};

/// Times are those of `now`. Only one thread calls a stage, and the stage calls back in that thread.
class stage {
public:
  using callback = std::function<void()>;

  virtual ~stage() = default;

  virtual time_ms now() const = 0;
  virtual void after(time_ms delay, callback action) = 0;

  /// The runner leaves out the faults for which this returns false.
  virtual bool offers(const fault_needs& needs) const = 0;

  // --- nodes ---

  virtual bool is_up(std::uint32_t node) const = 0;
  virtual void crash(std::uint32_t node) = 0;
  virtual void shut_down(std::uint32_t node) = 0; ///< in good order
  virtual void start(std::uint32_t node) = 0;

  virtual bool is_paused(std::uint32_t node) const = 0;
  virtual void pause(std::uint32_t node, time_ms until) = 0; ///< `until` is only for the trace
  virtual bool resume(std::uint32_t node) = 0;               ///< returns whether that has ended a pause

  virtual void set_clock(std::uint32_t node, std::int64_t ahead_ms) = 0; ///< from its next start on
  virtual void fail_commit(std::uint32_t node, callback on_failure) = 0; ///< its next one, and all after it

  // --- the network ---

  virtual void block(const node_sides& sides, time_ms until, bool loses_messages) = 0;
  virtual void hold_paths(std::vector<blockage> partitions) = 0; ///< replaces those of its last call
  virtual void disturb(const message_fault& fault, time_ms until) = 0;

  // --- the record ---

  virtual void note(std::string_view kind, std::uint32_t node, bool begins) = 0;
  virtual void note(const action& fault, bool begins) = 0;

  // --- misbehaviour, which the agent in a process begins by itself, because it must outlast restarts ---

  virtual void turn(std::uint32_t /*node*/, byzantine_behaviour) {}
  virtual void intercept(const action& /*interception*/) {}

  // --- what only the simulator has ---

  /// Calls `strike` at that point, or else after `within_ms`. It replaces an earlier call for the node.
  virtual void crash_at(std::uint32_t /*node*/, crash_point, time_ms /*within_ms*/, callback strike) { strike(); }
  virtual bool runs_program(std::uint32_t /*node*/) const { return false; }
  virtual time_ms draw_start_ms() { return 0; } ///< a node stays down this much longer, as a process does
  virtual bool is_stopping(std::uint32_t /*node*/) const { return false; } ///< in good order, for a step

  virtual bool hinder(const engine_fault&, time_ms /*until*/) { return false; } ///< returns whether it hit an engine
  virtual void set_drift(std::uint32_t /*node*/, std::int64_t /*permille*/) {}
  virtual void sleep(time_ms) {}
  virtual void unleash(const action& /*adversary_fault*/) {}

  virtual void lose_disk(std::uint32_t /*node*/) {} ///< its next start recovers it from its mirror

  /// Copies the disk of a node. The result puts the copy back.
  virtual callback back_up(std::uint32_t /*node*/) {
    return [] {};
  }

  virtual void forget(std::uint32_t /*node*/) {} ///< it stops, so no fault waits for its commits any more
  virtual void calm_network() {}                 ///< ends all faults of paths and messages before their time
  virtual void calm(std::uint32_t /*node*/) {}   ///< a crash that waits happens now, and its engines recover
};

} // namespace hanse::sim
