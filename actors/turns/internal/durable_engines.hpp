// The durable engines of a node, and the disk that they read. Thread-safe.
#pragma once

#include "hanse/actors/store/record_store.hpp"
#include "hanse/actors/turns/durable_engine.hpp"
#include "hanse/actors/turns/internal/disk_backlog.hpp"

namespace hanse::internal {

class turn_machine;
class turn_objects;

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

  mutable std::mutex mutex_;
  std::weak_ptr<record_store> disk_;
  const bool has_disk_;
  std::shared_ptr<record_store> memory_;
  std::map<identity, std::weak_ptr<durable_engine>> engines_;
};

/// Returns an actor without a mailbox, which calls `take` for each message in the sender's thread. It answers a request
/// at once, or when `engine` has caught up with what is queued for it.
caf::strong_actor_ptr make_sink(caf::actor_system& system, std::function<void(caf::message&)> take,
                                std::shared_ptr<durable_engine> engine = {});
bool is_sink(const caf::strong_actor_ptr& actor);

/// Gives `work` the machine of an engine as one input. It runs under the engine's lock, so it must not call the engine.
/// Errors: those of `work`, and `unsupported_protocol` if a program has implemented the engine itself.
expected<unit> with_machine(durable_engine& engine, const std::function<expected<unit>(turn_machine&)>& work);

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

/// An engine in C++ leaves functions that read the states of its objects. Any other engine has none.
using new_state_reader = bool (*)(caf::deserializer&);
void set_state_readers(durable_engine& engine, std::vector<new_state_reader> readers);
std::vector<new_state_reader> state_readers_of(durable_engine& engine);

/// Lets an engine that was restored or resharded compare its data with its resharding_record. `find` returns the advert
/// of an identity, or null.
using advert_finder = std::function<const signed_engine_advert*(const identity&)>;
void show_resharding_record(durable_engine& engine, const advert_finder& find);

/// See turn_machine::set_refused.
void refuse_stored_message(durable_engine& engine, const envelope& stored, const error& why);

/// See turn_machine::finish. `done` is called from any thread.
void finish_engine(durable_engine& engine, std::function<void()> done);

/// Stops the turns of a durable engine, and waits until they have committed and their messages have left. It waits
/// at most stop_patience_ms for an open turn.
expected<unit> drain(const node_core& core, durable_engine& engine);

/// Runs an effect that cannot be undone. If this thread runs a turn, the effect waits for that turn's commit.
inline void run_when_committed(std::function<void()> effect) {
  if (auto* turn = durable_engine::current()) return turn->defer(std::move(effect));
  effect();
}

/// Makes the calling thread run the turn of `engine`, or of none.
class turn_scope {
public:
  explicit turn_scope(durable_engine* engine) : before_(std::exchange(durable_engine::current(), engine)) {}
  ~turn_scope() { durable_engine::current() = before_; }
  turn_scope(const turn_scope&) = delete;
  turn_scope& operator=(const turn_scope&) = delete;

private:
  durable_engine* before_;
};

/// The reason with which the actor of a closed engine ends. The router has removed the engine already.
inline caf::error closed_reason() {
  return to_caf(error{errc::engine_down, "the durable engine has left its node"});
}
inline bool is_closed_reason(const caf::error& why) {
  return why == errc::engine_down && to_hanse(why).detail == to_hanse(closed_reason()).detail;
}

} // namespace hanse::internal
