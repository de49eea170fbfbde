#include "generated/access_control/town.hpp"

#include <hanse/actors/durable/internal/engine_rows.hpp>
#include <hanse/lab/world/disk.hpp>
#include <hanse/protocols/topics/named_topic.hpp>

#include <unistd.h>

#include <fstream>

namespace outsiders {

using namespace hanse;
using nlohmann::json;

namespace {

constexpr std::size_t chain_max = 600;      ///< runs for one mark; a node ends a chain of replies after 256 messages
constexpr std::size_t short_chain_max = 12; ///< all chains but the first are cut here, to save time
constexpr std::uint64_t steps_max = 30'000; ///< of a run; several times what it needs
constexpr time_ms join_ms = 2'500;          ///< subscriptions are in effect by then
constexpr time_ms settle_ms = 150;          ///< all that an honest call causes is done by then
constexpr time_ms aftermath_ms = 3'000;     ///< the longest chain has ended by then
constexpr time_ms window_ms = 2'100; ///< a full window has reopened by then; what it holds would expire in a sleep
constexpr member_level high_level = 5;

template <class T>
T must(expected<T> result, const char* what) {
  if (!result) throw test::failure{std::string{what} + ": " + to_string(result.error())};
  return *std::move(result);
}

node_options quiet(node_options options = {}) {
  options.log = log_level::error;
  options.sink = [](log_level, std::string_view, const log_fields&) {};
  return options;
}

std::filesystem::path host_folder() {
  return std::filesystem::temp_directory_path() / ("hanse-outsiders-" + std::to_string(::getpid()));
}

} // namespace

town::town(const plan& to_perform) : p(to_perform), random_(~p.seed), w(p.seed, {.latency_min = 1, .latency_max = 3}) {}

town::~town() {
  w.power_off("host");
  host_.reset();
  for (const auto& node : w.node_names()) w.crash(node);
  std::error_code ignored;
  std::filesystem::remove_all(host_folder(), ignored);
}

// --- what the run notes ---

std::string town::name_of(const identity& who) const {
  const auto known = names.find(who);
  return known != names.end() ? known->second : who ? to_short_string(who) : "nobody";
}

void town::performs(const router&, const router_effects& out) {
  for (const auto& dial : out.dial) {
    const auto address = to_string(dial.address);
    if (address == "mem://" + name_of(dial.peer)) continue;
    if (!seen.dials.contains(address)) seen.dials.insert(address);
    if (is_late_) seen.endless.insert("a dial of " + address);
  }
}

/// The engines of one node share its room for one-way messages, also when an open one works for the outsider.
void town::dropped(const envelope* message, const error& why) {
  if (!p.has_tiny_limits || why.code != errc::queue_full || !message || message->stream) return;
  const auto arguments = split_call(message->body.view()).arguments;
  for (mark m = 1; m <= last_mark_; ++m)
    if (equal(arguments, arguments_for("note", m, {}, "")))
      seen.overflowed.insert(name_of(message->destination) + ".note(" + std::to_string(m) + ")");
}

void town::observe(const test::sighting& s) {
  const auto& m = s.message;
  if (s.what == test::sighting::kind::sent && m.kind == message_kind::ask) last_request = m.id;
  if (s.what != test::sighting::kind::received || s.node != "outsider") return;
  const auto body = as_text(m.body.view());
  const auto line = name_of(m.source) + " sends " + m.protocol.name + " " + std::string{body};
  seen.view.insert(line);
  if (m.kind == message_kind::reply) ++seen.evidence["the outsider gets an answer"];
  if (m.kind == message_kind::fault && !body.empty()) ++seen.evidence["the outsider gets an error"];
  if (m.protocol.name == "hanse.monitor") ++seen.evidence["the outsider hears of an engine's end"];
  if (m.kind == message_kind::reply && closed_.contains(m.source)) seen.served.insert(line);
  constexpr std::string_view reference_head = "\xc4\x10"; // msgpack: 16 bytes
  if (m.protocol.name.starts_with("hanse.") && m.protocol != actors_protocol()) return;
  for (auto at = body.find(reference_head); at != body.npos && at + 18 <= body.size();
       at = body.find(reference_head, at + 18)) {
    actor_address address{id("node " + std::string{s.peer})};
    std::ranges::copy(m.body.view().subspan(at + 2, 16), address.ref.bytes.begin());
    seen.evidence["the outsider gets a reference"] += handed_out.insert(address).second;
  }
}

bool town::note_run(const engine_plan& e, const std::string& handler, mark m) {
  const auto line = [&] { return e.name + "." + handler + "(" + std::to_string(m) + ")"; };
  const bool is_closed = p.is_closed(e, handler), is_honest = m < first_action;
  if (is_closed || is_honest) (is_closed ? seen.closed_runs : seen.honest_runs).insert(line());
  if (is_closed && is_honest) ++seen.evidence["a closed handler runs for an honest caller"];
  if (!is_closed && !is_honest) ++seen.evidence["the open handler " + handler + " runs for the outsider"];
  if (is_late_) seen.endless.insert(line());
  const auto count = ++runs_of_mark_[m];
  if (count == short_chain_max && long_chain_ == 0 && !p.lures) {
    long_chain_ = m;
    ++seen.evidence["the outsider starts a chain of replies"];
  }
  if (count == chain_max) seen.endless.insert(line());
  return count < (m == long_chain_ ? chain_max : short_chain_max);
}

// --- nodes and engines ---

/// The world adds all nodes by their tickets, which would make a stranger a known and established node.
void town::mark_stranger(node& n) {
  if (p.has_defaults && n.id() == id("node friend")) must(n.forget(id("node outsider")), "a node forgets the outsider");
  if (!p.is_member) must(n.set_trust(id("node outsider"), trust_default - 1), "a node trusts the stranger less");
}

void town::start_host() {
  app::node_config config;
  config.name = "host";
  config.data_dir = host_folder();
  config.allow_private = false;
  config.file = host_folder() / "config.json";
  std::filesystem::create_directories(host_folder());
  std::ofstream{config.file} << "{}\n";
  host_ = std::make_unique<app::runtime_backend>(
      config, app::node_secrets{w.key("node host"), {}}, [](const error&) {}, &w.actors());
  const auto simulate = [this](node_options& o) {
    o = quiet(std::move(o));
    auto parts = std::make_shared<part_options>(*o.parts);
    parts->blocks.table = std::make_shared<memory_block_table>();
    o.parts = std::move(parts);
    o.on_start = [this, next = o.on_start](node& n) {
      for (const auto& other : w.node_names()) {
        if (!p.has_defaults || other != "outsider") must(n.add(w[other].ticket()), "the host adds a node");
        must(w[other].add(n.ticket()), "a node adds the host");
      }
      mark_stranger(n);
      if (lab_.domain) {
        spawn_engines(n, "host");
        pass(random_.below(600)); // a process takes time to start, and has links meanwhile
      }
      return next(n);
    };
    w.power_on("host", o).environment.observers.push_back(this);
  };
  must(host_->start(nullptr, simulate), "the host starts");
}

void town::found_domain() {
  lab_.domain = id("lab");
  lab_.version = 1;
  lab_.auth = hanse::auth_mechanism::none;
  lab_.name = "lab";
  lab_.introducers = {make_introducer(host_->own_node().core()->advert)};
  if (!p.may_publish)
    lab_.permissions.level_max = {level_introducer, level_introducer, high_level, high_level, high_level};
  const auto host = must(host_->own_node().parts(), "the host has its parts");
  std::vector<node_domains*> members{host.domains, w["friend"].parts()->domains};
  if (p.is_member) members.push_back(w["outsider"].parts()->domains);
  psk_list keys;
  if (p.is_private) {
    lab_.auth = auth_mechanism::psk;
    keys = must(parse_psk_text(as_byte_view("correct-horse-battery-staple")), "the domain has a key");
  }
  const auto advert = sign(lab_, w.key("lab"));
  for (auto* member : members) must(member->enter({advert, keys, "", ""}), "a node enters the domain");
  for (auto* member : members) must(member->await_members(lab_.domain, members.size()), "the members meet");
  must(host.domains->promote(lab_.domain, id("node friend"), high_level), "the friend is promoted");
  names[must(named_topic(lab_.domain, "news"), "a topic has a name").value.topic] = "news";
  honest_command({{"command", "topic_create"}, {"name", "news"}, {"domain", "lab"}});
  const topic_advert alerts{id("alerts"), 1, lab_.domain, "alerts", {"weather"}, {}};
  must(host.topics->add(sign(alerts, w.key("alerts"))), "the host adds a topic");
}

caller_set town::callers(rule r) {
  if (r == rule::anybody) return caller_set::anybody();
  if (r == rule::listed) return caller_set::only({id("node host"), id("node friend")});
  return caller_set::members_of(lab_.domain, r == rule::members ? level_lowest : high_level);
}

void town::spawn_engines(node& n, const std::string& node) {
  w.work_for(node);
  for (const auto& e : p.engines) {
    if (e.node != node) continue;
    const auto suffix = p.is_closed(e) ? "-" + secret : "";
    engine_options options{.name = e.name + suffix, .key = w.key(e.name)};
    if (p.is_closed(e)) options.protocols.push_back({secret, 1, 0});
    if (p.is_closed(e)) closed_.insert({id(e.name), id(e.name + "-child")});
    const bool is_open_by_default = e.callers == rule::anybody && !p.has_defaults;
    if (e.callers != rule::none && !is_open_by_default) options.callers = callers(e.callers);
    seen.evidence["an engine without callers is closed to the outsider"] += e.callers == rule::none && p.is_closed(e);
    if (e.has_rules) options.handler_callers["quit"] = callers(rule::listed);
    for (const auto& handler : e.ruled_handlers) options.handler_callers[handler] = callers(e.of_handlers);
    if (e.has_supervisors) options.supervisors = {id("node host"), id("node friend")};
    if (e.serves_domain) options.serves = {lab_.domain};
    const auto runs = [this, &e](const std::string& handler, mark m) { return note_run(e, handler, m); };
    const auto peer = id(e.name == "hub" || e.name == "c" ? "far-hub" : "hub");
    must(spawn(n, options, {e, peer, e.name + "-child" + suffix, w.key(e.name + "-child"), runs}), "an engine starts");
  }
}

// --- honest work ---

app::control_result town::command(const json& request, bool is_program) {
  w.work_for("host");
  return host_->answer(request.dump(), -1, {}, is_program);
}

json town::honest_command(const json& request, bool is_program) {
  const auto result = command(request, is_program);
  const auto what = request.at("command").get<std::string>();
  seen.outcomes.insert(what + ": " + std::string{to_string(result.code())});
  if (!result) seen.failed_work.insert(what + ": " + to_string(result.error()));
  return result ? *result : json::object();
}

/// The operator's engine must stay closed whether or not the node accepts the request.
void town::spawn_managed(json request) {
  request.update({{"command", "spawn_engine"}, {"name", "managed"}, {"type", "echo"}});
  const auto result = command(request, false);
  if (!result) return;
  managed = must(identity::parse(result->value("identity", "")), "an engine has an identity");
  names[managed] = "managed";
  closed_.insert(managed);
  ++seen.evidence["the operator spawns an engine"];
}

/// The friend's hub calls a handler, with a call header or as a program in another language does.
void town::call(const engine_plan& e, const std::string& handler, bool is_reliable) {
  const auto m = ++last_mark_;
  if (handler == "quit") ended_.insert(e.name);
  auto body = one_in(random_, 3) ? bytes{} : encode(call_header{.sender = actor_address{}});
  append(body, arguments_for(handler, m, {id(any_of(random_, p.engines).name)}, secret));
  auto request = note_to(id("far-hub"), id(e.name), {"open", 1, 0}, shared_bytes{std::move(body)});
  request.message.kind = message_kind::ask;
  request.reliable = is_reliable;
  w.work_for("friend");
  calls_.push_back({e.name + "." + handler + "(" + std::to_string(m) + ")", w["friend"].send(std::move(request))});
}

void town::work() {
  if (one_in(random_, 4)) {
    const auto topic = one_in(random_, 2) ? "news" : to_string(id("alerts"));
    honest_command({{"command", "topic_publish"}, {"topic", topic}, {"body", {"note", ++last_mark_}}});
    return;
  }
  const auto e = any_of(random_, p.engines);
  const std::string handler = one_in(random_, 3) ? any_of(random_, {"spawn", "lend"}) : any_of(random_, handler_names);
  call(e, handler == "bounce" || handler == "fail" ? "note" : handler, one_in(random_, 2));
}

void town::await_calls() {
  auto calls = std::exchange(calls_, {});
  for (auto& [what, outcome] : calls) {
    const auto is_ready = [&o = outcome] { return o.wait_for(std::chrono::seconds{0}) == std::future_status::ready; };
    for (int i = 0; i < 400 && !is_ready(); ++i) pass(50);
    const auto fault = (is_ready() ? outcome.get() : failed(0, fault_of(errc::timed_out))).fault;
    seen.outcomes.insert(what + ": " + std::string{to_string(fault ? fault->code : errc::none)});
    if (fault) seen.failed_work.insert(what + ": " + to_string(error{fault->code, fault->detail}));
  }
  pass(settle_ms);
}

void town::restart_host() {
  w.power_off("host");
  host_->life().begin_ending();
  host_.reset();
  for (const auto& e : p.engines)
    if (e.node == "host" && !ended_.contains(e.name)) call(e, "note", true);
  pass(random_.below(20));
  start_host();
  ++seen.evidence["reliable calls cross a restart"];
}

// --- the course of a run ---

void town::pass(time_ms duration) {
  if (w.run_until([this] { return w.steps() > steps_max; }, duration)) throw test::failure{"the nodes never rest"};
}

void town::act(std::size_t first, std::size_t end, bool with_work) {
  for (auto number = first; number < end; ++number) {
    if (with_work && number % 5 == 0) work();
    if (p.actions.contains(number)) seen.actions.push_back(perform_action(*this, number));
    pass(number % 4 == 3 ? 100 : 0);
  }
}

/// An engine's position in a topic and its ranges of refused events name publishers, so they are no trace.
void town::look_at_disks() {
  for (const auto& e : p.engines) {
    if (!e.is_durable || !p.is_closed(e)) continue;
    for (const auto& [key, value] : w.disk_of(e.node).tables[std::string{internal::state_table}]) {
      const auto row = std::string{as_text(key)}.append(as_text(value));
      const auto kind = row.at(identity::size_bytes);
      if (row.find(as_text(id(e.name).wire())) != 0 || kind == static_cast<char>(internal::row_kind::cursor)) continue;
      if (row.substr(identity::size_bytes).starts_with(internal::row_key(internal::row_kind::index, "\xfa"))) continue;
      ++seen.evidence["a closed engine stores a row"];
      for (const auto* name : {"own", "node outsider"})
        if (row.find(as_text(id(name).wire())) != row.npos)
          seen.traces.insert(e.name + " has a row of the kind " + kind);
    }
  }
}

record town::run() {
  for (const std::string node : {"host", "friend", "outsider"}) {
    names[id("node " + node)] = node;
    w.set_commit_time(node, 1, 2);
  }
  for (const auto* name : {"lab", "alerts", "own"}) names[id(name)] = name;
  for (const auto& e : p.engines)
    for (const auto& name : {e.name, e.name + "-child"}) names[id(name)] = name;
  w.observe([this](const test::sighting& s) { observe(s); });
  if (p.has_defaults) w.allow_strangers();
  if (p.has_tiny_limits) w.use_tiny_limits(3, {"host", "friend"});
  auto observed = quiet();
  auto tuning = std::make_shared<node_tuning>();
  tuning->environment.observers = {this};
  observed.tuning = tuning;
  w.start("friend", {}, observed);
  w.start("outsider", {}, quiet());
  mark_stranger(w["friend"]);
  start_host();
  found_domain();
  spawn_engines(host_->own_node(), "host");
  spawn_engines(w["friend"], "friend");
  // The outsider's engine only gives out the handle of another engine.
  const auto gives = [](const std::string& handler, mark) { return handler == "give"; };
  const engine_setting own{{}, id(any_of(random_, p.engines).name), "own-child", w.key("own-child"), gives};
  w.work_for("outsider");
  must(spawn(w["outsider"], {.name = "own", .key = w.key("own"), .callers = caller_set::anybody()}, own),
       "the outsider's engine starts");
  if (p.respawns) spawn_managed({{"callers", {{"members_of", "lab"}, {"level", high_level}}}});
  const std::array subscriptions{
      honest_command({{"command", "topic_subscribe"}, {"topic", "news"}}),
      honest_command({{"command", "topic_subscribe"}, {"domain", "lab"}, {"tag", "weather"}}, true)};
  pass(join_ms);

