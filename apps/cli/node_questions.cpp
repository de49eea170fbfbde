// The commands that ask a running node a question and print its answer: hanse add, send, ping, inject, peers, engines,
// counters, why, trust and trace.
#include "hanse/cli/request_command.hpp"
#include "hanse/cli/routing_options.hpp"
#include "hanse/cli/watch/observer.hpp"
#include "hanse/control/requests/health.hpp"
#include "hanse/control/requests/lab.hpp"
#include "hanse/control/requests/messages.hpp"
#include "hanse/control/requests/nodes.hpp"
#include "hanse/control/requests/routes.hpp"
#include "hanse/control/spans.hpp"
#include "hanse/protocols/routing/internal/trace_context.hpp"
#include "hanse/text/json/body_text.hpp"
#include "hanse/text/text_file.hpp"
#include "hanse/text/text_table.hpp"

#include <cmath>
#include <map>
#include <set>
#include <thread>

namespace hanse::app {
namespace {

namespace fs = std::filesystem;
using nlohmann::json;

constexpr const char* who_help = "An identity, or the name of an engine or node known there";

std::string short_id(const identity& id) {
  const auto text = to_string(id);
  return text.size() > 12 ? text.substr(0, 10) + "…" : text;
}

std::string name_or_short_id(const std::string& name, const identity& id) {
  return name.empty() ? short_id(id) : printable(name);
}

std::string micros(std::optional<std::uint64_t> duration_us) {
  if (!duration_us) return "";
  return *duration_us == 0 ? "<1 ms" : duration_text(*duration_us); // links measure whole milliseconds
}

/// How far the clock of a peer is ahead of the node's.
std::string clock_of(const listed_peer& peer) {
  if (!peer.clock_ahead_ms) return {};
  const auto ms = *peer.clock_ahead_ms;
  if (ms == 0) return "0";
  return (ms < 0 ? "-" : "+") + duration_text(static_cast<std::uint64_t>(std::abs(ms)) * 1000);
}

const char* link_of(const listed_peer& peer) {
  if (!peer.connected) return "-";
  return peer.relayed ? "relayed" : "up";
}

void print_peers(command_context& c, const peers_request::reply& answer) {
  text_table table{{"node", "name", "link", "kind", "address", ">RTT", ">clock", ">trust", ">sent", ">received",
                    ">queued", "trouble"}};
  for (const auto& p : answer.peers)
    table.add({short_id(p.id), printable(p.name), link_of(p), p.kind, printable(p.address.value_or("")),
               micros(p.rtt_us), clock_of(p), std::to_string(p.trust), std::to_string(p.sent),
               std::to_string(p.received), std::to_string(p.queued), printable(p.trouble.value_or(""))});
  table.print_or(c.out, "no peers; add one with: hanse add TICKET");
}

void print_engines(command_context& c, const engines_request::reply& answer) {
  text_table table{{"name", "type", "node", "state", "protocols", "identity"}};
  for (const auto& e : answer.engines) {
    std::string protocols;
    for (const auto& p : e.protocols) protocols += (protocols.empty() ? "" : " ") + printable(to_string(p));
    table.add({printable(e.name), printable(e.type.value_or("")),
               e.local ? "(here)" : name_or_short_id(e.node_name, e.node), printable(e.state), protocols,
               to_string(e.id)});
  }
  table.print_or(c.out, "no engines known");
}

/// Whether an engine speaks `protocol`, "name/1" or "name/1.0"; an empty one is spoken by all.
bool speaks(const listed_engine& engine, const std::string& protocol) {
  return protocol.empty() || std::ranges::any_of(engine.protocols, [&](const protocol_id& p) {
           const auto text = to_string(p);
           return text == protocol || text.starts_with(protocol + '.');
         });
}

/// Prints engines as they come and go, until the program is interrupted.
void follow_engines(command_context& c, const std::string& protocol) {
  std::map<identity, std::string> known; // the engines that were printed
  while (c.out) {
    const auto answer = c.ask("list the engines", engines_request{});
    if (!answer) return;
    std::map<identity, std::string> now;
    for (const auto& e : answer->engines)
      if (e.present && speaks(e, protocol))
        now[e.id] = to_string(e.id) + ' ' + printable(e.name) + " at " + printable(e.node_name);
    for (const auto& [id, text] : now)
      if (!known.contains(id)) c.out << "+ " << text << '\n';
    for (const auto& [id, text] : known)
      if (!now.contains(id)) c.out << "- " << text << '\n';
    c.out.flush();
    known = std::move(now);
    std::this_thread::sleep_for(std::chrono::milliseconds{500});
  }
}

struct engines_options {
  std::string protocol;
  bool follows = false;
};

void list_engines(command_context& c, const engines_options& o) {
  if (o.follows) return follow_engines(c, o.protocol);
  auto answer = c.ask("list the engines", engines_request{});
  if (!answer) return;
  std::erase_if(answer->engines, [&](const listed_engine& e) {
    const bool takes_no_calls = e.protocols.empty(); // it has ended, or only calls others
    return (takes_no_calls && !e.local) || !speaks(e, o.protocol);
  });
  c.print(*answer, [&] { print_engines(c, *answer); });
}

void print_counters(command_context& c, const counters_request::reply& answer) {
  text_table table{{"counter", ">value"}};
  const auto flat = message_of(answer).flatten();
  for (const auto& [key, value] : flat.items())
    if (!value.is_null()) // an empty object is flattened to null
      table.add({printable(key.substr(std::min<std::size_t>(1, key.size()))), printable(value.dump())});
  table.print(c.out);
}

void print_why(command_context& c, const why_request::reply& answer) {
  c.out << "destination  " << to_string(answer.destination) << " (" << printable(answer.kind) << ")\n"
        << "chosen       " << to_string(answer.chosen.value_or(identity{})) << "\nreason       "
        << printable(answer.reason) << '\n';
  if (!answer.constraints.empty()) c.out << "asked for    " << printable(json(answer.constraints).dump()) << '\n';
  text_table table{{"node", "name", "link", ">trust", ">reputation", ">RTT", ">answer", ">open", ">weight", ">rank",
                    "verdict", "way", "reason"}};
  const auto unless_0 = [](std::uint64_t value) { // a column without values is left out
    return value != 0 ? std::to_string(value) : std::string{};
  };
  for (const auto& n : answer.candidates)
    table.add({n.node ? short_id(*n.node) : "", printable(n.name), n.connected ? "up" : "-", std::to_string(n.trust),
               std::to_string(n.reputation), micros(n.rtt_us), micros(n.answer_us), unless_0(n.open_calls),
               std::to_string(n.weight), unless_0(n.rank.value_or(0)), printable(n.verdict), printable(n.way),
               printable(n.reason)});
  if (!table.empty()) table.print(c.out);
}

std::string time_of_day(std::uint64_t microseconds) {
  return time_text(microseconds / 1000, "%H:%M:%S.") + std::to_string(1'000'000 + microseconds % 1'000'000).substr(1);
}

void print_trace(command_context& c, const std::vector<trace_step>& events) {
  text_table table{{"time", ">after", "node", "event", "message", "source", "destination", "detail"}};
  for (const auto& e : events) {
    auto detail = printable(e.detail);
    if (e.peer_name && !e.peer_name->empty()) detail.replace(0, detail.find(' '), printable(*e.peer_name));
    table.add({time_of_day(e.time_us), duration_text(e.time_us - events.front().time_us),
               name_or_short_id(e.node_name, e.node), printable(e.event), printable(e.kind),
               name_or_short_id(e.source_name, e.source), name_or_short_id(e.destination_name, e.destination), detail});
  }
  table.print_or(c.out, "no events of this trace");
}

void export_trace(command_context& c, const trace_path& path) {
  if (path.events.empty())
    return c.fail("export the trace",
                  {errc::not_found, "these nodes remember no step of it; name the nodes that it has "
                                    "passed, with --socket or --cluster"});
  span_table spans;
  for (const auto& step : path.events) spans.add(path.trace, step);
  c.raw << to_line(otlp_of(spans.take([](const span&) { return true; }))) << '\n';
}

struct trace_options {
  std::string id, cluster;
  bool as_otlp = false;
};

/// Asks every node that was named. One that fails does not hide the others.
void trace(command_context& c, const trace_options& o) {
  const auto sockets = sockets_to_watch(c.places(), o.cluster, SIZE_MAX);
  if (!sockets) return c.fail("follow the trace", sockets.error());
  const auto path = path_of_trace(*sockets, o.id, std::chrono::seconds{10});
  for (const auto& n : path.nodes) {
    const auto socket = printable(n.socket.string());
    if (n.failure.code != errc::none)
      c.fail("follow the trace at " + socket, {n.failure.code, printable(n.failure.detail)});
    if (n.is_cut_off)
      c.err << "hanse: the node at " << socket << " has followed this trace for only its first "
            << internal::followed_messages_max << " messages\n";
  }
  if (c.json && c.exit_code != exit_ok) return; // fail() has printed a JSON document already
  if (o.as_otlp) return export_trace(c, path);
  c.print(json_of(path), [&] { print_trace(c, path.events); });
}

void print_trust(command_context& c, const trust_request::reply& answer) {
  c.out << to_string(answer.id) << "  " << std::to_string(answer.trust) << '\n';
}

void print_added(command_context& c, const add_request::reply& answer) {
  c.out << (answer.fresh ? "added " : "known already: ") << to_string(answer.id) << "  " << printable(answer.name)
        << '\n';
}

void print_forgotten(command_context& c, const forget_request::reply& answer) {
  c.out << "forgot " << to_string(answer.id) << "  " << printable(answer.name) << '\n';
  if (answer.known) c.out << "It can still call the engines that admit the members of its domains.\n";
}

void print_ping(command_context& c, const ping_request::reply& answer) {
  c.out << to_string(answer.node) << "  " << printable(answer.node_name) << "  " << micros(answer.rtt_us) << '\n';
}

/// Returns the value of an option, or for "@FILE" and "-" the text of that file.
std::string text_of_option(const std::string& option, const std::string& given) {
  if (given != "-" && !given.starts_with('@')) return given;
  auto content = read_text_file(given == "-" ? "-" : given.substr(1), control_line_max);
  if (!content) throw CLI::ValidationError{option + ": " + to_string(content.error())};
  return *std::move(content);
}

struct send_options {
  send_request request{.report_failure = true};
  std::string protocol, handler;
};

void send_and_print(command_context& c, const send_options& o) {
  auto request = o.request;
  const auto protocol = parse_protocol_id(o.protocol);
  if (!protocol)
    return c.fail("send",
                  {errc::bad_value,
                   "protocol: expected NAME/VERSION like \"echo/1.0\" with a name of at most 64 bytes, found \"" +
                       o.protocol + '"'});
  request.protocol = *protocol;
  auto sent = c.ask("send", request, std::chrono::seconds{15});
  if (!sent) return;
  if (sent->msgpack) sent->plain.emplace(spelt_results(*sent));
  sent->msgpack.reset();
  c.print(*sent, [&] {
    if (sent->plain) c.out << sent->plain->dump() << '\n';
    (sent->plain ? c.err : c.out) // so that a script reads the reply alone
        << (sent->acknowledged ? "confirmed " : "sent ") << printable(sent->id) << ", trace " << to_string(sent->trace)
        << '\n';
  });
}

void add_send(CLI::App& program, command_context& context) {
  auto [s, o] = add_command(
      program, context, "send", "Send a message to an engine, a node, a group, a domain or a topic", send_and_print,
      "Example:\n  hanse send calculator --protocol calculator/1.0 --body '[\"add\", 3, 4]' --expect-reply");
  auto& r = o.request;
  s.add_option("DEST", r.destination,
               "An identity, or the name of an engine, node, domain or topic known there, or NODE/ENGINE")
      ->required();
  s.add_option("--protocol", o.protocol, "NAME/VERSION")->required();
  s.add_option("--handler", o.handler, "The handler that the message is for, if several fit");
  const auto take_body = [&r, &handler = o.handler](const std::string& given) { // options are taken in this order
    const auto body = body_from_text(text_of_option("--body", given), handler);
    if (!body)
      throw CLI::ValidationError{"--body is a JSON list with the handler's arguments, such as '[\"add\", 3, 4]': " +
                                 body.error().detail};
    r.arguments.msgpack = *body;
  };
  s.add_option_function<std::string>(
       "--body", take_body,
       "A JSON list with the handler's arguments; bytes are {\"$bytes\": \"01ff\"}; @FILE or - reads it")
      ->required();
  s.add_option("--from", r.from, "A local engine to send from; by default the node itself");
  s.add_option("--key", r.preferences.key, "Messages to a group or domain with the same key go to the same member");
  auto* reliable = s.add_flag("--reliable", r.reliable, "Reliable causal delivery; waits for the confirmation");
  auto* expect_reply = s.add_flag("--expect-reply", r.expect_reply, "Wait for the answer and print it");
  s.add_flag("--hedged", r.hedged, "The call is safe to repeat: if a member of a group or domain is late, ask another")
      ->needs(expect_reply)
      ->excludes(reliable);
  auto* key = s.add_option_function<std::uint64_t>(
                   "--idempotency-key", [&r](std::uint64_t given) { r.idempotency_key = given; },
                   "A number from 1; the engine handles only one of the caller's requests with it")
                  ->needs(expect_reply);
  s.add_option("--caller", r.caller, "A name for your script, to which its idempotency keys belong")->needs(key);
  add_routing_options(s, r.preferences, r.timeout_ms);
  s.get_option("--unreliable")->excludes(reliable);
}

void add_inject(CLI::App& program, command_context& context) {
  auto [inject, r] = add_question<inject_request>(
      program, context, "inject", "For tests: make a node send forgeries, which others have to refuse",
      "hanse inject replay echo --count 3    # with \"testing\": true in the node's configuration", "inject",
      [](command_context& c, const inject_request::reply& answer) {
        c.out << "sent " << answer.sent.value_or(0) << '\n';
      });
  inject.add_option("KIND", r.kind, "broken_signature, replay, impostor, or unauthorised_event")->required();
  inject.add_option("TARGET", r.target, "An engine, or for unauthorised_event a topic; by identity or name")
      ->required();
  inject.add_option("--claim", r.claim, "For impostor: the engine that the node pretends to be");
  inject.add_option("--count", r.count, "How many to send; by default one")->check(CLI::Range(1, 100'000));
}

} // namespace

void print_members(command_context& c, const json& answer) {
  for (const auto& [key, value] : answer.items()) {
    const auto label = key + std::string(key.size() < 16 ? 16 - key.size() : 1, ' ');
    if (value.is_array())
      for (const auto& item : value)
        c.out << label << printable(item.is_string() ? item.get<std::string>() : to_line(item)) << '\n';
    else
      c.out << label << field(answer, key.c_str()) << '\n';
  }
}

void add_object_option(CLI::App& command, const std::string& option, std::optional<json>& to, const std::string& what,
                       const std::string& about) {
  const auto take = [&to, option, what](const std::string& given) {
    auto value = parse_json(text_of_option(option, given));
    if (!value) throw CLI::ValidationError{option + " is " + what + ": " + to_string(value.error())};
    if (!value->is_object()) throw CLI::ValidationError{option + " is " + what};
    to = *std::move(value);
  };
  command.add_option_function<std::string>(option, take, about);
}

void add_question_commands(CLI::App& program, command_context& context) {
  add_question<peers_request>(program, context, "peers", "List the nodes that a node knows, and its links",
                              "hanse peers", "list the peers", print_peers);
  auto [engines, e] = add_command(program, context, "engines", "List the engines that a node runs or knows",
                                  list_engines, "Example:\n  hanse engines --protocol calculator/1 --follow");
  engines.add_option("--protocol", e.protocol, "Only engines that speak this protocol: NAME/VERSION");
  engines.add_flag("--follow", e.follows, "Print the running engines, and each one that starts or stops");
  add_question<counters_request>(program, context, "counters",
                                 "Show how many messages a node handled and dropped, by reason", "hanse counters",
                                 "read the counters", print_counters);

  auto [why, asked] = add_question<why_request>(
      program, context, "why", "Explain where a message would go: candidates, trust, measurements",
      "hanse why echo --within lab --trust-min 128", "explain the route", print_why);
  why.add_option("DEST", asked.destination, "An identity, or the name of an engine, node, domain or topic known there")
      ->required();
  why.add_option("--protocol", asked.protocol,
                 "The message's protocol, such as calculator/1.0; it decides among a domain's members");
  why.add_option("--key", asked.preferences.key, "The message's routing key");
  add_routing_options(why, asked.preferences, asked.timeout_ms);

  auto [trust, trusted] =
      add_question<trust_request>(program, context, "trust", "Set how much this node trusts another node or an engine",
                                  "hanse trust node3 0", "set the trust", print_trust);
  trust.add_option("WHO", trusted.who, who_help)->required();
  trust.add_option<std::uint8_t, std::uint32_t>("LEVEL", trusted.trust, "0 (banned) to 255; the default is 128")
      ->required()
      ->check(CLI::Range(0, 255));

  auto [t, traced] =
      add_command(program, context, "trace", "Follow a message and the work that it causes through the nodes", trace,
                  "Example:\n  hanse trace 4f1c2a… --socket a/data/control.sock --socket b/data/control.sock");
  t.add_option("ID", traced.id, "The trace id that `hanse send` printed")->required();
  t.add_option("--cluster", traced.cluster, "Ask all nodes in this directory, as `cluster run --keep` leaves it")
      ->type_name("DIR");
  t.add_flag("--otlp", traced.as_otlp, "Print the trace as OpenTelemetry's JSON, for viewers such as Jaeger");

  auto [add, added] = add_question<add_request>(
      program, context, "add", "Connect to another node by its ticket, and let it call this node's engines",
      "hanse add hticket1…", "add the node", print_added);
  add.add_option("TICKET", added.ticket,
                 "As `hanse node status` prints it: hticket1…; or the identity of a connected peer")
      ->required();

  auto [forget, forgotten] =
      add_question<forget_request>(program, context, "forget", "Undo `hanse add`, so that a node is a stranger again",
                                   "hanse forget bob", "forget the node", print_forgotten);
  forget
      .add_option("NODE", forgotten.who,
                  "Its name or identity; or an engine's name, which may then mean another engine")
      ->required();

  add_send(program, context);

  auto [ping, pinged] = add_question<ping_request>(program, context, "ping",
                                                   "Measure the round trip to a node, or to the node of an engine",
                                                   "hanse ping echo", "ping", print_ping);
  ping.add_option("DEST", pinged.destination, std::string{who_help} + ", or NODE/ENGINE")->required();
  ping.add_option("--timeout", pinged.timeout_ms, "Milliseconds to wait")
      ->capture_default_str()
      ->check(CLI::Range(1, 3'600'000));

  add_inject(program, context);
}

} // namespace hanse::app
