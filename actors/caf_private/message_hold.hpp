// Keeps messages from the handlers of an engine that is still starting, because it waits for a domain.
#pragma once

#include "hanse/actors/caf_private/actor_access.hpp"

#include <atomic>
#include <vector>

namespace hanse::internal {

/// The part of a plain engine's actor that holds its messages back. A durable engine has a mailbox of its own, which
/// uses only the static functions.
class message_hold {
public:
  /// Holds the messages of an actor back for as long as the result lives. Returns null if the actor handles
  /// messages already. Call it in the actor.
  [[nodiscard]] static std::shared_ptr<void> begin(caf::local_actor& actor);

  /// Drops a result of `begin`, and delivers the messages if it was the last one. Call it in the actor.
  static void end(caf::abstract_actor& actor, std::shared_ptr<void>& hold);

  static bool is_on(const caf::abstract_actor& actor);

  /// Whether a message reaches the actor during a hold. The actor must get its responses, and must be able to end.
  static bool lets_pass(const caf::mailbox_element& message);

  message_hold() = default;
  message_hold(const message_hold&) = delete;
  message_hold& operator=(const message_hold&) = delete;
  virtual ~message_hold() = default;

protected:
  bool may_hold() const noexcept { return may_hold_.load(std::memory_order_acquire); }

  /// Takes the message and returns true if it must wait. All messages wait until the first `release`, because the
  /// actor may ask for a hold until it has its behavior. Thread-safe.
  bool holds(caf::mailbox_element_ptr& message);

  /// Delivers the messages in their order. With `goes_on`, it delivers only those that pass.
  void release(bool goes_on);

private:
  virtual void enqueue_held(caf::mailbox_element_ptr message) = 0;

  std::atomic<bool> may_hold_{true};
  std::mutex held_mutex_; ///< guards the members below
  std::vector<caf::mailbox_element_ptr> held_;
  bool has_behavior_ = false;
};

} // namespace hanse::internal
