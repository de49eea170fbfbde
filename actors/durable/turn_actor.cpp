// See turn_actor.hpp.
#include "hanse/actors/base/locks.hpp"
#include "hanse/actors/caf_private/held_host.hpp"
#include "hanse/actors/caf_private/internal/engine_watcher.hpp"
#include "hanse/actors/caf_private/sliced_actor.hpp"
#include "hanse/actors/durable.hpp"
#include "hanse/actors/durable/internal/durable_engine.hpp"
#include "hanse/actors/durable/internal/durable_gateway.hpp"
#include "hanse/actors/durable/internal/durable_topics.hpp"
#include "hanse/actors/engine/handles/local_engines.hpp"
#include "hanse/actors/engine/proxies.hpp"
#include "hanse/protocols/turn/internal/turn_machine.hpp"

namespace hanse::internal {
namespace {

constexpr std::size_t turns_per_run_max = 256; ///< then other actors get the worker

class turn_loop final : public turn_mailbox {
public:
  explicit turn_loop(actor_driver driver)
      : driver_(std::move(driver)), actor_(driver_.actor()), engine_(current_turn()->shared_from_this()) {
    engine_->actor = &actor_;
    engine_->notes = {};
  }

  bool push(caf::mailbox_element_ptr& what, compat::host_type* host) override {
    traces_.note_arrival(*what);
    if (current_turn() == engine_.get() && is_taking_from_gateway_) {
      from_gateway_.push_back(std::move(what));
      return true;
    }
    const bool is_urgent = what->mid.is_urgent_message();
    const auto arrival = is_urgent ? 0 : engine_->next_arrival();
    {
      const mutex_lock guard{mutex_};
      if (has_ended_) return false;
      const auto is_normal = [](const mailbox_item& l) { return l.arrival != 0; };
      letters_.insert(is_urgent ? std::ranges::find_if(letters_, is_normal) : letters_.end(),
                      {std::move(what), arrival});
    }
    wake(host);
    return true;
  }

  /// If the message has a sender, the turn that stashed it has failed, so the message must not be handled after all.
  void push_front(caf::mailbox_element_ptr what) override {
    if (!what->sender) put_first(std::move(what));
  }

  caf::resumable::resume_result run(compat::host_type* host, std::size_t turns_max) override {
    driver_.run_on(host);
    if (is_abandoned_) {
      driver_.finalize({}); // first, because the engine is no longer this actor's to touch
      return finalize(host);
    }
    if (!std::exchange(is_launched_, true))
      engine_->on_wake([this, weak = caf::weak_actor_ptr{actor_.ctrl()}] {
        if (const auto alive = weak.lock()) wake(nullptr);
      });
    {
      const mutex_lock guard{mutex_};
      is_woken_ = false;
    }
    const auto limit = std::min(turns_max, turns_per_run_max);
    std::size_t turns = 0;
    std::size_t refusals = 0; // they cost little, and many may be due at once
    while (turns < limit && !is_ending_ && take_turn())
      if (!std::exchange(is_refused_, false) || ++refusals > turns_per_run_max) ++turns;
    if (turns > 0 && !is_ending_) driver_.restart_idle_timeout();
    engine_->machine()->flush();
    if (const auto state = engine_->state(); !is_ending_ && (state.is_closed || state.is_ending)) end({});
    // The router removes an engine that has ended, so its last answers must have left by then.
    if (is_ending_ && (engine_->state().is_closed || engine_->await_idle())) return finalize(host);
    const mutex_lock guard{mutex_};
    is_scheduled_ = is_woken_ || (turns == limit && !is_ending_);
    return is_scheduled_ ? caf::resumable::resume_later : caf::resumable::awaiting_message;
  }

  void abandon() override {
    is_abandoned_ = true;
    engine_->actor = nullptr;
    engine_->notes = {};
  }

  void keep_request() override { close_request(std::nullopt); }

private:
  /// A message that CAF has delivered: a response, an action, or one of a local actor.
  struct mailbox_item {
    caf::mailbox_element_ptr element;
    std::uint64_t arrival = 0; ///< 0: it comes first
  };

  /// Closes the turn's request at the gateway, which will get no answer to it.
  void close_request(std::optional<request_outcome> outcome) {
    const auto request = std::exchange(request_, {});
    if (const auto gateway = engine_->gateway(); gateway && request.is_request())
      engine_gateway::of(gateway)->requests.take(request.request_id().integer_value(), outcome);
    is_request_kept_ |= request.is_request();
  }

  void put_first(caf::mailbox_element_ptr what) {
    const mutex_lock guard{mutex_};
    letters_.push_front({std::move(what), 0});
  }

