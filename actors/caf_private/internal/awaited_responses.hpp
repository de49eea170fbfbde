// Looks into the mailbox of an actor, and changes it. An actor of CAF 1.x runs actions while it awaits a response, so
// an action would overtake the messages that the actor has skipped.
#pragma once

#include "hanse/actors/caf_private/actor_access.hpp"

namespace hanse::internal {

/// Whether an actor has quit or ended.
inline bool is_ending(const caf::strong_actor_ptr& actor) {
  return !actor || compat::has_ended(actor) || actor->get()->getf(caf::abstract_actor::is_shutting_down_flag);
}

/// The message that an actor handles, or null. Call it in that actor's thread.
inline const caf::mailbox_element* current_message_of(const caf::strong_actor_ptr& actor) {
  return static_cast<caf::local_actor*>(actor->get())->current_mailbox_element();
}

/// Turns a message in a mailbox into an action that does nothing. Call it within an action of that mailbox's actor.
inline void disarm(caf::mailbox_element& queued) {
  queued.sender = nullptr;
  queued.mid = caf::make_message_id();
  queued.payload = caf::make_message(caf::make_action([] {}));
}

/// Call it within an action of the actor. If the actor awaits a response, this moves the action behind the skipped
/// messages and returns true. The actor destroys the action when it gets there, without running it again.
inline bool hold_action_while_awaiting([[maybe_unused]] const caf::strong_actor_ptr& actor) {
#ifdef HANSE_HAS_ANON_MAIL
  struct access : caf::scheduled_actor {
    using caf::scheduled_actor::awaited_responses_;
  };
  auto* self = actor ? dynamic_cast<caf::scheduled_actor*>(actor->get()) : nullptr;
  if (self == nullptr || (self->*&access::awaited_responses_).empty()) return false;
  // CAF skips every other response meanwhile, and later drops one that answers no request.
  const caf::message_id stray{caf::message_id::default_async_value | caf::message_id::response_flag_mask};
  self->mailbox().push_front(compat::make_element(nullptr, stray, self->current_mailbox_element()->payload));
  return true;
#else
  return false;
#endif
}

} // namespace hanse::internal
