// The control commands about the ways that messages take: ping, why, trace, traces and spool_list.
#include "hanse/actors/operation.hpp"
#include "hanse/control/requests/routes.hpp"
#include "hanse/node/commands/names.hpp"
#include "hanse/node/commands/own_messages.hpp"
#include "hanse/node/commands/runtime_commands.hpp"
#include "hanse/node/commands/trace_steps.hpp"
#include "hanse/transport/carriers/spool.hpp"
#include "hanse/transport/pool/address.hpp"

namespace hanse::app {
namespace {

/// Measures the round trip to a node, or to the node that hosts an engine.
expected<ping_request::reply> ping(const node_parts& n, const node_life& life, const ping_request& r) {
  const std::chrono::milliseconds timeout{r.timeout_ms};
  HANSE_TRY(const auto destination, resolve(n, r.destination));
  HANSE_TRY(const auto known, n.node->why(destination));
  if (known.kind == destination_kind::unknown) { // a message makes the node look it up; an engine then refuses it
    const auto found = wait_for(*n.node, life, ping_to(destination, 0), timeout);
    if (!found && found.code() != errc::unsupported_protocol) return found.error();
  }
  HANSE_TRY(const auto engines, n.node->engines());
  const auto engine = std::ranges::find(engines, destination, &engine_info::id);
  const auto node = engine == engines.end() ? destination : engine->node;
  const auto began = steady_now();
  HANSE_CHECK(wait_for(*n.node, life, ping_to(node, 0), timeout));
  const auto rtt = std::chrono::duration_cast<std::chrono::microseconds>(steady_now() - began);
  return ping_request::reply{destination, node, name_of(n, node), static_cast<std::uint64_t>(rtt.count())};
}

route_candidate candidate_of(const node_parts& n, const candidate_report& c) {
  const std::string_view verdict = c.chosen ? "chosen" : c.verdict == errc::none ? "possible" : to_string(c.verdict);
  return {.destination = c.destination,
          .node = c.node ? std::optional{c.node} : std::nullopt,
          .name = name_of(n, c.node),
          .way = c.by,
          .verdict = std::string{verdict},
          .reason = c.reason,
          .local = c.local,
          .connected = c.connected,
          .trust = c.trust,
          .reputation = c.reputation,
          .weight = c.weight,
          .open_calls = c.status.open_calls,
          .rtt_us = c.measured.rtt_us,
          .loss_ppm = c.measured.loss_ppm,
          .answer_us = c.status.answer_us,
          .rank = c.rank == 0 ? std::nullopt : std::optional<std::uint64_t>{c.rank}};
}

/// Returns the arguments that restrict the route.
std::map<std::string, nlohmann::json> constraints_in(const why_request& r) {
  auto given = request_message(r);
  for (const auto* key : {"command", "destination", "timeout_ms"}) given.erase(key);
  const auto& members = given.get_ref<const nlohmann::json::object_t&>();
  return {members.begin(), members.end()};
}

expected<why_request::reply> why(const node_parts& n, const why_request& r) {
  HANSE_TRY(const auto route,
            route_of(r.preferences, [&n](const std::string& name) { return resolve_domain(n, name); }));
  HANSE_TRY(const auto protocol, r.protocol.empty() ? protocol_id{} : parse_protocol_id(r.protocol));
  HANSE_TRY(const auto destination, resolve(n, r.destination));
  const auto ttl_ms = ttl_of(std::chrono::milliseconds{r.timeout_ms});
  HANSE_TRY(const auto why, n.node->why(destination, route.routing, route.transport, ttl_ms, protocol));
  why_request::reply reply{.destination = destination,
                           .kind = std::string{to_string(why.kind)},
                           .protocol = why.protocol,
                           .pattern = std::string{to_string(why.pattern)},
                           .constraints = constraints_in(r)};
  for (const auto& c : why.candidates) {
    reply.candidates.push_back(candidate_of(n, c));
    if (c.chosen && !reply.chosen) reply.chosen = c.node;
  }
  if (why.outcome.code != errc::none) {
    reply.reason = to_string(why.outcome);
    return reply;
  }
  reply.reason = std::to_string(why.candidates.size()) + " candidate(s); " + reply.pattern;
  if (!why.policy.empty()) reply.reason += "; ordered by the routing policy " + why.policy;
  if (why.kind == destination_kind::domain && r.protocol.empty())
    reply.reason += "; the choice may depend on --protocol";
  return reply;
}

/// Returns the events of a trace that this node remembers, in order of time.
expected<trace_request::reply> trace(const node_parts& n, const trace_request& r) {
  const auto id = parse_trace_id(r.id);
  if (!id) return error{errc::bad_value, "id: expected 32 hexadecimal digits, found \"" + r.id + '"'};
  HANSE_TRY(auto steps, describe_steps(n, n.node->services().trace_of(*id)));
  return trace_request::reply{r.id, std::move(steps), n.node->services().has_cut_off(*id)};
}

traces_request::reply traces(const node_parts& n, const traces_request&) {
  traces_request::reply reply;
  for (const auto& e : n.node->services().newest_traces(traces_listed_max))
    reply.traces.push_back({e.trace, e.time_us, e.event, e.source, e.destination});
  return reply;
}

expected<spool_list_request::reply> spool_list(const node_parts& n, const node_config& config,
                                               const spool_list_request& r) {
  const auto spools = config.listen_at("spool");
  if (spools.empty())
    return error{errc::not_found,
                 "this node has no spool; name one in its configuration: \"listen\": [\"spool:///DIR\"]"};
  HANSE_TRY(const auto address, parse_transport_address(spools.front()));
  const std::filesystem::path path = address.host;
  HANSE_TRY(const auto directory, spool_directory::open(path));
  HANSE_TRY(const auto names, directory.list(spool_files_max));
  spool_list_request::reply reply{.directory = directory.path(), .now_ms = n.node->services().now_ms()};
  for (auto i = std::ranges::upper_bound(names, r.after); i != names.end() && reply.files.size() < r.count; ++i) {
    std::error_code gone; // removed meanwhile
    spooled_file file{.file = *i, .size = std::filesystem::file_size(path / *i, gone)};
    if (gone) continue;
    if (const auto bundle = parse_bundle_name(*i)) {
      file.recipient = bundle->recipient;
      file.name = name_of(n, bundle->recipient);
      file.here = bundle->recipient == n.node->id();
      file.expires_ms = bundle->expires_ms;
    }
    reply.files.push_back(std::move(file));
  }
  return reply;
}

} // namespace

command_table route_commands(const node_parts& n, const node_config& config, const node_life& life) {
  return {serve<ping_request>(ping, n, life), serve<why_request>(why, n), serve<trace_request>(trace, n),
          serve<traces_request>(traces, n), serve<spool_list_request>(spool_list, n, config)};
}

} // namespace hanse::app
