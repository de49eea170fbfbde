// See remote.hpp.
#include "hanse/actors/base/internal/ask.hpp"
#include "hanse/actors/base/internal/supervision.hpp"
#include "hanse/actors/caf_private/internal/untyped_requests.hpp"
#include "hanse/actors/durable.hpp"
#include "hanse/actors/engine/bodies/type_names.hpp"
#include "hanse/actors/engine/handles/proxy_context.hpp"
#include "hanse/actors/engine/handles/remote_actor.hpp"
#include "hanse/actors/engine/outcomes.hpp"

#include <caf/actor_system_config.hpp>

#include <format>
#include <future>

namespace hanse::internal {
namespace {

error empty_handle() {
  return {errc::bad_value, "the handle is empty; get one from `remote` of a node or of an engine's context"};
}

error error_of_call(const caf::error& why) {
  if (why == caf::sec::request_timeout) return {errc::timed_out, "no answer has come within the call's timeout"};
  if (why == caf::sec::request_receiver_down) return {errc::engine_down, "the engine has ended"};
  if (why == caf::sec::broken_promise) return {errc::in_doubt, from_caf(why).detail};
  return to_hanse(why);
}

untyped_call::response response_in(caf::message& content, const caf::strong_actor_ptr& receiver) {
  if (!content.match_elements<caf::error>()) return std::move(content);
  const auto& why = content.get_as<caf::error>(0);
  if (!why) return caf::message{};
  return {error_of_call(why), outcome_of_request(receiver, why)};
}

} // namespace

/// A proxy that has ended still sends one-way messages.
caf::strong_actor_ptr handle_target::actor(bool for_request) {
  const std::lock_guard guard{mutex_};
  const auto* proxy = remote_actor::of(actor_);
  if (proxy ? !for_request || !proxy->is_gone() || proxy->where.ref : !compat::has_ended(actor_)) return actor_;
  const auto options = proxy ? proxy->options : remote_options{};
  if (const auto core = origin_.core.lock()) {
    const auto& source = origin_.source ? origin_.source : core->services->self;
    actor_ = remote_handle(*core, interface_, source, origin_.destination, options);
  } else if (proxy && !origin_.destination && !interface_.protocol.empty()) {
    auto fresh =
        proxy->context().handles.handle_of(proxy->where, &interface_, proxy->source, options, {}, proxy->named);
    if (fresh) actor_ = *std::move(fresh);
  }
  return actor_;
}

void untyped_call::start(caf::scheduled_actor& self, std::move_only_function<void(response)> done) && {
  engine_scope::run_when_started([&self, call = std::move(*this), done = std::move(done)]() mutable {
    const auto receiver = call.target ? call.target->actor() : nullptr;
    const auto id = expect_response(self, call.timeout, [receiver, done = std::move(done)](auto& x) mutable {
      done(receiver ? response_in(x, receiver) : response{empty_handle(), request_outcome::unhandled});
    });
    const timeout_scope deadline{call.timeout};
    if (receiver)
      compat::deliver(receiver, self.ctrl(), id, std::move(call.content), self.context());
    else
      compat::deliver(caf::strong_actor_ptr{self.ctrl()}, nullptr, id.response_id(), {}, self.context());
  });
}

untyped_call::response untyped_call::wait() && {
  const auto refuse = [](error why) { return response{std::move(why), request_outcome::unhandled}; };
  if (!target) return refuse(empty_handle());
  if (engine_scope::current() || is_actor_thread())
    return refuse({errc::permission_denied, "get() would block an actor; use co_await in an engine, and then(self, …) "
                                            "in another actor"});
  const auto receiver = target->actor();
  auto& system = *receiver->home_system;
  if (caf::get_or(system.config(), "caf.scheduler.policy", "") == "testing") // see stepped_system
    return refuse({errc::permission_denied, "get() would stop the simulation's time; use world::ask(call)"});
  const auto promise = std::make_shared<std::promise<caf::message>>();
  auto answer = promise->get_future();
  const auto sender = make_sink(system, [promise](caf::message& x) { promise->set_value(std::move(x)); });
  const timeout_scope deadline{timeout};
  compat::deliver(receiver, sender, caf::make_message_id(1), std::move(content), nullptr);
  const bool is_late = timeout != caf::infinite && answer.wait_for(timeout) == std::future_status::timeout;
  auto result = is_late ? caf::make_message(caf::make_error(caf::sec::request_timeout)) : answer.get();
  return response_in(result, receiver);
}

// CAF would send the handler's result back as a message, and an error would end the sender. A proxy signs for its
// engine, so only an actor of this process needs the sender, to learn its caller.
void untyped_call::send() && {
  if (!target) throw std::logic_error{to_string(empty_handle())};
  auto* const self = engine_scope::current() ? &engine_scope::current()->actor : nullptr;
  engine_scope::run_when_started([self, call = std::move(*this)]() mutable {
    const auto receiver = call.target->actor(false);
    auto* const host = self ? self->context() : nullptr;
    if (self && !remote_actor::of(receiver))
      compat::deliver(receiver, self->ctrl(), id_without_response(), std::move(call.content), host);
    else
      compat::deliver(receiver, nullptr, caf::make_message_id(), std::move(call.content), host);
  });
}

void throw_failed_call(const error& why) {
  throw std::runtime_error{"the value of a failed call was used: " + to_string(why)};
}

error error_of_exception(std::string_view thrower) {
  try {
    throw;
  } catch (const store_error& e) {
    return e.why;
  } catch (...) {
    return {errc::engine_error, std::format("{} threw: {}", thrower, current_exception_text())};
  }
}

error unexpected_results(const caf::message& results) {
  return {errc::schema_mismatch,
          std::format("the call was handled, but its results ({}) are not those of the interface",
                      names_of(results.types(), ", "))};
}

/// A method that returns the code `in_doubt` does not know what has happened, and so neither does its caller.
caf::message response_of_error(const error& why) {
  if (why.code == errc::in_doubt) return caf::make_message(caf::make_error(caf::sec::broken_promise, why.detail));
  return caf::make_message(to_caf(why.code == errc::none ? error{errc::engine_error, why.detail} : why));
}

bool read_enumerator(caf::deserializer& f, std::string& name) {
  auto* in = reader_of(f);
  return in && in->peek() == token_kind::text && f.apply(name);
}

} // namespace hanse::internal
