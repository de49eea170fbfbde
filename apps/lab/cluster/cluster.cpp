#include "hanse/lab/cluster/cluster.hpp"

#include "hanse/control/requests/nodes.hpp"
#include "hanse/domains/config/private_text.hpp"
#include "hanse/lab/cluster/agents.hpp"
#include "hanse/lab/faults/misdeeds.hpp"
#include "hanse/lab/plan/partitions.hpp"
#include "hanse/node/config/node_config.hpp"
#include "hanse/text/text_file.hpp"
#include "hanse/text/text_table.hpp"

#include <algorithm>

namespace hanse::app {
namespace {

namespace fs = std::filesystem;
using nlohmann::json;
using namespace std::chrono_literals;

constexpr std::int64_t request_timeout_max_ms = 3'600'000; // a node refuses more, and steps of large runs have more
constexpr auto request_max = 15s;                          // for a request without a timeout of its own
constexpr auto answer_grace = 1s;                          // for a node to say how a request ended whose time is up
constexpr auto ticket_answer_max = 5s;    // longer: a node that is being paused delays the end of a fault
constexpr std::size_t tail_bytes = 65536; // read from the end of a log

/// Returns the identity of the key in `file`, which is made first if it does not exist.
expected<std::string> provide_key(const fs::path& file, random_source& random) {
  std::error_code ignored; // the errors of the key file say more
  if (!fs::exists(file, ignored)) {
    fs::create_directories(file.parent_path(), ignored);
    const auto fresh = key_pair::generate(random);
    HANSE_CHECK(write_key_file(file, fresh, std::nullopt, random));
    return to_string(fresh.identity());
  }
  HANSE_TRY(const auto key, load_edited_key_file(file));
  return to_string(key.identity());
}

} // namespace

expected<unit> run_in_parallel(std::size_t count, std::size_t at_once,
                               const std::function<expected<unit>(std::size_t)>& work) {
  std::atomic<std::size_t> next = 0;
  std::mutex mutex;
  expected<unit> first = ok();
  run_tasks(std::min(count, at_once), [&](std::size_t) {
    for (auto i = next++; i < count; i = next++) {
      auto done = without_exceptions([&] { return work(i); });
      if (done) continue;
      next = count;
      std::lock_guard lock{mutex};
      if (first) first = std::move(done);
    }
  });
  return first;
}

void name_folder_of_sender(json& engine, const fs::path& run_directory) {
  if (!engine.is_object() || engine.value("type", json{}) != "file_sender") return;
  auto& parameters = engine["parameters"];
  if (parameters.empty()) parameters = {{"dir", fs::absolute(run_directory / sent_files_folder).string()}};
}

endpoint endpoint::parse(const std::string& text) {
  const auto slash = text.find('/');
  return {text.substr(0, slash), slash == text.npos ? "" : text.substr(slash + 1)};
}

std::vector<std::string> nodes_called(const sim::scenario& s, const std::string& name) {
  const auto all = sim::node_names(s);
  if (std::ranges::count(all, name) > 0) return {name};
  std::vector<std::string> names;
  for (const auto index : sim::nodes_of(s, name)) names.push_back(all[index]);
  return names;
}

struct cluster::node {
  std::string name;
  json config; ///< without the programs; null after `prepare` if it has none
  std::vector<engine_program> programs;
};

cluster::cluster(const scenario_file& plan, const cluster_options& options, app::platform& place)
    : journal(options.measure_every > 0ms, options.is_traced), plan_(plan), options_(options), platform_(place),
      choices_(plan.seed.value_or(1)) {
  for (const auto i : sim::faulty_nodes(plan.actions)) faulty_nodes.insert(node_name(plan.scenario, i));
  journal.keeps_calls = options_.keeps_calls;
  if (options_.keeps_log) journal.keep_log(sim::node_names(plan.scenario));
  platform_.record_to(&journal);
  for (const auto& n : plan_.nodes) {
    numbers_[n.name] = nodes_.size();
    auto& entry = nodes_.emplace_back(node{n.name, *n.config, {}});
    entry.programs = take_programs(entry.config);
  }
  std::uint64_t first = 0;
  for (const auto& group : plan.scenario.groups) {
    groups_[group.name] = {first, first + group.count - 1};
    first += group.count;
  }
  groups_["*"] = {0, first - 1};
}

cluster::~cluster() {
  platform_.record_to(nullptr);
  platform().stop_all();
}

const cluster::node& cluster::find(const std::string& name) const {
  return nodes_[numbers_.at(name)]; // the scenario has been checked, so the name exists
}

expected<node_config> cluster::settings_of(const node& n) const {
  return parse_node_config(provisional_config(n.config, directory()), directory() / n.name / "config.json");
}

expected<unit> cluster::prepare(step_scope& scope) {
  for (const auto& n : nodes_) HANSE_CHECK(make_keys(n));
  if (platform_.has_agents) HANSE_CHECK(give_orders(*this, scope));
  if (platform_.shares_memory && !has_step(plan_.steps, "move_engine")) HANSE_CHECK(share_peers(scope));
  node_configs configs;
  for (auto& n : nodes_) { // only the start of a program reads a configuration again
    platform_.note_set_up();
    HANSE_TRY(configs[n.name], fill(n.programs.empty() ? std::exchange(n.config, {}) : n.config, scope));
    if (auto& config = configs[n.name]; config.contains("engines"))
      for (auto& engine : config["engines"]) name_folder_of_sender(engine, options_.directory);
  }
  return platform().prepare(std::move(configs), scope);
}

/// Takes each "peers" that is one variable out of the configurations. An engine that moves needs them in its record.
expected<unit> cluster::share_peers(step_scope& scope) {
  std::map<std::string, std::vector<std::pair<std::string, std::string>>> users; // by the variable
  for (auto& n : nodes_) {
    platform_.note_set_up();
    if (!n.config.contains("engines")) continue;
    for (auto& engine : n.config["engines"]) {
      const auto given = engine.value("peers", json{});
      const auto text = given.is_string() ? given.get<std::string>() : "";
      if (!text.starts_with("${peers:") || text.find('}') != text.size() - 1) continue;
      users[text].emplace_back(n.name, engine.at("name"));
      engine.erase("peers");
    }
  }
  for (const auto& [variable, engines] : users) {
    HANSE_TRY(const auto filled, fill(variable, scope));
    std::map<std::string, identity> peers;
    for (const auto& [name, text] : filled.items()) {
      platform_.note_set_up();
      HANSE_TRY(peers[name], identity::parse(text.get<std::string>()));
    }
    platform_.share_peers(engines, std::move(peers));
  }
  return ok();
}

/// Makes the node's directory and key. Also makes the keys of the engines that a configuration names, because their
/// identities are needed before they start.
expected<unit> cluster::make_keys(const node& n) {
  if (plan_.has_bare_nodes) { // such a node has no files, and all its keys follow from the seed
    const auto note = [this](const std::string& place) {
      identities_.put(place, to_string(*platform_.identity_of(place)));
    };
    note(n.name);
    for (const auto& engine : n.config.value("engines", json::array()))
      note(endpoint{n.name, engine.at("name")}.text());
    return ok();
  }
  HANSE_CHECK(make_private_directory(directory() / n.name));
  HANSE_TRY(const auto config, settings_of(n));
  auto& random = platform_.random();
  if (const auto known = platform_.identity_of(n.name)) {
    identities_.put(n.name, to_string(*known));
  } else if (plan_.named_at_start.contains(n.name) || !fs::exists(config.key_file)) {
    HANSE_TRY(const auto identity, provide_key(config.key_file, random));
    identities_.put(n.name, identity);
  } else if (const auto given = provide_key(config.key_file, random)) { // else it may need a passphrase
    identities_.put(n.name, *given);
  }
  for (const auto& engine : config.engines) {
    const auto place = endpoint{n.name, engine.name}.text();
    if (!plan_.named_at_start.contains(place)) continue;
    const auto usual_file = config.data_path() / "engines" / (engine.name + ".key");
    for (const auto& folder : {config.data_path(), usual_file.parent_path()})
      HANSE_CHECK(make_private_directory(folder));
    HANSE_TRY(const auto identity, provide_key(engine.key_file.empty() ? usual_file : engine.key_file, random));
    identities_.put(place, identity);
  }
  for (const auto& program : n.programs) {
    const auto keys = config.data_path() / "engines" / "clients";
    for (const auto& folder : {config.data_path(), keys.parent_path(), keys})
      HANSE_CHECK(make_private_directory(folder));
    HANSE_TRY(const auto identity, provide_key(keys / (program.name + ".key"), random));
    identities_.put(endpoint{n.name, program.name}.text(), identity);
  }
  return ok();
}

expected<unit> cluster::start_all(step_scope& scope) {
  return run_in_parallel(nodes_.size(), platform().starts_at_once, [&](std::size_t i) {
    if (plan_.late_nodes.contains(nodes_[i].name)) return ok();
    step_scope alone{scope.deadline, scope.abort}; // only the logs of nodes that fail are shown
    auto started = start(nodes_[i].name, alone);
    if (!started) scope.involve(nodes_[i].name);
    return started;
  });
}

/// A step may need these identities while a fault keeps their node from answering.
void cluster::learn_engines(const node& n, step_scope& scope) {
  if (plan_.has_bare_nodes) return; // make_keys has noted them all
  for (const auto& engine : plan_.nodes[numbers_.at(n.name)].config->value("engines", json::array()))
    if (const auto name = engine.value("name", ""); plan_.used_engines.contains(name))
      (void)identity_of({n.name, name}, scope); // the step that needs it reports the error
}

expected<unit> cluster::start(const std::string& name, step_scope& scope,
                              const std::function<expected<unit>()>& set_up) {
  scope.involve(name);
  const auto& n = find(name);
  HANSE_TRY(const auto programs, launches_of(n, scope));
  HANSE_TRY(const auto ready, reply_of<status_request>(platform().start(name, programs, scope)));
  identities_.put(name, to_string(ready.id));
  tickets.put(name, ready.ticket);
  for (const auto* kind : {"crash", "stop"}) journal.fault_ends(kind, name);
  if (state_of(name).starts == 1) learn_engines(n, scope);
  if (set_up) HANSE_CHECK(set_up());
  return run_start_hooks(name, scope);
}

expected<unit> cluster::start_programs(step_scope& scope) {
  programs_wait_ = false;
  return run_in_parallel(nodes_.size(), platform().starts_at_once, [&](std::size_t i) -> expected<unit> {
    const auto& n = nodes_[i];
    if (n.programs.empty() || plan_.late_nodes.contains(n.name)) return ok();
    step_scope alone{scope.deadline, scope.abort}; // only the logs of nodes that fail are shown
    HANSE_TRY(const auto programs, launches_of(n, alone));
    auto started = platform().start_programs(n.name, programs, alone);
    if (!started) scope.involve(n.name);
    return started;
  });
}

void cluster::after_each_start(start_hook hook) {
  const std::lock_guard lock{hooks_mutex_};
  start_hooks_.push_back(std::move(hook));
  platform_.after_restart = std::bind_front(&cluster::run_start_hooks, this);
}

expected<unit> cluster::run_start_hooks(const std::string& name, step_scope& scope) {
  std::unique_lock lock{hooks_mutex_};
  const auto hooks = start_hooks_;
  lock.unlock();
  for (const auto& hook : hooks) HANSE_CHECK(hook(name, scope));
  return ok();
}

void cluster::renew_tickets(const std::string& name, step_scope& scope) {
  if (platform_.keeps_addresses) return;
  const auto all = nodes();
  const auto own = summary_of(name);
  for (const auto& n : all) { // only one end of a link may dial, so the others need this node's ticket, too
    if (n.starts == 1 || !n.running || n.paused) continue;
    step_scope briefly{steady_now() + ticket_answer_max, scope.abort};
    const auto known = ask(n.name, peers_request{}, briefly);
    if (!known) continue; // the next fault has hit it
    for (const auto& other : n.name == name ? all : std::vector{own}) {
      const auto is_lost = [&](const listed_peer& peer) {
        return to_string(peer.id) == other.identity && peer.permanent && !peer.connected;
      };
      if (other.starts > 1 && std::ranges::any_of(known->peers, is_lost))
        (void)ask(n.name, add_request{*tickets.get(other.name)}, briefly);
    }
  }
}

expected<std::vector<program_launch>> cluster::launches_of(const node& n, step_scope& scope) {
  std::vector<program_launch> programs;
  if (programs_wait_) return programs;
  for (const auto& program : n.programs) {
    HANSE_TRY(programs.emplace_back(), launch_of(n, program, scope));
  }
  return programs;
}

expected<program_launch> cluster::launch_of(const node& n, const engine_program& program, step_scope& scope) {
  const auto identity_at = [&](const node& at) { return *identities_.get(endpoint{at.name, program.name}.text()); };
  std::vector<std::string> peers, peer_nodes;
  for (const auto& other : nodes_) {
    if (std::ranges::count(other.programs, program.name, &engine_program::name) == 0) continue;
    peers.push_back(identity_at(other));
    peer_nodes.push_back(other.name);
  }
  HANSE_TRY(const auto config, settings_of(n));
  HANSE_TRY(const auto given, parse_json(program.parameters));
  HANSE_TRY(const auto parameters, fill(given, scope));
  program_launch launch{
      program.name,
      program.maelstrom,
      {"HANSE_CLIENT_SOCKET=" + (config.data_path() / "client.sock").string(),
       "HANSE_NODE_DIRECTORY=" + (directory() / n.name).string(), "HANSE_ENGINE=" + program.name,
       "HANSE_IDENTITY=" + identity_at(n), "HANSE_PEERS=" + joined(peers, " "),
       "HANSE_PEER_NODES=" + joined(peer_nodes, " "), "HANSE_PARAMETERS=" + to_line(parameters),
       "HANSE_KEY_FILE=" + (config.data_path() / "engines/clients" / (program.name + ".key")).string()},
      {}};
  for (const auto& word : program.command) {
    HANSE_TRY(launch.command.emplace_back(), fill_text(word, scope));
  }
  return launch;
}

expected<unit> cluster::hold(sim::outage kind, const std::string& name, step_scope& scope, sim::holder by) {
  scope.involve(name);
  const auto number = number_of(name);
  bool is_gone = state_of(name).starts == 0;
  const auto order = [&](sim::fault_runner& faults) {
    is_gone = is_gone || faults.holders_of(number).contains(sim::holder::lasting);
    if (!is_gone) faults.hold(kind, number, by);
  };
  HANSE_CHECK(work->direct(number, order, scope));
  return is_gone ? error{errc::not_found, name + " is not running"} : ok();
}

expected<unit> cluster::release(sim::outage kind, const std::string& name, step_scope& scope,
                                std::optional<sim::holder> by) {
  scope.involve(name);
  const auto number = number_of(name);
  HANSE_CHECK(work->direct(number, [&](sim::fault_runner& faults) { faults.release(kind, number, by); }, scope));
  if (kind == sim::outage::pause) return ok();
  while (true) {
    bool will_start = false;
    const auto look = [&](sim::fault_runner& faults) {
      will_start = faults.is_down(number) && faults.holders_of(number).empty();
    };
    HANSE_CHECK(work->direct(number, look, scope));
    if (!will_start) return ok();
    if (const auto waited = scope.pause(); !waited) return error{waited.code(), name + " is down for a fault"};
  }
}

expected<unit> cluster::split(const sim::named_sides& sides, step_scope& scope, sim::holder by) {
  HANSE_CHECK(work->direct(sim::any_node, [&](sim::fault_runner& faults) { faults.split(sides, by); }, scope));
  const auto name = by == sim::holder::lasting ? "step" : '#' + std::to_string(std::to_underlying(by));
  journal.fault_ends("partition", name);
  if (!sides.groups.empty()) journal.fault_begins("partition", name, in_words(sides));
  return ok();
}

control_result cluster::ask(const std::string& name, json request, step_scope& scope, int file) {
  scope.involve(name);
  auto limit = scope.left();
  if (request.contains("timeout_ms")) {
    request["timeout_ms"] = std::min(request["timeout_ms"].get<std::int64_t>(), request_timeout_max_ms);
    limit += answer_grace;
  } else if (file < 0) {
    limit = std::min<milliseconds>(limit, request_max);
  }
  auto answer = platform().ask(name, std::move(request), limit, file, scope);
  if (answer || answer.error() == errc::cancelled) return answer;
  return error{answer.error().code, name + ": " + answer.error().detail};
}

std::string cluster::log_tail(const std::string& name, std::size_t lines) const {
  auto text = read_text_tail(directory() / name / "node.log", tail_bytes);
  if (!text) return {};
  auto from = text->ends_with('\n') ? text->size() - 1 : text->size();
  for (std::size_t i = 0; i < lines && from != std::string::npos && from > 0; ++i) from = text->rfind('\n', from - 1);
  return from == std::string::npos || from == 0 ? *text : text->substr(from + 1);
}

std::vector<node_summary> cluster::nodes() const {
  std::vector<node_summary> result;
  for (const auto& n : nodes_) result.push_back(summary_of(n.name));
  return result;
}

node_summary cluster::summary_of(const std::string& name) const {
  const auto identity = identities_.get(name);
  return {state_of(name), name, identity ? *identity : "", directory() / name, platform().socket_of(name)};
}

expected<std::string> cluster::identity_of(const endpoint& e, step_scope& scope) {
  if (auto known = identities_.get(e.text())) return known;
  if (e.engine.empty()) return error{errc::not_found, e.node + " has not been ready yet"};
  HANSE_TRY(const auto answer, ask(e.node, engines_request{}, scope));
  for (const auto& engine : answer.engines)
    if (engine.local && !engine.name.empty()) note_engine({e.node, engine.name}, to_string(engine.id));
  if (auto known = identities_.get(e.text())) return known;
  return error{errc::not_found, e.node + " has no engine \"" + e.engine + "\""};
}

expected<endpoint> cluster::choose(endpoint place, step_scope& scope) {
  if (!place.node.starts_with(sim::last_reporter_prefix)) {
    if (numbers_.contains(place.node)) return place;
    const auto [first, last] = groups_.at(place.node);
    return endpoint{nodes_[first + random_below(last - first + 1)].name, place.engine};
  }
  const auto event = place.node.substr(sim::last_reporter_prefix.size());
  while (true) {
    if (const auto reporter = journal.last_reporter(event)) return endpoint{*reporter, place.engine};
    if (const auto waited = scope.pause(); !waited) return error{waited.code(), journal.missing_text(event)};
  }
}

std::uint64_t cluster::random_below(std::uint64_t bound) {
  std::lock_guard lock{choices_mutex_};
  return choices_.below(bound);
}

sim::named_sides cluster::partition_around(const std::string& name, sim::partition_mode mode) {
  const std::lock_guard lock{choices_mutex_};
  return with_names(sim::partition_around(number_of(name), plan_.scenario.node_count(), mode, choices_),
                    sim::node_names(plan_.scenario));
}

void cluster::moved(const std::string& engine, const std::string& from, const std::string& to) {
  if (const auto identity = identities_.get(from + "/" + engine)) identities_.put(to + "/" + engine, *identity);
}

/// The reader of the scenario has checked the variable.
expected<json> cluster::value_of(const std::string& variable, step_scope& scope) {
  if (variable == "$") return json(variable);
  if (variable == "dir") return json(directory().string());
  if (variable == "number") return json(++next_number_);
  const auto name = variable.substr(variable.find(':') + 1);
  if (variable.starts_with("random:")) return json(random_below(std::stoull(name)));
  if (variable.starts_with("domain:")) {
    HANSE_TRY(const auto domain, domains.get(name));
    return json(domain.identity);
  }
  const auto place = endpoint::parse(name);
  json list, by_node;
  for (const auto& member : nodes_called(plan_.scenario, place.node)) {
    HANSE_TRY(by_node[member], identity_of({member, place.engine}, scope));
    list.push_back(by_node[member]);
  }
  return variable.starts_with("identity:") ? list[0] : variable.starts_with("peers:") ? by_node : list;
}

expected<json> cluster::fill(json value, step_scope& scope) {
  error problem;
  fill_variables(value, [&](const std::string& variable, const std::string&) -> std::optional<json> {
    auto found = value_of(variable, scope);
    if (found) return std::make_optional(*std::move(found));
    problem = found.error();
    return {};
  });
  if (problem.code != errc::none) return problem;
  return value;
}

expected<std::string> cluster::fill_text(const std::string& text, step_scope& scope) {
  HANSE_TRY(const auto filled, fill(text, scope));
  return filled.is_string() ? filled.get<std::string>() : filled.dump();
}

} // namespace hanse::app
