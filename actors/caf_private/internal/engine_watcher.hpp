// Lets a simulation see what engines do, and what causes each of their steps. Only one actor runs at a time there.
//
// The watcher keeps the *present cause*: a number for the step whose code runs now. Whatever that code sends, stores or
// reports has this cause. Work that a step leaves for later takes the number along.
#pragma once

#include "hanse/protocols/wire/envelope.hpp"

#include <caf/fwd.hpp>

#include <utility>

namespace hanse::internal {

struct local_engine_info;
class turn_rows;

class engine_watcher {
public:
  using cause_number = std::uint32_t; ///< 0: none

  static inline engine_watcher* current = nullptr; ///< null outside of a simulation that is traced or drawn

  virtual ~engine_watcher() = default;

  cause_number present_cause = 0;
  bool is_timer_firing = false; ///< the present cause has set the timer

  // --- inputs ---

  virtual void is_listed(const caf::abstract_actor& actor, const local_engine_info& engine) = 0;

  /// Is called before an actor gets its time. Returns whether the watcher wants to know of the timers that it sets.
  virtual bool runs(const caf::scheduled_actor&) { return false; }

  /// Is called before an actor handles a message. The actor need not be an engine.
  virtual void handles(caf::scheduled_actor& actor, const caf::mailbox_element& message) = 0;

  /// A message enters the mailbox of an engine. A gateway first says which message of the network it is.
  virtual void arrives(const caf::mailbox_element&) {}
  virtual void delivers(const caf::abstract_actor&, const caf::mailbox_element&, const envelope&, message_id,
                        std::uint64_t /*handler*/, byte_view /*arguments*/) {}

  /// The engine of a program gets a message, or the outcome of one of its own.
  virtual void gives(const identity& /*engine*/, const envelope&) {}
  virtual void gives_outcome(const identity& /*engine*/, message_id /*request*/) {}

  virtual cause_number outcome_of(const identity& /*caller*/, message_id /*request*/) const { return 0; }

  // --- outputs ---

  /// `head` has all of the message but its body and its id.
  virtual void sends(const envelope& /*head*/, byte_view /*arguments*/) {}
  virtual void sets_timer(const identity& /*engine*/, byte_view /*body*/) {}
  virtual void commits(const turn_rows&) {}
  virtual void undoes(const error&) {}
};

/// Sets the present cause for as long as it exists.
class cause_scope {
public:
  explicit cause_scope(engine_watcher::cause_number cause) noexcept {
    if (auto* watcher = engine_watcher::current) outer_ = std::exchange(watcher->present_cause, cause);
  }
  ~cause_scope() {
    if (auto* watcher = engine_watcher::current) watcher->present_cause = outer_;
  }
  cause_scope(const cause_scope&) = delete;
  cause_scope& operator=(const cause_scope&) = delete;

private:
  engine_watcher::cause_number outer_ = 0;
};

/// Returns work for later, which then has the present cause.
template <class Work>
auto with_present_cause(Work work) {
  const auto* watcher = engine_watcher::current;
  return [cause = watcher ? watcher->present_cause : 0, work = std::move(work)] {
    const cause_scope scope{cause};
    work();
  };
}

/// Tells the watcher of a message that the present cause sends.
void note_sending(const envelope& message);

} // namespace hanse::internal
