// The durable engines of a node, and the disk that they read. Thread-safe.
#pragma once

#include "hanse/actors/base/locks.hpp"
#include "hanse/actors/durable/internal/durable_engine.hpp"
#include "hanse/actors/store/record_store.hpp"

namespace hanse::internal {

class durable_engines {
public:
  /// `disk`: null if the node has no `data_dir`.
  durable_engines(const std::shared_ptr<record_store>& disk, const limit& uncommitted_bytes)
      : backlog(std::make_shared<disk_backlog>(uncommitted_bytes)), disk_(disk), has_disk_(disk != nullptr) {}

  /// A node without a `data_dir` gets a database in memory when it first needs one. Error: `io_error`.
  expected<std::weak_ptr<record_store>> disk();
  bool has_disk() const noexcept { return has_disk_; }

  /// Commits records with those of the node's other writers. Calls `done` in the store's thread.
  void write(const node_core& core, std::vector<record> records, std::function<void(const error&)> done);

  /// Writes the records, and waits until they and all earlier writes are durable.
  expected<unit> write_and_wait(const node_core& core, std::vector<record> records);

  void add(const identity& id, const std::shared_ptr<durable_engine>& engine);
  std::shared_ptr<durable_engine> find(const identity& id) const; ///< it may be closed
  bool is_open(const identity& id) const;
  void close_all();

  const std::shared_ptr<disk_backlog> backlog;
  std::atomic<bool> has_only_own_data = false; ///< check_node_kept_its_key has found that, and need not look again

private:
  expected<unit> write_to_memory(const std::vector<record>& records);

  mutable checked_mutex mutex_;
  std::weak_ptr<record_store> disk_ HANSE_GUARDED_BY(mutex_);
  const bool has_disk_;
  std::shared_ptr<record_store> memory_ HANSE_GUARDED_BY(mutex_);
  std::map<identity, std::weak_ptr<durable_engine>> engines_ HANSE_GUARDED_BY(mutex_);
};

inline constexpr time_ms maintenance_timeout_ms = 5000; ///< less than a command waits for its node

/// Runs `task` between two turns of an engine, and waits for its commit. Errors: `engine_down`, `timed_out` (the open
/// turn does not end, and the task never runs), and that of the task, which is then undone.
expected<unit> run_maintenance(const node_core& core, const identity& engine,
                               std::function<expected<unit>(turn_machine&)> task,
                               time_ms timeout_ms = maintenance_timeout_ms);

/// Lets no more turns begin once the open one has ended. Errors: `timed_out` (the engine goes on), `engine_down`.
expected<unit> pause_between_turns(const node_core& core, const identity& engine, time_ms timeout_ms);

/// Runs a maintenance task that changes objects. If it returns `not_found`, nothing is logged or undone.
expected<unit> change_objects(const node_core& core, const identity& engine,
                              std::function<expected<unit>(turn_objects&)> change);

/// Stops the turns of a durable engine, and waits until they have committed and their messages have left. It waits
/// at most stop_patience_ms for an open turn.
expected<unit> drain(const node_core& core, durable_engine& engine);

} // namespace hanse::internal
