// Runs the tasks of an engine. See task.hpp, and task_set in class_state.hpp.
#include "hanse/actors/base/errors.hpp"
#include "hanse/actors/base/internal/turn_scope.hpp"
#include "hanse/actors/base/node_core.hpp"
#include "hanse/actors/caf_private/internal/awaited_responses.hpp"
#include "hanse/actors/engine/handles/local_engines.hpp"
#include "hanse/protocols/routing/internal/trace_context.hpp"

#include <format>

namespace hanse::internal {
namespace {

/// Returns null while CAF destroys an actor that has lost its last handle. The destructors of its object and of its
/// tasks can end waits then, and a new handle would destroy the actor a second time.
caf::strong_actor_ptr handle_if_alive(const caf::actor_addr& actor) {
  return caf::actor_cast<caf::strong_actor_ptr>(actor);
}

} // namespace

/// A handler that is a coroutine, or a task that the engine has started, with all the tasks that it awaits.
class task_run : public std::enable_shared_from_this<task_run> {
public:
  task_run(task_set& owner, task<caf::message> root) : owner_(owner), root_(std::move(root)) {}
  ~task_run() {
    for (auto& timer : timers_) timer.dispose();
  }

  /// Notes what belongs to the actor's current message, because later steps run for other messages.
  void take_origin(const caf::mailbox_element& message) {
    caller = caller_of(message.sender, caf::strong_actor_ptr{owner_.actor().ctrl()});
    sender = message.sender;
    request = message.mid;
    if (has_followed_traces.load(std::memory_order_relaxed)) trace_ = trace_scope::current_context();
  }

  /// Returns the result, or none if the task waits. The engine then owns the task.
  std::optional<caf::message> begin() {
    step(root_.frame_);
    if (root_.frame_.done()) return task_join::take(root_);
    place_ = owner_.runs_.insert(owner_.runs_.end(), shared_from_this());
    return std::nullopt;
  }

  /// The caller keeps the task alive. An exception ends the actor, or undoes its turn, as that of a handler does.
  void resume(std::coroutine_handle<> frame) {
    step(frame);
    if (!root_.frame_.done()) return;
    owner_.runs_.erase(place_);
    try {
      auto result = task_join::take(root_);
      answer ? answer->deliver(std::move(result)) : log_failure(result);
    } catch (...) {
      if (answer) answer->deliver(response_of_error(error_of_exception("a handler")));
      throw;
    }
  }

  void resume_after(caf::timespan delay, const resumer& next) {
    auto& actor = owner_.actor();
    const auto alive = handle_if_alive(actor.address());
    if (!alive || delay == caf::infinite) return;
    if (delay <= caf::timespan::zero()) return run_in(alive, [next] { next.resume(); });
    const auto timer = timers_.emplace(timers_.end());
    *timer = actor.run_delayed(delay, [this, timer, next = next]() mutable {
      const auto due = std::move(next); // CAF 1.2 never destroys the function of an action that throws
      if (!due.is_waiting()) return;
      timers_.erase(timer);
      due.resume();
    });
  }

  void log_failure(const caf::message& result) const {
    const auto core = owner_.core_.lock();
    if (!core || !result.match_elements<caf::error>()) return;
    const auto reason = to_string(to_hanse(result.get_as<caf::error>(0)));
    core->services->log(log_level::warning, "task_failed", {{"engine", owner_.name_}, {"reason", reason}});
  }

  caller_info caller = {};
  caf::strong_actor_ptr sender;
  caf::message_id request;
  std::optional<caf::response_promise> answer; ///< none for a task that the engine has started

private:
  void step(std::coroutine_handle<> frame) {
    const engine_scope running{owner_.actor(), this};
    const trace_scope traced{nullptr, trace_.place ? &trace_ : nullptr};
    frame.resume();
  }

