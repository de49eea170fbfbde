// The commands that ask a running node a question and print its answer: hanse add, send, ping, inject, peers, engines,
// counters, why, trust and trace.
#include "hanse/cli/request_command.hpp"
#include "hanse/cli/watch/observer.hpp"
#include "hanse/cli/watch/otlp.hpp"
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

std::string short_id(const json& object, const char* key) {
  auto text = field(object, key);
  return text.size() > 12 ? text.substr(0, 10) + "…" : text;
}

/// A duration in microseconds.
std::string micros(const json& object, const char* key) {
  const auto value = object.value(key, json{});
  if (!value.is_number_unsigned()) return "";
  return value == 0 ? "<1 ms" : duration_text(value.get<std::uint64_t>()); // links measure whole milliseconds
}

/// How far the clock of a peer is ahead of the node's.
std::string clock_of(const json& peer) {
  const auto ahead = peer.value("clock_ahead_ms", json{});
  if (!ahead.is_number()) return {};
  const auto ms = ahead.get<std::int64_t>();
  if (ms == 0) return "0";
  return (ms < 0 ? "-" : "+") + duration_text(static_cast<std::uint64_t>(std::abs(ms)) * 1000);
}

const char* link_of(const json& peer) {
  if (!peer.value("connected", false)) return "-";
  return peer.value("relayed", false) ? "relayed" : "up";
}

const char* known_of(const json& peer) {
  if (peer.value("added", false)) return "added";
  return peer.value("known", false) ? "yes" : "-";
}

void print_peers(command_context& c, const json& answer) {
  text_table table{{"node", "name", "link", "known", "address", ">RTT", ">clock", ">trust", ">sent", ">received",
                    ">queued", "trouble"}};
  for (const auto& p : answer.at("peers"))
    table.add({short_id(p, "identity"), field(p, "name"), link_of(p), known_of(p), field(p, "address"),
               micros(p, "rtt_us"), clock_of(p), field(p, "trust"), field(p, "sent"), field(p, "received"),
               field(p, "queued"), field(p, "trouble")});
  table.print_or(c.out, "no peers; add one with: hanse add TICKET");
}

void print_engines(command_context& c, const json& answer) {
  text_table table{{"name", "type", "node", "state", "speaks", "identity"}};
  for (const auto& e : answer.at("engines")) {
    std::string protocols;
    for (const auto& p : e.at("protocols"))
      protocols += (protocols.empty() ? "" : " ") + printable(p.get<std::string>());
    table.add({field(e, "name"), field(e, "type"),
               e.value("local", false) ? "(here)" : field(e, "node_name", short_id(e, "node")), field(e, "state"),
               protocols, field(e, "identity")});
  }
  table.print_or(c.out, "no engines known");
}

/// Whether an engine speaks `protocol`, "name/1" or "name/1.0"; an empty one is spoken by all.
bool speaks(const json& engine, const std::string& protocol) {
  return protocol.empty() || std::ranges::any_of(engine.at("protocols"), [&](const json& p) {
           const auto text = p.get<std::string>();
           return text == protocol || text.starts_with(protocol + '.');
         });
}

