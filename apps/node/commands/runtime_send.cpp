// The control command that sends messages.
#include "hanse/actors/operation.hpp"
#include "hanse/actors/port.hpp"
#include "hanse/node/commands/json_body.hpp"
#include "hanse/node/commands/names.hpp"
#include "hanse/node/commands/own_messages.hpp"
#include "hanse/node/commands/runtime_commands.hpp"
#include "hanse/protocols/routing/internal/trace_context.hpp"

namespace hanse::app {

namespace {

/// Asks for a route first, because that costs much less than an explanation.
expected<bool> is_unknown_destination(const node_parts& n, const identity& destination) {
  if (operate::route_to(*n.node, destination).code() != errc::no_route) return false;
  HANSE_TRY(const auto why, n.node->why(destination));
  return why.kind == destination_kind::unknown;
}

/// Fails if access control has refused a one-way message that has left at `since_us`. The receiver's node tells that
/// in a note, which arrives before its answer to a later ping. A node without a link, or a slow one, is not awaited.
expected<unit> check_was_admitted(const node_parts& n, const node_life& life, const identity& destination,
                                  std::uint64_t since_us) {
  constexpr std::chrono::milliseconds ping_timeout{1000};
  constexpr std::size_t members_asked_max = 3;
  const auto way = operate::route_to(*n.node, destination);
  if (!way || way->next_hop == destination) return ok();
  auto receivers = way->members.empty() ? std::vector{*way} : way->members;
  receivers.resize(std::min(receivers.size(), members_asked_max));
  for (const auto& to : receivers)
    if (to.what == route::kind::remote && to.by.carrier.empty() && to.next_hop)
      (void)wait_for(*n.node, life, ping_to(to.next_hop, 0), ping_timeout); // only the note counts
  for (const auto& r : n.node->services().refusals())
    if (r.of == n.node->id() && r.destination == destination && r.last_us >= since_us)
      return error{errc::permission_denied, "the node " + to_short_string(r.by) +
                                                " has refused the message; `hanse node doctor` there says why"};
  return ok();
}

/// Returns the idempotency key that stands for a script's key. All scripts send as the node, so the name of each one
/// must keep its keys apart from those of the others.
std::uint64_t key_of_script(const std::string& caller, std::uint64_t key) {
  const auto hash = blake2b_256(
      {as_byte_view("hanse-script-key-v1 "), as_byte_view(std::to_string(key) + ' '), as_byte_view(caller)});
  std::uint64_t number = 0;
  for (const auto b : hash.view().first(8)) number = number << 8 | std::to_integer<std::uint64_t>(b);
  return number % wire_number_max + 1;
}

/// Returns the message of a request, with its sender and its route.
expected<post> post_of_request(const node_parts& n, send_request& r) {
  if (r.reliable && r.preferences.unreliable)
    return error{errc::bad_value, "unreliable: a message is reliable or unreliable, not both"};
  if (r.idempotency_key && !r.expect_reply)
    return error{errc::bad_value,
                 "idempotency_key: only a request takes an idempotency key; add \"expect_reply\": true"};
  HANSE_TRY(auto body, body_of(std::move(r.arguments)));
  HANSE_TRY(const auto way, route_of(r.preferences, [&n](const std::string& name) { return resolve_domain(n, name); }));
  HANSE_TRY(const auto destination, resolve(n, r.destination));
  HANSE_TRY(const auto sender, r.from.empty() ? engine_entry{} : local_engine(*n.node, r.from));
  if (r.idempotency_key && !r.from.empty())
    HANSE_CHECK(internal::check_caller_with_key(!sender.name.empty(), "send from an engine that has a name"));
  if (r.idempotency_key && r.from.empty() && r.caller.empty())
    return error{errc::bad_config, "an idempotency key needs the name of its caller, or two scripts could swallow each "
                                   "other's requests; add --caller NAME (\"caller\" at the control socket)"};
  auto p = note_to(sender.id, destination, r.protocol, shared_bytes{std::move(body)});
  p.reliable = r.reliable;
  p.hedged = r.hedged;
  auto& m = p.message;
  m.kind = r.expect_reply ? message_kind::ask : message_kind::tell;
  if (const auto key = r.idempotency_key)
    m.set_idempotency_key(r.caller.empty() ? *key : key_of_script(r.caller, *key));
  m.routing = way.routing;
  m.transport = way.transport;
  n.node->services().random().fill(m.trace.bytes);
  if (!r.follow_trace) internal::end_at_first_receiver(m.trace);
  return p;
}

expected<send_request::reply> send_message(const node_parts& n, const node_life& life, send_request r,
                                           control_request& context) {
  const bool as_msgpack = r.arguments.msgpack.has_value();
  HANSE_TRY(auto p, post_of_request(n, r));
  send_request::reply sent{.trace = p.message.trace, .destination = p.message.destination};
  HANSE_TRY(const auto is_unknown, is_unknown_destination(n, sent.destination));
  if (is_unknown) // it may be a domain that others know; the message waits
    compat::anon_send(n.domains->handle(), find_domain_atom_v, sent.destination);
  const auto began = steady_now();
  const auto began_us = n.node->services().now_us();
  auto ended = wait_for_answer_or_fault(*n.node, life, std::move(p), std::chrono::milliseconds{r.timeout_ms});
  if (!ended || ended->fault) {
    const auto outcome = ended ? outcome_of(*ended->fault) : request_outcome::in_doubt;
    if (r.report_failure)
      context.progress(message_of(send_request::progress{std::string{to_string(outcome)}, sent.trace}));
    return ended ? error_of(*ended->fault) : ended.error();
  }
  auto& a = *ended;
  const auto results = take_results(*n.node, a);
  sent.elapsed_us = static_cast<std::uint64_t>((steady_now() - began) / std::chrono::microseconds{1});
  if (!r.expect_reply && !r.reliable) HANSE_CHECK(check_was_admitted(n, life, sent.destination, began_us));
  sent.id = std::to_string(a.id);
  if (r.reliable) sent.acknowledged = a.acknowledged || r.expect_reply;
  if (r.expect_reply) HANSE_CHECK(add_results(sent, results.view(), as_msgpack, r.exact_reply));
  return sent;
}

} // namespace

command_table send_commands(const node_parts& n, const node_life& life) {
  return {serve<send_request>(send_message, n, life)};
}

} // namespace hanse::app
