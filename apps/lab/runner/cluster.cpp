// Each node has a mutex for its process. Requests to the node do not lock it, so that a hanging node can be killed.
#include "hanse/lab/runner/cluster.hpp"

#include "hanse/crypto/keys/key_file.hpp"
#include "hanse/lab/plan/partitions.hpp"
#include "hanse/lab/platforms/maelstrom.hpp"
#include "hanse/lab/platforms/socket_relay.hpp"
#include "hanse/program/base/text_file.hpp"
#include "hanse/program/base/text_table.hpp"
#include "hanse/program/config/node_config.hpp"
#include "hanse/program/control/control_client.hpp"

#include <algorithm>

namespace hanse::app {
namespace {

namespace fs = std::filesystem;
using nlohmann::json;
using namespace std::chrono_literals;

constexpr auto poll_interval = 20ms;      // between two attempts
constexpr auto request_max = 15s;         // for a request without a timeout of its own
constexpr auto answer_grace = 1s;         // for a node to say how a request ended whose time is up
constexpr auto exit_grace = 1s;           // for a process to end after it has closed its output
constexpr auto stop_grace = 5s;           // between SIGTERM and SIGKILL
constexpr std::size_t tail_bytes = 65536; // read from the end of a log
constexpr std::size_t ready_line_max = 1 << 16;
constexpr std::size_t starts_at_once = 32; // more: nodes compete for processors, and each is ready later
constexpr std::size_t logins_at_once = 8;  // sshd refuses logins when ten are under way

/// Runs the arguments after $2 in the directory $1, or in $2 on a host that lacks $1. All output goes to the log.
constexpr const char* engine_script = R"(cd "$1" 2>/dev/null || cd "$2"; shift 2; exec "$@" >&2)";

/// Returns the identity of the key in `file`, which is made first if it does not exist.
expected<std::string> provide_key(const fs::path& file, random_source& random) {
  std::error_code ignored; // the errors of the key file say more
  if (!fs::exists(file, ignored)) {
    fs::create_directories(file.parent_path(), ignored);
    HANSE_CHECK(write_key_file(file, key_pair::generate(random), std::nullopt, random));
  }
  HANSE_TRY(const auto key, load_key_file(file));
  return to_string(key.identity());
}

} // namespace

void step_scope::involve(const std::string& node) {
  std::lock_guard lock{mutex_};
  involved_.insert(node);
}

std::set<std::string> step_scope::involved() const {
  std::lock_guard lock{mutex_};
  return involved_;
}

milliseconds step_scope::left() const {
  return std::max(1ms, std::chrono::ceil<milliseconds>(deadline - steady_now()));
}

expected<unit> step_scope::pause() const {
  if (steady_now() >= deadline) return error{errc::timed_out, "the time of the step is up"};
  if (abort.wait_until(std::min(deadline, steady_now() + poll_interval))) return errc::cancelled;
  return ok();
}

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
  json config; ///< without the programs
  std::vector<engine_program> programs;
  fs::path directory;
  fs::path socket;
  mutable std::mutex mutex;
  std::optional<child_process> process; ///< guarded by mutex, like everything below
  bool wanted = false;                  ///< it should be running
  std::uint32_t starts = 0;
  bool paused = false;
  json ready;
  std::map<std::string, child_process> started_programs; ///< by the name of their engine

  void signal(int number) const {
    process->signal(number);
    for (const auto& [engine, program] : started_programs) program.signal(number);
  }

  fs::path config_file() const { return directory / "config.json"; }
  fs::path log() const { return directory / "node.log"; }
  bool runs() { return process ? !process->ended() : wanted; } ///< a simulated node has no process

  node_summary summary() {
    std::lock_guard lock{mutex};
    const auto identity = ready.is_object() ? ready["identity"].get<std::string>() : "";
    return {name, identity, directory, socket, process ? process->pid() : 0, starts, runs(), paused};
  }
};

