// What the two kinds of engines in programs share: plain_programs.cpp has the plain one, runtime_durable_clients.cpp
// the durable one.
#pragma once

#include "hanse/actors/operation.hpp"
#include "hanse/control/requests/programs.hpp"
#include "hanse/control/socket_memory.hpp"

#include <caf/scoped_actor.hpp>

namespace hanse::app {

/// Between checks for a stopped engine and for a successor.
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
void stop_and_await(const node& host, const Handle& actor, const caf::error& reason = {}) {
  const auto has_ended = std::make_shared<std::atomic<bool>>(false);
  compat::on_termination(actor, [has_ended](const caf::error&) { *has_ended = true; });
  caf::scoped_actor self{host.system()};
  compat::send(self.ptr(), actor, stop_atom_v, reason);
  if (!host.services().run_actors([has_ended] { return has_ended->load(); })) self->wait_for(actor);
}

/// Reads what a program has written. An unknown key is refused, so that a misspelt one is not ignored.
/// Error: `bad_value`.
template <has_fields T>
expected<T> read_of_program(const nlohmann::json& message) {
  T value{};
  HANSE_CHECK(read_request_into(message, forms::fields_of(value)));
  return value;
}

/// Whether only nodes may speak `p`.
bool is_node_protocol(const protocol_id& p);

/// Returns the request within a call that asks for a signed answer.
std::optional<byte_view> request_to_sign(const envelope& call);

/// Makes the messages of a program. It remembers the last receiver and protocol, because parsing an identity checks a
/// point of the curve, which costs more than the rest of a call.
class post_maker {
public:
  /// Returns a one-way message. One that will travel in pieces counts against `memory`, unless that is null.
  /// Errors: `permission_denied`, `bad_value`, `queue_full`, and those of body_of.
  expected<post> make(const identity& source, const std::string& to, const std::string& protocol, given_body arguments,
                      socket_memory* memory = nullptr);

private:
  std::string to_text_, protocol_text_;
  identity to_;
  protocol_id protocol_;
};

/// Counts the answers to a program's calls until they are written. An answer that does not fit becomes a fault.
void count_answers(std::vector<answer>& answers, socket_memory& memory);

/// Whether a call of this protocol is for a topic, which takes a large event in a way of its own.
bool is_event_protocol(const protocol_id& p);

/// The arguments of a call, as the program gets them. It does not notice that a caller wants a signed answer.
byte_view arguments_for_program(const envelope& call);

/// Returns a body in the program's form. Programs need not expect anything but a list in canonical msgpack.
expected<given_body> body_for_program(byte_view body, bool as_msgpack);

/// An exception in the program's handler becomes what CAF reports for a handler in C++.
fault_body fault_of_program(const call_error& why);

/// Describes an error for a program. That of a fault has its outcome.
call_error error_for_program(const error& why);
call_error fault_for_program(const fault_body& fault);

/// Tells the program when the caller gives up, by the system's clock.
caller_deadline deadline_of(const inbound& call, const node_services& services);

/// Returns the trace of a call, if it has one, in the form of W3C's `traceparent`.
std::optional<std::string> traceparent_of(const envelope& call);

/// Puts the program's call into the trace that it names. Error: `bad_value`.
expected<unit> join_trace(post& p, const std::string& traceparent, node_services& services);

/// Returns the body of the answer to `call`: the program's results, which are signed if the caller has asked for that.
/// Errors: those of body_of.
expected<bytes> answer_body(const key_pair& engine, const envelope& call, given_body results);

/// Signs the only value of a body. Returns a body with the signed value. Errors: those of body_of and evidence::sign.
expected<bytes> sign_for_program(const key_pair& engine, const statement_of_program& said, given_body value);

engine_announcement announcement_of(const node& n, const identity& engine);

/// Tells the program which handlers have a rule, so that it can check that it still has them.
std::optional<std::vector<std::string>> handlers_with_rules(const engine_access* access);

std::vector<event_field> fields_of_event(const program_event& event);

} // namespace hanse::app
