// The control command that sends messages.
#include "hanse/actors/base/internal/ask.hpp"
#include "hanse/node/commands/json_body.hpp"
#include "hanse/node/commands/names.hpp"
#include "hanse/node/commands/own_messages.hpp"
#include "hanse/node/commands/runtime_commands.hpp"
#include "hanse/protocols/routing/internal/trace_context.hpp"
#include "hanse/protocols/routing/key_rank.hpp"

namespace hanse::app {

using nlohmann::json;
using std::chrono::microseconds;
using std::chrono::milliseconds;

namespace {

constexpr std::uint64_t timeout_max_ms = 3'600'000;

microseconds::rep since_us(steady_time start) {
  return std::chrono::duration_cast<microseconds>(steady_now() - start).count();
}

milliseconds read_timeout(object_reader& in, std::uint64_t fallback_ms) {
  return milliseconds{in.number("timeout_ms", 1, timeout_max_ms, fallback_ms)};
}

/// The constraints on how a message travels.
struct route_constraints {
  std::string within; ///< a domain, by identity or name; empty: none
  hanse::routing_preferences routing;
  transport_preferences transport;
};

route_constraints read_constraints(object_reader& in) {
  route_constraints w;
  w.within = in.text("within");
  const auto local = in.flag("local"), unordered = in.flag("unordered"), unreliable = in.flag("unreliable");
  if (local) w.routing.scope = scope_kind::local;
  w.routing.trust_min = static_cast<std::uint8_t>(in.count("trust_min", 0, 255, 0));
  w.routing.rtt_max_ms = in.count("rtt_max_ms", 0, timeout_max_ms, 0);
  if (const auto key = in.text("key"); !key.empty()) w.routing.key = routing_key(key);
  w.transport.ordered = in.flag("ordered");
  w.transport.datagrams = unordered && unreliable;
  if (in.flag("any_security")) w.transport.security = security_kind::any;
  if (w.transport.ordered && unordered) in.problem("unordered", "a message is ordered or unordered, not both");
  if (local && !w.within.empty()) in.problem("local", "a message is for this node or for a domain, not both");
  return w;
}

/// Finds the domain that the message must stay in. Errors: those of resolve_domain().
expected<unit> resolve_scope(const node_parts& n, route_constraints& w) {
  if (w.within.empty()) return ok();
  w.routing.scope = scope_kind::domain;
  HANSE_TRY(w.routing.domain, resolve_domain(n, w.within));
  return ok();
}

/// Asks for a route first, because that costs much less than an explanation.
expected<bool> is_unknown_destination(const node_parts& n, const identity& destination) {
  const auto& core = *n.node->core();
  route_request request;
  request.destination = destination;
  if (internal::ask<route>(core, core.router, resolve_atom_v, request).code() != errc::no_route) return false;
  HANSE_TRY(const auto why, n.node->why(destination));
  return why.kind == destination_kind::unknown;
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

/// Sends a message. Waits for the acknowledgement if it is reliable, and for the reply with `expect_reply`.
control_result send(const node_parts& n, const node_life& life, control_request& r) {
  post p;
  auto& m = p.message;
  const auto to = r.in.required_text("destination"), from = r.in.text("from"), protocol = r.in.protocol("protocol");
  const auto& given = read_body_keys(r.in);
  const auto expect_reply = r.in.flag("expect_reply"), wants_exact_reply = r.in.flag("exact_reply");
  const auto timeout = read_timeout(r.in, 10'000);
  const auto follows_trace = r.in.flag("follow_trace", true), reports_failure = r.in.flag("report_failure");
  auto wishes = read_constraints(r.in);
  p.reliable = r.in.flag("reliable");
  p.hedged = r.in.flag("hedged");
  if (p.reliable && r.in.flag("unreliable"))
    r.in.problem("unreliable", "a message is reliable or unreliable, not both");
  const auto idempotency_key = r.in.number("idempotency_key", 1, wire_number_max, 0);
  if (idempotency_key != 0 && !expect_reply)
    r.in.problem("idempotency_key", "only a request takes an idempotency key; add \"expect_reply\": true");
  const auto caller = r.in.text("caller");
  HANSE_CHECK(r.check());
  HANSE_TRY(m.destination, resolve(n, to));
  HANSE_TRY(const auto sender, from.empty() ? engine_entry{} : local_engine(*n.node, from));
  m.source = sender.id;
  if (idempotency_key != 0 && !from.empty() && sender.name.empty())
    return error{errc::bad_config, "an idempotency key needs a caller that is the same after a restart; send from an "
                                   "engine that has a name"};
  if (idempotency_key != 0 && from.empty() && caller.empty())
    return error{errc::bad_config, "an idempotency key needs the name of its caller, or two scripts could swallow each "
                                   "other's requests; add --caller NAME (\"caller\" at the control socket)"};
  HANSE_TRY(m.protocol, parse_protocol_id(protocol));
  HANSE_TRY(auto body, body_in(given));
  m.body = shared_bytes{std::move(body)};
  m.kind = expect_reply ? message_kind::ask : message_kind::tell;
  if (idempotency_key != 0)
    m.set_idempotency_key(caller.empty() ? idempotency_key : key_of_script(caller, idempotency_key));
  HANSE_CHECK(resolve_scope(n, wishes));
  m.routing = wishes.routing;
  m.transport = wishes.transport;
  n.node->services().random().fill(m.trace.bytes);
  if (!follows_trace) internal::end_at_first_receiver(m.trace);
  HANSE_TRY(const auto is_unknown, is_unknown_destination(n, m.destination));
  if (is_unknown) // it may be a domain that others know; the message waits
    compat::anon_send(n.domains->handle(), find_domain_atom_v, m.destination);
  json result = HANSE_MEMBERS(m, trace, destination);
  const auto reliable = p.reliable;
  const auto began = steady_now();
  HANSE_TRY(const auto a, wait_for_answer_or_fault(*n.node, life, std::move(p), timeout));
  if (a.fault && reports_failure && outcome_of(*a.fault) == request_outcome::failed)
    r.progress({{"outcome", "failed"}});
  if (a.fault) return error_of(*a.fault);
  result["elapsed_us"] = since_us(began);
  result["id"] = std::to_string(a.id);
  if (reliable) result["acknowledged"] = a.acknowledged || expect_reply;
  if (!expect_reply) return result;
  const auto added = add_body(result, "reply", a.body.view(), given.contains("msgpack"));
  if (!added && !wants_exact_reply) return added.error();
  if (!added) result["reply"] = nullptr; // plain JSON cannot hold it
  if (wants_exact_reply) result["exact_reply"] = to_hex(a.body.view());
  return result;
}

} // namespace

command_table send_commands(const node_parts& n, const node_life& life) {
  return {{"send", command_of(send, n, life)}};
}

} // namespace hanse::app