cluster::cluster(const scenario_file& plan, cluster_options options)
    : journal(options.measure_every > 0ms, options.is_traced), faults(*this, plan), plan_(plan),
      options_(std::move(options)), choices_(plan.seed.value_or(1)) {
  if (options_.simulation) options_.simulation->record_to(&journal, &events);
  for (const auto& n : plan_.nodes) {
    auto entry = std::make_unique<node>();
    entry->name = n.name;
    entry->config = n.config;
    entry->programs = take_programs(entry->config);
    entry->directory = options_.directory / n.name;
    entry->socket = control_socket_of(options_.directory, n.name);
    if (!options_.simulation) events.watch(n.name, entry->log());
    nodes_.push_back(std::move(entry));
  }
}

cluster::~cluster() {
  if (options_.simulation) options_.simulation->record_to(nullptr, nullptr);
  stop_all();
}

cluster::node& cluster::find(const std::string& name) const {
  // The scenario has been checked, so the name exists.
  return **std::find_if(nodes_.begin(), nodes_.end(), [&](const auto& n) { return n->name == name; });
}

expected<unit> cluster::make_network(step_scope& scope) {
  if (options_.simulation) network_facts_.kind = "simulated";
  if (!options_.hosts.empty()) {
    if (plan_.network == network_kind::namespaces)
      return error{errc::bad_config, "hosts have their own network; with \"network\": \"auto\" the scenario runs there "
                                     "without the steps that shape and cut links"};
    network_facts_.kind = "hosts";
    network_facts_.note = std::to_string(options_.hosts.size()) + " hosts, whose links are not shaped or cut";
    std::vector<std::string> names;
    for (const auto& n : nodes_) names.push_back(n->name);
    HANSE_TRY(hosts_, remote_hosts::connect(options_.hosts, names, options_.directory, starter_, scope.limit()));
    return ok();
  }
  if (plan_.network == network_kind::loopback || options_.simulation) return ok();
  auto made = cluster_network::make(plan_, options_.keep);
  if (!made && plan_.network == network_kind::automatic) {
    network_facts_.note = "loopback, as no network namespaces can be made: " + made.error().detail;
    return ok();
  }
  if (!made)
    return error{made.error().code,
                 "the scenario's network namespaces cannot be made: " + made.error().detail +
                     "; with \"network\": \"auto\" it runs on loopback instead, without the steps that "
                     "shape and cut links"};
  network_ = *std::move(made);
  network_facts_.kind = "namespaces";
  network_facts_.links = network_->links();
  if (!network_->unshaped_because().empty())
    network_facts_.note = "links are not shaped: " + network_->unshaped_because();
  return ok();
}

expected<unit> cluster::prepare(step_scope& scope) {
  HANSE_CHECK(make_network(scope));
  for (std::uint32_t i = 0; i < nodes_.size() && network() && network_facts_.note.empty(); ++i)
    for (const auto& link : plan_.scenario.links)
      if (sim::in_group(plan_.scenario, i, link.to)) HANSE_CHECK(network()->shape(nodes_[i]->name, link.path));
  for (auto& n : nodes_) HANSE_CHECK(make_keys(*n));
  for (auto& n : nodes_) HANSE_CHECK(write_config(*n, scope));
  return hosts_ ? hosts_->copy_cluster(options_.program, starter_, scope.limit()) : ok();
}

/// Makes the node's directory and key. Also makes the keys of the engines that a configuration names, because their
/// identities are needed before they start.
expected<unit> cluster::make_keys(node& n) {
  HANSE_CHECK(make_private_directory(n.directory));
  HANSE_TRY(const auto config, parse_node_config(provisional_config(n.config, directory()), n.config_file()));
  if (options_.simulation) {
    identities_.put(n.name, to_string(options_.simulation->identity_of(n.name)));
  } else if (plan_.named_at_start.contains(n.name) || !fs::exists(config.key_file)) {
    HANSE_TRY(const auto identity, provide_key(config.key_file, random_));
    identities_.put(n.name, identity);
  }
  for (const auto& engine : config.engines) {
    const auto place = endpoint{n.name, engine.name}.text();
    if (!plan_.named_at_start.contains(place)) continue;
    HANSE_CHECK(make_private_directory(config.data_dir));
    const auto usual_file = config.data_path() / "engines" / (engine.name + ".key");
    HANSE_TRY(const auto identity, provide_key(engine.key_file.empty() ? usual_file : engine.key_file, random()));
    identities_.put(place, identity);
  }
  for (const auto& program : n.programs) {
    const auto keys = config.data_path() / "engines" / "clients";
    for (const auto& folder : {config.data_path(), keys.parent_path(), keys})
      HANSE_CHECK(make_private_directory(folder));
    HANSE_TRY(const auto identity, provide_key(keys / (program.name + ".key"), random()));
    identities_.put(endpoint{n.name, program.name}.text(), identity);
  }
  return ok();
}

