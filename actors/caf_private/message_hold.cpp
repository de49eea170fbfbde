// See message_hold.hpp.
#include "hanse/actors/caf_private/message_hold.hpp"

#include <caf/system_messages.hpp>

#include <set>

namespace hanse::internal {
namespace {

/// An engine asks for a hold in the constructor of its state, when its message_hold does not exist yet.
struct {
  std::mutex mutex;
  std::multiset<const caf::abstract_actor*> actors;
} open_holds;

} // namespace

std::shared_ptr<void> message_hold::begin(caf::local_actor& actor) {
  const auto* scheduled = dynamic_cast<const caf::scheduled_actor*>(&actor);
  if (scheduled == nullptr || (scheduled->has_behavior() && !is_on(actor))) return nullptr;
  std::unique_lock guard{open_holds.mutex};
  const auto entry = open_holds.actors.insert(&actor);
  guard.unlock();
  // The weak handle keeps the actor's address from being used again.
  return {&actor, [entry, weak = caf::weak_actor_ptr{actor.ctrl()}](void*) {
            const std::lock_guard ending{open_holds.mutex};
            open_holds.actors.erase(entry);
          }};
}

void message_hold::end(caf::abstract_actor& actor, std::shared_ptr<void>& hold) {
  hold.reset();
  if (auto* plain = dynamic_cast<message_hold*>(&actor)) plain->release(is_on(actor));
}

bool message_hold::is_on(const caf::abstract_actor& actor) {
  const std::lock_guard guard{open_holds.mutex};
  return open_holds.actors.contains(&actor);
}

bool message_hold::lets_pass(const caf::mailbox_element& message) {
  return message.mid.is_response() || message.mid.is_urgent_message() ||
         message.payload.match_elements<caf::exit_msg>();
}

bool message_hold::holds(caf::mailbox_element_ptr& message) {
  const std::lock_guard guard{held_mutex_};
  if (!may_hold() || (has_behavior_ && lets_pass(*message))) return false;
  held_.push_back(std::move(message));
  return true;
}

void message_hold::release(bool goes_on) {
  const std::lock_guard guard{held_mutex_};
  has_behavior_ = true;
  for (auto& message : std::exchange(held_, {})) {
    if (goes_on && !lets_pass(*message))
      held_.push_back(std::move(message));
    else
      enqueue_held(std::move(message));
  }
  if (!goes_on) may_hold_.store(false, std::memory_order_release); // only now may a new message skip the mutex
}

} // namespace hanse::internal