/// Prints engines as they come and go, until the program is interrupted.
void follow_engines(command_context& c, const std::string& protocol) {
  std::map<std::string, std::string> known; // the engines that were printed, by identity
  while (c.out) {
    const auto answer = c.ask("list the engines", {{"command", "engines"}});
    if (!answer) return;
    std::map<std::string, std::string> now;
    for (const auto& e : answer->at("engines"))
      if (e.value("present", false) && speaks(e, protocol))
        now[field(e, "identity")] = field(e, "identity") + ' ' + field(e, "name") + " at " + field(e, "node_name");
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
  auto answer = c.ask("list the engines", {{"command", "engines"}});
  if (!answer) return;
  std::erase_if(answer->at("engines").get_ref<json::array_t&>(), [&](const json& e) {
    const bool takes_no_calls = e.at("protocols").empty(); // it has ended, or only calls others
    return (takes_no_calls && !e.value("local", false)) || !speaks(e, o.protocol);
  });
  c.print(*answer, [&] { print_engines(c, *answer); });
}

void print_counters(command_context& c, const json& answer) {
  text_table table{{"counter", ">value"}};
  const auto flat = answer.flatten();
  for (const auto& [key, value] : flat.items())
    if (!value.is_null()) // an empty object is flattened to null
      table.add({printable(key.substr(std::min<std::size_t>(1, key.size()))), printable(value.dump())});
  table.print(c.out);
}

void print_why(command_context& c, const json& answer) {
  c.out << "destination  " << field(answer, "destination") << " (" << field(answer, "kind") << ")\n"
        << "chosen       " << field(answer, "chosen", "none") << "\nreason       " << field(answer, "reason") << '\n';
  if (const auto asked = answer.value("constraints", json{}); !asked.empty())
    c.out << "asked for    " << printable(asked.dump()) << '\n';
  text_table table{{"node", "name", "link", ">trust", ">reputation", ">RTT", ">answer", ">open", ">weight", ">rank",
                    "verdict", "way", "reason"}};
  const auto unless_0 = [](const json& n, const char* key) { // a column without values is left out
    const auto value = n.value(key, json{});
    return value.is_number() && value != 0 ? value.dump() : std::string{};
  };
  for (const auto& n : answer.at("candidates"))
    table.add({short_id(n, "node"), field(n, "name"), n.value("connected", false) ? "up" : "-", field(n, "trust"),
               field(n, "reputation"), micros(n, "rtt_us"), micros(n, "answer_us"), unless_0(n, "open_calls"),
               field(n, "weight"), unless_0(n, "rank"), field(n, "verdict"), field(n, "way"), field(n, "reason")});
  if (!table.empty()) table.print(c.out);
}

std::string time_of_day(std::uint64_t microseconds) {
  return time_text(microseconds / 1000, "%H:%M:%S.") + std::to_string(1'000'000 + microseconds % 1'000'000).substr(1);
}

void print_trace(command_context& c, const json& events) {
  text_table table{{"time", ">after", "node", "event", "message", "source", "destination", "detail"}};
  const auto time_of = [](const json& e) { return e.value("time_us", std::uint64_t{0}); };
  for (const auto& e : events) {
    auto detail = field(e, "detail");
    if (const auto peer = field(e, "peer_name"); !peer.empty()) detail.replace(0, detail.find(' '), peer);
    table.add({time_of_day(time_of(e)), duration_text(time_of(e) - time_of(events.front())),
               field(e, "node_name", short_id(e, "node")), field(e, "event"), field(e, "kind"),
               field(e, "source_name", short_id(e, "source")), field(e, "destination_name", short_id(e, "destination")),
               detail});
  }
  table.print_or(c.out, "no events of this trace");
}

void export_trace(command_context& c, const json& path) {
  const auto& events = path.at("events");
  if (events.empty())
    return c.fail("export the trace",
                  {errc::not_found, "these nodes remember no step of it; name the nodes that it has "
                                    "passed, with --socket or --cluster"});
  std::set<std::string> older;
  for (const auto& e : events)
    if (!e.contains("sender_span")) older.insert(field(e, "node_name", short_id(e, "node")));
  for (const auto& node : older)
    c.err << "hanse: the export lacks the steps of " << node << ", because that node is too old; upgrade it\n";
  c.raw << to_line(otlp_of(path)) << '\n';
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
  for (const auto& n : path.at("nodes")) {
    if (!n.at("ok"))
      c.fail("follow the trace at " + field(n, "socket"),
             {errc_of(field(n.at("error"), "code")), field(n.at("error"), "detail")});
    if (n.at("is_cut_off"))
      c.err << "hanse: the node at " << field(n, "socket") << " has followed this trace for only its first "
            << internal::followed_messages_max << " messages\n";
  }
  if (c.json && c.exit_code != exit_ok) return; // fail() has printed a JSON document already
  if (o.as_otlp) return export_trace(c, path);
  c.print(path, [&] { print_trace(c, path.at("events")); });
}

void print_sent(command_context& c, const json& answer) {
  const bool replied = answer.contains("reply");
  if (replied) c.out << answer["reply"].dump() << '\n';
  (replied ? c.err : c.out) // so that a script reads the reply alone
      << (answer.contains("acknowledged") ? "acknowledged " : "sent ") << field(answer, "id") << ", trace "
      << field(answer, "trace") << '\n';
}

/// Options that restrict how a message travels; protocols/routing/routing.hpp says what they mean.
void add_way_options(request_command& command) {
  command.add<std::uint32_t>("--timeout", "timeout_ms", "Milliseconds that the message may take")
      ->default_str("10000")
      ->check(CLI::Range(1, 3'600'000));
  auto* within = command.add("--within", "within", "Only to members of this domain");
  command.add_flag("--local", "local", "Only to this node")->excludes(within);
  command.add<std::uint32_t>("--trust-min", "trust_min", "Only over nodes with at least this trust, 0 to 255");
  command.add<std::uint32_t>("--rtt-max", "rtt_max_ms", "Only to nodes with a shorter round trip, in milliseconds")
      ->check(CLI::Range(1, 3'600'000));
  auto* ordered = command.add_flag("--ordered", "ordered", "Only over transports that keep the order");
  command
      .add_flag("--unordered", "unordered",
                "The order does not matter; with --unreliable, the message may travel as a datagram")
      ->excludes(ordered);
  command.add_flag("--unreliable", "unreliable", "The message may get lost");
  command.add_flag("--any-security", "any_security", "Also allow transports without forward secrecy, such as spools");
}

void add_send(CLI::App& program, command_context& context) {
  request_command s(program, context, "send", "Send a message to an engine, a node, a group, a domain or a topic",
                    "hanse send calculator --protocol calculator/1.0 --body '[\"add\", 3, 4]' --expect-reply", "send",
                    {{"command", "send"}, {"report_failure", true}}, print_sent);
  s.add("DEST", "destination",
        "An identity, or the name of an engine, node, domain or topic known there, or NODE/ENGINE")
      ->required();
  s.add("--protocol", "protocol", "NAME/VERSION")->required();
  s.add_body();
  s.add("--from", "from", "A local engine to send from; by default the node itself");
  s.add("--key", "key", "Messages to a group or domain with the same key go to the same member");
  auto* reliable = s.add_flag("--reliable", "reliable", "Reliable causal delivery; waits for the acknowledgement");
  auto* expect_reply = s.add_flag("--expect-reply", "expect_reply", "Wait for the reply and print it");
  s.add_flag("--hedged", "hedged", "The call is safe to repeat: if a member of a group or domain is late, ask another")
      ->needs(expect_reply)
      ->excludes(reliable);
  auto* key = s.add<std::uint64_t>("--idempotency-key", "idempotency_key",
                                   "A number from 1; the engine handles only one of the caller's requests with it")
                  ->needs(expect_reply);
  s.add("--caller", "caller", "A name for your script, to which its idempotency keys belong")->needs(key);
  add_way_options(s);
  s->get_option("--unreliable")->excludes(reliable);
}

void add_inject(CLI::App& program, command_context& context) {
  request_command i(program, context, "inject", "For tests: make a node send forgeries, which others have to refuse",
                    "hanse inject replay echo --count 3    # with \"testing\": true in the node's configuration",
                    "inject", {{"command", "inject"}},
                    [](command_context& c, const json& answer) { c.out << "sent " << answer.at("sent") << '\n'; });
  i.add("KIND", "kind", "broken_signature, replay, impostor, or unauthorised_event")->required();
  i.add("TARGET", "target", "An engine, or for unauthorised_event a topic; by identity or name")->required();
  i.add("--claim", "claim", "For impostor: the engine that the node pretends to be");
  i.add<std::uint32_t>("--count", "count", "How many to send; by default one")->check(CLI::Range(1, 100'000));
}

/// Returns the value of an option, or for "@FILE" and "-" the text of that file.
std::string text_of_option(const std::string& option, const std::string& given) {
  if (given != "-" && !given.starts_with('@')) return given;
  auto content = read_text_file(given == "-" ? "-" : given.substr(1), control_line_max);
  if (!content) throw CLI::ValidationError{option + ": " + to_string(content.error())};
  return *std::move(content);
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

void request_command::add_body() {
  auto* handler = app_->add_option("--handler", "The handler that the message is for, if several fit")->expected(1);
  const auto take = [r = request_, handler](const std::string& given) {
    const auto body =
        body_from_text(text_of_option("--body", given), handler->empty() ? "" : handler->results().back());
    if (!body)
      throw CLI::ValidationError{"--body is a JSON list with the handler's arguments, such as '[\"add\", 3, 4]': " +
                                 body.error().detail};
    (*r)["msgpack"] = to_hex(*body);
  };
  app_->add_option_function<std::string>(
          "--body", take,
          "A JSON list with the handler's arguments; bytes are {\"$bytes\": \"01ff\"}; @FILE or - reads it")
      ->required();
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
  request_command(program, context, "peers", "List the nodes that a node knows, and its links", "hanse peers",
                  "list the peers", {{"command", "peers"}}, print_peers);
  auto [engines, e] = add_command(program, context, "engines", "List the engines that a node runs or knows",
                                  list_engines, "Example:\n  hanse engines --protocol calculator/1 --follow");
  engines.add_option("--protocol", e.protocol, "Only engines that speak this protocol: NAME/VERSION");
  engines.add_flag("--follow", e.follows, "Print the running engines, and each one that starts or stops");
  request_command(program, context, "counters", "Show how many messages a node handled and dropped, by reason",
                  "hanse counters", "read the counters", {{"command", "counters"}}, print_counters);

  request_command why(program, context, "why", "Explain where a message would go: candidates, trust, measurements",
                      "hanse why echo --within lab --trust-min 128", "explain the route", {{"command", "why"}},
                      print_why);
  why.add("DEST", "destination", "An identity, or the name of an engine, node, domain or topic known there")
      ->required();
  why.add("--protocol", "protocol",
          "The message's protocol, such as calculator/1.0; it decides among a domain's members");
  why.add("--key", "key", "The message's routing key");
  add_way_options(why);

  request_command trust(program, context, "trust", "Set how much this node trusts another node or an engine",
                        "hanse trust node3 0", "set the trust", {{"command", "trust"}},
                        [](command_context& c, const json& answer) {
                          c.out << field(answer, "identity") << "  " << field(answer, "trust") << '\n';
                        });
  trust.add("WHO", "who", who_help)->required();
  trust.add<std::uint32_t>("LEVEL", "trust", "0 (banned) to 255; the default is 128")
      ->required()
      ->check(CLI::Range(0, 255));

  auto [t, traced] =
      add_command(program, context, "trace", "Follow a message and the work that it causes through the nodes", trace,
                  "Example:\n  hanse trace 4f1c2a… --socket a/data/control.sock --socket b/data/control.sock");
  t.add_option("ID", traced.id, "The trace id that `hanse send` printed")->required();
  t.add_option("--cluster", traced.cluster, "Ask all nodes in this directory, as `cluster run --keep` leaves it")
      ->type_name("DIR");
  t.add_flag("--otlp", traced.as_otlp, "Print the trace as OpenTelemetry's JSON, for viewers such as Jaeger");

  request_command add(
      program, context, "add", "Connect to another node by its ticket, and let it call this node's engines",
      "hanse add hticket1…", "add the node", {{"command", "add"}}, [](command_context& c, const json& answer) {
        c.out << (answer.value("fresh", true) ? "added " : "known already: ");
        c.out << field(answer, "identity") << "  " << field(answer, "name") << '\n';
      });
  add.add("TICKET", "ticket", "As `hanse node status` prints it: hticket1…")->required();

  request_command forget(program, context, "forget", "Undo `hanse add`, so that a node is a stranger again",
                         "hanse forget bob", "forget the node", {{"command", "forget"}},
                         [](command_context& c, const json& answer) {
                           c.out << "forgot " << field(answer, "identity") << "  " << field(answer, "name") << '\n';
                           if (answer.value("known", false))
                             c.out << "It can still call engines here, because it is a member of a private domain.\n";
                         });
  forget.add("NODE", "who", "Its name or identity")->required();

  add_send(program, context);

  request_command ping(program, context, "ping", "Measure the round trip to a node, or to the node of an engine",
                       "hanse ping echo", "ping", {{"command", "ping"}}, [](command_context& c, const json& answer) {
                         c.out << field(answer, "node") << "  " << field(answer, "node_name") << "  "
                               << micros(answer, "rtt_us") << '\n';
                       });
  ping.add("DEST", "destination", std::string{who_help} + ", or NODE/ENGINE")->required();
  ping.add<std::uint32_t>("--timeout", "timeout_ms", "Milliseconds to wait")
      ->default_str("5000")
      ->check(CLI::Range(1, 3'600'000));

  add_inject(program, context);
}

} // namespace hanse::app
