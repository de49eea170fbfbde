// See sliced_actor.hpp.
//
// CAF's messages have no place for a trace, and CAF does not tell where a handler begins. So a traced message gets a
// number in its `enqueue_time`, and a send looks that number up for the actor's current message. The number is
// negative, unlike any time. A response needs none, because it has the id of its request, even if it is CAF's timeout.
#include "hanse/actors/caf_private/internal/engine_watcher.hpp"
#include "hanse/actors/caf_private/sliced_actor.hpp"
#include "hanse/protocols/routing/internal/trace_context.hpp"

#include <map>

namespace hanse::internal {
namespace {

/// An actor remembers so many traced messages, and as many traced requests. With fewer, traces end at a busy engine.
constexpr std::size_t actor_traces_max = 1024;

thread_local const trace_scope* innermost_trace_scope = nullptr;
thread_local const engine_scope* innermost_engine_scope = nullptr;

/// CAF 0.18 runs the steps of a stream between two messages, when the actor's current message has been freed.
template <class Actor>
bool may_be_between_messages(Actor& actor) {
  if constexpr (requires { actor.stream_managers(); }) return !actor.stream_managers().empty();
  return false;
}

} // namespace

std::atomic<bool> has_followed_traces{false};

struct actor_traces::table {
  using contexts = std::map<std::uint64_t, trace_context>;

  void add(contexts& to, std::uint64_t number, const trace_context& context) {
    const std::lock_guard guard{mutex};
    to[number] = context;
    if (to.size() > actor_traces_max) to.erase(to.begin());
  }

  trace_context find(const contexts& in, std::uint64_t number) {
    const std::lock_guard guard{mutex};
    const auto found = in.find(number);
    return found == in.end() ? trace_context{} : found->second;
  }

  std::mutex mutex;
  contexts messages, requests;
};

actor_traces::~actor_traces() {
  delete table_.load();
}

actor_traces::table& actor_traces::make_table() {
  if (auto* made = table_.load()) return *made;
  auto fresh = std::make_unique<table>();
  table* other = nullptr;
  return table_.compare_exchange_strong(other, fresh.get()) ? *fresh.release() : *other;
}

trace_context actor_traces::current_context() const {
  const auto* message = has_exited_ || may_be_between_messages(actor_) ? nullptr : actor_.current_mailbox_element();
  if (!message) return {};
  auto& known = *table_.load();
  if (message->mid.is_response()) return known.find(known.requests, message->mid.request_id().integer_value());
  const auto stamp = message->enqueue_time.time_since_epoch().count();
  return stamp < 0 ? known.find(known.messages, static_cast<std::uint64_t>(-stamp)) : trace_context{};
}

void actor_traces::note_arrival(caf::mailbox_element& message) {
  if (auto* watcher = engine_watcher::current) watcher->arrives(message);
  const auto* scope = innermost_trace_scope;
  if (!scope || !scope->may_be_traced() || message.mid.is_response()) return;
  const auto context = scope->admit(message);
  if (!context.place) return;
  static std::atomic<std::int64_t> last{0};
  const auto number = ++last;
  auto& known = make_table();
  known.add(known.messages, static_cast<std::uint64_t>(number), context);
  message.enqueue_time = decltype(message.enqueue_time){decltype(message.enqueue_time)::duration{-number}};
}

trace_scope::trace_scope(actor_traces* running, const trace_context* given) noexcept
    : running_(running), given_(given), outer_(std::exchange(innermost_trace_scope, this)) {
  if (given) has_followed_traces = true;
}

trace_scope::~trace_scope() {
  innermost_trace_scope = outer_;
}

trace_context trace_scope::admit(const caf::mailbox_element& message) const {
  auto context = given_ ? *given_ : running_->current_context();
  if (!context.admit()) return {};
  if (running_ && message.mid.is_request() && message.sender.get() == running_->actor_.ctrl()) {
    auto& known = running_->make_table();
    known.add(known.requests, message.mid.request_id().integer_value(), context);
  }
  return context;
}

trace_place trace_scope::place_of(const caf::mailbox_element& message) {
  const auto* scope = innermost_trace_scope;
  return scope && scope->may_be_traced() ? scope->admit(message).place : trace_place{};
}

trace_context trace_scope::current_context() {
  const auto* scope = innermost_trace_scope;
  if (!scope || !scope->may_be_traced()) return {};
  return scope->given_ ? *scope->given_ : scope->running_->current_context();
}

engine_scope::engine_scope(caf::scheduled_actor& actor, task_run* task, work_list* early_work) noexcept
    : actor(actor), task(task), early_work_(early_work), outer_(std::exchange(innermost_engine_scope, this)) {}

engine_scope::~engine_scope() {
  innermost_engine_scope = outer_;
}

const engine_scope* engine_scope::current() noexcept {
  return innermost_engine_scope;
}

} // namespace hanse::internal
