// The steps that link, stop and start nodes, and move their engines: add, kill, stop, restart, pause, resume,
// move_engine, spawn_engine and stop_engine; and run, for anything else.
#include "hanse/apps/cluster/steps/steps.hpp"

#include "hanse/apps/commands/text_table.hpp"

namespace hanse::app {

using nlohmann::json;

namespace {

/// Returns the links to create. The first node of each pair gets the ticket of the second.
std::vector<std::pair<std::string, std::string>> pairs_of(const std::string& shape, const std::vector<std::string>& n) {
  std::vector<std::pair<std::string, std::string>> pairs;
  for (std::size_t i = 0; i < n.size(); ++i) {
    if (shape == "mesh")
      for (std::size_t j = i + 1; j < n.size(); ++j) pairs.emplace_back(n[i], n[j]);
    else if (shape == "star" && i > 0)
      pairs.emplace_back(n[0], n[i]);
    else if ((shape == "line" || shape == "ring") && i + 1 < n.size())
      pairs.emplace_back(n[i], n[i + 1]);
  }
  if (shape == "ring" && n.size() > 2) pairs.emplace_back(n.back(), n.front());
  return pairs;
}

/// Waits until `node` has a link to `peer`.
expected<unit> await_link(step_work& w, const std::string& node, const std::string& peer) {
  HANSE_TRY(const auto identity, w.nodes.identity_of({peer, ""}, w.scope));
  return wait_until(w, [&]() -> expected<std::string> {
    HANSE_TRY(const auto answer, w.nodes.ask(node, {{"command", "peers"}}, w.scope));
    for (const auto& p : answer.at("peers"))
      if (p.value("identity", "") == identity && p.value("connected", false)) return std::string{};
    return node + " has no link to " + peer;
  });
}

step_action add(step_reader& r) {
  const auto shape = r.in.choice("shape", {"mesh", "line", "star", "ring"});
  auto nodes = r.nodes();
  if (nodes.empty()) nodes = r.names.nodes;
  return [=](step_work& w) -> step_result {
    const auto pairs = pairs_of(shape, nodes);
    for (const auto& [one, other] : pairs) {
      HANSE_TRY(const auto ticket, w.nodes.ticket_of(other));
      HANSE_CHECK(w.nodes.ask(one, {{"command", "add"}, {"ticket", ticket}}, w.scope));
    }
    for (const auto& [one, other] : pairs) {
      HANSE_CHECK(await_link(w, one, other));
      HANSE_CHECK(await_link(w, other, one));
    }
    return step_outcome{pairs.size(), shape + " of " + std::to_string(nodes.size()) + " nodes, all links up"};
  };
}

step_action process(step_reader& r) {
  const auto action = r.step.kind;
  const auto nodes = r.required_nodes();
  return [=](step_work& w) -> step_result {
    for (const auto& node : nodes) {
      const auto done = action == "kill"     ? w.nodes.end(node, SIGKILL, w.scope)
                        : action == "pause"  ? w.nodes.pause(node, true, w.scope)
                        : action == "resume" ? w.nodes.pause(node, false, w.scope)
                                             : w.nodes.end(node, SIGTERM, w.scope);
      // A node that was killed or stopped before is simply started.
      const auto restarts = action == "restart" && (done || done.error() == errc::not_found);
      if (!done && !restarts) return done.error();
      if (restarts) HANSE_CHECK(w.nodes.start(node, w.scope));
    }
    return step_outcome{nodes.size(), joined(nodes)};
  };
}

step_action move_engine(step_reader& r) {
  const auto engine = r.named("engine", "engine", r.names.engines);
  const auto from = r.node("from"), to = r.node("to");
  return [=](step_work& w) -> step_result {
    HANSE_TRY(const auto identity, w.nodes.identity_of({from, engine}, w.scope));
    HANSE_TRY(const auto moved, w.nodes.ask(from, {{"command", "export_engine"}, {"engine", engine}}, w.scope));
    HANSE_TRY(const auto answer,
              w.nodes.ask(to, {{"command", "import_engine"}, {"engine", moved.at("engine")}}, w.scope));
    if (answer.at("identity") != identity)
      return error{errc::wrong_signer, "the engine came up with another identity: " + compact(answer.at("identity"))};
    w.nodes.moved(engine, from, to);
    return step_outcome{1, engine + ": " + from + " -> " + to};
  };
}

step_action spawn_engine(step_reader& r) {
  const auto nodes = r.required_nodes();
  const auto name = r.in.required_text("name"), type = r.in.required_text("type");
  const auto parameters = json::parse(r.in.object_text("parameters"));
  const auto serves = r.in.texts("serves");
  r.names.engines.push_back(name);
  return [=](step_work& w) -> step_result {
    HANSE_TRY(const auto filled, w.nodes.fill(parameters, w.scope));
    json request{{"command", "spawn_engine"}, {"name", name}, {"type", type}, {"parameters", filled}};
    if (!serves.empty()) request["serves"] = serves;
    for (const auto& node : nodes) HANSE_CHECK(w.nodes.ask(node, request, w.scope));
    return step_outcome{nodes.size(), name + " at " + joined(nodes)};
  };
}

step_action stop_engine(step_reader& r) {
  const auto node = r.node(), name = r.named("name", "engine", r.names.engines);
  return [=](step_work& w) -> step_result {
    HANSE_CHECK(w.nodes.ask(node, {{"command", "stop_engine"}, {"engine", name}}, w.scope));
    return step_outcome{1, node + "/" + name};
  };
}

/// Runs a command in this machine's shell. `may_end` names a node that may end by itself because of that.
step_action run_command(step_reader& r) {
  if (r.names.is_simulated) r.in.problem("do", "the simulator cannot do the step \"run\"; `hanse cluster run` can");
  const auto command = r.in.required_text("command"), may_end = r.in.has("may_end") ? r.node("may_end") : "";
  return [=](step_work& w) -> step_result {
    HANSE_TRY(const auto filled, w.nodes.fill(command, w.scope));
    HANSE_TRY(const auto said, run_shell(filled.get<std::string>()));
    if (!may_end.empty())
      if (const auto ended = w.nodes.end(may_end, 0, w.scope); !ended && ended.code() != errc::timed_out)
        return ended.error();
    return step_outcome{1, printable(said, 120)};
  };
}

} // namespace

step_kinds node_steps() {
  return {{"add", add},
          {"run", run_command},
          {"kill", process},
          {"stop", process},
          {"restart", process},
          {"pause", process},
          {"resume", process},
          {"move_engine", move_engine},
          {"spawn_engine", spawn_engine},
          {"stop_engine", stop_engine}};
}

} // namespace hanse::app
