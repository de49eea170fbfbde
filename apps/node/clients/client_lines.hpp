// What the two kinds of engines in programs share: runtime_clients.cpp has the plain one, runtime_durable_clients.cpp
// the durable one.
#pragma once

#include "hanse/actors/base/node_core.hpp"
#include "hanse/control/tasks/tasks.hpp"

#include <caf/scoped_actor.hpp>

#include <nlohmann/json_fwd.hpp>

namespace hanse::app {

/// Between checks for a stopped engine and for expired calls.
inline constexpr std::chrono::seconds client_poll_interval{1};

/// Guards a program's engine between the thread of its request and that of its actor. In a simulation it locks nothing,
/// because simulated actors cannot wait. That is safe: there, the actor runs only while the request waits.
class program_mutex {
public:
  void lock() {
    if (!virtual_time::current()) mutex_.lock();
  }
  void unlock() {
    if (!virtual_time::current()) mutex_.unlock();
  }

private:
  std::mutex mutex_;
};

/// Starts the actor of a program's engine. Writing to a program may block, so it has a thread of its own, except in a
/// simulation.
template <class Behave>
auto spawn_for_program(caf::actor_system& system, Behave behave) {
  if (virtual_time::current()) return system.spawn(std::move(behave));
  return system.spawn<caf::detached>(std::move(behave));
}

/// Stops such an actor, and waits for its end.
template <class Handle>
void stop_and_await(const node_core& core, const Handle& actor) {
  const auto has_ended = std::make_shared<std::atomic<bool>>(false);
  compat::on_termination(actor, [has_ended](const caf::error&) { *has_ended = true; });
  caf::scoped_actor self{core.system};
  compat::send(self.ptr(), actor, stop_atom_v, caf::error{});
  if (!core.services->run_actors([has_ended] { return has_ended->load(); })) self->wait_for(actor);
}

/// Refuses keys that are not in `known`, so that a misspelt one is not ignored. Error: `bad_value`.
expected<unit> check_keys(const nlohmann::json& object, std::initializer_list<std::string_view> known);

/// Whether only nodes may speak `p`.
bool is_node_protocol(const protocol_id& p);

/// Returns the request within a call that asks for a signed answer.
std::optional<byte_view> request_to_sign(const envelope& call);

/// Makes a one-way message of the program's call. Errors: `permission_denied`, `bad_value`, and those of body_in.
expected<post> post_of_program(const identity& source, const nlohmann::json& call);

/// The arguments of a call, as the program gets them. It does not notice that a caller wants a signed answer.
byte_view arguments_for_program(const envelope& call);

/// Adds a body as the member "msgpack" or "body". Programs need not expect anything but a list in canonical msgpack.
expected<unit> add_checked_body(nlohmann::json& item, byte_view body, bool as_msgpack);

/// Reads the members "code", "detail" and "outcome" of a program's error. An exception in its handler becomes what CAF
/// reports for a handler in C++. Throws json::exception if one has another type.
fault_body fault_of_program(const nlohmann::json& why);

/// Describes a fault for a program, with its outcome.
nlohmann::json fault_for_program(const fault_body& fault);

/// Tells the program when the caller gives up, by the system's clock.
void add_deadline(nlohmann::json& line, const inbound& call, const node_services& services);

/// Tells the program the trace of a call, if it has one, in the form of W3C's `traceparent`.
void add_trace(nlohmann::json& line, const envelope& call);

/// Puts the program's call into the trace that it names. Error: `bad_value`.
expected<unit> join_trace(post& p, const nlohmann::json& call, node_services& services);

/// Returns the body of the answer to `call`: the program's results, which are signed if the caller has asked for that.
expected<bytes> answer_of_program(const key_pair& engine, const envelope& call, bytes results);

/// The line that tells a program that other nodes can reach its engine.
nlohmann::json announcement_of(const node& n, const identity& engine);

/// Tells the program which handlers have a rule, so that it can check that it still has them.
void add_handler_rules(nlohmann::json& line, const engine_access* access);

} // namespace hanse::app