  void wake(compat::host_type* host) {
    {
      const mutex_lock guard{mutex_};
      is_woken_ = true;
      if (std::exchange(is_scheduled_, true)) return;
    }
    caf::intrusive_ptr_add_ref(actor_.ctrl()); // for the scheduler
    held_host{actor_.home_system(), host}.wake(&actor_);
  }

  /// Returns false if there is nothing to do.
  bool take_turn() {
    if (!engine_->state().may_begin) return false;
    if (!std::exchange(is_initialized_, true)) { // the turn of the constructor is still open
      run_turn([&] { driver_.initialize(); });
      return true;
    }
    is_held_ = is_held_ && message_hold::is_on(actor_);
    if (is_held_) return take_passing_letter();
    mutex_lock guard{mutex_};
    const auto before = letters_.empty() ? UINT64_MAX : letters_.front().arrival;
    guard.unlock();
    if (auto in = driver_.awaits_response() ? std::nullopt : engine_->machine()->begin_next(before)) {
      if (!in->peer && in->message.protocol == gap_protocol())
        take_gap(in->message);
      else
        run_turn([&] { is_object_message(in->message) ? take_from_object(*in) : take_from_gateway(std::move(*in)); });
      return true;
    }
    if (before == UINT64_MAX || !engine_->machine()->begin()) return false;
    guard.lock();
    auto element = std::move(letters_.front().element);
    letters_.pop_front();
    guard.unlock();
    run_turn([&] { consume(std::move(element)); });
    return true;
  }

  /// While the engine waits for a domain, its messages, timers and events keep their places.
  bool take_passing_letter() {
    const auto passes = [](const mailbox_item& l) { return message_hold::lets_pass(*l.element); };
    mutex_lock guard{mutex_};
    const bool has_letter = std::ranges::any_of(letters_, passes);
    guard.unlock();
    if (!has_letter || !engine_->machine()->begin()) return false;
    guard.lock();
    const auto letter = std::ranges::find_if(letters_, passes);
    auto element = std::move(letter->element);
    letters_.erase(letter);
    guard.unlock();
    run_turn([&] { consume(std::move(element)); });
    return true;
  }

  template <class F>
  void run_turn(F handle) {
    error failure;
    bool may_retry = false;
    auto* const outer = std::exchange(current(), this);
    try {
      const turn_scope scope{engine_.get()};
      const engine_scope engine{actor_};
      const trace_scope running{&traces_, nullptr};
      handle();
      driver_.run_planned_actions();
      if (!has_skipped_) unskip();
    } catch (const store_error& e) {
      failure = e.why;
    } catch (const std::exception& e) {
      failure = {errc::engine_error, std::string{"a handler threw: "} + e.what()};
      may_retry = true;
    } catch (...) {
      failure = {errc::engine_error, "a handler threw"};
      may_retry = true;
    }
    current() = outer;
    if (auto* watcher = engine_watcher::current)
      if (const auto rows = engine_->machine()->rows()) watcher->commits(**rows);
    if (failure.code == errc::none)
      if (const auto done = engine_->machine()->commit(); !done) failure = done.error();
    if (failure.code != errc::none) undo(failure, may_retry);
    request_ = {};
    has_skipped_ = is_request_kept_ = engine_->notes.has_started_task = false;
    // CAF also quits on an error that no handler takes, such as the exception of an engine that this one has called.
    if (driver_.has_quit() && !is_ending_)
      engine_->notes.has_quit = !current_ || !current_->payload.match_elements<caf::error>();
    current_ = nullptr;
    driver_.set_current(nullptr);
    is_ending_ |= driver_.has_quit();
  }

  /// The actor's memory may be ahead of its store now, so the actor ends, and the node spawns another. That is not
  /// needed after the turn of an object, unless that has started a task.
  void undo(const error& why, bool may_retry) {
    if (auto* watcher = engine_watcher::current) watcher->undoes(why);
    close_request(request_outcome::failed);
    const bool is_of_object = engine_->machine()->is_turn_of_object();
    engine_->machine()->abort(why, may_retry);
    const auto reason =
        engine_->state().is_closed ? closed_reason() : caf::make_error(caf::sec::runtime_error, to_string(why));
    if (current_ && current_->mid.is_request() && !current_->mid.is_answered() && !is_request_kept_)
      compat::respond(std::move(current_), caf::strong_actor_ptr{actor_.ctrl()}, caf::make_message(reason), nullptr);
    if (!is_of_object || engine_->notes.has_started_task) end(reason);
  }

  /// A timer, a continuation or a gap has no sender, but a handler may ask CAF for one.
  void set_no_sender() {
    current_ = compat::make_element(nullptr, caf::make_message_id(), {});
    driver_.set_current(current_.get());
  }

