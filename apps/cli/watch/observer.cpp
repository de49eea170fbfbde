// Each node is queried in a thread of its own, so that one that hangs delays the result by `wait` at most. Rates of
// links refer to the time of the node's measurement, because the time of the answer would make them fluctuate.
#include "hanse/cli/watch/observer.hpp"

#include "hanse/control/requests/content.hpp"
#include "hanse/control/requests/domains.hpp"
#include "hanse/control/requests/health.hpp"
#include "hanse/control/requests/nodes.hpp"
#include "hanse/control/requests/topics.hpp"
#include "hanse/control/tasks/wall_clock.hpp"
#include "hanse/text/json/json_field.hpp"
#include "hanse/text/json/json_members.hpp"

#include <algorithm>
#include <format>
#include <future>
#include <set>

namespace hanse::app {
namespace {

namespace fs = std::filesystem;
using nlohmann::json;
using std::chrono::milliseconds;

constexpr std::uint32_t watched_engines_max = 256;  ///< listed for each node; more take too long for one refresh
constexpr std::uint32_t examination_wait_ms = 5000; ///< less: a snapshot may lack the findings of a busy node

/// What one node has answered. A node may not know each request, and then that part is empty.
struct node_answers {
  status_request::reply status = {};
  std::vector<listed_peer> peers = {};
  std::optional<counters_request::reply> counters = {};
  std::vector<listed_engine> engines = {};
  node_findings findings = {};
  json domains = json::array(), topics = json::array(), blocks = {}; ///< the view shows these as they come
};

json list_at(const json& object, const char* key) {
  const auto i = object.find(key);
  return i != object.end() && i->is_array() ? *i : json::array();
}

/// Calls `ask` for every socket at once, in a thread each.
template <class Ask, class Answer = std::invoke_result_t<Ask, const fs::path&>>
std::vector<Answer> ask_all(const std::vector<fs::path>& sockets, Ask ask) {
  std::vector<std::future<Answer>> asked;
  for (const auto& socket : sockets) asked.push_back(std::async(std::launch::async, ask, socket));
  std::vector<Answer> answers;
  for (auto& a : asked) answers.push_back(a.get());
  return answers;
}

/// Returns all answers of one node, or the error that ended the session.
expected<node_answers> query_node(const fs::path& socket, milliseconds wait, const stop_event* cancel) {
  if (!split_node_address(socket).second.empty()) wait *= 5; // each question travels over the network
  const auto end = steady_now() + wait;
  const auto left = [&] { return std::max(milliseconds{1}, std::chrono::ceil<milliseconds>(end - steady_now())); };
  HANSE_TRY(auto session, control_session::open(socket, cancel));
  node_answers answers;
  HANSE_TRY(answers.status, session.ask(status_request{}, left()));

  auto alive = ok();
  const auto ask = [&](const auto& request) {
    auto answer = alive ? session.ask(request, left()) : alive.error();
    if (answer.code() == errc::timed_out || answer.code() == errc::link_closed || answer.code() == errc::cancelled)
      alive = answer.error();
    return answer;
  };
  if (auto known = ask(peers_request{})) answers.peers = std::move(known->peers);
  if (auto counted = ask(counters_request{})) answers.counters = *std::move(counted);
  if (const auto known = ask(request_message(domain_status_request{}))) answers.domains = list_at(*known, "domains");
  if (const auto known = ask(request_message(topic_list_request{}))) answers.topics = list_at(*known, "topics");
  engines_request engines;
  if (answers.status.engines > watched_engines_max) engines.count = watched_engines_max;
  if (auto known = ask(engines)) answers.engines = std::move(known->engines);
  if (auto stored = ask(request_message(block_stat_request{}))) answers.blocks = *std::move(stored);
  if (auto found = ask(findings_request{static_cast<std::uint32_t>(left().count() / 4)}))
    answers.findings = std::move(found->findings);
  std::size_t asked = 0;
  for (auto& d : answers.domains) {
    d["list"] = json::array();
    if (d.value("role", "") == "member" && asked++ < watched_domains_max)
      if (const auto known = ask(request_message(domain_members_request{d.value("domain", "")})))
        d["list"] = list_at(*known, "members");
    d["online"] = std::ranges::count_if(d["list"], [](const json& m) { return m.value("online", false); });
  }
  HANSE_CHECK(alive);
  return answers;
}

/// {total, per_s}. The rate stays the same until the node reports new values.
json count(node_memory& memory, const std::string& path, const json& value, double at_s) {
  if (!value.is_number_unsigned()) return {{"total", nullptr}, {"per_s", nullptr}};
  const auto total = value.get<std::uint64_t>();
  auto [at, is_new] = memory.counters.try_emplace(path, node_memory::sample{at_s, total, {}});
  auto& s = at->second;
  if (!is_new && at_s > s.at_s) {
    const auto per_s = static_cast<double>(total - std::min(total, s.total)) / (at_s - s.at_s);
    s = {at_s, total, total < s.total ? std::optional<double>{} : per_s}; // less than before: a new link
  }
  return {{"total", total}, {"per_s", s.per_s ? json(*s.per_s) : json(nullptr)}};
}

/// Describes a link, with the rates of its counters.
json describe_link(node_memory& memory, const listed_peer& peer) {
  auto link = message_of(peer);
  const auto id = to_string(peer.id);
  link["peer"] = id;
  const auto measured_s = static_cast<double>(peer.measured_ms.value_or(0)) / 1000;
  const std::pair<const char*, std::uint64_t> totals[] = {{"messages_in", peer.messages_received},
                                                          {"messages_out", peer.messages_sent},
                                                          {"bytes_in", peer.received},
                                                          {"bytes_out", peer.sent}};
  for (const auto& [key, total] : totals)
    link[key] = count(memory, id + "/" + key, measured_s > 0 ? json(total) : json(), measured_s);
  return link;
}

/// Describes a node by its answers, with counters and rates in place of numbers.
json describe_node(node_memory& memory, node_answers answers, double at_s) {
  const auto& status = answers.status;
  if (status.pid != memory.pid) {
    memory = {}; // restarted: counters begin at zero
    memory.pid = status.pid;
  }
  memory.name = status.name;
  memory.identity = to_string(status.id);
  auto node = message_of(status);
  const auto counters = answers.counters.value_or(counters_request::reply{});
  const auto add_counter = [&](const std::string& path, std::uint64_t total) {
    node[json::json_pointer{path}] = count(memory, path, answers.counters ? json(total) : json(), at_s);
  };
  add_counter("/messages/sent", counters.messages.sent);
  add_counter("/messages/received", counters.messages.received);
  add_counter("/messages/delivered", counters.messages.delivered);
  add_counter("/bytes/sent", counters.wire_bytes.sent);
  add_counter("/bytes/received", counters.wire_bytes.received);
  node["drops"] = json::object();
  for (const auto& [reason, total] : counters.drops) {
    // A reason that was missing in the last answer was at zero.
    if (memory.at_s > 0) memory.counters.try_emplace("/drops/" + reason, node_memory::sample{memory.at_s, 0, {}});
    add_counter("/drops/" + reason, total);
  }
  node["links"] = node["engines"] = node["findings"] = json::array();
  for (const auto& peer : answers.peers) node["links"].push_back(describe_link(memory, peer));
  for (const auto& engine : answers.engines)
    if (engine.local) node["engines"].push_back(message_of(engine));
  node["engine_count"] = std::max<std::uint64_t>(node["engines"].size(), status.engines);
  for (const auto& found : answers.findings) node["findings"].push_back(message_of(found));
  for (auto& topic : answers.topics)
    for (const auto* key : {"published", "delivered", "duplicates", "repaired", "unauthorised", "invalid"})
      topic[key] = count(memory, topic.value("topic", "") + "/" + key, topic.value(key, json()), at_s);
  node["topics"] = std::move(answers.topics);
  node["domains"] = std::move(answers.domains);
  if (!answers.blocks.is_null()) node["blocks"] = std::move(answers.blocks);
  memory.at_s = at_s;
  return node;
}

/// Leaves out each path that leads to the same socket as an earlier one.
std::vector<fs::path> each_once(const std::vector<fs::path>& sockets) {
  std::vector<fs::path> distinct;
  std::set<fs::path> seen;
  for (const auto& socket : sockets) {
    std::error_code failed;
    const auto real = fs::weakly_canonical(fs::absolute(socket, failed), failed);
    if (seen.insert(failed ? socket : real).second) distinct.push_back(socket);
  }
  return distinct;
}

} // namespace

observer::observer(std::vector<fs::path> sockets) : sockets_(std::move(sockets)), memories_(sockets_.size()) {
  for (std::size_t i = 0; i < sockets_.size(); ++i) { // until a node has answered, --node or its folder names it
    if (const auto remote = split_node_address(sockets_[i]).second; !remote.empty())
      (identity::parse(remote) ? memories_[i].identity : memories_[i].name) = remote;
    else if (sockets_[i].string().ends_with("/data/control.sock"))
      memories_[i].name = sockets_[i].parent_path().parent_path().filename().string();
  }
}

void observer::await_findings(const stop_event* cancel) const {
  ask_all(sockets_, [&](const fs::path& socket) -> expected<findings_request::reply> {
    HANSE_CHECK(ask_node(socket, status_request{}, answer_wait, cancel)); // the look reports a node that hangs
    return ask_node(socket, findings_request{examination_wait_ms}, milliseconds{examination_wait_ms} + answer_wait,
                    cancel);
  });
}

json observer::look(milliseconds wait, const stop_event* cancel) {
  const auto answers = ask_all(sockets_, [&](const fs::path& socket) { return query_node(socket, wait, cancel); });
  const auto now = steady_now();
  json view{{"at_ms", wall_clock_ms()},
            {"interval_ms", looked_ ? json(std::chrono::duration_cast<milliseconds>(now - *looked_).count()) : json()},
            {"nodes", json::array()}};
  for (std::size_t i = 0; i < answers.size(); ++i) {
    auto& memory = memories_[i];
    auto node = answers[i]
                    ? describe_node(memory, *answers[i], std::chrono::duration<double>(now.time_since_epoch()).count())
                    : HANSE_MEMBERS(memory, name, identity);
    node["socket"] = sockets_[i].string();
    node["ok"] = answers[i].has_value();
    if (!answers[i]) {
      auto why = answers[i].error();
      if (is_not_up(why, sockets_[i])) why.detail = no_node_at(sockets_[i]).detail;
      node["error"] = to_json(why);
    }
    view["nodes"].push_back(std::move(node));
  }
  looked_ = now;
  return view;
}

std::string distinct_name(std::string_view name, std::string_view id) {
  return std::format("{} #{}", name, id.substr(id.size() - std::min<std::size_t>(id.size(), 4)));
}

json with_distinct_names(json view) {
  std::map<std::string, std::map<std::string, std::vector<json*>>> bearers; // by kind and name, and then by identity
  const auto note = [&](const char* kind, json& entry, const char* id_key) {
    const auto name = field(entry, "name"), id = field(entry, id_key);
    if (!name.empty() && !id.empty()) bearers[std::format("{} {}", kind, name)][id].push_back(&entry);
  };
  for (auto& node : view["nodes"]) {
    note("node", node, "identity");
    if (!node.value("ok", false)) continue;
    for (auto& link : node["links"]) note("node", link, "peer");
    for (auto& topic : node["topics"]) note("topic", topic, "topic");
    for (auto& domain : node["domains"]) {
      note("domain", domain, "domain");
      for (auto& member : domain["list"]) note("node", member, "identity");
    }
  }
  for (const auto& [name, namesakes] : bearers) {
    if (namesakes.size() == 1) continue;
    for (const auto& [id, entries] : namesakes)
      for (auto* entry : entries) (*entry)["name"] = distinct_name(field(*entry, "name"), id);
  }
  return view;
}

/// Gives each step the names that only other nodes know.
static void share_names(std::vector<trace_step>& steps) {
  constexpr std::pair<identity trace_step::*, std::string trace_step::*> parties[] = {
      {&trace_step::source, &trace_step::source_name}, {&trace_step::destination, &trace_step::destination_name}};
  std::map<identity, std::string> names;
  for (const auto& step : steps)
    for (const auto& [id, name] : parties)
      if (!(step.*name).empty()) names.emplace(step.*id, step.*name);
  for (auto& step : steps)
    for (const auto& [id, name] : parties) step.*name = names[step.*id];
}

json json_of(const trace_path& path) {
  json all{{"trace", path.trace}, {"events", json::array()}, {"nodes", json::array()}};
  for (const auto& step : path.events) all["events"].push_back(message_of(step));
  for (const auto& n : path.nodes)
    all["nodes"].push_back({{"socket", n.socket.string()},
                            {"ok", n.failure.code == errc::none},
                            {"events", n.events},
                            {"is_cut_off", n.is_cut_off},
                            {"error", to_json(n.failure)}});
  return all;
}

trace_path path_of_trace(const std::vector<fs::path>& sockets, const std::string& trace, milliseconds wait,
                         const stop_event* cancel) {
  const auto answers =
      ask_all(sockets, [&](const fs::path& s) { return ask_node(s, trace_request{trace}, wait, cancel); });
  trace_path path{.trace = trace};
  for (std::size_t i = 0; i < answers.size(); ++i) {
    const auto& seen = answers[i];
    if (!seen) {
      path.nodes.push_back({.socket = sockets[i], .failure = seen.error()});
      continue;
    }
    path.nodes.push_back({.socket = sockets[i], .events = seen->events.size(), .is_cut_off = seen->is_cut_off});
    path.events.insert(path.events.end(), seen->events.begin(), seen->events.end());
  }
  std::ranges::stable_sort(path.events, {}, &trace_step::time_us);
  share_names(path.events);
  return path;
}

traces_request::reply newest_traces(const std::vector<fs::path>& sockets, milliseconds wait, const stop_event* cancel) {
  const auto answers = ask_all(sockets, [&](const fs::path& s) { return ask_node(s, traces_request{}, wait, cancel); });
  std::vector<trace_start> all;
  for (const auto& answer : answers)
    if (answer) all.insert(all.end(), answer->traces.begin(), answer->traces.end());
  std::ranges::stable_sort(all, {}, &trace_start::time_us);
  std::set<std::string> known; // keeps the earliest step of each trace
  std::erase_if(all, [&](const trace_start& t) { return !known.insert(to_string(t.trace)).second; });
  std::ranges::reverse(all);
  if (all.size() > traces_listed_max) all.resize(traces_listed_max);
  return {std::move(all)};
}

expected<std::vector<fs::path>> sockets_to_watch(const std::vector<std::string>& given, const std::string& cluster,
                                                 std::size_t most) {
  std::vector<fs::path> sockets{given.begin(), given.end()};
  if (!cluster.empty()) {
    std::error_code ec;
    std::vector<fs::path> found;
    for (const auto& entry : fs::directory_iterator{cluster, ec})
      if (auto socket = entry.path() / "data" / "control.sock"; fs::is_directory(socket.parent_path(), ec))
        found.push_back(std::move(socket));
    if (found.empty())
      return error{errc::not_found, "no node is in " + cluster +
                                        "; it is the directory that `hanse cluster run --keep` "
                                        "prints, with a directory for each node"};
    std::ranges::sort(found);
    sockets.insert(sockets.end(), found.begin(), found.end());
  }
  sockets = each_once(sockets);
  if (sockets.empty()) sockets.push_back(choose_socket(""));
  if (sockets.size() > most)
    return error{errc::table_full, std::to_string(sockets.size()) + " nodes are too many to watch at once; at most " +
                                       std::to_string(most)};
  return sockets;
}

} // namespace hanse::app
