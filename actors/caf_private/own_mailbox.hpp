// Lets an event-based actor take its messages from a mailbox of ours, which then does the steps of CAF's own loop.
#pragma once

#include "hanse/actors/caf_private/actor_access.hpp"

#include <functional>

namespace hanse::internal {

/// The steps of caf::scheduled_actor::resume, one by one.
class actor_driver {
public:
  /// The last two arguments stand for protected members of the actor.
  actor_driver(caf::scheduled_actor& actor, caf::error& exit_reason, std::function<bool()> awaits_response)
      : actor_(actor), exit_reason_(exit_reason), awaits_response_(std::move(awaits_response)) {}

  caf::scheduled_actor& actor() const noexcept { return actor_; }
  bool awaits_response() const { return awaits_response_(); }
  bool has_quit() const { return !actor_.alive(); }

  void run_on(compat::host_type* host) { actor_.context(host); }
  void initialize() { actor_.initialize(); }
  void restart_idle_timeout() { actor_.set_receive_timeout(); }

  /// Sets the message of which a handler can ask the sender.
  void set_current(caf::mailbox_element* element) { actor_.current_mailbox_element(element); }

  /// Calls the handler of a message. Returns false if the actor has skipped it.
  bool consume(caf::mailbox_element& element) {
    if (actor_.consume(element) == caf::invoke_message_result::skipped) return false;
    actor_.bhvr_stack().cleanup();
    return true;
  }

  /// Whether the handler of a message has put it into a `caf::mail_cache`. That marks the message as answered, and
  /// copies its sender. An answer, a promise and a delegation take the sender away.
  static bool was_stashed([[maybe_unused]] const caf::mailbox_element& element) {
#ifdef HANSE_HAS_ANON_MAIL
    return element.mid.is_answered() && element.sender != nullptr;
#else
    return false;
#endif
  }

  /// Runs what CAF 1.x has planned for the end of a handler: the steps of its flows.
  void run_planned_actions() { run_actions_of(actor_); }

  /// Ends the actor. A `reason` replaces the one with which it may have quit already.
  void finalize(const caf::error& reason) {
    actor_.quit(reason);
    if (reason) exit_reason_ = reason;
    actor_.finalize();
  }

private:
  template <class Actor>
  static void run_actions_of(Actor& actor) {
    if constexpr (requires { actor.run_actions(); }) actor.run_actions();
  }

  caf::scheduled_actor& actor_;
  caf::error& exit_reason_;
  std::function<bool()> awaits_response_;
};

/// The base of such an actor. `Mailbox` has the functions of a turn_mailbox.
template <class Base, class Mailbox>
class actor_with_mailbox : public Base {
public:
  explicit actor_with_mailbox(caf::actor_config& config)
      : Base(config),
        own_(Mailbox::make({*this, this->fail_state_, [this] { return !this->awaited_responses_.empty(); }})) {}

  bool enqueue(caf::mailbox_element_ptr what, compat::host_type* host) override {
    return own_->push(what, host) || Base::enqueue(std::move(what), host); // CAF answers for an actor that has ended
  }
  using Base::enqueue;

  caf::resumable::resume_result resume(compat::host_type* host, std::size_t messages_max) override {
    return own_->run(host, messages_max);
  }

  /// The constructor of the actor's state has thrown, so the actor must end without running.
  void abandon() { own_->abandon(); }

private:
#ifdef HANSE_HAS_ANON_MAIL
  void do_unstash(caf::mailbox_element_ptr what) override { own_->push_front(std::move(what)); }
#endif

  const std::unique_ptr<Mailbox> own_;
};

} // namespace hanse::internal