  task_set& owner_;
  task<caf::message> root_;
  trace_context trace_;
  std::list<caf::disposable> timers_;
  std::list<std::shared_ptr<task_run>>::iterator place_;
};

resumer::resumer(std::coroutine_handle<> frame) : frame_(frame) {
  const auto* scope = engine_scope::current();
  if (!scope || !scope->task)
    throw std::logic_error{"only a hanse::task can use co_await on this; outside of an engine, use get()"};
  run_ = scope->task->weak_from_this();
}

void resumer::resume() const {
  if (const auto run = run_.lock()) run->resume(frame_);
}

void resumer::resume_after(caf::timespan delay) const {
  if (const auto run = run_.lock()) run->resume_after(delay, *this);
}

std::shared_ptr<task_set> task_set::make(caf::scheduled_actor& actor, engine_context& context) {
  auto made = std::make_shared<task_set>();
  made->actor_ = &actor;
  made->core_ = context.core_;
  made->name_ = context.name_in_log();
  made->is_durable_ = context.is_durable_;
  context.tasks_ = made;
  return made;
}

// A durable engine sends only after its first commit, and so can begin at once. The router would refuse a message of a
// plain engine that it does not know yet.
void task_set::construct(const std::function<void()>& constructor) {
  {
    const engine_scope constructing{*actor_, nullptr, &early_work_};
    constructor();
  }
  if (early_work_.empty() || is_durable_) return;
  const caf::strong_actor_ptr actor{actor_->ctrl()};
  const auto hold = std::make_shared<std::shared_ptr<void>>(message_hold::begin(*actor_)); // copies must not extend it
  const auto begin = [actor, weak = weak_from_this(), hold] {
    auto action = caf::make_action([weak, hold] {
      const auto tasks = weak.lock();
      if (!tasks) return;
      tasks->run_early_work();
      message_hold::end(tasks->actor(), *hold);
    });
    const auto passes_hold = caf::make_message_id(caf::message_priority::high);
    compat::deliver(actor, nullptr, passes_hold, caf::make_message(std::move(action)), nullptr);
  };
  const auto behind_router = [core = core_, begin] {
    const auto alive = core.lock();
    const auto router = alive ? caf::actor_cast<caf::strong_actor_ptr>(alive->router) : nullptr;
    router&& dynamic_cast<caf::scheduled_actor*>(router->get()) ? run_in(router, begin) : begin();
  };
  if (!await_hosting(actor, behind_router)) behind_router();
}

void task_set::make_behavior() {
  if (is_durable_) run_early_work();
}

void task_set::run_early_work() {
  for (auto& work : std::exchange(early_work_, {})) work();
}

std::optional<caf::message> task_set::serve(task<caf::message> handler) {
  const auto run = std::make_shared<task_run>(*this, std::move(handler));
  run->take_origin(*actor_->current_mailbox_element());
  auto result = run->begin();
  if (!result) run->answer = actor_->make_response_promise();
  return result;
}

std::move_only_function<void(caf::message)> task_set::answer_later() {
  return [self = actor_->address(), caller = actor_->make_response_promise()](caf::message response) mutable {
    if (const auto alive = handle_if_alive(self)) caller.deliver(std::move(response));
  };
}

void task_set::start(task<caf::message> work) {
  if (&running_engine("start") != actor_) throw std::logic_error{"an engine can start only tasks of its own"};
  engine_scope::run_when_started([this, work = std::move(work)]() mutable {
    note_task_of_turn();
    const auto run = std::make_shared<task_run>(*this, std::move(work));
    if (const auto result = run->begin()) run->log_failure(*result);
  });
}

void task_set::end_all() noexcept {
  early_work_.clear();
  while (!runs_.empty()) { // the destructor of a task's variable may use the list
    const auto run = std::move(runs_.front());
    runs_.pop_front();
  }
}

std::span<const handler_types> keep_with_flags(std::span<const handler_types> handlers,
                                               std::initializer_list<method_flags> flags) {
  static std::mutex mutex;
  static auto& kept = *new std::list<std::vector<handler_types>>; // engines may outlive static objects
  const std::lock_guard guard{mutex};
  auto& copies = kept.emplace_back(handlers.begin(), handlers.end());
  for (std::size_t i = 0; i < flags.size(); ++i) {
    copies[i].may_wait = std::data(flags)[i].may_wait;
    copies[i].is_for_events = std::data(flags)[i].is_for_events;
  }
  return copies;
}

caf::scheduled_actor& running_engine(std::string_view what) {
  if (const auto* scope = engine_scope::current()) return scope->actor;
  throw std::logic_error{std::format("{} works only in the constructor, a handler or a task of an engine", what)};
}

} // namespace hanse::internal

namespace hanse {

caller_info caller() {
  const auto* scope = internal::engine_scope::current();
  if (scope && scope->task) return scope->task->caller;
  const auto* message = scope ? scope->actor.current_mailbox_element() : nullptr;
  if (!message || message->mid.is_response()) return {}; // whoever has answered has not called
  return caller(&scope->actor);
}

caf::timespan time_left() {
  const auto* scope = internal::engine_scope::current();
  if (scope && scope->task) return internal::time_left_of(scope->task->sender, scope->task->request);
  return scope ? time_left(&scope->actor) : caf::timespan{caf::infinite};
}

internal::task_set& engine_context::tasks() const {
  if (const auto alive = tasks_.lock()) return *alive;
  throw std::logic_error{"only a running engine that is a class has tasks; a typed actor uses CAF's callbacks"};
}

void engine_context::quit(const error& why) const {
  auto& actor = internal::running_engine("quit");
  internal::engine_scope::run_when_started([&actor, why] { actor.quit(to_caf(why)); });
}

} // namespace hanse
