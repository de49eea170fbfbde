// Runs the turn_machine of one durable engine in a node. It feeds the machine from the router, the store and the clock,
// and performs its effects. The host of the engine's handlers drives the turns:
//
//   open, describe, register the entry with the router, machine()->start()
//   for messages from the router:  machine()->push(…)
//   on wake, and after each turn:  while (auto in = machine()->begin_next()) { get, put, send, …; commit or abort }
//   on stop_atom:                  machine()->close()
//
// One turn is open at a time. It may last long, and any thread may continue it. Thread-safe. No function waits for a
// commit.
#pragma once

#include "hanse/actors/base/internal/turn_scope.hpp"
#include "hanse/actors/base/locks.hpp"
#include "hanse/actors/base/node_core.hpp"
#include "hanse/actors/durable/internal/disk_backlog.hpp"
#include "hanse/protocols/turn/internal/turn_machine.hpp"

#include <map>
#include <typeindex>

namespace hanse {

class durable_engine : public std::enable_shared_from_this<durable_engine> {
public:
  /// Locks the machine for one input. At its end it performs the machine's effects without the lock. If another thread
  /// is performing effects, that thread takes these too, so that their order holds.
  class input {
  public:
    explicit input(durable_engine& engine);
    input(const input&) = delete;
    input& operator=(const input&) = delete;
    ~input();

    internal::turn_machine* operator->() const { return &**this; }
    internal::turn_machine& operator*() const {
      assume(engine_.mutex_);
      return *engine_.machine_;
    }

    /// Tells Clang that this input holds the engine's mutex.
    void assume([[maybe_unused]] const internal::checked_mutex& mutex) const HANSE_LOCKING(assert_capability(mutex)) {}

  private:
    bool has_effects();

    durable_engine& engine_;
    internal::mutex_lock guard_;
  };

  /// Loads the marks and unsent messages of the engine `options.key`. It uses `name` and `store_quota_bytes`, too.
  /// An engine that has ended, and still delivers its last messages, goes on.
  /// Errors: `already_exists` (it is open), `bad_version`, `io_error`.
  static expected<std::shared_ptr<durable_engine>> open(const std::shared_ptr<node_core>& core,
                                                        const engine_options& options);
  durable_engine(const std::shared_ptr<node_core>& core, const engine_options& options); ///< for `open`

  /// Nothing else of this engine may be called while the result exists, which is usually for one expression.
  input machine() { return input{*this}; }

  /// Completes the engine's entry for the router. Set `protocols`, `gateway` and `reads_call_headers` first. An engine
  /// that reads call headers is an actor: it calls `flush` when it has no more to do, and `start` again after `abort`.
  void describe(engine_entry& entry);

  /// `wake` is called, from any thread, when `begin_next` may have a message. It must only schedule work.
  void on_wake(std::function<void()> wake);

  /// Writes a warning about this engine to the node's log.
  void warn(std::string_view event, const std::string& reason) const;

  std::uint64_t next_arrival(); ///< a number that orders the caller's own messages among the queued ones
  caf::strong_actor_ptr gateway();

  struct status {
    bool may_begin = false; ///< it is started, and the disk keeps up
    bool is_idle = false;   ///< all finished turns are durable, and their messages have left
    bool is_closed = false;
    bool is_hopeless = false;     ///< it keeps failing without a message that could be set aside
    error failure = {};           ///< why it was halted
    bool has_lacked_room = false; ///< the last undone turn has only lacked quota, for example at a receiver
    bool is_ending = false;       ///< it takes no more messages, and closes when it has delivered its own
    bool has_delivered = false;   ///< it has closed for that reason
  };
  status state();
  bool await_idle(); ///< returns `is_idle`; if it is false, `wake` follows when that changes

  /// An engine in C++ leaves functions that read the states of its objects. Any other engine has none.
  using state_reader = bool (*)(caf::deserializer&);
  void set_state_readers(std::vector<state_reader> readers);
  std::vector<state_reader> state_readers();

  caf::actor_system& system;
  const services_ptr services;
  const key_pair key;

  /// The actor that runs the turns, from its constructor on. Only the thread of the open turn may use it.
  const caf::abstract_actor* actor = nullptr;

  /// What belongs to that actor, and begins anew with the next one. The same thread may use it.
  struct actor_notes {
    std::map<identity, std::function<void(const topic_notice&)>> gap_handlers; ///< by topic
    /// By key, the type that has skipped fields, and where they are.
    std::map<std::string, std::pair<std::type_index, internal::skipped_fields>, std::less<>> partly_read;
    bool has_quit = false;                         ///< it has ended on purpose, whatever its exit reason says
    bool has_started_task = false;                 ///< in the open turn
    std::multimap<std::string, identity> children; ///< by name; also some that are gone
    std::size_t children_max = 0;                  ///< at this size, `children` is read from the rows again
  };
  actor_notes notes;
  std::map<identity, std::span<const handler_types>> event_handlers; ///< of each topic's interface; like `notes`

private:
  expected<unit> load(const node_core& core, std::uint64_t quota_bytes);
  void show_record(const advert_finder& find);
  void publish(const internal::resharding_record& record) const;
  void mind_restore() HANSE_REQUIRES(mutex_);
  void mind_backlog() HANSE_REQUIRES(mutex_);
  void plan_tick() HANSE_REQUIRES(mutex_);
  void perform(std::vector<turn_effect> effects);
  void write(turn_commit commit);
  void leave_router(const error& why) const;

  const std::weak_ptr<node_core> core_;
  const std::shared_ptr<internal::disk_backlog> backlog_;
  const identity id_;
  const std::string name_;
  caf::strong_actor_ptr sink_; ///< takes ticks, and the outcomes of stored messages

  std::shared_ptr<void> at_jumps_;
  std::atomic<time_us> last_commit_us_{0};

  internal::checked_mutex mutex_; ///< the router, the store and the engine come from their own threads
  std::unique_ptr<internal::turn_machine> machine_ HANSE_GUARDED_BY(mutex_);
  std::vector<turn_effect> effects_ HANSE_GUARDED_BY(mutex_); ///< wait for the thread that performs earlier ones
  bool is_performing_ HANSE_GUARDED_BY(mutex_) = false;
  bool is_awaited_ HANSE_GUARDED_BY(mutex_) = false;
  bool awaits_backlog_ HANSE_GUARDED_BY(mutex_) = false;
  bool is_node_unheard_ HANSE_GUARDED_BY(mutex_) = true;
  std::vector<state_reader> state_readers_ HANSE_GUARDED_BY(mutex_);
  caf::weak_actor_ptr gateway_ HANSE_GUARDED_BY(mutex_);
  std::function<void()> wake_ HANSE_GUARDED_BY(mutex_);
  caf::disposable tick_ HANSE_GUARDED_BY(mutex_);
  time_ms tick_ms_ HANSE_GUARDED_BY(mutex_) = UINT64_MAX;
};

} // namespace hanse
