// The base of a durable engine's actor. CAF does not tell where a handler begins and ends, so this base takes the place
// of the actor's mailbox, and runs each message as a turn of its durable_engine.
#pragma once

#include "hanse/actors/base/caf_compat.hpp"
#include "hanse/actors/caf_private/own_mailbox.hpp"
#include "hanse/actors/durable/object_turn.hpp"

namespace hanse::internal {

/// The part of a turn_actor that does not depend on its interface.
class turn_mailbox {
public:
  /// Makes the mailbox for the engine whose turn this thread runs.
  static std::unique_ptr<turn_mailbox> make(actor_driver driver);
  virtual ~turn_mailbox() = default;

  /// Takes `what`, unless the actor has ended. Thread-safe.
  virtual bool push(caf::mailbox_element_ptr& what, compat::host_type* host) = 0;
  virtual void push_front(caf::mailbox_element_ptr what) = 0; ///< a message that a handler has stashed
  virtual caf::resumable::resume_result run(compat::host_type* host, std::size_t turns_max) = 0;

  /// Lets the actor end without a turn. Call it in the constructor's turn, which the caller then undoes.
  virtual void abandon() = 0;

  /// The mailbox whose turn this thread runs, or null.
  static turn_mailbox*& current() noexcept;

  /// The engine has stored the turn's request, so the gateway need not wait for its answer.
  virtual void keep_request() = 0;

  std::vector<object_handler> object_handlers; ///< only the thread of the open turn may use them
};

template <class Base>
using turn_actor = actor_with_mailbox<Base, turn_mailbox>;

} // namespace hanse::internal
