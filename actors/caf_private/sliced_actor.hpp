// The base of an engine's actor. CAF limits how many messages an actor handles before it gives up its worker, but not
// for how long. This base does, so that the node's own actors get their turn beside engines that are always busy.
// It also knows which of the actor's messages are traced.
#pragma once

#include "hanse/actors/caf_private/message_hold.hpp"

#include <algorithm>
#include <atomic>
#include <chrono>
#include <functional>

namespace hanse::internal {

inline constexpr std::chrono::microseconds worker_slice{500}; ///< longer: each step of a call may wait longer
inline constexpr std::size_t messages_between_looks_max = 16; ///< at the clock; fewer: short handlers get slower

class task_run;
struct trace_context;
struct trace_place;

/// Whether this process has ever followed a trace. Until then, a message costs only this test.
extern std::atomic<bool> has_followed_traces;

/// The traces of the messages that one actor gets, and of the requests that it has sent.
class actor_traces {
public:
  explicit actor_traces(caf::scheduled_actor& actor) noexcept : actor_(actor) {}
  ~actor_traces();
  actor_traces(const actor_traces&) = delete;
  actor_traces& operator=(const actor_traces&) = delete;

  /// Puts a message into the trace of this thread, if there is one, before it enters the mailbox. Thread-safe.
  void note_arrival(caf::mailbox_element& message);

  /// The actor ends, perhaps when its last message has been freed.
  void note_exit() noexcept { has_exited_ = true; }

private:
  friend class trace_scope;
  struct table;

  table& make_table();
  trace_context current_context() const; ///< precondition: it has a table, and the actor runs in this thread

  caf::scheduled_actor& actor_;
  std::atomic<table*> table_{nullptr}; ///< null until the first traced message
  bool has_exited_ = false;
};

/// While it exists, what this thread sends belongs to the `given` trace, or else to that of the message which the
/// `running` actor handles. If both are null, it belongs to no trace.
class trace_scope {
public:
  trace_scope(actor_traces* running, const trace_context* given) noexcept;
  ~trace_scope();
  trace_scope(const trace_scope&) = delete;
  trace_scope& operator=(const trace_scope&) = delete;

  /// Puts a message for another node into the trace of this thread, if there is one.
  static trace_place place_of(const caf::mailbox_element& message);

  /// Returns the trace of this thread, which may be none.
  static trace_context current_context();

private:
  friend class actor_traces;

  bool may_be_traced() const noexcept { return given_ || (running_ && running_->table_.load()); }
  trace_context admit(const caf::mailbox_element& message) const;

  actor_traces* running_;
  const trace_context* given_;
  const trace_scope* outer_;
};

/// While it exists, this thread runs the code of an engine.
class engine_scope {
public:
  using work_list = std::vector<std::move_only_function<void()>>;

  /// `early_work` is for the engine's constructor, which runs before the actor does.
  explicit engine_scope(caf::scheduled_actor& actor, task_run* task = nullptr,
                        work_list* early_work = nullptr) noexcept;
  ~engine_scope();
  engine_scope(const engine_scope&) = delete;
  engine_scope& operator=(const engine_scope&) = delete;

  static const engine_scope* current() noexcept; ///< null outside of an engine

  /// Runs `work` now, unless this thread runs a constructor. Then it adds `work` to that engine's early work.
  template <class Work>
  static void run_when_started(Work work) {
    const auto* scope = current();
    if (!scope || !scope->early_work_) return work();
    scope->early_work_->emplace_back(std::move(work));
  }

  caf::scheduled_actor& actor;
  task_run* const task; ///< null unless a coroutine runs

private:
  work_list* const early_work_;
  const engine_scope* const outer_;
};

template <class Base>
class sliced_actor : public Base, public message_hold {
public:
  using Base::Base;

  bool enqueue(caf::mailbox_element_ptr what, compat::host_type* host) override {
    if (has_followed_traces.load(std::memory_order_relaxed)) traces_.note_arrival(*what);
    return (may_hold() && holds(what)) || Base::enqueue(std::move(what), host);
  }
  using Base::enqueue;

  void initialize() override {
    Base::initialize();
    release(is_on(*this));
  }

  void on_exit() override {
    release(false); // CAF answers the requests in the mailbox
    traces_.note_exit();
    Base::on_exit();
  }

  /// A simulation lets an actor handle one message at a time, so the real clock has no effect there.
  caf::resumable::resume_result resume(compat::host_type* host, std::size_t messages_max) override {
    const engine_scope engine{*this};
    const trace_scope running{&traces_, nullptr};
    const auto end = std::chrono::steady_clock::now() + worker_slice;
    for (std::size_t step = 1;; step = std::min({2 * step, messages_between_looks_max, messages_max})) {
      const auto result = Base::resume(host, step);
      if (result != caf::resumable::resume_later || messages_max <= step || std::chrono::steady_clock::now() >= end)
        return result;
      messages_max -= step;
    }
  }

private:
  void enqueue_held(caf::mailbox_element_ptr message) override { Base::enqueue(std::move(message), nullptr); }

  actor_traces traces_{*this};
};

} // namespace hanse::internal