expected<unit> cluster::write_config(node& n, step_scope& scope) {
  HANSE_TRY(auto config, fill(n.config, scope));
  const auto address = network_ ? network_->address_of(n.name) : hosts_ ? hosts_->address_of(n.name) : "";
  if (!address.empty() && config["listen"] == json::array({loopback_listen}))
    config["listen"] = json::array({"tls://" + address + ":0"});
  config["control_socket"] = n.socket.string();
  if (hosts_) n.socket = n.directory.string() + ".sock"; // which leads to that one
  return write_new_file(n.config_file(), to_line(config, 2) + "\n");
}

expected<unit> cluster::launch(node& n) {
  process_spec spec;
  if (hosts_)
    spec = hosts_->command_for(n.name);
  else
    spec.arguments = {options_.program.string(), "node", "run", "--json", n.config_file().string()};
  spec.log = n.log();
  spec.directory = n.directory; // files that an engine writes without a path stay there
  spec.die_with_parent = !options_.keep;
  if (network_) spec.network = network_->network_of(n.name);
  if (options_.simulation) HANSE_CHECK(options_.simulation->start(n.name));
  std::lock_guard lock{n.mutex};
  if (!options_.simulation) {
    HANSE_TRY(auto process, starter_.start(std::move(spec)));
    n.process.emplace(std::move(process));
  }
  n.started_programs.clear(); // of a node that ended by itself
  n.wanted = true;
  n.paused = false;
  ++n.starts;
  return ok();
}

control_result cluster::read_ready_line(node& n, step_scope& scope) {
  unique_fd output;
  {
    std::lock_guard lock{n.mutex};
    output = n.process->take_output();
  }
  auto deadline = std::min(scope.deadline, steady_now() + plan_.ready_timeout);
  line_channel channel{std::move(output), ready_line_max, &scope.abort};
  auto line = channel.read_line(deadline);
  for (; line; line = channel.read_line(deadline)) { // login scripts and plug-ins may print other lines
    const auto ready = parse_json(*line);
    if (ready && ready->is_object() && ready->value("identity", json{}).is_string() &&
        ready->value("ticket", json{}).is_string())
      return *ready;
  }
  if (line.error() != errc::link_closed) return error{line.error().code, n.name + " is not ready"};
  std::lock_guard lock{n.mutex};
  const auto ended = n.process->ended(steady_now() + exit_grace);
  n.wanted = false;
  return error{errc::unreachable,
               n.name + " " + (ended ? n.process->how_it_ended() : "closed its output") + " before it was ready"};
}

expected<unit> cluster::await_ready(node& n, step_scope& scope) {
  const auto simulated_status = [&] {
    auto status = ask(n.name, {{"command", "status"}}, scope);
    // A clock jump or a disk error may restart the node meanwhile.
    while (!status && steady_now() < scope.deadline && !scope.abort.wait_until(steady_now() + 20ms))
      status = ask(n.name, {{"command", "status"}}, scope);
    return status;
  };
  HANSE_TRY(auto ready, options_.simulation ? simulated_status() : read_ready_line(n, scope));
  identities_.put(n.name, ready["identity"]);
  std::lock_guard lock{n.mutex};
  n.ready = std::move(ready);
  return ok();
}

expected<unit> cluster::start_all(step_scope& scope) {
  return run_in_parallel(nodes_.size(), hosts_ ? logins_at_once : starts_at_once, [&](std::size_t i) {
    step_scope alone{scope.deadline, scope.abort}; // only the logs of nodes that fail are shown
    auto started = start(nodes_[i]->name, alone);
    if (!started) scope.involve(nodes_[i]->name);
    return started;
  });
}