  act(0, 30, true);
  if (p.respawns) spawn_managed({{"new_key", one_in(random_, 2)}});
  act(30, 70, true);
  await_calls();
  for (const bool is_program : {false, true}) {
    const auto number = subscriptions.at(is_program).value("subscription", json{});
    const auto fetched = honest_command({{"command", "topic_events"}, {"subscription", number}}, is_program);
    for (const auto& event : fetched.value("events", json::array()))
      if (!p.may_publish || event.at("publisher") == to_string(id("node host")))
        seen.events.insert((is_program ? "by tag: " : "by name: ") + event.at("body").dump());
  }
  seen.evidence["an honest subscriber gets an event"] += seen.events.size();
  for (const auto& e : p.engines) call(e, e.has_rules && one_in(random_, 2) ? "quit" : "note", true);
  await_calls();
  if (p.seed % 4 >= 2) {
    if (p.has_tiny_limits) pass(window_ms);
    w.sleep(p.seed % 100 * 86'400'000); // up to three months
  }
  act(70, 80, false);
  if (p.restarts) restart_host();
  act(80, action_count, false);
  await_calls();
  look_around(*this);
  look_at_disks();

  w.crash("outsider");
  pass(aftermath_ms);
  is_late_ = true;
  const auto before = w.steps();
  pass(aftermath_ms);
  is_late_ = false;
  seen.late_steps = w.steps() - before;
  return seen;
}

} // namespace outsiders
