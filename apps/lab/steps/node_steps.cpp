// The steps that link, stop and start nodes, and move their engines: add, kill, stop, restart, pause, resume,
// move_engine, spawn_engine and stop_engine; and run, for anything else.
#include "hanse/lab/steps/steps.hpp"

#include "hanse/control/engine_move.hpp"
#include "hanse/control/requests/nodes.hpp"
#include "hanse/text/quoting.hpp"
#include "hanse/text/text_table.hpp"

namespace hanse::app {

using nlohmann::json;

namespace {

/// Links to create. The first node of each pair gets the ticket of the second.
using node_pairs = std::vector<std::pair<std::string, std::string>>;

node_pairs pairs_of(const std::string& shape, const std::vector<std::string>& n) {
  node_pairs pairs;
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

/// Waits until `node` has a link to each of `peers`.
expected<unit> await_links(step_work& w, const std::string& node, const std::vector<std::string>& peers) {
  return wait_until(w, [&]() -> expected<std::string> {
    HANSE_TRY(const auto answer, w.nodes.ask(node, peers_request{}, w.scope));
    std::set<std::string> linked;
    for (const auto& p : answer.peers)
      if (p.connected) linked.insert(to_string(p.id));
    for (const auto& peer : peers) {
      HANSE_TRY(const auto identity, w.nodes.identity_of({peer, ""}, w.scope));
      if (!linked.contains(identity)) return node + " has no link to " + peer;
    }
    return std::string{};
  });
}

expected<unit> pass_tickets(const node_pairs& pairs, step_work& w) {
  return run_in_parallel(pairs.size(), nodes_at_once, [&](std::size_t i) -> expected<unit> {
    HANSE_TRY(const auto ticket, w.nodes.tickets.get(pairs[i].second));
    HANSE_CHECK(w.nodes.ask(pairs[i].first, add_request{ticket}, w.scope));
    return ok();
  });
}

expected<unit> link_pairs(const node_pairs& pairs, step_work& w) {
  HANSE_CHECK(pass_tickets(pairs, w));
  std::map<std::string, std::vector<std::string>> peers;
  for (const auto& [one, other] : pairs) {
    peers[one].push_back(other);
    peers[other].push_back(one);
  }
  for (const auto& [node, its_peers] : peers) HANSE_CHECK(await_links(w, node, its_peers));
  return ok();
}

/// Returns all nodes but those that still wait for their step `start_nodes`.
std::vector<std::string> joined_nodes(step_work& w) {
  const auto& plan = w.nodes.plan();
  auto names = sim::node_names(plan.scenario);
  std::erase_if(names,
                [&](const auto& name) { return plan.late_nodes.contains(name) && w.nodes.state_of(name).starts == 0; });
  return names;
}

step_action add(step_reader& r) {
  const auto shape = r.in.choice("shape", {"mesh", "line", "star", "ring"});
  const auto named = r.nodes();
  const auto awaits_links = r.in.flag("await_links", true);
  return [=](step_work& w) -> step_result {
    const auto nodes = named.empty() ? joined_nodes(w) : named;
    if (w.nodes.plan().has_bare_nodes) return step_outcome{nodes.size(), "all nodes reach each other without links"};
    const auto pairs = pairs_of(shape, nodes);
    HANSE_CHECK(awaits_links ? link_pairs(pairs, w) : pass_tickets(pairs, w));
    const auto what = shape + " of " + std::to_string(nodes.size()) + " nodes";
    return step_outcome{pairs.size(), awaits_links ? what + ", all links up" : what};
  };
}

/// Begins an outage, waits, and ends it.
expected<unit> outage_for(milliseconds length, sim::outage kind, const std::vector<std::string>& nodes, step_work& w) {
  const auto by = w.nodes.new_holder();
  for (const auto& node : nodes) HANSE_CHECK(w.nodes.hold(kind, node, w.scope, by));
  HANSE_CHECK(wait_for(length, w));
  for (const auto& node : nodes) {
    HANSE_CHECK(w.nodes.release(kind, node, w.scope, by));
    w.nodes.renew_tickets(node, w.scope);
  }
  return ok();
}

template <sim::outage Kind>
step_action take_out(step_reader& r) {
  const auto length = r.length();
  const bool stays = Kind == sim::outage::crash && r.in.flag("stays");
  if (stays && length.count() > 0) r.in.problem("stays", R"(this and "length_ms" exclude each other)");
  if (length.count() == 0)
    return at_nodes(r, [=](const std::string& node, step_work& w) -> expected<unit> {
      HANSE_CHECK(w.nodes.hold(Kind, node, w.scope));
      if (stays) w.nodes.journal.keep_down(node);
      return ok();
    });
  return [length, names = r.required_nodes(true)](step_work& w) -> step_result {
    HANSE_TRY(const auto nodes, choose_nodes(names, w));
    HANSE_CHECK(outage_for(length, Kind, nodes, w));
    return step_outcome{nodes.size(), joined(nodes)};
  };
}

step_action restart_nodes(step_reader& r) {
  return at_nodes(r, [](const std::string& node, step_work& w) -> expected<unit> {
    const auto state = w.nodes.state_of(node);
    if (state.starts == 0) return w.nodes.start(node, w.scope);
    if (state.running) HANSE_CHECK(w.nodes.hold(sim::outage::stop, node, w.scope));
    return w.nodes.release(sim::outage::stop, node, w.scope);
  });
}

step_action resume_nodes(step_reader& r) {
  return at_nodes(
      r, [](const std::string& node, step_work& w) { return w.nodes.release(sim::outage::pause, node, w.scope); });
}

step_action shape_disk(step_reader& r) {
  r.in.require("commit_ms", "how long a commit takes");
  const auto commit_ms = r.in.number("commit_ms", 0, 60'000, 0);
  return at_nodes(r, [commit_ms](const std::string& node, step_work& w) {
    return w.nodes.platform().set_commit_time(node, commit_ms);
  });
}

step_action move_engine(step_reader& r) {
  const auto engine = r.named("engine", "engine", r.names.engines);
  const auto from = r.node("from"), to = r.node("to");
  return [=](step_work& w) -> step_result {
    HANSE_TRY(const auto identity, w.nodes.identity_of({from, engine}, w.scope));
    const auto asker = [&w](const std::string& node) {
      return [&w, node](const json& request) { return w.nodes.ask(node, request, w.scope); };
    };
    HANSE_TRY(const auto answer, move_engine_between(asker(from), asker(to), engine));
    if (to_string(answer.id) != identity)
      return error{errc::wrong_signer, "the engine came up with another identity: " + to_string(answer.id)};
    w.nodes.moved(engine, from, to);
    return step_outcome{1, engine + ": " + from + " -> " + to};
  };
}

step_action spawn_engine(step_reader& r) {
  const auto nodes = r.required_nodes();
  const auto name = r.in.required_text("name"), type = r.in.required_text("type");
  const auto parameters = read_object(r.in, "parameters"), callers = read_object(r.in, "callers");
  const auto serves = r.in.texts("serves");
  r.names.engines.push_back(name);
  return [=](step_work& w) -> step_result {
    HANSE_TRY(const auto filled, w.nodes.fill(parameters, w.scope));
    json settings{{"type", type}, {"parameters", filled}};
    name_folder_of_sender(settings, w.nodes.directory());
    spawn_engine_request request{.name = name, .type = type, .parameters = settings["parameters"], .serves = serves};
    if (!callers.empty()) request.callers = callers;
    for (const auto& node : nodes) {
      HANSE_TRY(const auto spawned, w.nodes.ask(node, request, w.scope));
      w.nodes.note_engine({node, name}, to_string(spawned.id));
    }
    return step_outcome{nodes.size(), name + " at " + joined(nodes)};
  };
}

step_action stop_engine(step_reader& r) {
  const auto node = r.node(), name = r.named("name", "engine", r.names.engines);
  return [=](step_work& w) -> step_result {
    HANSE_CHECK(w.nodes.ask(node, stop_engine_request{name}, w.scope));
    return step_outcome{1, node + "/" + name};
  };
}

/// Returns a shell command in which `mark` stands for `value`, whatever characters that has. The shell finds the value
/// in its `variable`, so it never reads the value as code.
std::string refer_to(const std::string& command, const std::string& mark, const std::string& value,
                     const std::string& variable) {
  std::string out;
  char quote = 0; // that is open
  for (std::size_t i = 0; i < command.size(); ++i) {
    if (command.compare(i, mark.size(), mark) == 0) {
      const auto reference = "\"$" + variable + "\"";
      out += shell_word(value) == value ? value : quote != 0 ? quote + reference + quote : reference;
      i += mark.size() - 1;
      continue;
    }
    out += command[i];
    if (command[i] == '\\' && quote != '\'' && i + 1 < command.size())
      out += command[++i];
    else if (quote == 0 ? command[i] == '\'' || command[i] == '"' : command[i] == quote)
      quote = quote == 0 ? command[i] : '\0';
  }
  return out;
}

/// Returns the program and arguments of a step's command: a list of words, or a text for the shell.
expected<std::vector<std::string>> arguments_of(const json& command, const std::string& file, step_work& w) {
  std::vector<std::string> words;
  if (command.is_array()) {
    for (const auto& word : command) {
      HANSE_TRY(words.emplace_back(),
                w.nodes.fill_text(word.is_string() ? word.get<std::string>() : word.dump(), w.scope));
    }
    return words;
  }
  const auto directory = w.nodes.directory().string();
  const auto text = refer_to(command.get<std::string>(), "${dir}", directory, "hanse_dir");
  HANSE_TRY(const auto script, w.nodes.fill_text(refer_to(text, "${file}", file, "hanse_file"), w.scope));
  const std::string preamble = "export PATH=\"$1\"; hanse_dir=$2 hanse_file=$3; set --; exec 2>&1; ";
  words = {"/bin/sh", "-c", preamble + script, "sh", tool_path(), directory, file};
  return words;
}

/// Runs a command on this machine. `may_end` names a node that may end by itself because of that.
step_action run_command(step_reader& r) {
  r.names.runs_commands = true;
  if (r.names.is_simulated) r.in.problem("do", "the simulator cannot do the step \"run\"; `hanse cluster run` can");
  constexpr const char* form = "a text for the shell, or a list of a program and its arguments";
  const auto* found = r.in.require("command", form);
  r.in.note_schema("command", {{"type", json::array({"string", "array"})}});
  const auto command = found ? *found : json{};
  if (found && (command.is_string() ? command == "" : !command.is_array() || command.empty()))
    r.in.problem("command", std::string{"expected "} + form + ", found " + describe(command));
  const auto may_end = r.in.has("may_end") ? r.node("may_end") : "";
  const auto patience = r.step.timeout; // for the node to end
  if (!r.in.has("timeout_s") || !may_end.empty()) r.step.timeout = milliseconds{sim::duration_max_ms};
  return [=, file = r.names.given_file.value_or("")](step_work& w) -> step_result {
    step_scope ending{std::min(w.scope.deadline, steady_now() + patience), w.scope.abort};
    HANSE_TRY(const auto arguments, arguments_of(command, file, w));
    const auto said = run_tool(arguments, {.limit = w.scope.limit(), .ends_with_caller = true});
    if (!said && command.is_array()) return said.error();
    if (!said) return error{said.code(), printable(command.get<std::string>(), 120) + ": " + said.error().detail};
    if (!may_end.empty()) {
      w.scope.involve(may_end);
      auto ended = w.nodes.platform().await_end(may_end, ending);
      if (ended) ended = w.nodes.hold(sim::outage::crash, may_end, w.scope); // so that no fault starts it
      if (!ended && ended.code() != errc::timed_out && ended.code() != errc::not_found) return ended.error();
    }
    return step_outcome{1, printable(said->out + said->errors, 120)};
  };
}

} // namespace

scenario_step link_contacts(const scenario_file& f) {
  scenario_step step{"exchange tickets", "add"};
  step.timeout *= patience_for(f.nodes.size());
  if (f.links_on_use) {
    step.run = [count = f.nodes.size()](step_work&) -> step_result {
      return step_outcome{count, std::to_string(count) + " nodes know each other, and link at their first message"};
    };
    return step;
  }
  step.run = [s = f.scenario, seed = f.seed.value_or(1)](step_work& w) -> step_result {
    const auto names = joined_nodes(w);
    auto present = s; // contacts form a ring, which must not have gaps for the nodes that join late
    present.groups = {{"", static_cast<std::uint32_t>(names.size())}};
    node_pairs pairs;
    for (std::uint32_t i = 0; i < names.size(); ++i)
      for (const auto contact : sim::contacts_of(present, seed, i))
        if (s.contacts > 0 || i < contact) pairs.emplace_back(names[i], names[contact]);
    HANSE_CHECK(link_pairs(pairs, w));
    const std::string shape = s.contacts == 0 ? "mesh" : "contacts";
    return step_outcome{pairs.size(), shape + " of " + std::to_string(names.size()) + " nodes, all links up"};
  };
  return step;
}

step_kinds node_steps() {
  return {{"add", {add, "Exchanges tickets between nodes, and waits until their links are up."}},
          {"run", {run_command, "Runs a command on this machine."}},
          {"kill", {take_out<sim::outage::crash>, "Ends nodes with SIGKILL."}},
          {"stop", {take_out<sim::outage::stop>, "Ends nodes with SIGTERM."}},
          {"restart", {restart_nodes, "Stops nodes if they run, starts them, and waits until they are ready."}},
          {"pause", {take_out<sim::outage::pause>, "Stops the processes of nodes for a while (SIGSTOP)."}},
          {"resume", {resume_nodes, "Lets paused nodes go on (SIGCONT)."}},
          {"shape_disk", {shape_disk, "Sets how long the commits of nodes take from now on."}},
          {"move_engine", {move_engine, "Moves an engine to another node."}},
          {"spawn_engine", {spawn_engine, "Starts an engine at nodes."}},
          {"stop_engine", {stop_engine, "Stops an engine."}}};
}

} // namespace hanse::app