expected<unit> cluster::start(const std::string& name, step_scope& scope) {
  auto& n = find(name);
  scope.involve(name);
  HANSE_CHECK(launch(n));
  HANSE_CHECK(await_ready(n, scope));
  for (const auto& program : n.programs) HANSE_CHECK(start_program(n, program, scope));
  for (const auto* kind : {"crash", "stop"}) journal.fault_ends(kind, name);
  return ok();
}

/// Starts a program beside its node, and waits until the node has its engine.
expected<unit> cluster::start_program(node& n, const engine_program& program, step_scope& scope) {
  const auto place = endpoint{n.name, program.name}.text();
  std::vector<std::string> peers, peer_nodes;
  for (const auto& other : nodes_) {
    if (std::ranges::count(other->programs, program.name, &engine_program::name) == 0) continue;
    peers.push_back(*identities_.get(endpoint{other->name, program.name}.text()));
    peer_nodes.push_back(other->name);
  }
  HANSE_TRY(const auto config, parse_node_config(provisional_config(n.config, directory()), n.config_file()));
  std::error_code unknown; // then the program runs in the node's directory
  const auto here = fs::current_path(unknown);
  std::vector<std::string> words{"env",
                                 "HANSE_CLIENT_SOCKET=" + (config.data_path() / "client.sock").string(),
                                 "HANSE_NODE_DIRECTORY=" + n.directory.string(),
                                 "HANSE_ENGINE=" + program.name,
                                 "HANSE_IDENTITY=" + *identities_.get(place),
                                 "HANSE_PEERS=" + joined(peers, " "),
                                 "HANSE_PEER_NODES=" + joined(peer_nodes, " "),
                                 "sh",
                                 "-c",
                                 engine_script,
                                 "sh",
                                 unknown ? n.directory : here,
                                 n.directory};
  if (!program.maelstrom.empty()) {
    const auto hanse = hosts_ ? hosts_->own_program() : std::vector{options_.program.string()};
    words.insert(words.end(), hanse.begin(), hanse.end());
    words.insert(words.end(), {"cluster", "maelstrom", program.maelstrom, "--"});
  }
  for (const auto& word : program.command) {
    HANSE_TRY(words.emplace_back(), fill_text(word, scope));
  }
  auto spec = hosts_ ? hosts_->command_for(n.name, words) : process_spec{words, {}, {}};
  spec.log = n.log();
  spec.die_with_parent = !options_.keep;
  if (network_) spec.network = network_->network_of(n.name);
  HANSE_TRY(auto process, starter_.start(std::move(spec)));

  step_scope starting{std::min(scope.deadline, steady_now() + plan_.ready_timeout), scope.abort};
  while (true) {
    if (process.ended())
      return error{errc::engine_down,
                   "the program of " + place + " " + process.how_it_ended() + " before it was ready"};
    HANSE_TRY(const auto answer, ask(n.name, {{"command", "engines"}}, scope));
    if (std::ranges::any_of(answer.at("engines"), [&](const json& engine) {
          return engine.value("local", false) && engine.value("name", "") == program.name;
        }))
      break;
    if (const auto waited = starting.pause(); !waited)
      return error{waited.code(), "the program of " + place + " hosts no engine called \"" + program.name + "\""};
  }
  std::lock_guard lock{n.mutex};
  n.started_programs.emplace(program.name, std::move(process));
  return ok();
}

