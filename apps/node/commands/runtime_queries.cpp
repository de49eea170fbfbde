// The control commands about nodes, engines, routes and traces, and those that send messages.
#include "hanse/actors/base/internal/ask.hpp"
#include "hanse/actors/carriers/spool_directory.hpp"
#include "hanse/node/commands/await_disk.hpp"
#include "hanse/node/commands/json_body.hpp"
#include "hanse/node/commands/names.hpp"
#include "hanse/node/commands/own_messages.hpp"
#include "hanse/node/commands/paged_list.hpp"
#include "hanse/node/commands/runtime_commands.hpp"
#include "hanse/protocols/routing/internal/trace_context.hpp"
#include "hanse/protocols/routing/key_rank.hpp"
#include "hanse/transport/carriers/spool.hpp"
#include "hanse/transport/pool/address.hpp"
#include "hanse/transport/router/release.hpp"

#include <unistd.h>

namespace hanse {

inline void to_json(nlohmann::json& j, const node_counters::dual& counter) {
  j = counter.value.load();
}

} // namespace hanse

namespace hanse::app {

using nlohmann::json;
using std::chrono::microseconds;
using std::chrono::milliseconds;

namespace {

constexpr std::uint64_t timeout_max_ms = 3'600'000;

template <class T>
json or_null(const std::optional<T>& value) {
  return value ? json(*value) : json(nullptr);
}

microseconds::rep since_us(steady_time start) {
  return std::chrono::duration_cast<microseconds>(steady_now() - start).count();
}

milliseconds read_timeout(object_reader& in, std::uint64_t fallback_ms) {
  return milliseconds{in.number("timeout_ms", 1, timeout_max_ms, fallback_ms)};
}

/// The constraints on how a message travels.
struct route_constraints {
  std::string within; ///< a domain, by identity or name; empty: none
  routing_preferences routing;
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

control_result status(const node_parts& n, const node_config& config, const node_life& life) {
  HANSE_TRY(const auto peers, n.node->peers());
  HANSE_TRY(const auto engines, n.node->local_engines());
  return json{{"name", n.node->advert().name},
              {"identity", n.node->id()},
              {"addresses", n.node->advert().addresses},
              {"ticket", n.node->ticket()},
              {"version", HANSE_VERSION},
              {"pid", ::getpid()},
              {"uptime_ms", since_us(life.started()) / 1000},
              {"engines", engines.size()},
              {"peers", peers.size()},
              {"links", std::ranges::count_if(peers, [](auto& p) { return p.connected; })},
              {"control_socket", config.control.socket.string()},
              {"data_dir", config.data_dir}};
}

/// Returns the first address of a peer that fits its link. A direct link through a NAT may have none.
std::string address_of_link(const peer_info& p) {
  const auto fits = [&p](const weighted_address& a) {
    const auto parsed = parse_transport_address(a.address);
    if (!p.connected || !parsed) return !p.connected;
    return parsed->scheme != "relay" && // nodes of 0.9 advertise such addresses, and no link uses them
           (parsed->form == address_form::relayed) == p.load.is_relayed;
  };
  const auto found = std::ranges::find_if(p.addresses, fits);
  return found == p.addresses.end() ? std::string{} : found->address;
}

json json_of(const peer_info& p) {
  const auto address = address_of_link(p);
  auto j = HANSE_MEMBERS(p, name, addresses, connected, trouble, trust, reputation);
  j.update({{"identity", p.id},
            {"address", address.empty() ? json(nullptr) : json(address)},
            {"transport", address.empty() ? json(nullptr) : json(address.substr(0, address.find(':')))},
            {"rtt_us", or_null(p.measured.rtt_us)},
            {"clock_ahead_ms", or_null(p.load.clock_ahead_ms)},
            {"loss", p.measured.loss_ppm ? json(*p.measured.loss_ppm / 1e6) : json(nullptr)},
            {"throughput", or_null(p.measured.bytes_per_second)},
            {"permanent", p.pinned},
            {"added", p.is_added},
            {"known", p.is_known},
            {"relayed", p.load.is_relayed},
            {"sent", p.load.bytes_out},
            {"received", p.load.bytes_in},
            {"messages_sent", p.load.messages_out},
            {"messages_received", p.load.messages_in},
            {"queued", p.load.queued_messages},
            {"queued_bytes", p.load.queued_bytes},
            {"measured_ms", p.load.measured_ms == 0 ? json(nullptr) : json(p.load.measured_ms)}});
  return j;
}

control_result peers(const node_parts& n, control_request& r) {
  const auto after = r.in.text("after");
  HANSE_CHECK(r.check());
  HANSE_TRY(const auto peers, n.node->peers());
  return paged_list(
      "peers", peers, after, [](const auto& p) { return to_hex(p.id.wire()); },
      [](const auto& p) { return json_of(p); });
}

/// Lists the engines that the node knows, local ones first.
control_result engines(const node_parts& n, control_request& r) {
  const auto after = r.in.text("after");
  const auto count = r.in.count("count", 1, UINT32_MAX, UINT32_MAX);
  HANSE_CHECK(r.check());
  HANSE_TRY(auto known, n.node->engines());
  std::ranges::stable_sort(known, std::greater{}, &engine_info::local);
  known.resize(std::min<std::size_t>(known.size(), count));
  HANSE_TRY(const auto local, n.node->local_engines());
  HANSE_TRY(const auto peers, n.node->peers());
  std::map<identity, std::string> types, node_names{{n.node->id(), n.node->advert().name}};
  for (const auto& e : local) types.emplace(e.id, e.type);
  for (const auto& p : peers) node_names.emplace(p.id, p.name);
  HANSE_TRY(const auto ranks, standings_of(n, peers));
  const auto key_of = [](const engine_info& e) { return (e.local ? "0" : "1") + to_hex(e.id.wire()); };
  return paged_list("engines", known, after, key_of, [&](const engine_info& e) {
    const auto type = types.find(e.id);
    const auto is_here = type != types.end();
    auto j = HANSE_MEMBERS(e, name, node, protocols, version);
    j["standing"] = static_cast<int>(standing_of(e, ranks));
    j.update({{"identity", e.id},
              {"type", is_here ? json(type->second) : json(nullptr)},
              {"node_name", node_names[e.node]},
              {"local", is_here},
              {"state", is_here ? "running" : "advertised"},
              {"present", e.is_present}});
    return j;
  });
}

control_result counters(const node_parts& n) {
  const auto& c = n.node->services().counters;
  return json{{"drops", c.drops()},
              {"messages", {{"sent", c.sent}, {"received", c.received}, {"delivered", c.delivered}}},
              {"bundles", {{"sent", c.bundles_sent}, {"received", c.bundles_received}, {"relayed", c.relayed}}},
              {"batches", {{"sent", c.batches_sent}, {"received", c.batches_received}}},
              {"bytes", {{"sent", c.bytes_sent}, {"received", c.bytes_received}}}};
}

control_result add(const node_parts& n, control_request& r) {
  const auto ticket = r.in.required_text("ticket");
  HANSE_CHECK(r.check());
  HANSE_TRY(const auto known, parse_ticket(ticket));
  if (const auto fits = internal::check_release(known.value); !fits)
    return error{fits.code(), fits.error().detail + ", and add the ticket that it prints then"};
  HANSE_TRY(const auto before, n.node->peers());
  HANSE_CHECK(n.node->add(ticket));
  HANSE_CHECK(await_disk(n));
  auto answer = HANSE_MEMBERS(known.value, name, addresses);
  answer["identity"] = known.value.node;
  answer["fresh"] = std::ranges::none_of(before, [&](const auto& p) { return p.id == known.value.node && p.is_added; });
  return answer;
}

control_result forget(const node_parts& n, control_request& r) {
  const auto who = r.in.required_text("who");
  HANSE_CHECK(r.check());
  HANSE_TRY(const auto id, resolve_node(n, who));
  HANSE_CHECK(n.node->forget(id));
  HANSE_TRY(const auto peers, n.node->peers());
  const bool is_known = std::ranges::any_of(peers, [&id](const peer_info& p) { return p.id == id && p.is_known; });
  return json{{"identity", id}, {"name", name_of(n, id)}, {"known", is_known}};
}

control_result trust(const node_parts& n, control_request& r) {
  const auto who = r.in.required_text("who");
  const auto trust = static_cast<std::uint8_t>(r.in.count("trust", 0, 255, 128));
  HANSE_CHECK(r.check());
  HANSE_TRY(const auto id, resolve_node(n, who));
  HANSE_CHECK(n.node->set_trust(id, trust));
  HANSE_CHECK(await_disk(n));
  return json{{"identity", id}, {"trust", trust}};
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

/// Measures the round trip to a node, or to the node that hosts an engine.
control_result ping(const node_parts& n, const node_life& life, control_request& r) {
  const auto to = r.in.required_text("destination");
  const auto timeout = read_timeout(r.in, 5'000);
  HANSE_CHECK(r.check());
  HANSE_TRY(const auto destination, resolve(n, to));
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
  return json{
      {"destination", destination}, {"node", node}, {"node_name", name_of(n, node)}, {"rtt_us", since_us(began)}};
}

json json_of(const candidate_report& c, const std::string& name) {
  auto j = HANSE_MEMBERS(c, destination, local, connected, trust, reputation, weight, reason);
  j.update({{"node", c.node ? json(c.node) : json(nullptr)},
            {"name", name},
            {"rtt_us", or_null(c.measured.rtt_us)},
            {"loss_ppm", or_null(c.measured.loss_ppm)},
            {"way", c.by},
            {"rank", c.rank == 0 ? json(nullptr) : json(c.rank)},
            {"open_calls", c.status.open_calls},
            {"answer_us", or_null(c.status.answer_us)},
            {"verdict", c.chosen                  ? "chosen"
                        : c.verdict == errc::none ? "possible"
                                                  : std::string{to_string(c.verdict)}}});
  return j;
}

control_result why(const node_parts& n, control_request& r) {
  const auto to = r.in.required_text("destination");
  const auto timeout = read_timeout(r.in, 10'000);
  const auto spoken = r.in.text("protocol");
  auto wishes = read_constraints(r.in);
  HANSE_CHECK(r.check());
  HANSE_TRY(const auto protocol, spoken.empty() ? protocol_id{} : parse_protocol_id(spoken));
  HANSE_TRY(const auto destination, resolve(n, to));
  HANSE_CHECK(resolve_scope(n, wishes));
  HANSE_TRY(const auto why, n.node->why(destination, wishes.routing, wishes.transport, ttl_of(timeout), protocol));
  auto candidates = json::array();
  json chosen = nullptr;
  for (const auto& c : why.candidates) {
    candidates.push_back(json_of(c, name_of(n, c.node)));
    if (c.chosen && chosen.is_null()) chosen = c.node;
  }
  auto constraints = json::object();
  for (const auto& key : r.in.keys())
    if (key != "command" && key != "destination" && key != "timeout_ms") constraints[key] = *r.in.find(key);
  std::string reason = why.outcome.code == errc::none
                           ? std::to_string(candidates.size()) + " candidate(s); " + std::string{to_string(why.pattern)}
                           : to_string(why.outcome);
  if (!why.policy.empty() && why.outcome.code == errc::none) reason += "; ordered by the routing policy " + why.policy;
  if (why.kind == destination_kind::domain && spoken.empty() && why.outcome.code == errc::none)
    reason += "; the choice may depend on --protocol";
  return json{{"destination", destination}, {"kind", to_string(why.kind)},       {"chosen", chosen},
              {"protocol", why.protocol},   {"pattern", to_string(why.pattern)}, {"reason", reason},
              {"constraints", constraints}, {"candidates", candidates}};
}

/// Returns the events of a trace that this node remembers, in order of time.
control_result trace(const node_parts& n, control_request& r) {
  const auto text = r.in.required_text("id");
  const auto id = parse_trace_id(text);
  if (!id) r.in.problem("id", "expected 32 hexadecimal digits, found \"" + text + "\"");
  HANSE_CHECK(r.check());
  HANSE_TRY(auto names, names_by_identity(n));
  std::map<std::string, std::string> by_short_id; // a step names its peer in this form, at the start of its detail
  for (const auto& [named, name] : names) by_short_id.emplace(to_short_string(named), name);
  auto events = json::array();
  for (const auto& e : n.node->services().trace_of(*id)) {
    auto step = HANSE_MEMBERS(e, time_us, event, source, destination, detail);
    step.update({{"node", n.node->id()},
                 {"node_name", n.node->advert().name},
                 {"id", std::to_string(e.id)},
                 {"source_name", names[e.source]},
                 {"destination_name", names[e.destination]},
                 {"kind", std::string{e.kind}},
                 {"protocol", e.protocol.name.empty() ? "" : to_string(e.protocol)},
                 {"sender_span", internal::span_text(e.sender_span)},
                 {"receiver_span", internal::span_text(e.receiver_span)}});
    if (e.parent_span != 0) step["parent_span"] = internal::span_text(e.parent_span);
    if (const auto peer = by_short_id.find(e.detail.substr(0, e.detail.find(' '))); peer != by_short_id.end())
      step["peer_name"] = peer->second;
    events.push_back(std::move(step));
  }
  return json{{"trace", text}, {"events", events}, {"is_cut_off", n.node->services().has_cut_off(*id)}};
}

/// Returns the latest traces, newest first, each with the first event that this node remembers.
control_result traces(const node_parts& n) {
  auto list = json::array();
  for (const auto& e : n.node->services().newest_traces(traces_listed_max))
    list.push_back(HANSE_MEMBERS(e, trace, time_us, event, source, destination));
  return json{{"traces", list}};
}

/// Lists the bundles in the spool directory.
control_result spool_list(const node_parts& n, const node_config& config, control_request& r) {
  const auto after = r.in.text("after");
  const auto count = r.in.count("count", 1, 1024, 256);
  HANSE_CHECK(r.check());
  const auto spools = config.listen_at("spool");
  if (spools.empty())
    return error{errc::not_found,
                 "this node has no spool; name one in its configuration: \"listen\": [\"spool:///DIR\"]"};
  HANSE_TRY(const auto address, parse_transport_address(spools.front()));
  const std::filesystem::path path = address.host;
  HANSE_TRY(const auto directory, spool_directory::open(path));
  HANSE_TRY(const auto names, directory.list(spool_files_max));
  auto files = json::array();
  for (auto i = std::ranges::upper_bound(names, after); i != names.end() && files.size() < count; ++i) {
    std::error_code gone; // removed meanwhile
    const auto data = std::filesystem::file_size(path / *i, gone);
    if (gone) continue;
    const auto name = parse_bundle_name(*i);
    files.push_back({{"file", *i},
                     {"bytes", data},
                     {"recipient", name ? json(name->recipient) : json(nullptr)},
                     {"name", name ? name_of(n, name->recipient) : ""},
                     {"here", name && name->recipient == n.node->id()},
                     {"expires_ms", name ? json(name->expires_ms) : json(nullptr)}});
  }
  return json{
      {"directory", directory.path().string()}, {"files", std::move(files)}, {"now_ms", n.node->services().now_ms()}};
}

} // namespace

command_table node_commands(const node_parts& n, const node_config& config, const node_life& life) {
  return {{"status", command_of(status, n, config, life)},
          {"peers", command_of(peers, n)},
          {"forget", command_of(forget, n)},
          {"engines", command_of(engines, n)},
          {"counters", command_of(counters, n)},
          {"add", command_of(add, n)},
          {"trust", command_of(trust, n)},
          {"send", command_of(send, n, life)},
          {"ping", command_of(ping, n, life)},
          {"why", command_of(why, n)},
          {"trace", command_of(trace, n)},
          {"traces", command_of(traces, n)},
          {"spool_list", command_of(spool_list, n, config)}};
}

} // namespace hanse::app
