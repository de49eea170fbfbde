// Each node is queried in a thread of its own, so that one that hangs delays the result by `wait` at most. Rates of
// links refer to the time of the node's measurement, because the time of the answer would make them fluctuate.
#include "hanse/cli/watch/observer.hpp"

#include "hanse/control/tasks/wall_clock.hpp"
#include "hanse/text/json/json_members.hpp"

#include <algorithm>
#include <future>
#include <set>

namespace hanse::app {
namespace {

namespace fs = std::filesystem;
using nlohmann::json;
using std::chrono::milliseconds;

constexpr std::uint64_t watched_engines_max = 256; ///< listed for each node; more take too long for one refresh
constexpr milliseconds examination_wait{5000};     ///< less: a snapshot may lack the findings of a busy node

/// A request to a node, where its answer goes, and the list in the answer that is wanted; "": all of it.
struct question {
  const char *command, *key, *list;
};
constexpr question questions[] = { // a node may not know the later ones
    {"status", "status", ""},           {"peers", "links", "peers"},
    {"counters", "counters", ""},       {"domain_status", "domains", "domains"},
    {"topic_list", "topics", "topics"}, {"engines", "engines", "engines"},
    {"block_stat", "blocks", ""},       {"findings", "findings", "findings"}};

json list_at(const json& object, const char* key) {
  const auto i = object.find(key);
  return i != object.end() && i->is_array() ? *i : json::array();
}

std::uint64_t number_at(const json& object, const char* key) {
  const auto i = object.find(key);
  return i != object.end() && i->is_number_unsigned() ? i->get<std::uint64_t>() : 0;
}

/// Calls `ask` for every socket at once, in a thread each.
std::vector<control_result> ask_all(const std::vector<fs::path>& sockets,
                                    const std::function<control_result(const fs::path&)>& ask) {
  std::vector<std::future<control_result>> asked;
  for (const auto& socket : sockets) asked.push_back(std::async(std::launch::async, ask, socket));
  std::vector<control_result> answers;
  for (auto& a : asked) answers.push_back(a.get());
  return answers;
}

void sort_by_time(std::vector<json>& entries) {
  std::ranges::stable_sort(entries, {}, [](const json& e) { return number_at(e, "time_us"); });
}

/// Returns all answers of one node as {key: answer}, or the error that ended the session.
control_result query_node(const fs::path& socket, milliseconds wait, const stop_event* cancel) {
  if (!split_node_address(socket).second.empty()) wait *= 5; // each question travels over the network
  const auto end = steady_now() + wait;
  const auto left = [&] { return std::max(milliseconds{1}, std::chrono::ceil<milliseconds>(end - steady_now())); };
  HANSE_TRY(auto session, control_session::open(socket, cancel));
  json answers = json::object();
  for (const auto& [command, key, list] : questions) {
    json request{{"command", command}};
    if (request["command"] == "engines" && number_at(answers["status"], "engines") > watched_engines_max)
      request["count"] = watched_engines_max;
    if (request["command"] == "findings") request["timeout_ms"] = left().count() / 4;
    auto answer = session.ask(request, left());
    const auto fatal = !answer && (answer.error() == errc::timed_out || answer.error() == errc::link_closed ||
                                   answer.error() == errc::cancelled || answers.empty());
    if (fatal) return answer.error();
    if (*list != '\0')
      answers[key] = answer ? list_at(*answer, list) : json::array();
    else if (answer)
      answers[key] = *std::move(answer);
  }
  std::size_t asked = 0;
  for (auto& d : answers["domains"]) {
    d["list"] = json::array();
    if (d.value("role", "") == "member" && asked++ < watched_domains_max) {
      const auto answer = session.ask({{"command", "domain_members"}, {"domain", d.at("domain")}}, left());
      if (!answer && answer.error() == errc::timed_out) return answer.error();
      if (answer) d["list"] = list_at(*answer, "members");
    }
    d["online"] = std::ranges::count_if(d["list"], [](const json& m) { return m.value("online", false); });
  }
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

/// Describes a node by its answers, with counters and rates in place of numbers.
json describe(node_memory& memory, json answers, double at_s) {
  auto node = answers.at("status");
  if (const auto pid = number_at(node, "pid"); pid != memory.pid) {
    memory = {}; // restarted: counters begin at zero
    memory.pid = pid;
  }
  memory.name = node.value("name", "");
  memory.identity = node.value("identity", "");
  const auto counters = answers.value("counters", json::object());
  const auto add_counter = [&](const std::string& path) {
    const json::json_pointer place{path};
    node[place] = count(memory, path, counters.value(place, json()), at_s);
  };
  for (const auto* path :
       {"/messages/sent", "/messages/received", "/messages/delivered", "/bytes/sent", "/bytes/received"})
    add_counter(path);
  node["drops"] = json::object();
  const auto drops = counters.value("drops", json::object());
  for (const auto& [reason, total] : drops.items()) {
    // A reason that was missing in the last answer was at zero.
    if (memory.at_s > 0) memory.counters.try_emplace("/drops/" + reason, node_memory::sample{memory.at_s, 0, {}});
    add_counter("/drops/" + reason);
  }
  for (auto& link : answers["links"]) {
    link["peer"] = link.value("identity", "");
    const auto measured_s = static_cast<double>(number_at(link, "measured_ms")) / 1000;
    constexpr std::pair<const char*, const char*> sources[] = {{"messages_in", "messages_received"},
                                                               {"messages_out", "messages_sent"},
                                                               {"bytes_in", "received"},
                                                               {"bytes_out", "sent"}};
    for (const auto& [key, source] : sources)
      link[key] = count(memory, link.value("peer", "") + "/" + key,
                        measured_s > 0 ? link.value(source, json()) : json(), measured_s);
  }
  for (auto& topic : answers["topics"])
    for (const auto* key : {"published", "delivered", "duplicates", "repaired", "unauthorised", "invalid"})
      topic[key] = count(memory, topic.value("topic", "") + "/" + key, topic.value(key, json()), at_s);
  std::erase_if(answers["engines"].get_ref<json::array_t&>(), [](const json& e) { return !e.value("local", false); });
  node["engine_count"] = std::max<std::uint64_t>(answers["engines"].size(), number_at(answers["status"], "engines"));
  for (const auto* key : {"links", "engines", "domains", "topics", "blocks", "findings"})
    if (answers.contains(key)) node[key] = answers[key];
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
  ask_all(sockets_, [&](const fs::path& socket) -> control_result {
    HANSE_CHECK(ask_node(socket, {{"command", "status"}}, answer_wait, cancel)); // the look reports a node that hangs
    return ask_node(socket, {{"command", "findings"}, {"timeout_ms", examination_wait.count()}},
                    examination_wait + answer_wait, cancel);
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
                    ? describe(memory, *answers[i], std::chrono::duration<double>(now.time_since_epoch()).count())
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

/// Gives each step the names that only other nodes know.
static void share_names(std::vector<json>& steps) {
  constexpr std::pair<const char*, const char*> keys[] = {{"source", "source_name"},
                                                          {"destination", "destination_name"}};
  std::map<std::string, std::string> names;
  for (const auto& step : steps)
    for (const auto& [id, name] : keys)
      if (const auto known = step.value(name, ""); !known.empty()) names.emplace(step.value(id, ""), known);
  for (auto& step : steps)
    for (const auto& [id, name] : keys)
      if (const auto known = names.find(step.value(id, "")); known != names.end()) step[name] = known->second;
}

json path_of_trace(const std::vector<fs::path>& sockets, const std::string& trace, milliseconds wait,
                   const stop_event* cancel) {
  const auto answers = ask_all(sockets, [&](const fs::path& s) {
    return ask_node(s, {{"command", "trace"}, {"id", trace}}, wait, cancel);
  });
  std::vector<json> events;
  auto nodes = json::array();
  for (std::size_t i = 0; i < answers.size(); ++i) {
    const auto seen = answers[i] ? list_at(*answers[i], "events") : json::array();
    nodes.push_back({{"socket", sockets[i].string()},
                     {"ok", answers[i].has_value()},
                     {"events", seen.size()},
                     {"is_cut_off", answers[i] && answers[i]->value("is_cut_off", false)},
                     {"error", answers[i] ? json() : to_json(answers[i].error())}});
    events.insert(events.end(), seen.begin(), seen.end());
  }
  sort_by_time(events);
  share_names(events);
  return {{"trace", trace}, {"events", events}, {"nodes", nodes}};
}

json newest_traces(const std::vector<fs::path>& sockets, milliseconds wait, const stop_event* cancel) {
  const auto answers = ask_all(sockets, [&](const fs::path& s) {
    return ask_node(s, {{"command", "traces"}}, wait, cancel);
  });
  std::vector<json> all;
  for (const auto& answer : answers)
    if (answer)
      for (const auto& t : list_at(*answer, "traces")) all.push_back(t);
  sort_by_time(all);
  std::set<std::string> known; // keeps the earliest step of each trace
  std::erase_if(all, [&](const json& t) { return !known.insert(t.value("trace", "")).second; });
  std::ranges::reverse(all);
  if (all.size() > traces_listed_max) all.resize(traces_listed_max);
  return {{"traces", all}};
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