expected<unit> cluster::end(const std::string& name, int signal, step_scope& scope) {
  auto& n = find(name);
  scope.involve(name);
  const auto note_fault = [&] {
    journal.fault_ends("pause", name);
    journal.fault_begins(signal == SIGKILL ? "crash" : "stop", name);
  };
  if (options_.simulation) {
    if (!std::exchange(n.wanted, false)) return error{errc::not_found, name + " is not running"};
    note_fault();
    options_.simulation->end(name, signal == SIGKILL);
    return ok();
  }
  bool may_fail = signal != SIGTERM;
  {
    std::lock_guard lock{n.mutex};
    if (!n.process || (signal != 0 && n.process->ended())) return error{errc::not_found, name + " is not running"};
    may_fail = !std::exchange(n.wanted, false) || may_fail; // it may be ending by itself already
    n.process->signal(SIGCONT);                             // a paused process must resume to end
    if (signal != 0) {
      n.process->signal(signal);
      note_fault();
    }
    if (signal != 0) n.started_programs.clear();
  }
  while (true) {
    {
      std::lock_guard lock{n.mutex};
      if (n.process->ended(steady_now() + poll_interval)) break;
    }
    if (scope.abort.is_set()) return errc::cancelled;
    if (steady_now() >= scope.deadline)
      return error{errc::timed_out, name + " did not end" +
                                        (signal == SIGKILL   ? " after SIGKILL"
                                         : signal == SIGTERM ? " after SIGTERM"
                                                             : "")};
  }
  std::lock_guard lock{n.mutex};
  if (may_fail || n.process->succeeded()) return ok();
  return error{errc::internal, name + " " + n.process->how_it_ended() + " when it was stopped"};
}

expected<unit> cluster::pause(const std::string& name, bool paused, step_scope& scope) {
  auto& n = find(name);
  scope.involve(name);
  std::lock_guard lock{n.mutex};
  if (!n.runs()) return error{errc::not_found, name + " is not running"};
  n.process ? n.signal(paused ? SIGSTOP : SIGCONT) : options_.simulation->pause(name, paused);
  if (paused && !n.paused) journal.fault_begins("pause", name);
  if (!paused) journal.fault_ends("pause", name);
  n.paused = paused;
  return ok();
}

control_result cluster::ask(const std::string& name, const json& request, step_scope& scope, int file) {
  scope.involve(name);
  auto limit = scope.left();
  if (request.contains("timeout_ms"))
    limit += answer_grace;
  else if (file < 0)
    limit = std::min<milliseconds>(limit, request_max);
  auto answer = options_.simulation   ? options_.simulation->ask(name, request, limit, file)
                : hosts_ && file >= 0 ? hosts_->ask(name, request, file, scope.limit())
                                      : ask_node(find(name).socket, request, limit, &scope.abort, file);
  if (answer || answer.error() == errc::cancelled) return answer;
  return error{answer.error().code, name + ": " + answer.error().detail};
}

expected<unit> cluster::lose_messages(const node_paths& paths) {
  const auto before = std::exchange(losing_, paths);
  if (options_.simulation) {
    options_.simulation->lose_messages(paths);
    return ok();
  }
  std::error_code missing;
  for (const auto& [from, to] : before)
    if (!paths.contains({from, to})) fs::remove(partition_mark(directory() / from, to), missing);
  for (const auto& [from, to] : paths)
    if (!find(from).programs.empty())
      HANSE_CHECK(open_file(partition_mark(directory() / from, to), O_WRONLY | O_CREAT));
  return ok();
}

expected<unit> cluster::check_alive(milliseconds grace, step_scope& scope) {
  auto deadline = steady_now() + (options_.simulation ? 0ms : grace);
  do {
    for (auto& n : nodes_) {
      std::lock_guard lock{n->mutex};
      if (!n->wanted || !n->process) continue;
      if (n->process->ended()) {
        n->wanted = false;
        return error{errc::unreachable, n->name + " " + n->process->how_it_ended() + " by itself"};
      }
      for (auto& [engine, program] : n->started_programs) {
        if (!program.ended()) continue;
        scope.involve(n->name);
        return error{errc::engine_down,
                     "the program of " + n->name + "/" + engine + " " + program.how_it_ended() + " by itself"};
      }
    }
    if (grace > 0ms) std::this_thread::sleep_for(poll_interval);
  } while (steady_now() < deadline);
  return ok();
}

expected<std::string> cluster::ticket_of(const std::string& name) {
  auto& n = find(name);
  std::lock_guard lock{n.mutex};
  if (!n.ready.is_object()) return error{errc::not_found, name + " has not been ready yet"};
  return n.ready["ticket"].get<std::string>();
}

expected<std::string> cluster::send_file(const fs::path& file, const std::string& name, step_scope& scope) const {
  if (!hosts_) return fs::absolute(file).string();
  HANSE_TRY(const auto there, hosts_->send(file, name, scope.limit()));
  return there.string();
}