  void take_from_object(const inbound& in) {
    set_no_sender();
    if (auto* watcher = engine_watcher::current) watcher->gives(engine_->key.identity(), in.message);
    trace_context context;
    if (is_followed(in.message.trace)) context = engine_->machine()->trace_of_turn();
    const trace_scope continued{&traces_, context.place ? &context : nullptr};
    run_object_message(object_handlers, in.message.body.view());
  }

  void take_gap(const envelope& message) {
    const auto handler = handler_of_gap(*engine_, message);
    if (!handler) return;
    run_turn([&] {
      set_no_sender();
      handler();
    });
  }

  /// Lets the gateway decode a message, and handles what it delivers.
  void take_from_gateway(inbound&& in) {
    const auto gateway = engine_->gateway();
    if (!gateway) throw store_error{{errc::cancelled, "the engine has stopped"}};
    is_taking_from_gateway_ = true;
    static_cast<durable_gateway*>(gateway->get())->take_in_turn(std::move(in));
    is_taking_from_gateway_ = false;
    is_refused_ = from_gateway_.empty();
    for (auto& element : std::exchange(from_gateway_, {})) {
      if (element->mid.is_request()) request_ = element->mid;
      consume(std::move(element));
    }
  }

  void consume(caf::mailbox_element_ptr element) {
    current_ = std::move(element);
    if (engine_watcher::current) engine_watcher::current->handles(actor_, *current_);
    if (!driver_.consume(*current_)) return skip();
    if (actor_driver::was_stashed(*current_))
      throw store_error{{errc::constraint, "a durable engine cannot stash a message, because a crash would lose it; "
                                           "let an object postpone the message, or return caf::skip"}};
  }

  /// The engine stores a message that must not get lost, and the actor keeps any other in memory.
  void skip() {
    const auto is_stored = engine_->machine()->skip();
    if (!is_stored) throw store_error{is_stored.error()};
    has_skipped_ = true;
    if (*is_stored)
      keep_request();
    else
      skipped_.push_back(std::move(current_));
  }

  void unskip() {
    for (; !skipped_.empty(); skipped_.pop_back()) put_first(std::move(skipped_.back()));
  }

  void end(caf::error reason) {
    is_ending_ = true;
    reason_ = std::move(reason);
  }

  caf::resumable::resume_result finalize(compat::host_type* host) {
    if (!actor_.getf(caf::abstract_actor::is_terminated_flag)) {
      if (const auto state = engine_->state(); state.is_closed && !state.has_delivered) reason_ = closed_reason();
      engine_->notes.gap_handlers.clear(); // they may hold the engine
      driver_.finalize(reason_);           // it may have quit with another reason in the turn that was undone
    }
    object_handlers.clear();
    mutex_lock guard{mutex_};
    has_ended_ = true;
    auto unread = std::exchange(letters_, {});
    guard.unlock();
    for (auto& element : std::exchange(skipped_, {})) actor_.enqueue(std::move(element), host);
    for (auto& l : unread) actor_.enqueue(std::move(l.element), host);
    return caf::resumable::done;
  }

  actor_driver driver_;
  caf::scheduled_actor& actor_;
  actor_traces traces_{actor_};
  const std::shared_ptr<durable_engine> engine_;
  std::vector<caf::mailbox_element_ptr> from_gateway_, skipped_;
  caf::mailbox_element_ptr current_;
  caf::message_id request_; ///< that the gateway has opened for this turn
  caf::error reason_;       ///< if the actor has not quit by itself
  bool is_held_ = true;     ///< see message_hold
  bool is_abandoned_ = false;
  bool is_launched_ = false, is_initialized_ = false, is_ending_ = false, is_taking_from_gateway_ = false;
  bool has_skipped_ = false, is_request_kept_ = false, is_refused_ = false; ///< in this turn

  checked_mutex mutex_;
  std::deque<mailbox_item> letters_ HANSE_GUARDED_BY(mutex_);
  bool is_scheduled_ HANSE_GUARDED_BY(mutex_) = true; ///< at first by CAF
  bool is_woken_ HANSE_GUARDED_BY(mutex_) = false;
  bool has_ended_ HANSE_GUARDED_BY(mutex_) = false;
};

} // namespace

turn_mailbox*& turn_mailbox::current() noexcept {
  thread_local turn_mailbox* mailbox = nullptr;
  return mailbox;
}

std::unique_ptr<turn_mailbox> turn_mailbox::make(actor_driver driver) {
  return std::make_unique<turn_loop>(std::move(driver));
}

} // namespace hanse::internal
