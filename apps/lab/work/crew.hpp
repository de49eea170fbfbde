// The primitives from which all work is made, as ../plan/stage.hpp has those of faults. ../workload implements them for
// the simulator, and ../steps/process_work.cpp for real processes.
//
// A crew only does as it is told. work_runner.hpp decides what is done, and keeps the model of the domain.
#pragma once

#include "hanse/lab/plan/work.hpp"

namespace hanse::sim {

/// One node in the domain of the scenario. Each function returns when the node has answered.
class worker {
public:
  virtual ~worker() = default;

  virtual expected<unit> enter() = 0;
  virtual expected<unit> leave() = 0;
  virtual expected<unit> promote(const promote_work& work) = 0;
  virtual expected<unit> expel(const expel_work& work) = 0;
  virtual expected<unit> publish(const publish_work& work) = 0;

  /// Returns the number of the write that a new one would replace in a register, or 0 if the register is empty.
  virtual expected<std::uint64_t> read(std::uint64_t key) = 0;

  /// Calls `on_durable` when the write is on the disk, which may be later or never.
  virtual expected<unit> write(std::uint64_t key, std::uint64_t number, std::function<void()> on_durable) = 0;
};

class crew {
public:
  using job = std::function<expected<unit>(worker&)>;

  virtual ~crew() = default;

  virtual void after(time_ms delay, std::function<void()> action) = 0;

  /// Runs a job soon, perhaps in another thread. The job is dropped or fails if the node is down.
  virtual void give(std::uint32_t node, std::string_view name, job work) = 0;

  virtual void send(const send_work&) {}  ///< the agent in a process does that by itself, to be on time
  virtual void count(std::string_view) {} ///< for the counters of a simulation
};

} // namespace hanse::sim