expected<fs::path> cluster::fetch_file(const fs::path& file, const std::string& name, step_scope& scope) const {
  return hosts_ ? hosts_->fetch(file, name, scope.limit()) : file;
}

std::string cluster::log_tail(const std::string& name, std::size_t lines) const {
  auto text = read_text_tail(find(name).log(), tail_bytes);
  if (!text) return {};
  auto from = text->ends_with('\n') ? text->size() - 1 : text->size();
  for (std::size_t i = 0; i < lines && from != std::string::npos && from > 0; ++i) from = text->rfind('\n', from - 1);
  return from == std::string::npos || from == 0 ? *text : text->substr(from + 1);
}

std::vector<node_summary> cluster::nodes() const {
  std::vector<node_summary> result;
  for (const auto& n : nodes_) result.push_back(n->summary());
  return result;
}

node_summary cluster::summary_of(const std::string& name) const {
  return find(name).summary();
}

expected<std::string> cluster::identity_of(const endpoint& e, step_scope& scope) {
  if (auto known = identities_.get(e.text())) return known;
  if (e.engine.empty()) return error{errc::not_found, e.node + " has not been ready yet"};
  HANSE_TRY(const auto answer, ask(e.node, {{"command", "engines"}}, scope));
  for (const auto& engine : answer.at("engines"))
    if (engine.value("local", false) && engine.value("name", "") == e.engine) {
      identities_.put(e.text(), engine.at("identity"));
      return engine.at("identity").get<std::string>();
    }
  return error{errc::not_found, e.node + " has no engine \"" + e.engine + "\""};
}

expected<endpoint> cluster::choose(endpoint place, step_scope& scope) {
  if (!place.node.starts_with(sim::last_reporter_prefix)) {
    if (std::ranges::any_of(nodes_, [&](const auto& n) { return n->name == place.node; })) return place;
    const auto group = nodes_called(plan_.scenario, place.node);
    return endpoint{group[random_below(group.size())], place.engine};
  }
  const auto event = place.node.substr(sim::last_reporter_prefix.size());
  while (true) {
    if (const auto reporter = events.last_reporter(event)) return endpoint{*reporter, place.engine};
    if (const auto waited = scope.pause(); !waited) return error{waited.code(), events.missing_text(event)};
  }
}

std::uint64_t cluster::random_below(std::uint64_t bound) {
  std::lock_guard lock{choices_mutex_};
  return choices_.below(bound);
}

node_paths cluster::partition_around(const std::string& name, sim::partition_mode mode) {
  const auto names = sim::node_names(plan_.scenario);
  const auto index = static_cast<std::uint32_t>(std::ranges::find(names, name) - names.begin());
  node_paths paths;
  std::lock_guard lock{choices_mutex_};
  for (const auto& [from, to] : sim::partition_around(index, plan_.scenario.node_count(), mode, choices_))
    paths.emplace(names[from], names[to]);
  return paths;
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

void cluster::stop_all() {
  for (auto& n : nodes_) {
    std::lock_guard lock{n->mutex};
    n->wanted = false;
    n->started_programs.clear();
    if (!n->process || n->process->ended()) continue;
    n->process->signal(SIGTERM);
    n->process->signal(SIGCONT); // a paused process must resume to end
  }
  auto deadline = steady_now() + stop_grace;
  for (auto& n : nodes_) {
    std::lock_guard lock{n->mutex};
    if (n->process && !n->process->ended(deadline)) n->process->signal(SIGKILL);
  }
  deadline = steady_now() + exit_grace; // an ssh that hangs passes no signal on
  for (auto& n : nodes_) {
    std::lock_guard lock{n->mutex};
    if (n->process) n->process->kill_at(deadline);
  }
  network_.reset();
  hosts_.reset();
}

void cluster::keep_running() {
  for (auto& n : nodes_) {
    std::lock_guard lock{n->mutex};
    n->wanted = false;
    if (n->process) n->process->release();
    for (auto& [engine, program] : n->started_programs) program.release();
  }
  if (network_) network_facts_.removal = network_->keep();
}

} // namespace hanse::app
